//! Random runs in which every accepted rollback plan is compared with what the node's reads returned.
//!
//! `ROLLBACK_SEEDS=0..20000` selects other seeds. A run of one seed prints its actions.

use super::cluster::{Cluster, Options, Release, Stop, TICK, Verdict};
use super::{key, request, text};
use crate::history::HistoryError;
use rumormill_core::rng::Rng;
use rumormill_core::store::Key;
use rumormill_core::{Duration, Instant};
use std::collections::BTreeMap;
use std::ops::Range;
use std::panic::catch_unwind;

const SEEDS: Range<u64> = 0..300;
const KEYS: [&str; 6] = ["app/a", "app/b", "app/c", "app/d/e", "apple", "web/a"];
const PREFIXES: [&str; 4] = ["", "app/", "app/a", "web/"];
const ACTIONS: usize = 80;

/// Number of actions after which each node plans rollbacks.
const CHECK_INTERVAL: usize = 20;

/// Number of targets per node and check.
const TARGETS: usize = 5;

/// The offsets of wrong clocks, in milliseconds. Zero corrects a clock.
const CLOCK_OFFSETS_MS: [i64; 8] = [0, 0, 300, -300, 4_000, -4_000, -60_000, 3_600_000];

/// Each run enables a random subset of these, so that frequent refusals for one fault do not hide another.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Fault {
    Partition,
    Kill,
    PowerFailure,
    /// A node starts with an empty data directory.
    Join,
    Upgrade,
    WrongClock,
    TombstoneCollection,
    Eviction,
    Retention,
    Purge,
}

const FAULTS: [Fault; 10] = [
    Fault::Partition,
    Fault::Kill,
    Fault::PowerFailure,
    Fault::Join,
    Fault::Upgrade,
    Fault::WrongClock,
    Fault::TombstoneCollection,
    Fault::Eviction,
    Fault::Retention,
    Fault::Purge,
];

#[derive(Debug)]
enum Action {
    Set(Key),
    Delete(Key),
    /// All nodes write the key before any of the writes arrives.
    SetEverywhere(Key),
    SetWithTtl(Key, Duration),
    Increment(Key),
    Add(Key),
    /// Writes at a rate of 1,000 per second.
    Burst,
    /// Creates and deletes other keys.
    Churn,
    Isolate(Vec<usize>),
    Start(Release),
    Stop(Stop),
    SetClock(i64),
    Purge(&'static str),
}

/// Number of unforced plans by their verdict.
type Verdicts = BTreeMap<&'static str, u64>;

struct Run {
    rng: Rng,
    faults: Vec<Fault>,
    size: usize,
    cluster: Cluster,
    start: Instant,
    values: u64,
    verdicts: Verdicts,
    is_verbose: bool,
}

impl Run {
    fn new(seed: u64, is_verbose: bool) -> Self {
        let mut rng = Rng::new(seed);
        let mut faults = match seed % 10 {
            0 => Vec::new(),
            1 => vec![Fault::Kill],
            _ => {
                let mut faults = Vec::new();
                for fault in FAULTS {
                    if rng.below(5) < 2 {
                        faults.push(fault);
                    }
                }
                faults
            }
        };
        if faults.contains(&Fault::WrongClock) {
            // A node does not remember the steps of its clock for longer than its versions.
            faults.retain(|fault| *fault != Fault::Retention);
        }
        let mut options = Options { seed, ..Options::default() };
        options.history.retention =
            Duration::from_secs(if faults.contains(&Fault::Retention) { 25 } else { 1_000_000 });
        if faults.contains(&Fault::Eviction) {
            options.history.bytes_max = 8_000 + rng.below(24_000) as usize;
        }
        if faults.contains(&Fault::TombstoneCollection) {
            options.limits.deletes = 0;
            options.limits.deletes_us = Duration::from_secs(1 + rng.below(20));
            options.limits.page_bytes = 100 << rng.below(6);
        }
        let size = 2 + rng.below(3) as usize;
        let mut cluster = Cluster::new(size, &KEYS, options);
        cluster.start_first(if faults.contains(&Fault::Join) { 1 } else { size });
        if is_verbose {
            println!("{size} nodes, {faults:?}");
        }
        let start = cluster.now;
        Self { rng, faults, size, cluster, start, values: 0, verdicts: Verdicts::new(), is_verbose }
    }

    fn run(mut self) -> Verdicts {
        for number in 1..=ACTIONS {
            let node = self.rng.below(self.size as u64) as usize;
            let action = self.draw(node);
            self.apply(node, action);
            let pause_max_ms = self.pick(&[1, 10, 10, 100, 100, 1_000, 1_000, 5_000]);
            self.cluster.run(Duration::from_micros(self.rng.below(pause_max_ms * 1_000)));
            if number % CHECK_INTERVAL == 0 {
                self.check_rollbacks();
            }
        }
        self.recover();
        self.check_rollbacks();
        // Without a note from its writer, only the timestamp shows that a write preceded a purge.
        if !(self.has(Fault::Upgrade) && self.has(Fault::WrongClock)) {
            for node in self.planners() {
                self.cluster.check_purges(node);
            }
        }
        self.verdicts
    }

