//! The hook through which a driver records the history of registers.
//!
//! The store keeps no history itself. It reports each change of a register to a [`Recorder`], and lets the
//! recorder attach *notes* to the deltas that it sends. The format of the notes is up to the recorder. A store
//! without a recorder behaves as if this module did not exist.

use super::context::{CausalContext, SeenSequences};
use super::delta::{Delta, Rumor, SyncRequest};
use super::entry_key::EntryKey;
use super::read;
use super::runs::SequenceSet;
use super::sync_request::FIRST;
use super::value::Value;
use super::write::{Content, Dot, NEVER, Siblings, Write};
use super::{Store, VisibleValue};
use crate::hash::chain;
use crate::id::Writer;
use crate::state::hlc::Hlc;
use crate::state::key::{Key, Kind};
use crate::time::Instant;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt::Debug;
use core::panic::RefUnwindSafe;

/// Receives the changes of a store's registers. See [`Store::set_recorder`].
pub trait Recorder: Debug + Send + Sync + RefUnwindSafe {
    /// Called after writes have been added to or removed from a register.
    fn on_change(&self, change: &RegisterChange<'_>);

    /// Called after reads have started to return a counter, a set, a multi-value register or a register with a TTL.
    fn on_unrecorded_create(&self, _key: &str, _kind: Kind, _now_us: u64) {}

    /// Called after reads have stopped returning such a value, because it was deleted or replaced, or has expired.
    fn on_unrecorded_delete(&self, key: &str, kind: Kind, now_us: u64);

    /// Called when the store makes or first sees a write of any kind. Of the superseded writes that a repair batch
    /// skips, only the first of each writer is reported.
    fn on_receipt(&self, _receipt: &Receipt<'_>) {}

    /// Called when the system clock has been stepped. It shows `unix` at the monotonic time `now`.
    fn on_clock_step(&self, _unix: Instant, _now: Instant) {}

    /// Returns the notes to send with a delta.
    fn notes(&self, delta: &SentDelta<'_>) -> Vec<u8>;

    /// Called before a received delta is merged, with its notes. They are empty if the sender attached none.
    fn on_notes(&self, notes: &[u8]);

    /// Called after a repair batch has conveyed the deletes in `range` without their tombstones.
    fn on_listing(&self, range: KeyRange<'_>, now_us: u64);
}

/// A write to a register.
#[non_exhaustive]
#[derive(Debug, Clone, Copy)]
pub struct RegisterWrite<'a> {
    /// A hash of the writer ID and the sequence number, equal on all nodes.
    pub id: u64,
    /// The writer ID.
    pub writer: &'a Writer,
    /// The sequence number.
    pub sequence: u32,
    /// The timestamp in microseconds since the Unix epoch. It is 0 for a delete by a store without a recorder.
    pub stamp_us: u64,
    /// The value, or `None` for a tombstone.
    pub value: Option<&'a Value>,
    /// Whether the write is a value with a TTL.
    pub expires: bool,
}

impl<'a> RegisterWrite<'a> {
    fn new(write: &'a Write, context: &'a CausalContext) -> Self {
        let value = if let Content::Value(value) = &write.content { Some(value) } else { None };
        Self {
            id: context.hash_dot(write.dot),
            writer: context.writer(write.dot.writer),
            sequence: write.dot.sequence,
            stamp_us: write.stamp.0,
            value,
            expires: value.is_some() && write.expires_at != NEVER,
        }
    }
}

/// A write that a store has seen for the first time.
#[non_exhaustive]
#[derive(Debug, Clone, Copy)]
pub struct Receipt<'a> {
    /// The writer ID.
    pub writer: &'a Writer,
    /// A hash of the writer ID, equal on all nodes.
    pub writer_hash: u64,
    /// The sequence number.
    pub sequence: u32,
    /// The key, unless repair has skipped the write.
    pub key: Option<&'a str>,
    /// The timestamp in microseconds since the Unix epoch, or 0 if the write has none or was skipped.
    pub stamp_us: u64,
    /// The origin. [`ChangeSource::CoalescedRumor`] means that a rumor has skipped the write.
    pub source: ChangeSource,
    /// The current time in microseconds since the Unix epoch.
    pub now_us: u64,
}

/// The origin of a change.
#[non_exhaustive]
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum ChangeSource {
    /// Expiry, tombstone collection or other maintenance.
    #[default]
    Maintenance,
    /// A local write.
    Local,
    /// A rumor whose predecessors this store has all received.
    Rumor,
    /// A rumor that supersedes writes that this store never received.
    CoalescedRumor,
    /// A repair batch.
    Repair,
}

/// A change of one register.
#[derive(Debug)]
pub struct RegisterChange<'a> {
    /// The key.
    pub key: &'a str,
    /// The origin of the change.
    pub source: ChangeSource,
    /// ID of the value that reads returned before the change.
    pub before: Option<u64>,
    /// ID of the value that reads return after the change.
    pub after: Option<u64>,
    /// The current time in microseconds since the Unix epoch.
    pub now_us: u64,
    /// Whether the value `before` has a TTL.
    pub had_ttl: bool,
    /// Whether the value `after` has a TTL.
    pub has_ttl: bool,
    added: &'a [Write],
    removed: &'a [Write],
    context: &'a CausalContext,
}

impl RegisterChange<'_> {
    /// Returns the new writes.
    pub fn added(&self) -> impl Iterator<Item = RegisterWrite<'_>> {
        self.added.iter().map(|write| RegisterWrite::new(write, self.context))
    }

    /// Returns the writes that the store no longer contains.
    pub fn removed(&self) -> impl Iterator<Item = RegisterWrite<'_>> {
        self.removed.iter().map(|write| RegisterWrite::new(write, self.context))
    }
}

