//! All code of the binary that differs between operating systems.

pub(crate) mod browser;
pub(crate) mod command_line;
pub(crate) mod file_limit;
pub(crate) mod files;
#[cfg(target_os = "linux")]
mod init;
#[cfg(target_os = "linux")]
mod leftover;
pub(crate) mod limited_process;
pub(crate) mod mounts;
pub(crate) mod process_group;
pub(crate) mod signals;
pub(crate) mod state_directory;
pub(crate) mod systemd;
pub(crate) mod working_directories;

#[cfg(target_os = "linux")]
pub(crate) use {init::supervise_if_pid_1, leftover::kill_leftover_command};

/// Returns `None`, because only a Linux container runs this binary as its first process.
#[cfg(not(target_os = "linux"))]
pub(crate) fn supervise_if_pid_1() -> Option<std::process::ExitCode> {
    None
}

/// Does nothing. Without `/proc`, the command cannot be distinguished from a process that has reused its ID.
#[cfg(not(target_os = "linux"))]
pub(crate) async fn kill_leftover_command(_lock: &std::path::Path, _grace: std::time::Duration) {}
