//! Random gossip: in each round, a node compares its state with those of a few random members (Demers et al., "Epidemic
//! Algorithms for Replicated Database Maintenance", 1987).
//!
//! This file chooses the partners and queues a `Summary` for each. `replication/exchange.rs` handles the messages that follow:
//!
//! ```text
//! node                         partner
//!   | -- Summary (state hash) --> |   With an equal hash, the partner responds `InSync`, and the exchange ends.
//!   | <-- Digest ---------------- |   The partner describes the writes that it has seen.
//!   | -- Delta, own digest -----> |   Push: the writes that the partner is missing.
//!   | <-- Delta ----------------- |   Pull: the writes that the node is missing.
//! ```
//!
//! The summary is also the failure detector's probe, so every strategy sends it.

use super::Engine;
use crate::id::NodeId;
use crate::sort::sort;
use crate::state::State;
use crate::sync::Hashes;
use crate::wire::Cause;
use alloc::vec::Vec;

/// One gossip partner in this many is drawn from all members, and the rest from connected peers. This applies
/// only to strategies that keep links open.
///
/// A handshake costs more than a hundred summaries, and anti-entropy over open links finds differences just
/// as reliably. With this value an idle node dials once in ten rounds, which matches how long it keeps an
/// unused link (`link_idle_us`).
const DRAWN_FROM_ALL: u64 = 10;

/// Replaces [`DRAWN_FROM_ALL`] while the cluster is quiet. These dials find failed members that have no healthy neighbour, which
/// requires several failures, and the first of those ends the quiet.
const DRAWN_FROM_ALL_WHEN_QUIET: u64 = 60;

/// Number of rounds without a change of the member list after which the cluster is quiet.
const ROUNDS_UNTIL_QUIET: u64 = 15;

/// Raises the probability of drawing a gossip partner from all members while some are suspected. The
/// probability is this factor times the suspected fraction of the cluster, and at most one half.
const SUSPECTS_COUNT: u64 = 4;

impl<S: State> Engine<S> {
    /// Starts an exchange with up to `count` random members, and returns those members.
    pub(super) fn sync_random_partners(&mut self, count: u32) -> Vec<NodeId> {
        let partners = self.pick_gossip_partners(count);
        for partner in &partners {
            self.queue_round_summary(partner);
        }
        self.open_contacts(&partners);
        partners
    }

    /// Queues the first message of an exchange.
    pub(super) fn queue_round_summary(&mut self, peer: &NodeId) {
        // The first sync must be resumed even under a strategy without anti-entropy.
        let compares_state = self.config.tuning.strategy.repairs() || self.first_sync.is_overdue(self.now);
        let hashes = if compares_state { Hashes::All } else { Hashes::MembersOnly };
        self.outbox(peer).queue_summary(hashes, Cause::Round);
    }

    /// Returns up to `count` distinct random active members other than this node.
    fn pick_gossip_partners(&mut self, count: u32) -> Vec<NodeId> {
        let mut linked = self.linked_gossip_partners();
        // During a partition, links appear to be open until they time out.
        linked.retain(|id| !self.membership.detector.has_failed_direct_probe(id));
        if self.membership.own().is_client() {
            let drawn = self.rng.sample(linked.len() as u32, count);
            return drawn.into_iter().map(|at| linked[at as usize].clone()).collect();
        }
        let keeps_links = self.config.tuning.strategy.is_eager() || self.is_overloaded();
        let mut partners = Vec::new();
        if keeps_links && !linked.is_empty() {
            partners = self.sample_linked_peers(count, &linked);
        }
        partners.extend(self.sample_ring_members(count - partners.len() as u32));
        sort(&mut partners);
        partners.dedup();
        partners
    }

    /// Draws most of `count` partners from `linked`. The caller draws the rest from all members.
    fn sample_linked_peers(&mut self, count: u32, linked: &[NodeId]) -> Vec<NodeId> {
        // If many members are suspected, others may have failed unnoticed, because all peers that were
        // connected to them failed too.
        let suspects = self.membership.detector.suspicions.suspects().count() as u64;
        let active = u64::from(self.membership.list().prober_count());
        let drawn_from_all =
            if suspects == 0 && self.is_quiet(linked) { DRAWN_FROM_ALL_WHEN_QUIET } else { DRAWN_FROM_ALL };
        let mut partners = Vec::new();
        for _ in 0..count {
            if self.rng.below(drawn_from_all) > 0
                && self.rng.below(active) >= (suspects * SUSPECTS_COUNT).min(active / 2)
            {
                partners.push(linked[self.rng.below(linked.len() as u64) as usize].clone());
            }
        }
        partners
    }

    /// Returns `true` if the member list has not changed for a while, and the `linked` peers include the nearest neighbours. Every
    /// member is then probed over open links.
    fn is_quiet(&self, linked: &[NodeId]) -> bool {
        let unchanged_for = self.now.since(self.broadcast.throttle.member_list_changed_at());
        unchanged_for >= self.config.tuning.interval_us * ROUNDS_UNTIL_QUIET
            && self.router().nearest_neighbours().iter().all(|id| linked.contains(id))
    }

    /// Returns up to `count` distinct random members of the ring, other than this node.
    fn sample_ring_members(&mut self, count: u32) -> Vec<NodeId> {
        let members = self.membership.list();
        let own = members.tree_position(&self.config.id);
        let others = members.tree_count() - u32::from(own.is_some());
        let drawn = self.rng.sample(others, count);
        let positions = drawn.into_iter().map(|at| at + u32::from(own.is_some_and(|own| at >= own)));
        positions.filter_map(|at| members.tree_at(at)).map(|member| member.id.clone()).collect()
    }

    /// Returns the active members that have an established link. Outbound-only peers are omitted, because they start their
    /// own exchanges. An outbound-only node uses only its hubs.
    pub(super) fn linked_gossip_partners(&self) -> Vec<NodeId> {
        if self.is_outbound_only() {
            return self.connected_hubs().to_vec();
        }
        let mut peers = self.router().active_peers();
        peers.retain(|peer| !self.links.is_outbound_only(peer));
        peers
    }
}
