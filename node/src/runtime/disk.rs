//! Waits for the commits of the data directory.

use rumormill_agent::history::RewriteResult;
use rumormill_agent::tasks::commit::{CommitProgress, DISK_WAIT_MAX, wait_timed_out};
use rumormill_api::DiskView;
use rumormill_api::stopped::Stopped;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::sync::{Notify, watch};
use tokio::time::timeout;
use tracing::error;

pub use rumormill_agent::FlushError;

/// Maximum time that a shutdown waits for the last commit before it stops the node.
const LAST_COMMIT_MAX: Duration = Duration::from_secs(5);

/// A handle for observing the commit task and requesting commits. Cloning is cheap.
#[derive(Debug, Clone)]
pub(crate) struct CommitHandle {
    /// Number of batches taken from the store.
    pub(super) batches_taken: Arc<AtomicU64>,
    /// The batch that must be on disk for a shutdown to lose nothing.
    pub(super) final_batch: Arc<OnceLock<u64>>,
    pub(super) commit_requested: Arc<Notify>,
    pub(super) store_changed: Arc<Notify>,
    pub(super) pending_changes_max: usize,
    /// Provides the timers, because a write can be awaited outside a runtime.
    pub(super) runtime: Handle,
    pub(super) progress: watch::Receiver<CommitProgress>,
    pub(super) history_rewrites: watch::Receiver<RewriteResult>,
}

impl CommitHandle {
    /// Reports the number of pending changes, and triggers a commit if there are enough.
    pub(crate) fn report_pending_changes(&self, changes: usize) {
        if changes >= self.pending_changes_max {
            self.request_commit();
        } else {
            self.store_changed.notify_one();
        }
    }

    pub(crate) fn request_commit(&self) {
        self.commit_requested.notify_one();
    }

    /// Waits until all earlier writes are on disk. Fails immediately while the disk is failing or stalled, and otherwise after [`DISK_WAIT_MAX`].
    pub(crate) async fn flush(&self) -> Result<(), FlushError> {
        self.flush_batch(self.next_batch()).await
    }

    /// Returns the number of the batch that will contain all changes so far.
    pub(crate) fn next_batch(&self) -> u64 {
        self.batches_taken.load(Ordering::SeqCst) + 1
    }

    /// Like [`flush`](Self::flush), but waits only for the batch `batch`, whose commit may have begun.
    pub(crate) async fn flush_batch(&self, batch: u64) -> Result<(), FlushError> {
        if batch >= self.next_batch() {
            self.request_commit();
        }
        let mut progress = self.progress.clone();
        let done = progress.wait_for(|progress| progress.flush_result(batch).is_some());
        let done = {
            let _entered = self.runtime.enter();
            timeout(DISK_WAIT_MAX, done)
        };
        let done = done.await.map_err(|_| wait_timed_out())?;
        done.map_err(|_| Stopped)?.flush_result(batch).expect("the wait has ended")
    }

    /// Waits until the history file includes this number of removals.
    pub(crate) async fn wait_for_history_rewrite(&self, removal_count: u64) -> Result<(), FlushError> {
        let mut rewrites = self.history_rewrites.clone();
        let rewritten = rewrites.wait_for(|rewritten| rewritten.included_removal_count >= removal_count);
        let rewritten = timeout(DISK_WAIT_MAX, rewritten).await.map_err(|_| wait_timed_out())?;
        match &rewritten.map_err(|_| Stopped)?.failure {
            Some(reason) => Err(FlushError::Refused(reason.clone())),
            None => Ok(()),
        }
    }

    /// Commits the last changes before a shutdown, waiting at most [`LAST_COMMIT_MAX`].
    pub(crate) async fn commit_before_shutdown(&self) {
        let final_batch = *self.final_batch.get_or_init(|| self.next_batch());
        self.request_commit();
        let mut progress = self.progress.clone();
        // Unlike `flush`, wait for one more attempt if the disk is failing: space may have been freed since the last.
        let failures = progress.borrow().failure_count;
        let attempted = progress.wait_for(|progress| {
            progress.last_committed_batch >= final_batch || progress.failure_count > failures
        });
        let _ = timeout(LAST_COMMIT_MAX, attempted).await;
        if self.final_commit_result().is_err() {
            error!("failed to write the latest changes to disk before shutdown");
        }
    }

    /// Returns an error if changes that were made before [`commit_before_shutdown`](Self::commit_before_shutdown) are
    /// not on disk.
    pub(crate) fn final_commit_result(&self) -> Result<(), FlushError> {
        let progress = self.progress.borrow();
        if self.final_batch.get().is_some_and(|final_batch| progress.last_committed_batch >= *final_batch) {
            return Ok(());
        }
        Err(progress.write_error.clone().map_or(Stopped.into(), FlushError::Refused))
    }

    /// Waits until the file is closed, or for at most [`DISK_WAIT_MAX`] once the disk has stalled.
    pub(crate) async fn closed(&self) {
        let mut progress = self.progress.clone();
        // The sender is dropped when the file is closed.
        let _ = progress.wait_for(|progress| progress.is_stalled).await;
        let _ = timeout(DISK_WAIT_MAX, progress.wait_for(|_| false)).await;
    }

    pub(crate) fn is_stalled(&self) -> bool {
        self.progress.borrow().is_stalled
    }

    pub(crate) fn view(&self) -> DiskView {
        let progress = self.progress.borrow();
        let mut view = DiskView::default();
        view.commits = progress.commit_count;
        view.refused = progress.write_error.clone();
        view
    }
}
