//! Derives the duration of each test from the times at which a test program prints its results.
//!
//! The stable test harness reports no durations. However, it starts tests in alphabetical order, one on each thread at
//! first and then one after each result. The order of the results therefore determines when each test started.

use std::time::{Duration, Instant};

#[derive(Debug, PartialEq, Eq)]
pub(crate) struct TestTime {
    pub(crate) name: String,
    pub(crate) duration: Duration,
}

/// Reads the output of test programs that run one after another.
pub(crate) struct Stopwatch {
    threads: usize,
    /// The number of tests that the current program has announced.
    test_count: usize,
    /// The time at which each thread became free, in order.
    start_times: Vec<Instant>,
    results: Vec<TestResult>,
}

struct TestResult {
    name: String,
    printed_at: Instant,
}

impl Stopwatch {
    pub(crate) fn new(threads: usize) -> Self {
        Self { threads, test_count: 0, start_times: Vec::new(), results: Vec::new() }
    }

    /// Processes one line. After the last line of a program, returns the times of its tests.
    pub(crate) fn handle_line(&mut self, line: &str, now: Instant) -> Vec<TestTime> {
        if let Some(test_count) = parse_test_count(line) {
            self.test_count = test_count;
            self.start_times = vec![now; self.threads];
            self.results.clear();
        } else if let Some(name) = parse_test_name(line) {
            self.start_times.push(now);
            self.results.push(TestResult { name: name.to_owned(), printed_at: now });
        } else if line.starts_with("test result: ") {
            match self.durations() {
                Some(times) => return times,
                None => eprintln!("these tests were not timed, because results are missing or out of order"),
            }
        }
        Vec::new()
    }

    fn durations(&mut self) -> Option<Vec<TestTime>> {
        if self.results.len() != self.test_count {
            return None;
        }
        self.results.sort_by(|a, b| a.name.cmp(&b.name));
        let mut times = Vec::new();
        for (result, started) in self.results.drain(..).zip(&self.start_times) {
            let duration = result.printed_at.checked_duration_since(*started)?;
            times.push(TestTime { name: result.name, duration });
        }
        Some(times)
    }
}

/// Parses `running 3 tests`.
fn parse_test_count(line: &str) -> Option<usize> {
    let (count, _) = line.strip_prefix("running ")?.split_once(" test")?;
    count.parse().ok()
}

/// Parses `test a::b ... ok`.
fn parse_test_name(line: &str) -> Option<&str> {
    let (name, _) = line.strip_prefix("test ")?.split_once(" ... ")?;
    Some(name.trim_end())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each line has the second in which it is printed.
    #[track_caller]
    fn check(threads: usize, lines: &[(u64, &str)], expected: &[&str]) {
        let started = Instant::now();
        let mut stopwatch = Stopwatch::new(threads);
        let mut times = Vec::new();
        for &(second, line) in lines {
            for time in stopwatch.handle_line(line, started + Duration::from_secs(second)) {
                times.push(format!("{} {:?}", time.name, time.duration));
            }
        }
        assert_eq!(times, expected);
    }

    #[test]
    fn each_test_starts_when_a_thread_becomes_free() {
        let lines = [
            (10, "running 4 tests"),
            (12, "test b ... ok"),
            (12, "test c   ... ignored, needs nginx"),
            (17, "test d ... FAILED"),
            (70, "test a has been running for over 60 seconds"),
            (80, "test a ... ok"),
            (80, "test result: FAILED."),
            (90, "running 1 test"),
            (91, "test a ... ok"),
            (91, "test result: ok."),
        ];
        check(2, &lines, &["a 70s", "b 2s", "c 0ns", "d 5s", "a 1s"]);
    }

    #[test]
    fn missing_or_unordered_results_give_no_times() {
        let end = (3, "test result: ok.");
        check(1, &[(0, "running 2 tests"), (1, "test b ... ok"), end], &[]);
        let unordered =
            [(0, "running 3 tests"), (1, "test c ... ok"), (2, "test a ... ok"), (3, "test b ... ok"), end];
        check(1, &unordered, &[]);
    }
}
