//! A bounded summary of the keys whose records have been evicted.
//!
//! It stores the keys themselves while they fit, and shortens them to prefixes when they do not. It can therefore
//! report too many keys as evicted, but never too few.

use rumormill_core::Instant;
use std::collections::BTreeMap;
use std::ops::Bound;

/// Estimated memory of an entry apart from its text: a slot in a tree node that is half empty, and an allocation.
const ENTRY_BYTES: usize = 96;

#[derive(Debug, Default, PartialEq)]
pub(super) struct EvictionSummary {
    /// Records up to the given time have been evicted for some keys that start with the prefix.
    evicted_until_by_prefix: BTreeMap<String, Instant>,
    memory_bytes: usize,
}

impl EvictionSummary {
    /// Returns the estimated memory use.
    pub(super) fn memory_bytes(&self) -> usize {
        self.memory_bytes
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (&str, Instant)> {
        self.evicted_until_by_prefix.iter().map(|(prefix, until)| (prefix.as_str(), *until))
    }

    /// Records that the records of `key` up to `until` have been evicted.
    pub(super) fn insert(&mut self, key: &str, until: Instant) {
        if let Some(known) = self.evicted_until_by_prefix.get_mut(key) {
            *known = until.max(*known);
        } else {
            self.evicted_until_by_prefix.insert(key.to_owned(), until);
            self.memory_bytes += ENTRY_BYTES + key.len();
        }
    }

    /// Shortens the longest prefixes if the summary exceeds `bytes_max`.
    pub(super) fn enforce_limit(&mut self, bytes_max: usize) {
        while self.memory_bytes > bytes_max && self.evicted_until_by_prefix.len() > 1 {
            // Cutting all prefixes at the median length that neighbours share merges at least half of them.
            let neighbours =
                self.evicted_until_by_prefix.keys().zip(self.evicted_until_by_prefix.keys().skip(1));
            let mut shared: Vec<usize> =
                neighbours.map(|(left, right)| common_prefix_len(left, right)).collect();
            let middle = shared.len() / 2;
            let len_max = *shared.select_nth_unstable(middle).1;
            for (prefix, until) in std::mem::take(self).evicted_until_by_prefix {
                self.insert(&prefix[..prefix.floor_char_boundary(len_max)], until);
            }
        }
    }

    /// Forgets the evictions that affect only times before `cutoff`.
    pub(super) fn expire(&mut self, cutoff: Instant) {
        self.evicted_until_by_prefix.retain(|_, until| *until > cutoff);
        self.memory_bytes =
            self.evicted_until_by_prefix.keys().map(|prefix| ENTRY_BYTES + prefix.len()).sum();
    }

    /// Returns the time up to which records of `key` may have been evicted.
    pub(super) fn evicted_until(&self, key: &str) -> Instant {
        self.prefixes_of(key).map(|(_, until)| until).max().unwrap_or(Instant::ZERO)
    }

    /// Returns the latest eviction that may have affected a key under `prefix`, with the evicted key or prefix.
    pub(super) fn latest_under<'a>(&'a self, prefix: &'a str) -> Option<(&'a str, Instant)> {
        let later = self.evicted_until_by_prefix.range::<str, _>((Bound::Included(prefix), Bound::Unbounded));
        let descendants = later.take_while(|(key, _)| key.starts_with(prefix));
        let descendants = descendants.map(|(key, until)| (key.as_str(), *until));
        let ancestors = self.prefixes_of(prefix).map(|(_, until)| (prefix, until));
        ancestors.chain(descendants).max_by_key(|(_, until)| *until)
    }

    /// Returns the entries that `key` starts with.
    fn prefixes_of<'a>(&'a self, key: &'a str) -> impl Iterator<Item = (&'a str, Instant)> {
        let prefixes = (0..=key.len()).filter_map(|len| key.get(..len));
        prefixes.filter_map(|prefix| Some((prefix, *self.evicted_until_by_prefix.get(prefix)?)))
    }
}

/// Returns the number of leading bytes that two strings share.
fn common_prefix_len(left: &str, right: &str) -> usize {
    left.bytes().zip(right.bytes()).take_while(|(left, right)| left == right).count()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn full_summary_covers_every_key_and_spares_unrelated_prefixes() {
        let mut summary = EvictionSummary::default();
        let keys: Vec<String> = (0..5_000).map(|number| format!("séssion/é{number}")).collect();
        for (number, key) in (1..).zip(&keys) {
            summary.insert(key, Instant::from_micros(number));
            summary.enforce_limit(4_096);
            assert!(summary.memory_bytes() <= 4_096);
        }
        for (number, key) in (1..).zip(&keys) {
            assert!(summary.evicted_until(key) >= Instant::from_micros(number), "{key}");
        }
        assert!(summary.latest_under("sé").is_some());
        assert_eq!(summary.latest_under("app/"), None);
    }
}
