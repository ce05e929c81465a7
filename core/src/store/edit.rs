//! Local writes.
//!
//! A local write gets this store's next sequence number, and supersedes the writes that are stored under the
//! same entry key. The write is rejected, leaving the store unchanged, if the key holds another kind of value
//! or a limit would be exceeded.

use super::delta::Rumor;
use super::entry_key::EntryKey;
use super::recorder::ChangeSource;
use super::runs::SEQUENCE_MAX;
use super::value::Value;
use super::write::{Content, Dot, NEVER, Write};
use super::{Merged, Store, counter};
use crate::hash::chain;
use crate::id::{Generation, Writer};
use crate::state::hlc::Hlc;
use crate::state::key::{Key, Kind};
use crate::time::{Duration, Instant};
use alloc::string::ToString;
use alloc::vec::Vec;

/// The reason that a local write was rejected. The store is unchanged.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum WriteError {
    /// The key holds a value of another kind.
    #[error(
        "'{key}' is a {existing}, so this operation does not apply to it: use another key, or delete it first"
    )]
    WrongKind {
        /// The key that was written.
        key: Key,
        /// The kind of value that the key holds.
        existing: Kind,
    },
    /// The increment would overflow the counter's signed 64-bit range.
    #[error("the counter '{0}' would overflow; use a smaller amount")]
    CounterOverflow(Key),
    /// The set already has the maximum number of elements. The fields are the set's key and that maximum.
    #[error("the set '{0}' is full ({1} elements); remove an element first")]
    SetFull(Key, u32),
}

/// The data that [`Store::append`] adds to a key.
#[doc(hidden)]
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Addition {
    /// Elements of a set.
    Elements(Vec<Value>),
    /// Values of a multi-value register, which are added only if it has exactly `offset` values.
    Siblings {
        /// The new values.
        values: Vec<Value>,
        /// The number of earlier values.
        offset: usize,
    },
    /// A counter, which is added only if the key has none.
    Counter(i64),
}

/// Maximum amount by which the generation increases when a store switches to a new writer ID. The increase is
/// pseudorandom, so two clones of a machine are unlikely to choose the same generation.
const LEAP: u64 = 1 << 20;

/// The local writes that make up one operation.
#[derive(Default)]
struct Edit {
    rumors: Vec<Rumor>,
    outcome: Merged,
    /// The timestamp to use instead of the clock's.
    timestamp_override: Option<Hlc>,
}

impl Store {
    /// Sets a register. With a `ttl`, the value expires after that time on each node's own clock, unless it
    /// is set again.
    pub fn set(
        &mut self,
        key: &Key,
        value: Value,
        ttl: Option<Duration>,
        now: Instant,
    ) -> Result<Merged, WriteError> {
        self.replace_value(key, Kind::Register, value, ttl, now)
    }

    /// Sets a register with an earlier timestamp, so that the value loses against concurrent writes since that time.
    #[doc(hidden)]
    pub fn set_with_stamp(
        &mut self,
        key: &Key,
        value: Value,
        stamp: Hlc,
        ttl: Option<Duration>,
        now: Instant,
    ) -> Result<Merged, WriteError> {
        self.check_kind(key, Kind::Register)?;
        let entry_key = EntryKey::new(key, Kind::Register, "");
        let mut edit = self.begin_edit(now);
        edit.timestamp_override = Some(stamp);
        self.write(
            &mut edit,
            &entry_key,
            Content::Value(value),
            self.expiry_time(ttl),
            self.dots_of_entry(&entry_key),
        );
        Ok(self.finish_edit(edit))
    }

    /// Returns the timestamp that a write at `now` would get.
    #[doc(hidden)]
    pub fn next_stamp(&self, now: Instant) -> Hlc {
        let mut clock = self.clock;
        clock.tick(self.unix(self.now.max(now)))
    }

    /// Writes to a multi-value register, superseding all values that this node has seen. Each concurrent
    /// value has its own TTL.
    pub fn set_multi_value(
        &mut self,
        key: &Key,
        value: Value,
        ttl: Option<Duration>,
        now: Instant,
    ) -> Result<Merged, WriteError> {
        self.replace_value(key, Kind::MultiValue, value, ttl, now)
    }

