//! A limit on each user's requests across the cluster.

use crate::handle::NodeHandle;
use crate::runtime::rate_limits::{RATE_LIMITS_MAX, SharedTable};
use ring::digest::{SHA256, digest};
use rumormill_agent::tasks::rate_limit::{RateDecision, UserHash};
use rumormill_api::stopped::Stopped;
use rumormill_core::NodeId;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

/// Shortest window. In a shorter one, the replication delay would dominate the error.
const WINDOW_MIN: Duration = Duration::from_secs(1);

const WINDOW_MAX: Duration = Duration::from_secs(31 * 24 * 3_600);

/// A limit on the requests that each user can make in one window, on all nodes together.
///
/// Windows are fixed, and aligned to the wall clock: a window of a minute starts at each full minute. A user can therefore make
/// the full number of requests at the end of one window, and again at the start of the next.
///
/// # Accuracy
///
/// | Situation | Requests that one user can make in a window |
/// |---|---|
/// | One node | Exactly the limit, also with concurrent requests |
/// | Several nodes | The limit, plus those that other nodes admit during the replication delay: about 40 ms plus the network's latency. A burst at all nodes within that time gets the limit from each node. |
/// | A partition | The rest of the limit on each side. The counts add up after it heals. |
/// | A restart | The node reads its earlier counts from its disk or its peers. A crash loses those that it had not yet saved or sent. If it finds neither a disk nor a peer, it loses them all. |
/// | Clocks that differ | Nodes share counts only while they are in the same window. |
///
/// The delay grows if one node admits more than about 3,000 users per second, by up to a second with the default capacity.
///
/// # Memory
///
/// A node accepts no further user once a limit has [`rate_limit_users_max`](crate::NodeBuilder::rate_limit_users_max) in the
/// current window. Those get [`RateDecision::TooManyUsers`] until the next window, and the others are unaffected. Each side of a
/// partition can accept that many. Denied requests write nothing.
///
/// Counts are stored under reserved keys with a TTL, which the history and backups omit. They take about 20 bytes for each user
/// and each node that has admitted it. So that ordinary writes still succeed, they do not grow the store beyond 70 % of its limits.
/// Above that, a node logs a warning, and limits further users alone.
#[derive(Clone)]
pub struct RateLimit {
    table: Arc<SharedTable>,
    limit: u32,
}

/// An error from [`NodeHandle::rate_limit`].
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum RateLimitError {
    /// The name is invalid.
    #[error("the name of a rate limit must have 1 to 64 ASCII letters, digits, '-', '_' or '.'")]
    Name,
    /// The window is too short or too long.
    #[error("the window of a rate limit must be between 1 second and 31 days")]
    Window,
    /// The node has the maximum number of limits.
    #[error(
        "a node can have at most {RATE_LIMITS_MAX} rate limits; pass the user to `check`, not in the name"
    )]
    TooMany,
    /// The node has stopped.
    #[error(transparent)]
    Stopped(#[from] Stopped),
}

impl NodeHandle {
    /// Waits until the node is [synced](Self::synced), and returns a limit of `limit` requests for each user in each `window`.
    ///
    /// All limits with the same name and window share their counts, on this node and on others.
    ///
    /// ```
    /// use std::time::Duration;
    ///
    /// # async fn run() -> Result<(), Box<dyn std::error::Error>> {
    /// # let node = rumormill_node::Node::builder().listen("127.0.0.1:0").start().await?;
    /// let logins = node.rate_limit("logins", 5, Duration::from_secs(60)).await?;
    /// assert!(logins.check("user-17").is_allowed());
    /// # Ok(())
    /// # }
    /// # tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(run())?;
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    ///
    /// # Errors
    /// See [`RateLimitError`].
    pub async fn rate_limit(
        &self,
        name: &str,
        limit: u32,
        window: Duration,
    ) -> Result<RateLimit, RateLimitError> {
        // The name is part of a key, like that of a node.
        NodeId::new(name).map_err(|_| RateLimitError::Name)?;
        if !(WINDOW_MIN..=WINDOW_MAX).contains(&window) {
            return Err(RateLimitError::Window);
        }
        let window = rumormill_core::Duration::from_millis(window.as_millis() as u64);
        self.wait_for_data().await?;
        let name = name.to_owned();
        let node = self.0.clone();
        let opened = self.call_driver(move |driver| {
            node.rate_limits.open(name, window, node.rate_limit_users_max, node.caller.clone(), driver)
        });
        let table = opened.await?.ok_or(RateLimitError::TooMany)?;
        Ok(RateLimit { table, limit })
    }
}

impl RateLimit {
    /// Decides on one request of `user`, and counts it if it is allowed.
    ///
    /// This reads only local memory. After the node has left or stopped, the limit applies to this process alone.
    pub fn check(&self, user: impl AsRef<[u8]>) -> RateDecision {
        self.table.check(hash_user(user.as_ref()), self.limit)
    }

    /// Returns a limit with the same counts and another maximum, for example from the configuration or from the user's plan.
    /// This is as cheap as a clone.
    #[must_use]
    pub fn with_limit(&self, limit: u32) -> Self {
        Self { table: self.table.clone(), limit }
    }
}

impl fmt::Debug for RateLimit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RateLimit").field("limit", &self.limit).finish_non_exhaustive()
    }
}

/// Nodes of all versions must agree, so this function must never change. It is cryptographic, because a user could otherwise
/// choose a name that shares the count of another.
fn hash_user(user: &[u8]) -> UserHash {
    let hash = digest(&SHA256, user);
    let first_bytes = hash.as_ref().first_chunk().expect("the hash has 32 bytes");
    UserHash(u64::from_le_bytes(*first_bytes))
}