    /// Heals the network, and runs the current release on all machines.
    fn recover(&mut self) {
        self.apply(0, Action::Isolate(Vec::new()));
        for node in 0..self.size {
            if self.cluster.is_running(node) && self.cluster.process(node).release != Release::Current {
                self.apply(node, Action::Stop(Stop::Shutdown));
            }
            if !self.cluster.is_running(node) {
                self.apply(node, Action::Start(Release::Current));
            }
        }
        self.cluster.run(Duration::from_secs(12));
        // A rewrite takes two commits, and may have to wait for another one.
        for _ in 0..3 {
            self.cluster.commit();
        }
    }

    fn has(&self, fault: Fault) -> bool {
        self.faults.contains(&fault)
    }

    fn pick<T: Copy>(&mut self, items: &[T]) -> T {
        items[self.rng.below(items.len() as u64) as usize]
    }

    fn draw(&mut self, node: usize) -> Action {
        if !self.cluster.is_running(node) {
            return self.draw_start();
        }
        let key = key(self.pick(&KEYS));
        let fault = self.pick(&FAULTS);
        match self.rng.below(100) {
            0..40 if self.has(fault) => self.draw_fault(fault),
            0..55 => Action::Set(key),
            55..82 => Action::Delete(key),
            82..89 => Action::SetEverywhere(key),
            89..96 => Action::SetWithTtl(key, Duration::from_millis(1 + self.rng.below(8_000))),
            96 => Action::Increment(key),
            97 => Action::Add(key),
            _ => Action::Burst,
        }
    }

    fn draw_start(&mut self) -> Action {
        match self.rng.below(4) {
            0 if self.has(Fault::WrongClock) => self.draw_fault(Fault::WrongClock),
            1 if self.has(Fault::Upgrade) => Action::Start(Release::V0_1),
            2 if self.has(Fault::Upgrade) => Action::Start(Release::V0_2),
            _ => Action::Start(Release::Current),
        }
    }

    fn draw_fault(&mut self, fault: Fault) -> Action {
        match fault {
            Fault::Partition => {
                let mut isolated = Vec::new();
                for node in 0..self.size {
                    if self.rng.below(3) == 0 {
                        isolated.push(node);
                    }
                }
                Action::Isolate(isolated)
            }
            Fault::Kill => Action::Stop(self.pick(&[Stop::Kill, Stop::KillDuringCommit])),
            Fault::PowerFailure => {
                Action::Stop(Stop::PowerFailure { kept_percent: self.pick(&[0, 50, 90, 98, 100]) })
            }
            Fault::Join => Action::Stop(self.pick(&[Stop::Wipe, Stop::Shutdown, Stop::Shutdown])),
            Fault::Upgrade => Action::Stop(Stop::Shutdown),
            Fault::WrongClock => Action::SetClock(self.pick(&CLOCK_OFFSETS_MS) * 1_000),
            Fault::TombstoneCollection | Fault::Eviction | Fault::Retention => Action::Churn,
            Fault::Purge => Action::Purge(self.pick(&["app/a", "app/b", "app/d/", "web/", "web/a"])),
        }
    }

    fn apply(&mut self, node: usize, action: Action) {
        if self.is_verbose {
            println!("{} n{node} {action:?}, next value {}", self.cluster.now.as_micros(), self.values);
        }
        let cluster = &mut self.cluster;
        match action {
            Action::Set(key) => self.set(node, &key),
            Action::Delete(key) => cluster.write(node, &key, None),
            Action::SetEverywhere(key) => {
                for node in cluster.running().collect::<Vec<_>>() {
                    self.set(node, &key);
                }
            }
            // These writes fail if the key has another kind.
            Action::SetWithTtl(key, ttl) => {
                cluster.command(node, |engine, now| drop(engine.set(&key, text("lease"), Some(ttl), now)))
            }
            Action::Increment(key) => {
                cluster.command(node, |engine, now| drop(engine.increment(&key, 1, None, now)))
            }
            Action::Add(key) => {
                cluster.command(node, |engine, now| drop(engine.add(&key, &text("x"), None, now)))
            }
            Action::Burst => self.burst(node),
            Action::Churn => {
                for number in 0..8 {
                    let key = key(&format!("churn/{}/{number}", self.values));
                    cluster.command(node, |engine, now| {
                        engine.set(&key, text("brief"), None, now).expect("a register");
                        engine.delete(&key, now);
                    });
                }
            }
            Action::Isolate(nodes) => cluster.isolate(&nodes),
            Action::Start(release) => cluster.start(node, release),
            Action::Stop(stop) => cluster.stop(node, stop),
            Action::SetClock(offset_us) => cluster.set_clock(node, offset_us),
            Action::Purge(name) => cluster.purge(node, name),
        }
    }

