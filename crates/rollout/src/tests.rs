//! Rollbacks, purges and the cost of closed plans, on replicas whose exchanges and clocks the tests control.

extern crate std;

use crate::registers::{closing_write, write_report};
use crate::*;
use alloc::string::String;
use alloc::{format, vec};
use core::cell::Cell;
use rumormill_core::hash::part;
use rumormill_core::id::{Generation, NodeId};
use rumormill_core::state::State;
use rumormill_core::store::{Key, Store, Value};
use rumormill_core::time::{Duration, Instant};

const KEY: &str = "app/config";
const PURGE_MARK: &str = "rumormill:purged";
const HOUR_S: u64 = 3_600;

std::thread_local! {
    static PLAN_READS: Cell<u64> = const { Cell::new(0) };
}

pub(crate) fn count_plan_read() {
    PLAN_READS.set(PLAN_READS.get() + 1);
}

fn key(name: &str) -> Key {
    Key::new(name).unwrap()
}

#[derive(Clone)]
struct Replica {
    store: Store,
    eraser: Eraser,
    history: Duration,
    now: Instant,
}

impl Replica {
    fn new(name: &str) -> Self {
        let store = Store::new(NodeId::new(name).unwrap(), Generation(1));
        Self { store, eraser: Eraser::default(), history: Duration::ZERO, now: Instant::from_micros(1) }
    }

    fn with_key(name: &str) -> Self {
        let mut replica = Self::new(name);
        replica.set(KEY);
        replica
    }

    fn set(&mut self, name: &str) {
        self.store.set(&key(name), Value::bytes(b"stable").unwrap(), None, self.now).unwrap();
    }

    fn apply(&mut self, writes: impl IntoIterator<Item = Write>) {
        for write in writes {
            write.apply(&mut self.store, self.now).unwrap();
        }
    }

    /// Starts a rollout whose value is its [`quote`].
    fn start(&mut self, name: &str) -> Option<Plan> {
        let known_purge_us = Some(purge_mark(&self.store));
        let proposal = Proposal {
            key: key(name),
            value: Value::bytes(quote(known_purge_us).as_bytes()).unwrap(),
            service: "shop".into(),
            waves: vec![vec![self.store.writer().node.clone()]],
            soak: Duration::ZERO,
            deadline: DEADLINE_MAX,
            allows_unchecked: false,
            token: String::new(),
            options: Options { known_purge_us, ..Options::default() },
        };
        let (plan, writes) = start(proposal, &self.store, self.now).ok()?;
        self.apply(writes);
        Some(plan)
    }

    fn report_failure(&mut self, plan: &Plan) {
        let node = self.store.writer().node.clone();
        let failure = Failure::new(Cause::Command, Some(&node), quote(plan.options.known_purge_us), self.now);
        self.apply([write_report(plan, &node, &Report::Failed(failure))]);
    }

    fn close_if_ended(&mut self, name: &str) {
        if let Some(status) = Status::read(&self.store, &key(name)).filter(|status| !status.is_running()) {
            self.apply(closing_write(&status.plan, status.outcome(self.now), status.value.as_ref()));
        }
    }

    fn fail_rollout(&mut self, name: &str) {
        let plan = self.start(name).unwrap();
        self.report_failure(&plan);
        self.close_if_ended(name);
    }

    /// Advances the clock and makes a decision. Returns the number of writes.
    fn run(&mut self, seconds: u64) -> usize {
        self.now = self.now + Duration::from_secs(seconds);
        let retention = Retention { history: self.history, purged_until_us: &|_| purge_mark(&self.store) };
        let writes = self.eraser.decide(&retention, &self.store, self.now);
        let count = writes.len();
        self.apply(writes);
        count
    }

    fn receive(&mut self, from: &Self) {
        let request = self.store.digest(None);
        if let Some(part) = from.store.delta(&request, from.now) {
            self.store.merge(part.delta, None, self.now).unwrap();
        }
    }

    fn contains(&self, text: &str) -> bool {
        let mut values = self.store.register_writes_from("").filter_map(|(_, write)| write.value);
        values.any(
            |value| matches!(value, Value::Bytes(bytes) if String::from_utf8_lossy(bytes).contains(text)),
        )
    }

