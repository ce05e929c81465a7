//! Runs a range of seeds in parallel on all cores, stopping at the first failure.

use crate::args::sim::SeedRange;
use rumormill_sim::{Checked, Scenario, Violation, check, check_until_settled};
use std::io::{IsTerminal, stderr};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::mpsc;
use std::thread;
use std::time::{Duration, Instant};

/// Interval between progress messages.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(2);

/// The result of running a range of seeds.
#[derive(Debug, Default)]
pub(crate) struct SeedResults {
    pub(crate) seed_count: u64,
    pub(crate) settled_runs: u64,
    pub(crate) is_mongering: bool,
    pub(crate) elapsed: Duration,
    pub(crate) failure: Option<Failure>,
}

/// A failing scenario and the property that it violates.
#[derive(Debug)]
pub(crate) struct Failure {
    pub(crate) scenario: Scenario,
    pub(crate) violation: Violation,
}

/// Runs the scenario for each seed until all seeds have run, `until` has passed or a property is violated. If
/// several seeds fail, the lowest one is reported.
pub(crate) fn run_seeds(
    seeds: SeedRange,
    until: Option<Instant>,
    scenario: impl Fn(u64) -> Scenario + Sync,
) -> SeedResults {
    let started = Instant::now();
    let threads = crate::support::threads::worker_count();
    let next = AtomicU64::new(seeds.first);
    let has_failed = AtomicBool::new(false);
    let (sender, results) = mpsc::sync_channel(threads);
    let mut summary = SeedResults::default();
    thread::scope(|scope| {
        for _ in 0..threads {
            let sender = sender.clone();
            let next = &next;
            let has_failed = &has_failed;
            let scenario = &scenario;
            scope.spawn(move || {
                while !has_failed.load(Ordering::Relaxed) && until.is_none_or(|until| Instant::now() < until)
                {
                    let seed = next.fetch_add(1, Ordering::Relaxed);
                    if seed >= seeds.end {
                        return;
                    }
                    let scenario = scenario(seed);
                    // A single seed runs for the scenario's full duration. With several seeds, each run stops
                    // once the cluster has settled.
                    let single = seeds.end - seeds.first == 1;
                    let run = if single { check } else { check_until_settled };
                    let checked = run(&scenario).expect("the scenario was validated");
                    if sender.send((scenario, checked)).is_err() {
                        return;
                    }
                }
            });
        }
        drop(sender);
        let mut report_at = started + PROGRESS_INTERVAL;
        for (scenario, checked) in results {
            summary.record(scenario, checked);
            has_failed.store(summary.failure.is_some(), Ordering::Relaxed);
            if stderr().is_terminal() && Instant::now() >= report_at {
                eprintln!("{} seeds …", summary.seed_count);
                report_at = Instant::now() + PROGRESS_INTERVAL;
            }
        }
    });
    summary.elapsed = started.elapsed();
    summary
}

impl SeedResults {
    pub(crate) fn record(&mut self, scenario: Scenario, checked: Checked) {
        self.seed_count += 1;
        self.is_mongering = scenario.interest > 0;
        self.settled_runs += u64::from(checked.settled);
        let Some(violation) = checked.violation else { return };
        if self.failure.as_ref().is_none_or(|known| scenario.seed < known.scenario.seed) {
            self.failure = Some(Failure { scenario, violation });
        }
    }
}
