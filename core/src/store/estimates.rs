//! Estimated expiry times: those that depend on a wall clock, because they were loaded from disk.
//!
//! If no peer reports a value's remaining TTL at startup (see `unconfirmed`), the value expires by the wall clock.
//! That clock may be wrong, or may have been wrong when the value was saved. The store's hash omits values with a
//! TTL, so anti-entropy repair would never notice the loss. The store therefore remembers which expiry times are
//! estimates, until `expiry_queries` finds a peer that knows better:
//!
//! - The tombstone of such a value is an estimate too, and can turn back into the value. It is kept for
//!   `Limits::counters_us`, because a purged tombstone would delete the value on peers.
//! - Estimates stay estimates on disk and in repair batches.
//!
//! Estimates never affect the causal context or the hash.

use super::Store;
use super::entry_key::EntryKey;
use super::write::{Confidence, Content, Dot, NEVER, WireWrite, Write};
use crate::state::Change;
use crate::state::hlc::AHEAD_MAX;
use crate::time::{Duration, Instant};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::ops::Bound;

/// Maximum number of estimated tombstones. Above it, the oldest are purged.
const TOMBSTONES_MAX: usize = 1 << 20;

/// Identifies a stored write, and sorts in key order.
pub(super) type Position = (EntryKey, Dot);

/// The stored writes whose expiry is an estimate.
#[derive(Debug, Clone, Default)]
pub(super) struct Estimates {
    writes: BTreeMap<Position, Confidence>,
    /// The tombstones among `writes`, ordered by the time at which they may be collected.
    pub(super) tombstones: BTreeSet<(Instant, Dot)>,
    protected: Option<ProtectedKeys>,
}

/// See [`Store::protect_from_early_expiry`].
#[derive(Debug, Clone, Copy)]
struct ProtectedKeys {
    prefix: &'static str,
    ttl: Duration,
}

impl Estimates {
    pub(super) fn is_empty(&self) -> bool {
        self.writes.is_empty()
    }

    pub(super) fn confidence(&self, entry_key: &EntryKey, dot: Dot) -> Confidence {
        if self.is_empty() {
            return Confidence::Measured;
        }
        self.writes.get(&(entry_key.clone(), dot)).copied().unwrap_or_default()
    }

    pub(super) fn contains(&self, entry_key: &EntryKey, dot: Dot) -> bool {
        !self.confidence(entry_key, dot).is_measured()
    }

    /// Sets the confidence of a write. For a tombstone, call it before the write is stored.
    pub(super) fn set(&mut self, entry_key: &EntryKey, dot: Dot, confidence: Confidence) {
        if !confidence.is_measured() {
            self.writes.insert((entry_key.clone(), dot), confidence);
        } else if !self.is_empty() {
            self.writes.remove(&(entry_key.clone(), dot));
        }
    }

    /// Returns the estimates that follow `cursor`, or all of them.
    pub(super) fn after(&self, cursor: Option<&Position>) -> impl Iterator<Item = &Position> + use<'_> {
        let start = cursor.map_or(Bound::Unbounded, Bound::Excluded);
        self.writes.range((start, Bound::Unbounded)).map(|(position, _)| position)
    }

    /// Returns the oldest estimated tombstone if there are too many.
    pub(super) fn excess_tombstone(&self) -> Option<Dot> {
        let (_, oldest) = self.tombstones.first()?;
        (self.tombstones.len() > TOMBSTONES_MAX).then_some(*oldest)
    }

    /// Returns `true` if the value at `entry_key` must not expire early.
    pub(super) fn is_protected(&self, entry_key: &EntryKey) -> bool {
        self.protected.is_some_and(|protected| entry_key.key().starts_with(protected.prefix))
    }

    fn protected_writes(&self) -> Vec<Position> {
        self.writes.keys().filter(|(entry_key, _)| self.is_protected(entry_key)).cloned().collect()
    }
}

