//! The lists of all keys, with their indexes and their memory use.

use super::ages::Ages;
use super::frame::Frame;
use super::lag::Lags;
use super::list::List;
use super::presence::Presence;
use super::record::Record;
use super::snapshot::TableDump;
use super::summary::Summary;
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
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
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
struct Name(Key);

impl Borrow<str> for Name {
    fn borrow(&self) -> &str {
        self.0.as_str()
    }
}

/// The memory use of lists.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Size {
    pub(super) bytes: usize,
    /// The part of `bytes` that belongs to lists with [only metadata](List::is_metadata).
    pub(super) metadata_bytes: usize,
}

impl Size {
    fn of(list: &List) -> Self {
        let bytes = if list.is_empty() { 0 } else { list.bytes() };
        Self { bytes, metadata_bytes: if list.is_metadata() { bytes } else { 0 } }
    }

    fn replace(&mut self, before: Self, after: Self) {
        self.bytes = self.bytes + after.bytes - before.bytes;
        self.metadata_bytes = self.metadata_bytes + after.metadata_bytes - before.metadata_bytes;
    }
}

#[derive(Debug, Default)]
pub(super) struct Table {
    /// The lists are boxed, because half of the slots can be empty and the table is copied when it grows.
    lists: HashTable<Box<List>>,
    /// The keys of `lists` in order.
    keys: BTreeSet<Name>,
    pub(super) size: Size,
    /// The keys whose lists have been evicted.
    pub(super) evicted: Summary,
    pub(super) presence: Presence,
    pub(super) ages: Ages,
    pub(super) lags: Lags,
    authors: HashSet<Arc<Author>>,
    last_author: Arc<Author>,
    /// The size above which a list evicts its oldest version for each new one.
    pub(super) list_bytes_max: Option<usize>,
    /// The snapshot that is being written to the file.
    snapshot: Option<TableDump>,
    /// Number of snapshots that have been started.
    snapshots: u64,
}

impl Table {
    /// Returns the estimated memory use.
    pub(super) fn bytes(&self) -> usize {
        let list_bytes = self.size.bytes + self.evicted.bytes() + self.authors.len() * AUTHOR_BYTES;
        list_bytes + self.presence.bytes() + self.ages.bytes() + self.lags.bytes()
    }

    pub(super) fn get(&self, key: &str) -> Option<&List> {
        self.lists.find(slot_hash(key), |list| list.key.as_str() == key).map(Box::as_ref)
    }

    pub(super) fn get_by_hash(&self, hash: KeyHash) -> Option<&List> {
        self.lists.find(hash.0 as u64, |list| KeyHash::of(list.key.as_str()) == hash).map(Box::as_ref)
    }

    /// Returns all lists in an arbitrary order.
    pub(super) fn lists(&self) -> impl Iterator<Item = &List> {
        self.lists.iter().map(Box::as_ref)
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

    /// Changes the list of `key`. An absent list is passed as empty, and an empty list is removed.
    pub(super) fn update(&mut self, key: &str, change: impl FnOnce(&mut List)) {
        let entry = self.lists.entry(
            slot_hash(key),
            |list| list.key.as_str() == key,
            |list| slot_hash(list.key.as_str()),
        );
        let mut entry = match entry {
            Entry::Occupied(entry) => entry,
            Entry::Vacant(entry) => {
                let Ok(key) = Key::new(key) else { return };
                self.keys.insert(Name(key.clone()));
                entry.insert(Box::new(List::new(key, self.snapshots)))
            }
        };
        change_list(entry.get_mut(), self.snapshot.as_mut(), &mut self.size, change);
        if entry.get().is_empty() {
            entry.remove();
            self.keys.remove(key);
        }
    }

    /// Applies `change` to all lists in an arbitrary order, and removes those that become empty.
    pub(super) fn update_all(&mut self, mut change: impl FnMut(&mut List)) {
        self.lists.retain(|list| {
            change_list(list, self.snapshot.as_mut(), &mut self.size, &mut change);
            if list.is_empty() {
                self.keys.remove(list.key.as_str());
            }
            !list.is_empty()
        });
        self.lists.shrink_to(self.lists.len() + self.lists.len() / 4, |list| slot_hash(list.key.as_str()));
        self.authors.retain(|author| Arc::strong_count(author) > 1);
    }

    /// Removes the records that affect only times before `cutoff`. Returns `true` if it has removed versions.
    pub(super) fn expire(&mut self, cutoff: Instant) -> bool {
        self.evicted.expire(cutoff);
        self.presence.expire(cutoff);
        self.lags.expire(cutoff);
        let mut has_removed = false;
        self.update_all(|list| has_removed |= list.expire(cutoff));
        has_removed
    }

    /// Starts a snapshot of the table, which continues `frame`.
    pub(super) fn start_snapshot(&mut self, mut frame: Frame) {
        for (prefix, until) in self.evicted.iter() {
            frame.push(prefix, &Record::ListsEvicted(until));
        }
        for (prefix, until) in self.presence.evicted.iter() {
            frame.push(prefix, &Record::PresenceEvicted(until));
        }
        for (key, event) in self.presence.iter() {
            frame.push(key, &Record::Presence(event));
        }
        for (writer_hash, sample) in self.ages.iter() {
            frame.push("", &Record::Age { writer_hash, sample });
        }
        for lag in self.lags.iter() {
            frame.push("", &Record::Lag(lag.clone()));
        }
        self.snapshots += 1;
        self.snapshot = Some(TableDump { number: self.snapshots, frame, next_key: Some(String::new()) });
    }

    /// Returns the next encoded records of the snapshot, or `None` at its end.
    pub(super) fn next_snapshot_part(&mut self) -> Option<Vec<u8>> {
        let snapshot = self.snapshot.as_mut()?;
        if let Some(start) = snapshot.next_key.take() {
            for Name(key) in self.keys.range::<str, _>((Bound::Included(start.as_str()), Bound::Unbounded)) {
                if snapshot.has_full_part() {
                    snapshot.next_key = Some(key.to_string());
                    break;
                }
                let list = self.lists.find_mut(slot_hash(key.as_str()), |list| list.key == *key);
                snapshot.preserve(list.expect("every key in the index has a list"));
            }
        }
        if snapshot.frame.is_empty() { None } else { Some(snapshot.frame.take_records()) }
    }

    pub(super) fn end_snapshot(&mut self) {
        self.snapshot = None;
    }
}

/// Changes a list after the snapshot has preserved it, and updates the total `size`.
fn change_list(
    list: &mut List,
    snapshot: Option<&mut TableDump>,
    size: &mut Size,
    change: impl FnOnce(&mut List),
) {
    if let Some(snapshot) = snapshot {
        snapshot.preserve(list);
    }
    let before = Size::of(list);
    change(list);
    size.replace(before, Size::of(list));
}
