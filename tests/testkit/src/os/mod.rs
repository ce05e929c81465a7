//! Process control that differs between operating systems.

#[cfg(unix)]
mod unix;

#[cfg(unix)]
pub use unix::{Group, kill, signal, terminate};

/// The environment variable that names the user's configuration directory.
pub const CONFIG_HOME: &str = if cfg!(windows) { "APPDATA" } else { "XDG_CONFIG_HOME" };

/// The environment variable that names the user's state directory.
pub(crate) const STATE_HOME: &str = if cfg!(windows) { "LOCALAPPDATA" } else { "XDG_STATE_HOME" };

/// Kills the process with this ID.
#[cfg(windows)]
pub fn kill(process: u32) {
    let mut command = std::process::Command::new("taskkill");
    let output = command.args(["/F", "/PID", &process.to_string()]).output().expect("Windows has taskkill");
    assert!(output.status.success(), "{output:?}");
}