impl Store {
    /// Declares that the registers under `prefix` are written with `ttl`, and that they may expire late but not early.
    /// Such a register gets its full TTL again if the wall clock would expire it at startup or shorten its life.
    ///
    /// Call it after [`load`](Self::load).
    #[doc(hidden)]
    pub fn protect_from_early_expiry(&mut self, prefix: &'static str, ttl: Duration, now: Instant) {
        self.advance_time(now);
        self.estimates.protected = Some(ProtectedKeys { prefix, ttl });
        let wall_clock = self.unix(self.now);
        for (entry_key, dot) in self.estimates.protected_writes() {
            let Some(saved_expiry) = self.unconfirmed.wall_clock_expiry(dot) else { continue };
            let Some((_, write)) = self.find_write(dot) else { continue };
            let is_shortened = saved_expiry + AHEAD_MAX < Instant::from_micros(write.stamp.0) + ttl;
            let remaining = saved_expiry.since(wall_clock);
            // Either call keeps the write in the causal context. If it became unconfirmed, a node that is missing
            // only this write would have the same hash, and would finish its first sync without it.
            if is_shortened || remaining.is_zero() || remaining > ttl {
                self.correct_expiry(&entry_key, dot, ttl, Confidence::Measured);
            } else {
                self.correct_expiry(&entry_key, dot, remaining, Confidence::Estimated);
            }
        }
        self.recompute_expiries();
    }

    /// Gives their full TTL to the protected values whose expiry was estimated with a clock that has proved wrong.
    pub(super) fn renew_protected_estimates(&mut self) {
        let Some(ProtectedKeys { ttl, .. }) = self.estimates.protected else { return };
        for (entry_key, dot) in self.estimates.protected_writes() {
            if self.find_write(dot).is_some_and(|(_, write)| !write.content.is_delete()) {
                self.correct_expiry(&entry_key, dot, ttl, Confidence::Measured);
            }
        }
    }

    /// Rates the saved expiry time of a value, by comparing it and the wall clock with the value's timestamp.
    pub(super) fn assess_saved_expiry(&mut self, dot: Dot, saved_expiry: Instant) {
        let Some((entry_key, write)) = self.find_write(dot) else { return };
        let written_at = Instant::from_micros(write.stamp.0);
        let wall_clock = self.unix(self.now);
        let precedes_write = saved_expiry.min(wall_clock) + AHEAD_MAX < written_at;
        let confidence = if precedes_write { Confidence::Implausible } else { Confidence::Estimated };
        self.estimates.set(&entry_key, dot, confidence);
    }

    /// Restarts the retention of estimated tombstones that are overdue, because their saved purge times also depend
    /// on the wall clock.
    pub(super) fn retain_overdue_estimates(&mut self) {
        let overdue = self.estimates.tombstones.iter().take_while(|(at, _)| *at <= self.now);
        let overdue: Vec<Dot> = overdue.map(|(_, dot)| *dot).collect();
        for dot in overdue {
            self.expire_write(dot);
        }
    }

    /// Records the confidence of a write that is about to be stored, and extends the retention of an estimated
    /// tombstone.
    pub(super) fn apply_confidence(
        &mut self,
        entry_key: &EntryKey,
        write: &mut Write,
        confidence: Confidence,
    ) {
        if confidence.is_measured() || write.expires_at == NEVER || matches!(write.content, Content::Taken(_))
        {
            return;
        }
        if write.content == Content::Deleted {
            write.expires_at = self.now + self.limits.counters_us;
        }
        self.estimates.set(entry_key, write.dot, confidence);
    }

    /// Replaces an estimated tombstone with a peer's copy of the value.
    pub(super) fn restore_value(
        &mut self,
        entry_key: &EntryKey,
        copy: &WireWrite,
        ttl: Duration,
    ) -> Option<Change> {
        self.change_entry(entry_key, &[copy.dot], Vec::new());
        let mut write = Write {
            dot: copy.dot,
            stamp: copy.stamp,
            expires_at: self.now + ttl,
            content: copy.content.clone(),
        };
        self.apply_confidence(entry_key, &mut write, copy.confidence);
        self.change_entry(entry_key, &[], Vec::from([write]))
    }

    /// Returns the estimated tombstones of an entry, each with its confidence.
    pub(super) fn estimated_tombstones(
        &self,
        entry_key: &EntryKey,
        entry: &[Write],
    ) -> Vec<(Dot, Confidence)> {
        let tombstones = entry.iter().filter(|write| write.content == Content::Deleted);
        let rated = tombstones.map(|write| (write.dot, self.estimates.confidence(entry_key, write.dot)));
        rated.filter(|(_, confidence)| !confidence.is_measured()).collect()
    }
}
