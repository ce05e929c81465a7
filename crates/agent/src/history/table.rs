//! The lists of all keys, with their indexes and their memory use.

use super::ages::WriteTimes;
use super::frame::FrameBuilder;
use super::lag::LagPeriods;
use super::list::VersionList;
use super::presence::UnversionedValueLog;
use super::record::HistoryRecord;
use super::snapshot::TableDump;
use super::summary::EvictionSummary;
use super::version::Author;
use hashbrown::hash_table::{Entry, HashTable};
use rumormill_core::Instant;
use rumormill_core::store::Key;
use std::borrow::Borrow;
use std::collections::{BTreeSet, HashSet};
use std::ops::Bound;
use std::sync::Arc;
use xxhash_rust::xxh3::xxh3_128;

/// Estimated memory of an [`Author`] with its names and its slot in the table.
const AUTHOR_BYTES: usize = 256;

/// The hash by which the table and purge marks identify a key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct KeyHash(pub(super) u128);

impl KeyHash {
    pub(super) fn of(key: &str) -> Self {
        Self(xxh3_128(key.as_bytes()))
    }
}

/// Returns the hash that locates a key's list: the low bits of its [`KeyHash`].
fn slot_hash(key: &str) -> u64 {
    KeyHash::of(key).0 as u64
}

/// A key that can be looked up by a string.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct OrderedKey(Key);

impl Borrow<str> for OrderedKey {
    fn borrow(&self) -> &str {
        self.0.as_str()
    }
}

/// The memory use of lists.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct MemoryUse {
    pub(super) bytes: usize,
    /// The part of `bytes` that belongs to lists with [only metadata](VersionList::has_only_metadata).
    pub(super) metadata_bytes: usize,
}

impl MemoryUse {
    fn of(list: &VersionList) -> Self {
        let bytes = if list.is_empty() { 0 } else { list.memory_bytes() };
        Self { bytes, metadata_bytes: if list.has_only_metadata() { bytes } else { 0 } }
    }

    fn replace(&mut self, before: Self, after: Self) {
        self.bytes = self.bytes + after.bytes - before.bytes;
        self.metadata_bytes = self.metadata_bytes + after.metadata_bytes - before.metadata_bytes;
    }
}

#[derive(Debug, Default)]
pub(super) struct HistoryTable {
    /// The lists are boxed, because half of the slots can be empty and the table is copied when it grows.
    lists: HashTable<Box<VersionList>>,
    /// The keys of `lists` in order.
    keys: BTreeSet<OrderedKey>,
    pub(super) memory_use: MemoryUse,
    /// The keys whose lists have been evicted.
    pub(super) evicted: EvictionSummary,
    pub(super) unversioned_values: UnversionedValueLog,
    pub(super) write_times: WriteTimes,
    pub(super) lag_periods: LagPeriods,
    interned_authors: HashSet<Arc<Author>>,
    last_author: Arc<Author>,
    /// The size above which a list evicts its oldest version for each new one.
    pub(super) list_bytes_max: Option<usize>,
    /// The snapshot that is being written to the file.
    dump_in_progress: Option<TableDump>,
    /// Number of snapshots that have been started.
    dump_count: u64,
}

impl HistoryTable {
    /// Returns the estimated memory use.
    pub(super) fn memory_bytes(&self) -> usize {
        let list_bytes =
            self.memory_use.bytes + self.evicted.memory_bytes() + self.interned_authors.len() * AUTHOR_BYTES;
        list_bytes
            + self.unversioned_values.memory_bytes()
            + self.write_times.memory_bytes()
            + self.lag_periods.memory_bytes()
    }

    pub(super) fn get(&self, key: &str) -> Option<&VersionList> {
        self.lists.find(slot_hash(key), |list| list.key.as_str() == key).map(Box::as_ref)
    }

    pub(super) fn get_by_hash(&self, hash: KeyHash) -> Option<&VersionList> {
        self.lists.find(hash.0 as u64, |list| KeyHash::of(list.key.as_str()) == hash).map(Box::as_ref)
    }

    /// Returns all lists in an arbitrary order.
    pub(super) fn lists(&self) -> impl Iterator<Item = &VersionList> {
        self.lists.iter().map(Box::as_ref)
    }

