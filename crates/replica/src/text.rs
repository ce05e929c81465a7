//! Decodes the text files that users supply.

use encoding_rs::{DecoderResult, UTF_8};

/// The reason that a file is not text. Lines are counted from 1.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum TextError {
    /// The bytes are invalid in UTF-8, or in the encoding that their byte order mark names.
    #[error(
        "line {0} is not valid UTF-8 or UTF-16; save the file as UTF-8, or decompress it if it is compressed"
    )]
    Malformed(usize),
    /// The text contains a NUL character.
    #[error(
        "line {0} contains a NUL character, as in binary data, UTF-32, or UTF-16 without a byte order mark; save the file \
         as UTF-8"
    )]
    Nul(usize),
}

/// How much of a file some bytes are.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Extent {
    /// All of it.
    WholeFile,
    /// Its start, whose last character may be incomplete.
    Start,
}

/// Decodes UTF-8, or the encoding that a byte order mark names.
///
/// # Errors
/// Fails if the bytes are invalid in that encoding, or if the text contains NUL.
pub fn decode_text(bytes: &[u8], extent: Extent) -> Result<String, TextError> {
    let mut decoder = UTF_8.new_decoder();
    let capacity = decoder.max_utf8_buffer_length_without_replacement(bytes.len());
    let mut text = String::with_capacity(capacity.expect("the bytes fit in memory"));
    let (result, _) =
        decoder.decode_to_string_without_replacement(bytes, &mut text, extent == Extent::WholeFile);
    let last_line = |text: &str| 1 + text.matches('\n').count();
    if result != DecoderResult::InputEmpty {
        return Err(TextError::Malformed(last_line(&text)));
    }
    if let Some(position) = text.find('\0') {
        return Err(TextError::Nul(last_line(&text[..position])));
    }
    text.shrink_to_fit();
    Ok(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "key: \"grün\"\r\nlist: [日本, 🦀]\n";

    fn utf_16(text: &str, unit: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(unit).collect()
    }

    #[test]
    fn every_supported_encoding_and_every_start_of_it_is_decoded() {
        let marked = format!("\u{feff}{TEXT}");
        let little_endian = utf_16(&marked, u16::to_le_bytes);
        let big_endian = utf_16(&marked, u16::to_be_bytes);
        for bytes in [TEXT.as_bytes(), marked.as_bytes(), &little_endian, &big_endian] {
            assert_eq!(decode_text(bytes, Extent::WholeFile).as_deref(), Ok(TEXT));
            for length in 0..bytes.len() {
                let start = decode_text(&bytes[..length], Extent::Start).expect("the start is valid");
                assert!(TEXT.starts_with(&start), "{start:?}");
            }
        }
    }

    #[test]
    fn other_input_is_rejected_with_its_cause_and_its_line() {
        let unmarked = utf_16(TEXT.split('ü').next().expect("a start"), u16::to_le_bytes);
        for (bytes, expected) in [
            (&b"a\nb\ngr\xFCn\n"[..], TextError::Malformed(3)),
            (b"\xFF\xFEa\0\n\0\0\xD8", TextError::Malformed(2)),
            (b"\xFF\xFEA\0B", TextError::Malformed(1)),
            (b"\xFF\xFE\0\0h\0\0\0", TextError::Nul(1)),
            (b"a\nb\0", TextError::Nul(2)),
            (&unmarked, TextError::Nul(1)),
        ] {
            assert_eq!(decode_text(bytes, Extent::WholeFile), Err(expected), "{bytes:?}");
        }
    }
}
