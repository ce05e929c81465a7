//! Repeats a check on its schedule.

use rumormill_agent::services::network_checks::{CheckTracker, Outcome, RecentRuns, Report, Schedule};
use rumormill_replica::clock::{since_boot, unix_now};
use std::future::poll_fn;
use std::sync::Weak;
use std::time::Duration;
use tokio::time::{Instant, Interval, MissedTickBehavior, interval_at};

/// Runs one check on its schedule, and when a trial requests it. Runs never overlap.
#[derive(Debug)]
pub struct Monitor {
    ticks: Interval,
    has_run: bool,
    tracker: CheckTracker,
}

impl Monitor {
    /// Creates a monitor that runs its check immediately, again after `second`, and from then on at its interval.
    pub fn new(schedule: Schedule, second: Duration) -> Self {
        let mut ticks = interval_at(Instant::now() + second, schedule.interval());
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        Self { ticks, has_run: false, tracker: CheckTracker::new(schedule) }
    }

    /// Returns the recent runs, whose times count from the boot.
    pub(crate) fn recent_runs(&self) -> Weak<RecentRuns> {
        self.tracker.recent_runs()
    }

    /// Repeats `run` until the result changes.
    pub async fn next<F: Future<Output = Outcome>>(&mut self, mut run: impl FnMut() -> F) -> Report {
        loop {
            let mut is_requested = false;
            if self.has_run {
                tokio::select! {
                    biased;
                    _ = self.ticks.tick() => {}
                    () = poll_fn(|context| self.tracker.poll_request(context)) => is_requested = true,
                }
            }
            self.has_run = true;
            let started_at = rumormill_core::Instant::from_micros(since_boot().as_micros() as u64);
            let outcome = run().await;
            if is_requested {
                self.tracker.record_requested(&outcome, started_at);
            } else if let Some(report) = self.tracker.record(outcome, started_at, unix_now()) {
                return report;
            }
        }
    }

    /// Makes the next result count as a change, because the last report could not be published.
    pub fn forget_report(&mut self) {
        self.tracker.forget_report();
    }
}
