//! Plumtree (Leitão, Pereira and Rodrigues, "Epidemic Broadcast Trees", 2007, §3).
//!
//! Each node pushes new writes to its eager neighbours in the overlay. A link that delivers a duplicate is
//! pruned and becomes lazy, so the eager links converge to a spanning tree. Lazy links carry only delayed
//! announcements of write IDs. If an announced write does not arrive in time, the node requests it, which
//! grafts that link back into the tree.
//!
//! This module decides which messages are due. The engine sends them.

use super::overlay::Overlay;
pub use super::recent::ANNOUNCE_AFTER;
use super::recent::RecentWrites;
use crate::id::NodeId;
use crate::membership::Members;
use crate::ordered::{Map, Set};
use crate::state::{Part, State, WriteId};
use crate::time::{Duration, Instant};
use alloc::collections::VecDeque;
use alloc::vec::Vec;

/// Minimum time to wait for an announced write to arrive through the tree before requesting it.
///
/// Together with [`ANNOUNCE_AFTER`], it is meant to cover the deepest tree of ten thousand nodes at 10 ms per
/// hop. If the tree is slower, the timeout adapts, up to one gossip interval. After that, anti-entropy repair
/// would deliver the write anyway.
pub const GRAFT_AFTER: Duration = Duration::from_millis(150);

/// How long to wait after a graft before requesting the write from the next peer that announced it. It allows
/// for one round trip (the paper's second, shorter timeout; §3.6).
pub const GRAFT_AGAIN: Duration = Duration::from_millis(100);

/// Maximum number of stored announcements of missing writes. On overflow, the oldest is dropped and the node
/// runs anti-entropy repair with its sender.
pub const ANNOUNCED_MAX: usize = 256;

/// Maximum number of recent updates that are cached to serve graft requests. It should exceed the number of
/// updates between an announcement and the resulting request.
const CACHED_UPDATES_MAX: usize = 1_024;

/// Maximum number of members that are excluded from the overlay as unreachable. If four fifths of a cluster
/// have failed, a node excludes about thirty members before all of its neighbours are reachable.
const UNREACHABLE_MAX: usize = 256;

/// Number of rounds between retries of unreachable members. Most suspicions are resolved within this time.
const UNREACHABLE_ROUNDS: u64 = 16;

/// The Plumtree state of a node.
#[derive(Debug, Clone)]
pub(crate) struct Plumtree<S: State> {
    /// `None` unless the strategy is Plumtree.
    overlay: Option<Overlay>,
    /// Members that are excluded from the overlay because they were unreachable. The next member on each
    /// cycle replaces them.
    unreachable_members: Set<NodeId>,
    /// Neighbours that receive only announcements.
    lazy_peers: Set<NodeId>,
    /// Pending announcements for each neighbour. They are sent at `announce_at`.
    announcements_to_send: Map<NodeId, Vec<WriteId>>,
    announce_at: Option<Instant>,
    /// Recent updates and their arrival times, cached to serve graft requests.
    cached_updates: VecDeque<(Instant, Part<S::Delta>)>,
    /// Announcements of writes that had not arrived yet, oldest first.
    received_announcements: VecDeque<Announcement>,
    graft_at: Option<Instant>,
    last_graft: Option<Graft>,
    delay_after_announcement: DeliveryDelayEstimate,
}

/// Estimates the delay between an announcement and delivery through the tree, in the way that TCP estimates
/// round-trip times (RFC 6298, §2). Grafting too early would add a slower path to the tree.
#[derive(Debug, Clone, Default)]
struct DeliveryDelayEstimate {
    mean_us: u64,
    deviation_us: u64,
}

impl DeliveryDelayEstimate {
    fn add_sample(&mut self, late: Duration) {
        let late = late.as_micros();
        if self.mean_us == 0 {
            self.mean_us = late;
            self.deviation_us = late / 2;
            return;
        }
        self.deviation_us = (self.deviation_us * 3 + self.mean_us.abs_diff(late)) / 4;
        self.mean_us = (self.mean_us * 7 + late) / 8;
    }