    fn stage(&self) -> Option<Stage> {
        Status::read(&self.store, &key(KEY)).map(|status| status.stage())
    }

    fn latest_change(&self) -> LatestChange {
        LatestChange::of(&key(KEY), &self.store, self.now)
    }
}

fn purge_mark(store: &Store) -> u64 {
    store.register(&key(PURGE_MARK)).is_some().into()
}

/// Returns the value and output of a rollout. They are secret unless it started after the purge.
fn quote(known_purge_us: Option<u64>) -> &'static str {
    if known_purge_us == Some(0) { "secret" } else { "public" }
}

#[test]
fn stopped_rollout_is_the_latest_change_for_an_hour_or_until_a_write() {
    let mut replica = Replica::with_key("a");
    let plan = replica.start(KEY).unwrap();
    assert_eq!(replica.latest_change(), LatestChange::RunningRollout);
    let mut behind = replica.clone();
    behind.apply(closing_write(&plan, Outcome { committed_at: Some(behind.now), failure: None }, None));
    assert_eq!(behind.latest_change(), LatestChange::MissingCommit);

    replica.report_failure(&plan);
    replica.run(HOUR_S - 1);
    assert_eq!(replica.latest_change(), LatestChange::StoppedRollout);
    let mut written = replica.clone();
    written.set(KEY);
    assert_eq!(written.latest_change(), LatestChange::Write);
    let mut deleted = replica.clone();
    deleted.store.delete(&key(KEY), deleted.now);
    assert_eq!(deleted.latest_change(), LatestChange::Write);
    replica.run(1);
    assert_eq!(replica.latest_change(), LatestChange::Write);
}

#[test]
fn output_lasts_as_long_as_the_history_or_the_incident_also_across_a_restart() {
    for (history_s, lifetime_s) in [(0, HOUR_S), (60, HOUR_S), (5 * HOUR_S, 5 * HOUR_S)] {
        let mut replica = Replica { history: Duration::from_secs(history_s), ..Replica::with_key("a") };
        replica.fail_rollout(KEY);
        assert_eq!(replica.run(lifetime_s - 2), 0);
        replica.eraser = Eraser::default();
        assert_eq!(replica.run(1), 0);
        assert!(replica.contains("secret"));
        replica.run(1);
        assert!(!replica.contains("secret"));
        assert_eq!(replica.stage(), Some(Stage::Stopped(Cause::Command)));
    }
}

#[test]
fn other_nodes_erase_after_the_turn_of_the_writer() {
    let mut writer = Replica::with_key("a");
    writer.fail_rollout(KEY);
    writer.start(KEY);
    let mut other = Replica::new("b");
    other.receive(&writer);
    assert_eq!(writer.run(0), 1);
    assert_eq!(other.run(0), 0);
    assert_eq!(other.clone().run(15), 1);
    other.eraser.take_turn(other.now);
    assert_eq!(other.run(0), 1);
}

#[test]
fn purge_covers_a_plan_without_options_by_its_timestamp() {
    let mut plan = Replica::with_key("a").start(KEY).unwrap();
    let mark_us = covering_purge_us(&plan);
    plan.options = Options::default();
    assert!(purge::is_purged(&plan, mark_us));
    assert!(!purge::is_purged(&plan, mark_us - 1));
}

#[test]
#[ignore = "second tier"]
fn purge_erases_every_copy_in_any_order_of_events() {
    for seed in 0..500 {
        let mut replicas = ["a", "b", "c"].map(Replica::with_key);
        run_random_events(&mut replicas, seed);
        // The third node hands over its copies and never returns.
        let [mut a, mut b, c] = replicas;
        a.receive(&c);
        for _ in 0..4 {
            b.receive(&a);
            a.receive(&b);
            a.run(15);
            b.run(15);
        }
        for mut replica in [a, b] {
            assert_eq!(replica.run(15), 0, "seed {seed}");
            let latest = Status::read(&replica.store, &key(KEY)).unwrap().plan.id;
            // The value of the latest plan remains until the protocol closes that plan.
            let records = registers::PlanRecord::read_all(&replica.store, &key(KEY));
            for record in &records {
                assert!(record.plan.id == latest || record.staged_value.is_none(), "seed {seed}");
                assert_ne!(record.failed_value, Value::bytes(b"secret").ok(), "seed {seed}");
                assert!(
                    record.outcome.failure.iter().all(|failure| failure.output != "secret"),
                    "seed {seed}"
                );
            }
            replica.store.delete(&records[0].to_write().unwrap().key, replica.now);
            assert!(!replica.contains("secret"), "seed {seed}");
        }
    }
}

