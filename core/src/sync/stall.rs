//! Detects that anti-entropy makes no progress although the members are alive.
//!
//! The detector follows one peer that has writes which this node lacks. It forgets that peer as soon as the writes have arrived in
//! any way, or when the evidence is no longer renewed, as after the peer's crash. Rumors are no progress: small ones can pass a
//! fault that blocks every repair.

use crate::id::NodeId;
use crate::state::{Comparison, State};
use crate::time::{Duration, Instant};

/// Time without progress after which replication counts as stalled.
pub(crate) const STALLED_AFTER: Duration = Duration::from_secs(60);

/// How long evidence stays valid, in addition to [`EVIDENCE_ROUNDS`]. A node that keeps failing renews it every few seconds.
const EVIDENCE_RETENTION: Duration = Duration::from_secs(25);
const EVIDENCE_ROUNDS: u64 = 5;

/// The repair from one peer that has not made progress.
#[derive(Debug, Clone)]
struct PendingRepair<D> {
    peer: NodeId,
    /// The first digest of the peer that had missing writes. `None` if not even that has arrived.
    digest: Option<D>,
    progressed_at: Instant,
    confirmed_at: Instant,
}

/// The state of the detection.
#[derive(Debug, Clone)]
pub(crate) struct StallDetector<S: State> {
    pending: Option<PendingRepair<S::Digest>>,
}

impl<S: State> StallDetector<S> {
    pub(crate) fn new() -> Self {
        Self { pending: None }
    }

    /// Records that the peer's `digest` has writes that this node lacks, or with `None` that a comparison has failed.
    pub(crate) fn on_missing_writes(&mut self, peer: &NodeId, digest: Option<&S::Digest>, now: Instant) {
        // A digest is better evidence.
        self.pending.take_if(|pending| pending.peer != *peer && pending.digest.is_none() && digest.is_some());
        let pending = self.pending.get_or_insert_with(|| PendingRepair {
            peer: peer.clone(),
            digest: None,
            progressed_at: now,
            confirmed_at: now,
        });
        if pending.peer != *peer {
            return;
        }
        pending.confirmed_at = now;
        if pending.digest.is_none() {
            pending.digest = digest.cloned();
        }
    }

    /// Records that a long transfer from any peer is under way.
    pub(crate) fn on_progress(&mut self, now: Instant) {
        if let Some(pending) = &mut self.pending {
            pending.progressed_at = now;
        }
    }

    /// Records that this node has everything that the peer has.
    pub(crate) fn on_repaired(&mut self, peer: &NodeId) {
        self.pending.take_if(|pending| pending.peer == *peer);
    }

    /// Ends the wait if the writes have arrived, or if the evidence has expired. Call this in each round.
    pub(crate) fn review(&mut self, state: &S, interval: Duration, now: Instant) {
        let has_arrived =
            |digest: &S::Digest| matches!(state.compare(digest), Comparison::Equal | Comparison::Newer);
        self.pending.take_if(|pending| {
            now.since(pending.confirmed_at) > EVIDENCE_RETENTION + interval * EVIDENCE_ROUNDS
                || pending.digest.as_ref().is_some_and(has_arrived)
        });
    }

    /// Returns the peer, and the time of the last progress, if replication has stalled.
    ///
    /// Failed comparisons alone count only if the node `is_cut_off` from all peers. Otherwise it probably has all writes.
    pub(crate) fn stall(&self, is_cut_off: bool, now: Instant) -> Option<(&NodeId, Instant)> {
        let pending = self.pending.as_ref().filter(|pending| is_cut_off || pending.digest.is_some())?;
        // A single comparison shows nothing, however long the rounds are.
        let is_confirmed = pending.confirmed_at.since(pending.progressed_at) >= STALLED_AFTER / 2;
        let is_stalled = is_confirmed && now.since(pending.progressed_at) >= STALLED_AFTER;
        is_stalled.then_some((&pending.peer, pending.progressed_at))
    }
}
