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
//! include them. An expiry time that no peer has confirmed remains an estimate; see `estimates`.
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
use super::context::SeenSequences;
use super::delta::SyncRequest;
use super::entry_key::EntryKey;
use super::repair::group_by_writer;
use super::runs::SequenceSet;
use super::sync_request::FIRST;
use super::write::{Confidence, Content, Dot, WireWrite, Write};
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
pub(super) struct UnconfirmedWrites {
    /// The local index of the writer ID under which this store has written since its last contact with a
    /// peer. Those writes have the sequence numbers `first_own_sequence..=last_own_sequence`.
    own_writer_index: u32,
    first_own_sequence: u32,
    last_own_sequence: u32,
    /// The entry key and fingerprint of each local write since the last contact with a peer. The first item
    /// belongs to the sequence number `first_fingerprint_sequence`.
    fingerprints: Vec<LocalWrite>,
    first_fingerprint_sequence: u32,
    /// The time until which the store waits for a peer to confirm that the recent local writes did not reuse
    /// sequence numbers. `None` if the store is not waiting.
    own_confirmation_deadline: Option<Instant>,
    /// The wall-clock expiry time of each value that was loaded from disk and whose remaining TTL no peer has
    /// reported yet, by write ID.
    wall_clock_expiries: BTreeMap<Dot, Instant>,
    /// The time until which the store waits for a peer to confirm the expiry times that were loaded from
    /// disk. `None` if the store is not waiting.
    expiry_confirmation_deadline: Option<Instant>,
    /// IDs of writes that were removed from the store while their expiry time was unconfirmed. They are still
    /// excluded from the causal context, until `mark_removed_unconfirmed_as_seen` adds them back.
    removed_while_unconfirmed: Vec<Dot>,
    /// The number of writes seen, including unconfirmed writes. It is reported as `Version::writes`, which
    /// must not decrease when writes are temporarily removed from the causal context.
    seen_write_count_floor: u64,
}

/// Distinguishes a local write from another write with the same sequence number.
#[derive(Debug, Clone)]
struct LocalWrite {
    entry_key: EntryKey,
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

impl UnconfirmedWrites {
    /// Returns `true` if the store is waiting for a peer to confirm local writes or expiry times, even if no
    /// write is affected yet.
    pub(super) fn awaits_confirmation(&self) -> bool {
        self.own_confirmation_deadline.is_some() || self.expiry_confirmation_deadline.is_some()
    }

    /// Treats all earlier local writes as confirmed, and starts tracking new local writes from sequence
    /// number `next`.
    pub(super) fn restart_tracking_own_writes(&mut self, writer: u32, next: u32) {
        self.own_writer_index = writer;
        self.first_own_sequence = next;
        self.first_fingerprint_sequence = next;
        self.last_own_sequence = next - 1;
        self.own_confirmation_deadline = None;
        self.fingerprints.clear();
    }

    /// Records a value whose expiry is known only as the wall-clock time `unix`.
    pub(super) fn record_wall_clock_expiry(&mut self, dot: Dot, unix: Instant) {
        self.wall_clock_expiries.insert(dot, unix);
    }

    /// Returns the wall-clock expiry time of a value, if no peer has reported its remaining TTL.
    pub(super) fn wall_clock_expiry(&self, dot: Dot) -> Option<Instant> {
        self.wall_clock_expiries.get(&dot).copied()
    }

    /// Stops tracking the expiry of a value that was removed from the store.
    pub(super) fn on_write_removed(&mut self, dot: Dot) {
        if !self.wall_clock_expiries.is_empty()
            && self.wall_clock_expiries.remove(&dot).is_some()
            && self.expiry_confirmation_deadline.is_some()
        {
            self.removed_while_unconfirmed.push(dot);
        }
    }

    /// Returns `true` if the current merge has removed a value whose expiry time was unconfirmed.
    pub(super) fn was_just_removed(&self, dot: Dot) -> bool {
        self.removed_while_unconfirmed.iter().rev().any(|removed| *removed == dot)
    }

