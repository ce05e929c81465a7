//! Unconfirmed writes: writes that are stored here but are temporarily excluded from the causal context.
//!
//! To its peers, the store appears to be missing such a write, so the next anti-entropy repair makes a peer
//! send its own copy. The store then compares the two copies. There are two independent uses:
//!
//! - **Expiry times.** A value with a TTL is saved with a wall-clock expiry time, and the wall clock may be
//!   wrong at startup. The value is unconfirmed until a peer reports its remaining TTL, and does not expire
//!   before then.
//! - **Local sequence numbers.** A virtual machine that is restored from a snapshot resumes with an old
//!   sequence counter, and may reuse numbers under which its peers have already seen different writes. The
//!   only symptom of a restore is that all of the node's links break. When that happens, all local writes
//!   since the last contact with a peer become unconfirmed.
//!
//! In both cases the store waits for at most [`DOUBTED_MAX`], and then falls back to its own data. Only the
//! store's sync requests and its hash exclude unconfirmed writes. Reads, saved records and responses to peers
//! include them.
//!
//! # Example
//!
//! 1. A node with the writer ID `a` has made writes 1 to 5 and has since received a message from a peer. A
//!    snapshot of its machine is taken.
//! 2. The node replicates write 6 (`x = 1`). The machine is then restored from the snapshot, and makes a
//!    different write 6 (`y = 2`).
//! 3. The node's links break and it reconnects. Write 6 is now unconfirmed, so the sync request covers only
//!    `a:1..=5`.
//! 4. The peer responds with its write 6, which does not match the local write 6. The store switches to a new
//!    writer ID `a'`, reissues `y = 2` as write 1 of `a'`, and accepts `x = 1` as write 6 of `a`. Both values
//!    survive.
//!
//! After an ordinary partition, the peer either has not seen write 6 or responds with an identical write. The
//! store then adds 6 back to its causal context and keeps the writer ID `a`.

use super::Store;
use super::context::Seen;
use super::delta::Question;
use super::entry_key::Place;
use super::repair::by_writer;
use super::runs::Runs;
use super::sync_request::FIRST;
use super::write::{Content, Dot, WireWrite, Write};
use crate::hash::chain;
use crate::state::Change;
use crate::time::{Duration, Instant};
use alloc::borrow::Cow;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;

/// Maximum time for which a store waits for a peer to confirm its recent writes, or the expiry times that it
/// loaded from disk. After that, the store trusts its own data. A node normally reaches its cluster well
/// within this time.
#[doc(alias = "confirmation timeout")]
pub const DOUBTED_MAX: Duration = Duration::from_secs(10);

/// Maximum number of local writes since the last contact with a peer for which a fingerprint is kept. The
/// fingerprints detect reused sequence numbers after a snapshot restore.
///
/// The limit should exceed the number of writes in one second. Within that time, the node has normally either
/// received a message or lost its links.
const FINGERPRINTS_MAX: usize = 4_096;

/// Tracks the writes that a peer must confirm before they rejoin the causal context, and the recent local
/// writes that would need confirmation if all links broke.
#[derive(Debug, Clone, Default)]
pub(super) struct Unconfirmed {
    /// The local index of the writer ID under which this store has written since its last contact with a
    /// peer. Those writes have the sequence numbers `first..=last`.
    writer: u32,
    first: u32,
    last: u32,
    /// The entry key and fingerprint of each local write since the last contact with a peer. The first item
    /// belongs to the sequence number `fingerprints_from`.
    fingerprints: Vec<LocalWrite>,
    fingerprints_from: u32,
    /// The time until which the store waits for a peer to confirm that the recent local writes did not reuse
    /// sequence numbers. `None` if the store is not waiting.
    own_until: Option<Instant>,
    /// The wall-clock expiry time of each value that was loaded from disk and whose remaining TTL no peer has
    /// reported yet, by write ID.
    wall_clock_expiries: BTreeMap<Dot, Instant>,
    /// The time until which the store waits for a peer to confirm the expiry times that were loaded from
    /// disk. `None` if the store is not waiting.
    expiries_until: Option<Instant>,
    /// IDs of writes that were removed from the store while their expiry time was unconfirmed. They are still
    /// excluded from the causal context, until `mark_removed_as_seen` adds them back.
    passed: Vec<Dot>,
    /// The number of writes seen, including unconfirmed writes. It is reported as `Version::writes`, which
    /// must not decrease when writes are temporarily removed from the causal context.
    writes_seen: u64,
}

