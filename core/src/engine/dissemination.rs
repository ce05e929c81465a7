//! Broadcasts new writes and member records according to the configured strategy.
//!
//! Some peers receive a write itself, and others only an announcement of its ID. This module also keeps links
//! to the strategy's neighbours open. The topologies and timers are defined in
//! [`broadcast`](crate::broadcast).

use super::{Engine, Lifecycle};
use crate::broadcast;
use crate::broadcast::plumtree::Plumtree;
use crate::broadcast::ranges::{self, Ring, Role};
use crate::broadcast::throttle::Pace;
use crate::broadcast::tree::Tree;
use crate::config::{Mode, Strategy};
use crate::id::NodeId;
use crate::membership::{Member, Status};
use crate::ordered::Set;
use crate::sort::sort;
use crate::state::{Part, State, WriteId};
use crate::sync::PendingSummary;
use crate::time::Instant;
use crate::transport::links::Target;
use crate::wire::{self, Cause, Message};
use alloc::vec::Vec;

/// Changed member records from one message are forwarded individually up to this number, or up to one
/// `FORWARDED_SHARE`th of the list if that is more. Larger changes are left to list comparison.
const FORWARDED_RECORDS_MAX: usize = 32;
const FORWARDED_SHARE: usize = 8;

/// Number of direct recipients of an update that other nodes also broadcast. There are two in case one has
/// failed.
const FEW: u32 = 2;

/// Number of peers to which each write is announced while rumors are being lost.
///
/// At 10% message loss, one announcement in four fails to deliver the write, and all four fail about once in
/// 200 times.
const ANNOUNCED_TO: u32 = 4;

/// Number of finger links that a node opens while the cluster is forming.
const FORMING: u32 = 4;

/// Number of members that are sent an important update even if they have to be dialled first. There are two
/// in case one has failed.
const NEAREST: usize = 2;

impl<S: State> Engine<S> {
    /// Returns the members to which this node keeps a link open because it broadcasts to them.
    pub(super) fn neighbours(&self) -> Vec<NodeId> {
        match self.config.tuning.strategy {
            Strategy::Random => Vec::new(),
            Strategy::Hybrid if self.uses_ranges() => {
                let linked: Vec<NodeId> = self.links.peers().into_iter().collect();
                let mut targets = self.attached(None);
                targets.extend(ranges::kept(&self.config.id, self.ring(), &linked, &self.distances()));
                targets.extend(self.gateways());
                targets
            }
            Strategy::Tree | Strategy::Hybrid => self.children(None),
            Strategy::Plumtree => self.broadcast.plumtree.neighbours(),
        }
    }

    /// Returns `true` if range-based broadcast is in use instead of the tree.
    pub(super) fn uses_ranges(&self) -> bool {
        self.config.tuning.strategy == Strategy::Hybrid && self.broadcast.tree_s(self.now) == 0
    }

    /// Keeps the cluster on tree broadcast while this node is connected to a peer that does not support
    /// ranges.
    pub(super) fn check_for_old_peers(&mut self, now: Instant) {
        let members = self.membership.list();
        let is_old = |id: &NodeId| {
            members.member(id).is_some_and(Member::is_in_tree) && !self.links.can(id, wire::RANGES)
        };
        if self.links.peers().iter().any(is_old) {
            self.broadcast.on_old_peer(now);
        }
    }

    /// Returns the ring on which this node broadcasts: all members, or those in its zone.
    fn ring(&self) -> &dyn Ring {
        self.broadcast.zones.ring(&self.config.id, self.membership.list())
    }

    /// Returns this node's gateway in each other zone.
    fn gateways(&self) -> Vec<NodeId> {
        let is_linked = |id: &NodeId| self.links.preferred(id).is_some();
        self.broadcast.zones.gateways(&self.config.id, self.membership.list(), is_linked)
    }

    /// Returns this node's finger offsets. They use at most half of `links_max`, which leaves room for the
    /// fingers of other nodes.
    fn distances(&self) -> Vec<u32> {
        let most = if self.broadcast.throttle.is_forming(self.pace()) { FORMING } else { u32::MAX };
        ranges::distances(self.ring().count(), most.min(self.config.tuning.links_max / 2))
    }