/// The keys that a repair batch covers.
#[derive(Debug, Clone, Copy)]
pub struct KeyRange<'a> {
    pub(super) start: &'a str,
    pub(super) end: Option<&'a str>,
}

impl KeyRange<'_> {
    /// Returns a string that no key in the range precedes.
    pub fn lower_bound(&self) -> &str {
        self.start.split('\0').next().unwrap_or_default()
    }

    /// Returns `true` if the register `key` follows the range.
    pub fn ends_before(&self, key: &str) -> bool {
        self.end.is_some_and(|end| *end <= *EntryKey::format_key_and_kind_prefix(key, Kind::Register))
    }
}

/// A delta that is about to be sent.
pub struct SentDelta<'a> {
    delta: &'a Delta,
    /// The range of a repair batch that conveys deletes without their tombstones.
    pub listing: Option<KeyRange<'a>>,
    /// Returns `true` if the receiver of a repair batch is missing the given write to a register.
    pub is_missing: &'a dyn Fn(&Key, &Writer, u32) -> bool,
    /// For a repair batch, the first write of each writer that the receiver is missing, as in [`Self::rumored`].
    pub first_missing: Vec<(u64, u32)>,
    /// Whether this is the first batch of a repair.
    pub starts_repair: bool,
}

impl SentDelta<'_> {
    /// Returns `true` for a repair batch, and `false` for rumors.
    pub fn is_repair(&self) -> bool {
        self.delta.repair_batch.is_some()
    }

    /// Returns the key and the ID of each write to a register, and whether the write is a tombstone.
    pub fn writes(&self) -> impl Iterator<Item = (&str, u64, bool)> {
        let writes = self.delta.writes().filter(|(_, _, entry_key, _)| entry_key.kind() == Kind::Register);
        let mut last: Option<(&Writer, u64)> = None;
        writes.map(move |(writer, sequence, entry_key, content)| {
            let known = last.filter(|(last, _)| core::ptr::eq(*last, writer));
            let (_, identity) =
                *last.insert(known.unwrap_or_else(|| (writer, CausalContext::writer_id_hash(writer))));
            (entry_key.key(), chain(identity, sequence.into()), content.is_delete())
        })
    }

    /// Returns the writes of any kind that the rumors contain or mark as seen, each as a
    /// [writer hash](Receipt::writer_hash) and a sequence number.
    pub fn rumored(&self) -> impl Iterator<Item = (u64, u32)> {
        let hashes: Vec<u64> = self.delta.writers.iter().map(CausalContext::writer_id_hash).collect();
        let dots = self.delta.rumors.iter().flat_map(Rumor::dots);
        dots.map(move |dot| (hashes[dot.writer as usize], dot.sequence))
    }
}

