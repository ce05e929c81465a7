//! The replicated store: a map that every node writes and that merges to the
//! same everywhere. It stands on one idea: **a key holds the writes that nothing
//! has replaced.** A register reads the latest of them, a multi-value register
//! all, a set asks whether one stands for the element, and a counter adds them
//! up. A delete is a write of nothing.
//!
//! This file holds the map itself and the one way in which it changes. Reading
//! order: `runs` and `context` (what was seen), `place` and `write` (what stands
//! where), `delta` (what travels), `rumors` (one write told at once), `repair`
//! with `question` (all that was missed, in pages), `edit` (local writes), `counter`, `ending`
//! (what ends by itself, and when deletes are forgotten), `doubt` (what others may know
//! better), `read` and `save`.
//!
//! What always holds, and what the tests check after each step:
//!
//! 1. A write stands at one place, and there once.
//! 2. `standing` has the writes that stand, each with its place, and no others.
//! 3. `mortal` has the values that end, `deletes` the deletes and `taken` what was
//!    taken of counters, each with its moment, and nothing else.
//! 4. What stands was seen, or is in doubt.
//! 5. `groups`, `len`, `bytes` and `contents` follow from the entries, none of
//!    which is empty.
//! 6. So do the hash and the count of the context from what was seen of each writer.

mod runs;
mod context;
mod digits;
pub(crate) mod value;
mod place;
mod write;
mod delta;
mod rumors;
mod question;
mod repair;
mod deficit;
mod edit;
mod counter;
mod ending;
mod doubt;
mod limits;
mod memory;
mod read;
mod save;
#[cfg(test)]
mod tests;

pub use crate::state::key::{InvalidKey, KEY_BYTES_MAX, Key, Kind};
pub use delta::{Delta, Question, RESERVED_PREFIX};
pub use doubt::DOUBTED_MAX;
pub use edit::WriteError;
pub use limits::Limits;
pub use place::Place;
pub use read::{Entry, Reading};
pub use runs::SEQUENCE_MAX;
pub use save::Saved;
pub use value::{InvalidValue, VALUE_BYTES_MAX, VALUE_DEPTH_MAX, Value};
pub use write::{Content, Taken};

use crate::base::shared::Shared;
use crate::hash::{StateHash, chain, part};
use crate::id::{Generation, NodeId, Writer};
use crate::state::hlc::Hlc;
use crate::state::{self, Batch, Change, Comparison, DecodeError, InvalidDelta, Part, State, Version};
use crate::time::{Duration, Instant};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::sync::Arc;
use alloc::vec::Vec;
use context::Context;
use deficit::Deficit;
use doubt::Doubt;
use memory::Memory;
use question::Questions;
use repair::Repair;
use rumors::Rumors;
use save::Unsaved;
use write::{Dot, NEVER, Siblings, Write};

/// By how much the machine's clock must have been set for the ends of values to be saved anew. A guess: nobody minds less.
const CLOCK_STEP_MIN: Duration = Duration::from_secs(1);

/// What a write or a merge did to a store.
pub type Merged = state::Merged<Delta>;

/// The replicated map of one node. Copies share what grows until one of them
/// changes it, which lets a simulator keep a thousand of them as they were.
#[derive(Debug, Clone)]
pub struct Store {
    limits: Limits,
    /// As whom this store writes.
    own: u32,
    /// The number of its last write.
    sequence: u32,
    clock: Hlc,
    /// The latest instant that the node has told.
    now: Instant,
    /// How far the machine's clock is ahead of that, in microseconds: it may be set while the node runs.
    unix_ahead: i64,
    context: Shared<Context>,
    entries: Shared<BTreeMap<Place, Siblings>>,
    /// Where each write stands: finds what a peer lacks without a walk.
    standing: Shared<BTreeMap<Dot, Place>>,
    /// The values that end by themselves, soonest first.
    mortal: Shared<BTreeSet<(Instant, Dot)>>,
    /// The deletes that are remembered, by when they may be forgotten.
    deletes: Shared<BTreeSet<(Instant, Dot)>>,
    /// The same for what was taken away of counters. None of it may be forgotten early.
    taken: Shared<BTreeSet<(Instant, Dot)>>,
    /// Own shares of counters that others have deleted since the last message.
    unconfirmed: Vec<Place>,
    /// Values that are made of parts.
    groups: Shared<BTreeMap<Arc<str>, Group>>,
    /// How many values can be read.
    len: usize,
    /// The size of all places and values.
    bytes: usize,
    memory: Memory,
    /// A hash of all values but those that end by themselves.
    contents: StateHash,
    rumors: Rumors,
    questions: Questions,
    repair: Repair,
    deficit: Deficit,
    unsaved: Unsaved,
    doubt: Doubt,
}

/// A counter or a set as a whole.
#[derive(Debug, Clone, Default)]
struct Group {
    /// How many of its parts can be read.
    parts: u32,
    /// What a counter reads.
    sum: i128,
}

