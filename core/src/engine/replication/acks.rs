//! Requests and sends write acknowledgements. [`sync::acks`](crate::sync::acks) keeps the state.
//!
//! A wait first selects only as many peers as it needs, and prefers those that receive this node's rumors
//! directly. A request travels with the next rumor to that peer, or alone if none is pending. The wait selects
//! more peers if the responses are late.

use crate::engine::send::OutgoingMessage;
use crate::engine::{Engine, Notice};
use crate::id::{NodeId, Writer};
use crate::membership::{Member, Status};
use crate::sort::sort;
use crate::state::State;
use crate::sync::Hashes;
use crate::sync::acks::{
    ACKS_TIMEOUT, AckId, AckRequests, AckResponse, AckWait, AckWaits, Acknowledgers, SLOW_AFTER,
};
use crate::time::{Duration, Instant};
use crate::wire::{Cause, Extensions, Signal, WritePrefix};
use alloc::vec::Vec;

/// A step of a wait's search for peers that acknowledge.
struct AckPeerSelectionStage {
    /// The age of the wait at which the stage begins.
    starts_after: Duration,
    /// The number of connected peers to select beyond the requested number.
    extra_peers: usize,
    /// The number of members to dial beyond those that the requested number needs. A stage that dials also
    /// repeats the unanswered requests.
    extra_dials: usize,
}

const STAGES: [AckPeerSelectionStage; 4] = [
    AckPeerSelectionStage { starts_after: Duration::ZERO, extra_peers: 0, extra_dials: 0 },
    AckPeerSelectionStage { starts_after: SLOW_AFTER, extra_peers: 2, extra_dials: 0 },
    AckPeerSelectionStage {
        starts_after: Duration::from_millis(200),
        extra_peers: usize::MAX,
        extra_dials: 0,
    },
    AckPeerSelectionStage {
        starts_after: Duration::from_millis(800),
        extra_peers: usize::MAX,
        extra_dials: 8,
    },
];

/// The acknowledgements that this node waits for, and those that its peers have requested.
#[derive(Debug, Clone, Default)]
pub(in crate::engine) struct Acks {
    waits: AckWaits,
    requests: AckRequests,
}

impl Acks {
    /// Discards a peer's acknowledgements when a link to it opens or closes, because it may have restarted without its data.
    pub(in crate::engine) fn on_link_changed(&mut self, peer: &NodeId, now: Instant) {
        self.waits.discard_peer_acks(peer, now);
    }

    /// Records that a peer's state is equal to this node's. That satisfies every dependency, so none needs to be sent.
    pub(in crate::engine) fn on_equal_state(&mut self, peer: &NodeId, now: Instant) {
        self.waits.confirm_dependencies(peer, now);
    }

    pub(in crate::engine) fn on_store_replaced(&mut self) {
        self.waits.forget_dependencies();
    }

    pub(in crate::engine) fn wait_deadline(&self) -> Option<Instant> {
        self.waits.deadline()
    }

    pub(in crate::engine) fn request_deadline(&self) -> Option<Instant> {
        self.requests.deadline()
    }
}

impl<S: State> Engine<S> {
    /// Starts waiting until `count` other nodes have received all writes that this node has made so far.
    ///
    /// If a delete or a removal found some or all of its data already removed, these nodes must also have received
    /// the writes that removed it.
    ///
    /// A [`Notice::Acks`] reports the result, at the latest after [`ACKS_TIMEOUT`]. The wait ends
    /// earlier if all other members have acknowledged. Browser clients and leaving nodes do not count.
    pub fn request_acks(&mut self, count: u32, now: Instant) -> AckId {
        self.begin_ack_wait(count, Acknowledgers::Diallable, now)
    }

    /// Like [`request_acks`](Self::request_acks) for one node, which may also be outbound-only.
    #[doc(hidden)]
    pub fn request_ack_from_any_node(&mut self, now: Instant) -> AckId {
        self.begin_ack_wait(1, Acknowledgers::AllNodes, now)
    }

