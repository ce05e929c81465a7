//! `cargo xtask animation`, which runs `e2e/tests/animation.rs`.

use crate::{bundle, groups, process, project::Project, tools::Need};
use anyhow::Result;

pub(crate) fn run(project: &Project) -> Result<()> {
    let tools = bundle::build(project, &[Need::Bundle, Need::Browser])?;
    let programs = groups::build(project, &[])?;
    process::run(&mut groups::e2e_command(project, &tools, &programs.animation))
}
