//! The file `.NAME.running`, which keeps commands from overlapping, even across restarts of this process.
//!
//! A command and all of its descendants inherit the lock. A daemon can therefore hold it indefinitely, and the only way
//! to release it is to remove the file. The file contains the process ID of the command.

use super::locked_file::try_lock;
use super::process::KILL_GRACE;
use crate::os;
use anyhow::Context;
use std::fs::{self, File};
use std::io::Write;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::time::sleep;
use tracing::warn;

/// Polling interval while waiting for an earlier command.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// A lock that the next child process inherits. Dropping it leaves the file, so that the next command waits for survivors.
pub(super) struct CommandLock {
    path: PathBuf,
    file: File,
}

impl CommandLock {
    /// Waits for the lock. When `overdue` completes, kills the earlier command and replaces the file instead.
    pub(super) async fn acquire(path: &Path, overdue: impl Future<Output = ()>) -> anyhow::Result<Self> {
        tokio::select! {
            biased;
            lock = Self::wait_for(path) => return lock,
            () = overdue => {}
        }
        warn!(lock = %path.display(), "no longer waiting for the processes of an earlier command");
        os::kill_leftover_command(path, KILL_GRACE).await;
        let _ = fs::remove_file(path);
        Self::try_acquire(path)?.with_context(|| format!("failed to replace {}", path.display()))
    }

    /// Lets a later process identify the command. On a full disk, that process cannot kill it.
    pub(super) fn record_command(&self, process_id: u32) {
        let _ = self.file.set_len(0);
        let _ = write!(&self.file, "{process_id}");
    }

    /// Lets the next command run, even if this one has left a daemon.
    pub(super) fn release(self) {
        let _ = fs::remove_file(&self.path);
    }

    async fn wait_for(path: &Path) -> anyhow::Result<Self> {
        let mut has_warned = false;
        loop {
            if let Some(lock) = Self::try_acquire(path)? {
                return Ok(lock);
            }
            sleep(POLL_INTERVAL).await;
            if !std::mem::replace(&mut has_warned, true) {
                warn!(
                    "waiting for a command started before the restart or the last timeout; remove {} to continue now",
                    path.display()
                );
            }
        }
    }

    fn try_acquire(path: &Path) -> anyhow::Result<Option<Self>> {
        let locked = try_lock(path).with_context(|| format!("failed to lock {}", path.display()))?;
        let Some(file) = locked else { return Ok(None) };
        os::files::share_lock_with_children(&file)?;
        Ok(Some(Self { path: path.to_owned(), file }))
    }
}
