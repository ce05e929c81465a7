//! Handles the frames that follow the handshake, and dispatches each message to its handler.
//!
//! Most responses are queued in the peer's outbox, and `send` transmits them.

use super::event::Event;
use super::notice::{ENCODING_ADVICE, Notice, SECOND_HANDSHAKE};
use super::{Engine, FrameOf, MessageOf, Output};
use crate::base::record::Record;
use crate::broadcast::NEWS_MAX;
use crate::id::{LinkId, NodeId};
use crate::state::State;
use crate::sync::Hashes;
use crate::time::Instant;
use crate::wire::{self, Cause, CloseReason, Extensions, Message, MessageKind, Signal};

impl<S: State> Engine<S> {
    /// Handles a frame on an established link.
    pub(super) fn on_frame(
        &mut self,
        link: LinkId,
        from: &NodeId,
        bytes: &[u8],
        now: Instant,
    ) -> Result<(), CloseReason> {
        self.on_peer_activity(link, from, now);
        let Some(mut frame) = self.decode_frame(link, from, bytes)? else { return Ok(()) };
        let kind = frame.message.kind();
        self.record_arrival(link, kind, bytes.len());
        if let Some(signal) = frame.signal.take() {
            self.on_signal(link, from, signal, now);
        }
        self.send_receipt_if_needed(link, from, &frame, bytes.len());
        self.record_message(from, kind, bytes.len());

        let first_output = self.outputs.len();
        self.apply_extensions(from, kind, &frame.extensions, now);
        let news = self.on_message(from, frame.message, &frame.extensions, now)?;
        if matches!(kind, MessageKind::InSync | MessageKind::Deferred | MessageKind::Digest) {
            self.close_contact(from);
        }
        // The request can refer to the writes of this message.
        self.on_ack_request(from, frame.extensions, now);
        if matches!(
            kind,
            MessageKind::Summary | MessageKind::InSync | MessageKind::Deferred | MessageKind::Delta
        ) {
            self.queue_expiry_query(from, now);
        }
        if self.config.tracing {
            // Insert the event before the outputs that the message caused, so that the trace is in causal
            // order.
            let event = Event::Received {
                from: from.clone(),
                number: frame.number,
                kind,
                bytes: bytes.len() as u32,
                news,
            };
            self.outputs.insert(first_output, Output::Event(event));
        }
        Ok(())
    }

    /// Handles a message. Returns `true` if it contained anything new.
    fn on_message(
        &mut self,
        from: &NodeId,
        message: MessageOf<S>,
        extensions: &Extensions,
        now: Instant,
    ) -> Result<bool, CloseReason> {
        let flag = extensions.first_sync_flag;
        match message {
            Message::Rumor { .. } | Message::Delta { .. } if self.suspension.may_have_delayed_frames(now) => {
                self.suspension.on_data_discarded(from);
            }
            Message::Summary { store, members, mode } => {
                self.on_state_hash(from, flag, store, mode, now);
                self.on_member_list_hash(from, members, extensions, now);
            }
            Message::InSync => self.on_in_sync(from, flag),
            Message::Deferred => self.repairs.on_empty_response(from),
            Message::Digest { digest, mode } => self.on_digest(from, flag, digest, mode, now),
            Message::Delta { delta, digest } => {
                return self.on_delta(from, delta, digest.map(|Record(digest)| digest), extensions, now);
            }
            Message::Rumor { delta } => {
                return self.on_rumor(from, delta, extensions.forwarding_range_end.as_ref(), now);
            }
            Message::Members { records, compare } => {
                return self.on_members(from, records, compare, extensions, now);
            }
            Message::ProbeRequest { target } => self.on_indirect_probe_request(from, target, now),
            Message::ProbeReply { .. } if !self.role_of(from).may_report_on_members() => {}
            Message::ProbeReply { target, heard } => self.on_indirect_probe_reply(from, &target, heard),
            Message::Survey => self.on_status_request(from, now),
            Message::Report(report) => self.on_status_report(from, report, now),
            Message::Announce { writes } | Message::Graft { writes } if writes.len() > NEWS_MAX => {
                return Err(CloseReason::exceeds_limits());
            }
            Message::Announce { writes } => self.on_announce(from, &writes, now),
            Message::Graft { writes } => self.on_graft(from, &writes, now),
            Message::Prune => self.broadcast.on_prune(from),
        }
        Ok(false)
    }