    /// Writes several values to a multi-value register as if they were concurrent, superseding all values
    /// that this node has seen. Use this to restore a register with conflicting values from a backup.
    pub fn set_concurrent_values(
        &mut self,
        key: &Key,
        values: Vec<Value>,
        now: Instant,
    ) -> Result<Merged, WriteError> {
        self.check_kind(key, Kind::MultiValue)?;
        let entry_key = EntryKey::new(key, Kind::MultiValue, "");
        let mut edit = self.begin_edit(now);
        let mut replaced = self.dots_of_entry(&entry_key);
        for value in values {
            self.write(&mut edit, &entry_key, Content::Value(value), NEVER, core::mem::take(&mut replaced));
        }
        Ok(self.finish_edit(edit))
    }

    /// Adds an element to a set, optionally with a TTL. The returned flag is `false` if the element was
    /// already present.
    pub fn add(
        &mut self,
        key: &Key,
        element: &Value,
        ttl: Option<Duration>,
        now: Instant,
    ) -> Result<(bool, Merged), WriteError> {
        self.check_kind(key, Kind::Set)?;
        let entry_key = EntryKey::of_element(key, element);
        let was_in = self.is_live_set_element(&entry_key);
        let size = self
            .set_and_counter_totals
            .get(entry_key.key_and_kind_prefix())
            .map_or(0, |group| group.visible_entry_count);
        if size >= self.limits.elements && !was_in {
            return Err(WriteError::SetFull(key.clone(), self.limits.elements));
        }
        // Adding an existing element is still a write, because it must win against a concurrent remove.
        let mut edit = self.begin_edit(now);
        let replaced = self.dots_of_entry(&entry_key);
        self.write(&mut edit, &entry_key, Content::Element, self.expiry_time(ttl), replaced);
        Ok((!was_in, self.finish_edit(edit)))
    }

    /// Removes an element from a set. Only the adds that this node has seen are removed.
    ///
    /// If the element is absent, the returned flag is `false`. Nothing is written then, unless the element has expired
    /// only by the wall clock.
    pub fn remove(&mut self, key: &Key, element: &Value, now: Instant) -> Result<(bool, Merged), WriteError> {
        self.check_kind(key, Kind::Set)?;
        let mut entry_keys = self.unsorted_elements.reorderings_of(key, element);
        entry_keys.push(EntryKey::of_element(key, element));
        let mut was_in = false;
        let mut tombstones = Vec::new();
        let mut edit = self.begin_edit(now);
        for entry_key in &entry_keys {
            if self.is_live_set_element(entry_key) {
                was_in = true;
                self.write_tombstone(&mut edit, entry_key);
            }
            self.supersede_estimated_tombstones(&mut edit, self.dots_of_entry(entry_key));
            tombstones.extend(self.dots_of_entry(entry_key));
        }
        self.removals.record(&tombstones);
        Ok((was_in, self.finish_edit(edit)))
    }

    /// Adds `by`, which may be negative, to a counter and returns the new sum on this node.
    ///
    /// A TTL starts at this node's first increment and is not extended by later ones, like a fixed
    /// rate-limiting window.
    pub fn increment(
        &mut self,
        key: &Key,
        by: i64,
        ttl: Option<Duration>,
        now: Instant,
    ) -> Result<(i64, Merged), WriteError> {
        self.check_kind(key, Kind::Counter)?;
        self.increment_own_share(key, by, ttl, now)
    }

    /// Adds data as a concurrent write of another node could: beside the key's other kinds, and beyond the limit of a set. Repeating
    /// the call changes nothing, and the returned flag is then `false`.
    #[doc(hidden)]
    pub fn append(
        &mut self,
        key: &Key,
        addition: Addition,
        now: Instant,
    ) -> Result<(bool, Merged), WriteError> {
        let mut edit = self.begin_edit(now);
        match addition {
            Addition::Counter(sum) if self.counter(key).is_none() => {
                let (_, merged) = self.increment_own_share(key, sum, None, now)?;
                return Ok((true, merged));
            }
            Addition::Siblings { values, offset } if self.values(key).len() == offset => {
                let entry_key = EntryKey::new(key, Kind::MultiValue, "");
                for value in values {
                    self.write(&mut edit, &entry_key, Content::Value(value), NEVER, Vec::new());
                }
            }
            Addition::Elements(elements) => {
                for element in &elements {
                    let entry_key = EntryKey::of_element(key, element);
                    if !self.is_live_set_element(&entry_key) {
                        self.write(
                            &mut edit,
                            &entry_key,
                            Content::Element,
                            NEVER,
                            self.dots_of_entry(&entry_key),
                        );
                    }
                }
            }
            Addition::Counter(_) | Addition::Siblings { .. } => {}
        }
        Ok((!edit.rumors.is_empty(), self.finish_edit(edit)))
    }

