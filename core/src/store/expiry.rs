//! Expiry of values and garbage collection of tombstones.
//!
//! Each node does both independently, in bounded steps. An expired value becomes a tombstone instead of being
//! removed. Without the tombstone, a peer that missed the expired write could bring back the older value that
//! the write had replaced.
//!
//! Repair can convey a delete in two ways: by sending its tombstone, or by listing all stored writes, so that
//! the peer can see which are absent. A tombstone is purged after a day by default. It is purged earlier if
//! tombstones outnumber values, because the listing is then cheaper.
//!
//! The store remembers only the highest purged sequence number of each writer. A peer that may have missed a
//! purged tombstone receives the listing, and deletes the writes that the sender has seen but does not list.
//! Nodes therefore need no acknowledgements to purge a tombstone, and a member can be offline for any length
//! of time.

use super::entry_key::EntryKey;
use super::write::{Confidence, Content, Dot, Write};
use super::{ChangeCause, Store, counter};
use crate::state::Change;
use crate::time::Instant;
use alloc::collections::BTreeSet;
use alloc::vec::Vec;

impl Store {
    /// Returns the next time at which a value expires, a tombstone can be purged, or the store stops waiting
    /// for a peer to confirm its writes or expiry times.
    pub(super) fn expiry_deadline(&self) -> Option<Instant> {
        let next = [
            self.expiring_values.first(),
            self.tombstones.first(),
            self.counter_tombstones.first(),
            self.estimates.tombstones.first(),
        ];
        let next = next.into_iter().flatten().map(|(at, _)| *at).chain(self.unconfirmed.deadline());
        if self.tombstone_over_count_limit().is_some() { Some(self.now) } else { next.min() }
    }

    /// Returns the oldest tombstone if tombstones outnumber values by more than `Limits::deletes`.
    fn tombstone_over_count_limit(&self) -> Option<Dot> {
        let values = self.entries.write_count() - self.tombstone_count();
        if self.tombstones.len() <= values + self.limits.deletes as usize {
            return self.estimates.excess_tombstone();
        }
        self.tombstones.first().map(|(_, dot)| *dot)
    }

    /// Expires values and purges tombstones that are due, and returns the changes that readers can see.
    ///
    /// One call processes at most `Limits::ended_at_once` writes. If more are due, `expiry_deadline` returns a time
    /// that has already passed, so the caller calls this function again.
    pub(super) fn expire_until(&mut self, now: Instant) -> Vec<Change> {
        self.advance_time(now);
        let mut changes = Vec::new();
        if self.unconfirmed.awaits_confirmation() {
            self.end_overdue_confirmations(&mut changes);
        }
        for _ in 0..self.limits.ended_at_once {
            let due = |all: &BTreeSet<(Instant, Dot)>| {
                all.first().filter(|(at, _)| *at <= self.now).map(|(_, dot)| *dot)
            };
            if let Some(dot) = due(&self.expiring_values) {
                changes.extend(self.expire_write(dot));
            } else if let Some(dot) = due(&self.tombstones)
                .or_else(|| due(&self.counter_tombstones))
                .or_else(|| due(&self.estimates.tombstones))
                .or(self.tombstone_over_count_limit())
            {
                self.purge_tombstone(dot);
            } else {
                break;
            }
        }
        changes
    }

    /// Replaces the expired write `dot` with a tombstone that has the same write ID.
    ///
    /// Unlike a deleted counter, an expired counter needs no record of the removed amount. A delayed
    /// increment has the same expiry time as the total that it continues, so it expires too.
    pub(super) fn expire_write(&mut self, dot: Dot) -> Option<Change> {
        let (entry_key, write) = self.find_write(dot)?;
        let confidence = self.estimates.confidence(&entry_key, dot);
        self.replace_with_tombstone(&entry_key, write, confidence)
    }

    /// Like `expire_write`, but gives the tombstone the specified confidence.
    pub(super) fn replace_with_tombstone(
        &mut self,
        entry_key: &EntryKey,
        write: Write,
        confidence: Confidence,
    ) -> Option<Change> {
        let content = Content::Deleted;
        let ends = self.tombstone_purge_time(&content);
        let change =
            self.change_entry_with_cause(entry_key, &[write.dot], Vec::new(), ChangeCause::Expiry, None);
        let mut tombstone = Write { expires_at: ends, content, ..write };
        self.apply_confidence(entry_key, &mut tombstone, confidence);
        self.change_entry(entry_key, &[], Vec::from([tombstone]));
        self.mark_removed_unconfirmed_as_seen();
        change
    }

    /// Purges the tombstone `dot`. A counter tombstone is kept for another retention period if its removed
    /// amount must still be subtracted from a stored total.
    ///
    /// A replica that has missed the tombstone still learns of the delete: repair sends it a list of all
    /// stored writes, from which the deleted write is absent.
    pub(super) fn purge_tombstone(&mut self, dot: Dot) {
        let Some((entry_key, write)) = self.find_write(dot) else { return };
        self.change_entry(&entry_key, &[dot], Vec::new());
        if let Content::Taken(taken) = &write.content
            && counter::is_removed_amount_needed(taken, self.entry(&entry_key))
        {
            let ends = self.tombstone_purge_time(&write.content);
            self.change_entry(&entry_key, &[], Vec::from([Write { expires_at: ends, ..write }]));
            return;
        }
        self.unsaved.note_writer_changed(dot.writer);
        self.context.note_tombstone_purged(dot);
    }

    pub(super) fn find_write(&self, dot: Dot) -> Option<(EntryKey, Write)> {
        let entry_key = self.entries.entry_key_of(dot)?;
        let write = self.entry(entry_key).iter().find(|write| write.dot == dot)?;
        Some((entry_key.clone(), write.clone()))
    }
}
