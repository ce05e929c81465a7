//! Lets repair batches grow on fast links, and keeps the failure detector correct if such a link slows down.
//!
//! A grown batch takes 16 s at 256 kbit/s. If it waits in a deep queue in front of its receiver, it blocks the messages of all
//! other peers for that time. The receiver then receives neither responses nor suspicions of itself, and TCP may stop its own messages
//! too. It refutes blindly, and the sender vouches for it. A receiver that loses power during a batch is detected that much later.

use crate::config::BatchSize;
use crate::engine::Engine;
use crate::id::{LinkId, NodeId};
use crate::state::State;
use crate::time::{Duration, Instant};
use crate::wire::{self, Codec};
use alloc::vec::Vec;

/// Batches grow only within this total of unconfirmed batches on all links. It bounds the memory of a node from which many
/// peers sync concurrently, and still fills eight links.
const BATCH_BUDGET_BYTES: u64 = 4 << 20;

/// Time for which one frame must have been the only incoming data before the downlink counts as blocked. It is also the interval
/// between refutations, and is half of the shortest suspicion timeout at the default settings.
const BLOCKED_AFTER: Duration = Duration::from_secs(2);

/// The refutations of suspicions that this node could not receive.
#[derive(Debug, Clone)]
pub(in crate::engine) struct BlindRefutations {
    last_at: Instant,
}

impl BlindRefutations {
    pub(in crate::engine) fn new(now: Instant) -> Self {
        Self { last_at: now }
    }
}

impl<S: State> Engine<S> {
    /// Returns the size to which the next repair batch for the peer may grow, or 0 if it may not.
    pub(in crate::engine) fn grown_batch_bytes(&self, peer: &NodeId) -> usize {
        let Some(link) = self.links.preferred(peer).and_then(|id| self.links.get(id)) else { return 0 };
        // JSON multiplies the size of a batch.
        let is_accepted = self.links.supports(peer, wire::GROWN_BATCHES) && link.codec == Codec::Postcard;
        if self.config.batch_size == BatchSize::Fixed || !is_accepted {
            return 0;
        }
        let free_bytes = BATCH_BUDGET_BYTES.saturating_sub(self.links.batch_bytes_in_flight());
        link.flow.grown_batch_bytes().min(free_bytes) as usize
    }

    /// If the slow frame on the link `id` blocks all other links, restarts this node's probes and suspicions, and refutes the
    /// suspicions that it cannot receive.
    pub(in crate::engine) fn protect_against_blocked_downlink(&mut self, id: LinkId, now: Instant) {
        // The hubs of an outbound-only node ask each other, and one of them is the sender.
        if self.config.batch_size == BatchSize::Fixed
            || !self.role().is_diallable()
            || !self.lifecycle.is_running()
        {
            return;
        }
        let Some(slow_since) = self.links.get(id).and_then(|link| link.flow.slow_frame_since) else { return };
        let alone_since = slow_since.max(self.links.last_received_except_on(id));
        if now < alone_since.max(self.blind_refutations.last_at) + BLOCKED_AFTER {
            return;
        }
        self.blind_refutations.last_at = now;
        let members: Vec<NodeId> = self.members().iter().map(|member| member.id.clone()).collect();
        for member in members {
            self.membership.detector.restart_timers(&member, &self.config.tuning, now);
        }
        let incarnation = self.membership.own().incarnation.next();
        self.merge_and_broadcast_member(self.membership.own_record_with_incarnation(incarnation), None);
    }
}
