//! The state of a history, and the one path through which records change it.

use super::coverage::HistoryCoverage;
use super::eviction;
use super::frame::{Checkpoint, FrameBuilder};
use super::journal::{HistoryBatch, HistoryJournal};
use super::notes::ReceivedNotes;
use super::presence::PresenceEvent;
use super::purge::{PurgeMarks, PurgeSubject, known_purge_us_of_unrecorded_write};
use super::record::HistoryRecord;
use super::table::HistoryTable;
use crate::keys::reserved::is_reserved;
use rumormill_core::hash::part;
use rumormill_core::store::{Key, Kind, RegisterWrite};
use rumormill_core::{Duration, Instant};
use std::collections::BTreeSet;
use std::sync::Arc;

/// Number of times per retention period that expired versions are removed.
const EXPIRIES: u64 = 200;

/// The limits of a history.
#[derive(Debug, Clone, Copy)]
pub struct HistorySettings {
    /// Limit on the memory and on the file, in bytes. 0 disables the history.
    pub bytes_max: usize,
    pub retention: Duration,
}

#[derive(Debug)]
pub(crate) struct HistoryState {
    pub(super) settings: HistorySettings,
    pub(super) table: HistoryTable,
    pub(super) coverage: HistoryCoverage,
    pub(super) purge_marks: PurgeMarks,
    pub(super) journal: HistoryJournal,
    pub(super) received_notes: ReceivedNotes,
    /// The token name for local writes.
    pub(super) author_token: Option<Arc<str>>,
    /// The XOR of the IDs of the store's register values without a TTL, and of the [`unversioned_value_hash`] of
    /// every other value.
    pub(super) store_hash: u64,
    /// The keys in which a purged value may have lost a conflict, and may still be in the store.
    pub(super) keys_with_purged_conflicts: BTreeSet<Key>,
    /// Number of versions that purges have removed.
    pub(super) purged_versions: u64,
    /// Number of keys whose earlier versions were all evicted.
    pub(super) evicted_keys: u64,
    /// Whether the next batch must include the coverage.
    pub(super) is_coverage_unsaved: bool,
    /// Whether repair has delivered a write since the node started. If not, the store was complete from the start.
    pub(super) has_received_repair: bool,
    next_expiry: Instant,
}

impl HistoryState {
    /// Creates an empty history when the wall clock shows `wall_us`.
    pub(super) fn new(settings: HistorySettings, wall_us: u64) -> Self {
        Self {
            settings,
            table: HistoryTable::default(),
            coverage: HistoryCoverage::new(wall_us),
            purge_marks: PurgeMarks::default(),
            journal: HistoryJournal::default(),
            received_notes: ReceivedNotes::default(),
            author_token: None,
            store_hash: 0,
            keys_with_purged_conflicts: BTreeSet::new(),
            purged_versions: 0,
            evicted_keys: 0,
            is_coverage_unsaved: false,
            has_received_repair: false,
            next_expiry: Instant::ZERO,
        }
    }

    /// Starts a period that rollbacks can target. The store must be complete.
    pub(super) fn start_recording(&mut self) {
        self.coverage.start_recording(!self.has_received_repair);
        self.is_coverage_unsaved = true;
    }

    /// Returns `true` during a first sync before which nothing was recorded. No rollback needs to undo its changes.
    pub(super) fn is_in_initial_sync(&self) -> bool {
        self.has_received_repair && !self.coverage.has_recorded_period()
    }

    /// Applies a new record, and queues it for the file.
    pub(super) fn apply_and_journal(&mut self, key: &str, record: HistoryRecord) {
        self.journal.push(key, &record, self.settings.bytes_max / 4);
        self.apply(key, record);
    }

    /// Applies a new or a saved record.
    pub(super) fn apply(&mut self, key: &str, record: HistoryRecord) {
        let list_bytes_max = self.table.list_bytes_max;
        match record {
            HistoryRecord::Added(version) => {
                self.table.update(key, |list| list.push(version, list_bytes_max))
            }
            HistoryRecord::Ended(version) => {
                self.table.update(key, |list| list.record_removal(version, list_bytes_max))
            }
            HistoryRecord::Presence(event) => self.table.unversioned_values.push(key, event),
            HistoryRecord::Coverage(coverage) => self.coverage = coverage,
            HistoryRecord::Age { writer_hash, sample } => self.table.write_times.insert(writer_hash, sample),
            HistoryRecord::Lag(lag) => self.table.lag_periods.push(lag),
            HistoryRecord::Removed(removed) => self.table.update(key, |list| list.removal_cutoffs = removed),
            HistoryRecord::ListsEvicted(until) => self.table.evicted.insert(key, until),
            HistoryRecord::PresenceEvicted(until) => self.table.unversioned_values.evicted.insert(key, until),
        }
    }

