/// Participants that die, restart or are cut off, and rollouts that compete for them.
mod participants;
/// Services that restart, keep crashing or need a repair.
mod services;

use crate::support::{apply, at, engine, engines, ms, run_for, set, start, within};
use rumormill_core::store::{Key, Limits, Value};
use rumormill_rollout::{Cause, PREFIX, REPORT_RETENTION, Stage, Status};
use rumormill_sim::shrink::Shrunken;
use rumormill_sim::{
    Act, Defect, Property, RolloutRule, RolloutStep, Scenario, Sim, Symptom, check_until_settled, shrink,
};
use std::collections::BTreeSet;

const KEY: &str = "config";
const SOAK_MS: u64 = 2_000;
const CHECK_MS: u64 = 1_000;
const DEADLINE_MS: u64 = 30_000;

fn step(sim: &mut Sim, step: RolloutStep) {
    apply(sim, Act::Rollout(step));
}

fn deploy(command_ms: u64, check_ms: u64) -> RolloutStep {
    RolloutStep::Deploy {
        nodes: Vec::new(),
        key: KEY.into(),
        command_us: ms(command_ms),
        check_us: ms(check_ms),
    }
}

fn defect(symptom: Symptom, after_ms: u64) -> RolloutStep {
    RolloutStep::Defect(Defect::new("bad", symptom, ms(after_ms)))
}

fn rollout(value: &str) -> RolloutStep {
    timed_rollout(value, SOAK_MS, DEADLINE_MS)
}

fn timed_rollout(value: &str, soak_ms: u64, deadline_ms: u64) -> RolloutStep {
    RolloutStep::Start {
        node: 2,
        key: KEY.into(),
        value: value.into(),
        waves: "1,10%,100%".into(),
        soak_us: ms(soak_ms),
        deadline_us: ms(deadline_ms),
        without_unavailable: false,
    }
}

/// Returns a cluster whose services all use the value "old".
fn cluster(nodes: u32) -> Sim {
    cluster_with(nodes, [deploy(1, CHECK_MS)])
}

fn cluster_with(nodes: u32, setup: impl IntoIterator<Item = RolloutStep>) -> Sim {
    let limits = Limits { deletes_us: ms(10_000), ..Limits::default() };
    let mut sim = start(Scenario::new(nodes).with_limits(limits).with_until(ms(3_600_000)));
    for setup_step in setup {
        step(&mut sim, setup_step);
    }
    set(&mut sim, 0, KEY, "old");
    run_for(&mut sim, 5_000);
    assert!(all_use(&sim, "old"));
    sim
}

fn users_of(sim: &Sim, value: &str) -> Vec<u32> {
    let value = Value::text(value).expect("the value is short");
    (0..sim.nodes())
        .filter(|node| sim.machine(*node).is_some_and(|machine| machine.value == Some(&value)))
        .collect()
}

fn all_use(sim: &Sim, value: &str) -> bool {
    users_of(sim, value).len() == sim.nodes() as usize
}

/// Runs the simulation, and returns the machines that used `value` meanwhile.
fn users_during(sim: &mut Sim, duration_ms: u64, value: &str) -> Vec<u32> {
    let mut users = BTreeSet::new();
    for _ in 0..duration_ms / 100 {
        run_for(sim, 100);
        users.extend(users_of(sim, value));
    }
    users.into_iter().collect()
}

fn stage(sim: &Sim, node: u32) -> Option<Stage> {
    let key = Key::new(KEY).expect("the key is valid");
    Status::read(engine(sim, node).state(), &key).map(|status| status.stage())
}

fn is_committed(sim: &Sim) -> bool {
    (0..sim.nodes()).all(|node| stage(sim, node) == Some(Stage::Committed))
}

/// Runs the scenario, and returns the first property that it violates.
fn violated_guarantee(scenario: &Scenario) -> Option<Property> {
    let checked = check_until_settled(scenario).expect("the scenario is valid");
    assert!(checked.settled || checked.violation.is_some(), "the run ended too early");
    Some(checked.violation?.property)
}