    /// Returns the graft timeout: the estimated delay, capped at `most` but never less than `GRAFT_AFTER`.
    fn graft_timeout(&self, most: Duration) -> Duration {
        let expected = Duration::from_micros(self.mean_us + 4 * self.deviation_us);
        expected.min(most).max(GRAFT_AFTER)
    }
}

/// A request for writes that `peer` had announced.
#[derive(Debug, Clone)]
struct Graft {
    peer: NodeId,
    announced_at: Instant,
}

#[derive(Debug, Clone)]
struct Announcement {
    sender: NodeId,
    writes: Vec<WriteId>,
    received_at: Instant,
}

impl<S: State> Default for Plumtree<S> {
    fn default() -> Self {
        Self {
            overlay: None,
            unreachable_members: Set::new(),
            lazy_peers: Set::new(),
            announcements_to_send: Map::new(),
            announce_at: None,
            cached_updates: VecDeque::new(),
            received_announcements: VecDeque::new(),
            graft_at: None,
            last_graft: None,
            delay_after_announcement: DeliveryDelayEstimate::default(),
        }
    }
}

impl<S: State> Plumtree<S> {
    /// Creates the state for `own`. All links start as eager.
    pub(crate) fn new(own: &NodeId, members: &Members) -> Self {
        let mut plumtree = Self::default();
        plumtree.rebuild_overlay(own, members);
        plumtree
    }

    /// Returns `true` if Plumtree is the active strategy.
    pub(crate) fn is_enabled(&self) -> bool {
        self.overlay.is_some()
    }

    pub(crate) fn neighbours(&self) -> Vec<NodeId> {
        self.overlay.as_ref().map(Overlay::neighbours).unwrap_or_default()
    }

    pub(crate) fn is_neighbour(&self, id: &NodeId) -> bool {
        self.overlay.as_ref().is_some_and(|overlay| overlay.is_neighbour(id))
    }

    /// Returns `true` if `id` is a neighbour whose link is part of the tree.
    pub(crate) fn is_eager(&self, id: &NodeId) -> bool {
        self.is_neighbour(id) && !self.lazy_peers.contains(id)
    }

    /// Resets the link to `id`, because a new link is eager until it is pruned (§3.6).
    pub(crate) fn on_link_down(&mut self, id: &NodeId) {
        self.lazy_peers.remove(id);
    }

    /// Discards announcements whose writes have all arrived.
    fn discard_fulfilled_announcements(&mut self, recent: &RecentWrites) {
        self.received_announcements.retain(|announced| !recent.contains_all(&announced.writes));
    }

    /// Cancels pending announcements of `writes` to the neighbour `by`, which already has them.
    pub(crate) fn cancel_announcements(&mut self, by: &NodeId, writes: &[WriteId]) {
        if let Some(unannounced) = self.announcements_to_send.get_mut(by) {
            unannounced.retain(|write| !writes.contains(write));
        }
    }

    /// Rebuilds the overlay from the reachable members.
    fn rebuild_overlay(&mut self, own: &NodeId, members: &Members) {
        let reachable = members.iter().filter(|member| member.is_in_tree()).map(|member| &member.id);
        let reachable = reachable.filter(|id| !self.unreachable_members.contains(*id));
        let overlay = Overlay::new(own, reachable);
        self.lazy_peers.retain(|id| overlay.is_neighbour(id));
        self.overlay = Some(overlay);
    }

    /// Returns the time at which the next announcement or graft is due.
    pub(crate) fn deadline(&self) -> Option<Instant> {
        self.announce_at.into_iter().chain(self.graft_at).min()
    }

    /// Adds `id` to the overlay if `is_active` is `true`, and removes it otherwise.
    pub(crate) fn on_member_changed(
        &mut self,
        own: &NodeId,
        members: &Members,
        id: &NodeId,
        is_active: bool,
    ) {
        let Some(overlay) = &mut self.overlay else { return };
        self.unreachable_members.remove(id);
        if is_active {
            overlay.add(id);
            self.lazy_peers.retain(|id| overlay.is_neighbour(id));
            return;
        }
        if overlay.is_neighbour(id) {
            self.rebuild_overlay(own, members);
        }
        self.announcements_to_send.remove(id);
        self.received_announcements.retain(|announced| announced.sender != *id);
    }

