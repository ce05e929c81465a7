//! The task that writes the store's changes to the data directory.
//!
//! It commits a tenth of a second after a change, and immediately when a durable write or 1,000 changes are waiting.
//! Commits run on blocking threads, so they never delay gossip. Changes made in the meantime are tracked by
//! the store, once per key. The `rumormill-disk` crate implements the commits and the file format.
//!
//! The task also saves the history, so that its file has a checkpoint for each commit.

use super::disk::CommitHandle;
use super::logic::{CallAgent, StoreCaller};
use rumormill_agent::history::RewriteResult;
use rumormill_agent::tasks::commit::{
    BatchSelector, COMMIT_INTERVAL, CommitProgress, FILE_CHECK_INTERVAL, RETRY_INTERVAL, STALLED_AFTER,
};
use rumormill_agent::{Savers, WriteFileError};
use rumormill_core::engine::SyncState;
use rumormill_core::store::Saved;
use rumormill_core::{Address, NodeId};
use rumormill_disk::{CommitError, Disk, LockedDirectory};
use rumormill_replica::driver::scheduling::{Scheduling, select_by};
use std::fmt::Debug;
use std::mem;
use std::pin::pin;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::sync::{Notify, watch};
use tokio::time::{Instant, sleep, timeout};
use tracing::{error, info};

/// Number of pending changes that triggers an immediate commit. It bounds the loss in a burst, apart from the
/// changes that arrive during a commit.
const CHANGES_MAX: usize = 1_000;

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
        Self { commit_interval: COMMIT_INTERVAL, pending_changes_max: CHANGES_MAX }
    }
}

/// A change of the [`LossMarker`](rumormill_agent::LossMarker). It is set before a commit, and cleared after one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum LossChange {
    Begin,
    End,
}

/// The destination of commits.
pub(crate) trait StateFile: Debug + Send {
    /// See [`Disk::commit`].
    fn commit(&mut self, changes: Vec<Saved>, contacts: &[Address]) -> Result<(), CommitError>;

    /// See [`Disk::request_checkpoint`].
    fn request_checkpoint(&mut self) {}
}

impl StateFile for Disk<LockedDirectory> {
    fn commit(&mut self, changes: Vec<Saved>, contacts: &[Address]) -> Result<(), CommitError> {
        Disk::commit(self, changes, contacts)
    }

    fn request_checkpoint(&mut self) {
        Disk::request_checkpoint(self);
    }
}

/// The commit task.
#[derive(Debug)]
pub(crate) struct CommitTask {
    node: NodeId,
    disk: Box<dyn StateFile>,
    savers: Savers,
    commit_interval: Duration,
    batches_taken: Arc<AtomicU64>,
    /// Set once a shutdown has begun.
    final_batch: Arc<OnceLock<u64>>,
    commit_requested: Arc<Notify>,
    store_changed: Arc<Notify>,
    progress: watch::Sender<CommitProgress>,
    history_rewrites: watch::Sender<RewriteResult>,
}

impl CommitTask {
    pub(crate) fn new(
        node: NodeId,
        disk: Box<dyn StateFile>,
        savers: Savers,
        CommitSchedule { commit_interval, pending_changes_max }: CommitSchedule,
    ) -> (Self, CommitHandle) {
        let batches_taken = Arc::new(AtomicU64::new(0));
        let commit_requested = Arc::new(Notify::new());
        let (progress, watched) = watch::channel(CommitProgress::default());
        let history_rewrites = watch::Sender::default();
        let watch = CommitHandle {
            batches_taken: batches_taken.clone(),
            final_batch: Arc::default(),
            commit_requested: commit_requested.clone(),
            store_changed: Arc::default(),
            pending_changes_max,
            runtime: Handle::current(),
            progress: watched,
            history_rewrites: history_rewrites.subscribe(),
        };
        (
            Self {
                node,
                disk,
                savers,
                history_rewrites,
                commit_interval,
                batches_taken,
                final_batch: watch.final_batch.clone(),
                commit_requested,
                store_changed: watch.store_changed.clone(),
                progress,
            },
            watch,
        )
    }

