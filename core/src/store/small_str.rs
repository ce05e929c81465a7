//! An immutable string that needs no allocation if it is short.

use alloc::sync::Arc;
use core::cmp::Ordering;

/// Maximum length of an inline string, in bytes. With its length and the enum's tag, it fills the 24 bytes
/// that the other variant needs on a 64-bit target.
pub(super) const INLINE_BYTES_MAX: usize = 22;

/// A string that is stored inline if it is short, and is shared between clones otherwise.
#[derive(Debug, Clone)]
pub(super) enum SmallStr {
    /// The bytes after `len` are zero.
    Inline {
        len: u8,
        bytes: [u8; INLINE_BYTES_MAX],
    },
    Shared(Arc<str>),
}

impl SmallStr {
    pub(super) fn new(text: &str) -> Self {
        if text.len() > INLINE_BYTES_MAX {
            return Self::Shared(text.into());
        }
        let mut bytes = [0; INLINE_BYTES_MAX];
        bytes[..text.len()].copy_from_slice(text.as_bytes());
        Self::Inline { len: text.len() as u8, bytes }
    }

    /// Returns the string. This validates an inline string again, so prefer `as_bytes` in a loop.
    pub(super) fn as_str(&self) -> &str {
        match self {
            Self::Inline { .. } => str::from_utf8(self.as_bytes()).expect("copied from a string"),
            Self::Shared(text) => text,
        }
    }

    pub(super) fn as_bytes(&self) -> &[u8] {
        match self {
            Self::Inline { len, bytes } => &bytes[..usize::from(*len)],
            Self::Shared(text) => text.as_bytes(),
        }
    }

    /// Returns a number that sorts like the string, except that different strings can have the same number.
    /// This holds among strings that are greater than or equal to `base`.
    ///
    /// The number encodes the length of the prefix that the string shares with `base`, and the next three bytes.
    /// A longer shared prefix means a smaller string (offset-value coding).
    pub(super) fn abbreviated_sort_key(&self, base: Option<&Self>) -> u32 {
        let bytes = self.as_bytes();
        let base = base.map_or(&[][..], Self::as_bytes);
        let shared = bytes.iter().zip(base).take(u8::MAX.into()).take_while(|(a, b)| a == b).count();
        let next = |n: usize| bytes.get(shared + n).copied().unwrap_or(0);
        u32::from_be_bytes([u8::MAX - shared as u8, next(0), next(1), next(2)])
    }

    /// Returns the first 16 bytes, padded with zeros, as a number that sorts like the string.
    #[inline]
    fn sortable_prefix(&self) -> u128 {
        let bytes = match self {
            Self::Inline { bytes, .. } => bytes,
            Self::Shared(text) => text.as_bytes(),
        };
        u128::from_be_bytes(*bytes.first_chunk().expect("a shared string is longer than an inline one"))
    }
}

impl PartialEq for SmallStr {
    fn eq(&self, other: &Self) -> bool {
        self.as_bytes() == other.as_bytes()
    }
}

impl Eq for SmallStr {}

impl PartialOrd for SmallStr {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for SmallStr {
    #[inline]
    fn cmp(&self, other: &Self) -> Ordering {
        self.sortable_prefix()
            .cmp(&other.sortable_prefix())
            .then_with(|| self.as_bytes().cmp(other.as_bytes()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::string::String;
    use alloc::vec::Vec;

    #[test]
    fn abbreviations_sort_like_their_strings() {
        let ends = ["", "\0", "\0\0", "ab", "b", "bcd", "bcde", "bcdf", "c", "é"];
        let texts = [0, 1, 21, 254, 255, 256, 300].map(|len| ends.map(|end| "a".repeat(len) + end));
        let mut texts: Vec<SmallStr> = texts.as_flattened().iter().map(|text| SmallStr::new(text)).collect();
        texts.sort();
        assert!(texts.is_sorted_by_key(|text| text.abbreviated_sort_key(None)));
        for (at, base) in texts.iter().enumerate() {
            assert!(texts[at..].is_sorted_by_key(|text| text.abbreviated_sort_key(Some(base))), "{base:?}");
        }
        let [base, a, b] = ["service/web/1", "service/web/2", "service/web/3"].map(SmallStr::new);
        assert!(
            a.abbreviated_sort_key(Some(&base)) < b.abbreviated_sort_key(Some(&base)),
            "a shared prefix is skipped"
        );
    }

    #[test]
    fn inline_and_shared_strings_compare_like_str() {
        let texts =
            (0..=INLINE_BYTES_MAX).flat_map(|len| ["", "\0", "b", "é"].map(|end| "a".repeat(len) + end));
        let texts: Vec<String> = texts.collect();
        for a in &texts {
            assert_eq!(SmallStr::new(a).as_str(), a);
            for b in &texts {
                let small_a = SmallStr::new(a);
                let small_b = SmallStr::new(b);
                assert_eq!((small_a.cmp(&small_b), small_a == small_b), (a.cmp(b), a == b));
            }
        }
    }
}
