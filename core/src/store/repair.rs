//! Anti-entropy repair, which transfers the writes that rumors did not deliver.
//!
//! The requester sends a `SyncRequest` with its causal context and a cursor. The responder walks
//! its entries in key order from that cursor, and returns a `RepairBatch` of limited size. The batch
//! contains the entries in which the requester is missing a write, and the responder's causal context
//! wherever it differs from the requester's. The requester then:
//!
//! 1. stores the writes that it has not seen;
//! 2. removes from those entries any write that the responder has seen but no longer stores;
//! 3. adds the responder's causal context to its own, but only for the key range of the batch;
//! 4. advances its cursor to the end of the batch.
//!
//! After each batch, the requester's causal context contains only writes that have been applied. The
//! responder keeps no session state, so a repair can continue with any peer after a lost link or a crash, and
//! both stores can accept writes in the meantime. A small difference needs only one batch. An entry that is
//! too large for any batch is skipped, and is not marked as seen.
//!
//! # Example
//!
//! The requester has seen `a:1..=3` (writes 1 to 3 of writer `a`), and the responder has seen `a:1..=5`. Each
//! batch has room for one entry.
//!
//! ```text
//! key      requester   responder
//! apple    a:1         a:4
//! kiwi     a:2         a:2
//! pear     a:3         a:5
//! ```
//!
//! The first batch contains `apple` and ends before `pear`. It omits `kiwi`, where nothing is missing. The
//! requester stores `a:4`, and removes `a:1` because the responder has seen it and does not list it. Its
//! context becomes `a:1..=5` for the keys before `pear`, and remains `a:1..=3` for the rest. The second
//! request starts at `pear`. Its response replaces `a:3` with `a:5` and reaches the end of the store, so the
//! context becomes `a:1..=5` for all keys.
//!
//! # Purged tombstones
//!
//! If `a:5` had been a delete whose tombstone the responder has purged, there would be no entry to send.
//! Whenever the requester may have missed such a tombstone, the batch therefore also lists the dots of all
//! other live writes in its range (`RepairBatch::other_stored_dots`). The requester finds that `a:3` is in
//! the responder's context but not in that list, and removes it.

use super::context::{NOTHING, SeenSequences};
use super::delta::{Delta, ENTRIES_MAX, RepairBatch, Rumor, SyncRequest, WriterTable};
use super::entry_key::EntryKey;
use super::recorder::{ChangeSource, KeyRange};
use super::repair_items::{BatchEntry, BatchWrite, SeenFromWriter, StoredDots, WriterContext};
use super::runs::SequenceSet;
use super::write::{Confidence, Dot, NEVER, WireWrite, Write, sorted_unique};
use super::{Merged, Store};
use crate::ordered::{Map, Set};
use crate::sort::sort;
use crate::state::{Part, Progress};
use crate::time::Instant;
use alloc::boxed::Box;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

/// The progress of the anti-entropy repair that fetches missing writes for this store.
#[derive(Debug, Clone, Default)]
pub(super) struct Repair {
    /// The entry key at which the next request starts. Empty for the start of the store.
    pub(super) next_start_key: Arc<str>,
    /// Whether the current repair restores values that were lost through corruption. See
    /// [`RepairBatch::restores_lost_values`].
    pub(super) restores_lost_values: bool,
    /// The number of values that were written again because a peer had lost them.
    pub(super) restored_value_count: u64,
}

/// Sets of sequence numbers by local writer index. Usually these identify the writes that the sender of a
/// sync request is missing.
type SequencesByWriter = Map<u32, SequenceSet>;

fn contains_dot(lacking: &SequencesByWriter, dot: Dot) -> bool {
    lacking.get(&dot.writer).is_some_and(|runs| runs.contains(dot.sequence))
}

/// Returns `true` for an estimated tombstone or an implausible TTL.
fn is_doubtful(sent: &WireWrite) -> bool {
    match sent.confidence {
        Confidence::Measured => false,
        Confidence::Estimated => sent.content.is_delete(),
        Confidence::Implausible => true,
    }
}

/// Groups `dots` by writer.
pub(super) fn group_by_writer(mut dots: Vec<Dot>) -> Vec<(u32, SequenceSet)> {
    sort(&mut dots);
    let mut all: Vec<(u32, SequenceSet)> = Vec::new();
    for Dot { writer, sequence } in dots {
        if all.last().is_none_or(|(last, _)| *last != writer) {
            all.push((writer, SequenceSet::default()));
        }
        all.last_mut().expect("pushed above").1.insert(sequence, sequence);
    }
    all
}

