//! Builds messages from the outboxes and sends them, as far as the links and the rate limiter allow. The
//! outboxes are defined in [`sync`](crate::sync).

use super::notice::{ENCODING_ADVICE, Notice};
use super::urgency::FrameClass;
use super::{Engine, MessageOf};
use crate::base::record::Record;
use crate::config::Mode;
use crate::engine::event::Event;
use crate::id::{LinkId, NodeId};
use crate::membership::{Member, Status};
use crate::state::State;
use crate::sync::lists::take_records_for_frame;
use crate::sync::{Hashes, Outbox, PendingDelta};
use crate::time::Instant;
use crate::transport::flow::Flow;
use crate::transport::limiter::Purpose;
use crate::transport::links::DialTarget;
use crate::wire::{self, Cause, Codec, Extensions, Frame, Message, MessageKind, Signal};
use alloc::string::String;
use alloc::vec::Vec;

/// Maximum number of bytes that the request for a receipt adds to a frame. In JSON it can add all other extensions.
const RECEIPT_REQUEST_BYTES_MAX: usize = 512;

/// The number of the latest frame on any link.
#[derive(Debug, Clone, Default)]
pub(super) struct FrameCounter(u64);

/// A message that is about to be sent.
pub(super) struct OutgoingMessage<S: State> {
    pub(super) message: MessageOf<S>,
    pub(super) cause: Cause,
    /// The number of writes in the message.
    write_count: usize,
    /// Whether the message requests an acknowledgement.
    requests_ack: bool,
    /// The extensions that depend on the message's contents. The others are added when it is sent.
    pub(super) extensions: Extensions,
    /// Whether flow control waits for the receipt, if the message requests one.
    awaits_receipt: bool,
}

impl<S: State> OutgoingMessage<S> {
    pub(super) fn new(message: MessageOf<S>, cause: Cause) -> Self {
        Self {
            message,
            cause,
            write_count: 0,
            requests_ack: false,
            extensions: Extensions::default(),
            awaits_receipt: true,
        }
    }

    pub(super) fn signal(signal: Signal, cause: Cause) -> Self {
        Self { extensions: signal.into_extensions(), ..Self::new(Message::empty(), cause) }
    }

    /// Returns the message that tests a link. Its loss must not count as congestion, which would delay failure detection.
    pub(super) fn link_check() -> Self {
        let mut check = Self::new(Message::empty(), Cause::Receipt);
        check.extensions.requests_receipt = true;
        check.awaits_receipt = false;
        check
    }
}

impl<S: State> Engine<S> {
    /// Returns a peer's outbox for adding to it.
    pub(super) fn outbox(&mut self, peer: &NodeId) -> &mut Outbox<S> {
        self.outboxes.outbox(peer)
    }

    /// Flushes the outboxes: first those that were waiting for a token, and then those that have changed.
    pub(super) fn flush_outboxes(&mut self, now: Instant) {
        self.respond_to_ack_requests(now);
        self.advance_ack_waits(now);
        let same = self.has_caught_up().then(|| self.state.version().hash);
        for id in self.repairs.take_deferred(same, now) {
            if self.links.preferred(&id).is_some() && !self.is_broadcast_rate_limited() {
                self.outbox(&id).queue_summary(Hashes::All, Cause::Missed);
            }
        }
        while let Some(id) = self.outboxes.unblock_next_peer(now) {
            self.flush_peer(&id, now);
        }
        for id in self.broadcast.throttle.take_peers_with_due_batch(self.throttle_inputs(), now) {
            self.outboxes.schedule_flush(&id);
        }
        while let Some(id) = self.outboxes.next_peer_to_flush() {
            self.flush_peer(&id, now);
            self.outboxes.remove_if_unused(&id);
        }
        if self.broadcast.throttle.dial_deadline(self.throttle_inputs(), self.now).is_some_and(|at| now >= at)
        {
            self.dial_neighbours_and_record_children(now);
        }
    }

