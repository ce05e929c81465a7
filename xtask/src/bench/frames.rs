//! Runs the browser test that times the frames of the stage, on a release build of the dashboard.

use super::results::{self, Table};
use crate::{
    bundle::{self, Build},
    e2e_program, process, programs,
    project::Project,
    tools::Need,
};
use anyhow::{Context, Result};

/// The start of the line in which the test prints its table.
const TABLE_PREFIX: &str = "frame times: ";

pub(super) fn run(project: &Project) -> Result<Table> {
    let tools = bundle::build(project, Build::Release, &[Need::Browser])?;
    programs::build_binary(project)?;
    let programs = programs::build_e2e(project)?;
    let mut command = e2e_program::command(project, &tools, &programs.browser);
    command.args(["live::frames::", "--nocapture"]);
    let output = String::from_utf8(process::run_and_capture(&mut command)?)?;
    let line = output.lines().find_map(|line| line.split_once(TABLE_PREFIX));
    let (_, table) = line.context("the test has printed no table")?;
    results::parse_table(&serde_json::from_str(table)?)
}
