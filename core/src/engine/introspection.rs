//! Read-only views of the engine's pending work, for observers: broadcast targets, outboxes, probes,
//! suspicions and the next round.

use super::Engine;
use crate::id::NodeId;
use crate::membership::detector::Suspicion;
use crate::state::{Progress, State};
use crate::time::Instant;
use crate::transport::limiter::Purpose;
use alloc::vec::Vec;

/// A summary of the messages that are pending for one peer.
#[non_exhaustive]
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Backlog {
    /// Whether the pending messages include data, as opposed to requests only.
    pub payload: bool,
    /// Whether the rate limiter has deferred the pending messages.
    pub denied: bool,
    /// The earliest time at which a rate-limiter token is available. `None` if no message is waiting for the
    /// rate limiter, or if no token will ever be available.
    pub token_at: Option<Instant>,
}

/// A probe that has not been answered yet.
#[non_exhaustive]
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PendingProbe<'a> {
    /// The probed member.
    pub id: &'a NodeId,
    /// When the probe started.
    pub since: Instant,
    /// When this node will suspect the member if there is no response.
    pub suspected_at: Instant,
    /// The number of indirect probes requested.
    pub helpers: u8,
}

#[doc(hidden)]
impl<S: State> Engine<S> {
    /// Returns the suspected members, sorted by name.
    pub fn suspects(&self) -> impl Iterator<Item = &NodeId> {
        self.membership.detector.suspicions.suspects()
    }

    /// Returns the pending suspicions with their deadlines, sorted by member name.
    pub fn suspicions(&self) -> impl Iterator<Item = Suspicion<'_>> {
        let tuning = self.membership.detector.load_adjusted_tuning(&self.config.tuning);
        self.membership.detector.suspicions.iter(&tuning, self.cluster_size_for_suspicion())
    }

    /// Returns the pending probes, sorted by member name.
    pub fn pending_probes(&self) -> impl Iterator<Item = PendingProbe<'_>> {
        let pending_probes = self.membership.detector.pending_probes(&self.config.tuning);
        pending_probes.map(|(id, since, suspected_at, helpers)| PendingProbe {
            id,
            since,
            suspected_at,
            helpers,
        })
    }

    /// Returns the peers to which this node sends a local write immediately. The list is empty for the
    /// `random` strategy.
    pub fn pushes_to(&self) -> Vec<NodeId> {
        self.router().write_targets(None, None).into_iter().map(|(id, _)| id).collect()
    }

    /// Returns a summary of the messages pending for a peer, or `None` if there are none.
    pub fn backlog(&self, peer: &NodeId) -> Option<Backlog> {
        let outbox = self.outboxes.get(peer)?;
        if outbox.is_empty() {
            return None;
        }
        let blocked = outbox.awaited_limiter_token();
        Some(Backlog {
            payload: outbox.has_updates_or_repair_batch(),
            denied: blocked.is_some(),
            token_at: blocked.and_then(|purpose: Purpose| self.outboxes.limiter().ready_at(purpose)),
        })
    }

    /// Returns the source and the progress of the current multi-batch repair, if there is one.
    pub fn repair(&self) -> Option<(&NodeId, Progress)> {
        self.repairs.progress()
    }

    /// Returns when the next gossip round starts, on this node's clock.
    pub fn next_round(&self) -> Instant {
        self.round_timer.deadline()
    }
}