/// Distinguishes a local write from another write with the same sequence number.
#[derive(Debug, Clone)]
struct LocalWrite {
    place: Place,
    fingerprint: u64,
}

/// Returns a hash that distinguishes two different writes that have the same write ID and entry key.
fn fingerprint(write: &WireWrite) -> u64 {
    let total = if let Content::Total { start, total } = write.content {
        chain(start.into(), total.cast_unsigned())
    } else {
        0
    };
    chain(write.stamp.0, total)
}

impl Unconfirmed {
    /// Returns `true` if the store is waiting for a peer to confirm local writes or expiry times, even if no
    /// write is affected yet.
    pub(super) fn is_open(&self) -> bool {
        self.own_until.is_some() || self.expiries_until.is_some()
    }

    /// Treats all earlier local writes as confirmed, and starts tracking new local writes from sequence
    /// number `next`.
    pub(super) fn begin(&mut self, writer: u32, next: u32) {
        self.writer = writer;
        self.first = next;
        self.fingerprints_from = next;
        self.last = next - 1;
        self.own_until = None;
        self.fingerprints.clear();
    }

    /// Records a value whose expiry is known only as the wall-clock time `unix`.
    pub(super) fn note_expiry(&mut self, dot: Dot, unix: Instant) {
        self.wall_clock_expiries.insert(dot, unix);
    }

    /// Returns the wall-clock expiry time of a value, if no peer has reported its remaining TTL.
    pub(super) fn expiry_by_clock(&self, dot: Dot) -> Option<Instant> {
        self.wall_clock_expiries.get(&dot).copied()
    }

    /// Stops tracking the expiry of a value that was removed from the store.
    pub(super) fn forget(&mut self, dot: Dot) {
        if !self.wall_clock_expiries.is_empty()
            && self.wall_clock_expiries.remove(&dot).is_some()
            && self.expiries_until.is_some()
        {
            self.passed.push(dot);
        }
    }

    fn is_own(&self, dot: Dot) -> bool {
        dot.writer == self.writer && (self.first..=self.last).contains(&dot.sequence)
    }

    /// Returns `true` if any local write or expiry time is unconfirmed.
    pub(super) fn has_any(&self) -> bool {
        self.has_own() || self.expiries_until.is_some()
    }

    /// Returns `true` if the store is waiting for peers to confirm expiry times.
    pub(super) fn is_expiry_open(&self) -> bool {
        self.expiries_until.is_some()
    }

    /// Returns `true` if the store is waiting for a peer to confirm that new local writes do not reuse
    /// sequence numbers, as they could after a snapshot restore.
    pub(super) fn is_own_open(&self) -> bool {
        self.own_until.is_some()
    }

    fn has_own(&self) -> bool {
        self.own_until.is_some() && self.first <= self.last
    }

    /// Returns `true` if the write `dot` is waiting for confirmation by a peer, and so is excluded from the
    /// causal context.
    pub(super) fn contains(&self, dot: Dot) -> bool {
        (self.own_until.is_some() && self.is_own(dot))
            || (self.expiries_until.is_some() && self.wall_clock_expiries.contains_key(&dot))
    }

    /// Returns `true` if any write of the writer with this local index is waiting for confirmation.
    pub(super) fn affects_writer(&self, writer: u32) -> bool {
        let dots = Dot { writer, sequence: 0 }..=Dot { writer, sequence: u32::MAX };
        (self.has_own() && self.writer == writer)
            || (self.expiries_until.is_some() && self.wall_clock_expiries.range(dots).next().is_some())
    }

