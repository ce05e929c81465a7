//! `cargo xtask interop`, which tests the Consul-compatible API with Consul, Traefik, Prometheus and the client
//! libraries. The tests are in `e2e/tests/consul`, and run in a network namespace that has only loopback.

use crate::{
    checks::Checks,
    groups,
    project::Project,
    tools::{self, Need},
};
use anyhow::{Result, ensure};
use std::process::Command;

/// The prefix of the tests that measure time. They run alone, after the others.
const TIMING: &str = "timing::";

/// Number of concurrent tests. Most of their time is spent waiting for the clients' own timers.
const THREADS: &str = "4";

/// The arguments of `unshare` that precede a command.
const ISOLATION: [&str; 6] =
    ["--map-root-user", "--net", "sh", "-c", "ip link set lo up && exec \"$@\"", "sh"];

pub(crate) fn run(project: &Project) -> Result<()> {
    let can_isolate = isolated(&Command::new("true")).status().is_ok_and(|status| status.success());
    ensure!(
        can_isolate,
        "failed to create a network namespace; put `unshare` and `ip` on PATH, and allow unprivileged user namespaces"
    );
    let tools = tools::ensure(project, &[Need::Clients, Need::Interop])?;
    let programs = groups::build(project, &[])?;
    let checks = Checks::default();
    for (name, threads, filter) in [("clients", THREADS, &["--skip", TIMING][..]), ("timing", "1", &[TIMING])]
    {
        let mut command = groups::e2e_command(project, &tools, &programs.consul, threads);
        command.args(filter);
        checks.run(name, || groups::run_tests(&checks, isolated(&command), || ()));
    }
    checks.close()
}

/// Returns a command that runs `inner` in a new network namespace.
fn isolated(inner: &Command) -> Command {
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
