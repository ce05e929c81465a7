//! Building and interpreting sync requests, which describe a replica's causal context.
//!
//! Every start of a node is a new writer. In a long-running cluster, most writers are therefore idle, and all
//! replicas have seen the same writes from them. A *brief* request lists only the recently active writers. It
//! divides the other writers into buckets, and sends one hash per bucket. If a bucket's hash differs and the
//! receiver cannot work out why, the receiver responds with its own request, which lists the writers of that
//! bucket.
//!
//! The engine sends only brief requests. A full one, from `State::digest`, always lists the latest generation of every node,
//! and hashes only earlier generations.

use super::Store;
use super::context::{CausalContext, NOTHING, SEEN_MAX, SeenSequences, WriterState};
use super::delta::SyncRequest;
use super::limits::Limits;
use super::repair_items::SeenFromWriter;
use super::write::Dot;
use crate::id::{Generation, NodeId, Writer};
use crate::ordered::{Map, Set};
use crate::state::Comparison;
use crate::time::Duration;
use alloc::collections::VecDeque;
use alloc::sync::Arc;
use alloc::vec;
use alloc::vec::Vec;

/// A value for `SyncRequest::start_key` that sorts before every entry key. Like an empty string, it requests all
/// keys. Unlike an empty string, it stops the responder from comparing content hashes to detect corruption.
pub(super) const FIRST: &str = "\u{1}";

/// How long sync requests list a writer explicitly after a new write from it was seen. After this time, its
/// writes should have reached all connected replicas, so a hash is enough.
pub(super) const NAMED_FOR: Duration = Duration::from_secs(60);

/// The outstanding sync requests, oldest first.
#[derive(Debug, Clone, Default)]
pub(super) struct SentSyncRequests {
    last_number: u32,
    requests: VecDeque<Arc<SentSyncRequest>>,
}

/// A record of a sync request that this store has sent. The response contains only differences from the
/// request, so it cannot be interpreted without this record.
#[derive(Debug)]
pub(super) struct SentSyncRequest {
    number: u32,
    start_key: Arc<str>,
    listed_writers: Map<u32, SeenSequences>,
    /// The number of writer IDs that this store knew when it made the request.
    known_writer_count: u32,
}

impl SentSyncRequests {
    pub(super) fn find(&self, number: u32) -> Option<Arc<SentSyncRequest>> {
        self.requests.iter().find(|request| request.number == number).cloned()
    }

    /// Returns an unused request number.
    pub(super) fn reserve_number(&mut self) -> u32 {
        self.last_number = self.last_number.wrapping_add(1);
        self.last_number
    }

    /// Returns `true` if a request that was made after `number` is outstanding.
    pub(super) fn has_later(&self, number: u32) -> bool {
        self.requests.iter().any(|request| request.number > number)
    }

    /// Returns the number of outstanding requests.
    #[cfg(test)]
    pub(super) fn len(&self) -> usize {
        self.requests.len()
    }

    /// Discards all outstanding requests, so that their responses are ignored.
    pub(super) fn clear(&mut self) {
        self.requests.clear();
    }

    /// Discards the oldest requests until the limits are met.
    fn enforce_limits(&mut self, limits: &Limits) {
        let asked_of = |request: &VecDeque<Arc<SentSyncRequest>>| {
            request.iter().map(|request| request.listed_writers.len()).sum::<usize>()
        };
        while self.requests.len() > limits.questions as usize
            || (self.requests.len() > 4 && asked_of(&self.requests) > limits.asked_of as usize)
        {
            self.requests.pop_front();
        }
    }

    /// Handles a change in the sequence numbers seen from writer `id`, by discarding the outstanding requests
    /// that covered this writer only by a hash. Interpreting their responses would need the sequence numbers
    /// from before the change, which were not recorded.
    fn discard_requests_omitting_writer(&mut self, id: u32) {
        self.requests
            .retain(|request| request.listed_writers.contains_key(&id) || id >= request.known_writer_count);
    }
}

impl SentSyncRequest {
    /// Returns the entry key at which the request starts, or an empty string for the start of the store.
    pub(super) fn start_key(&self) -> &str {
        if *self.start_key == *FIRST { "" } else { &self.start_key }
    }

    /// Returns the sequence numbers that this store had seen from writer `id` when it made the request. If
    /// the response omits that writer, the responder has seen the same sequence numbers.
    pub(super) fn seen_at_request_time<'a>(&'a self, id: u32, now: &'a WriterState) -> &'a SeenSequences {
        self.listed_writers.get(&id).unwrap_or(if id < self.known_writer_count {
            &now.seen
        } else {
            &NOTHING
        })
    }
}

