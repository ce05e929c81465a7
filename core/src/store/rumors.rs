//! Creating and applying rumors, the messages that broadcast individual writes.
//!
//! Rumors can be lost, duplicated or reordered. A rumor that arrives before a write that it replaces is
//! buffered until that write has been seen. Anti-entropy repair delivers the writes whose rumors were lost.
//! (Demers et al., "Epidemic Algorithms for Replicated Database Maintenance", 1987, §1.4.)

use super::context::{SEEN_MAX, WRITERS_MAX};
use super::delta::{Delta, Rumor, WriterTable};
use super::entry_key::EntryKey;
use super::limits::Limits;
use super::write::{Content, Dot, NEVER, WireWrite, Write};
use super::{Merged, Store};
use crate::hash;
use crate::id::Writer;
use crate::ordered::Map;
use crate::state::{InvalidDelta, Part, WriteId};
use crate::time::{Duration, Instant};
use alloc::collections::VecDeque;
use alloc::string::ToString;
use alloc::sync::Arc;
use alloc::vec::Vec;
use hashbrown::HashTable;
use hashbrown::hash_table::Entry;

/// How long a rumor is remembered for deduplication. It should exceed the time that a broadcast takes to
/// reach every node.
const DEDUPLICATION_WINDOW: Duration = Duration::from_secs(10);

/// Maximum work spent on the rumors of one message, in units of a few nanoseconds, or about 0.1 s in total.
/// Further rumors are not applied, and anti-entropy repair delivers their writes later.
///
/// A rumor costs more while a repair has fragmented the causal context. This budget allows for a thousand
/// rumors in the middle of a repair of 60,000 batches.
const WORK_MAX: usize = 1 << 26;

/// The metadata of recent rumors, and the rumors that cannot be applied yet.
#[derive(Debug, Clone, Default)]
pub(super) struct Rumors {
    received: HashTable<ReceivedWrite>,
    /// The IDs of recently received writes with their arrival times, oldest first. Used to evict old items
    /// from `received`.
    eviction_order: VecDeque<(Instant, Dot)>,
    /// Rumors that arrived before a write that they supersede, by entry key. Each is stored with the time at
    /// which it was buffered.
    awaiting_predecessors: Map<EntryKey, Vec<(Instant, Rumor)>>,
    deferred_rumor_count: u32,
    /// The chain of all writes that superseded nothing.
    shared_empty_predecessors: Arc<Predecessors>,
    /// The work spent on the rumors of the current message; see `WORK_MAX`.
    work_spent_on_message: usize,
}

#[derive(Debug, Clone)]
struct ReceivedWrite {
    dot: Dot,
    /// Whether the write has arrived in a rumor. If `false`, only anti-entropy repair has delivered the
    /// write, so its rumor must still be forwarded when it arrives.
    has_arrived_in_rumor: bool,
    /// The earlier writes that this write superseded, if its rumor listed them in order.
    predecessors: Option<Arc<Predecessors>>,
}

/// The earlier writes that a write superseded, newest first. The fields are copied from its rumor; see
/// [`Rumor::is_history_unordered`].
#[derive(Debug, Default)]
struct Predecessors {
    superseded_skippable: Vec<Dot>,
    superseded_prerequisites: Vec<Dot>,
}

fn hash_of(dot: Dot) -> u64 {
    hash::chain(dot.writer.into(), dot.sequence.into())
}

impl Rumors {
    fn received_write(&self, dot: Dot) -> Option<&ReceivedWrite> {
        self.received.find(hash_of(dot), |write| write.dot == dot)
    }

    /// Records a write that arrived in a rumor or a repair batch, applies `update` to its record, and evicts old records.
    fn record_received(
        &mut self,
        dot: Dot,
        update: impl FnOnce(&mut ReceivedWrite),
        limits: &Limits,
        now: Instant,
    ) {
        let entry = self.received.entry(hash_of(dot), |write| write.dot == dot, |write| hash_of(write.dot));
        if let Entry::Vacant(_) = entry {
            self.eviction_order.push_back((now, dot));
        }
        update(
            entry.or_insert(ReceivedWrite { dot, has_arrived_in_rumor: false, predecessors: None }).get_mut(),
        );
        self.evict_old_records(limits, now);
    }

