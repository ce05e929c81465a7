//! Reads user-supplied files and stdin. The path `-` means stdin.

use data_encoding::BASE64_MIME_PERMISSIVE;
use rumormill_core::store::VALUE_BYTES_MAX;
use rumormill_node::text::{Extent, decode_text};
use std::io::{self, Read};
use std::path::Path;

/// Maximum size of an input that is expected to be small. It stops an endless input, such as `/dev/zero`.
const SMALL_FILE_BYTES_MAX: usize = 16 << 20;

/// Size of the block by which a large file is judged.
const FIRST_BLOCK_BYTES: usize = 256 << 10;

/// Reads and decodes a small text file, normalising its line endings. The error does not include the path.
pub(crate) fn read_text_file(path: &Path) -> Result<String, String> {
    decode_lines(&read_small_file(path)?, Extent::WholeFile)
}

/// Like [`read_text_file`], but preserves line endings.
pub(crate) fn read_verbatim(path: &Path) -> Result<String, String> {
    decode_text(&read_small_file(path)?, Extent::WholeFile).map_err(|error| error.to_string())
}

/// Like [`read_text_file`], but without a size limit. If the file has more than one block, `check_start` receives the first one, so
/// that it can reject a wrong or endless file.
pub(crate) fn read_large_text_file(
    path: &Path,
    check_start: impl FnOnce(&str) -> Result<(), String>,
) -> Result<String, String> {
    let unreadable = |error: io::Error| format!("cannot be read ({error})");
    let mut file = open(path).map_err(unreadable)?;
    let mut bytes = Vec::new();
    file.by_ref().take(FIRST_BLOCK_BYTES as u64).read_to_end(&mut bytes).map_err(unreadable)?;
    if bytes.len() == FIRST_BLOCK_BYTES {
        check_start(&decode_lines(&bytes, Extent::Start)?)?;
        file.read_to_end(&mut bytes).map_err(unreadable)?;
    }
    decode_lines(&bytes, Extent::WholeFile)
}

/// Decodes text, and converts its line endings to `\n`.
fn decode_lines(bytes: &[u8], extent: Extent) -> Result<String, String> {
    let text = decode_text(bytes, extent).map_err(|error| error.to_string())?;
    Ok(if text.contains('\r') { text.replace("\r\n", "\n").replace('\r', "\n") } else { text })
}

fn read_small_file(path: &Path) -> Result<Vec<u8>, String> {
    let bytes = read_up_to(path, SMALL_FILE_BYTES_MAX as u64 + 1)
        .map_err(|error| format!("cannot be read ({error})"))?;
    if bytes.len() > SMALL_FILE_BYTES_MAX {
        return Err(format!("is larger than the limit of {} MiB", SMALL_FILE_BYTES_MAX >> 20));
    }
    Ok(bytes)
}

/// Reads a value and strips one trailing line ending, such as the one that `echo` appends.
pub(crate) fn read_value(path: &Path) -> Result<String, String> {
    // The file can be larger than its value, because of UTF-16 or the whitespace in JSON.
    let bytes = read_value_bytes(path, SMALL_FILE_BYTES_MAX)?;
    let mut text = decode_text(&bytes, Extent::WholeFile)
        .map_err(|error| format!("{}: {error}; to store binary data, pass --bytes", display_name(path)))?;
    if text.ends_with('\n') {
        text.pop();
        text.truncate(text.strip_suffix('\r').unwrap_or(&text).len());
    }
    Ok(text)
}

/// Reads a binary value.
pub(crate) fn read_binary_value(path: &Path) -> Result<Vec<u8>, String> {
    read_value_bytes(path, VALUE_BYTES_MAX)
}

/// Stops after one byte too many, so that an endless input is rejected too.
fn read_value_bytes(path: &Path, bytes_max: usize) -> Result<Vec<u8>, String> {
    let bytes = read_up_to(path, bytes_max as u64 + 1)
        .map_err(|error| format!("failed to read {}: {error}", display_name(path)))?;
    // A redirected file can be empty on purpose.
    if bytes.is_empty() && path == Path::new("-") && !Path::new("/dev/stdin").is_file() {
        return Err(
            "stdin is empty, as after a failed command; to store an empty value, pass '' as the value"
                .to_owned(),
        );
    }
    if bytes.len() > bytes_max {
        return Err(format!(
            "{} is too large: a value can have at most {VALUE_BYTES_MAX} bytes",
            display_name(path)
        ));
    }
    Ok(bytes)
}

/// Decodes Base64 as leniently as Go does, which ignores line breaks and unused bits.
pub(crate) fn decode_base64(text: &str) -> Option<Vec<u8>> {
    BASE64_MIME_PERMISSIVE.decode(text.as_bytes()).ok()
}

fn read_up_to(path: &Path, bytes_max: u64) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    open(path)?.take(bytes_max).read_to_end(&mut bytes)?;
    Ok(bytes)
}

fn open(path: &Path) -> io::Result<Box<dyn Read>> {
    if path == Path::new("-") {
        return Ok(Box::new(io::stdin().lock()));
    }
    Ok(Box::new(std::fs::File::open(path)?))
}

pub(crate) fn display_name(path: &Path) -> String {
    if path == Path::new("-") { "stdin".to_owned() } else { path.display().to_string() }
}

/// Returns `true` if `--` precedes this argument, so that a hyphen in it has no special meaning.
pub(crate) fn follows_separator(argument: &str) -> bool {
    std::env::args_os().skip_while(|word| word != "--").skip(1).any(|word| word == argument)
}