    fn increment_own_share(
        &mut self,
        key: &Key,
        by: i64,
        ttl: Option<Duration>,
        now: Instant,
    ) -> Result<(i64, Merged), WriteError> {
        let mut edit = self.begin_edit(now);
        self.renew_writer_if_exhausted();
        let entry_key = EntryKey::new(key, Kind::Counter, &self.writer().to_string());
        let sum = self
            .set_and_counter_totals
            .get(entry_key.key_and_kind_prefix())
            .map_or(0, |group| group.counter_value);
        let overflow = || WriteError::CounterOverflow(key.clone());
        let sum = i64::try_from(sum + i128::from(by)).map_err(|_| overflow())?;
        let standing = self.entry(&entry_key).iter().find_map(|write| match write.content {
            Content::Total { start, total } if write.dot.writer == self.own_writer_index => {
                Some((write, start, total))
            }
            _ => None,
        });
        let (replaced, ends, start, total) = match standing {
            Some((write, start, total)) => {
                (Vec::from([write.dot]), write.expires_at, start, total.checked_add(by).ok_or_else(overflow)?)
            }
            None => {
                let over = self.entry(&entry_key).iter().filter(|write| write.content == Content::Deleted);
                (over.map(|write| write.dot).collect(), self.expiry_time(ttl), self.last_own_sequence + 1, by)
            }
        };
        self.write(&mut edit, &entry_key, Content::Total { start, total }, ends, replaced);
        Ok((sum, self.finish_edit(edit)))
    }

    /// Deletes all values under a key. Only the writes that this node has seen are deleted.
    ///
    /// If the key has no value, the returned flag is `false`. Nothing is written then, unless a value has expired
    /// only by the wall clock.
    pub fn delete(&mut self, key: &Key, now: Instant) -> (bool, Merged) {
        let mut edit = self.begin_edit(now);
        for entry_key in self.visible_entry_keys(key) {
            self.write_tombstone(&mut edit, &entry_key);
        }
        let had_value = !edit.rumors.is_empty();
        if !self.estimates.tombstones.is_empty() {
            self.supersede_estimated_tombstones(&mut edit, self.dots_of_key(key));
        }
        let tombstones = self.dots_of_key(key);
        self.removals.record(&tombstones);
        (had_value, self.finish_edit(edit))
    }

    /// Deletes the values of the register `key` that have lost a conflict and whose IDs are in `ids`. Reads return the
    /// same value as before.
    #[doc(hidden)]
    pub fn delete_losers(&mut self, key: &Key, ids: &[u64], now: Instant) -> Merged {
        let entry_key = EntryKey::new(key, Kind::Register, "");
        let (_, winner) = self.register_writes(key);
        let mut losers = self.dots_of_entry(&entry_key);
        losers.retain(|dot| {
            let id = self.context.hash_dot(*dot);
            Some(id) != winner && ids.contains(&id)
        });
        let mut edit = self.begin_edit(now);
        if !losers.is_empty() {
            let ends = self.tombstone_purge_time(&Content::Deleted);
            self.write(&mut edit, &entry_key, Content::Deleted, ends, losers);
        }
        self.finish_edit(edit)
    }