    /// Returns the recipients of a broadcast, each with the end of the range that it must forward to.
    ///
    /// The broadcast covers the ring up to `until`, or the whole cluster if that is `None`, and skips the
    /// sender `from`. The members that the update is `about` do not forward it, because they have newer
    /// information about themselves.
    pub(super) fn broadcast_targets(
        &self,
        until: Option<&NodeId>,
        from: Option<&NodeId>,
        about: &[NodeId],
        most: u32,
    ) -> Vec<(NodeId, Option<NodeId>)> {
        let follows_tree = !self.uses_ranges() && until.is_none();
        if follows_tree || self.is_client() {
            return self.children(from).into_iter().map(|id| (id, None)).collect();
        }
        let own = &self.config.id;
        let attached = self.attached(from).into_iter().map(|id| (id, None));
        let mut told = match self.broadcast_proxy() {
            Some(broadcast_proxy) if from.is_none() => {
                alloc::vec![(broadcast_proxy.clone(), broadcast_proxy)]
            }
            _ => self.divide((own, until.unwrap_or(own)), from, about, most),
        };
        if until.is_none() {
            told.extend(self.gateways().into_iter().map(|id| (id.clone(), id)));
        }
        attached.chain(told.into_iter().map(|(id, until)| (id, Some(until)))).collect()
    }

    /// Returns a peer that broadcasts on this node's behalf while this node has no link to its nearest
    /// successors.
    fn broadcast_proxy(&self) -> Option<NodeId> {
        let ring = self.ring();
        let at = ring.position(&self.config.id)?;
        let mut next = (1..=NEAREST as u32).filter_map(|distance| ring.at((at + distance) % ring.count()));
        let is_new = !next.any(|id| self.links.preferred(id).is_some());
        let can_speak = |id: &NodeId| self.links.can(id, wire::RANGES) && ring.position(id).is_some();
        self.linked_partners().into_iter().filter(|_| is_new).find(can_speak)
    }

    /// Splits the ring range between `after` and `until` into subranges. Returns the recipient and the end of
    /// each.
    fn divide(
        &self,
        (after, until): (&NodeId, &NodeId),
        from: Option<&NodeId>,
        about: &[NodeId],
        most: u32,
    ) -> Vec<(NodeId, NodeId)> {
        let members = self.membership.list();
        let role = |id: &NodeId| match members.status(id) {
            _ if Some(id) == from || *id == self.config.id => Role::Informed,
            Some(Status::Suspect) | None => Role::Receives,
            _ if about.contains(id) || !self.links.can(id, wire::RANGES) => Role::Receives,
            _ => Role::Forwards,
        };
        let ring = self.broadcast.zones.ring(after, members);
        // Most recipients have an empty range.
        if ring.distance(after, until) == Some(1) {
            return Vec::new();
        }
        let mut linked: Vec<NodeId> = self.links.peers().into_iter().collect();
        if *after == self.config.id {
            linked.retain(|id| role(id) == Role::Forwards);
            let distances = ranges::distances(ring.count(), self.config.tuning.links_max / 2);
            linked = ranges::used(after, ring, &linked, &distances);
        }
        ranges::divide(after, until, ring, &linked, role, most)
    }

    /// Returns `true` if broadcasts are waiting for rate limiter tokens. Anti-entropy then overtakes rumors
    /// that are merely delayed, and announcing those writes would use the tokens that the rumors need.
    pub(super) fn is_congested(&self) -> bool {
        self.uses_ranges() && self.pending.deadline().is_some()
    }

    /// Returns `true` if the strategy needs a link between this node and `id` in either direction, or if one
    /// of them is a client node.
    ///
    /// `neighbours` is the result of [`neighbours`](Self::neighbours), which the caller computes once for all
    /// links.
    pub(super) fn is_neighbour(&self, id: &NodeId, neighbours: &[NodeId]) -> bool {
        let members = self.membership.list();
        if self.is_client() || members.member(id).is_some_and(Member::is_client) {
            return members.is_active(id);
        }
        match self.config.tuning.strategy {
            Strategy::Random => false,
            Strategy::Hybrid if self.uses_ranges() => {
                let zones = &self.broadcast.zones;
                ranges::is_kept(id, &self.config.id, self.ring(), &self.distances())
                    || zones.gateways(id, members, |_| false).contains(&self.config.id)
                    || neighbours.contains(id)
            }
            Strategy::Tree | Strategy::Hybrid => {
                broadcast::are_neighbours(&self.config.id, id, members, Tree::from(self.config.tuning))
            }
            Strategy::Plumtree => self.broadcast.plumtree.is_neighbour(id),
        }
    }