/// Checks that the run is safe with the rule and violates `guarantee` without it. Returns the failing scenario.
fn check_rule(sim: &Sim, rule: RolloutRule, guarantee: Property) -> Scenario {
    let mut scenario = sim.recorded();
    assert_eq!(violated_guarantee(&scenario), None);
    scenario.schedule(ms(0), Act::Rollout(RolloutStep::OmitRule(rule)));
    assert_eq!(violated_guarantee(&scenario), Some(guarantee));
    scenario
}

#[test]
#[ignore = "second tier"]
fn hundred_participants_add_less_than_a_second_per_wave() {
    let mut sim = cluster(100);
    step(&mut sim, rollout("new"));
    let durations = [
        within(&mut sim, DEADLINE_MS, "in the second wave", |sim| users_of(sim, "new").len() == 11),
        within(&mut sim, DEADLINE_MS, "in the third wave", |sim| all_use(sim, "new")),
        within(&mut sim, DEADLINE_MS, "committed", is_committed),
    ];
    println!("the waves took {durations:?}");
    for duration in durations {
        assert!(duration > ms(SOAK_MS), "{durations:?}");
        assert!(duration < ms(SOAK_MS + CHECK_MS + 1_000), "{durations:?}");
    }
}

#[test]
fn cluster_without_a_rollout_sends_no_additional_bytes() {
    let mut plain = start(Scenario::default());
    let mut with_consumers = plain.clone();
    step(&mut with_consumers, deploy(50, CHECK_MS));
    for sim in [&mut plain, &mut with_consumers] {
        set(sim, 0, KEY, "old");
        sim.run_to_end();
    }
    assert!(all_use(&with_consumers, "old"));
    assert_eq!(with_consumers.totals().bytes, plain.totals().bytes);
    assert_eq!(with_consumers.trace_hash(), plain.trace_hash());
}

#[test]
fn bad_value_reaches_one_machine_if_staged_and_all_machines_otherwise() {
    let mut sim = cluster(10);
    step(&mut sim, defect(Symptom::FailsChecks, 100));
    step(&mut sim, rollout("bad"));
    within(&mut sim, 1_000, "staged", |sim| users_of(sim, "bad") == [0]);
    within(&mut sim, 2_000, "reverted", |sim| all_use(sim, "old"));
    for _ in 0..100 {
        run_for(&mut sim, 100);
        assert!(all_use(&sim, "old"));
    }
    assert_eq!(stage(&sim, 9), Some(Stage::Stopped(Cause::Check)));

    set(&mut sim, 2, KEY, "bad");
    run_for(&mut sim, 1_000);
    assert!((0..10).all(|node| sim.machine(node).is_some_and(|machine| machine.is_broken)));
}

#[test]
fn isolated_participant_blocks_later_waves_and_reverts_at_the_deadline() {
    let mut sim = cluster(5);
    step(&mut sim, rollout("new"));
    within(&mut sim, 5_000, "in the second wave", |sim| users_of(sim, "new") == [0, 1]);
    apply(&mut sim, Act::Partition { groups: vec![vec![1]] });
    run_for(&mut sim, DEADLINE_MS - 5_000);
    assert_eq!(users_of(&sim, "new"), [0, 1]);
    within(&mut sim, 5_000, "reverted", |sim| all_use(sim, "old"));
}

