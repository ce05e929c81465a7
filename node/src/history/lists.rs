//! The hash table that maps keys to their lists of versions.

use super::version::Versions;
use hashbrown::HashTable;
use rumormill_core::store::Key;
use std::borrow::Borrow;
use std::hash::{BuildHasher, Hash, Hasher, RandomState};
use std::hint::black_box;

/// A key that can be looked up by a string.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Name(pub(super) Key);

impl Hash for Name {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.0.as_str().hash(state);
    }
}

impl Borrow<str> for Name {
    fn borrow(&self) -> &str {
        self.0.as_str()
    }
}

/// A map from keys to lists. Unlike a `HashMap`, it can [prefetch](Self::prefetch) entries.
#[derive(Debug, Default)]
pub(super) struct Lists {
    entries: HashTable<(Key, Versions)>,
    hasher: RandomState,
}

impl Lists {
    pub(super) fn get(&self, key: &str) -> Option<&(Key, Versions)> {
        self.entries.find(self.hasher.hash_one(key), |(other, _)| other.as_str() == key)
    }

    pub(super) fn get_mut(&mut self, key: &str) -> Option<&mut Versions> {
        let entry = self.entries.find_mut(self.hasher.hash_one(key), |(other, _)| other.as_str() == key);
        entry.map(|(_, versions)| versions)
    }

    /// Adds the list of a key that has none.
    pub(super) fn insert(&mut self, key: Key, versions: Versions) {
        let hash = |key: &Key| self.hasher.hash_one(key.as_str());
        self.entries.insert_unique(hash(&key), (key, versions), |(key, _)| hash(key));
    }

    pub(super) fn remove(&mut self, key: &str) {
        if let Ok(entry) =
            self.entries.find_entry(self.hasher.hash_one(key), |(other, _)| other.as_str() == key)
        {
            entry.remove();
        }
    }

    /// Removes the lists for which `keep` returns `false`, and releases unused capacity.
    pub(super) fn retain(&mut self, mut keep: impl FnMut(&Key, &mut Versions) -> bool) {
        self.entries.retain(|(key, versions)| keep(key, versions));
        let len = self.entries.len();
        self.entries.shrink_to(len + len / 4, |(key, _)| self.hasher.hash_one(key.as_str()));
    }

    /// Returns all lists in an arbitrary order.
    pub(super) fn iter(&self) -> impl Iterator<Item = (&Key, &Versions)> {
        self.entries.iter().map(|(key, versions)| (key, versions))
    }

    /// Loads the entries of `keys` into the processor's cache.
    ///
    /// A lookup waits for three cache misses in sequence. Here each step runs for all keys before the next one
    /// starts, so the processor can overlap the misses of different keys.
    pub(super) fn prefetch<'a>(&self, keys: impl Iterator<Item = &'a str>) {
        let hashes: Vec<u64> = keys.map(|key| self.hasher.hash_one(key)).collect();
        let mut entries = Vec::with_capacity(hashes.len());
        entries.extend(hashes.into_iter().filter_map(|hash| self.entries.find(hash, |_| true)));
        let lists: Vec<_> =
            entries.into_iter().map(|(key, versions)| (key.as_str(), versions.list())).collect();
        for (key, list) in lists {
            black_box((key.bytes().last(), list.first().map(|first| first.at_us)));
            black_box(list.last().map(|last| (last.id, last.at_us, last.has_gap, last.value.is_some())));
        }
    }
}
