//! Connects [flow control](crate::transport::flow) to the protocol: exchanges receipts, suspends the timeouts that wait
//! behind data on a congested link, and prevents a second transfer of data that is in flight.

use crate::config::BatchSize;
use crate::engine::send::OutgoingMessage;
use crate::engine::{Engine, FrameOf};
use crate::id::{LinkId, NodeId};
use crate::state::State;
use crate::sync::Hashes;
use crate::time::Instant;
use crate::transport::flow::Flow;
use crate::wire::{Cause, MessageKind, Signal};

impl<S: State> Engine<S> {
    /// Reports that a frame is arriving slowly, which shows that the link is alive.
    ///
    /// Call this when further bytes of an incomplete frame arrive, if
    /// [`PROGRESS_INTERVAL`](crate::transport::PROGRESS_INTERVAL) has passed since its first byte and since the previous call.
    /// Otherwise a frame that takes longer than the probe timeout causes a suspicion. The call has no effect before the
    /// handshake is complete.
    pub fn on_link_progress(&mut self, id: LinkId, now: Instant) {
        self.advance_time(now);
        let Some(link) = self.links.get_mut(id) else { return };
        let Some(peer) = link.peer().cloned() else { return };
        link.flow.on_late_delivery(now);
        link.flow.on_progress(now);
        link.flow.slow_frame_since.get_or_insert(now);
        self.links.on_received(id, now);
        self.resolve_probe(&peer);
        self.repairs.on_slow_delivery(&peer, now);
        if self.role_of(&peer).is_replica() {
            self.first_sync.on_slow_delivery(now);
            self.stall_detector.on_progress(now);
        }
        self.send_message(id, &peer, OutgoingMessage::signal(Signal::KeepAlive, Cause::Receipt));
        self.protect_against_blocked_downlink(id, now);
    }

    /// Records that a frame has arrived completely.
    pub(in crate::engine) fn record_arrival(&mut self, id: LinkId, kind: MessageKind, bytes: usize) {
        let Some(link) = self.links.get_mut(id) else { return };
        self.hub.on_frame(kind, bytes, self.now);
        link.flow.slow_frame_since = None;
        if link.flow.is_receipt_late(self.now) {
            link.flow.on_late_delivery(self.now);
            link.flow.ignored_since.get_or_insert(self.now);
        }
    }

    /// Records that the peer is receiving this node's data.
    pub(in crate::engine) fn on_keep_alive(&mut self, id: LinkId) {
        if let Some(link) = self.links.get_mut(id) {
            link.flow.on_progress(self.now);
        }
    }

    pub(in crate::engine) fn on_receipt(&mut self, id: LinkId, peer: &NodeId, frame_number: u64) {
        let Some(link) = self.links.get_mut(id) else { return };
        link.flow.on_progress(self.now);
        link.flow.on_receipt(frame_number, self.now);
        self.outboxes.schedule_flush(peer);
    }

    /// Confirms a frame if it requests that, or if data has been arriving for a while. The receipt must precede any other
    /// response to that frame.
    pub(in crate::engine) fn send_receipt_if_needed(
        &mut self,
        id: LinkId,
        peer: &NodeId,
        frame: &FrameOf<S>,
        bytes: usize,
    ) {
        let Some(link) = self.links.get_mut(id) else { return };
        let needs_keep_alive =
            frame.message.kind().is_payload() && link.flow.on_payload(bytes as u64, self.now);
        if needs_keep_alive || frame.extensions.requests_receipt {
            let mut receipt = OutgoingMessage::signal(Signal::Receipt(frame.number), Cause::Receipt);
            // A keep-alive requests a receipt too, whose delay shows whether more data is queued.
            receipt.extensions.requests_receipt = needs_keep_alive;
            self.send_message(id, peer, receipt);
        }
    }

    /// Requests late receipts again, in case they were lost.
    pub(in crate::engine) fn request_late_receipts(&mut self, now: Instant) {
        for peer in self.links.peers_by_flow(&|flow| flow.is_receipt_late(now)) {
            self.outbox(&peer).queue_summary(Hashes::MembersOnly, Cause::Missed);
        }
    }

    /// Restarts the probes and suspicions of the peers whose response may be queued behind data.
    pub(in crate::engine) fn postpone_detection_on_congested_links(&mut self, now: Instant) {
        let mut peers = self.links.peers_by_flow(&|flow| self.delays_responses(flow, now));
        if !peers.is_empty() {
            // The links of an outbound-only node share its uplink.
            peers.extend_from_slice(self.connected_hubs());
        }
        for peer in peers {
            self.membership.detector.restart_timers(&peer, &self.config.tuning, now);
        }
    }

    /// Returns `true` if data on a link explains why its peer does not respond.
    pub(in crate::engine) fn delays_responses(&self, flow: &Flow, now: Instant) -> bool {
        // TCP's acknowledgements wait behind a batch too, so its receiver may be unable even to send a receipt.
        flow.is_congested(now)
            || (self.config.batch_size == BatchSize::Growing && flow.may_be_blocked_by_batch(now))
    }

    fn is_congested(&self, peer: &NodeId) -> bool {
        self.links.flow(peer).is_some_and(|flow| flow.is_congested(self.now))
    }

    pub(in crate::engine) fn has_batch_in_flight(&self, peer: &NodeId) -> bool {
        self.links.flow(peer).is_some_and(Flow::has_batch_in_flight)
    }

    /// Returns `true` if the peer is this node's second hub, and a transfer through the first is in progress. Anti-entropy
    /// with both would send the same writes over the uplink twice.
    pub(in crate::engine) fn must_yield_to_relay(&self, peer: &NodeId) -> bool {
        let [relay, standby] = self.connected_hubs() else { return false };
        peer == standby && (self.is_congested(relay) || self.has_batch_in_flight(relay))
    }
}