    fn replace_value(
        &mut self,
        key: &Key,
        kind: Kind,
        value: Value,
        ttl: Option<Duration>,
        now: Instant,
    ) -> Result<Merged, WriteError> {
        let entry_key = EntryKey::new(key, kind, "");
        let standing = self.entry(&entry_key);
        let replaced: Vec<Dot> = standing.iter().map(|write| write.dot).collect();
        // An existing value of this kind already shows that the kind is valid. Skip `check_kind` in that
        // case, because its lookup takes almost a microsecond in a large store.
        if !standing.iter().any(|write| matches!(write.content, Content::Value(_))) {
            self.check_kind(key, kind)?;
        }
        let mut edit = self.begin_edit(now);
        self.write(&mut edit, &entry_key, Content::Value(value), self.expiry_time(ttl), replaced);
        Ok(self.finish_edit(edit))
    }

    /// Rewrites the value of the write `lost` under a new write ID, so that it replicates again. This
    /// restores a value that a peer has lost even though it was never deleted.
    pub(super) fn rewrite_lost_value(&mut self, entry_key: &EntryKey, lost: Dot) -> Option<Rumor> {
        let write = self.entry(entry_key).iter().find(|write| write.dot == lost)?.clone();
        // Do not restore tombstones or values with a TTL. The peer may have purged or expired them normally.
        if write.content.is_delete() || write.expires_at != NEVER {
            return None;
        }
        let mut edit = Edit::default();
        self.write(&mut edit, entry_key, write.content, write.expires_at, Vec::from([lost]));
        self.repair.restored_value_count += 1;
        edit.rumors.pop()
    }

    fn begin_edit(&mut self, now: Instant) -> Edit {
        self.advance_time(now);
        // Most operations have one write, and the broadcast retains this vector for some time.
        Edit { rumors: Vec::with_capacity(1), ..Edit::default() }
    }

    fn finish_edit(&mut self, edit: Edit) -> Merged {
        let Edit { rumors, outcome, .. } = edit;
        Merged { news: self.pack_rumors(rumors), ..outcome }
    }

    fn expiry_time(&self, ttl: Option<Duration>) -> Instant {
        ttl.map_or(NEVER, |ttl| self.now + ttl)
    }

    /// Writes a tombstone that supersedes all writes at `entry_key`.
    ///
    /// When deleting another writer's counter subtotal, the tombstone records the removed amount, because
    /// concurrent increments may still arrive. That cannot happen for this store's own subtotal, which gets a
    /// plain tombstone.
    fn write_tombstone(&mut self, edit: &mut Edit, entry_key: &EntryKey) {
        let content = match entry_key.kind() {
            Kind::Counter if entry_key.element_or_writer_suffix() != self.writer().to_string() => {
                counter::counter_tombstone(self.entry(entry_key), &self.seen_from_subtotal_writer(entry_key))
            }
            _ => Content::Deleted,
        };
        let ends = self.tombstone_purge_time(&content);
        self.write(edit, entry_key, content, ends, self.dots_of_entry(entry_key));
    }

    /// Deletes the entries in which one of `dots` is an estimated tombstone, whose value could otherwise return.
    fn supersede_estimated_tombstones(&mut self, edit: &mut Edit, dots: Vec<Dot>) {
        for dot in dots {
            if let Some(entry_key) = self.entries.entry_key_of(dot).cloned()
                && self.estimates.contains(&entry_key, dot)
            {
                self.write_tombstone(edit, &entry_key);
            }
        }
    }

    /// Acknowledges that peers have deleted this store's own counter subtotals, and returns the rumors to
    /// broadcast. Each acknowledgement replaces a long-lived counter tombstone with an ordinary tombstone.
    pub(super) fn acknowledge_subtotal_deletes(&mut self, merged: &mut Merged) -> Vec<Rumor> {
        let mut edit = Edit::default();
        for entry_key in core::mem::take(&mut self.own_subtotals_deleted_by_peers) {
            let entry = self.entry(&entry_key);
            let is_noted = entry.iter().any(|write| matches!(write.content, Content::Taken(_)));
            if is_noted && counter::counter_subtotal(entry).is_none() {
                self.write_tombstone(&mut edit, &entry_key);
            }
        }
        merged.changes.append(&mut edit.outcome.changes);
        edit.rumors
    }

    /// Returns the IDs of the writes stored under the entry key `entry_key`.
    fn dots_of_entry(&self, entry_key: &EntryKey) -> Vec<Dot> {
        self.entry(entry_key).iter().map(|write| write.dot).collect()
    }

