//! Runs user commands for `watch` and `render`, without a shell, one at a time and to completion.
//!
//! The runner also handles termination signals, so that a graceful shutdown cannot happen between running a
//! command and recording its result.

use super::locked_file::{LockedFile, try_lock};
use super::signals::Terminations;
use anyhow::{Context, bail, ensure};
use std::ffi::OsStr;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;
use tokio::io::AsyncWriteExt;
use tokio::process::Command;
use tokio::time::{Instant, sleep, sleep_until};
use tracing::warn;

/// Delay after the first failure. It doubles with each further failure. The value is the same as in
/// consul-template.
const BACKOFF_MIN: Duration = Duration::from_millis(250);

/// Maximum retry delay, the same as in consul-template.
const BACKOFF_MAX: Duration = Duration::from_secs(60);

/// Polling interval while waiting for a command that a killed predecessor left running.
const LOCK_PAUSE: Duration = Duration::from_millis(50);

pub(crate) struct Runner {
    ends: Terminations,
    is_stopping: bool,
    /// A file that is locked while a command runs. The command inherits the lock, so the lock is held even if
    /// this process is killed.
    lock: Option<PathBuf>,
}

impl Runner {
    /// Creates a runner. Commands for the same `file` never run concurrently, even across restarts.
    pub(crate) fn new(file: Option<&LockedFile>) -> anyhow::Result<Self> {
        Ok(Self {
            ends: Terminations::new()?,
            is_stopping: false,
            lock: file.map(|file| file.helper("running")),
        })
    }

    /// Awaits `work`. Returns `None` if a termination signal arrives first or was received earlier.
    pub(crate) async fn unless_stopped<T>(&mut self, work: impl Future<Output = T>) -> Option<T> {
        if !self.is_stopping {
            tokio::select! {
                biased;
                _ = self.ends.next() => self.is_stopping = true,
                done = work => return Some(done),
            }
        }
        None
    }

    /// Runs `command` with `input` on its stdin. Returns an error unless it exits with status 0.
    pub(crate) async fn run(&mut self, command: Command, input: &str) -> anyhow::Result<()> {
        let Some(path) = self.lock.clone() else { return self.run_to_end(command, input).await };
        let _lock = self.unless_stopped(lock(&path)).await.context("interrupted by a signal")??;
        #[cfg(unix)]
        rustix::io::fcntl_setfd(&_lock, rustix::io::FdFlags::empty())?;
        let outcome = self.run_to_end(command, input).await;
        // A daemon started by the command would hold the inherited lock indefinitely. Remove the file so that
        // the next command locks a new one.
        let _ = fs::remove_file(path);
        outcome
    }

    async fn run_to_end(&mut self, mut command: Command, input: &str) -> anyhow::Result<()> {
        let program = command.as_std().get_program().display().to_string();
        let child = command.stdin(Stdio::piped()).kill_on_drop(true).spawn();
        let hint =
            if program.contains(' ') { " (no shell is used; pass each argument separately)" } else { "" };
        let mut child = child.with_context(|| format!("failed to start '{program}'{hint}"))?;
        let mut stdin = child.stdin.take().expect("stdin is piped");
        let feed = async move {
            // The command is not required to read its input.
            let _ = stdin.write_all(input.as_bytes()).await;
            drop(stdin);
            std::future::pending().await
        };
        tokio::pin!(feed);
        loop {
            tokio::select! {
                () = &mut feed => {}
                status = child.wait() => {
                    let status = status?;
                    ensure!(status.success(), "'{program}' failed ({status})");
                    return Ok(());
                }
                _ = self.ends.next() => {
                    if std::mem::replace(&mut self.is_stopping, true) {
                        bail!("'{program}' was killed");
                    }
                    warn!(target: "rumormill::runner", "waiting for '{program}' to exit before stopping; send a second signal to kill it");
                }
            }
        }
    }
}

/// Builds a command from a program name followed by its arguments. Panics if `words` is empty.
pub(crate) fn command(words: &[impl AsRef<OsStr>]) -> Command {
    let (program, arguments) = words.split_first().expect("empty commands are rejected during parsing");
    let mut command = Command::new(program);
    command.args(arguments);
    command
}

/// Returns the next retry delay, given the previous delay `last`.
pub(crate) fn backoff(last: Duration) -> Duration {
    (last * 2).clamp(BACKOFF_MIN, BACKOFF_MAX)
}

/// Sleeps until `at`, or forever if `at` is `None`.
pub(crate) async fn alarm(at: Option<Instant>) {
    match at {
        Some(at) => sleep_until(at).await,
        None => std::future::pending().await,
    }
}

async fn lock(path: &Path) -> anyhow::Result<File> {
    let mut has_warned = false;
    loop {
        if let Some(lock) = try_lock(path).with_context(|| format!("failed to lock {}", path.display()))? {
            return Ok(lock);
        }
        if !std::mem::replace(&mut has_warned, true) {
            warn!(
                target: "rumormill::runner",
                "waiting for a command started before the restart; remove {} to continue now",
                path.display()
            );
        }
        sleep(LOCK_PAUSE).await;
    }
}
