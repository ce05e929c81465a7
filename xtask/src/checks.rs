//! Records the duration and result of each step of a command, and the numbers of tests that ran.

use crate::{process::locked, progress::duration};
use anyhow::{Result, ensure};
use std::{
    sync::Mutex,
    time::{Duration, Instant},
};

/// Names of the checks whose failures `cargo xtask fix` can correct.
pub(crate) const FORMAT: &str = "format";
pub(crate) const LINTS: &str = "lints";

/// The checks of one command. They may run on several threads.
pub(crate) struct Checks {
    started: Instant,
    /// The name, duration and error of each check, in the order in which they ended.
    ended: Mutex<Vec<(String, Duration, Option<anyhow::Error>)>>,
    tests: Mutex<Tests>,
}

#[derive(Debug, Default, PartialEq, Eq)]
struct Tests {
    passed: u64,
    failed: u64,
    /// The output line of each skipped test, which includes the reason.
    skipped: Vec<String>,
}

impl Default for Checks {
    fn default() -> Self {
        Self { started: Instant::now(), ended: Mutex::default(), tests: Mutex::default() }
    }
}

impl Checks {
    /// Runs a check. Returns its result, or `None` if it failed.
    pub(crate) fn run<T>(&self, name: &str, check: impl FnOnce() -> Result<T>) -> Option<T> {
        eprintln!("\n== {name}");
        let started = Instant::now();
        let (value, error) = match check() {
            Ok(value) => (Some(value), None),
            Err(error) => (None, Some(error)),
        };
        eprintln!("== {name}: {}", if error.is_none() { "ok" } else { "FAILED" });
        locked(&self.ended).push((name.to_owned(), started.elapsed(), error));
        value
    }

    /// Counts the tests that a line of a test program's output reports.
    pub(crate) fn count(&self, line: &str) {
        let mut tests = locked(&self.tests);
        if line.starts_with("test ") && line.contains("... ignored") {
            tests.skipped.push(line.to_owned());
        }
        let counts = line.split_once("test result: ").map_or("", |(_, counts)| counts);
        for (count, outcome) in counts.split([';', '.']).filter_map(|part| part.trim().split_once(' ')) {
            match (count.parse::<u64>(), outcome) {
                (Ok(count), "passed") => tests.passed += count,
                (Ok(count), "failed") => tests.failed += count,
                _ => {}
            }
        }
    }

    /// Prints the errors, which are hard to find in a long log, and a summary. Returns an error that lists the
    /// failed checks.
    pub(crate) fn close(self) -> Result<()> {
        let (ended, tests) = (locked(&self.ended), locked(&self.tests));
        let mut failed = Vec::new();
        for (name, error) in ended.iter().filter_map(|(name, _, error)| Some((name, error.as_ref()?))) {
            eprintln!("\n== failure in {name}\n{error:#}");
            failed.push(name.as_str());
        }
        eprintln!("\n== summary (steps may overlap)");
        for (name, time, error) in ended.iter() {
            eprintln!(
                "  {name:<20} {:>12}  {}",
                duration(*time),
                if error.is_none() { "ok" } else { "FAILED" }
            );
        }
        eprintln!("  {:<20} {:>12}", "total", duration(self.started.elapsed()));
        tests.skipped.iter().for_each(|line| eprintln!("{line}"));
        if *tests != Tests::default() {
            eprintln!("{} passed, {} failed, {} skipped", tests.passed, tests.failed, tests.skipped.len());
        }
        let is_fixable = failed.iter().any(|name| [FORMAT, LINTS].contains(name));
        let hint = if is_fixable { "; `cargo xtask fix` corrects formatting and simple lints" } else { "" };
        ensure!(failed.is_empty(), "failed: {}{hint}", failed.join(", "));
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use anyhow::bail;

    fn error_if_failing(failing: &str) -> String {
        let checks = Checks::default();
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

    #[test]
    fn only_result_lines_are_counted() {
        let checks = Checks::default();
        let skipped = "test a::b ... ignored, needs nginx";
        checks.count(skipped);
        checks.count(
            "test result: ok. 3 passed; 0 failed; 1 ignored; 0 measured; 2 filtered out; finished in 0.01s",
        );
        checks.count("test result: FAILED. 2 passed; 4 failed; 0 ignored; 0 measured; 0 filtered out");
        checks.count("7 passed; 7 failed");
        assert_eq!(*locked(&checks.tests), Tests { passed: 5, failed: 4, skipped: vec![skipped.to_owned()] });
    }
}
