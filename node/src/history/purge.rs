//! Purge marks: the reserved keys through which a purge reaches all nodes.
//!
//! A mark contains a time. No node keeps a replaced version of the marked key that was written up to that time,
//! even if the version is replaced or received after the purge. Marks never expire, because a node can return
//! after any length of time. They identify the key by its hash, which keeps them within the key length limit.

use rumormill_core::Store;
use rumormill_core::store::{RegisterWrite, Value};
use std::collections::HashMap;
use xxhash_rust::xxh3::xxh3_128;

/// Prefix of the keys of purge marks.
const PREFIX: &str = "rumormill:purged:";

/// Returns the key of the mark for `key`.
pub(super) fn mark_key(key: &str) -> String {
    format!("{PREFIX}{:032x}", xxh3_128(key.as_bytes()))
}

/// The time of each key's latest purge, in microseconds since the Unix epoch, by the hash of the key.
#[derive(Debug, Default)]
pub(super) struct Marks(HashMap<u128, u64>);

impl Marks {
    /// Reads the marks in a store.
    pub(super) fn of(store: &Store) -> Self {
        let mut marks = Self::default();
        for (key, write) in store.register_writes_from(PREFIX).take_while(|(key, _)| key.starts_with(PREFIX))
        {
            marks.add(key, &write);
        }
        marks
    }

    /// Adds a write to `key` if it is a mark. Returns `true` if it is.
    pub(super) fn add(&mut self, key: &str, write: &RegisterWrite<'_>) -> bool {
        let hash = key.strip_prefix(PREFIX).and_then(|hash| u128::from_str_radix(hash, 16).ok());
        let (Some(hash), Some(Value::Json(text))) = (hash, write.value) else { return false };
        let Ok(until_us) = text.parse::<u64>() else { return false };
        let known = self.0.entry(hash).or_default();
        *known = until_us.max(*known);
        true
    }

    /// Returns the time up to which the history of `key` is purged.
    pub(super) fn until_us(&self, key: &str) -> Option<u64> {
        if self.0.is_empty() { None } else { self.0.get(&xxh3_128(key.as_bytes())).copied() }
    }
}
