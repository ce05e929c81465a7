//! Applies the thresholds of a check, and reports only the changes of its result, so that a stable service causes no gossip.

use rumormill_core::membership::metadata::TEXT_BYTES_MAX;
use rumormill_core::{Health, Instant};
use rumormill_rollout::CheckLog;
use serde::{Deserialize, Serialize};
use std::ops::RangeInclusive;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::task::{Context, Poll, Waker};
use std::time::Duration;
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

/// Default interval between checks, the same as for Kubernetes probes.
const INTERVAL_MS: u64 = 10_000;

/// Default timeout of a check. It is long so that a busy service is not reported as down.
const TIMEOUT_MS: u64 = 5_000;

/// Range of the interval and the timeout. The minimum catches values that were meant as seconds; the maximum
/// is one day.
pub const TIMES_MS: RangeInclusive<u64> = 100..=86_400_000;

/// How often a check runs, and how many results change its health. The first result always counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Schedule {
    pub interval_ms: u64,
    pub timeout_ms: u64,
    pub successes_until_up: u32,
    pub failures_until_degraded: u32,
    pub failures_until_down: u32,
}

impl Schedule {
    /// Creates a schedule from the fields of a check. `None` selects the default.
    pub fn new(
        interval_ms: Option<u64>,
        timeout_ms: Option<u64>,
        failures: Option<u32>,
    ) -> Result<Self, String> {
        let interval_ms = interval_ms.unwrap_or(INTERVAL_MS);
        let timeout_ms = timeout_ms.unwrap_or(TIMEOUT_MS);
        for (name, value) in [("interval_ms", interval_ms), ("timeout_ms", timeout_ms)] {
            if !TIMES_MS.contains(&value) {
                return Err(format!(
                    "'{name}' must be {} to {} milliseconds",
                    TIMES_MS.start(),
                    TIMES_MS.end()
                ));
            }
        }
        let failures = failures.unwrap_or(1);
        if failures == 0 {
            return Err("'failures' must be at least 1".to_owned());
        }
        Ok(Self {
            interval_ms,
            timeout_ms,
            successes_until_up: 1,
            failures_until_degraded: failures,
            failures_until_down: failures,
        })
    }

    /// Returns the time between runs.
    pub fn interval(&self) -> Duration {
        Duration::from_millis(self.interval_ms)
    }

    /// Returns the time limit of a run.
    pub fn timeout(&self) -> Duration {
        Duration::from_millis(self.timeout_ms)
    }
}

/// The result of one run of a check.
#[derive(Debug, Clone)]
pub struct Outcome {
    pub health: Health,
    /// A short description, which must stay the same while the result does.
    pub cause: String,
    /// The start of a response or of a command's output. It may vary between runs.
    output: String,
}

impl Outcome {
    /// Creates an outcome. A different `cause` counts as a change.
    pub fn new(health: Health, cause: String) -> Self {
        Self { health, cause, output: String::new() }
    }

    /// Returns the outcome of a run that exceeded `limit`.
    pub fn timed_out(limit: Duration) -> Self {
        Self::new(Health::Down, format!("no result within {} ms", limit.as_millis()))
    }

    /// Adds text that explains the outcome, but does not count as a change.
    #[must_use]
    pub fn with_output(self, output: String) -> Self {
        Self { output, ..self }
    }

    /// Formats a valid health reason: a single line without control characters, cut to the size limit.
    fn format_health_reason(&self, now: OffsetDateTime) -> String {
        let time = now.truncate_to_second().format(&Rfc3339).unwrap_or_default();
        self.format_line(&format!("since {time}: "))
    }

    fn format_line(&self, prefix: &str) -> String {
        let colon = if self.output.trim().is_empty() { "" } else { ":" };
        let text = format!("{prefix}{}{colon} {}", self.cause, self.output);
        let mut line = text.replace(char::is_control, " ").split_whitespace().collect::<Vec<_>>().join(" ");
        line.truncate(line.floor_char_boundary(TEXT_BYTES_MAX));
        line
    }
}

/// A changed result of a check.
#[non_exhaustive]
#[derive(Debug, Clone)]
pub struct Report {
    /// The new health.
    pub health: Health,
    /// Its explanation, which fits in an instance.
    pub reason: String,
}

/// The recent runs of a check. A tracker reports only changes, but a rollout judges every run.
#[derive(Debug, Default)]
pub struct RecentRuns {
    log: Mutex<CheckLog>,
    demand: Mutex<Demand>,
}

/// The request of a trial for a run outside the schedule.
#[derive(Debug, Default)]
struct Demand {
    needed_since: Option<Instant>,
    /// The start of the latest finished run.
    latest_start: Option<Instant>,
    monitor: Option<Waker>,
}

impl RecentRuns {
    /// Requests a run, unless one has started since that time. Returns `true` if the request is new.
    pub(crate) fn request_run(&self, since: Instant) -> bool {
        let mut demand = self.demand();
        if Some(since) <= demand.latest_start.max(demand.needed_since) {
            return false;
        }
        demand.needed_since = Some(since);
        if let Some(monitor) = demand.monitor.take() {
            monitor.wake();
        }
        true
    }

