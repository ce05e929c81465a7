//! The hook through which a driver records the history of registers.
//!
//! The store keeps no history itself. It reports each change of a register to a [`Recorder`], and lets the
//! recorder attach *notes* to the deltas that it sends. The format of the notes is up to the recorder. A store
//! without a recorder behaves as if this module did not exist.

use super::Store;
use super::context::Context;
use super::delta::{Delta, Question};
use super::entry_key::Place;
use super::read;
use super::value::Value;
use super::write::{Content, NEVER, Siblings, Write};
use crate::hash::chain;
use crate::id::Writer;
use crate::state::key::{Key, Kind};
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt::Debug;
use core::panic::RefUnwindSafe;

/// Receives the changes of a store's registers. See [`Store::set_recorder`].
pub trait Recorder: Debug + Send + Sync + RefUnwindSafe {
    /// Called after writes have been added to or removed from a register.
    fn on_change(&self, change: &RegisterChange<'_>);

    /// Called after a counter, a set, a multi-value register or a register with a TTL has been deleted.
    fn on_unrecorded_delete(&self, key: &str, kind: Kind, now_us: u64);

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
    fn new(write: &'a Write, context: &'a Context) -> Self {
        let value = if let Content::Value(value) = &write.content { Some(value) } else { None };
        Self {
            id: context.hash_dot(write.dot),
            writer: context.writer(write.dot.writer),
            sequence: write.dot.sequence,
            stamp_us: write.stamp.0,
            value,
            expires: value.is_some() && write.ends != NEVER,
        }
    }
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
    added: &'a [Write],
    removed: &'a [Write],
    context: &'a Context,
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
        self.end.is_some_and(|end| *end <= *Place::group_text(key, Kind::Register))
    }
}

/// A delta that is about to be sent.
pub struct SentDelta<'a> {
    delta: &'a Delta,
    /// The range of a repair batch that conveys deletes without their tombstones.
    pub listing: Option<KeyRange<'a>>,
    /// Returns `true` if the receiver of a `listing` is missing the given write to a register.
    pub is_missing: &'a dyn Fn(&Key, &Writer, u32) -> bool,
}

impl SentDelta<'_> {
    /// Returns `true` for a repair batch, and `false` for rumors.
    pub fn is_repair(&self) -> bool {
        self.delta.page.is_some()
    }

    /// Returns the key and the ID of each write to a register, and whether the write is a tombstone.
    pub fn writes(&self) -> impl Iterator<Item = (&str, u64, bool)> {
        let writes = self.delta.writes().filter(|(_, _, place, _)| place.kind() == Kind::Register);
        let mut last: Option<(&Writer, u64)> = None;
        writes.map(move |(writer, sequence, place, content)| {
            let known = last.filter(|(last, _)| core::ptr::eq(*last, writer));
            let (_, identity) = *last.insert(known.unwrap_or_else(|| (writer, Context::identity(writer))));
            (place.key(), chain(identity, sequence.into()), content.is_delete())
        })
    }
}

/// A store's recorder, and the origin of its next change.
#[derive(Debug, Default)]
pub(super) struct Recording {
    pub(super) recorder: Option<Arc<dyn Recorder>>,
    pub(super) source: ChangeSource,
}

impl Clone for Recording {
    /// Returns no recorder, because the changes of a clone are not changes of the original store.
    fn clone(&self) -> Self {
        Self::default()
    }
}

impl Recording {
    /// Returns `true` if changes of the entry `place` are recorded.
    pub(super) fn covers(&self, place: &Place) -> bool {
        self.recorder.is_some() && place.kind() == Kind::Register
    }

    /// Returns the origin of the current change and a copy of its new writes, if it is recorded.
    pub(super) fn begin(&mut self, place: &Place, added: &[Write]) -> Option<(ChangeSource, Siblings)> {
        let source = core::mem::take(&mut self.source);
        self.covers(place).then(|| match added {
            [write] => (source, Siblings::One(write.clone())),
            _ => (source, Siblings::Many(added.into())),
        })
    }
}

impl Store {
    /// Reports all further changes of registers to `recorder`. Deletes of registers then get timestamps.
    #[cfg_attr(not(semver_checks), doc(hidden))]
    pub fn set_recorder(&mut self, recorder: Arc<dyn Recorder>) {
        self.recording.recorder = Some(recorder);
    }

    /// Returns the live writes of the register `key`, and the ID of the one that reads return.
    #[cfg_attr(not(semver_checks), doc(hidden))]
    pub fn register_writes(&self, key: &Key) -> (Vec<RegisterWrite<'_>>, Option<u64>) {
        let entry = self.entry(&Place::new(key, Kind::Register, ""));
        let visible = read::visible_value(Kind::Register, entry, &self.context);
        let writes = entry.iter().map(|write| RegisterWrite::new(write, &self.context));
        (writes.collect(), visible.id())
    }

    /// Returns the live writes of all registers, each with its key, in key order from `start`.
    #[cfg_attr(not(semver_checks), doc(hidden))]
    pub fn register_writes_from(&self, start: &str) -> impl Iterator<Item = (&str, RegisterWrite<'_>)> {
        let registers = self.entries.iter_from(start).filter(|(place, _)| place.kind() == Kind::Register);
        registers.flat_map(|(place, entry)| {
            entry.iter().map(|write| (place.key(), RegisterWrite::new(write, &self.context)))
        })
    }

    pub(super) fn report_change(
        &self,
        place: &Place,
        (source, added): (ChangeSource, Siblings),
        removed: &[Write],
        [before, after]: [Option<u64>; 2],
    ) {
        let Some(recorder) = &self.recording.recorder else { return };
        let (key, now_us, context) = (place.key(), self.unix(self.now).as_micros(), &*self.context);
        recorder.on_change(&RegisterChange {
            key,
            source,
            before,
            after,
            now_us,
            added: &added,
            removed,
            context,
        });
    }

    /// Reports that the key of `place` has lost its value through the removal of the writes in `removed`.
    pub(super) fn report_delete(&self, place: &Place, removed: &[Write]) {
        let has_ttl = |write: &Write| !write.content.is_delete() && write.ends != NEVER;
        if let Some(recorder) = &self.recording.recorder
            && (place.kind() != Kind::Register || removed.iter().any(has_ttl))
        {
            recorder.on_unrecorded_delete(place.key(), place.kind(), self.unix(self.now).as_micros());
        }
    }

    pub(super) fn report_listing(&self, range: KeyRange<'_>) {
        if let Some(recorder) = &self.recording.recorder {
            recorder.on_listing(range, self.unix(self.now).as_micros());
        }
    }

    /// Returns the recorder's notes for `delta`, which responds to `question` if it is a repair batch.
    pub(super) fn notes_for(&self, delta: &Delta, question: Option<&Question>) -> Vec<u8> {
        let Some(recorder) = &self.recording.recorder else { return Vec::new() };
        let listed = delta.page.as_ref().filter(|page| page.others.is_some()).zip(question);
        let theirs = listed.map(|(_, question)| self.theirs(question));
        let is_missing = |key: &Key, writer: &Writer, sequence| {
            let seen =
                self.context.find(writer).zip(theirs.as_ref()).and_then(|(id, theirs)| theirs.seen.get(&id));
            seen.is_some_and(|seen| {
                !seen.at(&Place::group_text(key.as_str(), Kind::Register)).contains(sequence)
            })
        };
        let listing =
            listed.map(|(page, question)| KeyRange { start: &question.start, end: page.end.as_deref() });
        recorder.notes(&SentDelta { delta, listing, is_missing: &is_missing })
    }
}
