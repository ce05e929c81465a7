//! `cargo xtask smoke`, which runs the smoke test in `tests/e2e/tests/smoke`.

use crate::{
    bundle::{self, Build},
    checks::Checks,
    e2e_program, groups,
    isolation::{self, isolated},
    programs,
    project::Project,
    tools::Need,
};
use anyhow::Result;

pub(crate) fn run(project: &Project) -> Result<()> {
    isolation::check()?;
    let tools = bundle::build(project, Build::Release, &[Need::Smoke])?;
    programs::build_binary(project)?;
    let programs = programs::build_e2e(project)?;
    let mut command = e2e_program::command(project, &tools, &programs.smoke);
    if let Some(firefox) = &tools.firefox {
        command.env("E2E_FIREFOX", firefox);
    }
    let checks = Checks::default();
    checks.run("smoke", || groups::run_tests(&checks, isolated(&command), 1, |_| ()));
    checks.finish()
}