    /// Replaces an unreachable neighbour with the next member on each cycle, in the way that HyParView
    /// replaces a failed neighbour (Leitão, Pereira and Rodrigues, 2007, §4.3).
    ///
    /// Returns the newly added neighbours, or `None` if `id` is not a neighbour or too many members are
    /// already excluded.
    pub(crate) fn replace_unreachable(
        &mut self,
        own: &NodeId,
        members: &Members,
        id: &NodeId,
    ) -> Option<Vec<NodeId>> {
        if !self.is_neighbour(id) || self.unreachable_members.len() >= UNREACHABLE_MAX {
            return None;
        }
        let before = self.neighbours();
        self.unreachable_members.insert(id.clone());
        self.rebuild_overlay(own, members);
        let mut now = self.neighbours();
        now.retain(|id| before.binary_search(id).is_err());
        Some(now)
    }

    /// Readmits `id` to the overlay if it was excluded as unreachable. Called when a link to it is
    /// established.
    pub(crate) fn readmit_neighbour(&mut self, own: &NodeId, members: &Members, id: &NodeId) {
        if self.unreachable_members.contains(id)
            && let Some(member) = members.member(id)
        {
            self.on_member_changed(own, members, id, member.is_in_tree());
        }
    }

    /// Readmits all unreachable members every `UNREACHABLE_ROUNDS` rounds.
    pub(crate) fn on_round(&mut self, own: &NodeId, members: &Members, round: u64) {
        if round.is_multiple_of(UNREACHABLE_ROUNDS) && !self.unreachable_members.is_empty() {
            self.unreachable_members.clear();
            self.rebuild_overlay(own, members);
        }
    }

    /// Returns the eager neighbours, excluding the sender `from`.
    pub(crate) fn eager_neighbours(&self, from: Option<&NodeId>) -> Vec<NodeId> {
        let mut neighbours = self.neighbours();
        neighbours.retain(|id| Some(id) != from && self.is_eager(id));
        neighbours
    }

    /// Caches an update and schedules its announcement to all lazy neighbours except `from`.
    pub(crate) fn cache_and_announce(&mut self, news: &Part<S::Delta>, from: Option<&NodeId>, now: Instant) {
        self.cached_updates.push_back((now, news.clone()));
        if self.cached_updates.len() > CACHED_UPDATES_MAX {
            self.cached_updates.pop_front();
        }
        for id in self.neighbours() {
            if Some(&id) != from && !self.is_eager(&id) {
                self.announcements_to_send.or_default(id).extend(&news.writes);
                self.announce_at.get_or_insert(now + ANNOUNCE_AFTER);
            }
        }
    }

    /// Updates the tree after a rumor has arrived. The link becomes eager if the rumor was new, and lazy if
    /// it was a duplicate.
    pub(crate) fn on_rumor(&mut self, from: &NodeId, is_new: bool, recent: &RecentWrites, now: Instant) {
        self.measure_delivery_delay(from, is_new, recent, now);
        if is_new {
            self.lazy_peers.remove(from);
        } else {
            self.on_prune(from);
        }
    }

    /// Measures how long the broadcast tree took to deliver a write, if a neighbour had announced that
    /// write earlier.
    fn measure_delivery_delay(&mut self, from: &NodeId, is_new: bool, recent: &RecentWrites, now: Instant) {
        let announced_at = if is_new {
            let delivered =
                self.received_announcements.iter().find(|announced| recent.contains_all(&announced.writes));
            delivered.map(|announced| announced.received_at)
        } else {
            self.last_graft.take_if(|graft| graft.peer != *from).map(|graft| graft.announced_at)
        };
        let Some(announced_at) = announced_at else { return };
        self.delay_after_announcement.add_sample(now.since(announced_at));
        self.discard_fulfilled_announcements(recent);
    }