    /// Sends a message immediately and without a token, if the peer is connected. Used for probes,
    /// acknowledgements and status requests.
    pub(super) fn send_control(&mut self, to: &NodeId, message: MessageOf<S>, cause: Cause) {
        if let Some(link) = self.links.preferred(to) {
            self.send_message(link, to, OutgoingMessage::new(message, cause));
        }
    }

    /// Sends a peer's pending messages, as far as its link and the rate limiter allow.
    fn flush_peer(&mut self, id: &NodeId, now: Instant) {
        self.replace_overflow_with_summary(id);
        self.send_exempt_ack_request(id, now);
        if !self.is_ready_to_flush(id) {
            return;
        }
        let Some(link) = self.links.preferred(id) else { return self.dial_or_discard(id, now) };
        if self.waits_for_member_record_batch(id, now) {
            return;
        }
        self.send_pending_status_request(id);
        while let Some(purpose) = self.next_purpose(id)
            && self.has_room_on_link(link, id, purpose, now)
            && self.pass_rate_limiter(id, purpose, now)
        {
            self.start_probe_timeout(id, now);
            self.send_next(link, id, purpose, now);
        }
    }

    /// Leaves the updates of an outbox that has overflowed to anti-entropy.
    fn replace_overflow_with_summary(&mut self, id: &NodeId) {
        if let Some(outbox) = self.outboxes.get_mut(id)
            && outbox.discard_on_overflow()
        {
            outbox.queue_summary(Hashes::All, Cause::Tree);
            self.stats.overflows += 1;
        }
    }

    /// Sends the request for an acknowledgement, together with the pending updates, if it needs no token.
    fn send_exempt_ack_request(&mut self, id: &NodeId, now: Instant) {
        if self.is_exempt_from_limiter(id)
            && let Some(link) = self.links.preferred(id)
            && self.links.get(link).is_some_and(|link| !link.is_busy())
        {
            self.send_next(link, id, Purpose::Eager, now);
        }
    }

    /// Returns `true` if the outbox has messages, and is not waiting for a token that all of them need.
    fn is_ready_to_flush(&self, id: &NodeId) -> bool {
        let Some(outbox) = self.outboxes.get(id) else { return false };
        let awaits_token =
            outbox.awaited_limiter_token() == Some(Purpose::Repair) && !self.is_peer_handing_off(id);
        !outbox.is_empty() && !awaits_token
    }

    /// Dials a peer that has no link, or discards its messages if they do not justify a dial.
    fn dial_or_discard(&mut self, id: &NodeId, now: Instant) {
        if self.membership.list().member(id).is_some_and(Member::is_outbound_only) {
            // The peer cannot be dialled, but its hubs may complete the probe.
            self.start_probe_timeout(id, now);
            return self.outboxes.clear(id);
        }
        let is_running_site = self.is_outbound_only() && self.lifecycle.is_running();
        let Some(outbox) = self.outboxes.get_mut(id) else { return };
        if is_running_site && !outbox.is_ack_request_pending {
            // An outbound-only node dials only hubs, acknowledgers and handoff targets.
            return outbox.clear();
        }
        let is_dialling = self.links.is_linked_or_dialling(id);
        if !is_dialling && outbox.has_only_member_updates() {
            // Do not dial only to forward member records. They may be outdated once the link is up, and
            // the comparison of member lists delivers them anyway.
            outbox.member_records.clear();
            return self.broadcast.throttle.schedule_neighbour_dials();
        }
        if is_dialling || self.dial(DialTarget::Peer(id.clone()), now) {
            self.start_probe_timeout(id, now);
        } else {
            self.pause_probe_timeout(id, now);
        }
    }

