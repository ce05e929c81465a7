//! Eager dissemination: selects the peers to which a new write is forwarded.
//!
//! The strategies are range broadcast (`ranges`), a computed k-ary tree (`tree`) and Plumtree (`plumtree`).
//! `Broadcast` holds their state, and `router` selects the targets. The engine sends the messages.

#[cfg_attr(not(semver_checks), doc(hidden))]
pub mod overlay;
#[cfg_attr(not(semver_checks), doc(hidden))]
pub mod plumtree;
pub(crate) mod ranges;
pub(crate) mod recent;
pub(crate) mod router;
pub(crate) mod throttle;
pub mod tree;
mod zones;

#[cfg_attr(not(semver_checks), doc(hidden))]
pub use ranges::{sender, senders};

use crate::config::{EngineConfig, Strategy, Tuning};
use crate::id::NodeId;
use crate::membership::{Member, Members};
use crate::state::{Part, State, WriteId};
use crate::time::{Duration, Instant};
use alloc::collections::VecDeque;
use alloc::vec::Vec;
use plumtree::Plumtree;
use recent::RecentWrites;
use throttle::Throttle;
use zones::Zones;

/// Maximum number of writes that are announced to one peer or queued for it. Beyond this limit, the node
/// falls back to anti-entropy repair.
#[doc(alias = "pending updates limit")]
#[cfg_attr(not(semver_checks), doc(hidden))]
pub const NEWS_MAX: usize = 1_024;

/// The broadcast state of a node.
#[derive(Debug, Clone)]
pub(crate) struct Broadcast<S: State> {
    /// The Plumtree state. It is empty unless the strategy is Plumtree.
    plumtree: Plumtree<S>,
    pub(crate) recent: RecentWrites,
    pub(crate) throttle: Throttle,
    /// Until this time, broadcasts may miss members that this node or a peer cannot dial.
    pub(crate) gaps_until: Instant,
    zones: Zones,
    /// Recently forwarded updates, oldest first. They are sent again if a forwarder becomes unreachable.
    forwarded: VecDeque<Forwarded<S>>,
    /// Until this time the hybrid strategy uses the tree, because some member does not support range
    /// broadcast.
    tree_until: Option<Instant>,
}

/// A range of the ring to which a peer must forward a broadcast.
#[derive(Debug, Clone)]
pub(crate) struct AssignedRange {
    /// The peer, after which the range starts.
    pub(crate) peer: NodeId,
    /// The exclusive end of the range.
    pub(crate) until: NodeId,
}

/// A forwarded update. `to` lists each receiver together with the end of its forwarding range.
#[derive(Debug, Clone)]
struct Forwarded<S: State> {
    at: Instant,
    news: Part<S::Delta>,
    ranges: Vec<AssignedRange>,
}

/// How long a forwarded update is kept for resending. It should exceed the time needed to detect a broken
/// link.
const RESEND_WINDOW: Duration = Duration::from_secs(1);

/// How long the tree fallback lasts after the last link to a node that does not support range broadcast.
const TREE_FOR: Duration = Duration::from_secs(60);

impl<S: State> Broadcast<S> {
    pub(crate) fn new(now: Instant) -> Self {
        Self {
            plumtree: Plumtree::default(),
            recent: RecentWrites::default(),
            throttle: Throttle::new(now),
            gaps_until: Instant::ZERO,
            zones: Zones::default(),
            forwarded: VecDeque::new(),
            tree_until: None,
        }
    }

    /// Resets the state that belongs to a strategy. Must be called at the start and when the strategy changes.
    pub(crate) fn start(&mut self, config: &EngineConfig, members: &Members) {
        self.plumtree = match config.tuning.strategy {
            Strategy::Plumtree if config.address.is_some() => Plumtree::new(&config.id, members),
            _ => Plumtree::default(),
        };
    }

    /// Sets the name of the zone tag. It takes effect on the next call to `refresh`.
    pub(crate) fn set_zone_tag(&mut self, tag: &str) {
        self.zones.set_tag(tag);
    }

    /// Brings the zones up to date with the member list. Must be called before targets are selected.
    pub(crate) fn refresh(&mut self, members: &Members, tuning: &Tuning) {
        self.zones.rebuild_if_changed(members, tuning.links_max);
    }

    /// Records that a member's record has changed from `before` to `after`.
    pub(crate) fn on_member(
        &mut self,
        own: &NodeId,
        members: &Members,
        (before, after): (Option<&Member>, &Member),
        now: Instant,
    ) {
        self.throttle.on_change(now);
        if before.is_some_and(Member::is_in_tree) != after.is_in_tree() {
            self.plumtree.on_member(own, members, &after.id, after.is_in_tree());
        }
    }

    /// Records that a link to `peer` was established.
    pub(crate) fn on_link_up(&mut self, own: &NodeId, members: &Members, peer: &NodeId) {
        self.plumtree.readmit_neighbour(own, members, peer);
    }

    /// Records that an established link to `peer` broke.
    pub(crate) fn on_link_down(&mut self, peer: &NodeId) {
        self.plumtree.on_link_down(peer);
    }

    /// Replaces a neighbour that has become unreachable. Returns the new neighbours, or `None` if the
    /// neighbours are unchanged.
    pub(crate) fn replace(&mut self, own: &NodeId, members: &Members, lost: &NodeId) -> Option<Vec<NodeId>> {
        self.plumtree.replace_unreachable(own, members, lost)
    }