    /// Returns the IDs of the writes of every kind that are stored under `key`.
    fn dots_of_key(&self, key: &Key) -> Vec<Dot> {
        let start = EntryKey::format_key_and_kind_prefix(key.as_str(), Kind::ALL[0]);
        let entries =
            self.entries.iter_from(&start).take_while(|(entry_key, _)| entry_key.key() == key.as_str());
        entries.flat_map(|(_, entry)| entry).map(|write| write.dot).collect()
    }

    /// Makes a local write that supersedes `replaced`.
    fn write(
        &mut self,
        edit: &mut Edit,
        entry_key: &EntryKey,
        content: Content,
        ends: Instant,
        replaced: Vec<Dot>,
    ) {
        self.renew_writer_if_exhausted();
        self.last_own_sequence += 1;
        let dot = Dot { writer: self.own_writer_index, sequence: self.last_own_sequence };
        let stamp = if let Some(stamp) = edit.timestamp_override {
            stamp
        } else if matches!(content, Content::Value(_)) || self.recording.records_entry(entry_key) {
            self.clock.tick(self.unix(self.now))
        } else {
            Hlc::default()
        };
        let write = Write { dot, stamp, expires_at: ends, content };
        let rumor = self.create_local_rumor(entry_key, &write, &replaced);
        self.report_write_receipt(dot, Some(entry_key), stamp, ChangeSource::Local);
        self.recording.next_change_source = ChangeSource::Local;
        edit.outcome.changes.extend(self.change_entry(entry_key, &replaced, Vec::from([write])));
        self.record_own_write(entry_key, &rumor.writes[0]);
        self.mark_removed_unconfirmed_as_seen();
        edit.rumors.push(rumor);
    }

    /// Switches to a new writer ID if the sequence numbers are exhausted, or if another process has written
    /// under the current writer ID.
    pub(super) fn renew_writer_if_exhausted(&mut self) {
        if self.last_own_sequence >= SEQUENCE_MAX
            || self.context.get(self.own_writer_index).seen.highest_sequence() > self.last_own_sequence
        {
            self.renew_writer();
        }
    }

    /// Switches to a new writer ID with a later generation, and restarts the sequence numbers.
    pub(super) fn renew_writer(&mut self) {
        let writer = self.next_generation_writer(&self.writer().clone());
        self.own_writer_index = self.context.intern_writer(&writer);
        self.last_own_sequence = 0;
        if !self.unconfirmed.awaits_own_write_confirmation() {
            self.unconfirmed.restart_tracking_own_writes(self.own_writer_index, 1);
        }
    }

    /// Returns a writer ID with the same node name as `writer`, and a generation later than all known
    /// generations of that node. The increase is derived from the current time, so two clones of a machine
    /// are unlikely to choose the same generation.
    pub(super) fn next_generation_writer(&self, writer: &Writer) -> Writer {
        let now = self.unix(self.now).as_micros();
        let mixed = chain(chain(now, writer.generation.0), self.context.hash());
        let mut generation = self.context.last_generation(&writer.node).unwrap_or_default();
        loop {
            // The addition wraps around only if a peer has reported a generation near `u64::MAX` for this
            // node.
            generation = Generation(generation.0.wrapping_add(1 + mixed % LEAP));
            let next = Writer { node: writer.node.clone(), generation };
            if self.context.index_of(&next).is_none() {
                return next;
            }
        }
    }

    /// Like [`next_generation_writer`](Self::next_generation_writer), but the increase is at least [`LEAP`]. A driver can therefore
    /// derive a growing generation of its member from the upper bits.
    pub(super) fn restarted_writer(&self, writer: &Writer) -> Writer {
        let next = self.next_generation_writer(writer);
        match next.generation.0.checked_add(LEAP) {
            Some(generation) if self.context.last_generation(&next.node) < Some(next.generation) => {
                Writer { generation: Generation(generation), ..next }
            }
            _ => next,
        }
    }

    fn check_kind(&self, key: &Key, kind: Kind) -> Result<(), WriteError> {
        let kinds = self.visible_kinds(key);
        match kinds.first() {
            Some(existing) if !kinds.contains(&kind) => {
                Err(WriteError::WrongKind { key: key.clone(), existing: *existing })
            }
            _ => Ok(()),
        }
    }
}