    fn evict_old_records(&mut self, limits: &Limits, now: Instant) {
        while let Some((at, oldest)) = self.eviction_order.front().copied()
            && (now.since(at) > DEDUPLICATION_WINDOW || self.eviction_order.len() > limits.heard as usize)
        {
            self.eviction_order.pop_front();
            if let Ok(entry) = self.received.find_entry(hash_of(oldest), |write| write.dot == oldest) {
                entry.remove();
            }
        }
        if self.received.len() < self.received.capacity() / 8 {
            self.received.shrink_to_fit(|write| hash_of(write.dot));
        }
    }

    pub(super) fn record_repaired_write(&mut self, dot: Dot, limits: &Limits, now: Instant) {
        if self.received_write(dot).is_none() {
            self.record_received(dot, |_| {}, limits, now);
        }
    }

    fn note_rumor(&mut self, rumor: &Rumor, limits: &Limits, now: Instant) {
        for dot in &rumor.superseded_skippable {
            self.record_received(*dot, |received| received.has_arrived_in_rumor = true, limits, now);
        }
        let before = if rumor.is_history_unordered {
            None
        } else if rumor.superseded_skippable.is_empty() && rumor.superseded_prerequisites.is_empty() {
            Some(self.shared_empty_predecessors.clone())
        } else {
            Some(Arc::new(Predecessors {
                superseded_skippable: rumor.superseded_skippable.clone(),
                superseded_prerequisites: rumor.superseded_prerequisites.clone(),
            }))
        };
        for write in &rumor.writes {
            let update = |received: &mut ReceivedWrite| {
                received.has_arrived_in_rumor = true;
                received.predecessors = before.clone();
            };
            self.record_received(write.dot, update, limits, now);
        }
    }

    /// Extends the rumor of a single write so that it also marks up to `Limits::told_again` earlier writes to
    /// the same entry as seen. A receiver buffers a rumor until it has seen the superseded write, so without
    /// this, one lost rumor would block all later rumors for a frequently written key.
    fn add_predecessors(&self, rumor: &mut Rumor, limits: &Limits) {
        let [last] = rumor.superseded_prerequisites[..] else { return };
        let Some(chain) = self.received_write(last).and_then(|received| received.predecessors.as_ref())
        else {
            return;
        };
        rumor.superseded_skippable =
            core::iter::once(last).chain(chain.superseded_skippable.iter().copied()).collect();
        rumor.superseded_prerequisites = chain.superseded_prerequisites.clone();
        let most = limits.told_again as usize;
        if let Some(next) = rumor.superseded_skippable.get(most).copied() {
            rumor.superseded_skippable.truncate(most);
            rumor.superseded_prerequisites = Vec::from([next]);
        }
    }

    fn defer_rumor(&mut self, rumor: Rumor, limits: &Limits, now: Instant) {
        if self.deferred_rumor_count < limits.waiting {
            self.deferred_rumor_count += 1;
            self.awaiting_predecessors.or_default(rumor.entry_key.clone()).push((now, rumor));
        }
    }

    fn take_deferred(&mut self, entry_key: &EntryKey, now: Instant) -> Vec<Rumor> {
        let mut waiting = self.awaiting_predecessors.remove(entry_key).unwrap_or_default();
        self.deferred_rumor_count -= waiting.len() as u32;
        waiting.iter_mut().for_each(|(since, rumor)| rumor.reduce_ttls(now.since(*since)));
        waiting.into_iter().map(|(_, rumor)| rumor).collect()
    }

    /// Returns the entry keys from `start` onwards that have buffered rumors.
    pub(super) fn deferred_entry_keys_from(&self, start: &str) -> Vec<EntryKey> {
        self.awaiting_predecessors.keys().filter(|entry_key| entry_key.as_str() >= start).cloned().collect()
    }
}

