//! Builds the `testkit` program, which contains the benchmarks, the soak test and the version checks.

use crate::{process, project::Project};
use anyhow::Result;
use std::process::Command;

/// Builds the program without optimisation, and returns a command that runs it.
pub(crate) fn debug_build(project: &Project) -> Result<Command> {
    // With `--workspace` and any example, dependencies get the same features as in the builds of the releases, and are reused.
    process::run(project.cargo().args([
        "build",
        "--locked",
        "--workspace",
        "--bin",
        "testkit",
        "--example",
        "tcp",
    ]))?;
    Ok(Command::new(project.target().join("debug").join("testkit")))
}

/// Builds the program with optimisation, which a load generator needs, and returns a command that runs it.
pub(crate) fn release_build(project: &Project) -> Result<Command> {
    process::run(project.cargo().args(["build", "--locked", "--release", "--package", "rumormill-testkit"]))?;
    Ok(Command::new(project.target().join("release").join("testkit")))
}
