//! Checks the libraries as an application sees them.
//!
//! The build of the tests enables every feature, which could hide a missing one. Each package is therefore type-checked alone.

use crate::{
    process,
    project::{self, Project},
};
use anyhow::Result;

/// The package with the documentation's examples.
const DEPENDENT: &str = "--package=rumormill-dependent";

pub(crate) fn check(project: &Project) -> Result<()> {
    for selection in [
        &["--package=rumormill-node", "--lib", "--no-default-features"][..],
        &["--package=rumormill-replica", "--lib", "--no-default-features"],
        &[DEPENDENT, "--tests"],
    ] {
        process::run(project.cargo().args(["check", "--quiet", "--locked"]).args(selection))?;
    }
    if project::is_nightly() {
        let mut command = project.cargo();
        command.args(["test", "--quiet", "--locked", "--profile=dev", DEPENDENT]);
        process::run(command.args(["--features=preserve_order", "--test=data_model"]))?;
    }
    Ok(())
}
