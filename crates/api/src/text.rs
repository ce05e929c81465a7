//! Decoding of user-supplied text files.
//!
//! Editors, spreadsheets and shells save text with different encodings and line endings. All code that reads
//! such a file should use this module.

use std::fmt;

/// The error returned when input is neither valid UTF-8 nor valid UTF-16.
#[derive(Debug, Clone, PartialEq, Eq)]
#[doc(alias = "EncodingError")]
pub struct NoText {
    /// Line that contains the first invalid byte, counted from 1.
    pub line: usize,
}

impl fmt::Display for NoText {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "line {} is not valid UTF-8 or UTF-16; save the file as UTF-8, or decompress it if it is compressed",
            self.line
        )
    }
}

impl std::error::Error for NoText {}

/// Decodes a text file like [`decode_text`] and converts CRLF and CR line endings to `\n`.
///
/// # Errors
/// Returns an error if the input is neither valid UTF-8 nor valid UTF-16.
pub fn read_text(bytes: &[u8]) -> Result<String, NoText> {
    let text = decode_text(bytes)?;
    Ok(if text.contains('\r') { text.replace("\r\n", "\n").replace('\r', "\n") } else { text })
}

/// Decodes UTF-8 or UTF-16 text, with or without a byte order mark.
///
/// # Errors
/// Returns an error if the input is not valid in the detected encoding.
pub fn decode_text(bytes: &[u8]) -> Result<String, NoText> {
    match bytes {
        [0xEF, 0xBB, 0xBF, rest @ ..] => utf_8(rest),
        [0xFF, 0xFE, rest @ ..] => utf_16(rest, u16::from_le_bytes),
        [0xFE, 0xFF, rest @ ..] => utf_16(rest, u16::from_be_bytes),
        // Without a byte order mark, assume that the first character is ASCII. Its zero byte then identifies
        // UTF-16 and the byte order.
        [first, 0, ..] if *first != 0 => utf_16(bytes, u16::from_le_bytes),
        [0, second, ..] if *second != 0 => utf_16(bytes, u16::from_be_bytes),
        _ => utf_8(bytes),
    }
}

fn utf_8(bytes: &[u8]) -> Result<String, NoText> {
    let text = str::from_utf8(bytes).map_err(|error| {
        let before = bytes[..error.valid_up_to()].iter();
        NoText { line: 1 + before.filter(|byte| **byte == b'\n').count() }
    });
    text.map(str::to_owned)
}

fn utf_16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> Result<String, NoText> {
    let units = bytes.chunks(2).map(|pair| unit([pair[0], pair.get(1).copied().unwrap_or(0)]));
    let mut text = String::new();
    let mut line = 1;
    for letter in char::decode_utf16(units) {
        let letter = letter.map_err(|_| NoText { line })?;
        line += usize::from(letter == '\n');
        text.push(letter);
    }
    Ok(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_supported_encodings_and_line_endings_decode_to_the_same_text() {
        let text = "key: \"grün\"\nlist: [日本, 1]\n";
        let wide = |unit: fn(u16) -> [u8; 2]| text.encode_utf16().flat_map(unit).collect::<Vec<u8>>();
        let little = wide(u16::to_le_bytes);
        let big = wide(u16::to_be_bytes);
        for bytes in [
            text.as_bytes().to_vec(),
            text.replace('\n', "\r\n").into_bytes(),
            text.replace('\n', "\r").into_bytes(),
            [&[0xEF, 0xBB, 0xBF], text.as_bytes()].concat(),
            [&[0xFF, 0xFE], &little[..]].concat(),
            [&[0xFE, 0xFF], &big[..]].concat(),
            little,
            big,
        ] {
            assert_eq!(read_text(&bytes).as_deref(), Ok(text));
        }
        assert_eq!(read_text(b""), Ok(String::new()));
    }

    #[test]
    fn invalid_encoding_is_reported_with_its_line_number() {
        assert_eq!(read_text(b"a\nb\ngr\xFCn\n"), Err(NoText { line: 3 }));
        assert_eq!(read_text(&[0xFF, 0xFE, b'a', 0, b'\n', 0, 0, 0xD8]), Err(NoText { line: 2 }));
    }
}
