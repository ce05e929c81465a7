//! Runs the commands of `watch` and `render` one at a time and to completion.
//!
//! The runner also handles termination signals, so that a graceful shutdown cannot happen between running a
//! command and recording its result.

use super::command_lock::CommandLock;
use super::locked_file::LockedFile;
use super::process::{ExitCause, FinishedProgram, Program, ProgramRole};
use crate::os::signals::StopSignals;
use anyhow::{Context, bail};
use rumormill_rollout::consumer::{RETRY_DELAY_MAX, RETRY_DELAY_MIN};
use std::path::PathBuf;
use std::time::Duration;
use tokio::time::{Instant, sleep_until};
use tracing::warn;

const BACKOFF_MIN: Duration = Duration::from_micros(RETRY_DELAY_MIN.as_micros());
const BACKOFF_MAX: Duration = Duration::from_micros(RETRY_DELAY_MAX.as_micros());

/// Decides when more urgent work overrides the runner's rules.
pub(crate) trait Supervisor {
    /// Returns `true` if the error of a failed command must contain the end of its output.
    fn needs_output(&self) -> bool;

    /// Returns `true` if the command must run even if its lock cannot be created.
    fn allows_running_unlocked(&self) -> bool;

    /// Completes when the runner must stop waiting for an earlier command.
    async fn lock_overdue(&self);

    /// Completes when the runner must kill the command.
    async fn command_overdue(&self);

    /// Handles a termination signal that arrives while a command runs.
    fn on_stop_signal(&self);
}

pub(crate) struct CommandRunner {
    stop_signals: StopSignals,
    is_stopping: bool,
    has_killed_command: bool,
    time_limit: Option<Duration>,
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
        warn!("{failure:#}; stopping without a retry");
        Ok(())
    }

    /// Lets commands run again after a termination signal, so that the process can undo its changes before it exits.
    pub(crate) fn begin_cleanup(&mut self) {
        self.is_stopping = false;
    }

    /// Runs `program` with `input` on its stdin. Returns an error unless it exits with status 0. `time_limit` applies in
    /// addition to the runner's own limit.
    pub(crate) async fn run(
        &mut self,
        program: Program,
        input: &str,
        time_limit: Option<Duration>,
        supervisor: &impl Supervisor,
    ) -> anyhow::Result<()> {
        let lock = tokio::select! {
            biased;
            () = supervisor.command_overdue() => bail!("'{}' was cancelled", program.name),
            lock = self.acquire_command_lock(supervisor) => lock?,
        };
        let name = program.name.clone();
        let forced_stop = async {
            self.stop_signals.next().await;
            supervisor.on_stop_signal();
            if !std::mem::replace(&mut self.is_stopping, true) {
                warn!("waiting for '{name}' to exit before stopping; send a second signal to kill it");
                self.stop_signals.next().await;
            }
        };
        let kill = async {
            tokio::select! {
                () = forced_stop => self.has_killed_command = true,
                () = supervisor.command_overdue() => {}
            }
        };
        let on_start = &|process_id| {
            if let Some(lock) = &lock {
                lock.record_command(process_id);
            }
        };
        let role = ProgramRole::Action { input, keeps_output: supervisor.needs_output(), on_start };
        let time_limit = time_limit.into_iter().chain(self.time_limit).min();
        let finished = program.run(role, time_limit, kill).await;
        // After a kill, the next command waits for any surviving process.
        if let Some(lock) = lock
            && matches!(finished, Ok(FinishedProgram { exit_cause: ExitCause::Exited(_), .. }) | Err(_))
        {
            lock.release();
        }
        let FinishedProgram { exit_cause, output } = finished?;
        let failure = match exit_cause {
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

    async fn acquire_command_lock(
        &mut self,
        supervisor: &impl Supervisor,
    ) -> anyhow::Result<Option<CommandLock>> {
        let Some(path) = self.lock_path.clone() else { return Ok(None) };
        let acquire = CommandLock::acquire(&path, supervisor.lock_overdue());
        match self.unless_stopped(acquire).await.context("interrupted by a signal")? {
            Ok(lock) => Ok(Some(lock)),
            Err(error) if supervisor.allows_running_unlocked() => {
                warn!("{error:#}; running the command without the lock");
                Ok(None)
            }
            Err(error) => Err(error),
        }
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