    fn on_signal(&mut self, link: LinkId, from: &NodeId, signal: Signal, now: Instant) {
        match signal {
            Signal::KeepAlive => self.on_keep_alive(link),
            Signal::Receipt(frame_number) => self.on_receipt(link, from, frame_number),
            Signal::Ack { writes, dependency_revision } => {
                self.on_ack(from, writes, dependency_revision, now)
            }
            Signal::Origin(origin) => self.on_cluster_origin(link, from, &origin),
            Signal::ClusterMerge(_) if !self.role_of(from).may_report_on_members() => {}
            Signal::ClusterMerge(report) => self.report_cluster_merge(&report),
            Signal::Site(details) => self.on_site_details(from, details),
            // `decode_frame` has replaced every patch that applies.
            Signal::DigestPatch(_) => self.reject_digest_patch(link, from),
            Signal::DigestPatchRejection => self.on_digest_patch_rejection(link),
        }
    }

    /// Decodes a frame, or the digest frame that it carries as a patch. Returns `None` if the frame must be skipped.
    fn decode_frame(
        &mut self,
        link: LinkId,
        peer: &NodeId,
        bytes: &[u8],
    ) -> Result<Option<FrameOf<S>>, CloseReason> {
        let Some(codec) = self.links.get(link).map(|link| link.codec) else { return Ok(None) };
        let frame: FrameOf<S> = match wire::decode_with_extensions(bytes, codec) {
            Ok(Some(frame)) => frame,
            Ok(None) => return Ok(None),
            Err(refusal) => {
                let reason = if wire::decode_hello(bytes, codec, &self.config.handshake_name()).is_ok() {
                    SECOND_HANDSHAKE.into()
                } else {
                    alloc::format!("{}; {ENCODING_ADVICE}", refusal.reason)
                };
                self.queue_notice(Notice::MessageNotDecoded { peer: peer.clone(), reason });
                return Err(refusal);
            }
        };
        if let Some(Signal::DigestPatch(patch)) = &frame.signal
            && let Some(digest) = self.expand_digest_patch(link, patch)?
        {
            return Ok(Some(digest));
        }
        Ok(Some(frame))
    }

    /// Records that a peer has sent a frame.
    ///
    /// If all earlier links broke before this frame, this node's machine may have been restored from a
    /// snapshot. Its recent writes are then reconciled by anti-entropy instead of being broadcast.
    pub(in crate::engine) fn on_peer_activity(&mut self, link: LinkId, peer: &NodeId, now: Instant) {
        if !self.role_of(peer).is_replica() {
            return;
        }
        let anew = self.links.is_first_message_since_break(link);
        if self.state.extras_mut().is_some_and(|extras| extras.on_heard(anew, now)) {
            self.outboxes.replace_updates_with_summaries();
            self.outbox(peer).queue_summary(Hashes::All, Cause::Missed);
        }
    }

    /// Counts a message, and takes it as evidence that its sender is alive.
    fn record_message(&mut self, from: &NodeId, kind: MessageKind, bytes: usize) {
        self.admission.on_message(kind);
        self.stats.count_received(kind, bytes);
        if kind == MessageKind::Digest {
            self.comparison_pause.on_digest(bytes);
        }
        if let Some(incarnation) = self.links.incarnation(from) {
            self.on_message_from(from, incarnation);
        }
    }

    /// Applies the extensions that must be known before the message is handled.
    fn apply_extensions(&mut self, from: &NodeId, kind: MessageKind, extensions: &Extensions, now: Instant) {
        if extensions.has_undiallable_members && self.role_of(from).may_report_on_members() {
            self.start_announcing_all_writes();
        }
        if kind.has_sync_flag()
            && !self.first_sync.is_finished()
            && let Some(peer) = self.to_first_sync_peer(from, extensions.first_sync_flag)
        {
            self.first_sync.on_contact(peer, now);
            self.on_first_sync_flag(from, extensions.first_sync_flag);
        }
        if kind.is_payload() && self.uses_notes() {
            // A browser client must not be able to attribute its writes to another client.
            let is_permitted = self.role_of(from).exchanges_notes();
            if let Some(extras) = self.state.extras_mut() {
                extras.on_notes(if is_permitted { &extensions.delta_notes } else { &[] });
            }
        }
    }
}
