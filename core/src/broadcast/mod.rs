//! Eager dissemination: selects the peers to which a new write is forwarded.
//!
//! The strategies are range broadcast (`ranges`), a computed k-ary tree (`tree`) and Plumtree (`plumtree`).
//! This module only chooses targets and times. The engine sends the messages.

#[cfg_attr(not(semver_checks), doc(hidden))]
pub mod overlay;
#[cfg_attr(not(semver_checks), doc(hidden))]
pub mod plumtree;
pub(crate) mod ranges;
pub(crate) mod recent;
pub(crate) mod throttle;
pub mod tree;
pub(crate) mod zones;

#[cfg_attr(not(semver_checks), doc(hidden))]
pub use ranges::sender;

use crate::id::NodeId;
use crate::membership::{Members, Status};
use crate::state::{Part, State};
use crate::time::{Duration, Instant};
use alloc::collections::VecDeque;
use alloc::vec::Vec;
use plumtree::Plumtree;
use recent::RecentWrites;
use throttle::Throttle;
use tree::Tree;
use zones::Zones;

/// Maximum number of writes that are announced to one peer or queued for it. Beyond this limit, the node
/// falls back to anti-entropy repair.
#[doc(alias = "pending updates limit")]
#[cfg_attr(not(semver_checks), doc(hidden))]
pub const NEWS_MAX: usize = 1_024;

/// The broadcast state of a node.
#[derive(Debug, Clone)]
pub(crate) struct Broadcast<S: State> {
    /// Has no neighbours unless the strategy is Plumtree.
    pub(crate) plumtree: Plumtree<S>,
    pub(crate) recent: RecentWrites,
    pub(crate) throttle: Throttle,
    pub(crate) zones: Zones,
    /// Recently forwarded updates, oldest first. They are sent again if a forwarder becomes unreachable.
    forwarded: VecDeque<Forwarded<S>>,
    /// Until this time the hybrid strategy uses the tree, because some member does not support range
    /// broadcast.
    tree_until: Option<Instant>,
}

/// A forwarded update. `to` lists each receiver together with the end of its forwarding range.
#[derive(Debug, Clone)]
struct Forwarded<S: State> {
    at: Instant,
    news: Part<S::Delta>,
    to: Vec<(NodeId, NodeId)>,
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
            zones: Zones::default(),
            forwarded: VecDeque::new(),
            tree_until: None,
        }
    }

    /// Records that `news` was forwarded. `to` lists each receiver together with the end of its range.
    pub(crate) fn record_forwarded(
        &mut self,
        news: &Part<S::Delta>,
        to: Vec<(NodeId, NodeId)>,
        now: Instant,
    ) {
        if !to.is_empty() {
            if self.forwarded.len() >= NEWS_MAX {
                self.forwarded.pop_front();
            }
            self.forwarded.push_back(Forwarded { at: now, news: news.clone(), to });
        }
    }

    /// Discards forwarded updates that are older than `RESEND_WINDOW`.
    pub(crate) fn on_round(&mut self, now: Instant) {
        self.forwarded.retain(|forward| now.since(forward.at) <= RESEND_WINDOW);
    }

    /// Reclaims the ranges recently assigned to `from`, which has become unreachable. Returns each update
    /// together with the end of the range that still has to be covered.
    pub(crate) fn take_back(&mut self, from: &NodeId, now: Instant) -> Vec<(Part<S::Delta>, NodeId)> {
        let mut taken = Vec::new();
        for forward in self.forwarded.iter_mut().filter(|forward| now.since(forward.at) <= RESEND_WINDOW) {
            if let Some(at) = forward.to.iter().position(|(id, _)| id == from) {
                let mut news = forward.news.clone();
                S::join(&mut news.delta, now.since(forward.at), None);
                taken.push((news, forward.to.swap_remove(at).1));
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

/// Maximum number of targets that `children` checks for suspicion, which bounds the extra fanout. It is sized
/// for a cluster of thousands in which a tenth of the members have failed.
const CHECKED_TARGETS_MAX: usize = 16;

/// Returns the members to which `of` forwards along the tree, or an empty list if `of` is not in the tree.
///
/// A suspected child may not forward anything, so its own children are included too. Otherwise the subtree of
/// a failed member would receive nothing, not even the suspicion, until the member is declared down.
pub(crate) fn children(of: &NodeId, members: &Members, tree: Tree) -> Vec<NodeId> {
    let Some(position) = members.tree_position(of) else { return Vec::new() };
    let count = members.tree_count();
    let mut receivers = tree.targets(position, count);
    let mut seen = 0;
    while seen < receivers.len().min(CHECKED_TARGETS_MAX) {
        let child = receivers[seen];
        seen += 1;
        if members.tree_at(child).is_some_and(|member| member.status == Status::Suspect) {
            let further = tree.targets(child, count).into_iter();
            let further = further.filter(|at| *at != position && !receivers.contains(at));
            receivers.extend(further.collect::<Vec<u32>>());
        }
    }
    receivers.into_iter().filter_map(|at| members.tree_at(at)).map(|member| member.id.clone()).collect()
}

/// Returns `true` if either member forwards to the other along the tree.
pub(crate) fn are_neighbours(a: &NodeId, b: &NodeId, members: &Members, tree: Tree) -> bool {
    let (Some(a), Some(b)) = (members.tree_position(a), members.tree_position(b)) else { return false };
    let count = members.tree_count();
    tree.targets(a, count).contains(&b) || tree.targets(b, count).contains(&a)
}
