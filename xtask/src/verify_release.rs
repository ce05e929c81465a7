//! `cargo xtask verify-release`, which runs every check that a release must pass.

use crate::{checks::Checks, page, process, project::Project};
use anyhow::{Context, Result};
use std::thread;

/// The commands whose tests have a larger size for the nightly run.
const AT_NIGHTLY_SIZE: [&str; 3] = ["verify", "test hundred", "test wasm-core"];

const BESIDE_SWARM: [&str; 4] = ["verify", "released", "test wasm-core", "platforms"];

/// The commands that measure time, and therefore need an idle machine.
const AFTER_SWARM: [&str; 2] = ["test hundred", "interop"];

/// Runs the commands. A failed command does not prevent the others from running.
pub(crate) fn run(project: &Project) -> Result<()> {
    page::check(project).context("run `cargo xtask renew-page` and commit the result before releasing")?;
    let checks = Checks::default();
    thread::scope(|scope| {
        // The swarm has a low priority, and uses the time in which the other tests wait for timers.
        scope.spawn(|| run_command(project, &checks, "test swarm"));
        for name in BESIDE_SWARM {
            run_command(project, &checks, name);
        }
    });
    for name in AFTER_SWARM {
        run_command(project, &checks, name);
    }
    checks.finish()
}

fn run_command(project: &Project, checks: &Checks, name: &str) {
    let mut command = project.cargo();
    command.arg("xtask").args(name.split(' '));
    // A range that was set to reproduce a failure must not shrink the swarm.
    command.env_remove("PRODUCT_SEEDS");
    if AT_NIGHTLY_SIZE.contains(&name) {
        command.env("RUMORMILL_NIGHTLY", "1");
    }
    checks.run(name, || process::run(&mut command));
}