/// The causal context of a peer, reconstructed from its sync request.
#[derive(Default)]
pub(super) struct RequesterContext<'a> {
    /// The sequence numbers that the requester has seen, by local writer index. For a writer that is not in
    /// this map, the requester is assumed to have seen the same writes as this store, none of which is
    /// unconfirmed.
    pub(super) seen_by_writer: Map<u32, &'a SeenSequences>,
    /// Whether the requester has seen writes from a writer ID that this store does not know.
    pub(super) has_writes_of_unknown_writer: bool,
    /// Whether one of the request's bucket hashes differs from the local hash for an unknown reason. If so,
    /// this store cannot determine which writes the requester is missing.
    pub(super) has_unexplained_difference: bool,
    /// The local indexes of the writers that this store should list in its own sync request. Their hash
    /// bucket either differs from the requester's, or contains a writer that only the requester knows.
    writers_to_list_in_own_request: Set<u32>,
    /// The local indexes of the writers whose hash bucket differs from the requester's.
    differing_writers: Set<u32>,
    /// Writer IDs that the request lists and that this store does not know.
    unknown_writers: Vec<&'a Writer>,
}

/// Returns the index of the hash bucket for the writer whose ID hashes to `identity`. `groups` is the number
/// of buckets.
fn writer_hash_bucket(identity: u64, groups: usize) -> usize {
    (identity % groups as u64) as usize
}

impl RequesterContext<'_> {
    /// Returns `true` if the requester may have seen other writes of the writer `id` than `ours`. Its request covers
    /// the keys from `start` onwards.
    fn may_differ(&self, id: u32, ours: &SeenSequences, start: &str) -> bool {
        if self.differing_writers.contains(&id) {
            return true;
        }
        let Some(theirs) = self.seen_by_writer.get(&id) else { return false };
        // A request that starts in the middle of the key space does not describe earlier keys. Assume that the
        // stores differ for every writer that it lists.
        !start.is_empty() || !ours.is_equal_from_key(theirs, start)
    }
}

impl Store {
    /// Creates a sync request and records it as outstanding. The response may be delayed or lost.
    ///
    /// If `peer` is the peer's own request, the result lists every writer for which the two stores may
    /// differ.
    pub(super) fn create_sync_request(&mut self, peer: Option<&SyncRequest>) -> SyncRequest {
        self.create_sync_request_with(peer, false)
    }

