//! The state of a history, and the one path through which records change it.

use super::coverage::Coverage;
use super::eviction;
use super::frame::{Checkpoint, Frame};
use super::journal::{Batch, Journal};
use super::notes::ReceivedNotes;
use super::presence::Event;
use super::purge::{Marks, Subject, unrecorded_mark_us};
use super::record::Record;
use super::table::Table;
use rumormill_core::hash::part;
use rumormill_core::store::{Key, Kind, RESERVED_PREFIX, RegisterWrite};
use rumormill_core::{Duration, Instant};
use std::collections::BTreeSet;
use std::sync::Arc;

/// Number of times per retention period that expired versions are removed.
const EXPIRIES: u64 = 200;

/// The limits of a history.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Settings {
    /// Limit on the memory and on the file, in bytes. 0 disables the history.
    pub(crate) bytes_max: usize,
    pub(crate) retention: Duration,
}

#[derive(Debug)]
pub(super) struct State {
    pub(super) settings: Settings,
    pub(super) table: Table,
    pub(super) coverage: Coverage,
    pub(super) marks: Marks,
    pub(super) journal: Journal,
    pub(super) received: ReceivedNotes,
    /// The token name for local writes.
    pub(super) token: Option<Arc<str>>,
    /// The XOR of the IDs of the store's register values without a TTL, and of the [`presence_hash`] of every other
    /// value.
    pub(super) store_hash: u64,
    /// The keys in which a purged value may have lost a conflict, and may still be in the store.
    pub(super) conflicts: BTreeSet<Key>,
    /// Number of versions that purges have removed.
    pub(super) purged_versions: u64,
    /// Number of keys whose earlier versions were all evicted.
    pub(super) evicted_keys: u64,
    /// Whether the next batch must include the coverage.
    pub(super) is_coverage_unsaved: bool,
    /// Whether repair has delivered a write since the node started. If not, the store was complete from the start.
    pub(super) has_repaired: bool,
    next_expiry: Instant,
}

impl State {
    /// Creates an empty history when the wall clock shows `wall_us`.
    pub(super) fn new(settings: Settings, wall_us: u64) -> Self {
        Self {
            settings,
            table: Table::default(),
            coverage: Coverage::new(wall_us),
            marks: Marks::default(),
            journal: Journal::default(),
            received: ReceivedNotes::default(),
            token: None,
            store_hash: 0,
            conflicts: BTreeSet::new(),
            purged_versions: 0,
            evicted_keys: 0,
            is_coverage_unsaved: false,
            has_repaired: false,
            next_expiry: Instant::ZERO,
        }
    }

    /// Starts a period that rollbacks can target. The store must be complete.
    pub(super) fn start_recording(&mut self) {
        self.coverage.start_recording(!self.has_repaired);
        self.is_coverage_unsaved = true;
    }

    /// Returns `true` during a first sync before which nothing was recorded. No rollback needs to undo its changes.
    pub(super) fn is_copying(&self) -> bool {
        self.has_repaired && !self.coverage.has_recorded()
    }

    /// Applies a new record, and queues it for the file.
    pub(super) fn record(&mut self, key: &str, record: Record) {
        self.journal.push(key, &record, self.settings.bytes_max / 4);
        self.apply(key, record);
    }

    /// Applies a new or a saved record.
    pub(super) fn apply(&mut self, key: &str, record: Record) {
        let list_bytes_max = self.table.list_bytes_max;
        match record {
            Record::Added(version) => self.table.update(key, |list| list.push(version, list_bytes_max)),
            Record::Ended(version) => self.table.update(key, |list| list.end(version, list_bytes_max)),
            Record::Presence(event) => self.table.presence.push(key, event),
            Record::Coverage(coverage) => self.coverage = coverage,
            Record::Age { writer_hash, sample } => self.table.ages.insert(writer_hash, sample),
            Record::Lag(lag) => self.table.lags.push(lag),
            Record::Removed(removed) => self.table.update(key, |list| list.removed = removed),
            Record::ListsEvicted(until) => self.table.evicted.insert(key, until),
            Record::PresenceEvicted(until) => self.table.presence.evicted.insert(key, until),
        }
    }

    /// Evicts records if the table exceeds its limit.
    pub(super) fn enforce_limit(&mut self) {
        let evicted = eviction::enforce_limit(&mut self.table, self.settings.bytes_max);
        self.evicted_keys += evicted.keys;
        self.coverage.deletes_since = self.coverage.deletes_since.max(evicted.deletes_until);
    }

    /// Advances the history's time to a reading of the wall clock, and returns the new time.
    pub(super) fn advance_to_reading(&mut self, wall_us: u64) -> Instant {
        self.coverage.advance(self.coverage.time_of_reading(wall_us))
    }

    /// Records the start or the end of a value that has no history.
    pub(super) fn on_presence(&mut self, key: &str, kind: Kind, is_start: bool, wall_us: u64) {
        self.store_hash ^= presence_hash(key, kind);
        let at = self.advance_to_reading(wall_us);
        if !self.is_copying() && !key.starts_with(RESERVED_PREFIX) {
            self.record(key, Record::Presence(Event { at, kind, is_start }));
            self.enforce_limit();
        }
    }

    /// Removes the versions that a new mark covers.
    pub(super) fn on_mark(&mut self, subject: &Subject) {
        let keys: Vec<Key> = match subject {
            Subject::Key(hash) => {
                self.table.get_by_hash(*hash).map(|list| list.key.clone()).into_iter().collect()
            }
            Subject::Prefix(prefix) => self.table.keys_under(prefix).cloned().collect(),
        };
        for key in keys {
            self.purge(key.as_str());
            self.conflicts.insert(key);
        }
        // The file can contain versions that the table has evicted.
        self.journal.removals += 1;
    }

    /// Removes the versions of `key` that its marks cover.
    pub(super) fn purge(&mut self, key: &str) {
        let until_us = self.marks.until_us(key);
        self.table.update(key, |list| self.purged_versions += list.purge(until_us));
    }

    /// Returns `true` if a mark covers a write that is in the store.
    pub(super) fn is_covered(&self, key: &str, write: &RegisterWrite<'_>) -> bool {
        let until_us = self.marks.until_us(key);
        if until_us == 0 {
            return false;
        }
        let known_purge_us = match self.table.get(key).and_then(|list| list.find(write.id)) {
            Some(version) => version.known_purge_us,
            None => unrecorded_mark_us(write, until_us),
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
            self.journal.removals += 1;
        }
    }

    /// Takes the records that belong to the store's current state.
    pub(super) fn take_batch(&mut self, is_last: bool) -> Batch {
        if std::mem::take(&mut self.is_coverage_unsaved) {
            self.journal.push("", &Record::Coverage(self.coverage.clone()), usize::MAX);
        }
        let checkpoint = Checkpoint { at: self.coverage.now(), store_hash: self.store_hash };
        let batch = self.journal.take_batch(checkpoint, is_last);
        if batch.snapshot_removals.is_some() {
            let mut frame = Frame::default();
            frame.push("", &Record::Coverage(self.coverage.clone()));
            self.table.start_snapshot(frame);
        }
        batch
    }
}

/// Returns the contribution of a value that has no history to the hash of the store.
pub(super) fn presence_hash(key: &str, kind: Kind) -> u64 {
    part(key, &[kind as u64])
}
