//! Schedules commits, selects their changes, and responds to the clients that wait for the disk.

use crate::agent::{Agent, UncommittedChanges};
use crate::error::FlushError;
use rumormill_core::Instant;
use std::time::Duration;

/// Interval between commits. It bounds the unreplicated writes that a power failure can lose. A disk that
/// syncs in 10 ms is busy for a tenth of the time.
pub const COMMIT_INTERVAL: Duration = Duration::from_millis(100);

/// Interval between retries after a failed commit.
pub const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// Interval at which an idle node checks that its files still exist. Each check wakes a thread.
pub const FILE_CHECK_INTERVAL: Duration = Duration::from_secs(5);

/// Duration from which a commit counts as stalled. A healthy disk takes milliseconds.
pub const STALLED_AFTER: Duration = Duration::from_secs(5);

/// Maximum time for which a request waits for the disk. The response must arrive before a client gives up after 10 s.
pub const DISK_WAIT_MAX: Duration = Duration::from_secs(8);

/// The results of a node's commits. Batches are numbered from 1.
#[derive(Debug, Clone, Default)]
pub struct CommitProgress {
    /// Number of the last batch that is on disk.
    pub last_committed_batch: u64,
    pub commit_count: u64,
    /// Number of commits that have failed.
    pub failure_count: u64,
    pub write_error: Option<String>,
    /// Whether the current or the latest commit has taken longer than [`STALLED_AFTER`].
    pub is_stalled: bool,
}

impl CommitProgress {
    /// Records that all batches up to `batch` are on disk.
    pub fn on_committed(&mut self, batch: u64, has_changes: bool) {
        self.last_committed_batch = batch;
        self.commit_count += u64::from(has_changes || self.write_error.is_some());
        self.write_error = None;
    }

    /// Records a failed commit, whose changes the disk keeps for the next one.
    pub fn on_failed(&mut self, error: String) {
        self.failure_count += 1;
        self.write_error = Some(error);
    }

    /// Returns the result for a client that waits for `batch`, or `None` if it must keep waiting. No client waits for a
    /// disk that is failing or stalled.
    pub fn flush_result(&self, batch: u64) -> Option<Result<(), FlushError>> {
        if self.last_committed_batch >= batch {
            return Some(Ok(()));
        }
        self.fault().map(|fault| Err(FlushError::Refused(fault)))
    }

    /// Returns the reason for [`Agent::set_disk_fault`].
    pub fn fault(&self) -> Option<String> {
        if self.is_stalled {
            return Some(format!("a commit has taken more than {} s", STALLED_AFTER.as_secs()));
        }
        self.write_error.clone()
    }
}

/// Returns the error for a client that has waited for [`DISK_WAIT_MAX`].
pub fn wait_timed_out() -> FlushError {
    let seconds = DISK_WAIT_MAX.as_secs();
    FlushError::Refused(format!("the disk of the data directory has not responded for {seconds} s"))
}

/// The size of a store. A store with fewer bytes is smaller, whatever its tombstones.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
struct StoreSize {
    bytes: usize,
    tombstones: usize,
}

/// Selects the changes for each commit.
#[derive(Debug, Clone, Copy, Default)]
pub struct BatchSelector {
    size_at_last_batch: StoreSize,
}

impl BatchSelector {
    /// Takes the next batch, or returns `None` if the commit must only retry the failed one.
    ///
    /// While the disk is failing, another batch would copy its changes in memory. The exception is a store that has shrunk:
    /// its deletes may be what makes the commit fit.
    pub fn take(
        &mut self,
        agent: &mut Agent,
        is_failing: bool,
        is_last: bool,
        now: Instant,
    ) -> Option<UncommittedChanges> {
        let store = agent.engine().state();
        let size = StoreSize { bytes: store.bytes(), tombstones: store.tombstone_count() };
        if is_failing && size >= self.size_at_last_batch {
            return None;
        }
        self.size_at_last_batch = size;
        Some(agent.take_uncommitted_changes(is_last, now))
    }
}
