use super::{
    CHECK_MS, DEADLINE_MS, KEY, SOAK_MS, all_use, check_rule, cluster, defect, is_committed, rollout, stage,
    step, timed_rollout, users_during, users_of, violated_guarantee,
};
use crate::support::{apply, engine, ms, run_for, set, within};
use rumormill_core::store::Key;
use rumormill_rollout::{Cause, Stage, Status};
use rumormill_sim::{Act, Property, RolloutRule, RolloutStep, Sim, Symptom, swarm};

/// Starts a rollout whose value halts each machine 24 s after its arrival, which is 4 s after the end of its soak.
fn roll_out_late_death() -> Sim {
    let mut sim = cluster(4);
    step(&mut sim, defect(Symptom::HaltsMachine, 24_000));
    step(&mut sim, timed_rollout("bad", 20_000, 120_000));
    sim
}

#[test]
fn late_death_stops_the_rollout_before_its_next_wave() {
    let mut sim = roll_out_late_death();
    // The second wave has started before the first machine dies.
    assert_eq!(users_during(&mut sim, 130_000, "bad"), [0, 1]);
    assert!(all_use(&sim, "old"));
}

#[test]
fn without_live_participants_a_late_death_spreads() {
    check_rule(&roll_out_late_death(), RolloutRule::LiveParticipants, Property::RolloutParticipants);
}

#[test]
#[ignore = "second tier"]
fn swarm_detects_the_omission_of_live_participants() {
    let violates_guarantee = |seed| {
        let mut scenario = swarm::rollout_scenario(seed);
        scenario.schedule(ms(0), Act::Rollout(RolloutStep::OmitRule(RolloutRule::LiveParticipants)));
        violated_guarantee(&scenario) == Some(Property::RolloutParticipants)
    };
    assert!((0..500).any(violates_guarantee));
}

/// Returns a cluster whose last participant has finished its soak while it was cut off.
fn isolate_last_participant() -> Sim {
    let mut sim = cluster(3);
    step(&mut sim, timed_rollout("new", 20_000, 120_000));
    within(&mut sim, 50_000, "in the last wave", |sim| all_use(sim, "new"));
    apply(&mut sim, Act::Partition { groups: vec![vec![2]] });
    run_for(&mut sim, 35_000);
    sim
}

#[test]
fn isolated_last_participant_does_not_commit_alone() {
    let mut sim = isolate_last_participant();
    step(&mut sim, RolloutStep::Abort { node: 0, key: KEY.into() });
    run_for(&mut sim, 60_000);
    apply(&mut sim, Act::Heal);
    assert!(users_during(&mut sim, 60_000, "new").is_empty());
}

#[test]
#[ignore = "second tier"]
fn participant_that_reconnects_before_the_deadline_does_not_commit_an_aborted_value() {
    for delay_ms in (0..2_000).step_by(100) {
        let mut sim = isolate_last_participant();
        step(&mut sim, RolloutStep::Abort { node: 0, key: KEY.into() });
        run_for(&mut sim, delay_ms);
        apply(&mut sim, Act::Heal);
        run_for(&mut sim, 60_000);
        assert!(all_use(&sim, "old"), "healed after {delay_ms} ms");
    }
}

#[test]
fn stalled_rollout_continues_when_the_partition_heals() {
    let mut sim = isolate_last_participant();
    assert_eq!(stage(&sim, 2), Some(Stage::Live));
    apply(&mut sim, Act::Heal);
    within(&mut sim, 40_000, "committed", is_committed);
}

#[test]
fn restart_does_not_extend_the_deadline() {
    let mut sim = cluster(3);
    step(&mut sim, rollout("new"));
    step(&mut sim, RolloutStep::StopConsumer { node: 1, consumer: 0 });
    run_for(&mut sim, 1_000);
    assert_eq!(users_of(&sim, "new"), [0]);
    apply(&mut sim, Act::Crash { node: 2 });
    apply(&mut sim, Act::Partition { groups: vec![vec![2]] });
    run_for(&mut sim, DEADLINE_MS - 5_000);
    apply(&mut sim, Act::Restart { node: 2, data: true, moved: false });
    within(&mut sim, DEADLINE_MS - 5_000, "expired", |sim| {
        stage(sim, 2) == Some(Stage::Stopped(Cause::Deadline))
    });
}

#[test]
fn one_of_two_concurrent_rollouts_for_a_service_commits() {
    let mut sim = cluster(2);
    let keys = [KEY, "limits"];
    let consumer = RolloutStep::Deploy {
        nodes: Vec::new(),
        key: keys[1].into(),
        command_us: ms(1),
        check_us: ms(CHECK_MS),
    };
    step(&mut sim, consumer);
    set(&mut sim, 0, keys[1], "old");
    run_for(&mut sim, 3_000);
    for (node, key) in (0..).zip(keys) {
        let start = RolloutStep::Start {
            node,
            key: key.into(),
            value: "new".into(),
            waves: "2".into(),
            soak_us: ms(SOAK_MS),
            deadline_us: ms(DEADLINE_MS),
            without_unavailable: false,
        };
        step(&mut sim, start);
    }
    run_for(&mut sim, DEADLINE_MS / 2);
    let store = engine(&sim, 0).state();
    let stages = keys.map(|key| Status::read(store, &Key::new(key).unwrap()).unwrap().stage());
    assert!(stages.contains(&Stage::Committed), "{stages:?}");
    assert!(stages.contains(&Stage::Stopped(Cause::Abort)), "{stages:?}");
}
