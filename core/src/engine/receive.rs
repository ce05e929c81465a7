//! Handles the frames that follow the handshake, and dispatches each message to its handler.
//!
//! Most responses are queued in the peer's outbox, and `send` transmits them.

use crate::base::record::Record;
use crate::broadcast::NEWS_MAX;
use crate::engine::event::Event;
use crate::engine::{Engine, MessageOf};
use crate::id::{LinkId, NodeId};
use crate::state::State;
use crate::sync::Hashes;
use crate::time::Instant;
use crate::wire::{Cause, CloseReason, Extensions, Frame, Message, MessageKind};

impl<S: State> Engine<S> {
    /// Records that a peer has sent a frame.
    ///
    /// If all earlier links broke before this frame, this node's machine may have been restored from a
    /// snapshot. Its recent writes are then reconciled by anti-entropy instead of being broadcast.
    pub(in crate::engine) fn on_peer_activity(&mut self, link: LinkId, peer: &NodeId, now: Instant) {
        if !self.role_of(peer).is_replica() {
            return;
        }
        let anew = self.links.is_first_message_since_break(link);
        if self.state.on_heard(anew, now) {
            self.outboxes.replace_updates_with_summaries();
            self.outbox(peer).queue_summary(Hashes::All, Cause::Missed);
        }
    }

    /// Handles a frame from an established peer.
    pub(in crate::engine) fn on_frame(
        &mut self,
        from: &NodeId,
        (frame, extensions): (Frame<S::Digest, S::Delta>, Extensions),
        bytes: usize,
        now: Instant,
    ) -> Result<(), CloseReason> {
        let number = frame.number;
        let kind = frame.message.kind();
        // Member records do not show that the peer has admitted this node. A peer also sends them before it
        // rejects a node whose name is in use.
        self.is_admitted_to_cluster |= kind != MessageKind::Members;
        self.stats.count_received(kind, bytes);
        if kind == MessageKind::Digest {
            self.comparison_pause.on_digest(bytes);
        }
        if let Some(incarnation) = self.links.incarnation(from) {
            self.on_message_from(from, incarnation);
        }
        let before = self.outputs.len();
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
        if kind.is_payload() && self.state.uses_notes() {
            // A browser client must not be able to attribute its writes to another client.
            let is_permitted = self.role_of(from).exchanges_notes();
            self.state.on_notes(if is_permitted { &extensions.delta_notes } else { &[] });
        }
        let news = self.on_message(from, frame.message, &extensions, now)?;
        self.on_ack_extensions(from, &extensions, now);
        if let Some(Record(details)) = extensions.site {
            self.on_site_details(from, details);
        }
        if matches!(
            kind,
            MessageKind::Summary | MessageKind::InSync | MessageKind::Deferred | MessageKind::Delta
        ) {
            self.queue_expiry_query(from, now);
        }
        if self.config.tracing {
            // Insert the event before the outputs that the message caused, so that the trace is in causal
            // order.
            let event = Event::Received { from: from.clone(), number, kind, bytes: bytes as u32, news };
            self.outputs.insert(before, crate::engine::Output::Event(event));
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
            // TTLs are sent as remaining time, and this message may have been queued during a suspension of
            // unknown length.
            Message::Rumor { .. } | Message::Delta { .. } if now < self.frames_may_be_stale_until => {
                self.peers_with_discarded_data.insert(from.clone());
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
}
