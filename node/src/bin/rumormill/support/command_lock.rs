//! The file `.NAME.running`, which keeps commands from overlapping, even across restarts of this process.
//!
//! A command and all of its descendants inherit the lock. A daemon can therefore hold it indefinitely, and the only way
//! to release it is to remove the file. The file contains the process ID of the command.

use super::locked_file::try_lock;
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
        warn!(target: "rumormill::runner", lock = %path.display(), "no longer waiting for the processes of an earlier command");
        #[cfg(target_os = "linux")]
        leftover::kill(path).await;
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
                    target: "rumormill::runner",
                    "waiting for a command started before the restart or the last timeout; remove {} to continue now",
                    path.display()
                );
            }
        }
    }

    fn try_acquire(path: &Path) -> anyhow::Result<Option<Self>> {
        let locked = try_lock(path).with_context(|| format!("failed to lock {}", path.display()))?;
        let Some(file) = locked else { return Ok(None) };
        #[cfg(unix)]
        rustix::io::fcntl_setfd(&file, rustix::io::FdFlags::empty())?;
        Ok(Some(Self { path: path.to_owned(), file }))
    }
}

/// A command that has outlived the process that started it. It could otherwise undo the work of the next command.
#[cfg(target_os = "linux")]
mod leftover {
    use super::{POLL_INTERVAL, Path, fs, sleep};
    use crate::support::process::KILL_GRACE;
    use rustix::process::{Pid, Signal, getpgid, kill_process, kill_process_group};
    use std::os::unix::fs::MetadataExt;
    use tokio::time::Instant;

    /// Kills the command that is recorded in `lock`, with its process group if it has its own.
    pub(super) async fn kill(lock: &Path) {
        let Some(command) = running_command(lock) else { return };
        let send = if getpgid(Some(command)) == Ok(command) { kill_process_group } else { kill_process };
        let _ = send(command, Signal::TERM);
        let kill_at = Instant::now() + KILL_GRACE;
        while running_command(lock).is_some() && Instant::now() < kill_at {
            sleep(POLL_INTERVAL).await;
        }
        let _ = send(command, Signal::KILL);
    }

    /// Returns the recorded process only if it has the lock open, because its ID may have been reused.
    fn running_command(lock: &Path) -> Option<Pid> {
        let process_id: i32 = fs::read_to_string(lock).ok()?.parse().ok()?;
        let lock = fs::symlink_metadata(lock).ok()?;
        let descriptors = fs::read_dir(format!("/proc/{process_id}/fd")).ok()?;
        let mut open_files = descriptors.flatten().filter_map(|entry| fs::metadata(entry.path()).ok());
        let has_lock = open_files.any(|file| file.dev() == lock.dev() && file.ino() == lock.ino());
        if has_lock { Pid::from_raw(process_id) } else { None }
    }
}