    fn begin_ack_wait(&mut self, count: u32, acknowledgers: Acknowledgers, now: Instant) -> AckId {
        self.advance_time(now);
        let prefix = self.own_write_prefix();
        let dependencies =
            self.state.extras_mut().map(|extras| extras.take_dependencies()).unwrap_or_default();
        let id = self.acks.waits.begin(prefix.unwrap_or_default(), dependencies, count, acknowledgers, now);
        if prefix.is_none() || self.lifecycle.is_stopped() {
            self.finish_ack_waits(true, now);
        }
        id
    }

    fn own_write_prefix(&self) -> Option<WritePrefix> {
        self.state
            .last_write()
            .map(|(generation, sequence)| WritePrefix { generation, last_sequence: sequence })
    }

    /// Handles the request for an acknowledgement in a frame's extensions, if there is one.
    pub(in crate::engine) fn on_ack_request(&mut self, from: &NodeId, extensions: Extensions, now: Instant) {
        if let Some(request) = extensions.ack_request {
            self.acks.requests.on_request(from, request, extensions.ack_dependencies, now);
        }
    }

    /// Records an acknowledgement, and flushes a request that may have been waiting for it.
    pub(in crate::engine) fn on_ack(
        &mut self,
        from: &NodeId,
        writes: WritePrefix,
        dependency_revision: u64,
        now: Instant,
    ) {
        self.acks.waits.on_ack(from, writes, dependency_revision, now);
        if self.outboxes.get(from).is_some_and(|outbox| outbox.is_ack_request_pending) {
            self.outboxes.schedule_flush(from);
        }
    }

    /// Queues the requests that are due, and ends the waits that are complete.
    pub(in crate::engine) fn advance_ack_waits(&mut self, now: Instant) {
        if self.acks.waits.waits.is_empty() {
            return;
        }
        // After a restore from a snapshot, peers may have other writes under the same sequence numbers. Their
        // acknowledgements mean nothing until the state has confirmed its writes, or has renumbered them.
        let prefix = self.own_write_prefix().unwrap_or_default();
        let is_confirmed = self.may_broadcast_own_writes();
        if !is_confirmed || prefix.generation != self.acks.waits.own_writer_generation() {
            self.acks.waits.restart_all_waits(prefix, now);
        }
        for index in 0..self.acks.waits.waits.len() {
            let wait = self.acks.waits.waits[index].clone();
            if wait.reselect_peers_at > now {
                continue;
            }
            let next = STAGES.partition_point(|stage| stage.starts_after <= now.since(wait.started_at));
            let stage = &STAGES[next - 1];
            let peers = self.select_acknowledgers(&wait, stage, now);
            if is_confirmed {
                for peer in &peers {
                    if self.acks.waits.request_ack(peer, &wait, stage.extra_dials > 0, now) {
                        self.outbox(peer).is_ack_request_pending = true;
                    }
                }
            }
            let next_at = wait.started_at + STAGES.get(next).map_or(ACKS_TIMEOUT, |stage| stage.starts_after);
            let wait = &mut self.acks.waits.waits[index];
            wait.acks_to_finish = wait.requested_acks.min(peers.len() as u32);
            wait.reselect_peers_at = if is_confirmed { next_at } else { now + SLOW_AFTER };
        }
        self.finish_ack_waits(false, now);
        self.acks.waits.remove_unlinked_peers(|peer| self.links.is_linked_or_dialling(peer));
    }

    /// Ends and reports the waits that are complete, or all waits if `all` is set.
    pub(in crate::engine) fn finish_ack_waits(&mut self, all: bool, now: Instant) {
        let members = self.membership.list();
        let is_outbound_only = |id: &NodeId| members.member(id).is_some_and(Member::is_outbound_only);
        for (id, acks) in self.acks.waits.finish(all, is_outbound_only, now) {
            self.queue_notice(Notice::Acks { id, acks });
        }
    }

