//! The waits of library calls on a node that is still starting. The HTTP API has its own, shorter ones.

use super::node_handle::NodeHandle;
use rumormill_agent::request::WAIT_MAX;
use rumormill_api::stopped::Stopped;
use rumormill_core::Address;
use std::time::Duration;
use tokio::time::sleep_until;

/// How long after a node's start the calls that can fail wait for the first sync. It exceeds the 10 s for which a node with data
/// waits for a peer.
const STARTUP_WAIT: Duration = Duration::from_secs(15);

/// An error from [`NodeHandle::check_cluster_key`].
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ClusterKeyError {
    /// A seed does not share this node's cluster key, cluster name or certificate authority.
    #[error("failed to join {seed}: {reason}")]
    #[non_exhaustive]
    Rejected {
        /// The address of the seed.
        seed: Address,
        /// The cause, with a remedy.
        reason: String,
    },
    /// The node has stopped.
    #[error(transparent)]
    Stopped(#[from] Stopped),
}

impl NodeHandle {
    /// Fails if a seed has rejected this node's credentials or cluster name, and no peer has accepted them. Such a node would
    /// otherwise run as a cluster of its own.
    ///
    /// This waits until the node is [ready](Self::ready), for at most 15 s after its start. A seed that does not respond is no error,
    /// so the instances of a service can start in any order.
    ///
    /// # Errors
    /// Also fails if the node has stopped.
    pub async fn check_cluster_key(&self) -> Result<(), ClusterKeyError> {
        self.wait_for_first_sync(STARTUP_WAIT).await;
        match self.call_driver(|driver| driver.dial_errors.rejection().cloned()).await? {
            Some((seed, reason)) => Err(ClusterKeyError::Rejected { seed, reason }),
            None => Ok(()),
        }
    }

    /// Waits before a request that needs the stored data. The request itself then waits for the remaining time.
    pub(super) async fn wait_before_request(&self) {
        self.wait_for_first_sync(STARTUP_WAIT - WAIT_MAX).await;
    }

    async fn wait_for_first_sync(&self, uptime_max: Duration) {
        if self.has_data() {
            return;
        }
        // The timer is created on the driver's task, because the caller may run outside a tokio runtime.
        let deadline = self.0.started_at + uptime_max;
        let Ok(timer) = self.call_driver(move |_| sleep_until(deadline)).await else { return };
        // A node that has left still serves reads, and one that has stopped fails the caller's next step.
        tokio::select! {
            biased;
            _ = self.wait_for_data() => {}
            () = timer => {}
        }
    }
}
