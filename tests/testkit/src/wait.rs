//! Polls for a condition with a timeout.

use anyhow::{Result, ensure};
use std::thread;
use std::time::{Duration, Instant};

/// Time limit for a condition. It allows for a busy machine.
const TIMEOUT: Duration = Duration::from_secs(60);

const PAUSE_MIN: Duration = Duration::from_millis(20);
const PAUSE_MAX: Duration = Duration::from_millis(400);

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
    loop {
        let polled_at = Instant::now();
        if condition()? {
            return Ok(());
        }
        ensure!(started.elapsed() < limit, "timed out waiting for {what}");
        // Many conditions start a process. If they ran back to back, they would starve the nodes that they wait for.
        let pause = polled_at.elapsed() * 4;
        thread::sleep(pause.clamp(PAUSE_MIN, PAUSE_MAX));
    }
}