    /// Returns the members from which to request the acknowledgements of `wait`.
    fn select_acknowledgers(
        &self,
        wait: &AckWait,
        stage: &AckPeerSelectionStage,
        now: Instant,
    ) -> Vec<NodeId> {
        let own = &self.config.id;
        let members = self.membership.list();
        let count = wait.requested_acks as usize;
        let peers = self.links.peers();
        let accepts_client = |member: &Member| {
            wait.acknowledgers == Acknowledgers::AllNodes
                && member.is_outbound_only()
                && peers.contains(&member.id)
        };
        let is_eligible = |member: &&Member| {
            matches!(member.status, Status::Alive | Status::Suspect)
                && (!member.is_client() || accepts_client(member))
                && member.id != *own
        };
        let targets = self.router().write_targets(None, None);
        // `false` sorts first. The last two fields order the members along the ring, starting after this node,
        // so that different writers choose different peers.
        let rank = |member: &Member| {
            let id = &member.id;
            let is_slow = member.status == Status::Suspect || self.acks.waits.is_slow(id, now);
            let is_indirect = targets.iter().all(|(target, _)| target != id);
            (is_slow, is_indirect, id < own, id.clone())
        };
        let mut connected: Vec<_> =
            peers.iter().filter_map(|id| members.member(id)).filter(is_eligible).map(rank).collect();
        sort(&mut connected);
        let dials = count.saturating_sub(connected.len()) + stage.extra_dials;
        let successors = members.iter().skip_while(|member| member.id <= *own);
        let ring = successors.chain(members.iter().take_while(|member| member.id < *own));
        let unconnected = ring.filter(is_eligible).filter(|member| !peers.contains(&member.id)).take(dials);
        let connected =
            connected.into_iter().map(|(.., id)| id).take(count.saturating_add(stage.extra_peers));
        connected.chain(unconnected.map(|member| member.id.clone())).collect()
    }

    /// Returns `true` if the pending updates and the pending request may be sent to `peer` without a token.
    ///
    /// The peer's responses limit the rate of such messages, because only one can be unacknowledged.
    pub(in crate::engine) fn is_exempt_from_limiter(&self, peer: &NodeId) -> bool {
        self.outboxes.get(peer).is_some_and(|outbox| outbox.is_ack_request_pending)
            && self.config.ack_limit.is_exempt_from_limiter(&self.config.tuning)
            && self.acks.waits.is_ready_for_request(peer)
    }

    /// Adds the pending request for `peer` to a message's extensions.
    pub(in crate::engine) fn attach_ack_request(&mut self, peer: &NodeId, extensions: &mut Extensions) {
        let Some(request) = self.acks.waits.take_request(peer) else { return };
        extensions.ack_request = Some(request);
        extensions.ack_dependencies = self.acks.waits.take_dependency_request(peer);
    }

    /// Acknowledges the requested writes that have arrived, and starts anti-entropy for those that are late.
    pub(in crate::engine) fn respond_to_ack_requests(&mut self, now: Instant) {
        for (peer, mut request) in core::mem::take(&mut self.acks.requests.0) {
            // A leaving node is about to discard its copy.
            if !self.lifecycle.is_running() {
                continue;
            }
            let Some(link) = self.links.preferred(&peer) else { continue };
            if self.links.get(link).is_none_or(|link| link.is_busy()) {
                request.postpone_repair(now);
            } else {
                let generation = request.writer_generation;
                let sequence = self.state.received_up_to(&Writer { node: peer.clone(), generation });
                request.missing_dependencies.dependencies.retain(|dependency| {
                    self.state.extras().is_none_or(|extras| !extras.has_received(dependency))
                });
                match request.next_response(sequence, now) {
                    Some(AckResponse::Ack) => {
                        let ack = Signal::Ack {
                            writes: WritePrefix { generation, last_sequence: sequence },
                            dependency_revision: request.missing_dependencies.revision,
                        };
                        self.send_message(link, &peer, OutgoingMessage::signal(ack, Cause::Answer));
                    }
                    Some(AckResponse::Repair) => {
                        self.outbox(&peer).queue_summary(Hashes::All, Cause::Missed);
                    }
                    None => {}
                }
            }
            if !request.is_answered() {
                self.acks.requests.0.insert(peer, request);
            }
        }
    }
}
