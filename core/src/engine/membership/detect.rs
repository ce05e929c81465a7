//! Connects the [failure detector](crate::membership::detector) to the protocol: sends probes, and turns
//! timeouts into suspicions and `Down` records. `membership::partners` selects the members to probe in each
//! round.

use crate::base::role::PeerRole;
use crate::config::INDIRECT_PROBES_MAX;
use crate::engine::Engine;
use crate::id::{Incarnation, NodeId};
use crate::membership::detector::DetectorAction;
use crate::membership::member::{ACCUSERS_MAX, Member, Status};
use crate::membership::{CONFIRMERS, TRY_EVERY};
use crate::state::State;
use crate::sync::Hashes;
use crate::time::{Duration, Instant};
use crate::transport::links::DialTarget;
use crate::wire::Cause;
use crate::wire::Message;
use alloc::vec::Vec;

impl<S: State> Engine<S> {
    /// Performs the failure detector's steps that are due.
    pub(in crate::engine) fn run_failure_detector(&mut self, now: Instant) {
        self.postpone_detection_on_congested_links(now);
        for id in self.membership.take_refusing_members_to_redial(now) {
            self.dial(DialTarget::Peer(id), now);
        }
        for step in self.membership.detector.take_due_actions(
            &self.config.tuning,
            self.cluster_size_for_suspicion(),
            now,
        ) {
            match step {
                // The probe itself may have been lost, so send another.
                DetectorAction::Ask(id) => {
                    let hashes =
                        if self.config.tuning.strategy.repairs() { Hashes::All } else { Hashes::MembersOnly };
                    self.outbox(&id).queue_summary(hashes, Cause::Silence);
                    self.probe_other_hub(&id);
                }
                DetectorAction::Help(id) => self.request_indirect_probes(&id),
                DetectorAction::Suspect(id) => {
                    self.stats.probes_failed += 1;
                    match self.membership.take_unverified_death_report(&id) {
                        Some(update) => self.mark_down(update),
                        None => self.suspect_member(&id),
                    }
                    if self.is_outbound_only() {
                        // A router that has forgotten the connection may drop its packets without a reset.
                        self.close_links_to_down_member(&id);
                        // The duration of the outage must not count as a response time.
                        self.membership.detector.on_member_inactive(&id);
                    }
                }
                DetectorAction::Down(id) => self.on_suspicion_timeout(&id),
                DetectorAction::Nack { target, requester } => {
                    self.send_control(
                        &requester,
                        Message::ProbeReply { target, heard: false },
                        Cause::Answer,
                    );
                }
            }
        }
    }

    /// Records that a timer fired `late`.
    pub(in crate::engine) fn record_timer_delay(&mut self, late: Duration, now: Instant) {
        let members = self.membership.list().prober_count();
        self.membership.detector.load.record_timer_delay(late, members, self.config.tuning.probe_us);
        self.membership.detector.on_late_timer(late, &self.config.tuning, now);
    }

    /// Returns the cluster size that determines the suspicion timeout.
    ///
    /// A node that knows only its seed would use the shortest timeout, because no member could confirm a suspicion. If
    /// that node is overloaded, the seed is probably busy with many others.
    pub(in crate::engine) fn cluster_size_for_suspicion(&self) -> u32 {
        let known = self.membership.list().prober_count();
        if self.is_overloaded() { known.max(ACCUSERS_MAX as u32 + 1) } else { known }
    }

    /// Returns when the next failure detection step is due.
    pub(in crate::engine) fn detection_deadline(&self) -> Option<Instant> {
        let active = self.cluster_size_for_suspicion();
        let answers = self.membership.detector.deadline(&self.config.tuning, active);
        answers.into_iter().chain(self.membership.refused_redial_deadline()).min()
    }

    /// Handles a refused connection to a member, which suggests that its process has exited.
    pub(in crate::engine) fn on_refused_dial(&mut self, id: &NodeId, now: Instant) {
        let is_linked = self.links.preferred(id).is_some();
        if is_linked
            || !self.lifecycle.is_running()
            || !self.membership.is_refused_dial_crash_evidence(id, &self.config)
        {
            return;
        }
        let own = &self.config.id;
        if self.membership.list().member(id).is_some_and(|member| !member.accusers.contains(own)) {
            self.suspect_member(id);
            self.report_crash_without_broadcast(id);
            // Other nodes must confirm the refusal. Broadcasts use only existing links, so dial the nearest
            // members explicitly.
            for other in self.router().nearest_neighbours() {
                if self.links.preferred(&other).is_none() {
                    self.outbox(&other).member_records.insert(id.clone(), Cause::Silence);
                }
            }
        }
        self.links.back_off(id, now + TRY_EVERY);
        let is_down = self.membership.on_refused_dial(id, now);
        match self.membership.list().member(id).cloned() {
            Some(record) if is_down => self.mark_down(record),
            Some(record) => self.request_suspicion_confirmations(&record),
            None => {}
        }
    }

