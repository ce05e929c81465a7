//! `cargo xtask verify`, which runs every check that a change must pass, and `cargo xtask fix`.
//!
//! `verify` does not modify the working tree. It compiles all packages with one profile, and the browser
//! tests and `demo` reuse the resulting binary. Checks that need a separate build or run for a long time have
//! their own commands.

use crate::{
    args::Group,
    bundle, demo, dependencies,
    groups::{self, Tally},
    process,
    progress::{Progress, duration},
    project::Project,
    standalone,
    tools::{self, Need, targets},
};
use anyhow::{Context, Result, bail, ensure};
use std::{
    process::Command,
    thread,
    time::{Duration, Instant},
};

/// Names of the checks whose failures `cargo xtask fix` can correct.
const FORMAT: &str = "format";
const LINTS: &str = "lints";

/// The name, duration and result of each check, in the order in which they ran.
#[derive(Default)]
pub(crate) struct Checks(Vec<(String, Duration, Result<()>)>);

/// Runs every check and prints its duration. Fails if any check failed.
pub(crate) fn run(project: &Project) -> Result<()> {
    let mut tally = Tally::default();
    let result = check(project, &mut tally);
    tally.close(result)
}

fn check(project: &Project, tally: &mut Tally) -> Result<()> {
    let before = status(project)?;
    let mut checks = Checks::default();
    // The fast checks run first, so that formatting errors are reported immediately.
    checks.run(FORMAT, || process::open(project.cargo().args(["fmt", "--all", "--check"])));
    checks.run("dependencies", || dependencies::check(&project.metadata()?));
    checks.run("self-contained", || standalone::check(project));
    checks.run("packages", || packages(project));
    targets::ensure(&Progress::new(), &Need::ALL)?;
    // Installed first, so that the native tests need not wait for the other tools.
    tools::ensure(project, &[Need::Recipes])?;
    thread::scope(|scope| {
        // WebAssembly builds use separate directories, so they do not block the native build.
        let page = scope.spawn(|| demo::build_page(project, &Need::ALL));
        checks.run("builds without std", || bare(project));
        checks.run(LINTS, || lints(project));
        checks.run("docs", || docs(project));
        checks.run("tests", || groups::run_beside(project, &Group::USUAL, tally, || tools::joined(page)));
    });
    checks.run("dashboard size", || bundle::check_size(project));
    let outcome = checks.close();
    if status(project)? != before {
        bail!("the checks modified the working tree; see `git status`");
    }
    outcome
}

impl Checks {
    pub(crate) fn run(&mut self, name: &str, check: impl FnOnce() -> Result<()>) {
        eprintln!("\n== {name}");
        let started = Instant::now();
        let result = check();
        if let Err(error) = &result {
            eprintln!("{name} failed: {error:#}");
        }
        self.0.push((name.to_owned(), started.elapsed(), result));
    }

    /// Prints the result and duration of each check. Returns an error that lists the failed checks.
    pub(crate) fn close(self) -> Result<()> {
        eprintln!("\n== summary");
        for (name, time, result) in &self.0 {
            let outcome = if result.is_ok() { "ok" } else { "FAILED" };
            eprintln!("  {name:<20} {:>12}  {outcome}", duration(*time));
        }
        let failed = self.0.iter().filter(|check| check.2.is_err());
        let failed: Vec<&str> = failed.map(|check| check.0.as_str()).collect();
        let is_fixable = failed.iter().any(|name| [FORMAT, LINTS].contains(name));
        let hint = if is_fixable { "; `cargo xtask fix` corrects formatting and simple lints" } else { "" };
        ensure!(failed.is_empty(), "failed: {}{hint}", failed.join(", "));
        Ok(())
    }
}

/// Formats the code and applies Clippy's suggestions.
pub(crate) fn fix(project: &Project) -> Result<()> {
    clippy(project, &["--fix", "--allow-dirty", "--allow-staged"], &[])?;
    process::open(project.cargo().args(["fmt", "--all"]))
}

/// Checks that the packages can be published. Other checks compile them, so this one does not.
fn packages(project: &Project) -> Result<()> {
    let mut command = project.cargo();
    command.args(["publish", "--workspace", "--dry-run", "--no-verify", "--allow-dirty", "--locked"]);
    process::open(&mut command)
}

/// Type-checks `core` for a target that has no `std`.
fn bare(project: &Project) -> Result<()> {
    let mut command = project.cargo();
    command.args(["check", "--locked", "--package", "rumormill-core", "--target", targets::BARE]);
    process::open(&mut command)
}

fn lints(project: &Project) -> Result<()> {
    clippy(project, &["--locked"], &["--deny", "warnings"])
}

/// Runs Clippy on all code. That includes the dashboard, whose tests are compiled for the host.
fn clippy(project: &Project, options: &[&str], lints: &[&str]) -> Result<()> {
    // `--all-targets` omits the browser tests, because their manifest sets `test = false`.
    for targets in [&["--all-targets"][..], &["--test", "e2e"][..]] {
        let mut command = project.cargo();
        command.args(["clippy", "--workspace"]).args(options).args(targets).arg("--").args(lints);
        process::open(&mut command)?;
    }
    Ok(())
}

fn docs(project: &Project) -> Result<()> {
    let mut command = project.cargo();
    command.args(["doc", "--locked", "--workspace", "--no-deps"]);
    process::open(command.env("RUSTDOCFLAGS", "--deny warnings"))
}

/// Returns the output of `git status`, which is used to detect changes to the working tree.
fn status(project: &Project) -> Result<Vec<u8>> {
    let output = Command::new("git")
        .args(["status", "--porcelain"])
        .current_dir(project.root())
        .output()
        .context("cannot run git")?;
    Ok(output.stdout)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn error_if_failing(failing: &str) -> String {
        let mut checks = Checks::default();
        for name in [FORMAT, LINTS, "tests"] {
            checks.run(name, || if name == failing { bail!("expected failure") } else { Ok(()) });
        }
        checks.close().unwrap_err().to_string()
    }

    #[test]
    fn fix_is_suggested_only_for_formatting_and_lints() {
        assert!(error_if_failing(FORMAT).contains("cargo xtask fix"));
        assert!(error_if_failing(LINTS).contains("cargo xtask fix"));
        assert_eq!(error_if_failing("tests"), "failed: tests");
    }
}
