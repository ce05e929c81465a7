//! Expiry queries, which compare estimated expiry times (see `estimates`) with the copies of peers.
//!
//! A query is a sync request that omits some estimated writes from the causal context. The peer
//! responds with its copies of them. The response is not merged: a copy only replaces an estimate of lower
//! [`Confidence`]. After a restart of all nodes, the estimates can have the same confidence and still disagree. A value
//! then replaces a tombstone, because a late expiry does less harm than a loss.
//!
//! Each new peer is queried immediately, and again with a growing pause, because it may learn more later.

use super::context::SeenSequences;
use super::delta::{Delta, RepairBatch, SyncRequest};
use super::entry_key::EntryKey;
use super::estimates::Position;
use super::repair::group_by_writer;
use super::repair_items::SeenFromWriter;
use super::runs::SequenceSet;
use super::sync_request::NAMED_FOR;
use super::write::{Confidence, Content, Dot, WireWrite};
use super::{DOUBTED_MAX, Store};
use crate::id::NodeId;
use crate::ordered::Map;
use crate::state::{Change, InvalidDelta};
use crate::time::{Duration, Instant};
use alloc::collections::BTreeMap;
use alloc::vec::Vec;

/// Maximum number of writes in one query. About this many small values fit in a repair batch.
const WRITES_MAX: usize = 1_024;

/// The first and the longest average pause between queries that correct nothing, across all peers.
const PAUSE_MIN: Duration = Duration::from_secs(1);
const PAUSE_MAX: Duration = Duration::from_secs(30);

/// A peer is forgotten if its next query is overdue by this long.
const PEER_IDLE_MAX: Duration = Duration::from_secs(3_600);

/// Maximum difference between two copies of an expiry time that transit time explains.
const TRANSIT_MAX: Duration = Duration::from_secs(2);

/// The progress of the queries to each peer.
pub(super) type ExpiryQueries = BTreeMap<NodeId, PeerQueries>;

#[derive(Debug, Clone, Default)]
pub(super) struct PeerQueries {
    /// The last estimate for which the peer has responded.
    cursor: Option<Position>,
    next_at: Instant,
    pause: Duration,
    outstanding: Option<Query>,
}

#[derive(Debug, Clone)]
struct Query {
    number: u32,
    sent_at: Instant,
    /// The queried writes in key order. The list is never empty.
    writes: Vec<Position>,
}

/// The properties of a response that decide how far its copies can be trusted.
#[derive(Clone, Copy)]
struct Source {
    /// Whether the peer may be deferring the expiry of values, because it has just started.
    may_defer_expiry: bool,
    round_trip: Duration,
}

impl Store {
    pub(super) fn is_query_due(&self, peer: &NodeId, now: Instant) -> bool {
        !self.estimates.is_empty()
            && !self.unconfirmed.has_any()
            && self.expiry_queries.get(peer).is_none_or(|queries| queries.next_at <= now)
    }

    /// Creates the next query for `peer`, if one is due.
    pub(super) fn create_query(&mut self, peer: &NodeId, now: Instant) -> Option<SyncRequest> {
        if !self.is_query_due(peer, now) {
            return None;
        }
        self.advance_time(now);
        self.expiry_queries.retain(|_, queries| now.since(queries.next_at) < PEER_IDLE_MAX);
        let mut queries = self.expiry_queries.remove(peer).unwrap_or_default();
        if self.estimates.after(queries.cursor.as_ref()).next().is_none() {
            queries.cursor = None;
        }
        let writes = self.estimates.after(queries.cursor.as_ref()).take(WRITES_MAX).cloned().collect();
        let query = Query { number: self.sent_requests.reserve_number(), sent_at: now, writes };
        let request = self.encode_query(&query);
        queries.pause = (queries.pause * 2).clamp(PAUSE_MIN, PAUSE_MAX);
        queries.next_at = now + queries.pause * (self.expiry_queries.len() as u64 + 1);
        queries.outstanding = Some(query);
        self.expiry_queries.insert(peer.clone(), queries);
        Some(request)
    }

    fn encode_query(&self, query: &Query) -> SyncRequest {
        let start = query.writes[0].0.as_str();
        let dots = query.writes.iter().map(|(_, dot)| *dot).collect();
        let queried: Map<u32, SequenceSet> = group_by_writer(dots).into_iter().collect();
        let mut listed = Vec::new();
        let mut unlisted_hash = 0;
        for (id, known) in self.context.iter() {
            let is_idle = self.now.since(known.seen_updated_at) >= NAMED_FOR;
            if is_idle && !queried.contains_key(&id) {
                unlisted_hash ^= known.hash();
                continue;
            }
            let mut seen = known.seen.restricted_to_keys(start, None);
            if let Some(sequences) = queried.get(&id) {
                seen.remove(sequences);
            }
            listed.push(SeenFromWriter { writer: known.writer.clone(), seen });
        }
        SyncRequest {
            requester: self.writer().clone(),
            request_number: query.number,
            start_key: start.into(),
            seen: listed,
            unlisted_writer_hashes: Vec::from([unlisted_hash]),
            values_hash: self.permanent_values_hash.0,
            restores_lost_values: false,
            may_omit_writers: true,
        }
    }