    /// Returns the next time at which the store stops waiting for a peer to confirm writes or expiry times.
    pub(super) fn deadline(&self) -> Option<Instant> {
        let own_until = if self.has_own() { self.own_until } else { None };
        self.expiries_until.into_iter().chain(own_until).min()
    }
}

impl Store {
    /// Defers the expiry of values loaded from disk until a peer reports their remaining TTL, for at most
    /// [`DOUBTED_MAX`]. This protects them from a wall clock that is wrong at startup.
    ///
    /// Call it after [`load`](Self::load) if the node has peers to contact.
    #[doc(alias = "defer expiry")]
    pub fn doubt_ends(&mut self, now: Instant) {
        self.advance_time(now);
        if self.unconfirmed.wall_clock_expiries.is_empty() {
            return;
        }
        self.begin_confirmation();
        self.unconfirmed.expiries_until = Some(self.now + DOUBTED_MAX);
        self.forget_expiries();
        self.recompute_expiries();
    }

    /// Records contact with a peer. `anew` means that all earlier links have broken since the previous
    /// contact. That is the only symptom of a machine being restored from a snapshot, so the local writes
    /// since the previous contact must then be confirmed by a peer.
    ///
    /// Returns `true` if this call made local writes unconfirmed.
    pub(super) fn on_peer_contact(&mut self, anew: bool, now: Instant) -> bool {
        if !anew {
            if self.unconfirmed.own_until.is_none() && self.unconfirmed.first <= self.sequence {
                self.unconfirmed.begin(self.own, self.sequence + 1);
            }
            return false;
        }
        self.advance_time(now);
        self.settle_due(&mut Vec::new());
        if self.unconfirmed.own_until.is_some() {
            // The store is already waiting for confirmation. Keep the existing deadline if the links break
            // again.
            return false;
        }
        self.unconfirmed.own_until = Some(self.now + DOUBTED_MAX);
        if self.unconfirmed.has_own() {
            self.begin_confirmation();
            self.forget_seen(
                self.unconfirmed.writer,
                &Runs::from_iter([(self.unconfirmed.first, self.unconfirmed.last)]),
            );
        }
        self.unconfirmed.has_own()
    }

    /// Discards outstanding sync requests and restarts anti-entropy repair from the first key.
    ///
    /// Call this before removing unconfirmed writes from the causal context. The outstanding requests
    /// reported those writes as seen, so their responses would not contain the copies needed for
    /// confirmation.
    fn begin_confirmation(&mut self) {
        self.sent_requests.forget();
        self.repair.cursor = Default::default();
        self.repair.restores_lost_values = false;
    }

    /// Removes the sequence numbers in `runs` from the causal context of `writer`. The total number of writes
    /// seen is remembered first, so that `Version::writes` does not decrease.
    fn forget_seen(&mut self, writer: u32, runs: &Runs) {
        self.unconfirmed.writes_seen = self.version_writes();
        self.context.record(writer, self.now, |seen| seen.remove(runs));
    }

    /// Returns the number of writes seen, including unconfirmed ones.
    pub(super) fn version_writes(&self) -> u64 {
        let seen = self.context.count();
        if self.unconfirmed.is_open() { seen.max(self.unconfirmed.writes_seen) } else { seen }
    }

    /// Returns the hash of the causal context. While local writes are unconfirmed, the hash is altered so
    /// that it differs from every peer's hash. The mismatch makes peers exchange sync requests with this
    /// node, which confirms the writes.
    pub(super) fn seen_hash(&self) -> u64 {
        let hash = self.context.hash();
        let own = self.unconfirmed.has_own();
        if own { chain(hash, self.unconfirmed.last.into()) } else { hash }
    }

