//! Incremental persistence of a store as key-value records.
//!
//! The first call to [`Store::save`] returns the whole store, and later calls return only the changed
//! records. The saved store consists of the latest record for each key, and must be loaded in key order. The
//! records from one call must be committed atomically.

use super::Store;
use super::context::{CausalContext, SeenSequences};
use super::entry_key::EntryKey;
use super::limits::Limits;
use super::write::{Confidence, Content, Dot, NEVER, Write};
use crate::base::shared::Shared;
use crate::id::Writer;
use crate::ordered::Set;
use crate::state::DecodeError;
use crate::state::hlc::Hlc;
use crate::time::Instant;
use alloc::borrow::Cow;
use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use serde::{Deserialize, Serialize};

/// A record to write to, or delete from, persistent storage.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Saved {
    /// The storage key. It can be about 128 KiB long, because it may contain a set element.
    pub key: Vec<u8>,
    /// The new value, or `None` if the record must be deleted.
    pub value: Option<Vec<u8>>,
}

impl Saved {
    /// Returns `true` if the record belongs to a key that starts with `prefix`.
    #[doc(hidden)]
    pub fn is_under(&self, prefix: &str) -> bool {
        self.key.strip_prefix(&[PLACE]).is_some_and(|key| key.starts_with(prefix.as_bytes()))
    }
}

/// Whether a node has ever synchronised with its cluster. Without this record, it has if its store has data.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum SyncRecord {
    /// The data consists of writes that were made while the node ran alone, or waited for its seeds.
    NeverSynchronised,
    Synchronised,
}

/// The changes since the last save.
#[derive(Debug, Clone, Default)]
pub(super) struct UnsavedChanges {
    /// Whether the store has been saved or loaded at least once. Until then, changes are not tracked, because
    /// the first save writes everything.
    was_ever_saved_or_loaded: bool,
    entry_keys: BTreeSet<EntryKey>,
    writer_indexes: Set<u32>,
    /// The number of writer IDs that were known at the last save. Writers with a higher index have not been
    /// saved yet.
    saved_writer_count: u32,
    has_clock_record_changed: bool,
}

impl UnsavedChanges {
    pub(super) fn note_entry_changed(&mut self, entry_key: &EntryKey) {
        if self.was_ever_saved_or_loaded {
            self.entry_keys.insert(entry_key.clone());
        }
    }

    /// Marks an entry as needing to be saved. Unlike `note_entry_changed`, this also works while the store is
    /// being loaded.
    pub(super) fn mark_unsaved(&mut self, entry_key: &EntryKey) {
        self.entry_keys.insert(entry_key.clone());
    }

    pub(super) fn note_writer_changed(&mut self, id: u32) {
        if self.was_ever_saved_or_loaded {
            self.writer_indexes.insert(id);
        }
    }
}

/// The storage key of the record that contains the hybrid logical clock, the annotation, the cluster record and the [`SyncRecord`].
const CLOCK: u8 = 0;
/// The first byte of the storage key of a writer's causal context. The writer's local index follows.
const WRITER: u8 = 1;
/// The first byte of the storage key of a store entry. The entry key follows.
const PLACE: u8 = 2;

fn encode_record(kind: u8, key: &[u8], value: Option<&impl Serialize>) -> Saved {
    let bytes = |value| postcard::to_vec(value).expect("encoding to memory does not fail");
    Saved { key: [&[kind], key].concat(), value: value.map(bytes) }
}

fn decode<'a, T: Deserialize<'a>>(bytes: &'a [u8]) -> Result<T, DecodeError> {
    postcard::from_bytes(bytes).map_err(|_| DecodeError)
}

impl Store {
    /// Returns the records that have changed since the previous call.
    ///
    /// The first call returns the whole store, unless the store was created by [`load`](Self::load).
    pub fn save(&mut self) -> Vec<Saved> {
        if !self.unsaved.was_ever_saved_or_loaded {
            self.unsaved = UnsavedChanges {
                was_ever_saved_or_loaded: true,
                saved_writer_count: self.context.writer_count(),
                ..UnsavedChanges::default()
            };
            return self.all_saved_records().collect();
        }
        let mut writers = core::mem::take(&mut self.unsaved.writer_indexes);
        let entry_keys = core::mem::take(&mut self.unsaved.entry_keys);
        for id in self.unsaved.saved_writer_count..self.context.writer_count() {
            writers.insert(id);
        }
        self.unsaved.saved_writer_count = self.context.writer_count();
        let has_clock_record_changed = core::mem::take(&mut self.unsaved.has_clock_record_changed);
        if writers.is_empty() && entry_keys.is_empty() && !has_clock_record_changed {
            return Vec::new();
        }
        let entry_keys =
            entry_keys.iter().map(|entry_key| self.entry_record(entry_key, self.entry(entry_key)));
        [self.clock_record()]
            .into_iter()
            .chain(writers.into_iter().map(|id| self.writer_record(id)))
            .chain(entry_keys)
            .collect()
    }