/// Starts, fails and closes rollouts on replicas that exchange their writes rarely. One of them purges the key.
fn run_random_events(replicas: &mut [Replica; 3], seed: u64) {
    let mut plans = vec![replicas[0].start(KEY).unwrap()];
    for step in 0..40 {
        let draw = |name: &str, count: usize| (part(name, &[seed, step]) % count as u64) as usize;
        let other = replicas[draw("other", 3)].clone();
        let replica = &mut replicas[draw("replica", 3)];
        match draw("event", 4) {
            0 => plans.extend(replica.start(KEY)),
            1 => replica.report_failure(&plans[draw("plan", plans.len())]),
            2 => replica.close_if_ended(KEY),
            _ => replica.receive(&other),
        }
        let stage = replica.stage();
        if step == seed % 40 {
            replica.set(PURGE_MARK);
            replica.apply(purge(&key(KEY), &replica.store, replica.now));
        }
        replica.run(draw("seconds", 4) as u64);
        assert_eq!(replica.stage(), stage, "seed {seed}");
    }
}

#[test]
fn round_reads_only_the_plans_that_have_changed() {
    let mut replica = Replica::with_key("a");
    let mut protocol = Rollouts::default();
    let mut count_reads = |replica: &mut Replica| {
        PLAN_READS.set(0);
        protocol.read_plans(&replica.store, replica.now);
        replica.run(1);
        PLAN_READS.get()
    };
    count_reads(&mut replica);
    replica.fail_rollout(KEY);
    let reads_for_one_rollout = count_reads(&mut replica);

    // These changes overflow the store's log.
    for number in 0..200 {
        let name = format!("key{number}");
        replica.set(&name);
        replica.fail_rollout(&name);
    }
    assert!(count_reads(&mut replica) >= 3 * 200);
    replica.set("other");
    assert_eq!(count_reads(&mut replica), 0);
    replica.fail_rollout("other");
    assert_eq!(count_reads(&mut replica), reads_for_one_rollout);
}

#[test]
fn failed_value_without_output_remains_until_a_purge_or_the_end_of_the_retention() {
    let mut failed = Replica::with_key("a");
    let plan = failed.start(KEY).unwrap();
    let node = NodeId::new("a").unwrap();
    let failure = Failure::new(Cause::Check, Some(&node), "", failed.now);
    failed.apply([write_report(&plan, &node, &Report::Failed(failure))]);
    failed.close_if_ended(KEY);
    failed.run(3_000);
    assert_eq!(failed_value(&failed.store, &key(KEY)), Value::bytes(b"secret").ok());

    let mut expired = failed.clone();
    expired.run(601);
    // A stored purge of 0.4.0 has only the mark.
    let mut marked = failed.clone();
    marked.set(PURGE_MARK);
    marked.run(1);
    let mut purged = failed.clone();
    purged.apply(purge(&key(KEY), &purged.store, purged.now));
    for replica in [expired, marked, purged] {
        assert!(!replica.contains("secret"));
        assert_eq!(replica.stage(), Some(Stage::Stopped(Cause::Check)));
    }
}

#[test]
fn failed_value_is_dropped_if_the_outcome_would_not_fit_beside_it() {
    let mut replica = Replica::with_key("a");
    let plan = replica.start(KEY).unwrap();
    let failure = Failure::new(Cause::Check, None, "", replica.now);
    let largest = Value::bytes(&vec![1; rumormill_core::store::VALUE_BYTES_MAX]).unwrap();
    replica.apply(closing_write(
        &plan,
        Outcome { committed_at: None, failure: Some(failure) },
        Some(&largest),
    ));
    assert_eq!(replica.stage(), Some(Stage::Stopped(Cause::Check)));
    assert_eq!(failed_value(&replica.store, &key(KEY)), None);
}
