//! The recent runs of one health check.
//!
//! The health of an instance counts only consecutive failures, and so hides a service that keeps crashing and
//! restarting. A rollout counts every failure after its warm-up.

use crate::context::FailedChecks;
use alloc::collections::VecDeque;
use alloc::format;
use alloc::string::String;
use rumormill_core::time::Instant;

/// Maximum number of failures that a log keeps. A higher threshold acts like this one.
const FAILURES_MAX: u32 = 1_024;

/// The runs of one check that matter to a rollout.
#[derive(Debug, Clone, Default)]
pub struct CheckLog {
    passed_since: Option<Instant>,
    /// The starts of the latest failed runs, oldest first.
    failure_starts: VecDeque<Instant>,
    failed: Option<FailedChecks>,
}

impl CheckLog {
    /// Records a run that has passed.
    pub fn record_pass(&mut self, started_at: Instant) {
        self.passed_since = Some(started_at);
    }

    /// Records a run that has failed. `threshold` is the number of failures that fail a participant.
    pub fn record_failure(&mut self, output: &str, threshold: u32, started_at: Instant) {
        let threshold = threshold.clamp(1, FAILURES_MAX) as usize;
        self.passed_since = None;
        self.failure_starts.push_back(started_at);
        while self.failure_starts.len() > threshold {
            self.failure_starts.pop_front();
        }
        if self.failure_starts.len() < threshold {
            return;
        }
        let output: String = match threshold {
            1 => format!("failed a check: {output}"),
            _ => format!("failed {threshold} checks, most recently: {output}"),
        };
        self.failed = Some(FailedChecks { since: self.failure_starts[0], output });
    }

    /// Returns the start of the latest run, if that run has passed.
    pub fn passed_since(&self) -> Option<Instant> {
        self.passed_since
    }

    /// Returns the latest failures that together reach the threshold.
    pub fn failed(&self) -> Option<&FailedChecks> {
        self.failed.as_ref()
    }
}
