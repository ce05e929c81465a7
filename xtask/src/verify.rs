//! Everything that must hold before a change is good, each check once. It changes nothing; `fix` is the command that
//! does. All packages are compiled in one profile, whose node the browser's tests and `demo` use as well. What takes a build
//! or an hour of its own is a command of its own.

use crate::{
    args::Group,
    arrows,
    board::{Board, duration},
    bundle, demo,
    groups::{self, Tally},
    process,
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

/// What the checks came to, in their order.
#[derive(Default)]
pub(crate) struct Checks(Vec<(String, Duration, Result<()>)>);

/// Runs every check, prints how long each took, and fails when one did.
pub(crate) fn run(project: &Project) -> Result<()> {
    let mut tally = Tally::default();
    let result = check(project, &mut tally);
    tally.close(result)
}

fn check(project: &Project, tally: &mut Tally) -> Result<()> {
    let before = status(project)?;
    let mut checks = Checks::default();
    // The quick ones first: whoever forgot to format learns it at once.
    checks.run(FORMAT, || process::open(project.cargo().args(["fmt", "--all", "--check"])));
    checks.run("arrows", || arrows::check(&project.metadata()?));
    checks.run("stands alone", || standalone::check(project));
    checks.run("packages", || packages(project));
    targets::ensure(&Board::new(), &Need::ALL)?;
    // The native tests do not wait for the other tools.
    tools::ensure(project, &[Need::Recipes])?;
    thread::scope(|scope| {
        // What is compiled for the browser has folders of its own, so neither waits for the other.
        let page = scope.spawn(|| demo::build_page(project, &Need::ALL));
        checks.run("builds without std", || bare(project));
        checks.run(LINTS, || lints(project));
        checks.run("docs", || docs(project));
        checks.run("tests", || groups::run_beside(project, &Group::USUAL, tally, || tools::joined(page)));
    });
    checks.run("size of the page", || bundle::check_size(project));
    let outcome = checks.close();
    if status(project)? != before {
        bail!("the tree is not as it was before: run `git status`");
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

    /// Prints how long each took; the error names those that failed.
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

/// Formats the code and applies the lints' own suggestions.
pub(crate) fn fix(project: &Project) -> Result<()> {
    clippy(project, &["--fix", "--allow-dirty", "--allow-staged"], &[])?;
    process::open(project.cargo().args(["fmt", "--all"]))
}

/// Could the libraries and the program be published as they are? What they are made of is compiled by other checks.
fn packages(project: &Project) -> Result<()> {
    let mut command = project.cargo();
    command.args(["publish", "--workspace", "--dry-run", "--no-verify", "--allow-dirty", "--locked"]);
    process::open(&mut command)
}

/// Without code generation: what passes the compiler's checks there uses nothing of `std`.
fn bare(project: &Project) -> Result<()> {
    let mut command = project.cargo();
    command.args(["check", "--locked", "--package", "rumormill-core", "--target", targets::BARE]);
    process::open(&mut command)
}

fn lints(project: &Project) -> Result<()> {
    clippy(project, &["--locked"], &["--deny", "warnings"])
}

/// Clippy for all code, the page's as well, which is compiled for this machine in its tests too.
fn clippy(project: &Project, options: &[&str], lints: &[&str]) -> Result<()> {
    // The browser's tests are left out of `--all-targets`, as they are of a plain `cargo test`.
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

/// What git says about the tree, as text to compare.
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