    /// Returns `true` if only broadcasts of member records are pending, and the throttle is collecting them into a batch.
    fn waits_for_member_record_batch(&mut self, id: &NodeId, now: Instant) -> bool {
        self.outboxes.get(id).is_some_and(Outbox::has_only_member_updates)
            && self.lifecycle.is_running()
            && !self.broadcast.throttle.may_send_member_records(id, self.throttle_inputs(), now)
    }

    fn send_pending_status_request(&mut self, id: &NodeId) {
        if let Some(outbox) = self.outboxes.get_mut(id)
            && core::mem::take(&mut outbox.is_status_request_pending)
        {
            self.send_control(id, Message::Survey, Cause::Survey);
        }
    }

    /// Returns the kind of token that the next message needs, or `None` if no message is ready. Anti-entropy goes first.
    fn next_purpose(&self, id: &NodeId) -> Option<Purpose> {
        let outbox = self.outboxes.get(id)?;
        if outbox.needs_repair_token() {
            Some(Purpose::Repair)
        } else if outbox.needs_eager_token() && outbox.awaited_limiter_token().is_none() {
            Some(Purpose::Eager)
        } else {
            None
        }
    }

    /// Returns `true` if the link's queue, and for data also its flow control window, can take another message.
    fn has_room_on_link(&mut self, link: LinkId, id: &NodeId, purpose: Purpose, now: Instant) -> bool {
        if self.links.get(link).is_none_or(|link| link.is_busy()) {
            // A peer that does not read must fail its probe.
            self.start_probe_timeout(id, now);
            return false;
        }
        purpose == Purpose::Repair || !self.links.flow(id).is_some_and(Flow::is_window_full)
    }

    /// Takes a token for the next message. If there is none, makes the outbox wait for one and returns `false`.
    fn pass_rate_limiter(&mut self, id: &NodeId, purpose: Purpose, now: Instant) -> bool {
        // A handoff has a deadline, so neither of its two sides waits for tokens.
        let is_handoff =
            !self.lifecycle.is_running() || (purpose == Purpose::Repair && self.is_peer_handing_off(id));
        if is_handoff || self.take_limiter_token(id, purpose, now) {
            return true;
        }
        self.pause_probe_timeout(id, now);
        if self.outboxes.wait_for_token(id, purpose) {
            self.stats.throttled += 1;
            self.emit(Event::Throttled { to: id.clone(), purpose });
        }
        false
    }

    fn is_peer_handing_off(&self, id: &NodeId) -> bool {
        self.membership.list().status(id) == Some(Status::Leaving) && self.role_of(id).is_replica()
    }

    fn take_limiter_token(&mut self, peer: &NodeId, purpose: Purpose, now: Instant) -> bool {
        if self.links.is_outbound_only(peer) {
            return self.outboxes.take_shared_limiter_token(
                purpose,
                || self.links.outbound_only_link_count(),
                now,
            );
        }
        self.outboxes.take_limiter_token(purpose, now)
    }

    /// Sends the next message in a peer's outbox.
    fn send_next(&mut self, link: LinkId, id: &NodeId, purpose: Purpose, now: Instant) {
        if let Some(next) = self.next_message(id, purpose, now) {
            self.links.reset_idle_timer(link, now);
            self.send_message(link, id, next);
        }
    }

    /// Starts the timeout of a pending probe, at the first attempt to send it.
    fn start_probe_timeout(&mut self, id: &NodeId, now: Instant) {
        if self.outboxes.get(id).is_some_and(Outbox::has_pending_probe)
            && self.membership.list().is_active(id)
        {
            self.membership.detector.on_probe_sent(id, &self.config.tuning, now);
        }
    }

    /// Pauses the timeout of a pending probe while this node has no token or no room for a link, since the member cannot
    /// respond then.
    fn pause_probe_timeout(&mut self, id: &NodeId, now: Instant) {
        if self.outboxes.get(id).is_some_and(Outbox::has_pending_probe) {
            self.membership.detector.on_probe_blocked(id, now);
        }
    }

