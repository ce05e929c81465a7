//! Records the duration and result of each step of a command, and the numbers and durations of its tests.

use crate::{process::lock, test_times::TestTime};
use anyhow::{Context, Result, ensure};
use std::{
    cmp::Reverse,
    collections::BTreeSet,
    fs,
    path::Path,
    sync::Mutex,
    time::{Duration, Instant},
};

/// Names of the checks whose failures `cargo xtask fix` can correct.
pub(crate) const FORMAT: &str = "format";
pub(crate) const LINTS: &str = "lints";

/// The output for a test with `#[ignore = "second tier"]`.
const DEFERRED: &str = "ignored, second tier";

/// Number of tests that the summary lists.
const SLOWEST_TESTS: usize = 10;

/// The checks of one command. They may run on several threads.
pub(crate) struct Checks {
    started: Instant,
    /// The checks in the order in which they ended.
    outcomes: Mutex<Vec<Outcome>>,
    tests: Mutex<TestCounts>,
    /// The slowest test is first.
    test_times: Mutex<Vec<TestTime>>,
}

struct Outcome {
    name: String,
    elapsed: Duration,
    error: Option<anyhow::Error>,
}

#[derive(Debug, Default, PartialEq, Eq)]
struct TestCounts {
    passed: u64,
    failed: u64,
    /// The output line of each skipped test, which includes the reason.
    skipped: Vec<String>,
    /// The names of the tests that `cargo test` has left to the second tier.
    deferred: BTreeSet<String>,
    /// The names of the tests that have run.
    finished: BTreeSet<String>,
}

impl Default for Checks {
    fn default() -> Self {
        Self {
            started: Instant::now(),
            outcomes: Mutex::default(),
            tests: Mutex::default(),
            test_times: Mutex::default(),
        }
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
        lock(&self.outcomes).push(Outcome { name: name.to_owned(), elapsed: started.elapsed(), error });
        value
    }

    /// Counts the tests that a line of a test program's output reports.
    pub(crate) fn count_tests(&self, line: &str) {
        let mut tests = lock(&self.tests);
        if let Some((name, outcome)) = line.strip_prefix("test ").and_then(|rest| rest.split_once(" ... ")) {
            if outcome.starts_with(DEFERRED) {
                tests.deferred.insert(name.to_owned());
            } else if outcome.starts_with("ignored") {
                tests.skipped.push(line.to_owned());
            } else {
                tests.finished.insert(name.to_owned());
            }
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

    /// Fails if a test that `cargo test` has left to the second tier has not run.
    pub(crate) fn require_second_tier(&self) -> Result<()> {
        let tests = lock(&self.tests);
        let omitted: Vec<&String> = tests.deferred.difference(&tests.finished).collect();
        ensure!(omitted.is_empty(), "these tests ran in neither tier: {omitted:?}");
        Ok(())
    }

    pub(crate) fn add_test_times(&self, times: Vec<TestTime>) {
        let mut test_times = lock(&self.test_times);
        test_times.extend(times);
        test_times.sort_by_key(|time| Reverse(time.duration));
    }

    /// Writes the durations of all tests to a file.
    pub(crate) fn save_test_times(&self, path: &Path) -> Result<()> {
        let text: String = lock(&self.test_times).iter().map(format_line).collect();
        fs::write(path, text).with_context(|| format!("failed to write {}", path.display()))
    }

    /// Prints the errors, which are hard to find in a long log, and a summary. Returns an error that lists the
    /// failed checks.
    pub(crate) fn finish(self) -> Result<()> {
        let outcomes = lock(&self.outcomes);
        let tests = lock(&self.tests);
        let mut failed = Vec::new();
        for Outcome { name, error, .. } in outcomes.iter() {
            let Some(error) = error else { continue };
            eprintln!("\n== failure in {name}\n{error:#}");
            failed.push(name.as_str());
        }
        let test_times = lock(&self.test_times);
        if !test_times.is_empty() {
            eprintln!("\n== slowest tests (tests overlap)");
            eprint!("{}", test_times.iter().take(SLOWEST_TESTS).map(format_line).collect::<String>());
        }
        eprintln!("\n== summary (steps may overlap)");
        for Outcome { name, elapsed, error } in outcomes.iter() {
            eprintln!(
                "  {name:<20} {:>12}  {}",
                format_duration(*elapsed),
                if error.is_none() { "ok" } else { "FAILED" }
            );
        }
        eprintln!("  {:<20} {:>12}", "total", format_duration(self.started.elapsed()));
        tests.skipped.iter().for_each(|line| eprintln!("{line}"));
        if *tests != TestCounts::default() {
            eprintln!("{} passed, {} failed, {} skipped", tests.passed, tests.failed, tests.skipped.len());
        }
        let is_fixable = failed.iter().any(|name| [FORMAT, LINTS].contains(name));
        let hint = if is_fixable { "; `cargo xtask fix` corrects formatting and simple lints" } else { "" };
        ensure!(failed.is_empty(), "failed: {}{hint}", failed.join(", "));
        Ok(())
    }
}

fn format_line(time: &TestTime) -> String {
    format!("{:8.2} s  {}\n", time.duration.as_secs_f64(), time.name)
}

/// Formats a duration in seconds, or in minutes and seconds from one minute on.
fn format_duration(time: Duration) -> String {
    let seconds = time.as_secs();
    if seconds >= 60 {
        format!("{} min {:02} s", seconds / 60, seconds % 60)
    } else if seconds >= 10 {
        format!("{seconds} s")
    } else {
        format!("{:.1} s", time.as_secs_f64())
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
        checks.finish().unwrap_err().to_string()
    }

    #[test]
    fn durations_are_formatted_by_magnitude() {
        assert_eq!(format_duration(Duration::from_millis(1_240)), "1.2 s");
        assert_eq!(format_duration(Duration::from_secs(42)), "42 s");
        assert_eq!(format_duration(Duration::from_secs(125)), "2 min 05 s");
    }

    #[test]
    fn fix_is_suggested_only_for_formatting_and_lints() {
        assert!(error_if_failing(FORMAT).contains("cargo xtask fix"));
        assert!(error_if_failing(LINTS).contains("cargo xtask fix"));
        assert_eq!(error_if_failing("tests"), "failed: tests");
    }

    #[test]
    fn deferred_test_must_run_in_the_second_tier() {
        let checks = Checks::default();
        checks.count_tests("test a::b ... ignored, second tier");
        checks.count_tests("test a::c ... ok");
        assert!(checks.require_second_tier().unwrap_err().to_string().contains("a::b"));
        checks.count_tests("test a::b ... ok");
        checks.require_second_tier().unwrap();
        assert!(lock(&checks.tests).skipped.is_empty());
    }

    #[test]
    fn only_result_lines_are_counted() {
        let checks = Checks::default();
        let skipped = "test a::b ... ignored, needs nginx";
        checks.count_tests(skipped);
        checks.count_tests(
            "test result: ok. 3 passed; 0 failed; 1 ignored; 0 measured; 2 filtered out; finished in 0.01s",
        );
        checks.count_tests("test result: FAILED. 2 passed; 4 failed; 0 ignored; 0 measured; 0 filtered out");
        checks.count_tests("7 passed; 7 failed");
        assert_eq!(
            *lock(&checks.tests),
            TestCounts { passed: 5, failed: 4, skipped: vec![skipped.to_owned()], ..TestCounts::default() }
        );
    }
}
