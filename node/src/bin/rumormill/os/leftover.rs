//! Kills a command that has outlived the process that started it. It could otherwise undo the work of the next command.

use rustix::process::{Pid, Signal, getpgid, kill_process, kill_process_group};
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// Polling interval while waiting for the command to exit.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Kills the command that is recorded in `lock`, with its process group if it has its own.
/// SIGKILL follows SIGTERM after at most `grace`.
pub(crate) async fn kill_leftover_command(lock: &Path, grace: Duration) {
    let Some(command) = running_command(lock) else { return };
    let send = if getpgid(Some(command)) == Ok(command) { kill_process_group } else { kill_process };
    let _ = send(command, Signal::TERM);
    let kill_at = Instant::now() + grace;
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
