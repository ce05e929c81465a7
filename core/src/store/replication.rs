//! The methods through which the engine replicates a store.

use super::{Delta, Limits, Merged, RESERVED_PREFIX, Store, SyncRequest};
use crate::hash::{StateHash, chain};
use crate::id::{Generation, NodeId, Writer};
use crate::state::{
    Batch, Change, Comparison, DecodeError, Dependency, InvalidDelta, Part, State, StateExtras, Version,
};
use crate::time::{Duration, Instant};
use alloc::vec::Vec;

impl State for Store {
    type Digest = SyncRequest;
    type Delta = Delta;

    fn version(&self) -> Version {
        let hash = chain(self.causal_context_hash(), self.permanent_values_hash.0);
        Version { hash: StateHash(hash), writes: self.seen_write_count() }
    }

    fn writers(&self) -> Vec<&Writer> {
        if self.is_empty() { Vec::new() } else { self.seen_writers().collect() }
    }

    fn digest(&mut self, theirs: Option<&SyncRequest>) -> SyncRequest {
        self.create_sync_request(theirs)
    }

    fn compare(&self, theirs: &SyncRequest) -> Comparison {
        self.compare_with(theirs)
    }

    fn delta(&self, theirs: &SyncRequest, now: Instant) -> Option<Part<Delta>> {
        self.delta_within(theirs, usize::MAX, now)
    }

    fn delta_within(&self, theirs: &SyncRequest, bytes_max: usize, now: Instant) -> Option<Part<Delta>> {
        self.grown_delta(theirs, 0, bytes_max, now)
    }

    fn merge(&mut self, delta: Delta, only: Option<&Writer>, now: Instant) -> Result<Merged, InvalidDelta> {
        self.merge_delta(delta, only, now)
    }

    fn join(waiting: &mut Delta, waited: Duration, more: Option<Delta>) {
        waiting.reduce_ttls(waited);
        more.into_iter().for_each(|more| waiting.join(more));
    }

    fn marshal(&self) -> Vec<u8> {
        self.encode()
    }

    fn unmarshal(bytes: &[u8], writer: Writer) -> Result<Self, DecodeError> {
        Self::decode(bytes, writer, Limits::default())
    }

    fn last_write(&self) -> Option<(Generation, u32)> {
        Some((self.writer().generation, self.last_own_sequence))
    }

    fn received_up_to(&self, writer: &Writer) -> u32 {
        self.seen_up_to(writer)
    }

    fn extras(&self) -> Option<&dyn StateExtras<SyncRequest, Delta>> {
        Some(self)
    }

    fn extras_mut(&mut self) -> Option<&mut dyn StateExtras<SyncRequest, Delta>> {
        Some(self)
    }

    fn deadline(&self) -> Option<Instant> {
        if self.tombstone_over_memory_limit().is_some() { Some(self.now) } else { self.expiry_deadline() }
    }

    fn expire(&mut self, now: Instant) -> Vec<Change> {
        let changes = self.expire_until(now);
        self.collect_excess_tombstones();
        changes
    }
}

impl StateExtras<SyncRequest, Delta> for Store {
    fn brief_digest(&mut self, theirs: Option<&SyncRequest>) -> SyncRequest {
        self.create_sync_request_with(theirs, true)
    }

    fn grown_delta(
        &self,
        theirs: &SyncRequest,
        grown_bytes: usize,
        bytes_max: usize,
        now: Instant,
    ) -> Option<Part<Delta>> {
        let bytes = grown_bytes.max(self.limits.page_bytes as usize);
        self.next_repair_batch(theirs, bytes.min(bytes_max), now)
    }

    fn lacking(&self, theirs: Option<&SyncRequest>, with_deletes: bool) -> u64 {
        self.count_missing_values(theirs, with_deletes)
    }

    fn merge_batch(
        &mut self,
        delta: Delta,
        adopt: Option<&[u8]>,
        now: Instant,
    ) -> Result<(Merged, Batch), InvalidDelta> {
        self.merge_first_sync_batch(delta, adopt, now)
    }

    fn uses_notes(&self) -> bool {
        self.recording.recorder.is_some()
    }

    fn notes(&self, delta: &Delta, theirs: Option<&SyncRequest>) -> Vec<u8> {
        self.recorder_notes_for(delta, theirs)
    }

    fn on_notes(&mut self, notes: &[u8]) {
        self.recording.recorder.iter().for_each(|recorder| recorder.on_notes(notes));
    }

    fn has_deficit(&self) -> bool {
        !self.first_sync_deficit.is_empty()
    }

    fn deficit(&self) -> Vec<u8> {
        self.encode_deficit()
    }

    fn clear_deficit(&mut self) {
        self.discard_deficit();
    }

    fn is_outdated(&self, delta: &Delta) -> bool {
        delta.repair_batch.as_ref().is_some_and(|page| self.is_outdated_batch(page))
    }

    fn is_partial(&self, theirs: &SyncRequest) -> bool {
        theirs.is_partial()
    }

    fn on_heard(&mut self, anew: bool, now: Instant) -> bool {
        self.on_peer_contact(anew, now)
    }

    fn on_compared(&mut self, theirs: Option<&SyncRequest>) {
        self.confirm_own_writes_if_not_reused(theirs);
    }

    fn has_same_writes(&self, theirs: &SyncRequest) -> bool {
        // The causal context omits unconfirmed writes.
        !self.unconfirmed.has_any() && self.compare_contexts(theirs) == Comparison::Equal
    }

    fn is_expiry_query_due(&self, peer: &NodeId, now: Instant) -> bool {
        self.is_query_due(peer, now)
    }

    fn expiry_query(&mut self, peer: &NodeId, now: Instant) -> Option<SyncRequest> {
        self.create_query(peer, now)
    }

    fn on_expiry_response(
        &mut self,
        peer: &NodeId,
        delta: &Delta,
        now: Instant,
    ) -> Result<Option<Vec<Change>>, InvalidDelta> {
        self.apply_query_response(peer, delta, now)
    }

    fn on_changed(&mut self, from: Option<&NodeId>) {
        self.attribute_facts(from);
    }

    fn may_tell(&self) -> bool {
        !self.unconfirmed.awaits_own_write_confirmation()
    }

    fn take_dependencies(&mut self) -> Vec<Dependency> {
        self.removal_dependencies()
    }

    fn has_received(&self, dependency: &Dependency) -> bool {
        self.has_seen_dependency(dependency)
    }

    fn to_unix(&self, at: Instant) -> Instant {
        self.unix(at)
    }

    fn has_client_data(&self) -> bool {
        self.iter().any(|entry| !entry.key.as_str().starts_with(RESERVED_PREFIX))
    }

    fn all_writers(&self) -> Vec<&Writer> {
        self.seen_writers().collect()
    }
}
