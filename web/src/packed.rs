//! Encodes values for links as compressed, URL-safe text with a checksum. The checksum prevents a truncated
//! or altered link from opening a different simulation than the one that was shared.

use crc::{CRC_32_ISCSI, Crc, NoTable};
use data_encoding::BASE64URL_NOPAD;
use serde::{Serialize, de::DeserializeOwned};

const CHECKSUM: Crc<u32, NoTable> = Crc::<u32, NoTable>::new(&CRC_32_ISCSI);
const CHECKSUM_BYTES: usize = 4;

/// Returns the CRC-32C of `bytes`.
pub(crate) fn checksum(bytes: &[u8]) -> u32 {
    CHECKSUM.checksum(bytes)
}

/// Encodes a value as compressed, URL-safe text. Returns `None` if the serialised value exceeds `bytes_max`;
/// pass the same limit to [`unpack`].
pub fn pack(value: &impl Serialize, bytes_max: usize) -> Option<String> {
    let bytes = postcard::to_vec(value).expect("serialising to memory cannot fail");
    if bytes.len() > bytes_max {
        return None;
    }
    let body = lz4_flex::block::compress_prepend_size(&bytes);
    let mut packed = CHECKSUM.checksum(&body).to_le_bytes().to_vec();
    packed.extend(body);
    Some(BASE64URL_NOPAD.encode(&packed))
}

/// Unpacks a value. Returns `None` if the text is corrupt or the value exceeds `bytes_max`.
pub fn unpack<T: DeserializeOwned>(text: &str, bytes_max: usize) -> Option<T> {
    let packed = BASE64URL_NOPAD.decode(text.as_bytes()).ok()?;
    let (checksum, body) = packed.split_at_checked(CHECKSUM_BYTES)?;
    if CHECKSUM.checksum(body).to_le_bytes() != checksum {
        return None;
    }
    // A crafted link can have a valid checksum, so check the uncompressed length before allocating memory for
    // it.
    let (length, compressed) = lz4_flex::block::uncompressed_size(body).ok()?;
    if length > bytes_max {
        return None;
    }
    let bytes = lz4_flex::block::decompress(compressed, length).ok()?;
    let (value, rest) = postcard::take_from_bytes(&bytes).ok()?;
    rest.is_empty().then_some(value)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn value_round_trips_and_is_compressed() {
        let value: Vec<(u64, String)> = (0..200).map(|at| (at * 1_000, "color".to_owned())).collect();
        let text = pack(&value, 10_000).expect("within the size limit");
        assert!(text.len() < 1_500, "{} characters", text.len());
        assert!(text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte)));
        assert_eq!(unpack(&text, 10_000), Some(value));
    }

    #[test]
    fn corrupt_text_is_rejected() {
        let text = pack(&vec!["some words".to_owned(), "and others".to_owned()], 1_000)
            .expect("within the size limit");
        for at in 0..text.len() {
            let cut: Option<Vec<String>> = unpack(&text[..at], 1_000);
            assert_eq!(cut, None, "truncated at {at}");
            let mut changed = text.clone().into_bytes();
            changed[at] = if changed[at] == b'A' { b'B' } else { b'A' };
            let changed: Option<Vec<String>> = unpack(std::str::from_utf8(&changed).unwrap(), 1_000);
            assert_eq!(changed, None, "changed at {at}");
        }
        assert_eq!(unpack::<Vec<String>>("", 1_000), None);
        assert_eq!(unpack::<Vec<String>>("not base64!", 1_000), None);
    }

    #[test]
    fn oversized_value_is_rejected() {
        let value = vec![7u8; 100_000];
        assert_eq!(pack(&value, 100_000), None, "the length prefix exceeds the limit");
        let text = pack(&value, 200_000).expect("within the size limit");
        assert!(text.len() < 1_000);
        assert_eq!(unpack::<Vec<u8>>(&text, 10_000), None);
        assert!(unpack::<Vec<u8>>(&text, 200_000).is_some());
    }
}
