//! `cargo xtask demo`. The package `xtask-launcher` runs [`build`], serves the dashboard in the meantime, and then runs [`run`].

use crate::{
    bundle::{self, Build},
    page, process, programs,
    project::Project,
};
use anyhow::Result;
use std::{
    fs::File,
    io::{IsTerminal, stderr},
    process::Command,
};

/// The environment variable that sets the directory from which the node serves the dashboard.
const PAGE: &str = "RUMORMILL_PAGE";

/// The number of nodes in the default demo. They fill a binary tree of four levels.
const NODE_COUNT: &str = "15";

/// The width of the progress bar if that of the terminal is unknown.
const DEFAULT_COLUMNS: u16 = 80;

/// Builds the binary without optimisation.
pub(crate) fn build(project: &Project) -> Result<()> {
    process::end_with_parent();
    // The cluster in the browser must run smoothly in the meantime.
    process::lower_priority(10);
    let mut command = programs::unoptimized_binary_command(project);
    // A line for each package would scroll the link to the first page out of view. However, `--quiet` would also hide that cargo
    // waits for another build.
    if stderr().is_terminal() && !is_other_build_running(project) {
        // With `--quiet`, cargo shows a progress bar only if it has a fixed width.
        let width = process::terminal_columns().unwrap_or(DEFAULT_COLUMNS);
        command.args(["--quiet", "--config=term.progress.when='always'"]);
        command.arg(format!("--config=term.progress.width={width}"));
    }
    process::exec(&mut command)
}

fn is_other_build_running(project: &Project) -> bool {
    let lock = File::open(project.target().join("debug").join(".cargo-lock"));
    lock.is_ok_and(|lock| lock.try_lock().is_err())
}

/// Executes `rumormill demo`. It serves the embedded dashboard unless `dist/` is up to date.
pub(crate) fn run(project: &Project, arguments: &[String]) -> Result<()> {
    let mut command = Command::new(programs::binary_path(project));
    command.arg("demo");
    if bundle::is_up_to_date(project, Build::Release) {
        command.env(PAGE, project.dist());
    } else if let Err(why) = page::check(project) {
        eprintln!("  {why:#}; run `cargo xtask bundle` to build the current one");
    }
    let has = |flag: &str| arguments.iter().any(|argument| argument.split('=').next() == Some(flag));
    // The scenarios and the other modes keep their own number of nodes.
    if !["--nodes", "--scenario", "--manual", "--room", "--processes"].into_iter().any(has) {
        command.args(["--nodes", NODE_COUNT]);
    }
    process::exec(command.args(arguments))
}