    /// Records new writes that were made locally or received from `from`.
    pub(crate) fn on_update(&mut self, news: &Part<S::Delta>, from: Option<&NodeId>, now: Instant) {
        self.recent.on_rumor(&news.writes);
        if self.plumtree.is_on() {
            self.plumtree.on_update(news, from, now);
        }
    }

    /// Records a new or duplicate rumor. Returns `true` if the link to its sender must be pruned.
    pub(crate) fn on_rumor(&mut self, from: &NodeId, is_new: bool, now: Instant) -> bool {
        if self.plumtree.is_on() {
            self.plumtree.on_rumor(from, is_new, &self.recent, now);
        }
        self.plumtree.is_on() && !is_new
    }

    /// Handles an announcement. Returns a peer from which missing writes must be fetched by anti-entropy.
    pub(crate) fn on_announce(
        &mut self,
        from: &NodeId,
        writes: &[WriteId],
        tuning: &Tuning,
        now: Instant,
    ) -> Option<NodeId> {
        if writes.is_empty() {
            self.recent.on_loss(now);
            None
        } else if self.recent.contains(writes) {
            self.plumtree.cancel_announcements(from, writes);
            None
        } else if tuning.strategy == Strategy::Plumtree {
            self.plumtree.on_announce(from, writes, tuning.interval_us, now)
        } else {
            Some(from.clone())
        }
    }

    /// Handles a request for announced writes. Returns the updates to send, and whether they are complete.
    pub(crate) fn on_graft(
        &mut self,
        from: &NodeId,
        writes: &[WriteId],
        now: Instant,
    ) -> (Vec<Part<S::Delta>>, bool) {
        self.plumtree.on_graft(from, writes, now)
    }

    /// Handles a request to send `from` only announcements.
    pub(crate) fn on_prune(&mut self, from: &NodeId) {
        self.plumtree.on_prune(from);
    }

    /// Returns when `due_announcements` or `due_graft` next has a result.
    pub(crate) fn graft_deadline(&self) -> Option<Instant> {
        self.plumtree.deadline()
    }

    /// Removes and returns the announcements that are due on pruned links.
    pub(crate) fn due_announcements(&mut self, now: Instant) -> Vec<(NodeId, Vec<WriteId>)> {
        self.plumtree.due_announcements(now)
    }

    /// Returns announced writes that are overdue, and the peer to request them from.
    pub(crate) fn due_graft(&mut self, tuning: &Tuning, now: Instant) -> Option<(NodeId, Vec<WriteId>)> {
        self.plumtree.due_graft(&self.recent, tuning.interval_us, now)
    }

    /// Records that `news` was forwarded. `ranges` lists the receivers.
    pub(crate) fn record_forwarded(
        &mut self,
        news: &Part<S::Delta>,
        ranges: Vec<AssignedRange>,
        now: Instant,
    ) {
        if !ranges.is_empty() {
            if self.forwarded.len() >= NEWS_MAX {
                self.forwarded.pop_front();
            }
            self.forwarded.push_back(Forwarded { at: now, news: news.clone(), ranges });
        }
    }

    /// Retries unreachable neighbours, and discards forwarded updates that are older than `RESEND_WINDOW`.
    pub(crate) fn on_round(&mut self, own: &NodeId, members: &Members, round: u64, now: Instant) {
        self.plumtree.on_round(own, members, round);
        self.forwarded.retain(|forward| now.since(forward.at) <= RESEND_WINDOW);
    }

    /// Reclaims the ranges recently assigned to `from`, which has become unreachable. Returns each update
    /// together with the end of the range that still has to be covered.
    pub(crate) fn reclaim_ranges(&mut self, from: &NodeId, now: Instant) -> Vec<(Part<S::Delta>, NodeId)> {
        let mut taken = Vec::new();
        for forward in self.forwarded.iter_mut().filter(|forward| now.since(forward.at) <= RESEND_WINDOW) {
            if let Some(at) = forward.ranges.iter().position(|range| range.peer == *from) {
                let mut news = forward.news.clone();
                S::join(&mut news.delta, now.since(forward.at), None);
                taken.push((news, forward.ranges.swap_remove(at).until));
            }
        }
        taken
    }

    /// Extends the tree fallback after a peer has reported that it lasts for another `seconds` seconds.
    pub(crate) fn on_tree(&mut self, seconds: u8, now: Instant) {
        if seconds > 0 {
            let until = now + Duration::from_secs(u64::from(seconds)).min(TREE_FOR);
            self.tree_until = self.tree_until.max(Some(until));
        }
    }

    /// Restarts the tree fallback, because a linked peer does not support range broadcast.
    pub(crate) fn on_old_peer(&mut self, now: Instant) {
        self.tree_until = Some(now + TREE_FOR);
    }

    /// Returns the remaining duration of the tree fallback, in seconds.
    pub(crate) fn tree_s(&self, now: Instant) -> u8 {
        let left = self.tree_until.map_or(Duration::ZERO, |until| until.since(now));
        // Round down. Otherwise nodes that report this value to each other would extend it forever.
        (left.as_micros() / 1_000_000) as u8
    }
}