    fn demand(&self) -> MutexGuard<'_, Demand> {
        self.demand.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn record(&self, outcome: &Outcome, schedule: &Schedule, started_at: Instant) {
        self.demand().latest_start = Some(started_at);
        if outcome.health == Health::Up {
            return self.lock().record_pass(started_at);
        }
        let threshold = schedule.failures_until_degraded.min(schedule.failures_until_down);
        self.lock().record_failure(&outcome.format_line(""), threshold, started_at);
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, CheckLog> {
        self.log.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The results of one check so far.
#[derive(Debug)]
pub struct CheckTracker {
    schedule: Schedule,
    /// The outcome that was last reported.
    last_reported: Option<Outcome>,
    consecutive_successes: u32,
    consecutive_failures: u32,
    recent_runs: Arc<RecentRuns>,
}

impl CheckTracker {
    pub fn new(schedule: Schedule) -> Self {
        Self {
            schedule,
            last_reported: None,
            consecutive_successes: 0,
            consecutive_failures: 0,
            recent_runs: Arc::default(),
        }
    }

    pub fn recent_runs(&self) -> Weak<RecentRuns> {
        Arc::downgrade(&self.recent_runs)
    }

    /// Records a run, and returns the new result if it has changed. `started_at` is on the
    /// [clock of checks](crate::AgentConfig::check_clock_behind_us), and `unix` is the current wall-clock time.
    pub fn record(&mut self, outcome: Outcome, started_at: Instant, unix: Instant) -> Option<Report> {
        self.recent_runs.record(&outcome, &self.schedule, started_at);
        let outcome = self.apply_thresholds(outcome)?;
        let time = OffsetDateTime::from_unix_timestamp_nanos(i128::from(unix.as_micros()) * 1_000);
        let reason = outcome.format_health_reason(time.unwrap_or(OffsetDateTime::UNIX_EPOCH));
        Some(Report { health: outcome.health, reason })
    }

    /// Takes the request of a trial for a run outside the schedule.
    pub fn poll_request(&self, context: &mut Context<'_>) -> Poll<()> {
        let mut demand = self.recent_runs.demand();
        if demand.needed_since.take() > demand.latest_start {
            return Poll::Ready(());
        }
        demand.monitor = Some(context.waker().clone());
        Poll::Pending
    }

    /// Records a run outside the schedule. It can only end a trial's wait for a pass. Counting it towards the thresholds would
    /// shorten the time that they give a service to restart.
    pub fn record_requested(&self, outcome: &Outcome, started_at: Instant) {
        self.recent_runs.demand().latest_start = Some(started_at);
        if outcome.health == Health::Up {
            self.recent_runs.lock().record_pass(started_at);
        }
    }

    /// Makes the next result count as a change, because the last report could not be published.
    pub fn forget_report(&mut self) {
        self.last_reported = None;
    }

    /// Applies the thresholds to an outcome. Returns the result if it has changed.
    fn apply_thresholds(&mut self, mut outcome: Outcome) -> Option<&Outcome> {
        if outcome.health == Health::Down {
            self.consecutive_failures = self.consecutive_failures.saturating_add(1);
            self.consecutive_successes = 0;
        } else {
            self.consecutive_successes = self.consecutive_successes.saturating_add(1);
            self.consecutive_failures = 0;
        }
        if let Some(reported) = &self.last_reported {
            outcome.health = match outcome.health {
                Health::Down if self.consecutive_failures >= self.schedule.failures_until_down => {
                    Health::Down
                }
                Health::Down if self.consecutive_failures >= self.schedule.failures_until_degraded => {
                    reported.health.max(Health::Degraded)
                }
                health if self.consecutive_successes >= self.schedule.successes_until_up.max(1) => health,
                _ => return None,
            };
            if outcome.health == reported.health && outcome.cause == reported.cause {
                return None;
            }
        }
        Some(self.last_reported.insert(outcome))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rumormill_core::Service;

    #[test]
    fn arbitrary_output_yields_valid_reason() {
        let outcome = Outcome::new(Health::Down, "failed".into()).with_output("é\0\n".repeat(200));
        let reason = outcome.format_health_reason(OffsetDateTime::UNIX_EPOCH);
        assert!(reason.starts_with("since 1970-01-01T00:00:00Z: failed: é é"), "{reason}");
        assert_eq!(Service::new("a").with_health(Health::Down, &reason).check(), Ok(()));
    }

    #[test]
    fn requested_run_happens_once_and_counts_only_if_it_passes() {
        let tracker = CheckTracker::new(Schedule::new(None, None, None).expect("a valid schedule"));
        let is_requested = || tracker.poll_request(&mut Context::from_waker(Waker::noop())).is_ready();
        let runs = &tracker.recent_runs;
        for (at_us, health) in [(1, Health::Down), (2, Health::Up)] {
            let at = Instant::from_micros(at_us);
            assert!(runs.request_run(at));
            assert!(is_requested());
            tracker.record_requested(&Outcome::new(health, String::new()), at);
            assert!(!runs.request_run(at));
            assert!(!is_requested());
            assert_eq!(runs.lock().passed_since().is_some(), health == Health::Up);
            assert!(runs.lock().failed().is_none());
        }
    }

    #[test]
    fn thresholds_count_consecutive_results() {
        use Health::{Degraded, Down, Up};
        let defaults = Schedule::new(None, None, Some(3)).expect("a valid schedule");
        let schedule = Schedule { successes_until_up: 2, failures_until_degraded: 2, ..defaults };
        let mut tracker = CheckTracker::new(schedule);
        let steps = [
            (Up, Some(Up)),
            (Down, None),
            (Up, None),
            (Down, None),
            (Down, Some(Degraded)),
            (Down, Some(Down)),
            (Up, None),
            (Down, None),
            (Down, None),
            (Up, None),
            (Up, Some(Up)),
        ];
        for (step, (health, expected)) in steps.into_iter().enumerate() {
            let outcome = Outcome::new(health, health.to_string()).with_output(step.to_string());
            assert_eq!(
                tracker.apply_thresholds(outcome).map(|outcome| outcome.health),
                expected,
                "step {step}"
            );
        }
    }
}
