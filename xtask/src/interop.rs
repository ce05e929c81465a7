//! `cargo xtask interop`, which tests the Consul-compatible API with Consul, Traefik, Prometheus and the client
//! libraries. The tests are in `tests/e2e/tests/consul`, and run in a network namespace that has only loopback. It also runs
//! the deployment recipe for Traefik, which creates its own namespaces.

use crate::{
    checks::Checks,
    e2e_program, groups,
    isolation::{self, isolated},
    programs,
    project::Project,
    tools::{self, Need},
};
use anyhow::Result;

/// The prefix of the tests that measure time. They run alone, after the others.
const TIMING: &str = "timing::";

/// Number of concurrent tests. Most of their time is spent waiting for the clients' own timers.
const THREADS: usize = 4;

pub(crate) fn run(project: &Project) -> Result<()> {
    isolation::check()?;
    let tools = tools::ensure(project, &[Need::Clients, Need::Interop, Need::System])?;
    programs::build_binary(project)?;
    let programs = programs::build_e2e(project)?;
    let checks = Checks::default();
    for (name, threads, filter) in [("clients", THREADS, &["--skip", TIMING][..]), ("timing", 1, &[TIMING])] {
        let mut command = e2e_program::command(project, &tools, &programs.consul);
        command.args(filter);
        checks.run(name, || groups::run_tests(&checks, isolated(&command), threads, |_| ()));
    }
    let mut command = e2e_program::command(project, &tools, &programs.system);
    command.arg("traefik").env("RUMORMILL_INTEROP", "1");
    checks.run("deployment to Traefik", || groups::run_tests(&checks, command, 1, |_| ()));
    checks.finish()
}
