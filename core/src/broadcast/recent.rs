//! Tracks recently received writes and detects lost rumors.
//!
//! If anti-entropy repair delivers a write before its rumor, the rumor may still arrive and be forwarded as
//! usual. If it does not, downstream nodes are probably missing the write too, so this node announces the
//! write's ID to its peers.
//!
//! A rumor that has not arrived one round later is considered lost. The cause, such as a frozen member or a
//! one-way link, may also drop later rumors. The node and its peers therefore announce every write to a few
//! other members for a limited time, as GossipSub does permanently.

use crate::hash;
use crate::state::WriteId;
use crate::time::{Duration, Instant};
use alloc::collections::VecDeque;
use alloc::vec::Vec;
use hashbrown::HashTable;

/// How long announcements are batched before they are sent.
///
/// This limits each link to ten announcements per second at any write rate. There are usually fewer, because
/// writes that the neighbour announces in the meantime are removed from the batch.
pub const ANNOUNCE_AFTER: Duration = Duration::from_millis(100);

/// Maximum number of write IDs to remember, which covers a few seconds in a busy cluster.
const RECENT_MAX: usize = 16_384;

/// Maximum number of writes in one announcement. For more writes, anti-entropy repair is cheaper.
const NAMED_MAX: usize = 64;

/// How long all writes are announced after a rumor was lost. It allows time for a frozen member to be
/// declared down.
const ANNOUNCE_ALL_FOR: Duration = Duration::from_secs(10);

/// The IDs of recently received writes, and the announcements pending for them.
#[derive(Debug, Clone, Default)]
pub(crate) struct RecentWrites {
    writes: HashTable<WriteId>,
    /// The contents of `writes`, oldest first.
    eviction_order: VecDeque<WriteId>,
    /// Writes to announce at `announce_at`: those delivered only by repair and, while rumors are being lost, all
    /// new writes.
    writes_to_announce: Vec<WriteId>,
    announce_at: Option<Instant>,
    expected_rumor: Option<ExpectedRumor>,
    /// The last time that this node or a peer detected a lost rumor.
    last_rumor_loss_at: Option<Instant>,
}

/// A write that repair has delivered, and whose rumor has not arrived yet.
#[derive(Debug, Clone)]
struct ExpectedRumor {
    write: WriteId,
    repaired_at: Instant,
}

impl RecentWrites {
    pub(crate) fn contains_all(&self, writes: &[WriteId]) -> bool {
        writes.iter().all(|write| self.contains(*write))
    }

    /// Returns the elements of `writes` that were not received recently.
    pub(crate) fn missing(&self, writes: &[WriteId]) -> Vec<WriteId> {
        writes.iter().filter(|write| !self.contains(**write)).copied().collect()
    }

    fn contains(&self, write: WriteId) -> bool {
        self.writes.find(hash_of(&write), |other| *other == write).is_some()
    }

    fn add(&mut self, writes: &[WriteId]) {
        for write in writes {
            if !self.contains(*write) {
                self.writes.insert_unique(hash_of(write), *write, hash_of);
                self.eviction_order.push_back(*write);
            }
        }
        while self.eviction_order.len() > RECENT_MAX
            && let Some(oldest) = self.eviction_order.pop_front()
        {
            if let Ok(entry) = self.writes.find_entry(hash_of(&oldest), |other| *other == oldest) {
                entry.remove();
            }
        }
    }

    /// Records writes that arrived in a rumor or were made locally, and cancels their announcement.
    pub(crate) fn on_rumor(&mut self, writes: &[WriteId]) {
        self.add(writes);
        self.writes_to_announce.retain(|write| !writes.contains(write));
        self.expected_rumor.take_if(|expected| writes.contains(&expected.write));
    }

    /// Returns `true` if a rumor was lost within the last `ANNOUNCE_ALL_FOR`.
    pub(crate) fn has_recent_rumor_loss(&self, now: Instant) -> bool {
        self.has_rumor_loss_within(ANNOUNCE_ALL_FOR, now)
    }

    fn has_rumor_loss_within(&self, span: Duration, now: Instant) -> bool {
        self.last_rumor_loss_at.is_some_and(|at| now.since(at) < span)
    }

    /// Starts waiting for the rumor of a write that anti-entropy delivered first. Only one such rumor is
    /// awaited at a time.
    pub(crate) fn expect_rumor(&mut self, write: WriteId, now: Instant) {
        self.expected_rumor.get_or_insert(ExpectedRumor { write, repaired_at: now });
    }

    /// Records that a rumor was lost.
    pub(crate) fn on_rumor_lost(&mut self, now: Instant) {
        self.last_rumor_loss_at = Some(now);
    }

    /// Returns `true` if a loss should be reported to peers: the awaited rumor is at least `timeout` late,
    /// and no loss was recorded recently.
    pub(crate) fn take_rumor_loss_to_report(&mut self, timeout: Duration, now: Instant) -> bool {
        let overdue = self.expected_rumor.take_if(|expected| now.since(expected.repaired_at) >= timeout);
        let is_lost = overdue.is_some();
        let should_forward = is_lost && !self.has_rumor_loss_within(ANNOUNCE_ALL_FOR / 2, now);
        if should_forward {
            self.on_rumor_lost(now);
        }
        should_forward
    }

    /// Records writes delivered by repair and schedules their announcement. Returns `false` if there are too
    /// many to announce, in which case most members probably have them already.
    #[must_use]
    pub(crate) fn on_writes_repaired(&mut self, writes: &[WriteId], now: Instant) -> bool {
        self.add(writes);
        self.schedule_announcement(writes, now)
    }

    /// Schedules an announcement of `writes`. If more than `NAMED_MAX` writes would be pending, discards all
    /// of them and returns `false`.
    pub(crate) fn schedule_announcement(&mut self, writes: &[WriteId], now: Instant) -> bool {
        self.writes_to_announce.extend(writes);
        self.announce_at.get_or_insert(now + ANNOUNCE_AFTER);
        let are_few = self.writes_to_announce.len() <= NAMED_MAX;
        if !are_few {
            self.writes_to_announce.clear();
        }
        are_few
    }

    /// Removes and returns the writes whose announcement is due.
    pub(crate) fn take_due_announcements(&mut self, now: Instant) -> Vec<WriteId> {
        let is_due = self.announce_at.take_if(|at| now >= *at).is_some();
        if is_due { core::mem::take(&mut self.writes_to_announce) } else { Vec::new() }
    }

    pub(crate) fn announcement_deadline(&self) -> Option<Instant> {
        self.announce_at
    }
}

fn hash_of(write: &WriteId) -> u64 {
    hash::chain(0, write.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn repaired_write_is_announced_unless_its_rumor_arrives() {
        let mut recent = RecentWrites::default();
        assert!(recent.on_writes_repaired(&[WriteId(1), WriteId(2)], Instant::ZERO));
        recent.on_rumor(&[WriteId(2)]);
        let due = recent.announcement_deadline().expect("an announcement is pending");
        assert_eq!(recent.take_due_announcements(Instant::ZERO), []);
        assert_eq!(recent.take_due_announcements(due), [WriteId(1)]);
        assert_eq!(
            (recent.take_due_announcements(due + Duration::from_secs(9)), recent.announcement_deadline()),
            (Vec::new(), None)
        );
        let many: Vec<WriteId> = (0..=NAMED_MAX as u64).map(WriteId).collect();
        assert!(!recent.on_writes_repaired(&many, due), "too many writes to announce");
    }
}