    /// Returns the members that must receive an important update, whether or not they are connected.
    pub(super) fn nearest(&self) -> Vec<NodeId> {
        if !self.uses_ranges() {
            return self.children(None);
        }
        let mut nearest = self.neighbours();
        nearest.truncate(NEAREST);
        nearest
    }

    /// Returns this node's children in the tree and its attached peers, except `from`.
    pub(super) fn children(&self, from: Option<&NodeId>) -> Vec<NodeId> {
        let mut targets = self.attached(from);
        let tree = Tree::from(self.config.tuning);
        let children = broadcast::children(&self.config.id, self.membership.list(), tree).into_iter();
        targets.extend(children.filter(|id| Some(id) != from));
        targets
    }

    /// Returns the peers that receive broadcasts regardless of the topology, except `from`: this node's
    /// client nodes, or its relay if it is a client node itself.
    pub(super) fn attached(&self, from: Option<&NodeId>) -> Vec<NodeId> {
        let members = self.membership.list();
        let is_in_tree = members.tree_position(&self.config.id).is_some();
        // This is a fast path, because the function runs for every forwarded record.
        if is_in_tree && !members.has_clients() {
            return Vec::new();
        }
        let is_client = |id: &NodeId| self.membership.list().member(id).is_some_and(Member::is_client);
        let mut ids = self.linked_partners();
        ids.retain(|id| Some(id) != from && (!is_in_tree || is_client(id)));
        ids
    }

    /// Broadcasts new writes up to the member `until`, or to all members if that is `None`.
    pub(super) fn on_update(
        &mut self,
        news: Option<Part<S::Delta>>,
        until: Option<&NodeId>,
        from: Option<&NodeId>,
        now: Instant,
    ) {
        let Some(news) = news else { return };
        self.broadcast.zones.follow(self.membership.list());
        self.broadcast.recent.on_rumor(&news.writes);
        if self.uses_ranges() && self.broadcast.recent.is_lossy(now) {
            // If there are too many writes to announce, anti-entropy covers them: such a busy node differs
            // from every peer anyway.
            self.broadcast.recent.announce(&news.writes, now);
        }
        let targets = match self.config.tuning.strategy {
            Strategy::Random => return,
            Strategy::Tree | Strategy::Hybrid => self.broadcast_targets(until, from, &[], u32::MAX),
            Strategy::Plumtree => {
                self.broadcast.plumtree.on_update(&news, from, now);
                let mut targets = self.attached(from);
                targets.extend(self.broadcast.plumtree.eager_neighbours(from));
                targets.into_iter().map(|id| (id, None)).collect()
            }
        };
        self.send_update(&news, targets, now);
    }

    fn send_update(&mut self, news: &Part<S::Delta>, targets: Vec<(NodeId, Option<NodeId>)>, now: Instant) {
        let mut forwarded = Vec::new();
        for (target, until) in targets {
            self.outbox(&target).push(news, until.as_ref().map(|until| (&target, until)), now);
            forwarded.extend(until.map(|until| (target, until)));
        }
        self.broadcast.record_forwarded(news, forwarded, now);
    }

    /// Reassigns the forwarding ranges of an unreachable member to its successors.
    pub(super) fn take_over(&mut self, from: &NodeId, now: Instant) {
        for (news, until) in self.broadcast.take_back(from, now) {
            let told = self.divide((from, &until), None, &[], u32::MAX);
            self.send_update(&news, told.into_iter().map(|(id, until)| (id, Some(until))).collect(), now);
        }
    }

    /// Updates the Plumtree state after receiving a new or duplicate rumor.
    pub(super) fn on_rumored(&mut self, from: &NodeId, is_new: bool, now: Instant) {
        let broadcast = &mut self.broadcast;
        if broadcast.plumtree.is_on() {
            broadcast.plumtree.on_rumor(from, is_new, &broadcast.recent, now);
            if !is_new {
                self.send_control(from, Message::Prune, Cause::Duplicate);
            }
        }
    }