    /// Evicts records if the table exceeds its limit.
    pub(super) fn enforce_limit(&mut self) {
        let evicted = eviction::enforce_limit(&mut self.table, self.settings.bytes_max);
        self.evicted_keys += evicted.key_count;
        self.coverage.deletes_complete_since =
            self.coverage.deletes_complete_since.max(evicted.latest_delete_at);
    }

    /// Advances the history's time to a reading of the wall clock, and returns the new time.
    pub(super) fn advance_to_wall_clock(&mut self, wall_us: u64) -> Instant {
        self.coverage.advance(self.coverage.history_time_of_wall_clock(wall_us))
    }

    /// Records the start or the end of a value that has no history.
    pub(super) fn record_unversioned_change(&mut self, key: &str, kind: Kind, is_start: bool, wall_us: u64) {
        self.store_hash ^= unversioned_value_hash(key, kind);
        let at = self.advance_to_wall_clock(wall_us);
        if !self.is_in_initial_sync() && !is_reserved(key) {
            self.apply_and_journal(
                key,
                HistoryRecord::Presence(PresenceEvent { at, kind, is_creation: is_start }),
            );
            self.enforce_limit();
        }
    }

    /// Removes the versions that a new mark covers.
    pub(super) fn on_purge_mark(&mut self, subject: &PurgeSubject) {
        let keys: Vec<Key> = match subject {
            PurgeSubject::Key(hash) => {
                self.table.get_by_hash(*hash).map(|list| list.key.clone()).into_iter().collect()
            }
            PurgeSubject::Prefix(prefix) => self.table.keys_under(prefix).cloned().collect(),
        };
        for key in keys {
            self.purge(key.as_str());
            self.keys_with_purged_conflicts.insert(key);
        }
        // The file can contain versions that the table has evicted.
        self.journal.removal_count += 1;
    }

    /// Removes the versions of `key` that its marks cover.
    pub(super) fn purge(&mut self, key: &str) {
        let until_us = self.purge_marks.purged_until_us(key);
        self.table.update(key, |list| self.purged_versions += list.purge(until_us));
    }

    /// Returns `true` if a mark covers a write that is in the store.
    pub(super) fn is_purged(&self, key: &str, write: &RegisterWrite<'_>) -> bool {
        let until_us = self.purge_marks.purged_until_us(key);
        if until_us == 0 {
            return false;
        }
        let known_purge_us = match self.table.get(key).and_then(|list| list.find(write.id)) {
            Some(version) => version.purge_known_to_writer_us,
            None => known_purge_us_of_unrecorded_write(write, until_us),
        };
        known_purge_us < until_us
    }

    /// Removes the records that are older than the retention period, if it is time to.
    pub(super) fn expire_if_due(&mut self) {
        let now = self.coverage.now();
        if now < self.next_expiry {
            return;
        }
        let interval = self.settings.retention / EXPIRIES;
        self.next_expiry = now + interval.clamp(Duration::from_millis(100), Duration::from_secs(3_600));
        self.expire(now - self.settings.retention);
    }

    /// Removes the records that affect only times before `cutoff`.
    pub(super) fn expire(&mut self, cutoff: Instant) {
        self.coverage.expire(cutoff);
        if self.table.expire(cutoff) {
            self.journal.removal_count += 1;
        }
    }

    /// Takes the records that belong to the store's current state.
    pub(super) fn take_unsaved_batch(&mut self, is_last: bool) -> HistoryBatch {
        if std::mem::take(&mut self.is_coverage_unsaved) {
            self.journal.push("", &HistoryRecord::Coverage(self.coverage.clone()), usize::MAX);
        }
        let checkpoint = Checkpoint { at: self.coverage.now(), store_hash: self.store_hash };
        let batch = self.journal.take_batch(checkpoint, is_last);
        if batch.removal_count_at_snapshot.is_some() {
            let mut frame = FrameBuilder::default();
            frame.push("", &HistoryRecord::Coverage(self.coverage.clone()));
            self.table.start_snapshot(frame);
        }
        batch
    }
}

/// Returns the contribution of a value that has no history to the hash of the store.
pub(super) fn unversioned_value_hash(key: &str, kind: Kind) -> u64 {
    part(key, &[kind as u64])
}
