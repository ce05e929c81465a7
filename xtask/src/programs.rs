//! The two builds of the tests: that of a plain `cargo test`, and one in which the engine and the simulator are optimised.
//!
//! The selected packages determine the features of shared dependencies. All commands of one build therefore select the same
//! packages, or they would recompile those dependencies.

use crate::{process, project::Project};
use anyhow::{Context, Result, ensure};
use serde_json::Value;
use std::{
    env::consts::EXE_SUFFIX,
    path::{Path, PathBuf},
    process::Command,
};

/// The arguments that select the test programs of `e2e`.
pub(crate) const E2E_TARGETS: [&str; 5] =
    ["--test=e2e", "--test=system", "--test=consul", "--test=smoke", "--test=screenshots"];

/// The packages whose second tier reuses the build of `cargo test`, because another build would take longer than it saves.
const UNOPTIMIZED_PACKAGES: [&str; 5] =
    ["rumormill-agent", "rumormill-api", "rumormill-node", "rumormill-page", "rumormill-replica"];

/// A compiled test program. It is started directly, because cargo would wait for the build lock.
pub(crate) struct TestProgram {
    path: PathBuf,
    package: Package,
    name: String,
}

#[derive(Clone)]
struct Package {
    id: String,
    name: String,
    directory: PathBuf,
    /// Whether a plain `cargo test` runs the package's first tier.
    is_default_member: bool,
}

impl TestProgram {
    /// Returns a command that runs the program in its package's directory, as cargo does.
    pub(crate) fn command(&self) -> Command {
        let mut command = Command::new(&self.path);
        command.current_dir(&self.package.directory);
        command
    }

    /// Returns a command that runs those tests of the program that a plain `cargo test` omits.
    pub(crate) fn remaining_tests(&self) -> Command {
        let mut command = self.command();
        command.arg(if self.package.is_default_member { "--ignored" } else { "--include-ignored" });
        command
    }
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
fn optimized_command(project: &Project) -> Command {
    let mut command = project.cargo();
    command.args(["test", "--locked", "--profile=optimized", "--workspace"]);
    for package in UNOPTIMIZED_PACKAGES {
        command.args(["--exclude", package]);
    }
    command
}

/// Builds everything for `cargo test`, and returns the test programs of the [`UNOPTIMIZED_PACKAGES`].
pub(crate) fn build_unoptimized(project: &Project) -> Result<Vec<TestProgram>> {
    let mut programs = build_programs(project, &mut plain_command(project))?;
    programs.retain(|program| UNOPTIMIZED_PACKAGES.contains(&program.package.name.as_str()));
    Ok(programs)
}

/// Builds and returns the test programs of all other packages, except the [`E2ePrograms`].
pub(crate) fn build_optimized(project: &Project) -> Result<Vec<TestProgram>> {
    // This omits the documentation tests and the examples without tests, which `cargo test` covers.
    build_programs(project, optimized_command(project).arg("--tests"))
}

/// Returns the command that builds the same `rumormill` binary as `cargo test`, by selecting a small test that needs it.
pub(crate) fn binary_command(project: &Project) -> Command {
    let mut command = plain_command(project);
    command.args(["--no-run", "--test=hundred"]);
    command
}

/// Builds the binary at [`binary_path`].
pub(crate) fn build_binary(project: &Project) -> Result<()> {
    process::run(&mut binary_command(project))
}

/// Returns the path of the unoptimised `rumormill` binary.
pub(crate) fn binary_path(project: &Project) -> PathBuf {
    project.target().join("debug").join(format!("rumormill{EXE_SUFFIX}"))
}

/// Fails if the demo needs anything that [`build_unoptimized`] has not built. `cargo test` then cannot reuse the demo's build.
pub(crate) fn check_shared_binary(project: &Project) -> Result<()> {
    let mut compiled = Vec::new();
    for message in build_messages(&mut binary_command(project))? {
        if message["fresh"] == false {
            compiled.push(message["target"]["name"].to_string());
        }
    }
    ensure!(
        compiled.is_empty(),
        "the demo and `cargo test` compile these separately: {}",
        compiled.join(", ")
    );
    Ok(())
}

/// Builds the end-to-end tests, which also need [`build_binary`].
pub(crate) fn build_e2e(project: &Project) -> Result<E2ePrograms> {
    let programs = build_programs(project, optimized_command(project).args(E2E_TARGETS))?;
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

fn build_programs(project: &Project, cargo_test: &mut Command) -> Result<Vec<TestProgram>> {
    let packages = parse_packages(&project.metadata()?).context("cargo metadata has an unexpected format")?;
    let mut programs = Vec::new();
    for message in build_messages(cargo_test.arg("--no-run"))? {
        if message["profile"]["test"] == true {
            let program = parse_artifact(&message, &packages);
            programs.push(program.with_context(|| format!("unexpected message from cargo: {message}"))?);
        }
    }
    // Cargo reports the programs in the order in which their builds end.
    programs.sort_by(|a, b| a.path.cmp(&b.path));
    Ok(programs)
}

/// Runs a build, and returns cargo's messages about it.
fn build_messages(cargo: &mut Command) -> Result<Vec<Value>> {
    let output = process::run_and_capture(cargo.arg("--message-format=json-render-diagnostics"))?;
    let messages = serde_json::Deserializer::from_slice(&output).into_iter();
    messages.collect::<Result<_, _>>().context("cargo's messages are not JSON")
}

fn parse_packages(metadata: &Value) -> Option<Vec<Package>> {
    let default_members = metadata["workspace_default_members"].as_array()?;
    let mut packages = Vec::new();
    for package in metadata["packages"].as_array()? {
        let manifest = Path::new(package["manifest_path"].as_str()?);
        packages.push(Package {
            id: package["id"].as_str()?.to_owned(),
            name: package["name"].as_str()?.to_owned(),
            directory: manifest.parent()?.to_owned(),
            is_default_member: default_members.contains(&package["id"]),
        });
    }
    Some(packages)
}

fn parse_artifact(message: &Value, packages: &[Package]) -> Option<TestProgram> {
    let package = packages.iter().find(|package| message["package_id"] == package.id)?;
    Some(TestProgram {
        path: message["executable"].as_str()?.into(),
        package: package.clone(),
        name: message["target"]["name"].as_str()?.to_owned(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Documentation tests run only in a plain `cargo test`.
    #[test]
    fn packages_outside_cargo_test_have_no_documentation_tests() {
        let metadata = Project::find().unwrap().metadata().unwrap();
        let default_members = metadata["workspace_default_members"].as_array().unwrap();
        for package in metadata["packages"].as_array().unwrap() {
            let has_doctests =
                package["targets"].as_array().unwrap().iter().any(|target| target["doctest"] == true);
            assert!(!has_doctests || default_members.contains(&package["id"]), "{}", package["name"]);
        }
    }
}
