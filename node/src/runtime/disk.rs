//! The task that writes the store's changes to the data directory.
//!
//! It commits ten times per second, and immediately when a durable write or 1,000 changes are waiting.
//! Commits run on blocking threads, so they never delay gossip. Changes made in the meantime are tracked by
//! the store, once per key. The `rumormill-disk` crate implements the commits and the file format.
//!
//! The task also saves the history, so that its file has a checkpoint for each commit.

use super::driver::{DriverHandle, Listener};
use super::stopped::Stopped;
use crate::history::journal::HistoryBatch;
use crate::history::saver::HistorySaver;
use crate::services::saved::SavedInstances;
use rumormill_api::DiskView;
use rumormill_core::store::Saved;
use rumormill_core::{NodeId, Store};
use rumormill_disk::{CommitError, Disk, Folder};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::sync::{Notify, watch};
use tokio::task::spawn_blocking;
use tokio::time::{sleep, timeout};
use tracing::{error, info};

/// Interval between commits. It bounds the unreplicated writes that a power failure can lose. A disk that
/// syncs in 10 ms is busy for a tenth of the time.
const COMMIT_EVERY: Duration = Duration::from_millis(100);

/// Number of pending changes that triggers an immediate commit. It bounds the loss in a burst, apart from the
/// changes that arrive during a commit.
const CHANGES_MAX: usize = 1_000;

/// Interval between retries after a failed commit.
const RETRY_AFTER: Duration = Duration::from_secs(1);

/// Maximum time that a shutdown waits for the last commit before it stops the node.
const LAST_COMMIT_MAX: Duration = Duration::from_secs(5);

/// The reason that a write is not known to be on disk. The write has still been applied and is replicated.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum FlushError {
    /// The node has no data directory.
    #[error("this node has no data directory; configure one to use durable writes")]
    NoDisk,
    /// Writing to disk failed for the given reason. A running node keeps retrying.
    #[error(
        "the write was applied and will be replicated, but is not on disk yet ({0}); the node keeps retrying"
    )]
    Refused(String),
    /// The node has stopped.
    #[error(transparent)]
    Stopped(#[from] Stopped),
}

/// The conditions that trigger a commit.
#[derive(Debug, Clone, Copy)]
pub(crate) struct CommitSchedule {
    /// Interval between commits.
    commit_interval: Duration,
    /// Number of pending changes that triggers an immediate commit.
    pending_changes_max: usize,
}

impl Default for CommitSchedule {
    fn default() -> Self {
        Self { commit_interval: COMMIT_EVERY, pending_changes_max: CHANGES_MAX }
    }
}

/// The state of the commit task.
#[derive(Debug, Clone, Default)]
struct CommitProgress {
    /// Number of the last batch that is on disk.
    last_committed_batch: u64,
    commit_count: u64,
    /// Number of commits that have failed.
    failure_count: u64,
    write_error: Option<String>,
}

/// A handle for observing the commit task and requesting commits. Cloning is cheap.
#[derive(Debug, Clone)]
pub(crate) struct CommitHandle {
    /// Number of batches taken from the store.
    batches_taken: Arc<AtomicU64>,
    /// The batch that must be on disk for a shutdown to lose nothing.
    final_batch: Arc<OnceLock<u64>>,
    commit_requested: Arc<Notify>,
    pending_changes_max: usize,
    progress: watch::Receiver<CommitProgress>,
}

impl CommitHandle {
    /// Reports the number of pending changes, and triggers a commit if there are enough.
    pub(crate) fn report_pending_changes(&self, changes: usize) {
        if changes >= self.pending_changes_max {
            self.commit_requested.notify_one();
        }
    }

    /// Waits until all earlier writes are on disk. Fails immediately while the disk is failing.
    pub(crate) async fn flush(&self) -> Result<(), FlushError> {
        let next = self.batches_taken.load(Ordering::SeqCst) + 1;
        self.commit_requested.notify_one();
        let mut progress = self.progress.clone();
        let done = progress
            .wait_for(|progress| progress.last_committed_batch >= next || progress.write_error.is_some())
            .await;
        let done = done.map_err(|_| Stopped)?;
        match &done.write_error {
            Some(why) if done.last_committed_batch < next => Err(FlushError::Refused(why.clone())),
            _ => Ok(()),
        }
    }