impl Store {
    /// Merges a delta from another node. Deltas may be delayed, reordered or duplicated.
    pub(super) fn merge_delta(
        &mut self,
        mut delta: Delta,
        only: Option<&Writer>,
        now: Instant,
    ) -> Result<Merged, InvalidDelta> {
        delta.check()?;
        self.advance_time(now);
        // If `only` is set, the sender may submit only its own writes, and must not add other writer IDs to
        // the causal context. References to unknown writers can safely be dropped, because this store has
        // none of their writes to supersede.
        let is_taken = |writer: &Writer| {
            only.is_none_or(|only| writer == only) || self.context.index_of(writer).is_some()
        };
        let taken: Vec<bool> = delta.writers.iter().map(is_taken).collect();
        if taken.contains(&false) {
            delta.retain_writers(|writer| taken.get(writer as usize) != Some(&false));
        }
        let context = &mut *self.context;
        // Dropped writers get the placeholder index `u32::MAX`. It is never used, because all references to
        // them were removed from the delta above.
        let id =
            |(writer, taken): (&Writer, bool)| if taken { context.intern_writer(writer) } else { u32::MAX };
        let ids: Vec<u32> = delta.writers.iter().zip(taken).map(id).collect();
        delta.remap_writer_indexes(&ids)?;
        let context = delta.repair_batch.iter().flat_map(|page| &page.sender_context);
        let mut pairs = context.map(|theirs| (&self.context.get(theirs.writer_index).seen, &theirs.seen));
        let runs = pairs.clone().map(|(ours, theirs)| ours.join_cost_bound(theirs)).sum::<u64>();
        // Reject a delta that would make the causal context exceed the decoder's size limits. Otherwise peers
        // could not decode this node's messages, and this node could not load its own data after a restart.
        if runs > SEEN_MAX
            || pairs.any(|(ours, theirs)| ours.key_range_count() + theirs.key_range_count() > WRITERS_MAX)
        {
            return Err(InvalidDelta("causal context is too fragmented"));
        }
        let only = only.map(|only| self.context.intern_writer(only));
        if let Some(only) = only {
            delta.restrict_to_writer(only);
        }
        let mut merged = Merged::default();
        let mut news = Vec::with_capacity(delta.rumors.len());
        self.rumors.work_spent_on_message = 0;
        for rumor in delta.rumors {
            if self.should_forward(&rumor) {
                news.push(rumor.clone());
            }
            self.rumors.note_rumor(&rumor, &self.limits, self.now);
            self.apply_rumor(rumor, &mut merged);
        }
        if let Some(page) = delta.repair_batch {
            self.merge_repair_batch(page, only, &mut merged, &mut news);
        }
        news.extend(self.acknowledge_subtotal_deletes(&mut merged));
        merged.news = self.pack_rumors(news);
        Ok(merged)
    }

    /// Returns `true` if the rumor should be forwarded, which is the case the first time that it arrives.
    ///
    /// A rumor is forwarded even if it cannot be applied yet. It is also forwarded if anti-entropy repair has
    /// just delivered the same write, because downstream nodes still need the rumor.
    fn should_forward(&self, rumor: &Rumor) -> bool {
        rumor.writes.iter().any(|write| match self.rumors.received_write(write.dot) {
            Some(received) => !received.has_arrived_in_rumor,
            None => !self.context.contains(write.dot, &rumor.entry_key),
        })
    }

    /// Packs `rumors` into a delta for broadcasting. Returns `None` if there are no rumors.
    pub(super) fn pack_rumors(&self, mut rumors: Vec<Rumor>) -> Option<Part<Delta>> {
        let ids = rumors.iter().flat_map(Rumor::dots).map(|dot| self.write_id(dot)).collect();
        let mut table = WriterTable::default();
        for rumor in &mut rumors {
            rumor.dots_mut().for_each(|dot| {
                dot.writer = table.intern_writer(dot.writer, self.context.writer(dot.writer))
            });
        }
        let delta = Delta { writers: table.writers, rumors, repair_batch: None };
        (!delta.is_empty()).then_some(Part { delta, writes: ids })
    }

    pub(super) fn write_id(&self, dot: Dot) -> WriteId {
        WriteId(self.context.hash_dot(dot))
    }

    /// Creates and records the rumor for a local write.
    pub(super) fn create_local_rumor(
        &mut self,
        entry_key: &EntryKey,
        write: &Write,
        replaced: &[Dot],
    ) -> Rumor {
        let mut rumor = Rumor {
            entry_key: entry_key.clone(),
            writes: Vec::from([write.to_wire(self.now)]),
            superseded_skippable: Vec::new(),
            superseded_prerequisites: replaced.to_vec(),
            is_history_unordered: false,
        };
        self.rumors.add_predecessors(&mut rumor, &self.limits);
        self.rumors.note_rumor(&rumor, &self.limits, self.now);
        rumor
    }

    /// Applies a rumor, followed by any buffered rumors that it unblocks.
    fn apply_rumor(&mut self, rumor: Rumor, merged: &mut Merged) {
        let entry_key = rumor.entry_key.clone();
        if self.apply_or_defer_rumor(rumor, merged) {
            self.retry_deferred_rumors(&entry_key, merged);
        }
    }

