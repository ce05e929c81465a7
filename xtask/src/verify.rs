//! `cargo xtask verify`, which runs every check that a change must pass; `check`, which runs the quick ones; and `fix`.
//!
//! `verify` does not modify the working tree. It runs a plain `cargo test`, the second tier of tests, and the end-to-end
//! tests, which reuse the binary of `cargo test`. Checks that need a release build or run for a long time have their own commands.

use crate::{
    args::Group,
    changes,
    checks::{Checks, FORMAT, LINTS},
    dependencies, embedded, groups, process, programs,
    project::Project,
    standalone,
    tools::{self, Need, targets},
};
use anyhow::{Context, Result, ensure};
use std::process::Command;

const WORKSPACE: &str = "--workspace";

/// Runs every check and prints its duration. Fails if any check failed.
pub(crate) fn run(project: &Project) -> Result<()> {
    let before = git_status(project)?;
    let checks = Checks::default();
    // The fast checks run first, so that formatting errors are reported immediately.
    checks.run(FORMAT, || check_format(project));
    checks.run("dependencies", || dependencies::check(&project.metadata()?));
    checks.run("lock files", || check_lock_files(project));
    checks.run("cargo-deny", || check_third_party_crates(project));
    checks.run("self-contained", || standalone::check(project));
    checks.run("packages", || check_packages(project));
    targets::ensure(&Need::ALL)?;
    groups::run_with(project, &Group::USUAL, &checks, || {
        checks.run(LINTS, || check_lints(project, &[WORKSPACE]));
        checks.run("docs", || check_docs(project));
        checks.run("builds without std", || check_no_std(project));
        checks.run("embedded library", || embedded::check(project));
    });
    checks.run("working tree", || {
        ensure!(git_status(project)? == before, "the checks modified the working tree; see `git status`");
        Ok(())
    });
    checks.finish()
}

/// Checks the formatting, and runs Clippy and the first tier of tests for the packages that differ from the commit `since`.
pub(crate) fn run_for_changes(project: &Project, since: &str) -> Result<()> {
    let packages = changes::affected_packages(project, since)?;
    eprintln!("checking {}", packages.join(", "));
    let options: Vec<String> = packages.iter().map(|name| format!("--package={name}")).collect();
    let selection: Vec<&str> = options.iter().map(String::as_str).chain([programs::FEATURES]).collect();

    let checks = Checks::default();
    checks.run(FORMAT, || check_format(project));
    checks.run(LINTS, || check_lints(project, &selection));
    let mut command = programs::plain_command(project);
    command.args(["--locked", "--no-fail-fast"]).args(&selection);
    checks.run("cargo test", || groups::run_tests(&checks, command, groups::configured_threads(), |_| ()));
    checks.finish()
}

/// Formats the code and applies Clippy's suggestions.
pub(crate) fn fix(project: &Project) -> Result<()> {
    clippy(project, &[WORKSPACE], &["--fix", "--allow-dirty", "--allow-staged"], &[])?;
    process::run(project.cargo().args(["fmt", "--all"]))
}

/// Checks the lock files of the separate workspaces, which `verify` does not build.
fn check_lock_files(project: &Project) -> Result<()> {
    for directory in ["tests/chitchat", "xtask/platforms/firmware"] {
        let mut command = project.cargo();
        command.current_dir(project.root().join(directory));
        process::run(command.args(["update", "--quiet", "--workspace", "--locked"]))?;
    }
    Ok(())
}

/// Applies `deny.toml`. Only the workflows check for advisories, because that needs a database from GitHub.
fn check_third_party_crates(project: &Project) -> Result<()> {
    let mut command = Command::new(tools::cargo_deny(project)?);
    command.args(["--locked", "--workspace", "check", "bans", "licenses", "sources"]);
    process::run(command.current_dir(project.root()))
}

/// Checks that the packages can be published. Other checks compile them, so this one does not.
fn check_packages(project: &Project) -> Result<()> {
    let mut command = project.cargo();
    command.args(["publish", "--workspace", "--dry-run", "--no-verify", "--allow-dirty", "--locked"]);
    process::run(&mut command)
}

/// Type-checks `core` for a target that has no `std`.
fn check_no_std(project: &Project) -> Result<()> {
    let mut command = project.cargo();
    command.args(["check", "--quiet", "--locked", "--package", "rumormill-core", "--target", targets::BARE]);
    process::run(&mut command)
}

fn check_format(project: &Project) -> Result<()> {
    process::run(project.cargo().args(["fmt", "--all", "--check"]))
}

fn check_lints(project: &Project, selection: &[&str]) -> Result<()> {
    clippy(project, selection, &["--quiet", "--locked"], &["--deny", "warnings"])
}

/// Runs Clippy on all code of the selected packages. The dashboard and its tests are compiled for the host.
fn clippy(project: &Project, selection: &[&str], options: &[&str], lints: &[&str]) -> Result<()> {
    let mut target_lists = vec![&["--all-targets"][..]];
    // `--all-targets` omits the tests of `e2e`, because their manifest sets `test = false`.
    if selection.contains(&WORKSPACE) || selection.contains(&programs::E2E) {
        target_lists.push(&programs::E2E_TARGETS);
    }
    for targets in target_lists {
        let mut command = project.cargo();
        command.arg("clippy").args(selection).args(options).args(targets).arg("--").args(lints);
        process::run(&mut command)?;
    }
    Ok(())
}

fn check_docs(project: &Project) -> Result<()> {
    let mut command = project.cargo();
    command.args(["doc", "--quiet", "--locked", "--workspace", "--no-deps"]);
    process::run(command.env("RUSTDOCFLAGS", "--deny warnings"))
}

/// Returns the output of `git status`, which is used to detect changes to the working tree.
fn git_status(project: &Project) -> Result<Vec<u8>> {
    let output = Command::new("git")
        .args(["status", "--porcelain"])
        .current_dir(project.root())
        .output()
        .context("cannot run git")?;
    Ok(output.stdout)
}