    /// Returns the number of entries that have changed since the last [`save`](Self::save), or the total
    /// number of entries if the store has not been saved. Takes constant time.
    pub fn unsaved(&self) -> usize {
        if self.unsaved.was_ever_saved_or_loaded { self.unsaved.entry_keys.len() } else { self.entries.len() }
    }

    /// Makes the next [`save`](Self::save) return the whole store. Call it if the saved records were lost.
    pub fn forget_saved(&mut self) {
        self.unsaved = UnsavedChanges::default();
    }

    /// Returns the bytes that the node saves atomically with its data. They are not replicated.
    #[doc(hidden)]
    pub fn annotation(&self) -> &[u8] {
        &self.annotation
    }

    pub(crate) fn set_annotation(&mut self, annotation: Vec<u8>) {
        self.annotation = annotation;
        self.unsaved.has_clock_record_changed = true;
    }

    pub(crate) fn sync_record(&self) -> Option<SyncRecord> {
        self.sync_record
    }

    pub(crate) fn set_sync_record(&mut self, record: Option<SyncRecord>) {
        self.unsaved.has_clock_record_changed |= self.sync_record != record;
        self.sync_record = record;
    }

    /// Like [`annotation`](Self::annotation), for the identity of the node's cluster.
    #[doc(hidden)]
    pub fn cluster_record(&self) -> &[u8] {
        &self.cluster_record
    }

    pub(crate) fn set_cluster_record(&mut self, record: Vec<u8>) {
        self.cluster_record = record;
        self.unsaved.has_clock_record_changed = true;
    }

    /// Makes the next save replace the saved records of `previous` with those of this store.
    pub(super) fn inherit_saved_records(&mut self, previous: &mut Self) {
        self.unsaved = core::mem::take(&mut previous.unsaved);
        for (entry_key, _) in previous.entries.iter().chain(self.entries.iter()) {
            self.unsaved.note_entry_changed(entry_key);
        }
        for id in 0..self.unsaved.saved_writer_count {
            self.unsaved.note_writer_changed(id);
        }
    }

    /// Restores a store from its saved records, which must be in key order.
    ///
    /// The store makes its new writes under the writer ID `writer`; see [`Store::new`]. If the records
    /// contain the same or a later generation of that node, the store chooses a newer generation instead.
    /// Fails if a record is malformed.
    pub fn load<K: AsRef<[u8]>, V: AsRef<[u8]>>(
        records: impl IntoIterator<Item = (K, V)>,
        writer: Writer,
        limits: Limits,
    ) -> Result<Self, DecodeError> {
        let mut store = Self::with_limits(writer.clone(), limits);
        // The records refer to writers by index, and indexes are assigned in insertion order. Start with an
        // empty causal context, so that loading assigns the same indexes again.
        store.context = Shared::new(CausalContext::default());
        for (key, value) in records {
            let (kind, key) = key.as_ref().split_first().ok_or(DecodeError)?;
            store.load_record(*kind, key, value.as_ref())?;
        }
        let known = store.context.writer_count();
        // Generations are derived from the wall clock. If the clock has moved backwards, the records can
        // contain a higher generation than `writer`, and a later one must be chosen.
        let is_last = store.context.last_generation(&writer.node).is_none_or(|last| last < writer.generation);
        let writer = if is_last { writer } else { store.restarted_writer(&writer) };
        store.own_writer_index = store.context.intern_writer(&writer);
        store.unconfirmed.restart_tracking_own_writes(store.own_writer_index, 1);
        store.unsaved.was_ever_saved_or_loaded = true;
        store.unsaved.saved_writer_count = known;
        Ok(store)
    }

    /// Serializes the whole store into one buffer.
    pub fn encode(&self) -> Vec<u8> {
        let records: Vec<Saved> = self.all_saved_records().collect();
        postcard::to_vec(&records).expect("encoding to memory does not fail")
    }

    /// Restores a store from the output of [`encode`](Self::encode). See [`Store::load`] for the meaning of
    /// `writer`.
    pub fn decode(bytes: &[u8], writer: Writer, limits: Limits) -> Result<Self, DecodeError> {
        let records: Vec<Saved> = decode(bytes)?;
        let standing = records.into_iter().filter_map(|Saved { key, value }| Some((key, value?)));
        Self::load(standing, writer, limits)
    }

    fn all_saved_records(&self) -> impl Iterator<Item = Saved> {
        let writers = (0..self.context.writer_count()).map(|id| self.writer_record(id));
        let entry_keys = self.entries.iter().map(|(entry_key, entry)| self.entry_record(entry_key, entry));
        [self.clock_record()].into_iter().chain(writers).chain(entry_keys)
    }