/// A store's recorder, and the origin of its next change.
#[derive(Debug, Default)]
pub(super) struct Recording {
    pub(super) recorder: Option<Arc<dyn Recorder>>,
    pub(super) next_change_source: ChangeSource,
}

impl Clone for Recording {
    /// Returns no recorder, because the changes of a clone are not changes of the original store.
    fn clone(&self) -> Self {
        Self::default()
    }
}

impl Recording {
    /// Returns `true` if changes of the entry `entry_key` are recorded.
    pub(super) fn records_entry(&self, entry_key: &EntryKey) -> bool {
        self.recorder.is_some() && entry_key.kind() == Kind::Register
    }

    /// Returns the origin of the current change and a copy of its new writes, if it is recorded.
    pub(super) fn capture_change(
        &mut self,
        entry_key: &EntryKey,
        added: &[Write],
    ) -> Option<(ChangeSource, Siblings)> {
        let source = core::mem::take(&mut self.next_change_source);
        if !self.records_entry(entry_key) {
            return None;
        }
        let siblings = match added {
            [write] => Siblings::One(write.clone()),
            _ => Siblings::Many(added.into()),
        };
        Some((source, siblings))
    }
}

impl Store {
    /// Reports all further changes of registers to `recorder`. Deletes of registers then get timestamps.
    #[doc(hidden)]
    pub fn set_recorder(&mut self, recorder: Arc<dyn Recorder>) {
        self.recording.recorder = Some(recorder);
    }

    /// Returns the live writes of the register `key`, and the ID of the one that reads return.
    #[doc(hidden)]
    pub fn register_writes(&self, key: &Key) -> (Vec<RegisterWrite<'_>>, Option<u64>) {
        let entry = self.entry(&EntryKey::new(key, Kind::Register, ""));
        let visible = read::visible_value(Kind::Register, entry, &self.context);
        let writes = entry.iter().map(|write| RegisterWrite::new(write, &self.context));
        (writes.collect(), visible.winning_write_id())
    }

    /// Returns the live writes of all registers, each with its key, in key order from `start`.
    #[doc(hidden)]
    pub fn register_writes_from(&self, start: &str) -> impl Iterator<Item = (&str, RegisterWrite<'_>)> {
        let registers =
            self.entries.iter_from(start).filter(|(entry_key, _)| entry_key.kind() == Kind::Register);
        registers.flat_map(|(entry_key, entry)| {
            entry.iter().map(|write| (entry_key.key(), RegisterWrite::new(write, &self.context)))
        })
    }

    pub(super) fn report_change_to_recorder(
        &self,
        entry_key: &EntryKey,
        (source, added): (ChangeSource, Siblings),
        removed: &[Write],
        before: VisibleValue,
        after: VisibleValue,
    ) {
        let Some(recorder) = &self.recording.recorder else { return };
        recorder.on_change(&RegisterChange {
            key: entry_key.key(),
            source,
            before: before.winning_write_id(),
            after: after.winning_write_id(),
            now_us: self.unix(self.now).as_micros(),
            had_ttl: before.has_ttl,
            has_ttl: after.has_ttl,
            added: &added,
            removed,
            context: &self.context,
        });
    }

    /// Reports that reads have started or stopped returning a value that has no history.
    pub(super) fn report_unrecorded_create_or_delete(&self, entry_key: &EntryKey, is_present: bool) {
        let Some(recorder) = &self.recording.recorder else { return };
        let now_us = self.unix(self.now).as_micros();
        if is_present {
            recorder.on_unrecorded_create(entry_key.key(), entry_key.kind(), now_us);
        } else {
            recorder.on_unrecorded_delete(entry_key.key(), entry_key.kind(), now_us);
        }
    }

    /// Reports a write that is about to be marked as seen.
    pub(super) fn report_write_receipt(
        &self,
        dot: Dot,
        entry_key: Option<&EntryKey>,
        stamp: Hlc,
        source: ChangeSource,
    ) {
        let Some(recorder) = &self.recording.recorder else { return };
        if source != ChangeSource::Local && self.is_confirmation(dot, entry_key) {
            return;
        }
        let known = self.context.get(dot.writer);
        recorder.on_receipt(&Receipt {
            writer: &known.writer,
            writer_hash: known.writer_id_hash,
            sequence: dot.sequence,
            key: entry_key.map(EntryKey::key),
            stamp_us: stamp.0,
            source,
            now_us: self.unix(self.now).as_micros(),
        });
    }

