//! Broadcasts new writes and member records.
//!
//! Some peers receive a write itself, and others only an announcement of its ID. This module queues those
//! messages and dials the neighbours. The [`Router`] selects the recipients.

use crate::broadcast::AssignedRange;
use crate::broadcast::router::{Peers, Router, Targets};
use crate::broadcast::throttle::ThrottleInputs;
use crate::config::Mode;
use crate::engine::Engine;
use crate::id::NodeId;
use crate::ordered::Map;
use crate::state::{Part, State, WriteId};
use crate::sync::Hashes;
use crate::time::Instant;
use crate::transport::links::{DialTarget, Links};
use crate::wire::Cause;
use alloc::vec::Vec;

/// Changed member records from one message are forwarded individually up to this number, or up to one
/// `FORWARDED_SHARE`th of the list if that is more. Larger changes are left to list comparison.
const FORWARDED_RECORDS_MAX: usize = 32;
const FORWARDED_SHARE: usize = 8;

impl Peers for Links {
    fn all(&self) -> Vec<NodeId> {
        self.iter_peers().cloned().collect()
    }

    fn contains(&self, id: &NodeId) -> bool {
        self.preferred(id).is_some()
    }
}

impl<S: State> Engine<S> {
    /// Returns the view that selects this node's broadcast targets and neighbours.
    pub(in crate::engine) fn router(&self) -> Router<'_, S> {
        let Self { broadcast, config, links, now, .. } = self;
        Router {
            broadcast,
            config,
            members: self.membership.list(),
            peers: links,
            scheduling_delay: self.overload_delay(),
            now: *now,
        }
    }

    /// Returns the inputs of the topology throttle.
    pub(in crate::engine) fn throttle_inputs(&self) -> ThrottleInputs {
        self.router().throttle_inputs()
    }

    /// Returns `true` if broadcasts are waiting for rate limiter tokens. Anti-entropy then overtakes rumors
    /// that are merely delayed, and announcing those writes would use the tokens that the rumors need.
    pub(in crate::engine) fn is_broadcast_rate_limited(&self) -> bool {
        self.router().delivers_over_single_path() && self.outboxes.next_token_at().is_some()
    }

    /// Broadcasts new writes up to the member `until`, or to all members if that is `None`.
    pub(in crate::engine) fn broadcast_new_writes(
        &mut self,
        news: Option<Part<S::Delta>>,
        until: Option<&NodeId>,
        from: Option<&NodeId>,
        now: Instant,
    ) {
        let Some(news) = news else { return };
        self.broadcast.refresh_zones(self.membership.list(), &self.config.tuning);
        self.broadcast.on_new_writes(&news, from, now);
        let is_lossy = self.broadcast.recent_writes.has_recent_rumor_loss(now) && !self.is_outbound_only();
        if now < self.broadcast.may_miss_members_until
            || (is_lossy && self.router().delivers_over_single_path())
        {
            // If there are too many writes to announce, they are left to anti-entropy. A node with that many
            // new writes differs from every peer, so its next round starts a repair.
            self.broadcast.recent_writes.schedule_announcement(&news.writes, now);
        }
        self.send_update(news, self.router().write_targets(until, from), now);
    }

    fn send_update(&mut self, news: Part<S::Delta>, targets: Targets, now: Instant) {
        let mut forwarded = Vec::new();
        for (target, until) in targets {
            let range = until.map(|until| AssignedRange { peer: target.clone(), range_end: until });
            self.outbox(&target).queue_update(&news, range.as_ref(), now);
            forwarded.extend(range);
        }
        self.broadcast.record_forwarded(news, forwarded, now);
    }

    /// Routes around a peer whose last link has failed: reassigns its forwarding ranges, and starts
    /// anti-entropy with any neighbour that replaces it.
    pub(in crate::engine) fn route_around(&mut self, lost: &NodeId, now: Instant) {
        for (news, until) in self.broadcast.reclaim_ranges(lost, now) {
            self.send_update(news, self.router().replacement_targets(lost, &until), now);
        }
        if let Some(added) =
            self.broadcast.replace_unreachable_neighbour(&self.config.id, self.membership.list(), lost)
        {
            for id in added {
                self.outbox(&id).queue_summary(Hashes::All, Cause::Reconnect);
            }
            self.dial_neighbours(now);
        }
    }

    /// Announces writes that arrived through anti-entropy, and checks whether their rumors were lost.
    pub(in crate::engine) fn on_writes_repaired(&mut self, writes: &[WriteId], from: &NodeId, now: Instant) {
        if writes.is_empty() || !self.config.tuning.strategy.is_eager() {
            return;
        }
        if !self.broadcast.recent_writes.on_writes_repaired(writes, now) && !self.is_broadcast_rate_limited()
        {
            self.sync_with_neighbours(Some(from));
        }
        // A node that has just started was never sent these rumors, so they do not count as lost.
        if self.router().delivers_over_single_path() && self.is_up_to_date() {
            self.broadcast.recent_writes.expect_rumor(writes[0], now);
        }
    }

    /// Notifies the connected peers if a rumor was lost.
    pub(in crate::engine) fn report_rumor_loss(&mut self, now: Instant) {
        if self.broadcast.recent_writes.take_rumor_loss_to_report(self.config.tuning.interval_us, now)
            && !self.is_broadcast_rate_limited()
        {
            for peer in self.linked_gossip_partners() {
                self.outbox(&peer).must_report_rumor_loss = true;
            }
        }
    }

    /// Handles an announcement, and requests the writes if they are missing.
    pub(in crate::engine) fn on_announce(&mut self, from: &NodeId, writes: &[WriteId], now: Instant) {
        let Some(peer) = self.broadcast.on_announce(from, writes, &self.config.tuning, now) else { return };
        if self.postpone_comparison_if_paused(&peer) {
            return;
        }
        if self.router().delivers_over_single_path() && self.is_up_to_date() {
            // A site pauses after a comparison, so this one must also offer its own writes.
            let mode = if self.is_outbound_only() { Mode::PushPull } else { Mode::Push };
            // An announcement names few writes. Receiving those writes twice is cheaper than waiting for a
            // repair batch that may be lost.
            self.outbox(&peer).pending_digest_mode.get_or_insert(mode);
        } else {
            self.outbox(&peer).queue_summary(Hashes::All, Cause::Missed);
        }
    }

    /// Sends the announced writes that a peer has requested.
    pub(in crate::engine) fn on_graft(&mut self, from: &NodeId, writes: &[WriteId], now: Instant) {
        let (requested, is_all) = self.broadcast.on_graft(from, writes, now);
        let outbox = self.outbox(from);
        for news in &requested {
            outbox.queue_update(news, None, now);
        }
        if !is_all {
            outbox.queue_summary(Hashes::All, Cause::Missed);
        }
    }

    /// Sends the announcements that are due, and requests announced writes that have not arrived.
    pub(in crate::engine) fn send_due_announcements_and_grafts(&mut self, now: Instant) {
        let writes = self.broadcast.recent_writes.take_due_announcements(now);
        if !writes.is_empty() && !self.is_broadcast_rate_limited() {
            for target in self.router().announcement_targets() {
                self.outbox(&target).writes_to_announce.extend(&writes);
            }
        }
        for (id, writes) in self.broadcast.take_due_announcements(now) {
            self.outbox(&id).writes_to_announce.extend(writes);
        }
        if let Some((by, missing)) = self.broadcast.take_due_graft(&self.config.tuning, now) {
            self.outbox(&by).writes_to_request.extend(missing);
        }
    }

    /// Switches to a new strategy, and starts anti-entropy with the new neighbours. Otherwise the `tree`
    /// strategy, which has no periodic anti-entropy, would lose writes that were still being broadcast.
    pub(in crate::engine) fn on_strategy_changed(&mut self) {
        self.broadcast.reset_for_strategy(&self.config, self.membership.list());
        self.sync_with_neighbours(None);
    }

    /// Starts an anti-entropy exchange with each neighbour except `from`.
    pub(in crate::engine) fn sync_with_neighbours(&mut self, from: Option<&NodeId>) {
        for target in self.router().neighbours() {
            if Some(&target) != from {
                self.outbox(&target).queue_summary(Hashes::All, Cause::Tree);
            }
        }
    }

    /// Broadcasts changed member records.
    ///
    /// Many changes at once mean that this node was behind, so its peers probably have the records already.
    /// The connected recipients are then asked to compare member lists instead.
    /// `patchable` is described at `Outbox::queue_members`.
    pub(in crate::engine) fn broadcast_members(
        &mut self,
        ids: &[NodeId],
        patchable: &Map<NodeId, u64>,
        until: Option<&NodeId>,
        from: Option<&NodeId>,
    ) {
        if ids.is_empty() {
            return;
        }
        self.broadcast.refresh_zones(self.membership.list(), &self.config.tuning);
        let is_bulk = ids.len() > FORWARDED_RECORDS_MAX.max(self.membership.list().len() / FORWARDED_SHARE);
        for (target, until) in self.router().member_record_targets(ids, until, from, is_bulk) {
            if !is_bulk {
                let range = until.map(|until| AssignedRange { peer: target.clone(), range_end: until });
                self.outbox(&target).queue_members(ids, patchable, range.as_ref());
            } else if self.links.preferred(&target).is_some() {
                self.outbox(&target).queue_summary(Hashes::MembersOnly, Cause::Tree);
            }
        }
    }

    /// Dials the neighbours that are not connected.
    pub(in crate::engine) fn dial_neighbours(&mut self, now: Instant) {
        if !self.lifecycle.is_running() {
            return;
        }
        self.broadcast.refresh_zones(self.membership.list(), &self.config.tuning);
        let mut missing = self.router().neighbours_to_dial();
        missing.retain(|id| !self.links.is_linked_or_dialling(id));
        let allowed = self.broadcast.throttle.take_dial_allowance(missing.len(), self.throttle_inputs(), now);
        if allowed < missing.len() {
            // A random choice gives links of all lengths, and an unreachable member cannot block the others.
            let chosen = self.rng.sample(missing.len() as u32, allowed as u32);
            missing = chosen.into_iter().map(|index| missing[index as usize].clone()).collect();
        }
        for id in missing {
            self.dial(DialTarget::Peer(id), now);
        }
    }

    /// Dials the current neighbours and records the current children.
    pub(in crate::engine) fn dial_neighbours_and_record_children(&mut self, now: Instant) {
        let children = self.router().tree_targets(None);
        self.broadcast.throttle.on_neighbours_dialled(children, now);
        self.dial_neighbours(now);
    }
}