    fn contains_own_write(&self, dot: Dot) -> bool {
        dot.writer == self.own_writer_index
            && (self.first_own_sequence..=self.last_own_sequence).contains(&dot.sequence)
    }

    /// Returns `true` if any local write or expiry time is unconfirmed.
    pub(super) fn has_any(&self) -> bool {
        self.has_own_writes() || self.expiry_confirmation_deadline.is_some()
    }

    /// Returns `true` if the store is waiting for peers to confirm expiry times.
    pub(super) fn awaits_expiry_confirmation(&self) -> bool {
        self.expiry_confirmation_deadline.is_some()
    }

    /// Returns `true` if the store is waiting for a peer to confirm that new local writes do not reuse
    /// sequence numbers, as they could after a snapshot restore.
    pub(super) fn awaits_own_write_confirmation(&self) -> bool {
        self.own_confirmation_deadline.is_some()
    }

    fn has_own_writes(&self) -> bool {
        self.own_confirmation_deadline.is_some() && self.first_own_sequence <= self.last_own_sequence
    }

    /// Returns `true` if the write `dot` is waiting for confirmation by a peer, and so is excluded from the
    /// causal context.
    pub(super) fn contains(&self, dot: Dot) -> bool {
        (self.own_confirmation_deadline.is_some() && self.contains_own_write(dot))
            || (self.expiry_confirmation_deadline.is_some() && self.wall_clock_expiries.contains_key(&dot))
    }

    /// Returns `true` if any write of the writer with this local index is waiting for confirmation.
    pub(super) fn affects_writer(&self, writer: u32) -> bool {
        let dots = Dot { writer, sequence: 0 }..=Dot { writer, sequence: u32::MAX };
        (self.has_own_writes() && self.own_writer_index == writer)
            || (self.expiry_confirmation_deadline.is_some()
                && self.wall_clock_expiries.range(dots).next().is_some())
    }

    /// Returns the next time at which the store stops waiting for a peer to confirm writes or expiry times.
    pub(super) fn deadline(&self) -> Option<Instant> {
        let own_until = if self.has_own_writes() { self.own_confirmation_deadline } else { None };
        self.expiry_confirmation_deadline.into_iter().chain(own_until).min()
    }
}

impl Store {
    /// Defers the expiry of values loaded from disk until a peer reports their remaining TTL, for at most
    /// ten seconds. This protects them from a wall clock that is wrong at startup.
    ///
    /// Call it after [`load`](Self::load) if the node has peers to contact.
    pub fn defer_expiry(&mut self, now: Instant) {
        self.advance_time(now);
        if !self.unconfirmed.wall_clock_expiries.is_empty() {
            self.restart_repair_for_confirmation();
            self.unconfirmed.expiry_confirmation_deadline = Some(self.now + DOUBTED_MAX);
            self.mark_unconfirmed_expiries_unseen();
        }
        self.recompute_expiries();
    }

    /// Records contact with a peer. `anew` means that all earlier links have broken since the previous
    /// contact. That is the only symptom of a machine being restored from a snapshot, so the local writes
    /// since the previous contact must then be confirmed by a peer.
    ///
    /// Returns `true` if this call made local writes unconfirmed.
    pub(super) fn on_peer_contact(&mut self, anew: bool, now: Instant) -> bool {
        if !anew {
            if self.unconfirmed.own_confirmation_deadline.is_none()
                && self.unconfirmed.first_own_sequence <= self.last_own_sequence
            {
                self.unconfirmed
                    .restart_tracking_own_writes(self.own_writer_index, self.last_own_sequence + 1);
            }
            return false;
        }
        self.advance_time(now);
        self.end_overdue_confirmations(&mut Vec::new());
        if self.unconfirmed.own_confirmation_deadline.is_some() {
            // The store is already waiting for confirmation. Keep the existing deadline if the links break
            // again.
            return false;
        }
        self.unconfirmed.own_confirmation_deadline = Some(self.now + DOUBTED_MAX);
        if self.unconfirmed.has_own_writes() {
            self.restart_repair_for_confirmation();
            self.mark_unseen(
                self.unconfirmed.own_writer_index,
                &SequenceSet::from_iter([(
                    self.unconfirmed.first_own_sequence,
                    self.unconfirmed.last_own_sequence,
                )]),
            );
        }
        self.unconfirmed.has_own_writes()
    }