    /// Sends the record of a member that refuses connections to all connected peers, if the strategy has no broadcast.
    /// The accusers would otherwise never learn of each other, because the hash of the member list omits them.
    pub(in crate::engine) fn report_crash_without_broadcast(&mut self, id: &NodeId) {
        if self.config.tuning.strategy.is_eager() {
            return;
        }
        for peer in self.router().active_peers() {
            self.outbox(&peer).member_records.insert(id.clone(), Cause::Silence);
        }
    }

    /// Sends a suspicion directly to all members that could confirm it, if this node has almost no peers left.
    ///
    /// After most of a cluster has crashed, broadcasts may not reach the survivors. The dials also reveal which
    /// other members refuse connections. Clusters with more than `links_max` members rely on the timeout, so
    /// that an isolated node does not dial thousands of members.
    fn request_suspicion_confirmations(&mut self, suspect: &Member) {
        let is_small = self.membership.list().tree_count() <= self.config.tuning.links_max;
        if is_small && suspect.accusers.len() < CONFIRMERS && self.linked_gossip_partners().len() < CONFIRMERS
        {
            for witness in self.membership.potential_confirmers(suspect).filter(|id| **id != self.config.id) {
                self.outboxes.outbox(witness).member_records.insert(suspect.id.clone(), Cause::Silence);
            }
        }
    }

    /// Records a message from a peer. If the peer is suspect, down or has left, sends it that record so that
    /// it can refute it.
    ///
    /// A leaving node does not send the record, because two leaving nodes would exchange their records
    /// forever.
    pub(in crate::engine) fn on_message_from(&mut self, peer: &NodeId, incarnation: Incarnation) {
        self.resolve_probe(peer);
        let was_suspected = self.membership.list().member(peer).is_some_and(|record| {
            matches!(record.status, Status::Suspect | Status::Down | Status::Left)
                && record.incarnation >= incarnation
        });
        if was_suspected && self.lifecycle.is_running() && !self.skips_suspect_notification(peer) {
            self.outbox(peer).member_records.insert(peer.clone(), Cause::Correction);
        }
    }

    /// Records that the peer is alive, and notifies the nodes that requested an indirect probe of it.
    pub(in crate::engine) fn resolve_probe(&mut self, peer: &NodeId) {
        self.membership.on_probe_response(peer);
        if self.membership.detector.may_be_marked_down_by_peers(&self.config.tuning, self.now) {
            self.membership.mark_all_deaths_unconfirmed();
        }
        for requester in &self.membership.detector.on_message(peer, &self.config.tuning, self.now) {
            let reply = Message::ProbeReply { target: peer.clone(), heard: true };
            self.send_control(requester, reply, Cause::Answer);
        }
    }

    /// Handles a request to probe `target` on behalf of `from`.
    pub(in crate::engine) fn on_indirect_probe_request(
        &mut self,
        from: &NodeId,
        target: NodeId,
        now: Instant,
    ) {
        // A probe on a congested link would wait behind the data that shows that the target is alive.
        let is_delayed = self.links.flow(&target).is_some_and(|flow| self.delays_responses(flow, now));
        let is_alive = target == self.config.id || is_delayed;
        let relayed = !is_alive
            && self.membership.list().is_active(&target)
            && !self.membership.detector.has_failed_direct_probe(&target)
            && self.membership.detector.start_relayed_probe(&target, from, &self.config.tuning, now);
        if relayed {
            self.outbox(&target).queue_summary(Hashes::MembersOnly, Cause::Relay);
        } else {
            self.send_control(from, Message::ProbeReply { target, heard: is_alive }, Cause::Answer);
        }
    }

    /// Handles the result of an indirect probe.
    pub(in crate::engine) fn on_indirect_probe_reply(&mut self, from: &NodeId, target: &NodeId, heard: bool) {
        if heard && from == target {
            self.reject_name_claimant(target);
        }
        if heard {
            self.settle_disputed_death(target);
            self.membership.on_probe_response(target);
            self.membership.detector.on_indirect_ack(target, from);
        } else {
            self.membership.detector.on_nack(target);
        }
    }

    /// Notifies and probes a newly suspected member if it is connected, so that the suspicion is quickly
    /// refuted or confirmed.
    pub(in crate::engine) fn notify_and_probe_suspect(&mut self, id: &NodeId) {
        if self.links.preferred(id).is_some() && !self.skips_suspect_notification(id) {
            self.outbox(id).member_records.insert(id.clone(), Cause::Correction);
            self.outbox(id).queue_summary(Hashes::MembersOnly, Cause::Silence);
        }
    }

