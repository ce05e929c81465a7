//! Builds and starts the soak test, which runs real nodes under injected faults. The test is in
//! `tests/testkit/src/bin/testkit/soak/`.

use crate::{process, project::Project, testkit};
use anyhow::{Context, Result};
use std::fs;

/// Runs the soak test with two release builds: the normal one, and one that imitates the protocol of a later
/// version.
pub(crate) fn run(project: &Project, arguments: &[String]) -> Result<()> {
    let package = ["--locked", "--package", "rumormill-node"];
    let build = |features: &[&str]| {
        let mut cargo = project.cargo();
        process::run(
            cargo.arg("build").args(package).args(["--release", "--bin", "rumormill"]).args(features),
        )
    };
    let program = project.target().join("release").join("rumormill");
    let next = program.with_file_name("rumormill-next");
    build(&["--features", "preview"])?;
    // Both builds write their binary to the same path. Move the binary with the `preview` feature away, so
    // that it is never mistaken for the normal one.
    fs::rename(&program, &next).with_context(|| format!("{}", next.display()))?;
    build(&[])?;
    let mut soak = testkit::debug_build(project)?;
    soak.arg("soak");
    soak.arg("--program").arg(program).arg("--next").arg(next);
    process::run(soak.args(arguments))
}
