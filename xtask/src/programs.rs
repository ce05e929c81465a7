//! The two builds of the tests: that of a plain `cargo test`, and one in which the engine and the simulator are optimised.
//!
//! The selected packages determine the features of shared dependencies. All commands of one build therefore select the same
//! packages, or they would recompile those dependencies.

use crate::{process, project::Project};
use anyhow::{Context, Result, ensure};
use serde_json::Value;
use std::{
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

/// The arguments that select the test programs of `e2e`.
pub(crate) const E2E_TARGETS: [&str; 5] =
    ["--test=e2e", "--test=system", "--test=consul", "--test=smoke", "--test=screenshots"];

/// The packages whose second tier reuses the build of `cargo test`, because another build would take longer than it saves.
const UNOPTIMIZED_PACKAGES: [&str; 4] =
    ["rumormill-agent", "rumormill-api", "rumormill-node", "rumormill-page"];

/// A compiled test program. It is started directly, because cargo would wait for the build lock.
pub(crate) struct TestProgram {
    pub(crate) path: PathBuf,
    pub(crate) package_directory: PathBuf,
    package_id: String,
    name: String,
}

/// The test programs of the `e2e` package.
pub(crate) struct E2ePrograms {
    pub(crate) consul: PathBuf,
    pub(crate) smoke: PathBuf,
    pub(crate) screenshots: PathBuf,
    pub(crate) system: PathBuf,
    pub(crate) browser: PathBuf,
}

/// Returns the README's test command. It must have no options or settings that a user's lacks.
pub(crate) fn plain_command(project: &Project) -> Command {
    let mut command = project.cargo();
    // `.ci/run` sets these for its other steps.
    command.env_remove("CARGO_INCREMENTAL").env_remove("CI");
    command.arg("test");
    command
}

/// Returns the command that tests all packages except the [`UNOPTIMIZED_PACKAGES`].
pub(crate) fn optimized_command(project: &Project) -> Command {
    let mut command = project.cargo();
    command.args(["test", "--locked", "--no-fail-fast", "--profile=optimized", "--workspace"]);
    for package in UNOPTIMIZED_PACKAGES {
        command.args(["--exclude", package]);
    }
    command
}

/// Builds everything for `cargo test`, and returns the test programs of the [`UNOPTIMIZED_PACKAGES`].
pub(crate) fn build_unoptimized(project: &Project) -> Result<Vec<TestProgram>> {
    let metadata = project.metadata()?;
    let mut package_ids = Vec::new();
    for package in metadata["packages"].as_array().context("cargo metadata has no packages")? {
        if UNOPTIMIZED_PACKAGES.iter().any(|name| package["name"] == *name) {
            package_ids.extend(package["id"].as_str());
        }
    }
    let mut programs = build_programs(&mut plain_command(project))?;
    programs.retain(|program| package_ids.contains(&program.package_id.as_str()));
    Ok(programs)
}

/// Builds the same `rumormill` binary as `cargo test`, by selecting a small test that needs it.
pub(crate) fn build_binary(project: &Project) -> Result<()> {
    process::run(plain_command(project).args(["--no-run", "--test=hundred"]))
}

/// Builds the end-to-end tests, which also need [`build_binary`].
pub(crate) fn build_e2e(project: &Project) -> Result<E2ePrograms> {
    let programs = build_programs(optimized_command(project).args(E2E_TARGETS))?;
    let path_of = |name: &str| {
        let program = programs.iter().find(|program| program.name == name);
        let program = program.with_context(|| format!("cargo did not build the test program {name}"))?;
        anyhow::Ok(program.path.clone())
    };
    Ok(E2ePrograms {
        consul: path_of("consul")?,
        smoke: path_of("smoke")?,
        screenshots: path_of("screenshots")?,
        system: path_of("system")?,
        browser: path_of("e2e")?,
    })
}

fn build_programs(cargo_test: &mut Command) -> Result<Vec<TestProgram>> {
    cargo_test.args(["--no-run", "--message-format=json-render-diagnostics"]);
    let output = cargo_test.stderr(Stdio::inherit()).output()?;
    ensure!(output.status.success(), "failed to build the tests");
    let mut programs = Vec::new();
    for message in serde_json::Deserializer::from_slice(&output.stdout).into_iter::<Value>() {
        let message = message?;
        if message["profile"]["test"] == true {
            programs.push(
                parse_artifact(&message)
                    .with_context(|| format!("unexpected message from cargo: {message}"))?,
            );
        }
    }
    Ok(programs)
}

fn parse_artifact(message: &Value) -> Option<TestProgram> {
    let manifest = Path::new(message["manifest_path"].as_str()?);
    Some(TestProgram {
        path: message["executable"].as_str()?.into(),
        package_directory: manifest.parent()?.to_owned(),
        package_id: message["package_id"].as_str()?.to_owned(),
        name: message["target"]["name"].as_str()?.to_owned(),
    })
}
