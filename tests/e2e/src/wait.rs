//! Polls for a condition with a timeout.

use std::time::Duration;
use tokio::time::{Instant, sleep};

/// The polling interval.
pub(crate) const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Calls `condition` until it returns a value, and returns that value.
///
/// # Panics
/// Panics with a message that includes `what` when `limit` has elapsed.
pub async fn until<T>(what: &str, limit: Duration, mut condition: impl AsyncFnMut() -> Option<T>) -> T {
    let deadline = Instant::now() + limit;
    loop {
        if let Some(value) = condition().await {
            return value;
        }
        assert!(Instant::now() < deadline, "timed out after {limit:?} waiting for: {what}");
        sleep(POLL_INTERVAL).await;
    }
}