    fn clock_record(&self) -> Saved {
        if self.sync_record.is_some() || !self.cluster_record.is_empty() {
            let fields = (self.clock, &self.annotation, &self.cluster_record, self.sync_record);
            return encode_record(CLOCK, &[], Some(&fields));
        }
        if self.annotation.is_empty() {
            return encode_record(CLOCK, &[], Some(&self.clock));
        }
        encode_record(CLOCK, &[], Some(&(self.clock, &self.annotation)))
    }

    fn writer_record(&self, id: u32) -> Saved {
        let key = id.to_be_bytes();
        if id >= self.context.writer_count() {
            // The record belongs to data that has been replaced.
            return encode_record(WRITER, &key, None::<&Hlc>);
        }
        let known = self.context.get(id);
        let base = (&known.writer, &*self.seen_including_unconfirmed(id), known.tombstones_purged_up_to);
        // If the first sync still expects writes from this writer, append their sequence numbers to the
        // record.
        match self.first_sync_deficit.get(&id) {
            Some(target) => encode_record(WRITER, &key, Some(&(base, target))),
            None => encode_record(WRITER, &key, Some(&base)),
        }
    }

    fn entry_record(&self, entry_key: &EntryKey, entry: &[Write]) -> Saved {
        // Convert expiry times to wall-clock time. Monotonic times are meaningless after a restart, when the
        // engine's clock starts again from the wall clock.
        let by_clock = |write: &Write| match self.unconfirmed.wall_clock_expiry(write.dot) {
            Some(end) => end,
            None if write.expires_at == NEVER => NEVER,
            None => self.unix(write.expires_at),
        };
        let is_unchanged = |write: &Write| by_clock(write) == write.expires_at;
        let entry: Cow<'_, [Write]> = if entry.iter().all(is_unchanged) {
            Cow::Borrowed(entry)
        } else {
            entry.iter().map(|write| Write { expires_at: by_clock(write), ..write.clone() }).collect()
        };
        let estimated = self.estimated_tombstones(entry_key, &entry);
        if estimated.is_empty() {
            return encode_record(PLACE, entry_key.as_bytes(), (!entry.is_empty()).then_some(&entry));
        }
        encode_record(PLACE, entry_key.as_bytes(), Some(&(entry, estimated)))
    }

    fn load_record(&mut self, kind: u8, key: &[u8], value: &[u8]) -> Result<(), DecodeError> {
        match kind {
            CLOCK => {
                let (clock, rest): (Hlc, _) = postcard::take_from_bytes(value).map_err(|_| DecodeError)?;
                self.clock = clock;
                if !rest.is_empty() {
                    let (annotation, rest) = postcard::take_from_bytes(rest).map_err(|_| DecodeError)?;
                    self.annotation = annotation;
                    if !rest.is_empty() {
                        (self.cluster_record, self.sync_record) = decode(rest)?;
                    }
                }
            }
            WRITER => {
                let ((writer, seen, purged), target): ((Writer, SeenSequences, u32), _) =
                    postcard::take_from_bytes(value).map_err(|_| DecodeError)?;
                let id = self.context.intern_writer(&writer);
                if key != id.to_be_bytes() {
                    return Err(DecodeError);
                }
                self.context.update_seen(id, Instant::ZERO, |own| *own = seen);
                self.context.note_tombstones_purged_up_to(id, purged);
                if !target.is_empty() {
                    self.first_sync_deficit.insert(id, decode(target)?);
                }
            }
            PLACE => {
                let entry_key = core::str::from_utf8(key).ok().and_then(|text| EntryKey::parse(text).ok());
                let entry_key = entry_key.ok_or(DecodeError)?;
                let (mut writes, rest): (Vec<Write>, _) =
                    postcard::take_from_bytes(value).map_err(|_| DecodeError)?;
                let estimated: Vec<(Dot, Confidence)> =
                    if rest.is_empty() { Vec::new() } else { decode(rest)? };
                let is_known = |write: &Write| write.dot.writer < self.context.writer_count();
                if !self.entry(&entry_key).is_empty() || !writes.iter().all(is_known) {
                    return Err(DecodeError);
                }
                self.resolve_dot_conflicts(&entry_key, &mut writes, |write| write.dot, &mut Vec::new());
                for write in
                    writes.iter().filter(|write| write.expires_at != NEVER && !write.content.is_delete())
                {
                    self.unconfirmed.record_wall_clock_expiry(write.dot, write.expires_at);
                    self.estimates.set(&entry_key, write.dot, Confidence::Estimated);
                }
                for (dot, confidence) in estimated {
                    if writes.iter().any(|write| write.dot == dot && write.content == Content::Deleted) {
                        self.estimates.set(&entry_key, dot, confidence);
                    }
                }
                self.change_entry(&entry_key, &[], writes);
            }
            _ => return Err(DecodeError),
        }
        Ok(())
    }
}