    /// Makes the link to `from` lazy.
    pub(crate) fn on_prune(&mut self, from: &NodeId) {
        if self.is_neighbour(from) {
            self.lazy_peers.insert(from.clone());
        }
    }

    /// Records an announcement of missing writes and starts the graft timer, which is capped at
    /// `timeout_max`.
    ///
    /// If the queue is full, drops the oldest announcement and returns its sender. The caller must then run
    /// anti-entropy repair with that peer.
    pub(crate) fn on_announce(
        &mut self,
        from: &NodeId,
        writes: &[WriteId],
        timeout_max: Duration,
        now: Instant,
    ) -> Option<NodeId> {
        self.cancel_announcements(from, writes);
        let is_full = self.received_announcements.len() >= ANNOUNCED_MAX;
        let dropped = if is_full { self.received_announcements.pop_front() } else { None };
        self.received_announcements.push_back(Announcement {
            sender: from.clone(),
            writes: writes.to_vec(),
            received_at: now,
        });
        self.graft_at.get_or_insert(now + self.delay_after_announcement.graft_timeout(timeout_max));
        dropped.map(|dropped| dropped.sender)
    }

    /// Handles a graft request, which makes the link to `from` eager.
    ///
    /// Returns the cached updates that contain the requested writes, and whether they cover the whole
    /// request. Writes that are no longer cached must be delivered by anti-entropy repair.
    pub(crate) fn on_graft(
        &mut self,
        from: &NodeId,
        writes: &[WriteId],
        now: Instant,
    ) -> (Vec<Part<S::Delta>>, bool) {
        self.lazy_peers.remove(from);
        let is_requested =
            |(_, news): &&(Instant, Part<S::Delta>)| news.writes.iter().any(|write| writes.contains(write));
        let requested = self.cached_updates.iter().filter(is_requested).map(|(at, news)| {
            let mut news = news.clone();
            S::join(&mut news.delta, now.since(*at), None);
            news
        });
        let requested: Vec<Part<S::Delta>> = requested.collect();
        let is_all = writes.iter().all(|write| requested.iter().any(|news| news.writes.contains(write)));
        (requested, is_all)
    }

    /// Removes and returns the announcements that are due, grouped by neighbour.
    pub(crate) fn take_due_announcements(&mut self, now: Instant) -> Vec<(NodeId, Vec<WriteId>)> {
        if self.announce_at.take_if(|at| now >= *at).is_none() {
            return Vec::new();
        }
        let unannounced = core::mem::take(&mut self.announcements_to_send).into_iter();
        unannounced.filter(|(_, writes)| !writes.is_empty()).collect()
    }

    /// If the oldest announcement has timed out, returns its sender and the missing writes to request from
    /// it.
    ///
    /// Other peers that announced missing writes are tried in turn, at intervals of `GRAFT_AGAIN`.
    pub(crate) fn take_due_graft(
        &mut self,
        recent: &RecentWrites,
        timeout_max: Duration,
        now: Instant,
    ) -> Option<(NodeId, Vec<WriteId>)> {
        self.graft_at.take_if(|at| now >= *at)?;
        self.discard_fulfilled_announcements(recent);
        let first = self.received_announcements.front()?;
        let due = first.received_at + self.delay_after_announcement.graft_timeout(timeout_max);
        if due > now {
            self.graft_at = Some(due);
            return None;
        }
        let by = first.sender.clone();
        self.last_graft = Some(Graft { peer: by.clone(), announced_at: first.received_at });
        let is_requested = |announced: &Announcement| announced.sender == by;
        let (requested, others): (VecDeque<_>, _) =
            core::mem::take(&mut self.received_announcements).into_iter().partition(is_requested);
        self.received_announcements = others;
        self.lazy_peers.remove(&by);
        if !self.received_announcements.is_empty() {
            self.graft_at = Some(now + GRAFT_AGAIN);
        }
        let missing = requested.iter().flat_map(|announced| recent.missing(&announced.writes)).collect();
        Some((by, missing))
    }
}