    /// Discards outstanding sync requests and restarts anti-entropy repair from the first key.
    ///
    /// Call this before removing unconfirmed writes from the causal context. The outstanding requests
    /// reported those writes as seen, so their responses would not contain the copies needed for
    /// confirmation.
    fn restart_repair_for_confirmation(&mut self) {
        self.sent_requests.clear();
        self.repair.next_start_key = Default::default();
        self.repair.restores_lost_values = false;
    }

    /// Removes the sequence numbers in `runs` from the causal context of `writer`. The total number of writes
    /// seen is remembered first, so that `Version::writes` does not decrease.
    fn mark_unseen(&mut self, writer: u32, runs: &SequenceSet) {
        self.unconfirmed.seen_write_count_floor = self.seen_write_count();
        self.context.update_seen(writer, self.now, |seen| seen.remove(runs));
    }

    /// Returns the number of writes seen, including unconfirmed ones.
    pub(super) fn seen_write_count(&self) -> u64 {
        let seen = self.context.write_count();
        if self.unconfirmed.awaits_confirmation() {
            seen.max(self.unconfirmed.seen_write_count_floor)
        } else {
            seen
        }
    }

    /// Returns the hash of the causal context. While local writes are unconfirmed, the hash is altered so
    /// that it differs from every peer's hash. The mismatch makes peers exchange sync requests with this
    /// node, which confirms the writes.
    pub(super) fn causal_context_hash(&self) -> u64 {
        let hash = self.context.hash();
        let own = self.unconfirmed.has_own_writes();
        if own { chain(hash, self.unconfirmed.last_own_sequence.into()) } else { hash }
    }

    /// Returns the sequence numbers seen from writer `id`, including those of unconfirmed writes.
    pub(super) fn seen_including_unconfirmed(&self, id: u32) -> Cow<'_, SeenSequences> {
        let seen = &self.context.get(id).seen;
        let unconfirmed = &self.unconfirmed;
        let dot = |sequence| Dot { writer: id, sequence };
        let mut intervals = Vec::new();
        if unconfirmed.expiry_confirmation_deadline.is_some() {
            for (dot, _) in unconfirmed.wall_clock_expiries.range(dot(0)..=dot(u32::MAX)) {
                intervals.push((dot.sequence, dot.sequence));
            }
        }
        if unconfirmed.has_own_writes() && unconfirmed.own_writer_index == id {
            intervals.push((unconfirmed.first_own_sequence, unconfirmed.last_own_sequence));
        }
        let runs = SequenceSet::from_iter(intervals);
        if runs.is_empty() {
            return Cow::Borrowed(seen);
        }
        let mut seen = seen.clone();
        seen.add(&runs);
        Cow::Owned(seen)
    }

    /// Records a local write and adds it to the causal context. If the store is waiting for a peer to confirm
    /// its sequence numbers, the write stays unconfirmed instead.
    pub(super) fn record_own_write(&mut self, entry_key: &EntryKey, write: &WireWrite) {
        if self.unconfirmed.own_confirmation_deadline.is_some_and(|until| until <= self.now)
            && !self.unconfirmed.has_own_writes()
        {
            self.unconfirmed.restart_tracking_own_writes(self.own_writer_index, self.last_own_sequence);
        }
        let dot = write.dot;
        let had = self.seen_write_count();
        let unconfirmed = &mut self.unconfirmed;
        if dot.writer == unconfirmed.own_writer_index {
            unconfirmed.last_own_sequence = dot.sequence;
            if unconfirmed.fingerprints.len() < FINGERPRINTS_MAX {
                unconfirmed
                    .fingerprints
                    .push(LocalWrite { entry_key: entry_key.clone(), fingerprint: fingerprint(write) });
            }
            if unconfirmed.own_confirmation_deadline.is_some() {
                unconfirmed.seen_write_count_floor = had + 1;
                self.unsaved.note_writer_changed(dot.writer);
                return;
            }
        }
        self.mark_seen(dot);
    }

