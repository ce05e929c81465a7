//! Files that people bring, and what they pipe in: `-` stands for stdin wherever a file is named.

use rumormill_api::{decode_text, read_text};
use std::io::{self, Read};
use std::path::Path;

/// The text of a file. The error does not name it.
pub(crate) fn read(path: &Path) -> Result<String, String> {
    read_text(&bytes(path)?).map_err(|error| error.to_string())
}

/// The same, with its line ends as they are.
pub(crate) fn read_verbatim(path: &Path) -> Result<String, String> {
    decode_text(&bytes(path)?).map_err(|error| error.to_string())
}

fn bytes(path: &Path) -> Result<Vec<u8>, String> {
    let bytes = if path == Path::new("-") { stdin() } else { std::fs::read(path) };
    bytes.map_err(|error| format!("cannot be read ({error})"))
}

/// A value that is piped in. What a shell's `echo` adds at its end is no part of it.
pub(crate) fn value() -> Result<String, String> {
    let bytes = stdin().map_err(|error| format!("stdin cannot be read ({error})"))?;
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