impl Store {
    /// Returns the next batch of writes that the sender of `request` is missing.
    ///
    /// Returns `None` if the hashes in the request are not enough to determine which writes are missing. The
    /// caller then responds with this store's own sync request, which lists the writers in question.
    pub(super) fn next_repair_batch(
        &self,
        request: &SyncRequest,
        bytes_max: usize,
        now: Instant,
    ) -> Option<Part<Delta>> {
        let start = &*request.start_key;
        let theirs = self.requester_context(request);
        if theirs.has_unexplained_difference {
            return None;
        }
        let mut lacking = SequencesByWriter::new();
        let mut differing = Vec::new();
        let mut may_lack_purged = false;
        for (id, seen) in theirs.seen_by_writer {
            // `seen_including_unconfirmed` includes the writes that this store has not confirmed yet. They
            // must be sent too, because they may supersede writes that the requester still has.
            let known = self.seen_including_unconfirmed(id);
            if known.is_equal_from_key(seen, start) {
                continue;
            }
            let missed = known.without(seen, start);
            may_lack_purged |=
                missed.first().is_some_and(|first| first <= self.context.get(id).tombstones_purged_up_to);
            lacking.insert(id, missed);
            differing.push(id);
        }
        let restores_lost_values =
            self.indicates_corruption(request, differing.is_empty() && !theirs.has_writes_of_unknown_writer);
        let mut page = RepairBatch {
            requester: request.requester.clone(),
            request_number: request.request_number,
            end_key: None,
            skips_oversized_entry: false,
            sender_value_count: self.visible_value_count as u64,
            sender_context: Vec::new(),
            entries: Vec::new(),
            other_stored_dots: (may_lack_purged || restores_lost_values).then(Vec::new),
            restores_lost_values,
            has_unconfirmed_expiries: self.unconfirmed.awaits_expiry_confirmation(),
        };
        // Every batch repeats the causal context. Allow at least four times its size for entries, so that a
        // large causal context does not dominate the transfer.
        let context_bytes = 32 * differing.len();
        self.fill_repair_batch(&mut page, start, &lacking, bytes_max.max(4 * context_bytes), now);
        // Without this flag, a peer that has just started would replace its own copy with such a write.
        page.has_unconfirmed_expiries |=
            page.entries.iter().flat_map(BatchEntry::missed_writes).any(|(_, sent)| is_doubtful(sent));
        // The first batch carries the causal context for all keys, not only for its own key range. A starting
        // node uses it to learn which writes its first sync must deliver.
        let end = if start.is_empty() { None } else { page.end_key.clone() };
        let context = |writer| WriterContext {
            writer_index: writer,
            seen: self.seen_including_unconfirmed(writer).restricted_to_keys(start, end.as_deref()),
            tombstones_purged_up_to: self.context.get(writer).tombstones_purged_up_to,
        };
        page.sender_context = differing.into_iter().map(context).collect();
        let item = page.entries.iter().flat_map(|entry| &entry.writes).map(BatchWrite::dot);
        let writes = item.filter(|dot| contains_dot(&lacking, *dot)).map(|dot| self.write_id(dot)).collect();
        Some(Part { delta: self.wrap_batch_in_delta(page, request), writes })
    }

