//! Waits for a node's readiness, and drains, flushes and stops the node.

use super::node_handle::{NodeHandle, POLL_INTERVAL};
use crate::runtime::disk::{CommitHandle, FlushError};
use crate::runtime::logic::StoreDriver;
use crate::runtime::status::status;
use rumormill_agent::keys::write::{is_active_member, to_engine_duration};
use rumormill_agent::request::{AcceptDataLoss, Drain, Leave};
use rumormill_api::StatusView;
use rumormill_api::stopped::Stopped;
use rumormill_replica::driver::ExitReason;
use std::time::Duration;
use tokio::sync::{oneshot, watch};
use tokio::time::{sleep, timeout};

/// Default time limit for a graceful leave. It is half of the 10 s that service managers commonly allow for
/// shutdown.
const LEAVE_MAX: Duration = Duration::from_secs(5);

/// Interval at which a caller checks whether a node has become ready without its data. Faster polling would let a thousand waiting
/// nodes starve the seed that they are waiting for.
const INCOMPLETE_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Makes [`NodeHandle::shutdown`] wait until it is dropped. A server drops its guard after it has closed its sockets.
#[derive(Debug)]
pub(crate) struct ShutdownGuard {
    _receiver: watch::Receiver<()>,
}

/// The result of a client's request to leave.
#[derive(Debug)]
pub(crate) enum LeaveOutcome {
    Left(Box<StatusView>),
    Stayed { unreplicated_keys: u64 },
}

impl NodeHandle {
    /// Waits until the node is ready: its first sync is complete, or has made no progress for the
    /// [timeout](crate::NodeBuilder::sync_timeout).
    ///
    /// # Errors
    /// Fails if the node has stopped.
    pub async fn ready(&self) -> Result<(), Stopped> {
        while self.call_agent(|agent, _| agent.check_ready()).await?.is_err() {
            if self.has_data() {
                sleep(POLL_INTERVAL).await;
            } else if let Ok(opened) = timeout(INCOMPLETE_POLL_INTERVAL, self.wait_for_data()).await {
                opened?;
            }
        }
        Ok(())
    }

