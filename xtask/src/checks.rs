//! Records the duration, CPU time and result of each step of a command, and the numbers and durations of its tests.

use crate::{
    cpu_time::{self, Measured},
    process::lock,
    test_times::TestTime,
};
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
    machine_cpu_time_at_start: Duration,
    /// The checks in the order in which they ended.
    outcomes: Mutex<Vec<Outcome>>,
    tests: Mutex<TestCounts>,
    /// The slowest test is first.
    test_times: Mutex<Vec<TestTime>>,
}

struct Outcome {
    name: String,
    elapsed: Duration,
    cpu_time: Duration,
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
            machine_cpu_time_at_start: cpu_time::of_machine(),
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
        let Measured { result, cpu_time } = cpu_time::measure(check);
        let (value, error) = match result {
            Ok(value) => (Some(value), None),
            Err(error) => (None, Some(error)),
        };
        eprintln!("== {name}: {}", if error.is_none() { "ok" } else { "FAILED" });
        lock(&self.outcomes).push(Outcome {
            name: name.to_owned(),
            elapsed: started.elapsed(),
            cpu_time,
            error,
        });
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

    /// Prints a summary and then the errors, which come last because a CI service may show only the end of a log.
    /// Returns an error that lists the failed checks.
    pub(crate) fn finish(self) -> Result<()> {
        let outcomes = lock(&self.outcomes);
        let tests = lock(&self.tests);
        let test_times = lock(&self.test_times);
        if !test_times.is_empty() {
            eprintln!("\n== slowest tests (tests overlap)");
            eprint!("{}", test_times.iter().take(SLOWEST_TESTS).map(format_line).collect::<String>());
        }
        let machine_cpu_time = cpu_time::of_machine().saturating_sub(self.machine_cpu_time_at_start);
        eprint!("\n{}", summary(&outcomes, self.started.elapsed(), machine_cpu_time));
        tests.skipped.iter().for_each(|line| eprintln!("{line}"));
        if *tests != TestCounts::default() {
            eprintln!("{} passed, {} failed, {} skipped", tests.passed, tests.failed, tests.skipped.len());
        }
        let mut failed = Vec::new();
        for Outcome { name, error, .. } in outcomes.iter() {
            let Some(error) = error else { continue };
            eprintln!("\n== failure in {name}\n{error:#}");
            failed.push(name.as_str());
        }
        let is_fixable = failed.iter().any(|name| [FORMAT, LINTS].contains(name));
        let hint = if is_fixable { "; `cargo xtask fix` corrects formatting and simple lints" } else { "" };
        ensure!(failed.is_empty(), "failed: {}{hint}", failed.join(", "));
        Ok(())
    }
}

/// Returns a table of the steps. Their CPU times add up, while their elapsed times overlap and depend on their priorities.
fn summary(outcomes: &[Outcome], elapsed: Duration, machine_cpu_time: Duration) -> String {
    let row = |name: &str, elapsed: &str, cpu_time: Duration, result: &str| {
        let cpu_time = if cpu_time::IS_MEASURED { format_duration(cpu_time) } else { "-".to_owned() };
        let row = format!("  {name:<28} {elapsed:>12} {cpu_time:>12}  {result}");
        format!("{}\n", row.trim_end())
    };
    let mut table =
        format!("{:<30} {:>12} {:>12}\n", "== summary (steps may overlap)", "elapsed", "CPU time");
    for Outcome { name, elapsed, cpu_time, error } in outcomes {
        let result = if error.is_none() { "ok" } else { "FAILED" };
        table += &row(name, &format_duration(*elapsed), *cpu_time, result);
    }
    let steps_cpu_time: Duration = outcomes.iter().map(|outcome| outcome.cpu_time).sum();
    // This includes processes that have outlived their parents, as those of a browser do.
    table += &row("other processes", "", machine_cpu_time.saturating_sub(steps_cpu_time), "");
    table + &row("total", &format_duration(elapsed), machine_cpu_time.max(steps_cpu_time), "")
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

    #[cfg(target_os = "linux")]
    #[test]
    fn summary_shows_the_cpu_time_of_each_step_and_the_remainder() {
        let seconds = Duration::from_secs;
        let outcomes =
            [Outcome { name: "docs".into(), elapsed: seconds(50), cpu_time: seconds(20), error: None }];
        let table = summary(&outcomes, seconds(55), seconds(35));
        let rows: Vec<String> =
            table.lines().map(|row| row.split_whitespace().collect::<Vec<_>>().join(" ")).collect();
        assert_eq!(rows[1..], ["docs 50 s 20 s ok", "other processes 15 s", "total 55 s 35 s"]);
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
