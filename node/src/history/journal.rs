//! The records that are waiting to be saved, and the decision to rewrite the file.

use super::frame::{Checkpoint, Frame};
use super::record::Record;
use rumormill_core::{Duration, Instant};

/// Minimum time between rewrites of a full file. It limits the disk traffic and the CPU time of a node under
/// constant load.
const REWRITE_INTERVAL: Duration = Duration::from_secs(30);

/// Interval between checkpoints while nothing changes. After a crash, the time since the last one is not covered.
const CHECKPOINT_INTERVAL: Duration = Duration::from_secs(1);

/// The records since the previous batch.
#[derive(Debug)]
pub(super) enum Records {
    /// Nothing needs to be saved.
    Unchanged,
    Frame(Frame),
    /// Records have been dropped, so the file cannot be continued.
    Dropped,
}

/// The records that the history saves together with one commit of the store.
#[derive(Debug)]
pub(crate) struct Batch {
    pub(super) records: Records,
    pub(super) checkpoint: Checkpoint,
    /// If the table has started a snapshot at the checkpoint, the number of removals that it includes.
    pub(super) snapshot_removals: Option<u64>,
}

#[derive(Debug, Default)]
pub(super) struct Journal {
    /// `None` if there is no file to which records could be appended.
    frame: Option<Frame>,
    last_checkpoint: Option<Checkpoint>,
    /// Number of purges and expiries, each of which may have left values in the file that must not stay there.
    pub(super) removals: u64,
    /// The value of `removals` at the last snapshot.
    snapshot_removals: u64,
    /// Whether the file will soon reach its limit.
    pub(super) is_nearly_full: bool,
    pub(super) is_rewriting: bool,
    /// The earliest time at which a full file is rewritten.
    next_rewrite: Instant,
}

impl Journal {
    /// Adds a record. Drops all records if they exceed `bytes_max`.
    pub(super) fn push(&mut self, key: &str, record: &Record, bytes_max: usize) {
        let Some(frame) = &mut self.frame else { return };
        frame.push(key, record);
        if frame.len() > bytes_max {
            self.stop();
        }
    }

    /// Stops collecting records until the next snapshot.
    pub(super) fn stop(&mut self) {
        self.frame = None;
    }

    /// Takes the records up to `checkpoint`. `is_last` lifts the limits on the frequency of saves.
    pub(super) fn take_batch(&mut self, checkpoint: Checkpoint, is_last: bool) -> Batch {
        let is_recent = self.last_checkpoint.is_some_and(|last| {
            last.store_hash == checkpoint.store_hash && checkpoint.at < last.at + CHECKPOINT_INTERVAL
        });
        let records = match &mut self.frame {
            None => Records::Dropped,
            Some(frame) if frame.is_empty() && is_recent && !is_last => Records::Unchanged,
            Some(frame) => {
                self.last_checkpoint = Some(checkpoint);
                Records::Frame(std::mem::take(frame))
            }
        };
        let snapshot_removals = self.begin_rewrite(checkpoint.at, is_last).then_some(self.removals);
        Batch { records, checkpoint, snapshot_removals }
    }

    /// Returns `true` if a rewrite starts now.
    fn begin_rewrite(&mut self, now: Instant, is_last: bool) -> bool {
        if self.is_rewriting {
            return false;
        }
        let is_allowed = now >= self.next_rewrite;
        let is_due =
            if self.frame.is_none() { is_allowed || is_last } else { is_allowed && self.is_nearly_full };
        let has_removed_values = self.removals > self.snapshot_removals;
        if !is_due && !has_removed_values {
            return false;
        }
        if !has_removed_values {
            self.next_rewrite = now + REWRITE_INTERVAL;
        }
        self.frame = Some(Frame::default());
        self.snapshot_removals = self.removals;
        self.is_nearly_full = false;
        self.is_rewriting = true;
        true
    }
}
