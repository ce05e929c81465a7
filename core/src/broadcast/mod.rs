//! Eager dissemination: selects the peers to which a new write is forwarded.
//!
//! [`Strategy`] selects range broadcast, a computed k-ary [`tree`] or Plumtree.

// `Broadcast` holds the state of `ranges`, `tree` and `plumtree`, and `router` selects the targets. The engine sends the messages.

#[doc(hidden)]
pub mod overlay;
#[doc(hidden)]
pub mod plumtree;
pub(crate) mod ranges;
pub(crate) mod recent;
pub(crate) mod router;
pub(crate) mod throttle;
pub mod tree;
mod zones;

#[doc(hidden)]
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
use throttle::TopologyThrottle;
use zones::Zones;

/// Maximum number of writes that are announced to one peer or queued for it. Beyond this limit, the node
/// falls back to anti-entropy repair.
#[doc(alias = "pending updates limit")]
#[doc(hidden)]
pub const NEWS_MAX: usize = 1_024;

/// The broadcast state of a node.
#[derive(Debug, Clone)]
pub(crate) struct Broadcast<S: State> {
    /// The Plumtree state. It is empty unless the strategy is Plumtree.
    plumtree: Plumtree<S>,
    pub(crate) recent_writes: RecentWrites,
    pub(crate) throttle: TopologyThrottle,
    /// Until this time, broadcasts may miss members that this node or a peer cannot dial.
    pub(crate) may_miss_members_until: Instant,
    zones: Zones,
    /// Recently forwarded updates, oldest first. They are sent again if a forwarder becomes unreachable.
    recently_forwarded: VecDeque<ForwardedUpdate<S>>,
}

/// A range of the ring to which a peer must forward a broadcast.
#[derive(Debug, Clone)]
pub(crate) struct AssignedRange {
    /// The peer, after which the range starts.
    pub(crate) peer: NodeId,
    /// The exclusive end of the range.
    pub(crate) range_end: NodeId,
}

/// A forwarded update. `ranges` lists each receiver together with the end of its forwarding range.
#[derive(Debug, Clone)]
struct ForwardedUpdate<S: State> {
    forwarded_at: Instant,
    update: Part<S::Delta>,
    ranges: Vec<AssignedRange>,
}

/// How long a forwarded update is kept for resending. It should exceed the time needed to detect a broken
/// link.
const RESEND_WINDOW: Duration = Duration::from_secs(1);

impl<S: State> Broadcast<S> {
    pub(crate) fn new(config: &EngineConfig, now: Instant) -> Self {
        Self {
            plumtree: Plumtree::default(),
            recent_writes: RecentWrites::default(),
            throttle: TopologyThrottle::new(now),
            may_miss_members_until: Instant::ZERO,
            zones: Zones::new(&config.zone_tag),
            recently_forwarded: VecDeque::new(),
        }
    }

    /// Resets the state that belongs to a strategy. Must be called at the start and when the strategy changes.
    pub(crate) fn reset_for_strategy(&mut self, config: &EngineConfig, members: &Members) {
        self.plumtree = match config.tuning.strategy {
            Strategy::Plumtree if config.address.is_some() => Plumtree::new(&config.id, members),
            _ => Plumtree::default(),
        };
    }

    /// Forgets the writes that could be sent again, apart from those of Plumtree.
    pub(crate) fn forget_writes(&mut self) {
        self.recently_forwarded.clear();
        self.recent_writes = RecentWrites::default();
    }

    /// Brings the zones up to date with the member list. Must be called before targets are selected.
    pub(crate) fn refresh_zones(&mut self, members: &Members, tuning: &Tuning) {
        self.zones.rebuild_if_changed(members, tuning.links_max);
    }