    fn set(&mut self, node: usize, key: &Key) {
        self.cluster.write(node, key, Some(text(&format!("value {}", self.values))));
        self.values += 1;
    }

    fn burst(&mut self, node: usize) {
        for _ in 0..30 {
            let key = key(self.pick(&KEYS[..2]));
            if self.rng.below(5) == 0 {
                self.cluster.write(node, &key, None)
            } else {
                self.set(node, &key)
            }
            self.cluster.run(Duration::from_millis(1));
        }
    }

    /// Returns the nodes that accept requests for a prefix rollback.
    fn planners(&self) -> Vec<usize> {
        let can_plan = |node: &usize| {
            let process = self.cluster.process(*node);
            process.release == Release::Current && process.is_synced()
        };
        self.cluster.running().filter(can_plan).collect()
    }

    fn check_rollbacks(&mut self) {
        let has_only_kills = self.faults.iter().all(|fault| *fault == Fault::Kill);
        for node in self.planners() {
            self.cluster.check_key_rollbacks(node);
            for _ in 0..TARGETS {
                let time = self.draw_target(node);
                let to_us = self.cluster.truth.wall_us(node, time).min(self.cluster.wall_us(node));
                let mut request = request(self.pick(&PREFIXES), to_us);
                let verdict = self.cluster.check_rollback(node, &request);
                *self.verdicts.entry(describe(&verdict)).or_default() += 1;
                let Err(error) = verdict else { continue };
                let must_accept =
                    self.faults.is_empty() || (has_only_kills && self.cluster.was_healthy(node, time));

                assert!(!must_accept, "n{node} refused {request:?} without need: {error}");
                if matches!(error, HistoryError::Behind { .. }) {
                    request.force = true;
                    self.cluster.check_rollback(node, &request).expect("force overrides the refusal");
                }
            }
        }
    }

    /// Returns a random time, or one directly before or after a change.
    fn draw_target(&mut self, node: usize) -> Instant {
        let change = self.pick(&self.cluster.truth.change_times(node));
        let any = self.start
            + Duration::from_micros(self.rng.below(self.cluster.now.since(self.start).as_micros()));
        self.pick(&[any, any, change, change - TICK]).max(self.start)
    }
}

fn describe(verdict: &Verdict) -> &'static str {
    match verdict {
        Ok(_) => "accepted",
        Err(HistoryError::TooOld { .. }) => "before the history",
        Err(HistoryError::Unrecorded { .. }) => "not recorded",
        Err(HistoryError::AmbiguousTime { .. }) => "ambiguous",
        Err(HistoryError::Gap { .. }) => "evicted",
        Err(HistoryError::Behind { .. }) => "behind",
        Err(other) => panic!("unexpected error: {other}"),
    }
}

fn seeds() -> Range<u64> {
    let Ok(text) = std::env::var("ROLLBACK_SEEDS") else { return SEEDS };
    let (start, end) = text.split_once("..").expect("ROLLBACK_SEEDS is a range such as 0..100");
    start.parse().expect("a number")..end.parse().expect("a number")
}

#[test]
fn accepted_rollbacks_restore_what_the_node_returned() {
    let is_verbose = seeds().count() == 1;
    let mut totals = Verdicts::new();
    let mut failed_seeds = Vec::new();
    for seed in seeds() {
        let Ok(verdicts) = catch_unwind(|| Run::new(seed, is_verbose).run()) else {
            println!("seed {seed} failed");
            failed_seeds.push(seed);
            continue;
        };
        for (verdict, count) in verdicts {
            *totals.entry(verdict).or_default() += count;
        }
    }
    let plans: u64 = totals.values().sum();
    println!("{plans} plans: {totals:?}");
    assert!(failed_seeds.is_empty(), "{} seeds failed: {failed_seeds:?}", failed_seeds.len());
    assert!(is_verbose || totals["accepted"] > plans / 2, "most plans were refused");
}

#[test]
fn seeds_that_reach_rare_cases_pass() {
    let purged_value_between_versions = [292, 554];
    let lost_record_with_a_wrong_clock = [2_776, 7_165];
    let ttl_confirmed_after_a_restart = [8_251];
    let concurrent_purges_with_a_fast_clock = [14_097];
    let cases = [
        &purged_value_between_versions[..],
        &lost_record_with_a_wrong_clock,
        &ttl_confirmed_after_a_restart,
        &concurrent_purges_with_a_fast_clock,
    ];
    for seed in cases.concat() {
        Run::new(seed, true).run();
    }
}

#[test]
fn run_depends_only_on_its_seed() {
    for seed in 2..8 {
        assert_eq!(Run::new(seed, false).run(), Run::new(seed, false).run(), "seed {seed}");
    }
}
