//! The deletes of values that have no history: counters, sets, multi-value registers and registers with a TTL.
//!
//! A prefix rollback uses them to list the keys that it cannot restore, and to leave alone a register that has
//! since been created under such a key.

use rumormill_core::store::Kind;
use std::collections::BTreeMap;
use std::ops::Bound;

/// Estimated memory of an entry apart from the text of its key: a slot in a tree node that is half empty, and
/// the key's allocation.
const ENTRY_BYTES: usize = 96;

/// The latest such delete of each key: the kind of the value, and the time in microseconds since the Unix epoch.
#[derive(Debug, Default)]
pub(super) struct UnrecordedDeletes {
    deletes: BTreeMap<Box<str>, (Kind, u64)>,
    bytes: usize,
}

impl UnrecordedDeletes {
    /// Returns the estimated memory use in bytes.
    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Adds a delete. If the deletes then use more than `bytes_max`, removes the older half of them.
    pub(super) fn insert(&mut self, key: &str, kind: Kind, at_us: u64, bytes_max: usize) {
        if self.deletes.insert(key.into(), (kind, at_us)).is_none() {
            self.bytes += entry_bytes(key);
        }
        while self.bytes > bytes_max {
            let mut times: Vec<u64> = self.deletes.values().map(|(_, at_us)| *at_us).collect();
            let middle = times.len() / 2;
            self.remove_until(*times.select_nth_unstable(middle).1);
        }
    }

    /// Removes the deletes up to and including the time `until_us`.
    pub(super) fn remove_until(&mut self, until_us: u64) {
        self.deletes.retain(|_, (_, at_us)| *at_us > until_us);
        self.bytes = self.deletes.keys().map(|key| entry_bytes(key)).sum();
    }

    /// Returns the kind of the value of `key` that was deleted after `after_us`, if there was one.
    pub(super) fn kind_after(&self, key: &str, after_us: u64) -> Option<Kind> {
        self.deletes.get(key).filter(|(_, at_us)| *at_us > after_us).map(|(kind, _)| *kind)
    }

    /// Returns the deletes in key order, from `start` onwards.
    pub(super) fn iter_from(&self, start: &str) -> impl Iterator<Item = (&str, Kind, u64)> {
        let deletes = self.deletes.range::<str, _>((Bound::Included(start), Bound::Unbounded));
        deletes.map(|(key, (kind, at_us))| (&**key, *kind, *at_us))
    }
}

fn entry_bytes(key: &str) -> usize {
    ENTRY_BYTES + key.len()
}