    /// Records that a member's record has changed from `before` to `after`.
    pub(crate) fn on_member_changed(
        &mut self,
        own: &NodeId,
        members: &Members,
        (before, after): (Option<&Member>, &Member),
        now: Instant,
    ) {
        self.throttle.on_member_list_changed(now);
        if before.is_some_and(Member::is_in_tree) != after.is_in_tree() {
            self.plumtree.on_member_changed(own, members, &after.id, after.is_in_tree());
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
    pub(crate) fn replace_unreachable_neighbour(
        &mut self,
        own: &NodeId,
        members: &Members,
        lost: &NodeId,
    ) -> Option<Vec<NodeId>> {
        self.plumtree.replace_unreachable(own, members, lost)
    }

    /// Records new writes that were made locally or received from `from`.
    pub(crate) fn on_new_writes(&mut self, news: &Part<S::Delta>, from: Option<&NodeId>, now: Instant) {
        self.recent_writes.on_rumor(&news.writes);
        if self.plumtree.is_enabled() {
            self.plumtree.cache_and_announce(news, from, now);
        }
    }

    /// Records a new or duplicate rumor. Returns `true` if the link to its sender must be pruned.
    pub(crate) fn on_rumor(&mut self, from: &NodeId, is_new: bool, now: Instant) -> bool {
        if self.plumtree.is_enabled() {
            self.plumtree.on_rumor(from, is_new, &self.recent_writes, now);
        }
        self.plumtree.is_enabled() && !is_new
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
            self.recent_writes.on_rumor_lost(now);
            None
        } else if self.recent_writes.contains_all(writes) {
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

    /// Returns when `take_due_announcements` or `take_due_graft` next has a result.
    pub(crate) fn graft_deadline(&self) -> Option<Instant> {
        self.plumtree.deadline()
    }

    /// Removes and returns the announcements that are due on pruned links.
    pub(crate) fn take_due_announcements(&mut self, now: Instant) -> Vec<(NodeId, Vec<WriteId>)> {
        self.plumtree.take_due_announcements(now)
    }

    /// Returns announced writes that are overdue, and the peer to request them from.
    pub(crate) fn take_due_graft(&mut self, tuning: &Tuning, now: Instant) -> Option<(NodeId, Vec<WriteId>)> {
        self.plumtree.take_due_graft(&self.recent_writes, tuning.interval_us, now)
    }

    /// Records that `news` was forwarded. `ranges` lists the receivers.
    pub(crate) fn record_forwarded(
        &mut self,
        news: Part<S::Delta>,
        ranges: Vec<AssignedRange>,
        now: Instant,
    ) {
        if !ranges.is_empty() {
            if self.recently_forwarded.len() >= NEWS_MAX {
                self.recently_forwarded.pop_front();
            }
            self.recently_forwarded.push_back(ForwardedUpdate { forwarded_at: now, update: news, ranges });
        }
    }

    /// Retries unreachable neighbours, and discards forwarded updates that are older than `RESEND_WINDOW`.
    pub(crate) fn on_round(&mut self, own: &NodeId, members: &Members, round: u64, now: Instant) {
        self.plumtree.on_round(own, members, round);
        self.recently_forwarded.retain(|forward| now.since(forward.forwarded_at) <= RESEND_WINDOW);
    }

    /// Reclaims the ranges recently assigned to `from`, which has become unreachable. Returns each update
    /// together with the end of the range that still has to be covered.
    pub(crate) fn reclaim_ranges(&mut self, from: &NodeId, now: Instant) -> Vec<(Part<S::Delta>, NodeId)> {
        let mut taken = Vec::new();
        for forward in self
            .recently_forwarded
            .iter_mut()
            .filter(|forward| now.since(forward.forwarded_at) <= RESEND_WINDOW)
        {
            if let Some(at) = forward.ranges.iter().position(|range| range.peer == *from) {
                let mut news = forward.update.clone();
                S::join(&mut news.delta, now.since(forward.forwarded_at), None);
                taken.push((news, forward.ranges.swap_remove(at).range_end));
            }
        }
        taken
    }
}