    /// Replaces unconfirmed expiry times in the entry at `entry_key` with the remaining TTLs that a peer has sent
    /// for the same writes in `received`.
    pub(super) fn confirm_expiries(
        &mut self,
        entry_key: &EntryKey,
        received: &[WireWrite],
        changes: &mut Vec<Change>,
    ) {
        for sent in received {
            let is_here = self.entries.entry_key_of(sent.dot) == Some(entry_key);
            if self.unconfirmed.expiry_confirmation_deadline.is_none()
                || !is_here
                || !self.unconfirmed.wall_clock_expiries.contains_key(&sent.dot)
            {
                continue;
            }
            match sent.remaining_ttl {
                _ if sent.content.is_delete() => {
                    // The value has already expired on the peer. Remove the local copy, so that the peer's
                    // tombstone, which has the same write ID, can be stored.
                    changes.extend(self.change_entry(entry_key, &[sent.dot], Vec::new()));
                }
                Some(left) => self.correct_expiry(entry_key, sent.dot, left, sent.confidence),
                None => {}
            }
        }
    }

    /// Makes a value expire after `ttl`, regardless of the local wall clock.
    pub(super) fn correct_expiry(
        &mut self,
        entry_key: &EntryKey,
        dot: Dot,
        ttl: Duration,
        confidence: Confidence,
    ) {
        let was_loaded = self.unconfirmed.wall_clock_expiries.remove(&dot).is_some();
        if was_loaded && self.unconfirmed.awaits_expiry_confirmation() {
            // Add the write back to the causal context now. Do not wait for the other writes of the same writer.
            self.mark_seen(dot);
        }
        self.set_expiry(dot, self.now + ttl);
        self.estimates.set(entry_key, dot, confidence);
        self.unsaved.note_entry_changed(entry_key);
    }

