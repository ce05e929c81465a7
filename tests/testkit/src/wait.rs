//! Polls for a condition with a timeout.

use anyhow::{Result, ensure};
use std::thread;
use std::time::{Duration, Instant};

/// Time limit for a condition. It allows for a busy machine.
const TIMEOUT: Duration = Duration::from_secs(60);

const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Polls until `condition` returns `true`. Fails if it returns an error, or after a minute.
pub fn wait_for(what: &str, condition: impl FnMut() -> Result<bool>) -> Result<()> {
    wait_at_most(TIMEOUT, what, condition)
}

pub(crate) fn wait_at_most(
    limit: Duration,
    what: &str,
    mut condition: impl FnMut() -> Result<bool>,
) -> Result<()> {
    let started = Instant::now();
    while !condition()? {
        ensure!(started.elapsed() < limit, "timed out waiting for {what}");
        thread::sleep(POLL_INTERVAL);
    }
    Ok(())
}
