//! Handles the frames that follow the handshake, and dispatches each message to its handler.
//!
//! Most responses are queued in the peer's outbox, and `send` transmits them.

use super::replication::exchange::invalid_delta_refusal;
use crate::base::record::Record;
use crate::base::role::PeerRole;
use crate::broadcast::NEWS_MAX;
use crate::config::Mode;
use crate::engine::event::Event;
use crate::engine::{Engine, Lifecycle, MessageOf};
use crate::hash::StateHash;
use crate::id::{LinkId, NodeId, Writer};
use crate::membership::list::{MEMBERS_MAX, is_valid_bucket_count};
use crate::membership::member::{AHEAD_MAX, Status};
use crate::sort::sort;
use crate::state::{Comparison, InvalidDelta, Merged, State};
use crate::sync::lists::{self, MemberListSyncStep, RECORDS_MAX};
use crate::sync::{Hashes, PendingDelta};
use crate::time::Instant;
use crate::wire::{
    Cause, CloseCode, CloseReason, Compare, Extensions, Frame, MemberUpdate, Message, MessageKind, SyncFlag,
};
use alloc::vec::Vec;

const TOO_MUCH: InvalidDelta = InvalidDelta("the message exceeds the protocol's limits");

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
        let until = extensions.forwarding_range_end.as_ref();
        let flag = extensions.first_sync_flag;
        match message {
            // TTLs are sent as remaining time, and this message may have been queued during a suspension of
            // unknown length.
            Message::Rumor { .. } | Message::Delta { .. } if now < self.frames_may_be_stale_until => {
                self.peers_with_discarded_data.insert(from.clone());
            }
            Message::Summary { store, members, mode } => {
                let ours = self.state.version().hash;
                if store == Some(ours) && self.role_of(from).is_replica() {
                    self.on_in_sync(from, flag);
                    self.on_handoff_complete(from, now);
                }
                match store {
                    // The sender did not ask for a comparison of the state, so only acknowledge the probe.
                    None => self.send_control(from, Message::Deferred, Cause::Answer),
                    Some(hash) if hash == ours => self.send_control(from, Message::InSync, Cause::Answer),
                    Some(hash) => {
                        self.check_hash_for_divergence(from, hash, ours);
                        self.on_state_hash_mismatch(from, hash, mode, now);
                    }
                }
                if members == self.membership.list().hash() {
                    if flag == SyncFlag::SYNCED && self.role_of(from).replicates_instance_lists() {
                        self.instance_lists.drop_targets_of_unknown_members(self.membership.list());
                    }
                    self.on_down_members_hash(from, extensions.down_members_hash);
                } else if !self.leaves_member_lists_to_hubs()
                    && self.broadcast.throttle.should_send_member_list(from, self.throttle_inputs(), now)
                {
                    self.outbox(from).member_list_step = Some(MemberListSyncStep::Parts);
                }
            }
            // A browser client cannot forward other nodes' writes, so an equal store hash does not show that
            // this node is up to date.
            Message::InSync if !self.role_of(from).is_replica() => {}
            Message::InSync => {
                self.repairs.on_empty_response(from);
                self.on_in_sync(from, flag);
            }
            Message::Deferred => self.repairs.on_empty_response(from),
            Message::Digest { digest, mode } => self.on_digest(from, flag, digest, mode, now),
            Message::Delta { delta, digest } => {
                return self.on_delta(from, delta, digest.map(|Record(digest)| digest), extensions, now);
            }
            Message::Rumor { delta } => {
                let merged = self.merge(delta, from, now)?;
                let is_new = merged.news.is_some();
                self.broadcast_new_writes(merged.news, until, Some(from), now);
                if self.broadcast.on_rumor(from, is_new, now) {
                    self.send_control(from, Message::Prune, Cause::Duplicate);
                }
                self.emit_changes(merged.changes, Some(from));
                return Ok(is_new);
            }
            Message::Members { mut records, compare } => {
                if !self.role_of(from).may_report_on_members() {
                    // A browser client is trusted only with its own record.
                    records.retain(|Record(update)| {
                        update.member.id == *from && update.member.role() == PeerRole::BrowserClient
                    });
                }
                let is_impossible =
                    |Record(update): &Record<MemberUpdate>| update.member.clock_lead_ms(now) > 2 * AHEAD_MAX;
                let is_comparable = match &compare {
                    None => true,
                    Some(Compare::Parts(hashes)) => is_valid_bucket_count(hashes.len()),
                    Some(Compare::Members { of, parts, hashes }) => {
                        is_valid_bucket_count(usize::from(*of))
                            && parts.is_sorted()
                            && hashes.len() <= MEMBERS_MAX
                    }
                    Some(Compare::Wanted(hashes)) => hashes.len() <= MEMBERS_MAX,
                };
                if !is_comparable || records.len() > RECORDS_MAX || records.iter().any(is_impossible) {
                    return Err(invalid_delta_refusal(TOO_MUCH));
                }
                let should_forward = self.on_member_records(from, &records, extensions);
                if let Some(compare) = compare {
                    self.on_member_list_comparison(from, compare);
                }
                return Ok(should_forward);
            }
            Message::ProbeRequest { target } => self.on_indirect_probe_request(from, target, now),
            Message::ProbeReply { .. } if !self.role_of(from).may_report_on_members() => {}
            Message::ProbeReply { target, heard } => self.on_indirect_probe_reply(from, &target, heard),
            // The sender may be leaving too. It would take a status response to mean that this node has
            // accepted its data.
            Message::Survey if self.lifecycle != Lifecycle::Running => {}
            Message::Survey => {
                let report = self.report(now);
                self.send_control(from, Message::Report(report), Cause::Answer);
            }
            Message::Announce { writes } | Message::Graft { writes } if writes.len() > NEWS_MAX => {
                return Err(invalid_delta_refusal(TOO_MUCH));
            }
            Message::Announce { writes } => self.on_announce(from, &writes, now),
            Message::Graft { writes } => self.on_graft(from, &writes, now),
            Message::Prune => self.broadcast.on_prune(from),
            Message::Report(report) => {
                self.mark_handoff_target_responsive(from);
                if report.store == self.state.version().hash {
                    self.on_handoff_complete(from, now);
                }
                if self.membership.list().is_active(from) {
                    self.status_reports.insert(from.clone(), (now, report));
                }
            }
        }
        Ok(false)
    }
}
