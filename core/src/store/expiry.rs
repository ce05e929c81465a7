//! Expiry of values and garbage collection of tombstones.
//!
//! Each node does both independently, in bounded steps. An expired value becomes a tombstone. Otherwise a
//! peer could resurrect the value that it had replaced.
//!
//! A tombstone is purged after a day by default, or earlier if tombstones outnumber values, because listing
//! the live writes is then cheaper. Only the highest purged sequence number of each writer is kept. A peer
//! that may have missed a purged tombstone receives repair batches that list all live writes, and deletes the
//! writes that the sender has seen but does not list. Nodes therefore need no acknowledgements to purge a
//! tombstone, and a member can be offline for any length of time.

use super::entry_key::Place;
use super::write::{Content, Dot, Write};
use super::{Store, counter};
use crate::state::Change;
use crate::time::Instant;
use alloc::collections::BTreeSet;
use alloc::vec::Vec;

impl Store {
    /// Returns the next time at which a value expires, a tombstone can be purged or a confirmation times out.
    pub(super) fn ends_at(&self) -> Option<Instant> {
        let next = [self.expiring.first(), self.deletes.first(), self.taken.first()];
        let next = next.into_iter().flatten().map(|(at, _)| *at).chain(self.doubt.deadline());
        self.surplus_tombstone().map(|_| self.now).or_else(|| next.min())
    }

    /// Returns the oldest tombstone if tombstones outnumber values by more than `Limits::deletes`.
    fn surplus_tombstone(&self) -> Option<Dot> {
        let values = self.standing.len() - self.deletes.len() - self.taken.len();
        let is_more = self.deletes.len() > values + self.limits.deletes as usize;
        self.deletes.first().filter(|_| is_more).map(|(_, dot)| *dot)
    }

    /// Expires values and purges tombstones that are due, and returns the visible changes.
    ///
    /// One call processes at most `Limits::ended_at_once` writes. If more are due, the next deadline is
    /// already in the past.
    pub(super) fn expire_until(&mut self, now: Instant) -> Vec<Change> {
        self.advance_time(now);
        let mut changes = Vec::new();
        if self.doubt.is_open() {
            self.settle_due(&mut changes);
        }
        for _ in 0..self.limits.ended_at_once {
            let due = |all: &BTreeSet<(Instant, Dot)>| {
                all.first().filter(|(at, _)| *at <= self.now).map(|(_, dot)| *dot)
            };
            if let Some(dot) = due(&self.expiring) {
                changes.extend(self.end(dot));
            } else if let Some(dot) =
                due(&self.deletes).or_else(|| due(&self.taken)).or(self.surplus_tombstone())
            {
                self.purge(dot);
            } else {
                break;
            }
        }
        changes
    }

    /// Replaces an expired value with a tombstone that has the same dot. A counter needs no removed amount,
    /// because late increments of the same run expire at the same time.
    pub(super) fn end(&mut self, dot: Dot) -> Option<Change> {
        let (place, write) = self.find(dot)?;
        let content = Content::Deleted;
        let ends = self.forgotten_at(&content);
        let change = self.change(&place, &[dot], Vec::new());
        self.change(&place, &[], Vec::from([Write { ends, content, ..write }]));
        self.see_passed();
        change
    }

    /// Purges a tombstone, unless it records a removed amount that still applies to a live counter total.
    ///
    /// A replica that has missed the tombstone later infers the delete from a listing of all live writes.
    pub(super) fn purge(&mut self, dot: Dot) {
        let Some((place, write)) = self.find(dot) else { return };
        self.change(&place, &[dot], Vec::new());
        if let Content::Taken(taken) = &write.content
            && counter::is_needed(taken, self.entry(&place))
        {
            let ends = self.forgotten_at(&write.content);
            self.change(&place, &[], Vec::from([Write { ends, ..write }]));
            return;
        }
        self.unsaved.note_writer(dot.writer);
        self.context.note_forgotten(dot);
    }

    pub(super) fn find(&self, dot: Dot) -> Option<(Place, Write)> {
        let place = self.standing.get(&dot)?;
        let write = self.entry(place).iter().find(|write| write.dot == dot)?;
        Some((place.clone(), write.clone()))
    }
}