    /// Removes the next item from the outbox and builds its message.
    fn next_message(&mut self, id: &NodeId, purpose: Purpose, now: Instant) -> Option<OutgoingMessage<S>> {
        if purpose == Purpose::Eager {
            return self.next_broadcast_message(id, now).or_else(|| self.next_exchange_message(id, now));
        }
        let outbox = self.outboxes.get_mut(id)?;
        if !outbox.member_records.is_empty()
            || outbox.member_list_step.is_some()
            || outbox.instances.has_request_or_response()
        {
            return self.next_members_message(id);
        }
        if !outbox.writes_to_request.is_empty() {
            let writes = core::mem::take(&mut outbox.writes_to_request);
            return Some(OutgoingMessage::new(Message::Graft { writes }, Cause::Missed));
        }
        if let Some(mode) = outbox.pending_digest_mode.take() {
            if self.must_yield_to_relay(id) {
                self.repairs.on_peer_lost(id);
                return None;
            }
            let digest = self.brief_digest(None);
            return Some(OutgoingMessage::new(Message::Digest { digest, mode }, Cause::Answer));
        }
        if core::mem::take(&mut outbox.is_expiry_query_pending) {
            let digest = self.state.extras_mut()?.expiry_query(id, now)?;
            return Some(OutgoingMessage::new(Message::Digest { digest, mode: Mode::Push }, Cause::Missed));
        }
        self.next_exchange_message(id, now)
    }

    /// Builds the pending rumor, request for an acknowledgement or announcement.
    fn next_broadcast_message(&mut self, id: &NodeId, now: Instant) -> Option<OutgoingMessage<S>> {
        let outbox = self.outboxes.get_mut(id)?;
        let requests_ack = core::mem::take(&mut outbox.is_ack_request_pending);
        if let Some((news, until)) = outbox.take_updates(now) {
            let notes = self.notes_for(id, &news.delta, None);
            let mut rumor = OutgoingMessage::new(Message::Rumor { delta: news.delta }, Cause::Tree);
            rumor.write_count = news.writes.len();
            rumor.requests_ack = requests_ack;
            rumor.extensions.forwarding_range_end = until;
            rumor.extensions.delta_notes = notes;
            return Some(rumor);
        }
        if requests_ack {
            return Some(OutgoingMessage {
                requests_ack,
                ..OutgoingMessage::new(Message::empty(), Cause::Tree)
            });
        }
        if !outbox.writes_to_announce.is_empty() {
            let writes = core::mem::take(&mut outbox.writes_to_announce);
            return Some(OutgoingMessage::new(Message::Announce { writes }, Cause::News));
        }
        if core::mem::take(&mut outbox.must_report_rumor_loss) {
            return Some(OutgoingMessage::new(Message::Announce { writes: Vec::new() }, Cause::Missed));
        }
        None
    }

    /// Builds the pending response to the peer's digest, or else the pending summary.
    fn next_exchange_message(&mut self, id: &NodeId, now: Instant) -> Option<OutgoingMessage<S>> {
        let outbox = self.outboxes.get_mut(id)?;
        if let Some(pending) = outbox.delta.take() {
            return Some(self.respond_to_digest(id, pending, now));
        }
        let summary = outbox.take_summary()?;
        let is_round = matches!(summary.cause, Cause::Round | Cause::Silence);
        // No peer chooses an outbound-only node in its rounds, so that node needs both directions.
        let mode = if self.is_mongering() || (is_round && !self.is_outbound_only()) {
            self.config.tuning.round_exchange_mode()
        } else {
            Mode::PushPull
        };
        let compares_state = if self.is_mongering() {
            self.send_contact(id)
        } else {
            summary.hashes == Hashes::All && !self.must_yield_to_relay(id)
        };
        let store = compares_state.then(|| self.state.version().hash);
        let members = self.membership.list().hash();
        Some(OutgoingMessage::new(Message::Summary { store, members, mode }, summary.cause))
    }

