//! The index of blocking queries.
//!
//! Consul's index is a position in its Raft log. Here it is `step × 2³² + fingerprint`. The fingerprint is a hash of the
//! response, so it is equal on all nodes that have the same data. The step is one more than in the client's previous
//! index, so the index rises for a client that sends it back. A node therefore keeps no state for a client, which can
//! move between nodes or outlive a restart. Nothing in a response may depend on the responding node or its clock.

use super::error::Error;
use std::collections::VecDeque;
use std::sync::{Mutex, PoisonError};
use xxhash_rust::xxh3::{Xxh3, xxh3_64, xxh3_64_with_seed};

/// The largest step. It keeps the index below 10¹⁴, which JavaScript and Lua represent and print exactly.
const STEP_MAX: u64 = (1 << 14) - 1;

/// Maximum number of indexes in [`StaleIndexes`]. A client usually sends its index back immediately.
const MISMATCHES_MAX: usize = 1_024;

/// Returns the fingerprint of the content at a path. Nodes of different versions must agree on it.
pub(super) fn fingerprint(path: &str, content: &[u8]) -> u32 {
    xxh3_64_with_seed(content, xxh3_64(path.as_bytes())) as u32
}

/// Computes the [`fingerprint`] of content that arrives in parts.
pub(super) struct Fingerprinter(Box<Xxh3>);

impl Fingerprinter {
    pub(super) fn new(path: &str) -> Self {
        Self(Box::new(Xxh3::with_seed(xxh3_64(path.as_bytes()))))
    }

    pub(super) fn update(&mut self, part: &[u8]) {
        self.0.update(part);
    }

    pub(super) fn finish(&self) -> u32 {
        self.0.digest() as u32
    }
}

/// The latest indexes that were sent with a newer body, because keys changed while a listing was streamed.
///
/// A query with such an index must not block. If the change has been undone, the index is current but the client's data
/// is not.
#[derive(Default)]
pub(super) struct StaleIndexes(Mutex<VecDeque<BlockingIndex>>);

impl StaleIndexes {
    pub(super) fn insert(&self, index: BlockingIndex) {
        let mut indexes = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if indexes.len() == MISMATCHES_MAX {
            indexes.pop_front();
        }
        indexes.push_back(index);
    }

    pub(super) fn contains(&self, index: BlockingIndex) -> bool {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).contains(&index)
    }
}

/// An index. It is never 0.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct BlockingIndex(u64);

impl BlockingIndex {
    /// Returns the index for a client that has sent none.
    pub(super) fn first(fingerprint: u32) -> Self {
        Self::from_parts(1, fingerprint)
    }

    fn from_parts(step: u64, fingerprint: u32) -> Self {
        Self((step << 32) | u64::from(fingerprint))
    }

    /// Parses a client's index. Returns `None` for an integer that cannot be an index, such as 0 or -1.
    pub(super) fn parse(text: &str) -> Result<Option<Self>, Error> {
        let digits = text.strip_prefix('-').unwrap_or(text);
        if digits.is_empty() || !digits.bytes().all(|byte| byte.is_ascii_digit()) {
            return Err(Error::invalid(format!("invalid index '{text}'; send the value of X-Consul-Index")));
        }
        Ok(text.parse().ok().filter(|index| *index > 0 && index >> 32 <= STEP_MAX).map(Self))
    }

    pub(super) fn fingerprint(self) -> u32 {
        self.0 as u32
    }

    /// Returns the index to send to the client that sent this one.
    pub(super) fn next(self, fingerprint: u32) -> Self {
        if fingerprint == self.fingerprint() { self } else { self.force_next(fingerprint) }
    }

    /// Returns the index of the following step, even if the fingerprint is unchanged.
    pub(super) fn force_next(self, fingerprint: u32) -> Self {
        Self::from_parts((self.0 >> 32) % STEP_MAX + 1, fingerprint)
    }

    pub(super) fn as_u64(self) -> u64 {
        self.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn index_rises_with_each_change_until_the_step_wraps() {
        let mut index = BlockingIndex::first(u32::MAX);
        for change in 1..STEP_MAX as u32 {
            let next = index.next(u32::MAX - change);
            assert!(next.as_u64() > index.as_u64());
            assert!(next.as_u64() < 100_000_000_000_000);
            assert_eq!(BlockingIndex::parse(&next.as_u64().to_string()), Ok(Some(next)));
            index = next;
        }
        assert_eq!(index.next(index.fingerprint()), index);
        assert_eq!(index.next(0), BlockingIndex::first(0));
    }

    /// A listing is hashed in pages, whose sizes can differ between nodes.
    #[test]
    fn fingerprint_does_not_depend_on_how_content_is_split() {
        for length in [0, 10, 200, 250, 5_000] {
            let content: Vec<u8> = (0..=u8::MAX).cycle().take(length).collect();
            let mut fingerprinter = Fingerprinter::new("/v1/kv/");
            for part in content.chunks(7) {
                fingerprinter.update(part);
            }
            assert_eq!(fingerprinter.finish(), fingerprint("/v1/kv/", &content), "{length}");
        }
    }

    #[test]
    fn integers_out_of_range_count_as_absent() {
        for text in ["0", "-1", "70368744177664", "99999999999999999999999"] {
            assert_eq!(BlockingIndex::parse(text), Ok(None), "{text}");
        }
        for text in ["-", "x", "1.0", "+1", " 1"] {
            assert!(BlockingIndex::parse(text).is_err(), "{text}");
        }
    }
}
