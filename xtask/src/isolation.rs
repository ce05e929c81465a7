//! Runs commands in a network namespace that has only loopback, so that outside programs reach no other host.

use anyhow::{Result, ensure};
use std::process::Command;

/// The arguments of `unshare` that precede a command.
const ISOLATION: [&str; 6] =
    ["--map-root-user", "--net", "sh", "-c", "ip link set lo up && exec \"$@\"", "sh"];

/// Fails if this machine cannot create the namespace.
pub(crate) fn check() -> Result<()> {
    let can_isolate = isolated(&Command::new("true")).status().is_ok_and(|status| status.success());
    ensure!(
        can_isolate,
        "failed to create a network namespace; put `unshare` and `ip` on PATH, and allow unprivileged user namespaces"
    );
    Ok(())
}

/// Returns a command that runs `inner` in a new network namespace.
pub(crate) fn isolated(inner: &Command) -> Command {
    let mut command = Command::new("unshare");
    command.args(ISOLATION).arg(inner.get_program()).args(inner.get_args());
    for (name, value) in inner.get_envs() {
        match value {
            Some(value) => command.env(name, value),
            None => command.env_remove(name),
        };
    }
    if let Some(directory) = inner.get_current_dir() {
        command.current_dir(directory);
    }
    command
}