/// What one place contributes to what is read. Two that are equal read alike.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
struct VisibleValue {
    is_visible: bool,
    /// Of a counter's share.
    sum: i64,
    /// Of the writes that are read.
    hash: u64,
}

impl Store {
    /// An empty store at a node that begins to write as this `generation`. That must
    /// be one in which it has never written: every start is a new writer, so no
    /// number is used twice and no copy of a disk is too old.
    pub fn new(node: NodeId, generation: Generation) -> Self {
        Self::with_limits(Writer { node, generation }, Limits::default())
    }

    /// An empty store with limits of its own; see [`Store::new`].
    pub fn with_limits(writer: Writer, limits: Limits) -> Self {
        let mut context = Context::default();
        let own = context.id(&writer);
        let mut doubt = Doubt::default();
        doubt.begin(own, 1);
        Self {
            limits,
            own,
            sequence: 0,
            clock: Hlc::default(),
            now: Instant::ZERO,
            unix_ahead: 0,
            context: Shared::new(context),
            entries: Shared::default(),
            standing: Shared::default(),
            mortal: Shared::default(),
            deletes: Shared::default(),
            taken: Shared::default(),
            unconfirmed: Vec::new(),
            groups: Shared::default(),
            len: 0,
            bytes: 0,
            memory: Memory::default(),
            contents: StateHash::default(),
            rumors: Rumors::default(),
            questions: Questions::default(),
            repair: Repair::default(),
            deficit: Deficit::default(),
            unsaved: Unsaved::default(),
            doubt,
        }
    }

    /// As whom this store writes.
    pub fn writer(&self) -> &Writer {
        &self.context.get(self.own).writer
    }

    /// The size of all keys and values, in bytes; what a key was given several times counts as often, deletes do not. The
    /// memory that they take is a few times as much for small ones.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// How many deletes are still remembered.
    pub fn deletes(&self) -> usize {
        self.deletes.len() + self.taken.len()
    }

    /// An instant of the node's, which only ever grows, as the machine's clock has it now.
    pub fn unix(&self, at: Instant) -> Instant {
        Instant::from_micros(at.as_micros().saturating_add_signed(self.unix_ahead))
    }

    /// The machine's clock says this now. Stamps follow it, and values of which nothing else says when they end; all
    /// else that takes time does not.
    pub(crate) fn set_unix(&mut self, unix: Instant, now: Instant) {
        self.tell_time(now);
        let ahead = unix.as_micros().wrapping_sub(now.as_micros()).cast_signed();
        let by = core::mem::replace(&mut self.unix_ahead, ahead).abs_diff(ahead);
        self.follow_clock();
        if by >= CLOCK_STEP_MIN.as_micros() {
            // On a disk ends stand by the machine's clock.
            let ends = self.mortal.iter().filter_map(|(_, dot)| self.standing.get(dot));
            ends.for_each(|place| self.unsaved.note_place(place));
        }
    }

    /// Time has passed, unless it ran backwards.
    fn tell_time(&mut self, now: Instant) {
        self.now = self.now.max(now);
    }

    /// What stands at a place.
    fn entry(&self, place: &Place) -> &[Write] {
        self.entries.get(place).map_or(&[], |entry| entry)
    }

    /// Removes the writes with these dots from a place, and adds others, which
    /// must not be among them. Every change of what stands comes through here.
    fn change(&mut self, place: &Place, gone: &[Dot], more: Vec<Write>) -> Option<Change> {
        self.unsaved.note_place(place);
        more.iter().for_each(|write| self.note_write(place, write));
        let entry = self.entries.entry(place.clone());
        for write in &more {
            // Share the map's copy of the key. An overwrite would otherwise keep a second copy alive.
            self.standing.insert(write.dot, entry.key().clone());
        }
        let entry = entry.or_default();
        let before = read::visible_value(place.kind(), entry, &self.context);
        let removed = entry.replace(gone, more);
        let after = read::visible_value(place.kind(), entry, &self.context);
        if entry.is_empty() {
            self.entries.remove(place);
        }
        removed.iter().for_each(|write| self.forget_write(place, write));
        self.count(place, before, after);
        (before != after).then(|| Change { key: Key::stored(place.key()), kind: place.kind() })
    }

    /// Leaves of the writes that came for a place those that may stand there. A number stands at one place only: where it
    /// came for two, the lesser keeps it, so that all stores choose alike. Nobody honest uses one twice.
    fn claim<W>(&mut self, place: &Place, came: &mut Vec<W>, dot: fn(&W) -> Dot, changes: &mut Vec<Change>) {
        let (are_several, mut met) = (came.len() > 1, BTreeSet::new());
        came.retain(|write| {
            let dot = dot(write);
            match self.standing.get(&dot).cloned() {
                None => !are_several || met.insert(dot),
                Some(other) => {
                    let is_lesser = *place < other;
                    if other != *place {
                        // A disk that has both is to forget the one that goes.
                        self.unsaved.note_always(if is_lesser { &other } else { place });
                    }
                    if is_lesser {
                        changes.extend(self.change(&other, &[dot], Vec::new()));
                        met.insert(dot);
                    }
                    is_lesser
                }
            }
        });
    }