    /// Returns `true` if a peer's copy only confirms or ends a write that the store had.
    fn is_confirmation(&self, dot: Dot, entry_key: Option<&EntryKey>) -> bool {
        // A receipt without a place also represents the later writes that a batch has skipped.
        let is_stored = entry_key.is_some() && self.entries.entry_key_of(dot) == entry_key;
        is_stored || self.unconfirmed.contains(dot) || self.unconfirmed.was_just_removed(dot)
    }

    /// Reports the unseen writes of a rumor that is about to be applied.
    pub(super) fn report_rumor_receipts(&mut self, rumor: &Rumor) {
        if self.recording.recorder.is_none() {
            return;
        }
        let entry_key = &rumor.entry_key;
        self.recording.next_change_source = ChangeSource::Rumor;
        for dot in &rumor.superseded_skippable {
            if !self.context.contains(*dot, entry_key) {
                self.recording.next_change_source = ChangeSource::CoalescedRumor;
                self.report_write_receipt(
                    *dot,
                    Some(entry_key),
                    Hlc::default(),
                    ChangeSource::CoalescedRumor,
                );
            }
        }
        for write in rumor.writes.iter().filter(|write| !self.context.contains(write.dot, entry_key)) {
            self.report_write_receipt(write.dot, Some(entry_key), write.stamp, ChangeSource::Rumor);
        }
    }

    /// Reports the first write of `writer` that a repair batch is about to mark as seen without having delivered it.
    pub(super) fn report_first_skipped_write(
        &self,
        writer: u32,
        seen: &SeenSequences,
        delivered: Option<&SequenceSet>,
        range: KeyRange<'_>,
    ) {
        if self.recording.recorder.is_none() {
            return;
        }
        let mut skipped = seen
            .restricted_to_keys(range.start, range.end)
            .without(&self.seen_including_unconfirmed(writer), range.start);
        if let Some(delivered) = delivered {
            skipped = skipped.without(delivered);
        }
        if let Some(sequence) = skipped.first() {
            self.report_write_receipt(Dot { writer, sequence }, None, Hlc::default(), ChangeSource::Repair);
        }
    }

    pub(super) fn report_clock_step(&self) {
        if let Some(recorder) = &self.recording.recorder {
            recorder.on_clock_step(self.unix(self.now), self.now);
        }
    }

    pub(super) fn report_deletes_without_tombstones(&self, range: KeyRange<'_>) {
        if let Some(recorder) = &self.recording.recorder {
            recorder.on_listing(range, self.unix(self.now).as_micros());
        }
    }

    /// Returns the recorder's notes for `delta`, which responds to `request` if it is a repair batch.
    pub(super) fn recorder_notes_for(&self, delta: &Delta, request: Option<&SyncRequest>) -> Vec<u8> {
        let Some(recorder) = &self.recording.recorder else { return Vec::new() };
        let listed = delta.repair_batch.as_ref().filter(|page| page.other_stored_dots.is_some()).zip(request);
        let theirs = request.map(|request| self.requester_context(request));
        let is_missing = |key: &Key, writer: &Writer, sequence| {
            let seen = self
                .context
                .index_of(writer)
                .zip(theirs.as_ref())
                .and_then(|(id, theirs)| theirs.seen_by_writer.get(&id));
            seen.is_some_and(|seen| {
                !seen
                    .at_entry_key(&EntryKey::format_key_and_kind_prefix(key.as_str(), Kind::Register))
                    .contains(sequence)
            })
        };
        let listing = listed
            .map(|(page, request)| KeyRange { start: &request.start_key, end: page.end_key.as_deref() });
        let mut first_missing = Vec::new();
        if let Some((request, theirs)) = request.zip(theirs.as_ref()) {
            for (id, seen) in &theirs.seen_by_writer {
                if let Some(sequence) =
                    self.seen_including_unconfirmed(*id).without(seen, &request.start_key).first()
                {
                    first_missing.push((self.context.get(*id).writer_id_hash, sequence));
                }
            }
        }
        let starts_repair = request.is_some_and(|request| *request.start_key <= *FIRST);
        recorder.notes(&SentDelta { delta, listing, is_missing: &is_missing, first_missing, starts_repair })
    }
}
