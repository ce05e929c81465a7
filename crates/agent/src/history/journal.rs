//! The records that are waiting to be saved, and the decision to rewrite the file.

use super::frame::{Checkpoint, FrameBuilder};
use super::record::HistoryRecord;
use rumormill_core::{Duration, Instant};

/// Minimum time between rewrites of a full file. It limits the disk traffic and the CPU time of a node under
/// constant load.
const REWRITE_INTERVAL: Duration = Duration::from_secs(30);

/// Interval between checkpoints while nothing changes. After a crash, the time since the last one is not covered.
const CHECKPOINT_INTERVAL: Duration = Duration::from_secs(1);

/// The records since the previous batch.
#[derive(Debug)]
pub(super) enum UnsavedRecords {
    /// Nothing needs to be saved.
    Unchanged,
    Frame(FrameBuilder),
    /// Records have been dropped, so the file cannot be continued.
    Dropped,
}

/// The records that the history saves together with one commit of the store.
#[derive(Debug)]
pub struct HistoryBatch {
    pub(super) records: UnsavedRecords,
    pub(super) checkpoint: Checkpoint,
    /// If the table has started a snapshot at the checkpoint, the number of removals that it includes.
    pub(super) removal_count_at_snapshot: Option<u64>,
}

impl HistoryBatch {
    /// Returns `true` if the batch neither changes the file nor starts a rewrite.
    pub(crate) fn is_empty(&self) -> bool {
        matches!(self.records, UnsavedRecords::Unchanged) && self.removal_count_at_snapshot.is_none()
    }
}

#[derive(Debug, Default)]
pub(super) struct HistoryJournal {
    /// `None` if there is no file to which records could be appended.
    pending_frame: Option<FrameBuilder>,
    last_checkpoint: Option<Checkpoint>,
    /// Number of purges and expiries, each of which may have left values in the file that must not stay there.
    pub(super) removal_count: u64,
    /// The value of `removal_count` at the last snapshot.
    removal_count_at_snapshot: u64,
    /// Whether the file will soon reach its limit.
    pub(super) is_file_nearly_full: bool,
    pub(super) is_rewriting: bool,
    /// The earliest time at which a full file is rewritten.
    next_rewrite_at: Instant,
}

impl HistoryJournal {
    /// Adds a record. Drops all records if they exceed `bytes_max`.
    pub(super) fn push(&mut self, key: &str, record: &HistoryRecord, bytes_max: usize) {
        let Some(frame) = &mut self.pending_frame else { return };
        frame.push(key, record);
        if frame.len() > bytes_max {
            self.pause_until_snapshot();
        }
    }

    /// Stops collecting records until the next snapshot.
    pub(super) fn pause_until_snapshot(&mut self) {
        self.pending_frame = None;
    }

    /// Takes the records up to `checkpoint`. `is_last` lifts the limits on the frequency of saves.
    pub(super) fn take_batch(&mut self, checkpoint: Checkpoint, is_last: bool) -> HistoryBatch {
        let is_recent = self.last_checkpoint.is_some_and(|last| {
            last.store_hash == checkpoint.store_hash && checkpoint.at < last.at + CHECKPOINT_INTERVAL
        });
        let records = match &mut self.pending_frame {
            None => UnsavedRecords::Dropped,
            Some(frame) if frame.is_empty() && is_recent && !is_last => UnsavedRecords::Unchanged,
            Some(frame) => {
                self.last_checkpoint = Some(checkpoint);
                UnsavedRecords::Frame(frame.take())
            }
        };
        let snapshot_removals = self.begin_rewrite(checkpoint.at, is_last).then_some(self.removal_count);
        HistoryBatch { records, checkpoint, removal_count_at_snapshot: snapshot_removals }
    }

    /// Returns `true` if a rewrite starts now.
    fn begin_rewrite(&mut self, now: Instant, is_last: bool) -> bool {
        if self.is_rewriting {
            return false;
        }
        let is_allowed = now >= self.next_rewrite_at;
        let is_due = if self.pending_frame.is_none() {
            is_allowed || is_last
        } else {
            is_allowed && self.is_file_nearly_full
        };
        let has_removed_values = self.removal_count > self.removal_count_at_snapshot;
        if !is_due && !has_removed_values {
            return false;
        }
        if !has_removed_values {
            self.next_rewrite_at = now + REWRITE_INTERVAL;
        }
        self.pending_frame = Some(FrameBuilder::default());
        self.removal_count_at_snapshot = self.removal_count;
        self.is_file_nearly_full = false;
        self.is_rewriting = true;
        true
    }
}
