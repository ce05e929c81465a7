//! The periodic checks of members that may have failed or returned: suspects, lost and absent members, and browser clients
//! without a relay.

use crate::base::role::PeerRole;
use crate::engine::Engine;
use crate::id::NodeId;
use crate::membership::member::Member;
use crate::state::State;
use crate::sync::Hashes;
use crate::time::Instant;
use crate::transport::links::DialTarget;
use crate::wire::Cause;
use alloc::vec::Vec;

/// The attempt of the current round to reach a lost member.
#[derive(Debug, Clone, Default)]
pub(in crate::engine) struct LostMemberProbe {
    target: Option<NodeId>,
}

impl LostMemberProbe {
    pub(in crate::engine) fn is_for(&self, id: &NodeId) -> bool {
        self.target.as_ref() == Some(id)
    }
}

impl<S: State> Engine<S> {
    /// Probes a random sample of the suspects.
    pub(in crate::engine) fn probe_suspects(&mut self) {
        for id in self.membership.suspects_to_probe(&mut self.rng) {
            self.outbox(&id).queue_summary(Hashes::MembersOnly, Cause::Silence);
        }
    }

    /// Dials members that have recently disappeared and may have restarted.
    pub(in crate::engine) fn dial_absent_members(&mut self, now: Instant) {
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
    pub(in crate::engine) fn probe_next_lost_member(&mut self) {
        if let Some(last) = self.lost_member_probe.target.take()
            && !self.membership.list().is_active(&last)
            && self.links.preferred(&last).is_none()
        {
            self.outboxes.clear(&last);
        }
        self.lost_member_probe.target = self.membership.pick_lost_member(self.stats.rounds, &mut self.rng);
        if let Some(id) = self.lost_member_probe.target.clone() {
            self.outbox(&id).queue_summary(Hashes::All, Cause::Return);
        }
    }

    /// Suspects browser clients whose relay is gone, so that they find another relay or are marked as down.
    ///
    /// The first member of the ring does this for inactive relays. Every node does it for disconnected
    /// clients that name it as their relay.
    pub(in crate::engine) fn suspect_clients_without_relay(&mut self) {
        let members = self.membership.list();
        if !members.has_clients() {
            return;
        }
        let is_first = members.tree_position(&self.config.id) == Some(0);
        let is_orphaned = |member: &&Member| {
            if member.role() != PeerRole::BrowserClient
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
}