    /// Builds a message with the writes that the peer is missing, with this node's digest, or with both.
    fn respond_to_digest(
        &mut self,
        id: &NodeId,
        pending: PendingDelta<S>,
        now: Instant,
    ) -> OutgoingMessage<S> {
        let PendingDelta { peer_digest, push, pull } = pending;
        if !push {
            let digest = self.brief_digest(Some(&peer_digest));
            return OutgoingMessage::new(Message::Digest { digest, mode: Mode::PushPull }, Cause::Answer);
        }
        let window_bytes = self.links.flow(id).map_or(usize::MAX, Flow::window_bytes);
        let part = match self.state.extras() {
            Some(extras) => extras.grown_delta(&peer_digest, self.grown_batch_bytes(id), window_bytes, now),
            None => self.state.delta_within(&peer_digest, window_bytes, now),
        };
        let notes = match &part {
            Some(part) => self.notes_for(id, &part.delta, Some(&peer_digest)),
            None => Vec::new(),
        };
        let digest =
            if pull || part.is_none() { Some(Record(self.brief_digest(Some(&peer_digest)))) } else { None };
        let write_count = part.as_ref().map_or(0, |part| part.writes.len());
        let delta = part.map(|part| part.delta);
        let mut response = OutgoingMessage::new(Message::Delta { delta, digest }, Cause::Answer);
        response.write_count = write_count;
        response.extensions.delta_notes = notes;
        response
    }

    /// Returns the state's notes on a delta, if the peer uses and may receive them.
    fn notes_for(&mut self, id: &NodeId, delta: &S::Delta, peer_digest: Option<&S::Digest>) -> Vec<u8> {
        if let Some(extras) = self.state.extras()
            && extras.uses_notes()
            && self.links.supports(id, wire::NOTES)
            && self.role_of(id).exchanges_notes()
        {
            extras.notes(delta, peer_digest)
        } else {
            Vec::new()
        }
    }

    /// Builds a message with the pending member records and the next step of the list comparison.
    fn next_members_message(&mut self, id: &NodeId) -> Option<OutgoingMessage<S>> {
        let outbox = self.outboxes.get_mut(id)?;
        let mut pending = core::mem::take(&mut outbox.member_records);
        let list = outbox.member_list_step.take();
        let until = outbox.member_forwarding_range_end.take();
        let cause = pending.values().next().copied().unwrap_or(Cause::Answer);
        // A `Down` record that this node created while partitioned may be wrong. It is sent only to the
        // member itself, which can refute it.
        pending.retain(|member, _| member == id || !self.membership.is_death_unconfirmed(member));
        let sync = self.next_instance_sync(id, &mut pending);
        let members = self.membership.list();
        let records = take_records_for_frame(&mut pending, members, |member| self.to_member_update(member));
        let instances = self.attach_instance_sync(id, sync, &records);
        let compare = list.map(|list| list.into_message(members));
        let outbox = self.outboxes.get_mut(id)?;
        outbox.member_forwarding_range_end = if pending.is_empty() { None } else { until.clone() };
        outbox.member_records = pending;
        let mut next = OutgoingMessage::new(Message::Members { records, compare }, cause);
        next.extensions.forwarding_range_end = until;
        next.extensions.instances = instances;
        Some(next)
    }