    /// Returns `true` if this node leaves it to a suspect's accusers to notify it. Under overload, the suspect probably has
    /// a backlog, which messages from all of its peers would lengthen.
    fn skips_suspect_notification(&self, id: &NodeId) -> bool {
        let Some(member) = self.membership.list().member(id) else { return false };
        self.is_overloaded() && member.status == Status::Suspect && !member.accusers.contains(&self.config.id)
    }

    /// Suspects a member, or confirms an existing suspicion. A client node never does so, because it reaches
    /// the cluster only through its relay.
    pub(in crate::engine) fn suspect_member(&mut self, id: &NodeId) {
        if !self.role().may_suspect_members() {
            return;
        }
        let Some(mut record) = self.membership.list().member(id).cloned() else { return };
        if record.status.is_active() && *id != self.config.id {
            record.status = Status::Suspect;
            let own = self.config.id.clone();
            record.accusers = alloc::vec![own.clone()];
            self.merge_and_broadcast_member(record, None);
            // Notify the other members that suspect this member directly. Their suspicion timers expire
            // first, and the confirmation shortens those timers.
            let named =
                self.membership.list().member(id).map_or(Vec::new(), |member| member.accusers.clone());
            if named.contains(&own) {
                for other in named.iter().filter(|other| **other != own) {
                    self.outbox(other).member_records.insert(id.clone(), Cause::Silence);
                }
            }
        }
    }

    /// Marks a member as down after its suspicion has timed out. If this node has not probed the member
    /// itself, it does so first, because a refutation may still be in transit.
    fn on_suspicion_timeout(&mut self, id: &NodeId) {
        let Some(record) = self.membership.list().member(id).cloned() else { return };
        if record.status != Status::Suspect || self.is_outbound_only() {
            return;
        }
        let has_asked =
            record.accusers.contains(&self.config.id) || self.membership.detector.has_probe_timed_out(id);
        let can_ask = record.role() != PeerRole::BrowserClient || self.links.preferred(id).is_some();
        if can_ask && !has_asked {
            self.probe_reported_down_member(record);
        } else {
            self.mark_down(record);
        }
    }

    /// Probes a member to verify a report that it is down.
    pub(in crate::engine) fn probe_reported_down_member(&mut self, update: Member) {
        self.outbox(&update.id).queue_summary(Hashes::MembersOnly, Cause::Silence);
        self.membership.begin_death_verification(update, self.now);
    }

    fn mark_down(&mut self, record: Member) {
        self.merge_and_broadcast_member(
            Member { status: Status::Down, accusers: Vec::new(), ..record },
            None,
        );
    }

    /// Returns the connected peers that may be able to reach the target.
    fn probe_relay_candidates(&self, target: &NodeId) -> Vec<NodeId> {
        if self.is_outbound_only() {
            // This node needs to know whether its own link works.
            return Vec::new();
        }
        let mut peers = self.linked_gossip_partners();
        peers.retain(|id| id != target && !self.membership.detector.has_failed_direct_probe(id));
        if let Some(member) = self.membership.list().member(target).filter(|member| member.is_outbound_only())
        {
            let hubs = member.hubs();
            peers.retain(|id| hubs.contains(id));
        } else if peers.len() < usize::from(self.config.tuning.indirect_probes) {
            peers.extend(self.peers_linked_to_hub(target));
        }
        peers
    }

    /// Requests indirect probes from random connected peers, and from the relay that last reached the target.
    fn request_indirect_probes(&mut self, target: &NodeId) {
        let detector = &self.membership.detector;
        let mut linked = self.probe_relay_candidates(target);
        let is_uplink = self.is_outbound_only()
            || self.membership.list().member(target).is_some_and(Member::is_outbound_only);
        if is_uplink && linked.is_empty() {
            return self.membership.detector.skip_indirect_probes(target);
        }
        let known =
            detector.last_successful_relay(target).and_then(|id| linked.iter().position(|other| other == id));
        let mut helpers: Vec<NodeId> = known.map(|at| linked.remove(at)).into_iter().collect();
        let mut wanted = self.config.tuning.indirect_probes;
        if wanted > 0 && helpers.is_empty() && self.undiallable_members().any(|id| id == target) {
            // Most peers cannot dial the target either.
            wanted = INDIRECT_PROBES_MAX;
        }
        let count = u32::from(wanted).saturating_sub(helpers.len() as u32);
        let drawn = self.rng.sample(linked.len() as u32, count);
        helpers.extend(drawn.into_iter().map(|at| linked[at as usize].clone()));
        self.membership.detector.set_indirect_probe_count(target, helpers.len() as u8);
        for helper in helpers {
            let request = Message::ProbeRequest { target: target.clone() };
            self.send_control(&helper, request, Cause::Indirect);
        }
    }
}