    /// Adds the entries that contain a write in `lacking` to `page`, in key order from `start`. If a size or
    /// scan limit is reached, stops and sets `page.end_key`.
    fn fill_repair_batch(
        &self,
        page: &mut RepairBatch,
        start: &str,
        lacking: &SequencesByWriter,
        room: usize,
        now: Instant,
    ) {
        let few = if page.other_stored_dots.is_none() {
            self.look_up_missing_entry_keys(lacking, start)
        } else {
            None
        };
        let entry_keys: Box<dyn Iterator<Item = (&EntryKey, &[Write])>> = match &few {
            Some(entry_keys) => {
                Box::new(entry_keys.iter().map(|entry_key| (*entry_key, self.entry(entry_key))))
            }
            None => Box::new(self.entries.iter_from(start)),
        };
        let mut bytes = 0;
        let mut writes = 0;
        let mut others = Vec::<Dot>::new();
        for (looked_at, (entry_key, entry)) in entry_keys.enumerate() {
            let is_missed = entry.iter().any(|write| contains_dot(lacking, write.dot));
            let (size, more) = if is_missed {
                (
                    entry_key.as_bytes().len()
                        + entry.iter().map(|w| w.encoded_size_estimate()).sum::<usize>(),
                    entry.len(),
                )
            } else {
                (0, 0)
            };
            let is_too_large = size > self.limits.entry_bytes as usize || more > ENTRIES_MAX;
            if looked_at > 0
                && (looked_at >= self.limits.looked_at as usize
                    || bytes + size > room
                    || writes + more > ENTRIES_MAX
                    || is_too_large)
            {
                page.end_key = Some(entry_key.as_str().into());
                break;
            }
            if is_too_large {
                page.end_key = Some(entry_key.as_str().into());
                page.skips_oversized_entry = true;
                break;
            }
            bytes += size;
            writes += more;
            if is_missed {
                let item = entry.iter().map(|write| match contains_dot(lacking, write.dot) {
                    true => {
                        let confidence = self.estimates.confidence(entry_key, write.dot);
                        BatchWrite::Missed(WireWrite { confidence, ..write.to_wire(now) })
                    }
                    false => BatchWrite::Known(write.dot),
                });
                page.entries.push(BatchEntry { entry_key: entry_key.clone(), writes: item.collect() });
            } else if page.other_stored_dots.is_some() {
                others.extend(entry.iter().map(|write| write.dot));
                bytes += 3 * entry.len();
            }
        }
        if page.other_stored_dots.is_some() {
            page.other_stored_dots =
                Some(group_by_writer(others).into_iter().map(StoredDots::from).collect());
        }
    }

    /// Returns the entry keys of the writes in `lacking`, from `start` onwards, by looking up each write ID.
    /// Returns `None` if there are so many writes that scanning all entries is as fast.
    fn look_up_missing_entry_keys(&self, lacking: &SequencesByWriter, start: &str) -> Option<Set<&EntryKey>> {
        let most = self.limits.looked_at as usize / 10;
        let mut entry_keys = Vec::new();
        let mut looked_at = 0;
        for (writer, runs) in lacking {
            for (first, last) in runs.iter() {
                let dot = |sequence| Dot { writer: *writer, sequence };
                for (_, entry_key) in self.entries.entry_keys_of(dot(first)..=dot(last)) {
                    looked_at += 1;
                    if looked_at > most {
                        return None;
                    }
                    if entry_key.as_str() >= start {
                        entry_keys.push(entry_key);
                    }
                }
            }
        }
        Some(entry_keys.into_iter().collect())
    }

    /// Wraps `page` in a delta, and converts local writer indexes to indexes into the delta's writer table.
    ///
    /// Also adds an empty causal context for each writer that `request` lists but this store does not know.
    /// If the batch omitted such a writer, the requester would assume that both stores have seen the same
    /// writes from it.
    fn wrap_batch_in_delta(&self, mut page: RepairBatch, request: &SyncRequest) -> Delta {
        let mut table = WriterTable::default();
        let mut number = |id: &mut u32| *id = table.intern_writer(*id, self.context.writer(*id));
        page.sender_context.iter_mut().for_each(|context| number(&mut context.writer_index));
        page.other_stored_dots.iter_mut().flatten().for_each(|dots| number(&mut dots.writer_index));
        for item in page.entries.iter_mut().flat_map(|entry| &mut entry.writes) {
            match item {
                BatchWrite::Missed(sent) => number(&mut sent.dot.writer),
                BatchWrite::Known(dot) => number(&mut dot.writer),
            }
        }
        let mut writers = table.writers;
        for SeenFromWriter { writer, .. } in &request.seen {
            if self.context.index_of(writer).is_some() {
                continue;
            }
            page.sender_context.push(WriterContext {
                writer_index: writers.len() as u32,
                seen: NOTHING.clone(),
                tombstones_purged_up_to: 0,
            });
            writers.push(writer.clone());
        }
        Delta { writers, rumors: Vec::new(), repair_batch: Some(page) }
    }

    /// Returns `true` if `page` responds to an old sync request, and this store's repair has advanced since.
    pub(super) fn is_outdated_batch(&self, page: &RepairBatch) -> bool {
        page.requester == *self.writer()
            && match self.sent_requests.find(page.request_number) {
                Some(request) => request.start_key() != &*self.repair.next_start_key,
                None => self.sent_requests.has_later(page.request_number),
            }
    }