    /// Commits the last changes before a shutdown, waiting at most [`LAST_COMMIT_MAX`].
    pub(crate) async fn commit_before_shutdown(&self) {
        let final_batch = *self.final_batch.get_or_init(|| self.batches_taken.load(Ordering::SeqCst) + 1);
        self.commit_requested.notify_one();
        let mut progress = self.progress.clone();
        // Unlike `flush`, wait for one more attempt if the disk is failing: space may have been freed since the last.
        let failures = progress.borrow().failure_count;
        let attempted = progress.wait_for(|progress| {
            progress.last_committed_batch >= final_batch || progress.failure_count > failures
        });
        let _ = timeout(LAST_COMMIT_MAX, attempted).await;
        if self.final_commit_result().is_err() {
            error!(target: "rumormill_node::disk", "failed to write the latest changes to disk before shutdown");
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

    /// Waits until the file is closed.
    pub(crate) async fn closed(&self) {
        let mut progress = self.progress.clone();
        while progress.changed().await.is_ok() {}
    }

    pub(crate) fn view(&self) -> DiskView {
        let CommitProgress { commit_count: commits, write_error: refused, .. } =
            self.progress.borrow().clone();
        DiskView { commits, refused }
    }
}

/// The changes of the store and of its history up to the same moment.
#[derive(Debug, Default)]
struct UncommittedChanges {
    store: Vec<Saved>,
    history: Option<HistoryBatch>,
}

/// The commit task.
#[derive(Debug)]
pub(crate) struct CommitTask {
    node: NodeId,
    disk: Disk<Folder>,
    saved_instances: SavedInstances,
    commit_interval: Duration,
    batches_taken: Arc<AtomicU64>,
    /// Set once a shutdown has begun.
    final_batch: Arc<OnceLock<u64>>,
    commit_requested: Arc<Notify>,
    progress: watch::Sender<CommitProgress>,
}

impl CommitTask {
    pub(crate) fn new(
        node: NodeId,
        disk: Disk<Folder>,
        saved: SavedInstances,
        CommitSchedule { commit_interval, pending_changes_max: changes_max }: CommitSchedule,
    ) -> (Self, CommitHandle) {
        let batches_taken = Arc::new(AtomicU64::new(0));
        let commit_requested = Arc::new(Notify::new());
        let (progress, watched) = watch::channel(CommitProgress::default());
        let watch = CommitHandle {
            batches_taken: batches_taken.clone(),
            final_batch: Arc::default(),
            commit_requested: commit_requested.clone(),
            pending_changes_max: changes_max,
            progress: watched,
        };
        (
            Self {
                node,
                disk,
                saved_instances: saved,
                commit_interval,
                batches_taken,
                final_batch: watch.final_batch.clone(),
                commit_requested,
                progress,
            },
            watch,
        )
    }

    /// Commits changes until the node stops.
    pub(crate) async fn run<L: Listener<Store>>(
        self,
        caller: DriverHandle<Store, L>,
        saver: Option<HistorySaver>,
    ) {
        let Self {
            node,
            mut disk,
            saved_instances: mut saved,
            commit_interval,
            batches_taken,
            final_batch,
            commit_requested,
            progress,
        } = self;
        let mut rewriting = None;
        // The size of the store when the last batch was taken.
        let mut batch_size = (0, 0);
        loop {
            let is_refused = progress.borrow().write_error.is_some();
            if is_refused {
                sleep(RETRY_AFTER).await;
            } else {
                // Wait for the interval, a durable write or a burst of changes.
                tokio::select! {
                    _ = timeout(commit_interval, commit_requested.notified()) => {}
                    () = caller.exited() => break,
                }
            }
            // While the disk is failing, only the failed batch is retried, because taking more changes would copy them
            // in memory. The exception is a store that has shrunk: its deletes may be what makes the commit fit.
            let count = batches_taken.clone();
            let is_last = final_batch.get().is_some();
            let read_instances = saved.snapshot_taker(is_last);
            let pending = caller.call(move |driver| {
                let contacts = driver.engine.contacts();
                let instances = read_instances(&driver.registry, driver.now());
                let size = (driver.engine.state().bytes(), driver.engine.state().deletes());
                if is_refused && size >= batch_size {
                    return (UncommittedChanges::default(), contacts, instances, batch_size);
                }
                count.fetch_add(1, Ordering::SeqCst);
                let history = driver.history.as_ref().map(|history| history.take_unsaved_batch(is_last));
                (UncommittedChanges { store: driver.engine.save(), history }, contacts, instances, size)
            });
            let Some((changes, contacts, instances, size)) = pending.await else { break };
            batch_size = size;
            let has_changes = is_refused || !changes.store.is_empty();
            let saver = saver.clone();
            let committed = spawn_blocking(move || {
                let rewrite = saver.zip(changes.history).and_then(|(saver, batch)| saver.append(batch));
                let outcome = disk.commit(changes.store, &contacts);
                let outcome = outcome.and_then(|()| saved.save(instances).map_err(CommitError::Refused));
                ((disk, saved), rewrite, outcome)
            });
            // The runtime is shutting down.
            let Ok((back, rewrite, outcome)) = committed.await else { return };
            (disk, saved) = back;
            if let Some(rewrite) = rewrite {
                rewriting = Some(spawn_blocking(|| rewrite.run()));
            }
            match outcome {
                Ok(()) => {
                    if is_refused {
                        info!(target: "rumormill_node::disk", %node, "disk writes succeed again");
                    }
                    progress.send_modify(|progress| {
                        progress.last_committed_batch = batches_taken.load(Ordering::SeqCst);
                        progress.commit_count += u64::from(has_changes);
                        progress.write_error = None;
                    });
                }
                Err(CommitError::Refused(why)) => {
                    if !is_refused {
                        error!(target: "rumormill_node::disk", %node, %why, "failed to write to disk; serving from memory and retrying");
                    }
                    progress.send_modify(|progress| {
                        progress.failure_count += 1;
                        progress.write_error = Some(why);
                    });
                }
                Err(lost @ CommitError::Lost(_)) => {
                    error!(target: "rumormill_node::disk", %node, "{lost}");
                    progress.send_modify(|progress| progress.write_error = None);
                    if caller.call(|driver| driver.engine.forget_saved()).await.is_none() {
                        break;
                    }
                    commit_requested.notify_one();
                }
            }
        }
        // These tasks fail only if the runtime is shutting down.
        if let Some(rewriting) = rewriting {
            let _ = rewriting.await;
        }
        if let Some(saver) = saver {
            let _ = spawn_blocking(move || saver.save()).await;
        }
        // Closing the file can block too.
        let _ = spawn_blocking(move || drop(disk)).await;
        drop(progress);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Node;

    #[tokio::test]
    async fn purge_is_on_disk_when_it_returns() {
        let directory = std::env::temp_dir().join(format!("rumormill-purge-{}", std::process::id()));
        let mut builder = Node::builder().listen("127.0.0.1:0").data_dir(&directory);
        builder.commit_schedule.commit_interval = Duration::from_secs(24 * 3_600);
        let node = builder.start().await.expect("start");
        let contains = |file: &str, text: &str| {
            let bytes = std::fs::read(directory.join(file)).expect("read the file");
            String::from_utf8_lossy(&bytes).contains(text)
        };
        node.set("password", "hunter2").await.expect("set");
        node.delete("password").await.expect("delete");
        node.flush().await.expect("flush");
        node.purge_history("password").await.expect("purge");
        assert!(contains("state.redb", "rumormill:purged:"));
        assert!(!contains("history.log", "hunter2"));
        node.shutdown().await;
        std::fs::remove_dir_all(&directory).expect("remove the data directory");
    }

    #[tokio::test]
    async fn burst_of_changes_triggers_a_commit() {
        let folder = std::env::temp_dir().join(format!("rumormill-burst-{}", std::process::id()));
        let mut builder = Node::builder().listen("127.0.0.1:0").data_dir(&folder);
        builder.commit_schedule =
            CommitSchedule { commit_interval: Duration::from_secs(24 * 3_600), pending_changes_max: 10 };
        let node = builder.start().await.expect("start");
        let commits = async || node.status().await.expect("status").disk.expect("disk status").commits;
        for burst in 1..=3 {
            for at in 0..10 {
                assert_eq!(commits().await, burst - 1, "a smaller batch waits for the interval");
                node.set(&format!("k/{burst}/{at}"), at).await.expect("set");
            }
            let committed = async {
                while commits().await < burst {
                    sleep(Duration::from_millis(5)).await
                }
            };
            timeout(Duration::from_secs(30), committed).await.expect("the tenth change triggers a commit");
        }
        node.shutdown().await;
        std::fs::remove_dir_all(&folder).expect("remove the data directory");
    }
}
