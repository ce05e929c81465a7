//! The versions of all keys, within a limit on their memory and their age.
//!
//! When the table is full, an eviction frees an eighth of it, so that the cost per write is small. It first
//! shortens the longest lists to a common size, which protects quiet keys from busy ones. Only if that is not
//! enough does it remove whole lists, starting with the key that changed least recently.
//!
//! The common size then stays in effect while the table is nearly full. A list of that size drops its oldest version
//! for each new one, so a steady load needs neither further evictions, which visit every list, nor reallocations.

use super::lists::{Lists, Name};
use super::snapshot::Snapshot;
use super::unrecorded::UnrecordedDeletes;
use super::version::{Author, VERSIONS_MIN, Version, Versions};
use rumormill_core::store::{Key, Kind};
use std::collections::{BTreeSet, HashSet};
use std::ops::Bound;
use std::sync::Arc;

/// Estimated memory of an [`Author`] with its names and its slot in the table.
const AUTHOR_BYTES: usize = 256;

#[derive(Debug)]
pub(super) struct Table {
    lists: Lists,
    /// The keys whose list [is deleted](Versions::is_deleted).
    deleted: BTreeSet<Name>,
    /// The deletes of values that have no history. They may use a sixteenth of `bytes_max`.
    pub(super) unrecorded: UnrecordedDeletes,
    authors: HashSet<Arc<Author>>,
    last_author: Arc<Author>,
    bytes: usize,
    /// The part of `bytes` that belongs to lists with [only metadata](Versions::is_metadata).
    metadata_bytes: usize,
    pub(super) bytes_max: usize,
    /// The size to which the last eviction shortened the lists, while the table is at least three quarters full.
    pub(super) list_bytes_max: Option<usize>,
    /// Every key that was deleted after this time has a list, unless its history was purged. In microseconds
    /// since the Unix epoch.
    pub(super) since_us: u64,
    /// Number of keys whose earlier versions were all evicted.
    pub(super) evicted_keys: u64,
    /// The snapshot that is being written to the file.
    snapshot: Option<Snapshot>,
}

impl Table {
    pub(super) fn new(bytes_max: usize, since_us: u64) -> Self {
        Self {
            lists: Lists::default(),
            deleted: BTreeSet::new(),
            unrecorded: UnrecordedDeletes::default(),
            authors: HashSet::new(),
            last_author: Arc::default(),
            bytes: 0,
            metadata_bytes: 0,
            bytes_max,
            list_bytes_max: None,
            since_us,
            evicted_keys: 0,
            snapshot: None,
        }
    }

    /// Returns the estimated memory use in bytes.
    pub(super) fn bytes(&self) -> usize {
        self.bytes + self.unrecorded.bytes() + self.authors.len() * AUTHOR_BYTES
    }

    pub(super) fn get(&self, key: &str) -> Option<&Versions> {
        self.lists.get(key).map(|(_, versions)| versions)
    }