#[test]
fn commit_that_is_lost_with_its_writer_is_repeated() {
    let mut sim = cluster(3);
    step(&mut sim, rollout("new"));
    while stage(&sim, 0) != Some(Stage::Committed) {
        assert!(sim.now() < at(DEADLINE_MS));
        sim.step();
    }
    // Each peer's first frame has the commit, and the second has the closed plan.
    for peer in [1, 2] {
        let commit = sim.in_flight().find(|frame| frame.to == peer && frame.sent_at == sim.now());
        apply(&mut sim, Act::Drop { frame: commit.expect("the commit is in flight").id });
    }
    apply(&mut sim, Act::Crash { node: 0 });
    within(&mut sim, 1_000, "closed", |sim| stage(sim, 1) == Some(Stage::Committed));
    let is_staged = |sim: &Sim| sim.machine(1).is_some_and(|machine| machine.is_staged);
    run_for(&mut sim, 500);
    assert!(is_staged(&sim));
    within(&mut sim, 5_000, "stable", |sim| !is_staged(sim));
    assert_eq!(users_of(&sim, "new"), [1, 2]);
    assert_eq!(violated_guarantee(&sim.recorded()), None);
}

#[test]
#[ignore = "second tier"]
fn only_the_closed_plan_remains_after_the_reports_have_expired() {
    let mut sim = cluster(3);
    step(&mut sim, rollout("new"));
    run_for(&mut sim, REPORT_RETENTION.as_millis() + 3 * DEADLINE_MS);
    for engine in engines(&sim) {
        assert_eq!(engine.state().iter_from(PREFIX).count(), 1);
        assert_eq!(engine.state().tombstone_count(), 0);
    }
    assert!(is_committed(&sim));
    step(&mut sim, rollout("newer"));
    within(&mut sim, DEADLINE_MS, "committed", is_committed);
    assert!(all_use(&sim, "newer"));
}

#[test]
fn without_confirmation_a_rejected_value_passes() {
    let mut sim = cluster(3);
    step(&mut sim, defect(Symptom::Rejected, 0));
    step(&mut sim, rollout("bad"));
    check_rule(&sim, RolloutRule::Confirmation, Property::RolloutWaves);
}

#[test]
fn without_confirmation_a_slow_second_consumer_misses_the_soak() {
    let mut sim = cluster(3);
    step(
        &mut sim,
        RolloutStep::Deploy {
            nodes: vec![2],
            key: KEY.into(),
            command_us: ms(4_000),
            check_us: ms(CHECK_MS),
        },
    );
    step(&mut sim, rollout("new"));
    check_rule(&sim, RolloutRule::Confirmation, Property::RolloutCommit);
}

#[test]
fn without_a_fresh_check_a_late_failure_passes() {
    let mut sim = cluster(3);
    step(&mut sim, deploy(1, 20_000));
    step(&mut sim, defect(Symptom::FailsChecks, SOAK_MS - 10));
    step(&mut sim, rollout("bad"));
    check_rule(&sim, RolloutRule::FreshCheck, Property::RolloutWaves);
}

#[test]
fn skipping_an_unreachable_participant_spreads_a_fatal_value() {
    let mut sim = cluster(3);
    step(&mut sim, defect(Symptom::KillsNode, 100));
    step(&mut sim, rollout("bad"));
    check_rule(&sim, RolloutRule::NoSkipping, Property::RolloutWaves);
}

#[test]
fn without_the_start_mark_a_machine_retries_a_fatal_value() {
    let mut sim = cluster(3);
    step(&mut sim, defect(Symptom::KillsMachine, 0));
    step(&mut sim, rollout("bad"));
    // The machine's report must reach neither a peer nor the disk.
    within(&mut sim, 1_000, "planned", |sim| stage(sim, 0).is_some());
    apply(&mut sim, Act::Partition { groups: vec![vec![0]] });
    run_for(&mut sim, 1_000);
    apply(&mut sim, Act::Heal);
    check_rule(&sim, RolloutRule::StartMark, Property::RolloutAttempts);
}

#[test]
fn without_the_restore_an_aborted_value_outlives_the_deadline() {
    let mut sim = cluster(3);
    step(&mut sim, rollout("new"));
    run_for(&mut sim, 1_000);
    step(&mut sim, RolloutStep::Abort { node: 1, key: KEY.into() });
    check_rule(&sim, RolloutRule::Restore, Property::RolloutDeadline);
}