    fn note_write(&mut self, place: &Place, write: &Write) {
        self.bytes += write.size_at(place);
        self.memory.add(place, write);
        if let Content::Taken(_) = write.content {
            self.taken.insert((write.ends, write.dot));
        } else if write.content.is_delete() {
            self.deletes.insert((write.ends, write.dot));
        } else if write.ends != NEVER {
            self.mortal.insert((write.ends, write.dot));
        }
        self.toggle_contents(place, write);
    }

    fn toggle_contents(&mut self, place: &Place, write: &Write) {
        if !write.content.is_delete() && write.ends == NEVER {
            self.contents.toggle(part(place.as_str(), &[self.context.hash_dot(write.dot)]));
        }
    }

    fn forget_write(&mut self, place: &Place, write: &Write) {
        self.bytes -= write.size_at(place);
        self.memory.remove(place, write);
        self.standing.remove(&write.dot);
        if let Content::Taken(_) = write.content {
            self.taken.remove(&(write.ends, write.dot));
        } else if write.content.is_delete() {
            self.deletes.remove(&(write.ends, write.dot));
        } else if write.ends != NEVER {
            self.mortal.remove(&(write.ends, write.dot));
            self.doubt.forget(write.dot);
        }
        self.toggle_contents(place, write);
    }

    /// Keeps the number of values, and what is known of those made of parts.
    fn count(&mut self, place: &Place, before: VisibleValue, after: VisibleValue) {
        if matches!(place.kind(), Kind::Register | Kind::MultiValue) {
            self.len = self.len + usize::from(after.is_visible) - usize::from(before.is_visible);
            return;
        }
        if before == after {
            return;
        }
        let groups = &mut *self.groups;
        if !groups.contains_key(place.group()) {
            groups.insert(place.group().into(), Group::default());
            self.memory.add_group(place.group());
            self.len += 1;
        }
        let group = groups.get_mut(place.group()).expect("it was made if there was none");
        group.parts = group.parts + u32::from(after.is_visible) - u32::from(before.is_visible);
        group.sum += i128::from(after.sum) - i128::from(before.sum);
        if group.parts == 0 {
            groups.remove(place.group());
            self.memory.remove_group(place.group());
            self.len -= 1;
        }
    }
}

impl State for Store {
    type Digest = Question;
    type Delta = Delta;

    fn version(&self) -> Version {
        let hash = chain(self.seen_hash(), self.contents.0);
        Version { hash: StateHash(hash), writes: self.version_writes() }
    }

    fn digest(&mut self, theirs: Option<&Question>) -> Question {
        self.ask(theirs)
    }

    fn brief_digest(&mut self, theirs: Option<&Question>) -> Question {
        self.ask_with(theirs, true)
    }

    fn compare(&self, theirs: &Question) -> Comparison {
        self.compare_with(theirs)
    }

    fn delta(&self, theirs: &Question, now: Instant) -> Option<Part<Delta>> {
        self.answer(theirs, now)
    }

    fn lacking(&self, theirs: Option<&Question>, with_deletes: bool) -> u64 {
        self.count_lacking(theirs, with_deletes)
    }

    fn merge(&mut self, delta: Delta, only: Option<&Writer>, now: Instant) -> Result<Merged, InvalidDelta> {
        self.merge_delta(delta, only, now)
    }

    fn merge_batch(
        &mut self,
        delta: Delta,
        adopt: Option<&[u8]>,
        now: Instant,
    ) -> Result<(Merged, Batch), InvalidDelta> {
        self.merge_tracked(delta, adopt, now)
    }

    fn has_deficit(&self) -> bool {
        !self.deficit.is_empty()
    }

    fn deficit(&self) -> Vec<u8> {
        self.encode_deficit()
    }

    fn clear_deficit(&mut self) {
        self.discard_deficit();
    }

    fn is_outdated(&self, delta: &Delta) -> bool {
        delta.page.as_ref().is_some_and(|page| self.is_outdated_page(page))
    }

    fn join(waiting: &mut Delta, waited: Duration, more: Option<Delta>) {
        waiting.age(waited);
        more.into_iter().for_each(|more| waiting.join(more));
    }

    fn marshal(&self) -> Vec<u8> {
        self.encode()
    }

    fn unmarshal(bytes: &[u8], writer: Writer) -> Result<Self, DecodeError> {
        Self::decode(bytes, writer, Limits::default())
    }

    fn on_heard(&mut self, anew: bool, now: Instant) -> bool {
        self.hear(anew, now)
    }

    fn on_compared(&mut self, theirs: Option<&Question>) {
        self.confirm_own(theirs);
    }

    fn may_tell(&self) -> bool {
        !self.doubt.is_own_open()
    }

    fn deadline(&self) -> Option<Instant> {
        self.excess_tombstone().map(|_| self.now).or_else(|| self.ends_at())
    }

    fn expire(&mut self, now: Instant) -> Vec<Change> {
        let changes = self.expire_until(now);
        self.collect_excess_tombstones();
        changes
    }
}