    /// Waits until the node has been unready for long and receives no data, and returns the reason.
    #[doc(hidden)]
    pub async fn wait_for_stalled_start(&self) -> Result<&'static str, Stopped> {
        let began_at = self.call_agent(|_, now| now).await?;
        loop {
            sleep(Duration::from_secs(1)).await;
            let stall = self.call_agent(move |agent, now| agent.stalled_start(now.since(began_at))).await?;
            if let Some(reason) = stall {
                return Ok(reason);
            }
        }
    }

    /// Waits until the checks of this node's instances have their first results, or until the node has stopped.
    #[doc(hidden)]
    pub async fn wait_for_first_checks(&self) {
        while self.call_agent(|agent, _| agent.has_unchecked_instance()).await == Ok(true) {
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Waits until the node is [synced](crate::SyncState::Synced). Unlike [`NodeHandle::ready`], this does not return
    /// while data is missing, so use it between the steps of a rolling update.
    ///
    /// # Errors
    /// Fails if the node has stopped.
    pub async fn synced(&self) -> Result<(), Stopped> {
        self.wait_for_data().await
    }

    /// Marks the node as synced if it is [incomplete](crate::SyncState::Incomplete) or waits for a [seed](crate::NodeBuilder::require_seed),
    /// also across restarts. Returns `true` if it did. A node that is still receiving data first finishes that.
    /// A synced node instead gives up on the peers from before its restart that it has not found again.
    ///
    /// Use this only for the first node of a new cluster, or if every node that had the missing data is permanently lost.
    ///
    /// # Errors
    /// Fails if the node has stopped.
    pub async fn accept_data_loss(&self) -> Result<bool, Stopped> {
        loop {
            if self.request(AcceptDataLoss).await? {
                return Ok(true);
            }
            if let Ok(opened) = timeout(INCOMPLETE_POLL_INTERVAL, self.wait_for_data()).await {
                return opened.map(|()| false);
            }
        }
    }

    /// Makes `/readyz` fail from now on, so that load balancers stop sending requests before the node leaves.
    /// The node continues to serve requests.
    ///
    /// # Errors
    /// Fails if the node has stopped.
    pub async fn drain(&self) -> Result<(), Stopped> {
        self.request(Drain).await
    }

    /// Leaves the cluster gracefully, within five seconds.
    ///
    /// The node hands off its unreplicated writes to another member and announces that it is leaving. It then
    /// stops gossiping, but still serves reads until [`NodeHandle::shutdown`]. Returns immediately if the
    /// node has already left.
    ///
    /// # Errors
    /// Fails if the node has stopped.
    pub async fn leave(&self) -> Result<(), Stopped> {
        self.leave_within(LEAVE_MAX).await
    }

    /// Like [`NodeHandle::leave`], but with a custom time limit for handing off a large store.
    /// [`NodeHandle::unreplicated_keys`] reports the keys that were not handed off.
    ///
    /// # Errors
    /// Fails if the node has stopped.
    pub async fn leave_within(&self, limit: Duration) -> Result<(), Stopped> {
        self.begin_leave(Leave { limit: to_engine_duration(limit), is_forced: true, is_permanent: false })
            .await?;
        match self.exited().await {
            ExitReason::ShutDown | ExitReason::Failed => Err(Stopped),
            _ => Ok(()),
        }
    }

    /// Returns the number of keys whose latest write is not known to have been replicated. This applies to a
    /// node that is leaving or has left.
    ///
    /// # Errors
    /// Fails if the node has stopped.
    pub async fn unreplicated_keys(&self) -> Result<u64, Stopped> {
        self.call_driver(|driver| driver.engine().unreplicated_keys()).await
    }

    /// Waits until the node leaves the cluster, loses a name conflict, is shut down or fails, and returns the
    /// reason.
    pub async fn exited(&self) -> ExitReason {
        self.0.caller.exit_reason().await
    }

    /// Stops the node, closes its links and releases its ports.
    ///
    /// A node without a data directory first [leaves](NodeHandle::leave), and logs a warning if no peer has confirmed its writes. One
    /// with a directory saves them. Unless that node has left, its peers mark it as down and keep trying to reconnect.
    pub async fn shutdown(&self) {
        // A leaf has only copies of its hub's keys.
        if self.0.disk.is_none() && !self.is_leaf() {
            self.0.rate_limits.publish_all(&self.0.caller).await;
            self.0.caller.hand_off().await;
        }
        self.shutdown_now().await;
    }

    /// Like [`NodeHandle::shutdown`], but never waits for a peer. A node without a data directory loses the writes that it has not sent.
    pub async fn shutdown_now(&self) {
        self.0.rate_limits.publish_all(&self.0.caller).await;
        if let Some(disk) = &self.0.disk {
            disk.commit_before_shutdown().await;
        }
        self.0.caller.stop();
        self.0.caller.exited().await;
        self.0.shutdown_guards.closed().await;
        if let Some(disk) = &self.0.disk {
            disk.closed().await;
        }
    }

    /// Stops the node like [`NodeHandle::shutdown`], and reports whether its latest changes were saved. Always succeeds
    /// for a node without a data directory.
    ///
    /// # Errors
    /// Returns [`FlushError::Refused`] if the last write to disk failed, and [`FlushError::Stopped`] if the node stopped
    /// before it could write. The node is stopped in either case.
    pub async fn shutdown_checked(&self) -> Result<(), FlushError> {
        self.shutdown().await;
        self.0.disk.as_ref().map_or(Ok(()), CommitHandle::final_commit_result)
    }

    /// Waits until all writes that this node has made or received so far are on disk. Its own writes do that themselves, unless
    /// [`durable`](crate::NodeBuilder::durable) is `false`.
    ///
    /// # Errors
    /// Fails if the node has no data directory, or if the disk write fails or has not finished after 8 s. The writes
    /// remain in memory and are still replicated.
    pub async fn flush(&self) -> Result<(), FlushError> {
        self.disk()?.flush().await
    }

    /// Leaves permanently, and returns the final status even if the program shuts the node down as soon as it has left. Unless the leave
    /// is forced, the node stays if it would lose keys.
    pub(crate) async fn leave_and_report(&self, is_forced: bool) -> Result<LeaveOutcome, Stopped> {
        let (sender, receiver) = oneshot::channel();
        let report = Box::new(move |driver: &mut StoreDriver| {
            let mut status = status(driver);
            status.unreplicated_keys = Some(driver.engine().unreplicated_keys());
            // The caller may have been cancelled.
            let _ = sender.send(status);
        });
        self.call_driver(|driver| driver.calls_after_leave.push(report)).await?;
        self.begin_leave(Leave { limit: to_engine_duration(LEAVE_MAX), is_forced, is_permanent: true })
            .await?;
        tokio::select! {
            status = receiver => Ok(LeaveOutcome::Left(Box::new(status.map_err(|_| Stopped)?))),
            Ok(unreplicated_keys) = self.wait_until_staying() => Ok(LeaveOutcome::Stayed { unreplicated_keys }),
        }
    }

    async fn begin_leave(&self, leave: Leave) -> Result<(), Stopped> {
        self.0.rate_limits.publish_all(&self.0.caller).await;
        self.request(leave).await
    }

    /// Waits until a leaving node is an active member again, and returns the number of keys that it could not hand off.
    async fn wait_until_staying(&self) -> Result<u64, Stopped> {
        while !self.call_driver(|driver| is_active_member(driver.engine())).await? {
            sleep(POLL_INTERVAL).await;
        }
        self.unreplicated_keys().await
    }

    /// Resolves when a shutdown has been requested.
    pub(crate) async fn shutdown_requested(&self) {
        self.0.caller.stop_requested().await;
    }

    pub(crate) fn shutdown_guard(&self) -> ShutdownGuard {
        ShutdownGuard { _receiver: self.0.shutdown_guards.subscribe() }
    }

    /// Returns `true` if the gate is open.
    pub(crate) fn has_data(&self) -> bool {
        *self.0.has_data.borrow()
    }

    /// Waits for the gate without a time limit.
    pub(crate) async fn wait_for_data(&self) -> Result<(), Stopped> {
        let mut gate = self.0.has_data.clone();
        tokio::select! {
            biased;
            opened = gate.wait_for(|is_open| *is_open) => opened.map(drop).map_err(|_| Stopped),
            _ = self.exited() => Err(Stopped),
        }
    }
}
