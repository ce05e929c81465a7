//! The periodic gossip round: starts exchanges with random partners, probes suspects and lost members, dials
//! neighbours and closes idle links.

use super::Engine;
use crate::engine::event::Event;
use crate::id::NodeId;
use crate::membership::member::Member;
use crate::state::State;
use crate::sync::PendingSummary;
use crate::time::Instant;
use crate::transport::links::DialTarget;
use crate::wire::Cause;
use crate::wire::{self, Codec, MessageKind};
use alloc::vec::Vec;

/// Ratio of the shortest round of an overloaded node to its scheduling delay. An exchange ends in that time.
const DELAYS_PER_ROUND: u64 = 4;

impl<S: State> Engine<S> {
    pub(super) fn on_round(&mut self, now: Instant) {
        let tuning = self.config.tuning;
        self.stats.rounds += 1;
        self.emit(Event::Round { number: self.stats.rounds });
        self.membership.detector.load.decay_peak_delay();
        let interval = tuning.interval_us.max(self.overload_delay() * DELAYS_PER_ROUND);
        self.next_round_at = now + self.rng.jitter(interval, tuning.jitter_percent);
        self.repairs.end_if_timed_out(now);
        self.broadcast.on_round(&self.config.id, self.membership.list(), self.stats.rounds, now);
        if self.router().has_peer_without_range_support() {
            self.broadcast.restart_tree_fallback(now);
        }
        self.report_rumor_loss(now);

        self.request_late_receipts(now);
        if self.is_outbound_only() {
            self.sync_with_next_hub(now);
        } else {
            self.sync_random_partners(tuning.fanout);
            self.probe_suspects();
            self.probe_next_lost_member();
            self.membership.schedule_absent_check(now);
            self.dial_seeds(now);
            self.redial_purged_member(now);
        }
        self.update_undiallable_members(now);
        let pace = self.throttle_inputs();
        if self.broadcast.throttle.is_member_list_stable(pace, now)
            || now >= self.broadcast.throttle.earliest_dial_time(pace, self.now)
        {
            self.dial_neighbours_and_record_children(now);
        }
        self.broadcast.throttle.track_cluster_growth(pace);
        self.close_unused_links(now);
        self.purge_inactive_members(now);
        self.suspect_clients_without_relay();
        self.retry_instance_lists();
        self.retry_unlinked_outboxes();
        self.send_unknown_message();
    }

    /// Suspects light clients whose relay is gone, so that they find another relay or are marked as down.
    ///
    /// The first member of the ring does this for inactive relays. Every node does it for disconnected
    /// clients that name it as their relay.
    fn suspect_clients_without_relay(&mut self) {
        let members = self.membership.list();
        if !members.has_clients() {
            return;
        }
        let is_first = members.tree_position(&self.config.id) == Some(0);
        let is_orphaned = |member: &&Member| {
            if !member.is_light_client()
                || !member.status.is_active()
                || self.links.is_linked_or_dialling(&member.id)
            {
                return false;
            }
            match &member.relay {
                Some(relay) if *relay == self.config.id => true,
                relay => is_first && relay.as_ref().is_none_or(|relay| !members.is_active(relay)),
            }
        };
        let orphans: Vec<NodeId> =
            self.membership.list().iter().filter(is_orphaned).map(|member| member.id.clone()).collect();
        for id in orphans {
            self.suspect_member(&id);
        }
    }

    /// Sends a message of an unknown type to one peer, to test forward compatibility. See
    /// [`EngineConfig::preview`](crate::EngineConfig::preview).
    fn send_unknown_message(&mut self) {
        let peers = if self.config.preview { self.links.peers() } else { Default::default() };
        let Some(peer) = peers.iter().nth(self.rng.below(peers.len() as u64) as usize) else { return };
        if let Some(link) = self.links.preferred(peer)
            && self.links.get(link).is_some_and(|link| link.codec == Codec::Postcard)
        {
            let description = (0, MessageKind::Survey, 0, Cause::Survey);
            self.send_frame(link, Some(peer), description, wire::encode_unknown_message());
        }
    }

    /// Retries the outboxes of the peers that have no link.
    fn retry_unlinked_outboxes(&mut self) {
        self.outboxes.schedule_flushes_and_prune(|id| self.links.is_linked_or_dialling(id));
        self.broadcast.throttle.retain_joining_peers(|id| self.links.is_linked_or_dialling(id));
    }

    pub(super) fn sync_random_partners(&mut self, count: u32) -> Vec<NodeId> {
        let strategy = self.config.tuning.strategy;
        let mut linked = self.linked_gossip_partners();
        let keeps_links = strategy.is_eager() || self.is_overloaded();
        // During a partition, links appear to be open until they time out.
        linked.retain(|id| !self.membership.detector.has_failed_direct_probe(id));
        let ids = self.membership.pick_gossip_partners(count, &linked, keeps_links, &mut self.rng);
        for id in &ids {
            self.queue_round_summary(id);
        }
        ids
    }

    pub(super) fn queue_round_summary(&mut self, peer: &NodeId) {
        // The first sync must be resumed even under a strategy without anti-entropy.
        let includes_state_hash =
            self.config.tuning.strategy.repairs() || self.first_sync.is_overdue(self.now);
        self.outbox(peer).queue_summary(PendingSummary { includes_state_hash, cause: Cause::Round });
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

    pub(super) fn probe_suspects(&mut self) {
        for id in self.membership.suspects_to_probe(&mut self.rng) {
            self.outbox(&id)
                .queue_summary(PendingSummary { includes_state_hash: false, cause: Cause::Silence });
        }
    }

    /// Dials members that have recently disappeared and may have restarted.
    pub(super) fn dial_absent_members(&mut self, now: Instant) {
        if self.membership.absent_dial_deadline().is_none_or(|at| now < at) {
            return;
        }
        for id in self.membership.take_absent_members_to_dial(&|id| self.links.is_linked_or_dialling(id), now)
        {
            // These dials never evict another link.
            let has_room = self.links.node_link_count() < self.config.tuning.links_max;
            if has_room && self.links.preferred(&id).is_none() {
                self.dial(DialTarget::Peer(id), now);
            }
        }
    }

    /// Stops dialling the down member that the previous round selected, and selects another one.
    pub(super) fn probe_next_lost_member(&mut self) {
        if let Some(last) = self.probed_lost_member.take()
            && !self.membership.list().is_active(&last)
            && self.links.preferred(&last).is_none()
        {
            self.outboxes.clear(&last);
        }
        self.probed_lost_member = self.membership.pick_lost_member(self.stats.rounds, &mut self.rng);
        if let Some(id) = self.probed_lost_member.clone() {
            self.outbox(&id)
                .queue_summary(PendingSummary { includes_state_hash: true, cause: Cause::Return });
        }
    }
}
