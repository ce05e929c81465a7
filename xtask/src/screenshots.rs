//! `cargo xtask screenshots`, which runs `tests/e2e/tests/screenshots`.

use crate::{
    bundle::{self, Build},
    e2e_program, process, programs,
    project::Project,
    tools::Need,
};
use anyhow::Result;

pub(crate) fn run(project: &Project) -> Result<()> {
    let tools = bundle::build(project, Build::Release, &[Need::Browser, Need::Screenshots])?;
    programs::build_binary(project)?;
    let programs = programs::build_e2e(project)?;
    let mut command = e2e_program::command(project, &tools, &programs.screenshots);
    command.env("E2E_FONTS", "fonts-manual.conf");
    // A second browser would lower the frame rate of the animation.
    process::run(command.env("RUST_TEST_THREADS", "1"))
}