    /// Prepares for accesses to the lists of `keys`. See [`Lists::prefetch`].
    pub(super) fn prefetch<'a>(&self, keys: impl Iterator<Item = &'a str>) {
        self.lists.prefetch(keys);
    }

    /// Returns all lists in an arbitrary order.
    pub(super) fn iter(&self) -> impl Iterator<Item = (&Key, &Versions)> {
        self.lists.iter()
    }

    /// Returns the deleted keys in order, from `start` onwards.
    pub(super) fn deleted_from(&self, start: &str) -> impl Iterator<Item = &Key> {
        self.deleted.range::<str, _>((Bound::Included(start), Bound::Unbounded)).map(|name| &name.0)
    }

    /// Records the delete of a value that has no history.
    pub(super) fn add_unrecorded(&mut self, key: &str, kind: Kind, at_us: u64) {
        self.unrecorded.insert(key, kind, at_us, self.bytes_max / 16);
    }

    /// Records that deletes up to `at_us` may be missing.
    pub(super) fn mark_incomplete(&mut self, at_us: u64) {
        self.since_us = self.since_us.max(at_us);
    }

    /// Returns the shared copy of `author`.
    pub(super) fn intern(&mut self, author: Author) -> Arc<Author> {
        if *self.last_author != author {
            self.last_author = self.authors.get(&author).cloned().unwrap_or_else(|| {
                let author = Arc::new(author);
                self.authors.insert(author.clone());
                author
            });
        }
        self.last_author.clone()
    }

    /// Starts a snapshot of the current versions.
    pub(super) fn start_snapshot(&mut self) {
        self.snapshot = Some(Snapshot::new(&self.lists, &self.unrecorded));
    }

    /// Returns the next encoded records of the snapshot, or `None` at its end.
    pub(super) fn next_snapshot_part(&mut self) -> Option<Vec<u8>> {
        self.snapshot.as_mut()?.next_part(&self.lists)
    }

    pub(super) fn end_snapshot(&mut self) {
        self.snapshot = None;
    }

    /// Changes the list of `key`. An absent list is passed as empty, and an empty list is removed.
    pub(super) fn update<T>(&mut self, key: &str, change: impl FnOnce(&mut Versions) -> T) -> T {
        let measure = |versions: &Versions| {
            let bytes = if versions.list().is_empty() { 0 } else { versions.bytes(key) };
            (bytes, if versions.is_metadata() { bytes } else { 0 }, versions.is_deleted())
        };
        let mut new = Versions::default();
        let versions = self.lists.get_mut(key).unwrap_or(&mut new);
        self.snapshot.iter_mut().for_each(|snapshot| snapshot.preserve(key, versions));
        let before = measure(versions);
        let result = change(versions);
        let after = measure(versions);
        self.bytes = self.bytes + after.0 - before.0;
        self.metadata_bytes = self.metadata_bytes + after.1 - before.1;
        if !new.list().is_empty() {
            self.lists.insert(Key::new(key).expect("the store contains only valid keys"), new);
        } else if after.0 == 0 && before.0 > 0 {
            self.lists.remove(key);
        }
        if after.2 && !before.2 {
            self.deleted.extend(self.lists.get(key).map(|(key, _)| Name(key.clone())));
        } else if before.2 && !after.2 {
            self.deleted.remove(key);
        }
        result
    }

    /// Applies `change` to all lists, and removes those that become empty.
    pub(super) fn update_all(&mut self, mut change: impl FnMut(&Key, &mut Versions)) {
        let (mut bytes, mut metadata_bytes) = (0, 0);
        self.lists.retain(|key, versions| {
            self.snapshot.iter_mut().for_each(|snapshot| snapshot.preserve(key.as_str(), versions));
            let was_deleted = versions.is_deleted();
            change(key, versions);
            if was_deleted && !versions.is_deleted() {
                self.deleted.remove(key.as_str());
            } else if !was_deleted && versions.is_deleted() {
                self.deleted.insert(Name(key.clone()));
            }
            let size = if versions.list().is_empty() { 0 } else { versions.bytes(key.as_str()) };
            bytes += size;
            metadata_bytes += if versions.is_metadata() { size } else { 0 };
            size > 0
        });
        (self.bytes, self.metadata_bytes) = (bytes, metadata_bytes);
        self.authors.retain(|author| Arc::strong_count(author) > 1);
    }

    /// Removes the versions that ended before `cutoff_us`. Returns `true` if there were any.
    pub(super) fn expire(&mut self, cutoff_us: u64) -> bool {
        self.mark_incomplete(cutoff_us);
        self.unrecorded.remove_until(cutoff_us);
        let mut removed = 0;
        self.update_all(|_, versions| {
            removed += versions.remove(false, |version| !version.is_live() && version.ended_us < cutoff_us);
        });
        removed > 0
    }

    /// Evicts versions if the table exceeds its limit. Lists with only metadata may use half of the limit, so
    /// that creating many keys does not displace the values that a rollback needs.
    pub(super) fn enforce_limit(&mut self) {
        let eighth = self.bytes_max / 8;
        if self.metadata_bytes > 4 * eighth {
            self.evict_lists(self.metadata_bytes - 3 * eighth, Versions::is_metadata);
        }
        if self.bytes() > self.bytes_max {
            self.shorten_lists(self.bytes() - 7 * eighth);
            // Evicting lists also frees their authors, so one pass is enough.
            if self.bytes() > 7 * eighth + eighth / 2 {
                self.evict_lists(self.bytes() - 7 * eighth, |_| true);
            }
        }
        if self.bytes() < 6 * eighth {
            self.list_bytes_max = None;
        }
    }

    /// Frees up to `excess` bytes by shortening the largest lists to a common size.
    fn shorten_lists(&mut self, excess: usize) {
        let size_of_last = |key: &Key, list: &[Version]| {
            Versions::bytes_of(key.as_str(), list.len(), list.iter().map(Version::value_bytes).sum())
        };
        let long = self.iter().filter(|(_, versions)| versions.list().len() > VERSIONS_MIN);
        let sizes: Vec<(usize, usize)> = long
            .map(|(key, versions)| {
                let kept = &versions.list()[versions.list().len() - VERSIONS_MIN..];
                (versions.bytes(key.as_str()), size_of_last(key, kept))
            })
            .collect();
        if sizes.is_empty() {
            return;
        }
        // Find the largest size that frees enough.
        let freed =
            |cap: usize| sizes.iter().map(|(size, min)| size.saturating_sub(cap.max(*min))).sum::<usize>();
        let (mut cap, mut too_large) = (0, self.bytes + 1);
        while too_large - cap > 1 {
            let middle = cap.midpoint(too_large);
            if freed(middle) >= excess { cap = middle } else { too_large = middle }
        }
        self.list_bytes_max = Some(cap);
        self.update_all(|key, versions| {
            let mut len = versions.list().len();
            if len <= VERSIONS_MIN || versions.bytes(key.as_str()) <= cap {
                return;
            }
            let mut value_bytes: usize = versions.list().iter().map(Version::value_bytes).sum();
            versions.remove(true, |version| {
                let is_evicted =
                    len > VERSIONS_MIN && Versions::bytes_of(key.as_str(), len, value_bytes) > cap;
                if is_evicted {
                    (len, value_bytes) = (len - 1, value_bytes - version.value_bytes());
                }
                is_evicted
            });
        });
    }

    /// Frees at least `excess` bytes by removing the least recently changed of the lists that match.
    fn evict_lists(&mut self, excess: usize, matches: fn(&Versions) -> bool) {
        let changed_us = |versions: &Versions| versions.list().last().map_or(0, |last| last.at_us);
        let candidates = self.iter().filter(|(_, versions)| matches(versions));
        let mut sizes: Vec<(u64, usize)> =
            candidates.map(|(key, versions)| (changed_us(versions), versions.bytes(key.as_str()))).collect();
        sizes.sort_unstable();
        let mut freed = 0;
        let last = sizes.iter().find(|(_, size)| {
            freed += size;
            freed >= excess
        });
        let (until_us, mut deleted_us) = (last.map_or(u64::MAX, |(at_us, _)| *at_us), 0);
        let mut evicted_keys = 0;
        self.update_all(|_, versions| {
            if matches(versions) && changed_us(versions) <= until_us {
                // A key with a value remains visible in the store, where its timestamp shows that it changed.
                if versions.is_deleted() {
                    deleted_us = deleted_us.max(changed_us(versions));
                }
                evicted_keys += u64::from(!versions.is_metadata());
                *versions = Versions::default();
            }
        });
        self.evicted_keys += evicted_keys;
        self.mark_incomplete(deleted_us);
    }
}
