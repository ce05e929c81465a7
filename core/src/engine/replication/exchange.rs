//! Handles received messages: the anti-entropy exchange of summaries, digests and deltas, as well as rumors,
//! member records and probes.
//!
//! Most responses are queued in the peer's outbox, and `send` transmits them.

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

    /// Requests the data that was discarded after the process was suspended. The request waits until
    /// discarding has ended, because the response would otherwise be discarded too.
    pub(in crate::engine) fn request_data_discarded_on_resume(&mut self, now: Instant) {
        if now >= self.frames_may_be_stale_until {
            for peer in core::mem::take(&mut self.peers_with_discarded_data) {
                self.outbox(&peer).queue_summary(Hashes::All, Cause::Missed);
            }
        }
    }

    /// Queries a peer for its expiry times if the state needs them. Equal hashes do not show that those times agree.
    fn queue_expiry_query(&mut self, peer: &NodeId, now: Instant) {
        if !self.state.is_expiry_query_due(peer, now) || self.lifecycle != Lifecycle::Running {
            return;
        }
        let is_alive = self.membership.list().status(peer) == Some(Status::Alive);
        // The peer keeps only one request of this node, so a query would replace that of a repair.
        if is_alive && self.role_of(peer).is_replica() && !self.repairs.awaits_response_from(peer, now) {
            self.outbox(peer).is_expiry_query_pending = true;
        }
    }

    /// Records that a peer's state is equal to this node's.
    fn on_in_sync(&mut self, from: &NodeId, flag: SyncFlag) {
        self.state.on_compared(None);
        self.divergence.forget(from);
        self.on_caught_up_with_peer(from, flag);
    }

    /// Responds to a summary whose state hash differs from this node's.
    fn on_state_hash_mismatch(&mut self, from: &NodeId, hash: StateHash, mode: Mode, now: Instant) {
        if self.must_yield_to_relay(from) {
            return self.send_control(from, Message::Deferred, Cause::Answer);
        }
        let is_leaving = self.membership.list().status(from) == Some(Status::Leaving);
        if !is_leaving && self.postpone_comparison_if_paused(from) {
            return self.send_control(from, Message::Deferred, Cause::Answer);
        }
        if !is_leaving && (!self.may_start_repair_from(from, now) || self.repairs.awaits_batch(from, now)) {
            self.repairs.defer(from, Some(hash));
            return self.send_control(from, Message::Deferred, Cause::Answer);
        }
        if mode.pushes() {
            self.repairs.begin(from, now);
        }
        self.outbox(from).pending_digest_mode = Some(mode);
        self.flush_outboxes(now);
        // The summary is also a probe, so it needs a response even if the rate limiter or a slow link delays
        // the digest.
        let held_back = self.outboxes.get(from).is_some_and(|outbox| outbox.pending_digest_mode.is_some());
        if held_back {
            self.send_control(from, Message::Deferred, Cause::Answer);
        }
    }

    /// Returns `true` if a repair from this peer may start now.
    ///
    /// A leaving peer cannot wait for its turn. Sites need no turns while this node is up to date: each then sends little besides
    /// its own writes, and hundreds of turns would take minutes.
    fn may_start_repair_from(&self, peer: &NodeId, now: Instant) -> bool {
        let is_leaving = self.membership.list().status(peer) == Some(Status::Leaving);
        let is_site = self.links.is_outbound_only(peer);
        is_leaving || (is_site && self.is_up_to_date()) || self.repairs.may_begin(peer, now)
    }

    fn on_digest(&mut self, from: &NodeId, flag: SyncFlag, theirs: S::Digest, mode: Mode, now: Instant) {
        if self.role_of(from).is_replica() {
            self.state.on_compared(Some(&theirs));
            self.check_digest_for_divergence(from, &theirs);
        }
        let (newer, older) = match self.state.compare(&theirs) {
            Comparison::Equal => (false, false),
            Comparison::Newer => (true, false),
            Comparison::Older => (false, true),
            Comparison::Conflict => (true, true),
        };
        if older && !S::is_partial(&theirs) && self.role_of(from).is_replica() {
            self.stall_detector.on_missing_writes(from, Some(&theirs), now);
        }
        if newer {
            self.on_handoff_progress(from, &theirs, now);
        } else {
            self.on_handoff_complete(from, now);
        }
        let must_yield = self.must_yield_to_relay(from);
        let mut push = mode.pushes() && newer && !must_yield && !self.may_await_large_rumor(from);
        if push && self.has_batch_in_flight(from) {
            // The digest is older than that batch, so a response would repeat it. Compare again once it has arrived.
            push = false;
            self.outbox(from).queue_summary(Hashes::All, Cause::Missed);
        }
        if !older {
            self.on_caught_up_with_peer(from, flag);
            self.repairs.on_empty_response(from);
            self.comparison_pause.on_compared(from, now);
        }
        // A leaving node does not request data. A second request is also unnecessary if the peer has this
        // node's digest and is about to respond to it.
        let lacks = mode.pulls()
            && older
            && !must_yield
            && self.lifecycle == Lifecycle::Running
            && !self.repairs.awaits_response_from(from, now);
        let pull = lacks && self.may_start_repair_from(from, now);
        if pull {
            self.repairs.begin(from, now);
        } else if lacks {
            self.repairs.defer(from, None);
        }
        if push || pull {
            self.outbox(from).delta = Some(PendingDelta { peer_digest: theirs, push, pull });
        } else {
            self.send_control(from, Message::Deferred, Cause::Answer);
        }
    }

    fn on_delta(
        &mut self,
        from: &NodeId,
        delta: Option<S::Delta>,
        theirs: Option<S::Digest>,
        extensions: &Extensions,
        now: Instant,
    ) -> Result<bool, CloseReason> {
        if let Some(delta) = &delta {
            let response = self.state.on_expiry_response(from, delta, now);
            if let Some(changes) = response.map_err(invalid_delta_refusal)? {
                let is_new = !changes.is_empty();
                self.emit_changes(changes, Some(from));
                return Ok(is_new);
            }
        }
        let is_page = delta.is_some();
        let is_outdated = delta.as_ref().is_some_and(|delta| self.state.is_outdated(delta));
        let merged = delta
            .map_or(Ok(Merged::default()), |delta| self.merge_repair_batch(delta, from, extensions, now))?;
        self.on_writes_repaired(&merged.repaired, from, now);
        // Only the response to the latest request asks for the next batch. Otherwise each round would add
        // another concurrent transfer.
        let asks_more = merged.more.is_some() && !is_outdated;
        // A peer that could not compute a delta has sent its own digest instead, so this node must ask again.
        let pulls = asks_more || !is_page;
        if is_outdated {
            self.repairs.defer(from, None);
        } else {
            // While writes continue, no two stores may ever be equal, so the last batch also counts.
            if is_page && merged.more.is_none() && self.role_of(from).is_replica() {
                self.caught_up_at = Some(now);
                self.stall_detector.on_repaired(from);
            }
            if merged.more.is_some() {
                self.stall_detector.on_progress(now);
            }
            self.repairs.on_batch(from, merged.more, now);
        }
        let is_new = merged.news.is_some() || !merged.repaired.is_empty();
        self.broadcast_new_writes(merged.news, None, Some(from), now);
        self.emit_changes(merged.changes, Some(from));
        match theirs {
            Some(theirs) => self.on_digest(
                from,
                extensions.first_sync_flag,
                theirs,
                if pulls { Mode::PushPull } else { Mode::Push },
                now,
            ),
            None if asks_more => {
                self.repairs.begin(from, now);
                self.outbox(from).pending_digest_mode = Some(Mode::Push);
            }
            None => {}
        }
        Ok(is_new)
    }

    /// Merges a repair batch, and reports it to the first sync while that is unfinished.
    fn merge_repair_batch(
        &mut self,
        delta: S::Delta,
        from: &NodeId,
        extensions: &Extensions,
        now: Instant,
    ) -> Result<Merged<S::Delta>, CloseReason> {
        if self.first_sync.is_finished() {
            return self.merge(delta, from, now);
        }
        let Some(peer) = self.to_first_sync_peer(from, extensions.first_sync_flag) else {
            return self.merge(delta, from, now);
        };
        let adopt =
            self.first_sync.must_obtain_writes_of(peer).then_some(&extensions.encoded_missing_writes[..]);
        let (merged, batch) = self.state.merge_batch(delta, adopt, now).map_err(invalid_delta_refusal)?;
        self.first_sync.on_batch(peer, (batch, merged.more), self.state.version().writes, now);
        if adopt.is_some() && !batch.is_first && merged.more.is_none() {
            // The repair began with another peer, so the current peer has not supplied the earlier keys.
            self.repairs.defer(from, None);
        }
        self.report_clock_skew(&merged, from);
        Ok(merged)
    }

    /// Merges a delta, and reports writes whose timestamps are too far in the future.
    fn merge(
        &mut self,
        delta: S::Delta,
        from: &NodeId,
        now: Instant,
    ) -> Result<Merged<S::Delta>, CloseReason> {
        let writer = || {
            let generation = self.membership.list().member(from).map(|member| member.generation);
            Writer { node: from.clone(), generation: generation.unwrap_or_default() }
        };
        let only = if self.role_of(from).may_forward_writes() { None } else { Some(writer()) };
        let merged = self.state.merge(delta, only.as_ref(), now).map_err(invalid_delta_refusal)?;
        self.report_clock_skew(&merged, from);
        Ok(merged)
    }

    fn report_clock_skew(&mut self, merged: &Merged<S::Delta>, from: &NodeId) {
        if merged.ahead > 0 {
            self.emit(Event::ClockAhead { from: from.clone(), writes: merged.ahead });
        }
    }

    fn on_member_records(
        &mut self,
        from: &NodeId,
        records: &[Record<MemberUpdate>],
        extensions: &Extensions,
    ) -> bool {
        // A record that the sender only just accepted may still be too far ahead of this node's clock. It is
        // skipped for now.
        let now = self.now;
        let update = records
            .iter()
            .map(|Record(update)| update)
            .filter(|update| update.member.clock_lead_ms(now) <= AHEAD_MAX);
        let mut denied = false;
        let mut fresh: Vec<NodeId> = Vec::new();
        if let Some(down) = &extensions.down_records {
            let updates: Vec<&MemberUpdate> = update.collect();
            self.on_down_records(from, &updates, &down.unconfirmed_deaths);
        } else {
            for update in update {
                if update.member.id == self.config.id {
                    denied |= self.on_own_record(update.member.clone());
                    self.refute_suspicion(&update.member, from);
                } else {
                    fresh.extend(self.on_member_update(update, from));
                }
            }
        }
        let patchable = self.on_instance_sync(from, records, extensions, &mut fresh);
        // Forward only after merging all records, because each of them can change this node's position on the
        // ring.
        self.broadcast_members(&fresh, &patchable, extensions.forwarding_range_end.as_ref(), Some(from));
        denied || !fresh.is_empty()
    }

    /// Performs the next step of a member list comparison.
    fn on_member_list_comparison(&mut self, from: &NodeId, compare: Compare) {
        let members = self.membership.list();
        let (missing, list) = match compare {
            Compare::Parts(hashes) => {
                (Vec::new(), MemberListSyncStep::for_differing_buckets(members, &hashes))
            }
            Compare::Members { of, parts, hashes } => {
                let (missing, wanted) = lists::diff_member_records(members, usize::from(of), &parts, hashes);
                let request = if wanted.is_empty() { None } else { Some(MemberListSyncStep::Wanted(wanted)) };
                (missing, request)
            }
            Compare::Wanted(mut hashes) => {
                sort(&mut hashes);
                let wanted = members
                    .records_in_buckets(1, &[0])
                    .filter(|(hash, _)| hashes.binary_search(hash).is_ok());
                (wanted.map(|(_, member)| member.id.clone()).collect(), None)
            }
        };
        let outbox = self.outbox(from);
        outbox.member_list_step = list.or(outbox.member_list_step.take());
        for id in missing {
            outbox.member_records.entry(id).or_insert(Cause::Answer);
        }
    }
}

fn invalid_delta_refusal(invalid: InvalidDelta) -> CloseReason {
    CloseReason::new(CloseCode::Malformed, invalid.0)
}
