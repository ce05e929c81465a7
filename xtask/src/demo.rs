//! Builds the binary and the dashboard, and runs `rumormill demo`.

use crate::{
    bundle, page, process,
    progress::Progress,
    project::Project,
    tools::{self, Need, Tools},
};
use anyhow::Result;
use std::{path::PathBuf, process::Command};

/// The environment variable that sets the directory from which the node serves the dashboard.
pub(crate) const PAGE: &str = "RUMORMILL_PAGE";

/// Compiles the binary and executes `rumormill demo`. It serves the embedded dashboard unless `dist/` is up
/// to date.
pub(crate) fn run(project: &Project, arguments: &[String]) -> Result<()> {
    let progress = Progress::new();
    if !node_program(project).exists() {
        progress.print("The first run compiles the binary, which takes about 3 minutes on two cores.");
    }
    compile_node(project, &progress)?;
    let mut command = Command::new(node_program(project));
    command.arg("demo");
    if bundle::is_up_to_date(project) {
        command.env(PAGE, project.dist());
    } else if let Err(why) = page::check(project) {
        progress.print(&format!("  {why:#}; run `cargo xtask bundle` to build the current one"));
    }
    let has = |flag: &str| arguments.iter().any(|argument| argument.split('=').next() == Some(flag));
    if !has("--nodes") {
        command.args(["--nodes", "5"]);
    }
    if !["--scenario", "--manual", "--room"].into_iter().any(has) {
        command.args(["--scenario", "sample"]);
    }
    process::exec(command.args(arguments))
}

/// Builds only the dashboard.
pub(crate) fn bundle(project: &Project) -> Result<()> {
    build_page(project, &[Need::Bundle]).map(drop)
}

/// Installs the tools for `needs` and concurrently builds the dashboard.
pub(crate) fn build_page(project: &Project, needs: &[Need]) -> Result<Tools> {
    let tools = tools::ensure_while(project, needs, |progress| bundle::precompile(project, progress))?;
    bundle::ensure(project, &tools)?;
    Ok(tools)
}

/// Compiles the `rumormill` binary with the dev profile. Selecting the whole workspace lets the tests reuse
/// most of the dependencies.
pub(crate) fn compile_node(project: &Project, progress: &Progress) -> Result<()> {
    let about = "compiling the rumormill binary";
    progress.run("node", about, |step| {
        let mut command = project.cargo();
        command.args(["build", "--locked", "--workspace", "--bin", "rumormill"]);
        process::run_cargo_quietly(step, &mut command)
    })
}

/// Returns the path of the debug build of `rumormill`.
pub(crate) fn node_program(project: &Project) -> PathBuf {
    project.target().join("debug").join(format!("rumormill{}", std::env::consts::EXE_SUFFIX))
}