    /// Merges a repair batch, which may be delayed or duplicated. If `only` is set, accepts only the writes
    /// of the writer with that local index.
    pub(super) fn merge_repair_batch(
        &mut self,
        page: RepairBatch,
        only: Option<u32>,
        merged: &mut Merged,
        news: &mut Vec<Rumor>,
    ) {
        let is_taken = |writer: u32| only.is_none_or(|only| writer == only);
        let request = if page.requester == *self.writer() {
            self.sent_requests.find(page.request_number)
        } else {
            None
        };
        let Some(request) = request else {
            // A batch contains only differences from the sync request, and this store no longer has a record
            // of that request. Ignore the batch and report that there is more to fetch, so that the caller
            // sends a new request.
            merged.more = only.is_none().then_some(Progress {
                here: self.visible_value_count as u64,
                there: page.sender_value_count,
            });
            return;
        };
        let start = request.start_key();
        let context: Map<u32, (SeenSequences, u32)> = page
            .sender_context
            .into_iter()
            .map(|context| (context.writer_index, (context.seen, context.tombstones_purged_up_to)))
            .collect();
        if self.unconfirmed.awaits_confirmation() {
            let missed = page.entries.iter().flat_map(BatchEntry::missed_writes);
            self.detect_reused_sequences(missed, &mut merged.changes);
        }
        let known = self.context.clone();
        let has_sender_seen = |entry_key: &EntryKey, dot: Dot| {
            let seen = match context.get(&dot.writer) {
                Some((seen, _)) => seen,
                None => request.seen_at_request_time(dot.writer, known.get(dot.writer)),
            };
            seen.at_entry_key(entry_key.as_str()).contains(dot.sequence)
        };

        // Collects the tombstones and expiring values that are removed here because the sender no longer
        // stores them. The sender may have superseded or purged them, and the batch does not say which. They
        // are recorded as purged, which is the safe choice: a peer that has missed them then receives a list
        // of all stored writes, and can infer the deletes.
        let mut forgotten: Vec<Dot> = Vec::new();
        let mut removed_by_sender =
            |entry_key: &EntryKey, here: &[Write], is_stored_by_sender: &dyn Fn(Dot) -> bool| -> Vec<Dot> {
                let mut gone = Vec::new();
                for write in here {
                    if has_sender_seen(entry_key, write.dot) && !is_stored_by_sender(write.dot) {
                        gone.push(write.dot);
                        if write.expires_at != NEVER {
                            forgotten.push(write.dot);
                        }
                    }
                }
                gone
            };

        let mut end = page.end_key;
        let listed: Map<EntryKey, Vec<BatchWrite>> =
            page.entries.into_iter().map(|entry| (entry.entry_key, entry.writes)).collect();
        let mut deleted: Vec<(EntryKey, Vec<Dot>)> = Vec::new();
        let is_listing = page.other_stored_dots.is_some() && only.is_none();
        if let Some(others) = page.other_stored_dots {
            let others: SequencesByWriter =
                others.into_iter().map(|dots| (dots.writer_index, dots.sequences)).collect();
            let from = self.entries.iter_from(start);
            let within =
                from.take_while(|(entry_key, _)| end.as_deref().is_none_or(|end| entry_key.as_str() < end));
            let mut cut = None;
            for (looked_at, (entry_key, entry)) in within.enumerate() {
                if looked_at >= self.limits.looked_at as usize {
                    cut = Some(entry_key.as_str().into());
                    break;
                }
                if !listed.contains_key(entry_key) {
                    let gone = removed_by_sender(entry_key, entry, &|dot| contains_dot(&others, dot));
                    if !gone.is_empty() {
                        deleted.push((entry_key.clone(), gone));
                    }
                }
            }
            end = cut.or(end);
        }
        let is_within = |entry_key: &EntryKey| {
            entry_key.as_str() >= start && end.as_deref().is_none_or(|end| entry_key.as_str() < end)
        };
        for (entry_key, gone) in deleted {
            if page.restores_lost_values {
                news.extend(gone.into_iter().filter_map(|dot| self.rewrite_lost_value(&entry_key, dot)));
            } else {
                self.recording.next_change_source = ChangeSource::Repair;
                merged.changes.extend(self.change_entry(&entry_key, &gone, Vec::new()));
            }
        }
        let mut delivered = Vec::new();
        for (entry_key, item) in listed.into_iter().filter(|(entry_key, _)| is_within(entry_key)) {
            let standing = sorted_unique(item.iter().map(BatchWrite::dot).collect());
            let received: Vec<WireWrite> = item.into_iter().filter_map(BatchWrite::into_missed).collect();
            if self.unconfirmed.awaits_expiry_confirmation() && !page.has_unconfirmed_expiries {
                self.confirm_expiries(&entry_key, &received, &mut merged.changes);
            }
            let gone = removed_by_sender(&entry_key, self.entry(&entry_key), &|dot| {
                standing.binary_search(&dot).is_ok()
            });
            let is_missed = |sent: &WireWrite| {
                is_taken(sent.dot.writer)
                    && has_sender_seen(&entry_key, sent.dot)
                    && (!self.context.contains(sent.dot, &entry_key)
                        || self.entries.entry_key_of(sent.dot).is_some())
            };
            let mut missed: Vec<WireWrite> = received.into_iter().filter(is_missed).collect();
            self.resolve_dot_conflicts(&entry_key, &mut missed, |sent| sent.dot, &mut merged.changes);
            let mut writes = Vec::with_capacity(missed.len());
            for sent in missed {
                if self.recording.recorder.is_some() {
                    self.report_write_receipt(sent.dot, Some(&entry_key), sent.stamp, ChangeSource::Repair);
                    delivered.push(sent.dot);
                }
                self.rumors.record_repaired_write(sent.dot, &self.limits, self.now);
                merged.repaired.push(self.write_id(sent.dot));
                let confidence = match sent.confidence {
                    // A browser client has no disk.
                    _ if only.is_some() => Confidence::Measured,
                    // The sender may be deferring the expiry of this value.
                    Confidence::Measured if page.has_unconfirmed_expiries && sent.remaining_ttl.is_some() => {
                        Confidence::Estimated
                    }
                    confidence => confidence,
                };
                let mut write = self.receive_write(&entry_key, sent, merged);
                self.apply_confidence(&entry_key, &mut write, confidence);
                writes.push(write);
            }
            self.recording.next_change_source = ChangeSource::Repair;
            merged.changes.extend(self.change_entry(&entry_key, &gone, writes));
        }
        let range = KeyRange { start, end: end.as_deref() };
        if is_listing {
            self.report_deletes_without_tombstones(range);
        }
        drop(known);
        if only.is_none() {
            self.mark_removed_unconfirmed_as_seen();
        }
        let delivered: Map<u32, SequenceSet> = group_by_writer(delivered).into_iter().collect();
        for (id, (seen, purged)) in context.iter().filter(|(id, _)| is_taken(**id)) {
            self.report_first_skipped_write(*id, seen, delivered.get(id), range);
            self.update_seen(*id, |own| own.join(seen, start, end.as_deref()));
            self.context.note_tombstones_purged_up_to(*id, *purged);
        }
        for Dot { writer, sequence } in forgotten {
            self.unsaved.note_writer_changed(writer);
            self.context.note_tombstones_purged_up_to(writer, sequence);
        }
        if only.is_some() {
            // The sender may submit only its own writes, so the writes of other writers were ignored. The key
            // range is therefore not fully repaired, and the cursor must not advance.
            return;
        }
        if self.unconfirmed.awaits_confirmation() {
            self.update_unconfirmed_after_batch(
                page.has_unconfirmed_expiries,
                end.is_none(),
                &mut merged.changes,
            );
        }
        merged.more = end
            .is_some()
            .then_some(Progress { here: self.visible_value_count as u64, there: page.sender_value_count });
        if *self.repair.next_start_key == *start {
            let next = end
                .as_deref()
                .map(|end| if page.skips_oversized_entry { String::from(end) + "\0" } else { end.into() });
            self.repair.next_start_key = next.unwrap_or_default().into();
            self.repair.restores_lost_values =
                page.restores_lost_values && !self.repair.next_start_key.is_empty();
        }
        let waiting = self.rumors.deferred_entry_keys_from(start);
        for entry_key in
            waiting.into_iter().filter(|entry_key| end.as_deref().is_none_or(|end| entry_key.as_str() < end))
        {
            self.retry_deferred_rumors(&entry_key, merged);
        }
    }
}