    /// Applies the buffered rumors for `entry_key` until none of the remaining ones can be applied.
    pub(super) fn retry_deferred_rumors(&mut self, entry_key: &EntryKey, merged: &mut Merged) {
        loop {
            let waiting = self.rumors.take_deferred(entry_key, self.now);
            let applied =
                waiting.into_iter().filter(|rumor| self.apply_or_defer_rumor(rumor.clone(), merged)).count();
            if applied == 0 {
                return;
            }
        }
    }

    /// Applies a rumor and returns `true` on success. If the rumor supersedes a write that has not been seen
    /// yet, buffers the rumor and returns `false`.
    fn apply_or_defer_rumor(&mut self, rumor: Rumor, merged: &mut Merged) -> bool {
        let entry_key = rumor.entry_key.clone();
        if self.unconfirmed.awaits_confirmation() {
            self.detect_reused_sequences(
                rumor.writes.iter().map(|sent| (&entry_key, sent)),
                &mut merged.changes,
            );
        }
        let is_seen = |store: &Self, dot: Dot| store.context.contains(dot, &entry_key);
        let is_elsewhere =
            |store: &Self, dot: Dot| store.entries.entry_key_of(dot).is_some_and(|at| entry_key < *at);
        let is_known = rumor.dots().all(|dot| is_seen(self, dot));
        if is_known && !rumor.writes.iter().any(|write| is_elsewhere(self, write.dot)) {
            // The writes are already known, but a repair batch may have marked them as seen only within its
            // own key range. The rumor shows that they belong to this entry and no other, so they can now be
            // marked as seen for all keys.
            for dot in rumor.dots() {
                if self.context.get(dot.writer).seen.key_range_count() > 1 {
                    self.mark_seen(dot);
                }
            }
            return false;
        }
        let gaps = rumor.dots().map(|dot| self.context.get(dot.writer).seen.interval_count()).sum::<usize>();
        self.rumors.work_spent_on_message +=
            gaps + 8 * (self.entry(&entry_key).len() + rumor.superseded_prerequisites.len());
        if self.rumors.work_spent_on_message > WORK_MAX {
            return false;
        }
        if !rumor
            .superseded_prerequisites
            .iter()
            .all(|dot| is_seen(self, *dot) || self.unconfirmed.contains(*dot))
        {
            self.rumors.defer_rumor(rumor, &self.limits, self.now);
            return false;
        }
        if self.unconfirmed.awaits_expiry_confirmation() {
            self.confirm_expiries(&entry_key, &rumor.writes, &mut merged.changes);
        }
        let is_missed = |write: &&WireWrite| !is_seen(self, write.dot) || is_elsewhere(self, write.dot);
        let mut missed = rumor.writes.iter().filter(is_missed).cloned().collect::<Vec<WireWrite>>();
        self.resolve_dot_conflicts(&entry_key, &mut missed, |sent| sent.dot, &mut merged.changes);
        let writes = missed.into_iter().map(|sent| self.receive_write(&entry_key, sent, merged)).collect();
        self.report_rumor_receipts(&rumor);
        merged.changes.extend(self.change_entry(&entry_key, &rumor.superseded_dots(), writes));
        rumor.dots().for_each(|dot| self.mark_seen(dot));
        self.mark_removed_unconfirmed_as_seen();
        true
    }

    /// Converts a received write to its stored form, and advances the hybrid logical clock.
    pub(super) fn receive_write(
        &mut self,
        entry_key: &EntryKey,
        sent: WireWrite,
        merged: &mut Merged,
    ) -> Write {
        let WireWrite { dot, stamp, remaining_ttl, content, .. } = sent;
        if !self.clock.observe(stamp, self.unix(self.now)) {
            merged.ahead += 1;
        }
        if let Content::Taken(_) = content
            && entry_key.element_or_writer_suffix() == self.writer().to_string()
        {
            self.own_subtotals_deleted_by_peers.push(entry_key.clone());
        }
        let ends = match remaining_ttl {
            _ if content.is_delete() => self.tombstone_purge_time(&content),
            Some(remaining_ttl) => self.now + remaining_ttl,
            None => NEVER,
        };
        Write { dot, stamp, expires_at: ends, content }
    }

    /// Returns the time at which a tombstone that is created now may be purged.
    pub(super) fn tombstone_purge_time(&self, delete: &Content) -> Instant {
        let is_taken = matches!(delete, Content::Taken(_));
        self.now + if is_taken { self.limits.counters_us } else { self.limits.deletes_us }
    }
}
