//! The build of the tests, which all commands share.
//!
//! The selected packages determine the features of shared dependencies. Every selection therefore includes [`FEATURES`].

use crate::{process, project::Project};
use anyhow::{Context, Result};
use serde_json::Value;
use std::{
    env::consts::EXE_SUFFIX,
    path::{Path, PathBuf},
    process::Command,
};

/// Selects the package of the end-to-end tests.
pub(crate) const E2E: &str = "--package=rumormill-e2e";

/// The arguments that select the test programs of `e2e`.
pub(crate) const E2E_TARGETS: [&str; 5] =
    ["--test=e2e", "--test=system", "--test=consul", "--test=smoke", "--test=screenshots"];

/// Selects the package that enables the features of the whole workspace. It is one of the default members.
pub(crate) const FEATURES: &str = "--package=rumormill-features";

/// A compiled test program. It is started directly, because cargo would wait for the build lock.
pub(crate) struct TestProgram {
    path: PathBuf,
    pub(crate) package: Package,
    name: String,
}

/// A package of the workspace.
#[derive(Clone, Debug)]
pub(crate) struct Package {
    id: String,
    pub(crate) name: String,
    pub(crate) directory: PathBuf,
    /// Whether a plain `cargo test` runs the package's first tier.
    pub(crate) is_default_member: bool,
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

/// Returns the README's test command. It must have no options that a user's lacks.
pub(crate) fn plain_command(project: &Project) -> Command {
    let mut command = project.cargo();
    // `.ci/run` sets this for its other steps.
    command.env_remove("CI");
    command.arg("test");
    command
}

/// Builds everything for a plain `cargo test`, and returns its test programs.
pub(crate) fn build_default(project: &Project) -> Result<Vec<TestProgram>> {
    build_programs(project, &mut plain_command(project))
}

/// Builds and returns the test programs of the packages that a plain `cargo test` omits, except the [`E2ePrograms`].
pub(crate) fn build_others(project: &Project) -> Result<Vec<TestProgram>> {
    let mut command = plain_command(project);
    command.args(["--locked", "--tests", FEATURES]);
    for package in packages(project)?.iter().filter(|package| !package.is_default_member) {
        command.args(["--package", &package.name]);
    }
    build_programs(project, &mut command)
}

/// Builds the same binary as `cargo test` at [`binary_path`], by selecting a small test that needs it.
pub(crate) fn build_binary(project: &Project) -> Result<()> {
    process::run(plain_command(project).args(["--no-run", "--test=hundred"]))
}

/// Returns the command that builds a binary at [`binary_path`] in the shortest time, which is without optimisation.
pub(crate) fn unoptimized_binary_command(project: &Project) -> Command {
    let mut command = project.cargo();
    command.args(["build", "--bin=rumormill"]);
    command
}

/// Returns the path of the `rumormill` binary that was built last, other than in a release profile.
pub(crate) fn binary_path(project: &Project) -> PathBuf {
    project.target().join("debug").join(format!("rumormill{EXE_SUFFIX}"))
}

/// Builds the end-to-end tests, which also need [`build_binary`].
pub(crate) fn build_e2e(project: &Project) -> Result<E2ePrograms> {
    let mut command = plain_command(project);
    command.args(["--locked", E2E, FEATURES]).args(E2E_TARGETS);
    let programs = build_programs(project, &mut command)?;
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

/// Returns the packages of the workspace.
pub(crate) fn packages(project: &Project) -> Result<Vec<Package>> {
    parse_packages(&project.metadata()?).context("cargo metadata has an unexpected format")
}

fn build_programs(project: &Project, cargo_test: &mut Command) -> Result<Vec<TestProgram>> {
    let packages = packages(project)?;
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
    use std::collections::BTreeSet;

    /// Returns each package that a selection compiles for its tests, with its features.
    fn resolved_features(selection: &str) -> BTreeSet<String> {
        let mut command = Project::find().unwrap().cargo();
        command.args(["tree", "--locked", "--prefix=none", "--format={p} {f}", selection]);
        let output = String::from_utf8(process::run_and_capture(&mut command).unwrap()).unwrap();
        output.lines().map(|line| line.trim_end_matches("(*)").trim_end().to_owned()).collect()
    }

    #[test]
    fn features_package_enables_the_features_of_the_whole_workspace() {
        let workspace = resolved_features("--workspace");
        let selected = resolved_features(FEATURES);
        let lacking: Vec<_> = selected.difference(&workspace).collect();
        assert!(
            lacking.is_empty(),
            "these would be compiled twice; in tests/features/Cargo.toml, enable the features that \
             `cargo tree --workspace --format '{{p}} {{f}}'` shows: {lacking:#?}"
        );
    }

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
