//! Replaces all data of a store with that of another, as if its node had restarted with an empty disk and finished its
//! first sync. The replaced writes are not deleted, so no peer is affected.
//!
//! These methods are internal, and are not covered by the compatibility promise.

use super::{Reading, Store};
use crate::id::Writer;
use crate::state::Change;
use crate::state::key::Key;
use alloc::vec::Vec;
use core::mem;

impl Store {
    /// Returns the writers of which the store has seen a write, even if it has been deleted since.
    #[doc(hidden)]
    pub fn seen_writers(&self) -> impl Iterator<Item = &Writer> {
        self.context.iter().filter(|(_, known)| !known.seen.is_empty()).map(|(_, known)| &known.writer)
    }

    /// Returns an empty store with this store's settings and a new writer ID.
    #[doc(hidden)]
    pub fn empty_replica(&self) -> Self {
        let mut replica = Self::with_limits(self.next_generation_writer(self.writer()), self.limits);
        replica.now = self.now;
        replica.wall_clock_offset_us = self.wall_clock_offset_us;
        replica.memory.inherit_limit(&self.memory);
        replica
    }

    /// Takes the data of `replica`. Returns the previous data, and the changes that reads can see.
    pub(crate) fn replace_data(&mut self, mut replica: Self) -> (Self, Vec<Change>) {
        replica.advance_time(self.now);
        replica.set_wall_clock(self.unix(replica.now), replica.now);
        replica.recording = mem::take(&mut self.recording);
        replica.fact_log = self.fact_log.take();
        if let Some(log) = &mut replica.fact_log {
            log.forget_writer_indexes();
        }
        replica.reserved_changes.continue_after(&self.reserved_changes);
        replica.inherit_saved_records(self);
        let previous = mem::replace(self, replica);

        let mut changes = Vec::new();
        for entry in previous.iter() {
            if self.reading_like(&entry.key, &entry.reading).as_ref() != Some(&entry.reading) {
                changes.push(Change { kind: entry.reading.kind(), key: entry.key });
            }
        }
        for entry in self.iter() {
            if previous.reading_like(&entry.key, &entry.reading).is_none() {
                changes.push(Change { kind: entry.reading.kind(), key: entry.key });
            }
        }
        (previous, changes)
    }

    /// Returns the value of `key` that has the same kind as `other`.
    fn reading_like(&self, key: &Key, other: &Reading<'_>) -> Option<Reading<'_>> {
        self.get(key).find(|reading| reading.kind() == other.kind())
    }
}
