//! Handles received data: the anti-entropy exchange of summaries, digests and deltas, and rumors.

use crate::config::Mode;
use crate::engine::Engine;
use crate::engine::event::Event;
use crate::hash::StateHash;
use crate::id::{NodeId, Writer};
use crate::membership::member::Status;
use crate::state::{Comparison, InvalidDelta, Merged, State};
use crate::sync::{Hashes, PendingDelta};
use crate::time::Instant;
use crate::wire::{Cause, CloseCode, CloseReason, Extensions, Message, SyncFlag};

impl<S: State> Engine<S> {
    /// Merges a rumor, and forwards its new writes up to the member `until`. Returns `true` if there were any.
    pub(in crate::engine) fn on_rumor(
        &mut self,
        from: &NodeId,
        delta: S::Delta,
        until: Option<&NodeId>,
        now: Instant,
    ) -> Result<bool, CloseReason> {
        let merged = self.merge(delta, from, now)?;
        let is_new = merged.news.is_some();
        self.broadcast_new_writes(merged.news, until, Some(from), now);
        if self.broadcast.on_rumor(from, is_new, now) {
            self.send_control(from, Message::Prune, Cause::Duplicate);
        }
        self.emit_changes(merged.changes, Some(from));
        Ok(is_new)
    }

    /// Responds to a summary with this hash of the peer's state.
    pub(in crate::engine) fn on_state_hash(
        &mut self,
        from: &NodeId,
        flag: SyncFlag,
        hash: Option<StateHash>,
        mode: Mode,
        now: Instant,
    ) {
        // Without a hash, the summary is only a probe.
        let Some(hash) = hash else { return self.send_control(from, Message::Deferred, Cause::Answer) };
        let ours = self.state.version().hash;
        if hash != ours {
            self.check_hash_for_divergence(from, hash, ours);
            return self.on_state_hash_mismatch(from, hash, mode, now);
        }
        if self.role_of(from).is_replica() {
            self.on_equal_state(from, self.first_sync.flag_of_summary(flag));
            self.on_handoff_complete(from, now);
            self.acks.on_equal_state(from, now);
        }
        self.send_control(from, Message::InSync, Cause::Answer);
    }

    /// Handles the response that a peer's state is equal to this node's.
    pub(in crate::engine) fn on_in_sync(&mut self, from: &NodeId, flag: SyncFlag) {
        if self.role_of(from).is_replica() {
            self.repairs.on_empty_response(from);
            self.on_equal_state(from, flag);
        }
    }

    /// Queries a peer for its expiry times if the state needs them. Equal hashes do not show that those times agree.
    pub(in crate::engine) fn queue_expiry_query(&mut self, peer: &NodeId, now: Instant) {
        let is_due = self.state.extras().is_some_and(|extras| extras.is_expiry_query_due(peer, now));
        if !is_due || !self.lifecycle.is_running() {
            return;
        }
        let is_alive = self.membership.list().status(peer) == Some(Status::Alive);
        // The peer keeps only one request of this node, so a query would replace that of a repair.
        if is_alive && self.role_of(peer).is_replica() && !self.repairs.awaits_response_from(peer, now) {
            self.outbox(peer).is_expiry_query_pending = true;
        }
    }

    /// Records that a peer's state is equal to this node's.
    fn on_equal_state(&mut self, from: &NodeId, flag: SyncFlag) {
        self.report_comparison(None);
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

    pub(in crate::engine) fn on_digest(
        &mut self,
        from: &NodeId,
        flag: SyncFlag,
        theirs: S::Digest,
        mode: Mode,
        now: Instant,
    ) {
        if self.role_of(from).is_replica() {
            self.report_comparison(Some(&theirs));
            self.check_digest_for_divergence(from, &theirs);
        }
        let (newer, older) = match self.state.compare(&theirs) {
            Comparison::Equal => (false, false),
            Comparison::Newer => (true, false),
            Comparison::Older => (false, true),
            Comparison::Conflict => (true, true),
        };
        let is_partial = self.state.extras().is_some_and(|extras| extras.is_partial(&theirs));
        if older && !is_partial && self.role_of(from).is_replica() {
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
            && self.lifecycle.is_running()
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

    pub(in crate::engine) fn on_delta(
        &mut self,
        from: &NodeId,
        delta: Option<S::Delta>,
        theirs: Option<S::Digest>,
        extensions: &Extensions,
        now: Instant,
    ) -> Result<bool, CloseReason> {
        let mut is_outdated = false;
        if let Some(delta) = &delta
            && let Some(extras) = self.state.extras_mut()
        {
            let response = extras.on_expiry_response(from, delta, now);
            if let Some(changes) = response.map_err(invalid_delta_refusal)? {
                let is_new = !changes.is_empty();
                self.emit_changes(changes, Some(from));
                return Ok(is_new);
            }
            is_outdated = extras.is_outdated(delta);
        }
        let is_page = delta.is_some();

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
                self.record_catch_up(from, now);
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
        let Some(extras) = self.state.extras_mut() else {
            let merged = self.merge(delta, from, now)?;
            self.first_sync.on_plain_batch(peer, merged.more, self.state.version().writes, now);
            return Ok(merged);
        };
        let adopt =
            self.first_sync.must_obtain_writes_of(peer).then_some(&extensions.encoded_missing_writes[..]);
        let (merged, batch) = extras.merge_batch(delta, adopt, now).map_err(invalid_delta_refusal)?;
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
}

fn invalid_delta_refusal(invalid: InvalidDelta) -> CloseReason {
    CloseReason::new(CloseCode::Malformed, invalid.0)
}