    /// Announces writes that arrived through anti-entropy, and checks whether their rumors were lost.
    pub(super) fn on_repaired(&mut self, writes: &[WriteId], from: &NodeId, now: Instant) {
        if writes.is_empty() || self.config.tuning.strategy == Strategy::Random {
            return;
        }
        if !self.broadcast.recent.on_repaired(writes, now) && !self.is_congested() {
            self.offer(Some(from));
        }
        // A node that has just started was never sent these rumors, so they do not count as lost.
        if self.uses_ranges() && self.is_up_to_date() {
            self.broadcast.recent.expect_rumor(writes[0], now);
        }
    }

    /// Notifies the connected peers if a rumor was lost.
    pub(super) fn report_loss(&mut self, now: Instant) {
        if self.broadcast.recent.take_loss(self.config.tuning.interval_us, now) && !self.is_congested() {
            for peer in self.linked_partners() {
                self.outbox(&peer).loss = true;
            }
        }
    }

    /// Handles an announcement, and requests the writes if they are missing.
    pub(super) fn on_announce(&mut self, from: &NodeId, writes: &[WriteId], now: Instant) {
        let Self { broadcast, config, .. } = self;
        if writes.is_empty() {
            return broadcast.recent.on_loss(now);
        }
        let differs_from = if broadcast.recent.contains(writes) {
            broadcast.plumtree.cancel_announcements(from, writes);
            None
        } else if config.tuning.strategy == Strategy::Plumtree {
            broadcast.plumtree.on_announce(from, writes, config.tuning.interval_us, now)
        } else {
            Some(from.clone())
        };
        match differs_from {
            // Announcements name few writes, so receiving them twice is cheaper than waiting for a response
            // that may be lost.
            Some(peer) if self.uses_ranges() && self.is_up_to_date() => {
                self.outbox(&peer).digest.get_or_insert(Mode::Push);
            }
            Some(peer) => {
                self.outbox(&peer).queue_summary(PendingSummary { store: true, cause: Cause::Missed })
            }
            None => {}
        }
    }

    /// Sends the announced writes that a peer has requested.
    pub(super) fn on_graft(&mut self, from: &NodeId, writes: &[WriteId], now: Instant) {
        let (asked, is_all) = self.broadcast.plumtree.on_graft(from, writes, now);
        let outbox = self.outbox(from);
        for news in &asked {
            outbox.push(news, None, now);
        }
        if !is_all {
            outbox.queue_summary(PendingSummary { store: true, cause: Cause::Missed });
        }
    }

    /// Sends the announcements that are due, and requests announced writes that have not arrived.
    pub(super) fn spread_due(&mut self, now: Instant) {
        let writes = self.broadcast.recent.due(now);
        if !writes.is_empty() && !self.is_congested() {
            let targets = if !self.uses_ranges() {
                [self.neighbours(), self.attached(None)].concat()
            } else if self.broadcast.recent.is_lossy(now) {
                let distances = ranges::distances(self.ring().count(), ANNOUNCED_TO);
                let few = ranges::used(&self.config.id, self.ring(), &self.linked_partners(), &distances);
                [few, self.attached(None)].concat()
            } else {
                // The range that missed the rumor may be on either side of this node.
                self.linked_partners()
            };
            for target in targets.into_iter().collect::<Set<NodeId>>() {
                self.outbox(&target).announce.extend(&writes);
            }
        }
        for (id, writes) in self.broadcast.plumtree.due_announcements(now) {
            self.outbox(&id).announce.extend(writes);
        }
        let (broadcast, patience_max) = (&mut self.broadcast, self.config.tuning.interval_us);
        if let Some((by, missing)) = broadcast.plumtree.due_graft(&broadcast.recent, patience_max, now) {
            self.outbox(&by).graft.extend(missing);
        }
    }

    /// Switches to a new strategy, and starts anti-entropy with the new neighbours. Otherwise the `tree`
    /// strategy, which has no periodic anti-entropy, would lose writes that were still being broadcast.
    pub(super) fn on_strategy(&mut self) {
        self.start_spreading();
        self.offer(None);
    }