    /// Returns the sequence numbers seen from writer `id`, including those of unconfirmed writes.
    pub(super) fn seen_of(&self, id: u32) -> Cow<'_, Seen> {
        let seen = &self.context.get(id).seen;
        let unconfirmed = &self.unconfirmed;
        let dot = |sequence| Dot { writer: id, sequence };
        let mut intervals = Vec::new();
        if unconfirmed.expiries_until.is_some() {
            for (dot, _) in unconfirmed.wall_clock_expiries.range(dot(0)..=dot(u32::MAX)) {
                intervals.push((dot.sequence, dot.sequence));
            }
        }
        if unconfirmed.has_own() && unconfirmed.writer == id {
            intervals.push((unconfirmed.first, unconfirmed.last));
        }
        let runs = Runs::from_iter(intervals);
        if runs.is_empty() {
            return Cow::Borrowed(seen);
        }
        let mut seen = seen.clone();
        seen.add(&runs);
        Cow::Owned(seen)
    }

    /// Records a local write and adds it to the causal context. If the store is waiting for a peer to confirm
    /// its sequence numbers, the write stays unconfirmed instead.
    pub(super) fn note_own(&mut self, place: &Place, write: &WireWrite) {
        if self.unconfirmed.own_until.is_some_and(|until| until <= self.now) && !self.unconfirmed.has_own() {
            self.unconfirmed.begin(self.own, self.sequence);
        }
        let dot = write.dot;
        let had = self.version_writes();
        let unconfirmed = &mut self.unconfirmed;
        if dot.writer == unconfirmed.writer {
            unconfirmed.last = dot.sequence;
            if unconfirmed.fingerprints.len() < FINGERPRINTS_MAX {
                unconfirmed
                    .fingerprints
                    .push(LocalWrite { place: place.clone(), fingerprint: fingerprint(write) });
            }
            if unconfirmed.own_until.is_some() {
                unconfirmed.writes_seen = had + 1;
                self.unsaved.note_writer(dot.writer);
                return;
            }
        }
        self.mark_seen(dot);
    }

    /// Replaces unconfirmed expiry times in the entry at `place` with the remaining TTLs that a peer has sent
    /// for the same writes in `received`.
    pub(super) fn confirm_expiries(
        &mut self,
        place: &Place,
        received: &[WireWrite],
        changes: &mut Vec<Change>,
    ) {
        for sent in received {
            let is_here = self.entries.place_of(sent.dot) == Some(place);
            if self.unconfirmed.expiries_until.is_none()
                || !is_here
                || !self.unconfirmed.wall_clock_expiries.contains_key(&sent.dot)
            {
                continue;
            }
            match sent.left {
                _ if sent.content.is_delete() => {
                    // The value has already expired on the peer. Remove the local copy, so that the peer's
                    // tombstone, which has the same write ID, can be stored.
                    changes.extend(self.change_entry(place, &[sent.dot], Vec::new()));
                }
                Some(left) => {
                    self.unconfirmed.wall_clock_expiries.remove(&sent.dot);
                    self.set_expiry(sent.dot, self.now + left);
                    // The expiry time is confirmed, so add the write back to the causal context now. Do not
                    // wait for the other writes of the same writer.
                    self.mark_seen(sent.dot);
                    self.unsaved.note_place(place);
                }
                None => {}
            }
        }
    }

    /// Compares received writes with the unconfirmed local writes that have the same write IDs.
    ///
    /// A mismatch means that this node used the sequence number for another write before it was restored from
    /// a snapshot. All local writes from the first mismatch onwards are then reissued under a new writer ID.
    /// Local writes up to the last match are confirmed, unless a mismatch precedes that match.
    pub(super) fn compare_own<'a>(
        &mut self,
        received: impl Iterator<Item = (&'a Place, &'a WireWrite)>,
        changes: &mut Vec<Change>,
    ) {
        if !self.unconfirmed.has_own() {
            return;
        }
        let mut same = None;
        let mut other = None::<u32>;
        for (place, sent) in received.filter(|(_, sent)| self.unconfirmed.is_own(sent.dot)) {
            let number = sent.dot.sequence;
            match self.unconfirmed.fingerprints.get((number - self.unconfirmed.fingerprints_from) as usize) {
                Some(ours) if ours.place == *place && ours.fingerprint == fingerprint(sent) => {
                    same = same.max(Some(number))
                }
                Some(_) => other = Some(other.map_or(number, |other| other.min(number))),
                None => {}
            }
        }
        if let Some(same) = same.filter(|same| other.is_none_or(|other| *same < other)) {
            self.confirm_own_up_to(same);
        }
        if let Some(other) = other {
            self.reissue(other, changes);
        }
    }

    /// Confirms the local writes with sequence numbers up to and including `upto`, and adds them back to the
    /// causal context.
    fn confirm_own_up_to(&mut self, upto: u32) {
        let Unconfirmed { writer, first, .. } = self.unconfirmed;
        self.unconfirmed.first = upto + 1;
        self.record(writer, |seen| seen.add(&Runs::from_iter([(first, upto)])));
    }

    /// Gives the stored local writes with sequence numbers `from` and higher new IDs, under a new writer ID.
    /// This is needed when another instance of this node, such as the one before a snapshot restore, has used
    /// the same sequence numbers.
    fn reissue(&mut self, from: u32, changes: &mut Vec<Change>) {
        let Unconfirmed { writer, last, .. } = self.unconfirmed;
        if self.own == writer {
            self.renew_writer();
        }
        let dots = Dot { writer, sequence: from }..=Dot { writer, sequence: last };
        let standing: Vec<Dot> = self.entries.places_of(dots).map(|(dot, _)| dot).collect();
        for old in standing {
            let Some((place, write)) = self.find(old) else { continue };
            self.renew_writer_if_exhausted();
            self.sequence += 1;
            let dot = Dot { writer: self.own, sequence: self.sequence };
            changes.extend(self.change_entry(&place, &[old], Vec::from([Write { dot, ..write }])));
            self.mark_seen(dot);
        }
        self.unconfirmed.last = from - 1;
    }

    /// Confirms the local writes if the peer's sync request shows that it has seen none of their sequence
    /// numbers, which means that the numbers were not reused. `theirs` is `None` if the peer reported no
    /// difference.
    pub(super) fn confirm_own(&mut self, theirs: Option<&Question>) {
        // While local writes are unconfirmed, `seen_hash` differs from every peer's hash. A report of no
        // difference (`None`) then cannot come from a real comparison, and only shows that the peer is alive.
        if self.unconfirmed.own_until.is_none() || (theirs.is_none() && self.unconfirmed.has_own()) {
            return;
        }
        if let Some(question) = theirs {
            let theirs = self.requester_context(question);
            let has_seen = |seen: &&Seen| seen.last() >= self.unconfirmed.first;
            let has_seen = theirs.seen.get(&self.unconfirmed.writer).is_some_and(has_seen);
            if theirs.has_unexplained_difference || *question.start > *FIRST || has_seen {
                return;
            }
        }
        self.settle_own(&mut Vec::new());
    }

    /// Stops waiting for peers to confirm the local writes, and decides on those that are still unconfirmed.
    ///
    /// If repair has marked the ID of such a write as seen without delivering a matching write, another
    /// instance of this node has used that sequence number. Writes from that number onwards are reissued
    /// under a new writer ID, and the earlier writes are confirmed.
    fn settle_own(&mut self, changes: &mut Vec<Change>) {
        let Unconfirmed { writer, first, last, .. } = self.unconfirmed;
        if self.unconfirmed.has_own() {
            if self.context.get(writer).seen.last() >= first {
                let dots = Dot { writer, sequence: first }..=Dot { writer, sequence: last };
                let other =
                    self.entries.places_of(dots).find(|(dot, place)| self.context.contains(*dot, place));
                if let Some(other) = other.map(|(dot, _)| dot.sequence) {
                    self.reissue(other, changes);
                }
            }
            if self.unconfirmed.has_own() {
                let runs = Runs::from_iter([(first, self.unconfirmed.last)]);
                self.record(writer, |seen| seen.add(&runs));
            }
        }
        self.unconfirmed.begin(self.own, self.sequence + 1);
    }

    /// Stops waiting for peers to confirm the expiry times that were loaded from disk. Values that no peer
    /// has confirmed expire by the local wall clock.
    fn settle_expiries(&mut self) {
        if self.unconfirmed.expiries_until.take().is_some() {
            for (id, runs) in by_writer(self.unconfirmed.wall_clock_expiries.keys().copied().collect()) {
                self.record(id, |seen| seen.add(&runs));
            }
            self.recompute_expiries();
        }
    }

    /// Updates the unconfirmed writes after a repair batch has been merged. After the last batch of a repair
    /// (`is_last`), the store stops waiting for confirmation.
    ///
    /// If `doubts_ends` is set, the sender's own expiry times are unconfirmed, so its batch does not confirm
    /// any local expiry time.
    pub(super) fn settle_after_batch(&mut self, doubts_ends: bool, is_last: bool, changes: &mut Vec<Change>) {
        if is_last && self.unconfirmed.own_until.is_some() {
            self.settle_own(changes);
        }
        if doubts_ends {
            self.forget_expiries();
        } else if is_last {
            self.settle_expiries();
        }
    }

    /// Removes the writes whose expiry times are unconfirmed from the causal context, so that peers send them
    /// again with their remaining TTLs.
    fn forget_expiries(&mut self) {
        if self.unconfirmed.expiries_until.is_some() {
            for (id, runs) in by_writer(self.unconfirmed.wall_clock_expiries.keys().copied().collect()) {
                self.forget_seen(id, &runs);
            }
        }
    }

    /// Stops waiting for peers to confirm local writes or expiry times, if the respective deadline has
    /// passed.
    pub(super) fn settle_due(&mut self, changes: &mut Vec<Change>) {
        let is_due = |until: Option<Instant>| until.is_some_and(|until| until <= self.now);
        let own = is_due(self.unconfirmed.own_until);
        let ends = is_due(self.unconfirmed.expiries_until);
        if own {
            self.settle_own(changes);
        }
        if ends {
            self.settle_expiries();
        }
    }

    /// Marks writes as seen again if they were removed from the store while their expiry time was
    /// unconfirmed. They no longer need confirmation.
    pub(super) fn mark_removed_as_seen(&mut self) {
        if !self.unconfirmed.passed.is_empty() {
            for (id, runs) in by_writer(core::mem::take(&mut self.unconfirmed.passed)) {
                self.record(id, |seen| seen.add(&runs));
            }
        }
    }

    /// Recomputes the monotonic expiry time of each value that was loaded with a wall-clock expiry time,
    /// using the current clock offset. While the store is waiting for peers to confirm these times, no such
    /// value expires.
    pub(super) fn recompute_expiries(&mut self) {
        let earliest = self.unconfirmed.expiries_until.unwrap_or(self.now);
        let ends: Vec<(Dot, Instant)> =
            self.unconfirmed.wall_clock_expiries.iter().map(|(dot, end)| (*dot, *end)).collect();
        for (dot, unix) in ends {
            let end = unix.as_micros().saturating_add_signed(self.unix_ahead.saturating_neg());
            self.set_expiry(dot, Instant::from_micros(end).max(earliest));
        }
    }

    /// Changes the expiry time of a value.
    fn set_expiry(&mut self, dot: Dot, ends: Instant) {
        if let Some(before) = self.entries.set_expiry(dot, ends).filter(|before| *before != ends) {
            self.expiring.remove(&(before, dot));
            self.expiring.insert((ends, dot));
        }
    }
}