#[test]
fn without_the_plan_timestamp_a_commit_overwrites_an_emergency_write() {
    let mut sim = cluster(4);
    step(&mut sim, RolloutStep::RelayOnly { node: 3 });
    let mut start = rollout("new");
    if let RolloutStep::Start { without_unavailable, .. } = &mut start {
        *without_unavailable = true;
    }
    step(&mut sim, start);
    run_for(&mut sim, 1_000);
    apply(&mut sim, Act::Partition { groups: vec![vec![3]] });
    set(&mut sim, 3, KEY, "fix");
    run_for(&mut sim, 20_000);
    apply(&mut sim, Act::Heal);
    check_rule(&sim, RolloutRule::PlanTimestamp, Property::RolloutOverrides);
}

#[test]
#[ignore = "second tier"]
fn without_the_commit_the_outcome_is_false() {
    let mut sim = cluster(3);
    step(&mut sim, rollout("new"));
    check_rule(&sim, RolloutRule::Commit, Property::RolloutSettling);
}

#[test]
#[ignore = "second tier"]
fn without_the_commit_a_good_rollout_with_an_ample_deadline_stalls() {
    let mut sim = cluster(3);
    step(&mut sim, timed_rollout("new", SOAK_MS, 3_000_000));
    check_rule(&sim, RolloutRule::Commit, Property::RolloutProgress);
}

#[test]
fn shrinking_removes_the_steps_that_a_violation_does_not_need() {
    let mut sim = cluster(5);
    step(&mut sim, RolloutStep::FailMarks { node: 4 });
    step(&mut sim, defect(Symptom::Rejected, 0));
    step(&mut sim, rollout("bad"));
    let scenario = check_rule(&sim, RolloutRule::Confirmation, Property::RolloutWaves);
    let Shrunken { scenario: smaller, violation, .. } =
        shrink::shrink(&scenario, 200).expect("the scenario fails");
    assert_eq!(violation.property, Property::RolloutWaves);
    assert_eq!(smaller.nodes, 2, "two waves need two nodes");
    let steps = |scenario: &Scenario| {
        scenario.acts.iter().filter(|timed| matches!(timed.act, Act::Rollout(_))).count()
    };
    assert_eq!(steps(&smaller), steps(&scenario) - 1);
}

#[test]
fn rollout_continues_identically_in_a_clone_and_in_a_replay() {
    let mut sim = cluster(5);
    step(&mut sim, rollout("new"));
    run_for(&mut sim, 4_000);
    assert!(sim.apply(Act::Rollout(rollout("other"))).is_err());
    let text = serde_json::to_string(&sim.recorded()).expect("scenarios are serializable");
    let replay = Sim::new(serde_json::from_str(&text).expect("the text is a scenario")).expect("it is valid");
    let clone = sim.clone();
    sim.run_until(at(20_000), u32::MAX);
    assert!(is_committed(&sim));
    for mut other in [clone, replay] {
        other.run_until(at(20_000), u32::MAX);
        assert_eq!(other.trace_hash(), sim.trace_hash());
        assert_eq!(other.totals(), sim.totals());
    }
}

#[test]
fn invalid_and_inapplicable_steps_are_refused() {
    let mut sim = cluster(3);
    apply(&mut sim, Act::Crash { node: 1 });
    let cases = [
        (deploy(1, 0), "check interval"),
        (RolloutStep::RelayOnly { node: 3 }, "does not exist"),
        (RolloutStep::StopConsumer { node: 0, consumer: 1 }, "no such consumer"),
        (RolloutStep::Abort { node: 0, key: KEY.into() }, "no rollout"),
        (RolloutStep::Abort { node: 1, key: KEY.into() }, "not ready"),
        (rollout("new"), "participant is unavailable"),
    ];
    for (step, expected) in cases {
        let error = sim.apply(Act::Rollout(step)).expect_err(expected);
        assert!(error.to_string().contains(expected), "{error}");
    }
}