    /// Compares received writes with the unconfirmed local writes that have the same write IDs.
    ///
    /// A mismatch means that this node used the sequence number for another write before it was restored from
    /// a snapshot. All local writes from the first mismatch onwards are then reissued under a new writer ID.
    /// Local writes up to the last match are confirmed, unless a mismatch precedes that match.
    pub(super) fn detect_reused_sequences<'a>(
        &mut self,
        received: impl Iterator<Item = (&'a EntryKey, &'a WireWrite)>,
        changes: &mut Vec<Change>,
    ) {
        if !self.unconfirmed.has_own_writes() {
            return;
        }
        let mut same = None;
        let mut other = None::<u32>;
        for (entry_key, sent) in received.filter(|(_, sent)| self.unconfirmed.contains_own_write(sent.dot)) {
            let number = sent.dot.sequence;
            match self
                .unconfirmed
                .fingerprints
                .get((number - self.unconfirmed.first_fingerprint_sequence) as usize)
            {
                Some(ours) if ours.entry_key == *entry_key && ours.fingerprint == fingerprint(sent) => {
                    same = same.max(Some(number))
                }
                Some(_) => other = Some(other.map_or(number, |other| other.min(number))),
                None => {}
            }
        }
        if let Some(same) = same.filter(|same| other.is_none_or(|other| *same < other)) {
            self.confirm_own_writes_up_to(same);
        }
        if let Some(other) = other {
            self.reissue_writes_under_new_writer(other, changes);
        }
    }

    /// Confirms the local writes with sequence numbers up to and including `upto`, and adds them back to the
    /// causal context.
    fn confirm_own_writes_up_to(&mut self, upto: u32) {
        let UnconfirmedWrites { own_writer_index, first_own_sequence, .. } = self.unconfirmed;
        self.unconfirmed.first_own_sequence = upto + 1;
        self.update_seen(own_writer_index, |seen| {
            seen.add(&SequenceSet::from_iter([(first_own_sequence, upto)]))
        });
    }

    /// Gives the stored local writes with sequence numbers `from` and higher new IDs, under a new writer ID.
    /// This is needed when another instance of this node, such as the one before a snapshot restore, has used
    /// the same sequence numbers.
    fn reissue_writes_under_new_writer(&mut self, from: u32, changes: &mut Vec<Change>) {
        let UnconfirmedWrites { own_writer_index, last_own_sequence, .. } = self.unconfirmed;
        if self.own_writer_index == own_writer_index {
            self.renew_writer();
        }
        let dots = Dot { writer: own_writer_index, sequence: from }..=Dot {
            writer: own_writer_index,
            sequence: last_own_sequence,
        };
        let standing: Vec<Dot> = self.entries.entry_keys_of(dots).map(|(dot, _)| dot).collect();
        for old in standing {
            let Some((entry_key, write)) = self.find_write(old) else { continue };
            self.renew_writer_if_exhausted();
            self.last_own_sequence += 1;
            let dot = Dot { writer: self.own_writer_index, sequence: self.last_own_sequence };
            changes.extend(self.change_entry(&entry_key, &[old], Vec::from([Write { dot, ..write }])));
            self.mark_seen(dot);
        }
        self.unconfirmed.last_own_sequence = from - 1;
    }

    /// Confirms the local writes if the peer's sync request shows that it has seen none of their sequence
    /// numbers, which means that the numbers were not reused. `theirs` is `None` if the peer reported no
    /// difference.
    pub(super) fn confirm_own_writes_if_not_reused(&mut self, theirs: Option<&SyncRequest>) {
        // While local writes are unconfirmed, `causal_context_hash` differs from every peer's hash. A report
        // of no difference (`None`) then cannot come from a real comparison, and only shows that the peer is
        // alive.
        if self.unconfirmed.own_confirmation_deadline.is_none()
            || (theirs.is_none() && self.unconfirmed.has_own_writes())
        {
            return;
        }
        if let Some(request) = theirs {
            let theirs = self.requester_context(request);
            let has_seen =
                |seen: &&SeenSequences| seen.highest_sequence() >= self.unconfirmed.first_own_sequence;
            let has_seen =
                theirs.seen_by_writer.get(&self.unconfirmed.own_writer_index).is_some_and(has_seen);
            if theirs.has_unexplained_difference || *request.start_key > *FIRST || has_seen {
                return;
            }
        }
        self.end_own_write_confirmation(&mut Vec::new());
    }

    /// Stops waiting for peers to confirm the local writes, and decides on those that are still unconfirmed.
    ///
    /// If repair has marked the ID of such a write as seen without delivering a matching write, another
    /// instance of this node has used that sequence number. Writes from that number onwards are reissued
    /// under a new writer ID, and the earlier writes are confirmed.
    fn end_own_write_confirmation(&mut self, changes: &mut Vec<Change>) {
        let UnconfirmedWrites { own_writer_index, first_own_sequence, last_own_sequence, .. } =
            self.unconfirmed;
        if self.unconfirmed.has_own_writes() {
            if self.context.get(own_writer_index).seen.highest_sequence() >= first_own_sequence {
                let dots = Dot { writer: own_writer_index, sequence: first_own_sequence }..=Dot {
                    writer: own_writer_index,
                    sequence: last_own_sequence,
                };
                let other = self
                    .entries
                    .entry_keys_of(dots)
                    .find(|(dot, entry_key)| self.context.contains(*dot, entry_key));
                if let Some(other) = other.map(|(dot, _)| dot.sequence) {
                    self.reissue_writes_under_new_writer(other, changes);
                }
            }
            if self.unconfirmed.has_own_writes() {
                let runs = SequenceSet::from_iter([(first_own_sequence, self.unconfirmed.last_own_sequence)]);
                self.update_seen(own_writer_index, |seen| seen.add(&runs));
            }
        }
        self.unconfirmed.restart_tracking_own_writes(self.own_writer_index, self.last_own_sequence + 1);
    }

    /// Stops waiting for peers to confirm the expiry times that were loaded from disk. Values that no peer
    /// has confirmed expire by the local wall clock.
    fn end_expiry_confirmation(&mut self) {
        if self.unconfirmed.expiry_confirmation_deadline.take().is_some() {
            for (id, runs) in group_by_writer(self.unconfirmed.wall_clock_expiries.keys().copied().collect())
            {
                self.update_seen(id, |seen| seen.add(&runs));
            }
            self.recompute_expiries();
        }
    }

    /// Updates the unconfirmed writes after a repair batch has been merged. After the last batch of a repair
    /// (`is_last`), the store stops waiting for confirmation.
    ///
    /// If `has_unconfirmed_expiries` is set, the sender's own expiry times are unconfirmed, so its batch does
    /// not confirm any local expiry time.
    pub(super) fn update_unconfirmed_after_batch(
        &mut self,
        has_unconfirmed_expiries: bool,
        is_last: bool,
        changes: &mut Vec<Change>,
    ) {
        if is_last && self.unconfirmed.own_confirmation_deadline.is_some() {
            self.end_own_write_confirmation(changes);
        }
        if has_unconfirmed_expiries {
            self.mark_unconfirmed_expiries_unseen();
        } else if is_last {
            self.end_expiry_confirmation();
        }
    }

    /// Removes the writes whose expiry times are unconfirmed from the causal context, so that peers send them
    /// again with their remaining TTLs.
    fn mark_unconfirmed_expiries_unseen(&mut self) {
        if self.unconfirmed.expiry_confirmation_deadline.is_some() {
            for (id, runs) in group_by_writer(self.unconfirmed.wall_clock_expiries.keys().copied().collect())
            {
                self.mark_unseen(id, &runs);
            }
        }
    }

    /// Stops waiting for peers to confirm local writes or expiry times, if the respective deadline has
    /// passed.
    pub(super) fn end_overdue_confirmations(&mut self, changes: &mut Vec<Change>) {
        let is_due = |until: Option<Instant>| until.is_some_and(|until| until <= self.now);
        let own = is_due(self.unconfirmed.own_confirmation_deadline);
        let ends = is_due(self.unconfirmed.expiry_confirmation_deadline);
        if own {
            self.end_own_write_confirmation(changes);
        }
        if ends {
            self.end_expiry_confirmation();
        }
    }

    /// Marks writes as seen again if they were removed from the store while their expiry time was
    /// unconfirmed. They no longer need confirmation.
    pub(super) fn mark_removed_unconfirmed_as_seen(&mut self) {
        if !self.unconfirmed.removed_while_unconfirmed.is_empty() {
            for (id, runs) in
                group_by_writer(core::mem::take(&mut self.unconfirmed.removed_while_unconfirmed))
            {
                self.update_seen(id, |seen| seen.add(&runs));
            }
        }
    }

    /// Recomputes the monotonic expiry time of each value that was loaded with a wall-clock expiry time,
    /// using the current clock offset. While the store is waiting for peers to confirm these times, no such
    /// value expires.
    pub(super) fn recompute_expiries(&mut self) {
        let earliest = self.unconfirmed.expiry_confirmation_deadline.unwrap_or(self.now);
        let ends: Vec<(Dot, Instant)> =
            self.unconfirmed.wall_clock_expiries.iter().map(|(dot, end)| (*dot, *end)).collect();
        for (dot, unix) in ends {
            let end = unix.as_micros().saturating_add_signed(self.wall_clock_offset_us.saturating_neg());
            self.set_expiry(dot, Instant::from_micros(end).max(earliest));
            self.assess_saved_expiry(dot, unix);
        }
        self.retain_overdue_estimates();
    }

    /// Changes the expiry time of a value.
    fn set_expiry(&mut self, dot: Dot, ends: Instant) {
        if let Some(before) = self.entries.set_expiry(dot, ends).filter(|before| *before != ends) {
            self.expiring_values.remove(&(before, dot));
            self.expiring_values.insert((ends, dot));
        }
    }
}
