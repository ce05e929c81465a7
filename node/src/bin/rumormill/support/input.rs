//! Reads text from user-supplied files and from stdin. The path `-` means stdin.

use rumormill_api::{decode_text, read_text};
use std::io::{self, Read};
use std::path::Path;

/// Reads and decodes a text file, normalising its line endings. The error does not include the path.
pub(crate) fn read(path: &Path) -> Result<String, String> {
    read_text(&bytes(path)?).map_err(|error| error.to_string())
}

/// Like [`read`], but preserves line endings.
pub(crate) fn read_verbatim(path: &Path) -> Result<String, String> {
    decode_text(&bytes(path)?).map_err(|error| error.to_string())
}

fn bytes(path: &Path) -> Result<Vec<u8>, String> {
    let bytes = if path == Path::new("-") { stdin() } else { std::fs::read(path) };
    bytes.map_err(|error| format!("cannot be read ({error})"))
}

/// Reads a value from stdin and strips one trailing line ending, such as the one that `echo` appends.
pub(crate) fn value() -> Result<String, String> {
    let bytes = stdin().map_err(|error| format!("failed to read stdin: {error}"))?;
    let mut text = decode_text(&bytes).map_err(|error| format!("stdin: {error}"))?;
    if text.ends_with('\n') {
        text.pop();
        text.truncate(text.strip_suffix('\r').unwrap_or(&text).len());
    }
    Ok(text)
}

fn stdin() -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    io::stdin().lock().read_to_end(&mut bytes).map(|_| bytes)
}
