use super::{
    CHECK_MS, DEADLINE_MS, KEY, SOAK_MS, all_use, check_rule, cluster, cluster_with, defect, deploy,
    is_committed, rollout, stage, step, timed_rollout, users_during, users_of,
};
use crate::support::{ms, run_for, set, start, within};
use rumormill_rollout::{Cause, Stage};
use rumormill_sim::{Property, RolloutRule, RolloutStep, Scenario, ServiceBehaviour, StartOptions, Symptom};

fn restarting_service(startup_ms: u64, failures: u32) -> RolloutStep {
    let mut service = ServiceBehaviour::default();
    service.restarts = true;
    service.startup_us = ms(startup_ms);
    service.failures = failures;
    RolloutStep::Service(service)
}

#[test]
#[ignore = "second tier"]
fn without_the_warm_up_a_restart_reverts_a_good_value() {
    let mut sim = cluster_with(3, [deploy(2_000, CHECK_MS), restarting_service(0, 1)]);
    step(&mut sim, timed_rollout("new", SOAK_MS, 3_000_000));
    check_rule(&sim, RolloutRule::WarmUp, Property::RolloutProgress);
}

#[test]
fn restart_that_outlasts_its_command_needs_a_warm_up_or_a_higher_threshold() {
    let cases = [
        (None, 1, Stage::Stopped(Cause::Check)),
        (Some(ms(500)), 1, Stage::Stopped(Cause::Check)),
        (Some(ms(3_000)), 1, Stage::Committed),
        (None, 4, Stage::Committed),
    ];
    for (warm_up, failures, expected) in cases {
        let mut sim = cluster(3);
        let mut options = StartOptions::default();
        options.warm_up_us = warm_up;
        step(&mut sim, RolloutStep::Options(options));
        step(&mut sim, restarting_service(2_000, failures));
        step(&mut sim, rollout("new"));
        run_for(&mut sim, DEADLINE_MS);
        assert_eq!(stage(&sim, 2), Some(expected), "warm-up {warm_up:?}, {failures} failures");
    }
}

#[test]
fn default_warm_up_ends_after_ten_seconds_although_the_command_runs() {
    let mut sim = cluster(3);
    step(&mut sim, deploy(20_000, CHECK_MS));
    run_for(&mut sim, 25_000);
    step(&mut sim, restarting_service(0, 1));
    step(&mut sim, rollout("new"));
    run_for(&mut sim, 10_000);
    assert_eq!(stage(&sim, 0), Some(Stage::Live));
    run_for(&mut sim, 2 * CHECK_MS);
    assert_eq!(stage(&sim, 0), Some(Stage::Stopped(Cause::Check)));
}

#[test]
fn without_accumulated_failures_a_crash_loop_passes() {
    let mut sim = cluster(3);
    step(&mut sim, restarting_service(0, 4));
    step(&mut sim, defect(Symptom::CrashLoop, 500));
    step(&mut sim, timed_rollout("bad", 15_000, 60_000));
    check_rule(&sim, RolloutRule::AccumulatedFailures, Property::RolloutWaves);
    assert_eq!(users_during(&mut sim, 20_000, "bad"), [0]);
    assert!(all_use(&sim, "old"));
}

#[test]
fn repair_commits_only_a_value_that_makes_the_service_healthy() {
    let mut sim = cluster(3);
    step(&mut sim, defect(Symptom::FailsChecks, 0));
    set(&mut sim, 0, KEY, "bad");
    run_for(&mut sim, 3_000);
    let mut options = StartOptions::default();
    options.repair = true;
    step(&mut sim, RolloutStep::Options(options));

    step(&mut sim, rollout("bad too"));
    assert_eq!(users_during(&mut sim, 15_000, "bad too"), [0]);
    assert_eq!(stage(&sim, 2), Some(Stage::Stopped(Cause::Check)));
    step(&mut sim, rollout("new"));
    within(&mut sim, DEADLINE_MS, "committed", is_committed);
}

/// A consumer cannot distinguish a slow restore from one that hangs with the broken value, so a repair interrupts both.
#[test]
fn repair_that_interrupts_a_restore_and_fails_is_followed_by_another_restore() {
    let mut sim = start(Scenario::new(3).with_until(ms(3_600_000)));
    step(&mut sim, deploy(10_000, CHECK_MS));
    set(&mut sim, 0, KEY, "old");
    within(&mut sim, 15_000, "loaded", |sim| all_use(sim, "old"));
    step(&mut sim, defect(Symptom::Rejected, 0));
    step(&mut sim, timed_rollout("new", SOAK_MS, 15_000));
    run_for(&mut sim, 16_000);
    assert_eq!(users_of(&sim, "new"), [0]);

    let mut options = StartOptions::default();
    options.repair = true;
    step(&mut sim, RolloutStep::Options(options));
    step(&mut sim, rollout("bad"));
    within(&mut sim, 15_000, "rejected", |sim| stage(sim, 2) == Some(Stage::Stopped(Cause::Command)));
    assert_eq!(users_of(&sim, "new"), [0], "the repair must have interrupted the first restore");
    within(&mut sim, 10_000, "restored", |sim| all_use(sim, "old"));
    check_rule(&sim, RolloutRule::Restore, Property::RolloutDeadline);
}
