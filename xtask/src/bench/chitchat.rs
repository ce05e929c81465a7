//! Checks, builds and runs the comparison with chitchat. It is a separate workspace, which `verify` omits.

use super::results::{self, Table};
use crate::{process, project::Project};
use anyhow::Result;
use std::process::Command;

pub(super) fn run(project: &Project, quick: bool) -> Result<Table> {
    process::run(cargo(project).args(["fmt", "--check"]))?;
    // The lock file also lists the dependencies of this repository's packages, so it must be free to follow them.
    process::run(cargo(project).args(["clippy", "--", "--deny", "warnings"]))?;
    let mut command = cargo(project);
    command.args(["run", "--release", "--"]);
    if quick {
        command.arg("--quick");
    }
    results::parse_table(&serde_json::from_slice(&process::run_and_capture(&mut command)?)?)
}

fn cargo(project: &Project) -> Command {
    let mut command = project.cargo();
    command.current_dir(project.root().join("tests/chitchat"));
    command.env("CARGO_TARGET_DIR", project.target().join("chitchat"));
    command
}