    /// Creates a sync request like `create_sync_request`. If `may_omit_writers` is set, idle writers are
    /// covered only by hashes instead of being listed.
    pub(super) fn create_sync_request_with(
        &mut self,
        peer: Option<&SyncRequest>,
        may_omit_writers: bool,
    ) -> SyncRequest {
        let is_first = self.repair.next_start_key.is_empty();
        // Unconfirmed writes are stored but are not in the causal context, so a peer that compared content
        // hashes would suspect corruption. Starting at `FIRST` disables that comparison.
        let start = if is_first && self.unconfirmed.has_any() {
            FIRST.into()
        } else {
            self.repair.next_start_key.clone()
        };
        let theirs = peer.map(|request| self.requester_context(request));
        let old_generations = self.context.iter().filter(|(_, known)| !known.is_last_generation).count();
        // If a repair is in progress, this request lists at least the same writers as the previous request.
        let before = if is_first { None } else { self.sent_requests.requests.back().cloned() };
        let peer_start = peer.map_or("", |request| &request.start_key);
        let was_listed =
            |id: u32| before.as_ref().is_some_and(|before| before.listed_writers.contains_key(&id));
        let is_needed = |id: u32, known: &WriterState| {
            let is_new = !known.seen.is_empty() && self.now.since(known.seen_updated_at) < NAMED_FOR;
            is_new
                || was_listed(id)
                || theirs.as_ref().is_some_and(|theirs| theirs.may_differ(id, &known.seen, peer_start))
        };
        let is_named = |id: u32, known: &WriterState| {
            if may_omit_writers {
                return is_needed(id, known);
            }
            let differs = |theirs: &RequesterContext<'_>| {
                theirs.seen_by_writer.contains_key(&id) || theirs.writers_to_list_in_own_request.contains(&id)
            };
            known.is_last_generation
                || old_generations <= self.limits.named as usize
                || theirs.as_ref().is_some_and(differs)
                || was_listed(id)
        };
        let mut named = Map::new();
        let mut seen = Vec::new();
        let mut left_out = Vec::new();
        for (id, known) in self.context.iter() {
            if is_named(id, known) {
                let between = known.seen.restricted_to_keys(&start, None);
                seen.push(SeenFromWriter { writer: known.writer.clone(), seen: between.clone() });
                named.insert(id, between);
            } else {
                left_out.push(id);
            }
        }
        let groups = match peer.map_or(0, |request| request.unlisted_writer_hashes.len()) {
            _ if left_out.is_empty() => 0,
            _ if !may_omit_writers => self.limits.groups as usize,
            // Choose the number of hash buckets. Each bucket adds about 10 bytes to every request. With fewer
            // buckets, each contains more writers, which cost about 30 bytes each to list if the hash
            // differs. A square root balances the two costs.
            0 => (left_out.len() / 4).isqrt().min(self.limits.groups as usize).max(1),
            // Use as many hash buckets as the peer, so that each bucket contains the same writers on both
            // nodes.
            theirs => theirs,
        };
        let mut others = vec![0; groups];
        for known in left_out.iter().map(|id| self.context.get(*id)) {
            others[writer_hash_bucket(known.writer_id_hash, groups)] ^= known.hash();
        }
        if may_omit_writers {
            let unknown_writers = theirs.iter().flat_map(|theirs| &theirs.unknown_writers);
            seen.extend(
                unknown_writers
                    .map(|writer| SeenFromWriter { writer: (*writer).clone(), seen: NOTHING.clone() }),
            );
        }
        left_out.retain(|id| !self.context.get(*id).is_omitted_from_sync_request);
        if !left_out.is_empty() {
            self.context.mark_omitted_from_request(&left_out);
        }
        let writers = self.context.writer_count();
        let is_same = |request: &Arc<SentSyncRequest>| {
            request.known_writer_count == writers
                && request.start_key == start
                && request.listed_writers == named
        };
        let questions = &mut self.sent_requests;
        // If an identical request is outstanding, reuse its number and record. The number of records is
        // limited, so repeated requests could otherwise evict the original before a slow response arrives.
        let earlier_request =
            questions.requests.iter().position(is_same).and_then(|at| questions.requests.remove(at));
        let request = earlier_request.unwrap_or_else(|| {
            Arc::new(SentSyncRequest {
                number: questions.reserve_number(),
                start_key: start.clone(),
                listed_writers: named,
                known_writer_count: writers,
            })
        });
        let number = request.number;
        questions.requests.push_back(request);
        questions.enforce_limits(&self.limits);
        SyncRequest {
            requester: self.writer().clone(),
            request_number: number,
            start_key: start,
            seen,
            unlisted_writer_hashes: others,
            values_hash: self.permanent_values_hash.0,
            restores_lost_values: self.repair.restores_lost_values,
            may_omit_writers,
        }
    }

    /// Returns the causal order of this store relative to the sender of `request`, or a conflict if one is corrupt.
    pub(super) fn compare_with(&self, request: &SyncRequest) -> Comparison {
        let order = self.compare_contexts(request);
        if self.indicates_corruption(request, order == Comparison::Equal) {
            return Comparison::Conflict;
        }
        order
    }

    /// Returns the order of this store's causal context relative to that in `request`.
    pub(super) fn compare_contexts(&self, request: &SyncRequest) -> Comparison {
        let theirs = self.requester_context(request);
        // A request that starts in the middle of the key space does not describe earlier keys, and an
        // ambiguous request hides some writers. In both cases, assume that each store has writes that the
        // other is missing.
        let is_part = theirs.has_unexplained_difference || request.is_partial();
        let mut is_older = is_part || theirs.has_writes_of_unknown_writer;
        let mut is_newer = is_part;
        for (id, seen) in &theirs.seen_by_writer {
            let ours = &self.context.get(*id).seen;
            is_newer |= !ours.without(seen, &request.start_key).is_empty();
            is_older |= !seen.without(ours, &request.start_key).is_empty();
        }
        Comparison::from_inclusion(!is_older, !is_newer)
    }

    /// Returns `true` if this store and the sender of `request` have seen the same writes (`is_same`) but
    /// store different values, which indicates corruption.
    pub(super) fn indicates_corruption(&self, request: &SyncRequest, is_same: bool) -> bool {
        let differ = !request.is_partial() && request.values_hash != self.permanent_values_hash.0;
        is_same && !self.unconfirmed.has_any() && (request.restores_lost_values || differ)
    }

    /// Reconstructs the causal context of the sender of `request`. The result can be incomplete, because the
    /// request covers some writers only by hashes.
    pub(super) fn requester_context<'a>(&'a self, request: &'a SyncRequest) -> RequesterContext<'a> {
        let mut theirs = RequesterContext::default();
        let mut others = request.unlisted_writer_hashes.clone();
        let count = others.len().max(1);
        others.resize(count, 0);
        let is_whole: Vec<bool> = others.iter().map(|hash| *hash == 0).collect();
        let named = request
            .seen
            .iter()
            .map(|SeenFromWriter { writer, seen }| (writer, self.context.index_of(writer), seen));
        let lives: Map<(&NodeId, Generation), ()> =
            named.clone().map(|(writer, ..)| ((&writer.node, writer.generation), ())).collect();
        let unknown = named.clone().filter(|(_, id, _)| id.is_none());
        theirs.unknown_writers = unknown.clone().map(|(writer, ..)| writer).collect();
        theirs.has_writes_of_unknown_writer = unknown.clone().any(|(.., seen)| !seen.is_empty());
        let unknown: Set<usize> = unknown
            .map(|(writer, ..)| writer_hash_bucket(CausalContext::writer_id_hash(writer), count))
            .collect();
        let mut room = SEEN_MAX;
        let named = named.filter_map(|(_, id, seen)| {
            let id = id?;
            room = room.saturating_sub(self.context.get(id).seen.join_cost_bound(seen));
            // Once the work limit for comparing causal contexts is used up, assume that the requester has
            // seen nothing from this writer. At worst, it then receives writes that it already has.
            Some((id, if room == 0 { &NOTHING } else { seen }))
        });
        let named: Map<u32, &SeenSequences> = named.collect();
        let mut unseen = Vec::<(u32, &SeenSequences)>::new();
        let mut confirmed_only = Vec::new();
        for (id, known) in self.context.iter() {
            if known.seen.is_empty() && !self.unconfirmed.awaits_confirmation() {
                continue;
            }
            if named.contains_key(&id) {
                continue;
            }
            let Writer { node, generation } = &known.writer;
            let is_later = lives.range((node, *generation)..=(node, Generation(u64::MAX))).next().is_none();
            let group = writer_hash_bucket(known.writer_id_hash, count);
            if (is_later && !request.may_omit_writers) || is_whole[group] {
                unseen.push((id, &NOTHING));
            } else {
                others[group] ^= known.hash();
                // The hash excludes unconfirmed writes, so a requester with a matching hash is missing them.
                // They may have superseded writes of other writers, which a response would mark as seen.
                confirmed_only.extend(self.unconfirmed.affects_writer(id).then_some((id, &known.seen)));
            }
        }
        if others.iter().any(|hash| *hash != 0) {
            for (id, known) in self.context.iter().filter(|(id, _)| !named.contains_key(id)) {
                let rest = &mut others[writer_hash_bucket(known.writer_id_hash, count)];
                // `rest` is the XOR of the local and the requester's hash for this bucket. If it equals the
                // hash of a single writer, the requester has seen nothing from that writer and agrees on the
                // rest of the bucket.
                if *rest != 0 && *rest == known.hash() {
                    *rest = 0;
                    unseen.push((id, &NOTHING));
                }
            }
        }
        // For a writer that is in both lists, the map keeps the item from `unseen`.
        theirs.seen_by_writer = named.into_iter().chain(confirmed_only).chain(unseen).collect();
        theirs.has_unexplained_difference = others.iter().any(|hash| *hash != 0);
        let differs = |known: &WriterState| others[writer_hash_bucket(known.writer_id_hash, count)] != 0;
        let is_to_name = |known: &WriterState| {
            differs(known) || unknown.contains(&writer_hash_bucket(known.writer_id_hash, count))
        };
        let ids = |is_one: &dyn Fn(&WriterState) -> bool| -> Set<u32> {
            self.context.iter().filter(|(_, known)| is_one(known)).map(|(id, _)| id).collect()
        };
        theirs.writers_to_list_in_own_request = ids(&is_to_name);
        theirs.differing_writers = ids(&differs);
        theirs
    }

    /// Marks the write `dot` as seen in the causal context, for all keys.
    pub(super) fn mark_seen(&mut self, dot: Dot) {
        self.update_seen(dot.writer, |seen| seen.add_one(dot.sequence));
    }

    /// Calls `record` to modify the sequence numbers seen from writer `id`, and discards the outstanding sync
    /// requests that the change invalidates.
    pub(super) fn update_seen(&mut self, id: u32, record: impl FnOnce(&mut SeenSequences)) {
        self.unsaved.note_writer_changed(id);
        if self.context.is_omitted_from_sync_request(id) {
            self.sent_requests.discard_requests_omitting_writer(id);
        }
        self.context.update_seen(id, self.now, record);
        self.clear_writer_deficit_if_met(id);
    }
}