    /// Commits changes until the node stops.
    pub(crate) async fn run(self, caller: StoreCaller, scheduling: Scheduling) {
        let Self {
            node,
            mut disk,
            savers: Savers { instances: mut saved, history: saver, mut copies, mut loss },
            history_rewrites,
            commit_interval,
            batches_taken,
            final_batch,
            commit_requested,
            store_changed,
            progress,
        } = self;
        let mut rewriting = None;
        let mut reported_fault = None;
        let mut selector = BatchSelector::default();
        // The contacts of the latest commit, if it succeeded without a stall.
        let mut saved_contacts = None;
        let mut files_checked_at = Instant::now();
        loop {
            let is_refused = progress.borrow().write_error.is_some();
            if is_refused {
                sleep(RETRY_INTERVAL).await;
            } else {
                let interval = async {
                    // The first change restarts the interval, so that no commit competes with the broadcast of that change.
                    if timeout(commit_interval, store_changed.notified()).await.is_ok() {
                        sleep(commit_interval).await;
                    }
                };
                select_by!(scheduling, {
                    () = commit_requested.notified() => {}
                    () = interval => {}
                    () = caller.exited() => break,
                });
            }
            let count = batches_taken.clone();
            let is_last = final_batch.get().is_some();
            let is_loss_marked = loss.is_set();
            let read_instances = saved.snapshot_taker(is_last);
            let pending = caller.call_agent(move |agent, now| {
                let store = agent.engine().state();
                let contacts = agent.engine().contacts();
                let instances = read_instances(agent.registry(), store.unix(now), now);
                let changes = selector.take(agent, is_refused, is_last, now);
                count.fetch_add(u64::from(changes.is_some()), Ordering::SeqCst);
                let is_complete =
                    changes.is_some() && agent.engine().sync_status().state == SyncState::Synced;
                let loss_change = match (is_loss_marked, agent.engine().has_lost_writes()) {
                    (false, true) => Some(LossChange::Begin),
                    (true, false) if is_complete => Some(LossChange::End),
                    _ => None,
                };
                (changes.unwrap_or_default(), contacts, instances, loss_change, selector)
            });
            let Ok((changes, contacts, instances, loss_change, next_selector)) = pending.await else { break };
            selector = next_selector;
            let batch = batches_taken.load(Ordering::SeqCst);
            // Only a commit notices a removed file.
            let must_check_files =
                final_batch.get().is_some() || files_checked_at.elapsed() >= FILE_CHECK_INTERVAL;
            if changes.is_empty()
                && !must_check_files
                && instances.is_none()
                && loss_change.is_none()
                && saved_contacts.as_ref() == Some(&contacts)
            {
                // Waking a thread in each interval would be much of an idle node's work.
                progress.send_modify(|progress| progress.on_committed(batch, false));
                continue;
            }
            saved_contacts = Some(contacts.clone());
            let has_changes = !changes.store.is_empty();
            let saver = saver.clone();
            let mut committed = scheduling.spawn_blocking(move || {
                if loss_change == Some(LossChange::Begin) {
                    loss.set();
                }
                if changes.has_purge() {
                    disk.request_checkpoint();
                }
                let rewrite =
                    saver.as_ref().zip(changes.history).and_then(|(saver, batch)| saver.append(batch));
                let refused = |error: WriteFileError| CommitError::Refused(error.to_string());
                let records = copies.save(changes.old_data_copies, changes.store).map_err(refused);
                let outcome = records.and_then(|records| disk.commit(records, &contacts));
                let outcome = outcome.and_then(|()| saved.save(instances).map_err(refused));
                let ends_loss = loss_change == Some(LossChange::End);
                let outcome =
                    outcome.and_then(|()| if ends_loss { loss.clear().map_err(refused) } else { Ok(()) });
                // The whole directory may have been removed.
                if let Err(CommitError::Lost(_)) = outcome {
                    saved.forget_saved();
                    if let Some(saver) = saver {
                        saver.forget_saved();
                    }
                    if loss.is_set() {
                        loss.set();
                    }
                }
                ((disk, saved, copies, loss), rewrite, outcome)
            });
            let prompt = timeout(STALLED_AFTER, &mut committed).await;
            let is_stalled = prompt.is_err();
            if progress
                .send_if_modified(|progress| mem::replace(&mut progress.is_stalled, is_stalled) != is_stalled)
            {
                log_stall(&node, is_stalled);
                report_fault(&progress, &mut reported_fault, &caller).await;
            }
            let committed = match prompt {
                Ok(committed) => committed,
                Err(_) => committed.await,
            };
            // The runtime is shutting down.
            let Ok((back, rewrite, outcome)) = committed else { return };
            (disk, saved, copies, loss) = back;
            files_checked_at = Instant::now();
            if is_stalled || outcome.is_err() {
                saved_contacts = None;
            }
            if let Some(rewrite) = rewrite {
                let results = history_rewrites.clone();
                rewriting = Some(scheduling.spawn_blocking(move || results.send_replace(rewrite.run())));
            }
            match outcome {
                Ok(()) => {
                    if is_refused {
                        info!(%node, "disk writes succeed again");
                    }
                    progress.send_modify(|progress| progress.on_committed(batch, has_changes));
                }
                Err(CommitError::Refused(why)) => {
                    if !is_refused {
                        error!(%node, %why, "failed to write to disk; serving from memory and retrying");
                    }
                    progress.send_modify(|progress| progress.on_failed(why));
                }
                Err(lost @ (CommitError::Lost(_) | CommitError::Unsynced)) => {
                    error!(%node, "{lost}");
                    progress.send_modify(|progress| progress.write_error = None);
                    if caller.call_agent(|agent, now| agent.engine_mut(now).forget_saved()).await.is_err() {
                        break;
                    }
                    commit_requested.notify_one();
                }
            }
            report_fault(&progress, &mut reported_fault, &caller).await;
        }
        let mut closing = pin!(async {
            // These tasks fail only if the runtime is shutting down.
            if let Some(rewriting) = rewriting {
                let _ = rewriting.await;
            }
            if let Some(saver) = saver
                && let Ok(Some(result)) = scheduling.spawn_blocking(move || saver.save()).await
            {
                history_rewrites.send_replace(result);
            }
            // Closing the file can block too.
            let _ = scheduling.spawn_blocking(move || drop(disk)).await;
        });
        if timeout(STALLED_AFTER, &mut closing).await.is_err() {
            progress.send_modify(|progress| progress.is_stalled = true);
            closing.await;
        }
    }
}