    /// Applies the response to the outstanding query to `peer`. Returns `None` if `delta` is not that response.
    pub(super) fn apply_query_response(
        &mut self,
        peer: &NodeId,
        delta: &Delta,
        now: Instant,
    ) -> Result<Option<Vec<Change>>, InvalidDelta> {
        let Some(batch) = &delta.repair_batch else { return Ok(None) };
        let Some(mut query) = self.take_query(peer, batch) else { return Ok(None) };
        delta.check()?;
        self.advance_time(now);
        let source =
            Source { may_defer_expiry: batch.has_unconfirmed_expiries, round_trip: now.since(query.sent_at) };
        let first = query.writes[0].clone();
        if let Some(end) = &batch.end_key {
            query.writes.retain(|(entry_key, _)| entry_key.as_str() < &**end);
        }
        let mut changes = Vec::new();
        let mut is_progress = false;
        for (entry_key, copy) in self.copies_in_response(&query.writes, delta, batch) {
            is_progress |= self.adopt_copy(entry_key, copy, source, &mut changes);
        }
        let queries = self.expiry_queries.get_mut(peer).expect("the peer had an outstanding query");
        // The batch covers no write if the first entry is too large for it.
        queries.cursor = Some(query.writes.pop().unwrap_or(first));
        if is_progress {
            queries.next_at = now;
            queries.pause = Duration::ZERO;
        }
        if self.estimates.is_empty() {
            self.expiry_queries.clear();
        }
        Ok(Some(changes))
    }

    fn take_query(&mut self, peer: &NodeId, batch: &RepairBatch) -> Option<Query> {
        if batch.requester != *self.writer() {
            return None;
        }
        self.expiry_queries.get_mut(peer)?.outstanding.take_if(|query| query.number == batch.request_number)
    }

    /// Returns the peer's copies of `writes`, with local writer indexes. A write that the peer has seen and purged is
    /// returned as a tombstone.
    fn copies_in_response<'a>(
        &self,
        writes: &'a [Position],
        delta: &Delta,
        batch: &RepairBatch,
    ) -> Vec<(&'a EntryKey, WireWrite)> {
        let local_index = |index: u32| self.context.index_of(delta.writers.get(index as usize)?);
        let mut seen_by_peer: Map<u32, &SeenSequences> = Map::new();
        for context in &batch.sender_context {
            if let Some(id) = local_index(context.writer_index) {
                seen_by_peer.insert(id, &context.seen);
            }
        }
        let mut sent_copies = BTreeMap::new();
        for (entry_key, sent) in batch.entries.iter().flat_map(|entry| entry.missed_writes()) {
            if let Some(writer) = local_index(sent.dot.writer) {
                sent_copies.insert((entry_key, Dot { writer, ..sent.dot }), sent);
            }
        }
        // A write can also be absent because a write that this store is missing has superseded it. Repair handles that.
        let may_miss_delete = batch.sender_context.iter().any(|context| {
            let seen = local_index(context.writer_index).map(|id| &self.context.get(id).seen);
            seen.map_or(0, SeenSequences::contiguous_up_to) < context.tombstones_purged_up_to
        });
        let mut copies = Vec::new();
        for (entry_key, dot) in writes {
            if let Some(&sent) = sent_copies.get(&(entry_key, *dot)) {
                copies.push((entry_key, WireWrite { dot: *dot, ..sent.clone() }));
                continue;
            }
            let Some(seen) = seen_by_peer.get(&dot.writer) else { continue };
            let has_other_writes =
                batch.entries.binary_search_by(|entry| entry.entry_key.cmp(entry_key)).is_ok();
            if seen.at_entry_key(entry_key.as_str()).contains(dot.sequence)
                && !has_other_writes
                && !may_miss_delete
            {
                let tombstone = WireWrite {
                    dot: *dot,
                    stamp: Default::default(),
                    content: Content::Deleted,
                    remaining_ttl: None,
                    confidence: Confidence::Measured,
                };
                copies.push((entry_key, tombstone));
            }
        }
        copies
    }

    /// Replaces an estimate with the peer's copy if that is more reliable. Returns `true` if it did.
    fn adopt_copy(
        &mut self,
        entry_key: &EntryKey,
        copy: WireWrite,
        source: Source,
        changes: &mut Vec<Change>,
    ) -> bool {
        let confidence = self.estimates.confidence(entry_key, copy.dot);
        let Some((_, ours)) = self.find_write(copy.dot) else { return false };
        let wins_tie = !confidence.is_measured()
            && copy.confidence == confidence
            && ours.content.is_delete()
            && copy.remaining_ttl.is_some_and(|ttl| ttl > source.round_trip + TRANSIT_MAX);
        if !copy.confidence.exceeds(confidence) && !wins_tie {
            return false;
        }
        if copy.content.is_delete() {
            if self.estimates.is_protected(entry_key) && !ours.content.is_delete() {
                return false;
            }
            changes.extend(self.replace_with_tombstone(entry_key, ours, copy.confidence));
            return true;
        }
        let Some(ttl) = copy.remaining_ttl else { return false };
        let may_have_expired = ttl <= source.round_trip || (source.may_defer_expiry && ttl <= DOUBTED_MAX);
        if may_have_expired {
            return false;
        }
        if ours.content.is_delete() {
            changes.extend(self.restore_value(entry_key, &copy, ttl));
        } else {
            self.correct_expiry(entry_key, copy.dot, ttl, copy.confidence);
        }
        true
    }
}
