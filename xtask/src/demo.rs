//! Builds the binary and the dashboard, and runs `rumormill demo`.

use crate::{bundle, page, process, project::Project};
use anyhow::Result;
use std::{path::PathBuf, process::Command};

/// The environment variable that sets the directory from which the node serves the dashboard.
pub(crate) const PAGE: &str = "RUMORMILL_PAGE";

const PROFILE: &str = "demo";

/// Compiles the binary without the simulator, and executes `rumormill demo`. It serves the embedded dashboard unless
/// `dist/` is up to date.
pub(crate) fn run(project: &Project, arguments: &[String]) -> Result<()> {
    let mut build = project.cargo();
    build.args(["build", "--locked", "--profile", PROFILE, "--package", "rumormill-node"]);
    process::run(build.args(["--no-default-features", "--features", "cli,dashboard"]))?;
    let mut command = Command::new(program(project, PROFILE));
    command.arg("demo");
    if bundle::is_up_to_date(project) {
        command.env(PAGE, project.dist());
    } else if let Err(why) = page::check(project) {
        eprintln!("  {why:#}; run `cargo xtask bundle` to build the current one");
    }
    let has = |flag: &str| arguments.iter().any(|argument| argument.split('=').next() == Some(flag));
    if !has("--nodes") {
        command.args(["--nodes", "5"]);
    }
    if !["--scenario", "--manual", "--room"].into_iter().any(has) {
        // The shop always has five nodes in one process.
        let scenario = if has("--nodes") || has("--processes") { "sample" } else { "shop" };
        command.args(["--scenario", scenario]);
    }
    process::exec(command.args(arguments))
}

/// Compiles the `rumormill` binary with the dev profile.
pub(crate) fn compile_node(project: &Project) -> Result<()> {
    process::run(project.cargo().args(["build", "--locked", "--bin", "rumormill"]))
}

/// Returns the path of the debug build of `rumormill`.
pub(crate) fn node_program(project: &Project) -> PathBuf {
    program(project, "debug")
}

fn program(project: &Project, directory: &str) -> PathBuf {
    project.target().join(directory).join(format!("rumormill{}", std::env::consts::EXE_SUFFIX))
}