fn log_stall(node: &NodeId, is_stalled: bool) {
    if is_stalled {
        let seconds = STALLED_AFTER.as_secs();
        error!(%node, "the disk has stalled: a commit has taken more than {seconds} s; serving from memory");
    } else {
        info!(%node, "the disk responds again");
    }
}

/// Passes the disk's fault to the agent, unless it equals `reported`.
async fn report_fault(
    progress: &watch::Sender<CommitProgress>,
    reported: &mut Option<String>,
    caller: &StoreCaller,
) {
    let fault = progress.borrow().fault();
    if fault != *reported {
        reported.clone_from(&fault);
        // A stopped node needs no incident.
        let _ = caller.call_agent(move |agent, now| agent.set_disk_fault(fault.as_deref(), now)).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Node, NodeHandle};
    use futures_util::FutureExt;
    use futures_util::future::join_all;
    use rumormill_agent::keys::write::{ChangeError, Condition, ValidatedChange};
    use rumormill_agent::request::{ConfirmedWrite, WriteKey};
    use std::collections::BTreeSet;
    use tempfile::TempDir;

    /// Starts a node that never commits because of the interval, and returns it with its data directory.
    async fn start(pending_changes_max: usize, is_durable: bool) -> (NodeHandle, TempDir) {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let mut builder = Node::test_builder().data_dir(directory.path()).durable(is_durable);
        builder.commit_schedule =
            CommitSchedule { commit_interval: Duration::from_secs(24 * 3_600), pending_changes_max };
        (builder.start().await.expect("start"), directory)
    }

    #[tokio::test]
    async fn purge_is_on_disk_when_it_returns() {
        let (node, directory) = start(CHANGES_MAX, false).await;
        let contains = |file: &str, text: &str| {
            let bytes = std::fs::read(directory.path().join(file)).expect("read the file");
            String::from_utf8_lossy(&bytes).contains(text)
        };
        // The first commit is a checkpoint.
        node.flush().await.expect("flush");
        node.set("password", "hunter2").await.expect("set");
        node.flush().await.expect("flush");
        node.delete("password").await.expect("delete");
        node.flush().await.expect("flush");
        assert!(contains("state.wal", "hunter2"));
        node.purge_history("password").await.expect("purge");
        assert!(contains("state.redb", "rumormill:purged:"));
        assert!(!contains("state.wal", "hunter2"));
        assert!(!contains("history.log", "hunter2"));
        node.shutdown().await;
    }

    #[tokio::test]
    async fn durable_write_needs_only_the_commit_that_follows_it() {
        let (node, _directory) = start(CHANGES_MAX, false).await;
        let disk = node.disk().expect("a data directory");
        let change = ValidatedChange::Increment(1);
        let write = WriteKey { key: "k".to_owned(), change, condition: Condition::Always };
        let mut durable = pin!(node.request(ConfirmedWrite { write, is_durable: Some(true), acks: None }));
        // The request queues its write, and is not polled again until the commit for another client has taken it.
        assert!(durable.as_mut().now_or_never().is_none());
        assert!(node.get("k").await.expect("get").is_some());
        assert_eq!(disk.view().commits, 0);
        node.flush().await.expect("flush");
        node.set("later", 1).await.expect("set");
        durable.await.expect("a durable write");
        assert_eq!(disk.view().commits, 1);
        disk.flush_batch(disk.next_batch()).await.expect("flush");
        assert_eq!(disk.view().commits, 2);
        node.shutdown().await;
    }

    async fn unsaved_count(node: &NodeHandle) -> usize {
        node.call_agent(|agent, _| agent.engine().state().unsaved()).await.expect("the node runs")
    }

    #[tokio::test]
    async fn writes_are_saved_by_default_and_share_commits() {
        let (node, _directory) = start(CHANGES_MAX, true).await;
        let disk = node.disk().expect("a data directory");
        node.set("k", 1).await.expect("set");
        assert_eq!(disk.view().commits, 1);
        node.set("k", 2).await.expect("set");
        node.rollback("k", Default::default()).await.expect("roll back");
        assert_eq!(unsaved_count(&node).await, 0);

        let before = disk.view().commits;
        let shared = node.shared::<BTreeSet<u32>>("numbers");
        let increments = join_all((0..100).map(|_| node.increment("count", 1)));
        assert!(increments.await.iter().all(Result::is_ok));
        assert!(disk.view().commits - before <= 10, "{} commits", disk.view().commits - before);
        shared.update(|numbers| numbers.insert(1)).await.expect("update");
        assert_eq!(unsaved_count(&node).await, 0);
        node.shutdown().await;
    }

    #[tokio::test]
    async fn failing_disk_rejects_a_write_before_applying_it_but_accepts_a_delete() {
        let (node, _directory) = start(CHANGES_MAX, true).await;
        node.increment("count", 1).await.expect("increment");
        node.call_agent(|agent, now| agent.set_disk_fault(Some("full"), now)).await.expect("the node runs");
        let rejected = node.increment("count", 1).await;
        assert!(matches!(rejected, Err(ChangeError::DiskFailing { .. })), "{rejected:?}");
        assert_eq!(node.get("count").await, Ok(Some(1.into())));

        let write = WriteKey {
            key: "k".to_owned(),
            change: ValidatedChange::Increment(1),
            condition: Condition::Always,
        };
        node.request(ConfirmedWrite { write, is_durable: Some(false), acks: None })
            .await
            .expect("an opt-out");
        assert_eq!(node.delete("count").await, Ok(true));
        node.shutdown().await;
    }

    #[test]
    fn durable_write_can_be_awaited_outside_a_runtime() {
        let runtime = tokio::runtime::Runtime::new().expect("a runtime");
        let (node, _directory) = runtime.block_on(start(CHANGES_MAX, true));
        let mut write = pin!(node.set("k", 1));
        let result = loop {
            match write.as_mut().now_or_never() {
                Some(result) => break result,
                None => std::thread::yield_now(),
            }
        };
        result.expect("set");
        runtime.block_on(node.shutdown());
    }

    #[test]
    fn commit_without_changes_needs_no_thread() {
        let mut runtime = tokio::runtime::Builder::new_current_thread();
        runtime.enable_all().max_blocking_threads(1);
        runtime.build().expect("a runtime").block_on(async {
            let directory = tempfile::tempdir().expect("a temporary directory");
            // The history would save a checkpoint each second.
            let builder = Node::test_builder().data_dir(directory.path()).history_bytes_max(0);
            let node = builder.start().await.expect("start");
            node.set("k", 1).await.expect("set");
            node.flush().await.expect("flush");

            let (release, released) = std::sync::mpsc::channel::<()>();
            tokio::task::spawn_blocking(move || released.recv());
            let disk = node.disk().expect("a data directory");
            let flushed = timeout(Duration::from_secs(30), disk.flush_batch(disk.next_batch())).await;
            flushed.expect("the commit does not wait for the only thread").expect("flush");
            drop(release);
            node.shutdown().await;
        });
    }

    #[tokio::test]
    async fn change_is_committed_a_whole_interval_later() {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let builder = Node::test_builder().data_dir(directory.path()).durable(false);
        let node = builder.start().await.expect("start");
        let disk = node.disk().expect("a data directory");
        // A loaded machine can run a commit that was due before the change, so only one of the attempts must be late enough.
        let mut longest_delay = Duration::ZERO;
        for number in 0..20 {
            node.flush().await.expect("flush");
            sleep(COMMIT_INTERVAL * 3 / 2).await;
            let commits = disk.view().commits;
            let changed_at = std::time::Instant::now();
            node.set("k", number).await.expect("set");
            while disk.view().commits == commits {
                sleep(Duration::from_millis(1)).await;
            }
            longest_delay = longest_delay.max(changed_at.elapsed());
            if longest_delay >= COMMIT_INTERVAL {
                break;
            }
        }
        assert!(longest_delay >= COMMIT_INTERVAL, "{longest_delay:?}");
        node.shutdown().await;
    }

    #[tokio::test]
    async fn burst_of_changes_triggers_a_commit() {
        let (node, _directory) = start(10, false).await;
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
    }
}
