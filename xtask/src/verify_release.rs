//! `cargo xtask verify-release`, which runs every check that a release must pass.

use crate::{checks::Checks, page, process, project::Project};
use anyhow::{Context, Result};
use std::thread;

/// The commands whose tests have a larger size for the nightly run.
const AT_NIGHTLY_SIZE: [&str; 3] = ["verify", "test hundred", "test wasm-core"];

const OTHERS: [&str; 3] = ["released", "interop", "platforms"];

/// Runs the commands. A failed command does not prevent the others from running.
pub(crate) fn run(project: &Project) -> Result<()> {
    page::check(project).context("run `cargo xtask renew-page` and commit the result before releasing")?;
    let checks = Checks::default();
    thread::scope(|scope| {
        // The swarm has a low priority, and uses the time in which the other tests wait for timers.
        scope.spawn(|| run_command(project, &checks, "test swarm"));
        for name in AT_NIGHTLY_SIZE.into_iter().chain(OTHERS) {
            run_command(project, &checks, name);
        }
    });
    checks.finish()
}

fn run_command(project: &Project, checks: &Checks, name: &str) {
    let mut command = project.cargo();
    command.arg("xtask").args(name.split(' '));
    if AT_NIGHTLY_SIZE.contains(&name) {
        command.env("RUMORMILL_NIGHTLY", "1");
    }
    checks.run(name, || process::run(&mut command));
}
