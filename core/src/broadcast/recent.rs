//! Which writes this node has heard of lately, and those that only a repair
//! brought. Their rumors may still come and go on; where none does, those
//! further on lack them too, and are told which they are.
//!
//! A rumor that has still not come a round later was lost. Whatever swallowed it (a frozen member, a link that works one
//! way) may swallow the next one too. So for a while the node and its peers announce every write to a few others, as
//! GossipSub always does.

use super::plumtree::ANNOUNCE_AFTER;
use crate::state::WriteId;
use crate::time::{Duration, Instant};
use alloc::collections::{BTreeSet, VecDeque};
use alloc::vec::Vec;

/// Most writes that are remembered. A guess: what a busy cluster writes within
/// some seconds.
const RECENT_MAX: usize = 16_384;

/// Most writes that are told of by name after a repair. A guess: with more, to compare states costs less.
const NAMED_MAX: usize = 64;

/// For how long all writes are announced after a rumor was lost. A guess: until a frozen member is known to be down.
const ANNOUNCE_ALL_FOR: Duration = Duration::from_secs(10);

/// The writes of late.
#[derive(Debug, Clone, Default)]
pub(crate) struct RecentWrites {
    writes: BTreeSet<WriteId>,
    /// The same, oldest first.
    order: VecDeque<WriteId>,
    /// What repairs brought and no rumor has since; while rumors get lost, what they brought as well.
    unannounced: Vec<WriteId>,
    tell_at: Option<Instant>,
    /// A repaired write whose rumor is late, and since when.
    late: Option<(WriteId, Instant)>,
    /// When a rumor was last known to be lost, here or at a peer.
    lost_at: Option<Instant>,
}

impl RecentWrites {
    pub(crate) fn contains(&self, writes: &[WriteId]) -> bool {
        writes.iter().all(|write| self.writes.contains(write))
    }

    /// What of these was not heard of.
    pub(crate) fn missing(&self, writes: &[WriteId]) -> Vec<WriteId> {
        writes.iter().filter(|write| !self.writes.contains(write)).copied().collect()
    }

    fn add(&mut self, writes: &[WriteId]) {
        for write in writes {
            if self.writes.insert(*write) {
                self.order.push_back(*write);
            }
        }
        while self.order.len() > RECENT_MAX
            && let Some(oldest) = self.order.pop_front()
        {
            self.writes.remove(&oldest);
        }
    }

    /// A rumor came, or a write was made here.
    pub(crate) fn on_rumor(&mut self, writes: &[WriteId]) {
        self.add(writes);
        self.unannounced.retain(|write| !writes.contains(write));
        self.late.take_if(|(write, _)| writes.contains(write));
    }

    /// Was a rumor lost lately?
    pub(crate) fn is_lossy(&self, now: Instant) -> bool {
        self.has_lost_within(ANNOUNCE_ALL_FOR, now)
    }

    fn has_lost_within(&self, span: Duration, now: Instant) -> bool {
        self.lost_at.is_some_and(|at| now.since(at) < span)
    }

    /// The rumor of a write that a repair has brought should follow.
    pub(crate) fn expect_rumor(&mut self, write: WriteId, now: Instant) {
        self.late.get_or_insert((write, now));
    }

    /// A peer has lost a rumor.
    pub(crate) fn on_loss(&mut self, now: Instant) {
        self.lost_at = Some(now);
    }

    /// Is a rumor later than `patience`, and have the peers not heard of such a loss lately?
    pub(crate) fn take_loss(&mut self, patience: Duration, now: Instant) -> bool {
        let is_lost = self.late.take_if(|(_, since)| now.since(*since) >= patience).is_some();
        let is_news = is_lost && !self.has_lost_within(ANNOUNCE_ALL_FOR / 2, now);
        if is_news {
            self.on_loss(now);
        }
        is_news
    }

    /// A repair has brought writes. False if they are too many to be named one by
    /// one; most members have them then.
    #[must_use]
    pub(crate) fn on_repaired(&mut self, writes: &[WriteId], now: Instant) -> bool {
        self.add(writes);
        self.announce(writes, now)
    }

    /// Others are to be told of these writes soon. False if they are too many.
    pub(crate) fn announce(&mut self, writes: &[WriteId], now: Instant) -> bool {
        self.unannounced.extend(writes);
        self.tell_at.get_or_insert(now + ANNOUNCE_AFTER);
        let are_few = self.unannounced.len() <= NAMED_MAX;
        if !are_few {
            self.unannounced.clear();
        }
        are_few
    }

    /// What others are to be told of now.
    pub(crate) fn due(&mut self, now: Instant) -> Vec<WriteId> {
        let is_due = self.tell_at.take_if(|at| now >= *at).is_some();
        if is_due { core::mem::take(&mut self.unannounced) } else { Vec::new() }
    }

    pub(crate) fn deadline(&self) -> Option<Instant> {
        self.tell_at
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_a_repair_brought_is_told_of_unless_its_rumor_comes() {
        let mut recent = RecentWrites::default();
        assert!(recent.on_repaired(&[WriteId(1), WriteId(2)], Instant::ZERO));
        recent.on_rumor(&[WriteId(2)]);
        let due = recent.deadline().expect("something waits");
        assert_eq!(recent.due(Instant::ZERO), []);
        assert_eq!(recent.due(due), [WriteId(1)]);
        assert_eq!((recent.due(due + Duration::from_secs(9)), recent.deadline()), (Vec::new(), None));
        let many: Vec<WriteId> = (0..=NAMED_MAX as u64).map(WriteId).collect();
        assert!(!recent.on_repaired(&many, due), "they are not named one by one");
    }
}
