//! Runs the commands of `watch` and `render` one at a time and to completion.
//!
//! The runner also handles termination signals, so that a graceful shutdown cannot happen between running a
//! command and recording its result.

use super::locked_file::{LockedFile, try_lock};
use super::process::{ExitCause, FinishedProgram, Program, ProgramRole};
use super::signals::StopSignals;
use anyhow::{Context, bail};
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::pin::pin;
use std::time::Duration;
use tokio::time::{Instant, sleep, sleep_until};
use tracing::warn;

/// Delay after the first failure. It doubles with each further failure. The value is the same as in
/// consul-template.
const BACKOFF_MIN: Duration = Duration::from_millis(250);

/// Maximum retry delay, the same as in consul-template.
const BACKOFF_MAX: Duration = Duration::from_secs(60);

/// Polling interval while waiting for a command that a killed predecessor left running.
const LOCK_PAUSE: Duration = Duration::from_millis(50);

pub(crate) struct CommandRunner {
    stop_signals: StopSignals,
    is_stopping: bool,
    has_killed_command: bool,
    time_limit: Option<Duration>,
    /// A file that is locked while a command runs. The command inherits the lock, so the lock is held even if
    /// this process is killed.
    lock_path: Option<PathBuf>,
}

impl CommandRunner {
    /// Creates a runner. Commands for the same `file` never run concurrently, even across restarts.
    pub(crate) fn new(file: Option<&LockedFile>, timeout_ms: Option<u64>) -> anyhow::Result<Self> {
        Ok(Self {
            stop_signals: StopSignals::new()?,
            is_stopping: false,
            has_killed_command: false,
            time_limit: timeout_ms.map(Duration::from_millis),
            lock_path: file.map(|file| file.hidden_sibling("running")),
        })
    }

    /// Awaits `work`. Returns `None` if a termination signal arrives first or was received earlier.
    pub(crate) async fn unless_stopped<T>(&mut self, work: impl Future<Output = T>) -> Option<T> {
        if !self.is_stopping {
            tokio::select! {
                biased;
                () = self.stop_signals.next() => self.is_stopping = true,
                done = work => return Some(done),
            }
        }
        None
    }

    /// Returns `true` if a termination signal has been received, so that no further command will run.
    pub(crate) fn is_stopping(&self) -> bool {
        self.is_stopping
    }

    /// Returns the result of a process that stops after `failure`. Only a forced stop is an error.
    pub(crate) fn exit_result_after(&self, failure: anyhow::Error) -> anyhow::Result<()> {
        if self.has_killed_command {
            return Err(failure);
        }
        warn!(target: "rumormill::runner", "{failure:#}; stopping without a retry");
        Ok(())
    }

    /// Lets commands run again after a termination signal, so that the process can undo its changes before it exits.
    pub(crate) fn begin_cleanup(&mut self) {
        self.is_stopping = false;
    }

    /// Runs `program` with `input` on its stdin, and kills it if `cancel` completes. Returns an error unless it exits
    /// with status 0. With `keeps_output`, the error contains the end of its output.
    pub(crate) async fn run(
        &mut self,
        program: Program,
        input: &str,
        keeps_output: bool,
        cancel: impl Future<Output = ()>,
    ) -> anyhow::Result<()> {
        let mut cancel = pin!(cancel);
        let _lock = tokio::select! {
            lock = self.acquire_command_lock() => lock?,
            () = &mut cancel => bail!("'{}' was cancelled", program.name),
        };
        let name = program.name.clone();
        let forced_stop = async {
            self.stop_signals.next().await;
            if !std::mem::replace(&mut self.is_stopping, true) {
                warn!(target: "rumormill::runner", "waiting for '{name}' to exit before stopping; send a second signal to kill it");
                self.stop_signals.next().await;
            }
        };
        let kill = async {
            tokio::select! {
                () = forced_stop => self.has_killed_command = true,
                () = cancel => {}
            }
        };
        let finished = program.run(ProgramRole::Action { input, keeps_output }, self.time_limit, kill).await;
        // A daemon started by the command would hold the inherited lock indefinitely, so the next command locks
        // a new file. After a kill the file stays, and the next command waits for any surviving process.
        if let Some(path) = &self.lock_path
            && matches!(finished, Ok(FinishedProgram { exit_cause: ExitCause::Exited(_), .. }) | Err(_))
        {
            let _ = fs::remove_file(path);
        }
        let FinishedProgram { exit_cause: end, output } = finished?;
        let failure = match end {
            ExitCause::Exited(status) if status.success() => return Ok(()),
            ExitCause::Exited(status) => format!("'{name}' failed ({status})"),
            ExitCause::TimedOut(limit) => {
                format!("'{name}' did not finish within {} ms and was killed", limit.as_millis())
            }
            ExitCause::Cancelled => format!("'{name}' was killed"),
        };
        if output.trim().is_empty() {
            bail!(failure);
        }
        bail!("{failure}: {output}")
    }

    /// Waits for the lock, if there is one, and lets the next child process inherit it.
    async fn acquire_command_lock(&mut self) -> anyhow::Result<Option<File>> {
        let Some(path) = self.lock_path.clone() else { return Ok(None) };
        let file = self.unless_stopped(lock_file(&path)).await.context("interrupted by a signal")??;
        #[cfg(unix)]
        rustix::io::fcntl_setfd(&file, rustix::io::FdFlags::empty())?;
        Ok(Some(file))
    }
}

/// Returns the next retry delay, given the previous delay `last`.
pub(crate) fn next_retry_delay(last: Duration) -> Duration {
    (last * 2).clamp(BACKOFF_MIN, BACKOFF_MAX)
}

/// Sleeps until `at`, or forever if `at` is `None`.
pub(crate) async fn sleep_until_some(at: Option<Instant>) {
    match at {
        Some(at) => sleep_until(at).await,
        None => std::future::pending().await,
    }
}

async fn lock_file(path: &Path) -> anyhow::Result<File> {
    let mut has_warned = false;
    loop {
        if let Some(lock) = try_lock(path).with_context(|| format!("failed to lock {}", path.display()))? {
            return Ok(lock);
        }
        if !std::mem::replace(&mut has_warned, true) {
            warn!(
                target: "rumormill::runner",
                "waiting for a command started before the restart or the last timeout; remove {} to continue now",
                path.display()
            );
        }
        sleep(LOCK_PAUSE).await;
    }
}