    /// Resets the Plumtree state for the current strategy.
    pub(super) fn start_spreading(&mut self) {
        self.broadcast.plumtree = match self.config.tuning.strategy {
            Strategy::Plumtree if !self.is_client() => Plumtree::new(&self.config.id, self.membership.list()),
            _ => Plumtree::default(),
        };
    }

    /// Starts an anti-entropy exchange with each neighbour except `from`.
    pub(super) fn offer(&mut self, from: Option<&NodeId>) {
        for target in self.neighbours() {
            if Some(&target) != from {
                self.outbox(&target).queue_summary(PendingSummary { store: true, cause: Cause::Tree });
            }
        }
    }

    /// Broadcasts changed member records, by ranges or along the tree.
    ///
    /// Many changes at once mean that this node was behind, so its peers probably have the records already.
    /// The connected recipients are then asked to compare member lists instead.
    pub(super) fn spread_members(&mut self, ids: &[NodeId], until: Option<&NodeId>, from: Option<&NodeId>) {
        if ids.is_empty() || !self.config.tuning.strategy.is_eager() {
            return;
        }
        self.broadcast.zones.follow(self.membership.list());
        let many = ids.len() > FORWARDED_RECORDS_MAX.max(self.membership.list().len() / FORWARDED_SHARE);
        let targets = if until.is_some() || self.uses_ranges() {
            // Other nodes make the same observations and receive the same handshakes, so few recipients
            // suffice. The exception is a forming cluster, in which joining nodes have no links to forward on
            // yet.
            let is_greeting = until.is_none()
                && matches!(ids, [id] if Some(id) == from)
                && !self.broadcast.throttle.is_forming(self.pace());
            let is_seen = is_greeting || (from.is_none() && !ids.contains(&self.config.id));
            self.broadcast_targets(until, from, ids, if many || is_seen { FEW } else { u32::MAX })
        } else {
            let mut targets = self.attached(from);
            targets.extend(self.neighbours().into_iter().filter(|id| Some(id) != from));
            // Include the previous children: they are connected, while the new children may not be yet.
            let before = self.broadcast.throttle.children().iter();
            targets
                .extend(before.filter(|id| Some(*id) != from && self.links.preferred(id).is_some()).cloned());
            sort(&mut targets);
            targets.dedup();
            targets.into_iter().map(|id| (id, None)).collect()
        };
        for (target, until) in targets {
            if !many {
                self.outbox(&target).queue_members(ids, until.as_ref().map(|until| (&target, until)));
            } else if self.links.preferred(&target).is_some() {
                self.outbox(&target).queue_summary(PendingSummary { store: false, cause: Cause::Tree });
            }
        }
    }

    /// Returns the inputs of the topology throttle.
    pub(super) fn pace(&self) -> Pace {
        Pace { interval: self.config.tuning.interval_us, members: self.membership.list().len() }
    }

    /// Dials the neighbours that are not connected. While the membership is changing, only one end of a
    /// mutual link dials.
    pub(super) fn dial_neighbours(&mut self, now: Instant) {
        if self.lifecycle != Lifecycle::Running {
            return;
        }
        self.broadcast.zones.follow(self.membership.list());
        let (ring, distances) = (self.ring(), self.distances());
        let waits = self.uses_ranges() && !self.broadcast.throttle.is_quiet(self.pace(), now);
        let mut wanted = self.neighbours();
        wanted.retain(|id| !waits || ranges::dials(&self.config.id, id, ring, &distances));
        for id in wanted {
            if !self.links.is_linked(&id) {
                self.dial(Target::Peer(id), now);
            }
        }
    }

    /// Dials the current neighbours and records the current children.
    pub(super) fn connect_neighbours(&mut self, now: Instant) {
        let children = self.children(None);
        self.broadcast.throttle.on_dial(children, now);
        self.dial_neighbours(now);
    }

    /// Replaces a Plumtree neighbour whose link has failed, and starts anti-entropy with the replacement.
    pub(super) fn pass_over(&mut self, id: &NodeId, now: Instant) {
        if self.links.preferred(id).is_some() {
            return;
        }
        let members = self.membership.list();
        let Some(added) = self.broadcast.plumtree.pass_over(&self.config.id, members, id) else { return };
        for id in added {
            self.outbox(&id).queue_summary(PendingSummary { store: true, cause: Cause::Reconnect });
        }
        self.dial_neighbours(now);
    }
}