    /// Returns the lists of the keys under `prefix`, in an arbitrary order.
    pub(super) fn lists_under<'a>(
        &'a self,
        prefix: &'a str,
    ) -> Box<dyn Iterator<Item = &'a VersionList> + 'a> {
        if prefix.is_empty() {
            // This avoids a lookup for each key.
            return Box::new(self.lists());
        }
        Box::new(self.keys_under(prefix).filter_map(|key| self.get(key.as_str())))
    }

    /// Returns the keys that have a list, in order from `start`.
    pub(super) fn keys_from(&self, start: &str) -> impl Iterator<Item = &Key> {
        self.keys.range::<str, _>((Bound::Included(start), Bound::Unbounded)).map(|name| &name.0)
    }

    /// Returns the keys under `prefix` that have a list.
    pub(super) fn keys_under(&self, prefix: &str) -> impl Iterator<Item = &Key> {
        self.keys_from(prefix).take_while(move |key| key.as_str().starts_with(prefix))
    }

    /// Returns the shared copy of `author`.
    pub(super) fn intern_author(&mut self, author: Author) -> Arc<Author> {
        if *self.last_author != author {
            self.last_author = self.interned_authors.get(&author).cloned().unwrap_or_else(|| {
                let author = Arc::new(author);
                self.interned_authors.insert(author.clone());
                author
            });
        }
        self.last_author.clone()
    }

    /// Changes the list of `key`. An absent list is passed as empty, and an empty list is removed.
    pub(super) fn update(&mut self, key: &str, change: impl FnOnce(&mut VersionList)) {
        let entry = self.lists.entry(
            slot_hash(key),
            |list| list.key.as_str() == key,
            |list| slot_hash(list.key.as_str()),
        );
        let mut entry = match entry {
            Entry::Occupied(entry) => entry,
            Entry::Vacant(entry) => {
                let Ok(key) = Key::new(key) else { return };
                self.keys.insert(OrderedKey(key.clone()));
                entry.insert(Box::new(VersionList::new(key, self.dump_count)))
            }
        };
        change_list(entry.get_mut(), self.dump_in_progress.as_mut(), &mut self.memory_use, change);
        if entry.get().is_empty() {
            entry.remove();
            self.keys.remove(key);
        }
    }

    /// Applies `change` to all lists in an arbitrary order, and removes those that become empty.
    pub(super) fn update_all(&mut self, mut change: impl FnMut(&mut VersionList)) {
        self.lists.retain(|list| {
            change_list(list, self.dump_in_progress.as_mut(), &mut self.memory_use, &mut change);
            if list.is_empty() {
                self.keys.remove(list.key.as_str());
            }
            !list.is_empty()
        });
        self.lists.shrink_to(self.lists.len() + self.lists.len() / 4, |list| slot_hash(list.key.as_str()));
        self.interned_authors.retain(|author| Arc::strong_count(author) > 1);
    }

    /// Removes the records that affect only times before `cutoff`. Returns `true` if it has removed versions.
    pub(super) fn expire(&mut self, cutoff: Instant) -> bool {
        self.evicted.expire(cutoff);
        self.unversioned_values.expire(cutoff);
        self.lag_periods.expire(cutoff);
        let mut has_removed = false;
        self.update_all(|list| has_removed |= list.expire(cutoff));
        has_removed
    }

    /// Starts a snapshot of the table, which continues `frame`.
    pub(super) fn start_snapshot(&mut self, mut frame: FrameBuilder) {
        for (prefix, until) in self.evicted.iter() {
            frame.push(prefix, &HistoryRecord::ListsEvicted(until));
        }
        for (prefix, until) in self.unversioned_values.evicted.iter() {
            frame.push(prefix, &HistoryRecord::PresenceEvicted(until));
        }
        for (key, event) in self.unversioned_values.iter() {
            frame.push(key, &HistoryRecord::Presence(event));
        }
        for (writer_hash, sample) in self.write_times.iter() {
            frame.push("", &HistoryRecord::Age { writer_hash, sample });
        }
        for lag in self.lag_periods.iter() {
            frame.push("", &HistoryRecord::Lag(lag.clone()));
        }
        self.dump_count += 1;
        self.dump_in_progress =
            Some(TableDump { number: self.dump_count, frame, next_key: Some(String::new()) });
    }

    /// Returns the next encoded records of the snapshot, or `None` at its end.
    pub(super) fn next_snapshot_part(&mut self) -> Option<Vec<u8>> {
        let snapshot = self.dump_in_progress.as_mut()?;
        if let Some(start) = snapshot.next_key.take() {
            for OrderedKey(key) in
                self.keys.range::<str, _>((Bound::Included(start.as_str()), Bound::Unbounded))
            {
                if snapshot.has_full_part() {
                    snapshot.next_key = Some(key.to_string());
                    break;
                }
                let list = self.lists.find_mut(slot_hash(key.as_str()), |list| list.key == *key);
                snapshot.encode_list_once(list.expect("every key in the index has a list"));
            }
        }
        if snapshot.frame.is_empty() { None } else { Some(snapshot.frame.take_records()) }
    }

    pub(super) fn end_snapshot(&mut self) {
        self.dump_in_progress = None;
    }
}

/// Changes a list after the snapshot has preserved it, and updates the total `size`.
fn change_list(
    list: &mut VersionList,
    snapshot: Option<&mut TableDump>,
    size: &mut MemoryUse,
    change: impl FnOnce(&mut VersionList),
) {
    if let Some(snapshot) = snapshot {
        snapshot.encode_list_once(list);
    }
    let before = MemoryUse::of(list);
    change(list);
    size.replace(before, MemoryUse::of(list));
}
