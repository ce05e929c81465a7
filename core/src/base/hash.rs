//! 64-bit hashes that nodes use to compare their state.
//!
//! The hash function is XXH3, which is fast and gives the same result on every target. It is not
//! cryptographic and does not resist deliberate collisions.

use core::fmt;
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64;

/// The hash of a whole state or member list. Equal states have equal hashes.
///
/// It is the XOR of the hashes of all items, such as values or member records, so it can be updated
/// incrementally when one item changes.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct StateHash(pub u64);

impl StateHash {
    /// Adds the hash of one item to this combined hash, or removes it if it was added before.
    pub fn toggle(&mut self, part: u64) {
        self.0 ^= part;
    }
}

impl fmt::Debug for StateHash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

/// Hashes one item of a state or member list, given as a string and a sequence of numbers. The encoding is
/// unambiguous, because it includes the string's length and the numbers have a fixed width.
pub fn part(text: &str, numbers: &[u64]) -> u64 {
    let mut seed = xxh3_64(text.as_bytes()) ^ (text.len() as u64);
    for number in numbers {
        seed = chain(seed, *number);
    }
    seed
}

/// Combines `hash` and `number` into a new hash.
pub fn chain(hash: u64, number: u64) -> u64 {
    let mut bytes = [0; 16];
    bytes[..8].copy_from_slice(&hash.to_le_bytes());
    bytes[8..].copy_from_slice(&number.to_le_bytes());
    xxh3_64(&bytes)
}
