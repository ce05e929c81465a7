//! Detects states that have seen the same writes but have different hashes, which anti-entropy cannot repair.
//!
//! A peer's hash and its digest arrive in separate messages, and its state can change in between. A digest therefore counts as
//! evidence only if the peer has sent the same hash before and after it, and this node's hash has not changed either.
//! The check sends no message, and its only effect is a [`Notice::StatesDiverged`].

use crate::engine::{Engine, Notice};
use crate::hash::StateHash;
use crate::id::{Incarnation, NodeId};
use crate::ordered::Map;
use crate::state::Comparison;
use crate::state::State;
use crate::time::{Duration, Instant};

/// Minimum number of digests that count as evidence. One could have overtaken a hash on a second link.
const EVIDENCE_MIN: u32 = 3;

/// Minimum time between the first evidence and the notice. A store that has lost values restores them within a few rounds.
const DIVERGED_MIN: Duration = Duration::from_secs(15);

const CAUSES: &str = "both nodes have seen the same writes, but their states differ; if a node has restarted with a generation \
    that it had used before, give each start a larger one and repeat the lost writes; otherwise test the state with \
    `assert_state_laws`";

/// The peers whose state has not been equal to this node's since their hash last differed.
#[derive(Debug, Clone, Default)]
pub(in crate::engine) struct Divergence {
    /// This node's hash at the time of all `mismatches`.
    own_hash: StateHash,
    mismatches: Map<NodeId, Mismatch>,
    /// Unlike `mismatches`, the evidence outlives writes, so that a busy cluster is checked too.
    evidence: Map<NodeId, Evidence>,
}

/// The latest hash of a peer, which differs from this node's.
#[derive(Debug, Clone, Copy)]
struct Mismatch {
    hash: StateHash,
    /// A restarted peer can return to an earlier hash.
    incarnation: Incarnation,
    /// Whether a digest has since shown that the peer has seen the same writes.
    has_same_writes: bool,
}

#[derive(Debug, Clone, Copy)]
struct Evidence {
    count: u32,
    first_at: Instant,
    is_reported: bool,
}

impl Divergence {
    /// Discards the records of a peer that is in sync or has been purged.
    pub(in crate::engine) fn forget(&mut self, peer: &NodeId) {
        self.mismatches.remove(peer);
        self.evidence.remove(peer);
    }

    /// Records a mismatch. Returns `true` if it turns the peer's latest digest into evidence.
    fn record_mismatch(&mut self, peer: &NodeId, mismatch: Mismatch, own_hash: StateHash) -> bool {
        if own_hash != self.own_hash {
            self.own_hash = own_hash;
            self.mismatches.clear();
        }
        let Some(previous) = self.mismatches.insert(peer.clone(), mismatch) else { return false };
        previous.has_same_writes
            && previous.hash == mismatch.hash
            && previous.incarnation == mismatch.incarnation
    }

    /// Counts evidence. Returns `true` if it is sufficient for the first time.
    fn record_evidence(&mut self, peer: &NodeId, now: Instant) -> bool {
        let empty = || Evidence { count: 0, first_at: now, is_reported: false };
        let evidence = self.evidence.or_insert_with(peer.clone(), empty);
        if evidence.is_reported {
            return false;
        }
        evidence.count += 1;
        evidence.is_reported = evidence.count >= EVIDENCE_MIN && now.since(evidence.first_at) >= DIVERGED_MIN;
        evidence.is_reported
    }
}

impl<S: State> Engine<S> {
    /// Records that a peer's `hash` differs from `own_hash`, and reports the peer if that cannot be repaired.
    pub(super) fn check_hash_for_divergence(&mut self, peer: &NodeId, hash: StateHash, own_hash: StateHash) {
        // A browser client is not trusted with other nodes' writes, so it may differ permanently.
        if !self.role_of(peer).may_forward_writes() {
            return;
        }
        let Some(incarnation) = self.links.incarnation(peer) else { return };
        let mismatch = Mismatch { hash, incarnation, has_same_writes: false };
        if !self.divergence.record_mismatch(peer, mismatch, own_hash) {
            return;
        }
        if self.divergence.record_evidence(peer, self.now) {
            self.queue_notice(Notice::StatesDiverged { peer: peer.clone(), reason: CAUSES.into() });
        }
    }

    /// Records whether a peer with a different hash has seen the same writes as this node.
    pub(super) fn check_digest_for_divergence(&mut self, peer: &NodeId, theirs: &S::Digest) {
        let Some(mismatch) = self.divergence.mismatches.get_mut(peer) else { return };
        let is_unchanged = self.state.version().hash == self.divergence.own_hash;
        mismatch.has_same_writes = is_unchanged
            && match self.state.extras() {
                Some(extras) => extras.has_same_writes(theirs),
                None => self.state.compare(theirs) == Comparison::Equal,
            };
    }
}