    /// Completes a message's extensions, encodes it and passes it to the link.
    pub(super) fn send_message(&mut self, link: LinkId, to: &NodeId, next: OutgoingMessage<S>) {
        let OutgoingMessage { message, cause, write_count, requests_ack, mut extensions, awaits_receipt } =
            next;
        if requests_ack {
            self.attach_ack_request(to, &mut extensions);
        }
        self.add_node_state(to, &message, &mut extensions);
        let Some(state) = self.links.get_mut(link) else { return };
        let codec = state.codec;
        let kind = message.kind();
        self.frame_counter.0 += 1;
        let number = self.frame_counter.0;
        let numbered = Frame { number, message };
        let is_preview = self.config.preview && codec == Codec::Postcard;
        let encode = |extensions: &Extensions| {
            if is_preview {
                wire::encode_with_unknown_field(&numbered, extensions)
            } else {
                wire::encode_with_extensions(&numbered, extensions, codec)
            }
        };
        let mut frame = match encode(&extensions) {
            Ok(frame) => frame,
            Err(error) => {
                let reason = alloc::format!(
                    "failed to encode a {} message: {error}; {ENCODING_ADVICE}",
                    kind.as_str()
                );
                return self.withhold_message(to, kind, reason);
            }
        };
        let encode =
            |extensions: &Extensions| encode(extensions).expect("the message has been encoded before");
        let bytes_max = wire::FRAME_BYTES_MAX - RECEIPT_REQUEST_BYTES_MAX;
        if frame.len() > bytes_max && !extensions.delta_notes.is_empty() {
            // Notes are optional, so they must not keep a large entry from being replicated.
            extensions.delta_notes.clear();
            frame = encode(&extensions);
        }
        let is_backlog = kind == MessageKind::Rumor && write_count > 1 && !requests_ack;
        let would_block_link = state.flow.is_congested(self.now) && frame.len() > state.flow.window_bytes();
        if kind == MessageKind::Rumor && (frame.len() > bytes_max || (is_backlog && would_block_link)) {
            // Anti-entropy transfers these writes in batches instead.
            return self.outbox(to).queue_summary(Hashes::All, Cause::Tree);
        }
        if frame.len() > bytes_max {
            let reason = alloc::format!(
                "a {} message has {} bytes, and at most {bytes_max} can be sent; keep digests small, and return large deltas in batches",
                kind.as_str(),
                frame.len()
            );
            return self.withhold_message(to, kind, reason);
        }
        self.hub.on_frame(kind, frame.len(), self.now);
        if state.is_established() {
            if state.flow.on_send(kind, frame.len() as u64) {
                extensions.requests_receipt = true;
                frame = encode(&extensions);
            }
            if extensions.requests_receipt && awaits_receipt {
                state.flow.expect_receipt(number, self.now);
            }
        }
        if kind == MessageKind::Digest {
            self.comparison_pause.on_digest(frame.len());
            self.comparison_pause.on_compared(to, self.now);
            frame = self.patch_digest(link, number, frame);
        }
        self.send_frame(link, Some(to), (number, kind, write_count as u32, cause), frame);
        self.on_frame_queued(link, FrameClass::of(&numbered.message, cause, &extensions));
    }

    /// Adds the facts about this node that accompany this kind of message.
    fn add_node_state(&self, to: &NodeId, message: &MessageOf<S>, extensions: &mut Extensions) {
        let kind = message.kind();
        if kind.has_sync_flag() {
            extensions.first_sync_flag = self.first_sync_flag();
        }
        if kind == MessageKind::Summary && self.exchanges_down_records(to) {
            extensions.down_members_hash = self.membership.list().down_members_hash();
        }
        if kind == MessageKind::Announce {
            extensions.has_undiallable_members = self.undiallable_members().next().is_some();
        }
        if let Some(extras) = self.state.extras()
            && extras.has_deficit()
            && matches!(message, Message::Delta { delta: Some(_), .. })
        {
            extensions.encoded_missing_writes = extras.deficit();
        }
    }

    /// Reports a message that cannot be sent, and ends the exchange to which it belongs.
    fn withhold_message(&mut self, to: &NodeId, kind: MessageKind, reason: String) {
        self.queue_notice(Notice::MessageNotSent { peer: to.clone(), reason });
        // Starting anti-entropy now would produce the same message in an endless loop.
        if kind != MessageKind::Rumor {
            self.send_control(to, Message::Deferred, Cause::Answer);
        }
    }
}
