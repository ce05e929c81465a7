//! The stored formats, and the times at which trials start and end. The product swarm tests the guarantees.

mod safeguards;

use super::*;
use crate::keys::fleet::bundle::Bundle;
use rumormill_api::exact::Json;
use rumormill_api::inventory::MachineCause;
use rumormill_api::reports::{Evidence, ReportBody, ReportResponse, TrialEvidence, TrialPhase};
use rumormill_api::rollouts::ConsumerView;
use rumormill_core::{Duration, Instant, record};
use std::collections::BTreeSet;

const BUNDLE: &str = r#"{"bundle":1,"revision":"old","service":"shop","created_us":1,"soak_ms":30000,
    "warm_up_ms":0,"spread_ms":60000,"unchecked":false,"force":false,"digest":"d","archive":"a"}"#;

const JOURNAL: &str = r#"{"good_release":1,"needs_reload":false,"versions":[
    {"version":"v","attempts":3,"failure":"uplink","has_passed":false,"is_rejected":true}]}"#;

fn start(seed: u64, journal: Journal, good: Option<Release>) -> Installer {
    let config = InstallerConfig { key: "conf".into(), service: "shop".into(), path: "/etc".into(), seed };
    let stored = StoredReleases { journal, active: good.clone(), good, previous: None, last_number: 1 };
    Installer::new(config, stored, Instant::ZERO)
}

fn old_release() -> Option<Release> {
    Bundle::parse(BUNDLE).map(|bundle| Release { number: 1, bundle })
}

fn machine(seed: u64) -> Installer {
    start(seed, serde_json::from_str(JOURNAL).unwrap(), old_release())
}

/// Offers a new bundle for 30 minutes, and returns the seconds in which the machine switches its link. `change` receives the
/// evidence of a healthy machine, and whether that runs the new bundle.
fn switch_times(seed: u64, change: impl Fn(&mut Evidence, bool)) -> Vec<u64> {
    let steps = run(&mut machine(seed), &BUNDLE.replace("old", "new"), 0..1_800, change);
    times_of(&steps, |step| matches!(step, Step::Switch(_)))
}

fn times_of(steps: &[(u64, Step)], is_selected: impl Fn(&Step) -> bool) -> Vec<u64> {
    steps.iter().filter(|(_, step)| is_selected(step)).map(|(second, _)| *second).collect()
}

/// Offers a bundle, and returns the steps with their times. `change` is as for [`switch_times`].
fn run(
    state: &mut Installer,
    bundle: &str,
    seconds: std::ops::Range<u64>,
    change: impl Fn(&mut Evidence, bool),
) -> Vec<(u64, Step)> {
    run_with_results(state, bundle, seconds, change, |_| Ok(()))
}

fn run_with_results(
    state: &mut Installer,
    bundle: &str,
    seconds: std::ops::Range<u64>,
    change: impl Fn(&mut Evidence, bool),
    perform: impl Fn(&Step) -> Result<(), MachineCause>,
) -> Vec<(u64, Step)> {
    let mut node = HealthyNode::with_bundle(bundle);
    let mut steps = Vec::new();
    for second in seconds {
        let now = Instant::ZERO + Duration::from_secs(second);
        let mut response = node.respond(state.report_body(), now);
        change(&mut response.evidence, state.active().is_some_and(|active| active.number != 1));
        state.handle_responses(ConsumerView::default(), response, now);
        while let Some(step) = state.next_step(now) {
            state
                .finish_step(perform(&step).map_err(|cause| StepError { cause, output: String::new() }), now);
            steps.push((second, step));
        }
    }
    steps
}

/// A node that offers a bundle, grants every turn, and reports that all checks and connection tests pass.
struct HealthyNode {
    response: ReportResponse,
    turn_since_us: Option<u64>,
}

impl HealthyNode {
    fn with_bundle(bundle: &str) -> Self {
        let mut response = ReportResponse::default();
        response.stamp = bundle.into();
        response.value = Some(serde_json::from_str::<Json>(bundle).unwrap());
        Self { response, turn_since_us: None }
    }

    fn respond(&mut self, body: ReportBody, now: Instant) -> ReportResponse {
        let now_us = now.as_micros();
        let has_turn = !matches!(body.trial.unwrap().phase, TrialPhase::Idle | TrialPhase::Passed);
        self.turn_since_us = has_turn.then(|| self.turn_since_us.unwrap_or(now_us));
        let mut trial = TrialEvidence::default();
        trial.turn_since_us = self.turn_since_us;
        trial.dial_passed_since_us = Some(now_us);
        trial.caught_up_us = Some(now_us);
        let mut response = self.response.clone();
        let evidence = &mut response.evidence;
        evidence.now_us = now_us;
        evidence.passed_since_us = Some(now_us);
        evidence.is_healthy = true;
        evidence.has_checks = true;
        evidence.is_connected = true;
        evidence.is_acknowledged = body.report.needs_ack;
        evidence.trial = Some(trial);
        response
    }
}

fn set_dial_failing(evidence: &mut Evidence, is_failing: bool) {
    let trial = evidence.trial.as_mut().unwrap();
    if is_failing {
        trial.dial_failed_since_us = trial.dial_passed_since_us.take();
    }
}

fn state_and_cause(state: &mut Installer) -> (&'static str, Option<MachineCause>) {
    let report = state.report_body().report;
    (report.state.as_str(), report.cause)
}

fn trial_durations(change: impl Fn(&mut Evidence, bool)) -> Vec<u64> {
    switch_times(0, change).chunks(2).map(|trial| trial[1] - trial[0]).collect()
}

fn set_failing(evidence: &mut Evidence, is_failing: bool) {
    evidence.is_healthy = !is_failing;
    evidence.failed_since_us = is_failing.then_some(evidence.now_us);
}

#[test]
fn bundle_journal_and_report_keep_their_formats() {
    let mut report = machine(0).report_body().report;
    // Stored reports of 0.8.0 and earlier have this flag.
    report.knows_options = true;
    let bytes = record::encode(&report);
    assert_eq!(
        String::from_utf8_lossy(&bytes),
        "\x04shop\x04/etc\x01\x04conf\x01\x1031e4b8d2c4e9c30a\x01\x03old\0\0\0\x01\0\x01\0\x01\0\0\0\x01"
    );
}

#[test]
fn trials_are_spread_over_the_stated_time() {
    let starts: Vec<u64> = (0..100).flat_map(|seed| switch_times(seed, |_, _| ())).collect();
    assert_eq!(starts.len(), 100);
    let ten_second_periods: BTreeSet<u64> =
        starts.iter().map(|second| second.saturating_sub(2) / 10).collect();
    assert_eq!(ten_second_periods, (0..6).collect());
}

#[test]
fn trial_waits_for_a_connection_a_health_check_and_the_end_of_maintenance() {
    assert!(switch_times(0, |evidence, _| evidence.is_connected = false).is_empty());
    assert!(switch_times(0, |evidence, _| evidence.has_checks = false).is_empty());
    assert!(switch_times(0, |evidence, _| evidence.is_in_maintenance = true).is_empty());
}

#[test]
fn version_that_fails_its_checks_is_tried_once() {
    assert_eq!(trial_durations(set_failing), [11]);
    assert_eq!(trial_durations(|evidence, _| set_failing(evidence, true)), [31]);
}

#[test]
fn inconclusive_trial_ends_at_its_time_limit_and_runs_three_times() {
    assert_eq!(trial_durations(|evidence, _| evidence.is_acknowledged = false), [63; 3]);
    assert_eq!(trial_durations(|evidence, _| evidence.passed_since_us = None), [330; 3]);
}

#[test]
fn forced_bundle_is_current_only_after_a_new_health_check() {
    let mut state = machine(0);
    let mut response = ReportResponse::default();
    response.stamp = "new".into();
    response.value = serde_json::from_str(&BUNDLE.replace("false", "true")).unwrap();
    response.evidence.is_healthy = true;
    response.evidence.now_us = 2;
    for (checked_us, expected) in [(1, "trying"), (1, "trying"), (2, "current")] {
        response.evidence.passed_since_us = Some(checked_us);
        state.handle_responses(ConsumerView::default(), response.clone(), Instant::ZERO);
        while state.next_step(Instant::ZERO).is_some() {
            state.finish_step(Ok(()), Instant::ZERO);
        }
        assert_eq!(state.report_body().report.state.as_str(), expected);
    }
}

/// Offers a new bundle for ten minutes, during which `--check` has this result. Returns the number of checks, and stores the
/// journal in `journal`.
fn count_checks(state: &mut Installer, check_passes: bool, journal: &mut Journal) -> usize {
    let mut node = HealthyNode::with_bundle(&BUNDLE.replace("old", "new"));
    let mut checks = 0;
    for second in 0..600 {
        let now = Instant::ZERO + Duration::from_secs(second);
        let response = node.respond(state.report_body(), now);
        state.handle_responses(ConsumerView::default(), response, now);
        while let Some(step) = state.next_step(now) {
            let mut result = Ok(());
            match step {
                Step::Save(saved) => *journal = saved,
                Step::Prepare { .. } => {
                    checks += 1;
                    if !check_passes {
                        result = Err(StepError { cause: MachineCause::Check, output: "failed".into() });
                    }
                }
                _ => {}
            }
            state.finish_step(result, now);
        }
    }
    checks
}

#[test]
fn each_new_process_repeats_a_failed_check_once() {
    let mut journal: Journal = serde_json::from_str(JOURNAL).unwrap();
    let start = |journal: &Journal| start(0, journal.clone(), old_release());
    for _ in 0..5 {
        let mut state = start(&journal);
        assert_eq!(count_checks(&mut state, false, &mut journal), 1);
        assert_eq!(state.report_body().report.state.as_str(), "rejected");
    }
    let mut state = start(&journal);
    assert_eq!(count_checks(&mut state, true, &mut journal), 1);
    assert_eq!(state.active().unwrap().bundle.fields.revision, "new");
    assert_eq!(state.report_body().report.state.as_str(), "current");
}

#[test]
fn machine_without_a_good_bundle_keeps_repeating_a_failed_check() {
    let mut journal = Journal::default();
    let mut state = start(0, journal.clone(), None);
    let checks = count_checks(&mut state, false, &mut journal);
    assert!((4..40).contains(&checks), "{checks}");
    assert_eq!(state.report_body().report.state.as_str(), "failing");
}

#[test]
fn trial_ends_with_ten_seconds_without_the_old_files() {
    let mut state = machine(0);
    let steps = run(&mut state, &BUNDLE.replace("old", "new"), 0..200, |_, _| ());
    let switched = times_of(&steps, |step| matches!(step, Step::Switch(_)));
    let retired = times_of(&steps, |step| *step == Step::RetireAllBut(2));
    let accepted =
        times_of(&steps, |step| matches!(step, Step::Save(saved) if saved.good_release == Some(2)));
    assert_eq!(retired, [switched[0] + 22]);
    assert_eq!(accepted, [retired[0] + 12]);

    let mut state = machine(0);
    let failing_from_us = (retired[0] + 10) * 1_000_000;
    run(&mut state, &BUNDLE.replace("old", "new"), 0..200, |evidence, is_new| {
        set_failing(evidence, is_new && evidence.now_us >= failing_from_us);
    });
    assert_eq!(state_and_cause(&mut state), ("rejected", Some(MachineCause::OldFiles)));
}

#[test]
fn version_that_blocks_new_connections_is_rejected_after_three_attempts() {
    assert_eq!(trial_durations(set_dial_failing), [63; 3]);
    let mut state = machine(0);
    run(&mut state, &BUNDLE.replace("old", "new"), 0..600, set_dial_failing);
    assert_eq!(state_and_cause(&mut state), ("rejected", Some(MachineCause::NewConnection)));
}

#[test]
fn machine_that_could_not_connect_before_needs_no_new_connection() {
    assert_eq!(switch_times(0, |evidence, _| set_dial_failing(evidence, true)).len(), 1);
}

#[test]
fn trial_that_awaits_its_acknowledgement_does_not_repeat_a_successful_dial() {
    let mut state = machine(1);
    let bundle = BUNDLE.replace("old", "new");
    let mut dials_while_confirming = Vec::new();
    for second in 0..600 {
        run(&mut state, &bundle, second..second + 1, |evidence, _| evidence.is_acknowledged = false);
        let body = state.report_body();
        if body.report.needs_ack {
            dials_while_confirming.push(body.trial.unwrap().needs_dial);
        }
    }
    assert_eq!(dials_while_confirming[1..20], [false; 19]);
}

#[test]
fn outages_of_the_hub_use_no_attempt() {
    let mut state = machine(0);
    let outage_ends_us = std::cell::Cell::new(0);
    // Each trial meets an outage that lasts for another 20 seconds after its restore.
    let steps = run(&mut state, &BUNDLE.replace("old", "new"), 0..900, |evidence, is_new| {
        if is_new {
            outage_ends_us.set(evidence.now_us + 20_000_000);
        }
        set_dial_failing(evidence, evidence.now_us < outage_ends_us.get());
    });
    assert!(times_of(&steps, |step| matches!(step, Step::Prepare { .. })).len() > 5);
    run(&mut state, &BUNDLE.replace("old", "new"), 900..1_100, |_, _| ());
    assert_eq!(state_and_cause(&mut state), ("current", None));
    assert_eq!(state.active().unwrap().bundle.fields.revision, "new");
}

#[test]
fn trial_waits_for_its_turn_but_a_forced_bundle_does_not() {
    let deny_turn = |evidence: &mut Evidence, _| evidence.trial.as_mut().unwrap().turn_since_us = None;
    assert!(switch_times(0, deny_turn).is_empty());
    let steps = run(&mut machine(0), &BUNDLE.replace("false", "true"), 0..10, deny_turn);
    assert_eq!(times_of(&steps, |step| matches!(step, Step::Switch(_))), [0]);
}

#[test]
fn bundle_with_a_failure_limit_waits_for_a_catch_up_and_for_the_end_of_a_halt() {
    let bundle = BUNDLE.replace("old", "new").replace('}', r#","max_failures":1}"#);
    let count_switches = |change: fn(&mut Evidence, bool)| {
        times_of(&run(&mut machine(0), &bundle, 0..200, change), |step| matches!(step, Step::Switch(_))).len()
    };
    assert_eq!(count_switches(|_, _| ()), 1);
    assert_eq!(count_switches(|evidence, _| evidence.is_halted = true), 0);
    assert_eq!(count_switches(|evidence, _| evidence.trial.as_mut().unwrap().caught_up_us = Some(0)), 0);
}

#[test]
fn rollback_reuses_the_previous_release_until_a_purge() {
    for is_purged in [false, true] {
        let mut state = machine(0);
        run(&mut state, &BUNDLE.replace("false", "true"), 0..5, |_, _| ());
        run(&mut state, &BUNDLE.replace("false", "true").replace("old", "new"), 5..10, |_, _| ());
        let mut response = ReportResponse::default();
        response.stamp = state.report_body().known_stamp.unwrap();
        response.purged_until_us = u64::from(is_purged);
        state.handle_responses(ConsumerView::default(), response, Instant::ZERO + Duration::from_secs(10));
        assert_eq!(state.kept_releases().contains(&2), !is_purged);
        let steps = run(&mut state, &BUNDLE.replace("false", "true"), 10..15, |_, _| ());
        let reused = times_of(&steps, |step| matches!(step, Step::Reuse(release) if release.number == 2));
        assert_eq!(reused.len(), usize::from(!is_purged));
        assert_eq!(state.active().unwrap().bundle.fields.revision, "old");
    }
}

#[test]
fn stops_during_a_check_use_no_attempt() {
    let mut journal: Journal = serde_json::from_str(JOURNAL).unwrap();
    let bundle = BUNDLE.replace("old", "new").replace("60000", "0");
    for _ in 0..5 {
        let mut node = HealthyNode::with_bundle(&bundle);
        let mut state = start(0, journal.clone(), old_release());
        // The first response offers the bundle, and the second grants the turn.
        for _ in 0..2 {
            let response = node.respond(state.report_body(), Instant::ZERO);
            state.handle_responses(ConsumerView::default(), response, Instant::ZERO);
            state.update_schedule(Instant::ZERO);
        }
        let mut has_checked = false;
        while let Some(step) = state.next_step(Instant::ZERO) {
            match step {
                Step::Save(saved) => journal = saved,
                Step::Prepare { .. } => {
                    has_checked = true;
                    state.handle_stop(Instant::ZERO);
                }
                step => panic!("{step:?} follows the stop"),
            }
            state.finish_step(Ok(()), Instant::ZERO);
        }
        assert!(has_checked);
    }
}

#[test]
fn rejected_data_is_tried_again_only_while_the_service_is_unhealthy() {
    let bundle = BUNDLE.replace('}', r#","try_keys":true}"#);
    let good = Bundle::parse(&bundle).map(|bundle| Release { number: 1, bundle });
    let mut state = start(0, serde_json::from_str(JOURNAL).unwrap(), good);
    let count_trials = |steps: &[(u64, Step)]| {
        times_of(steps, |step| matches!(step, Step::Prepare { registers_of: None, .. })).len()
    };
    state.set_new_data(Some("moved".into()), Instant::ZERO);
    assert_eq!(state_and_cause(&mut state), ("pending", None));
    assert_eq!(count_trials(&run(&mut state, &bundle, 0..600, set_failing)), 1);
    assert_eq!(state_and_cause(&mut state), ("failing", Some(MachineCause::Data)));

    // The old backend disappears, and the new one now works.
    let steps = run(&mut state, &bundle, 600..700, |evidence, is_new| set_failing(evidence, !is_new));
    assert_eq!(count_trials(&steps), 1);
    assert_eq!(state_and_cause(&mut state), ("current", None));
}

#[test]
fn failed_save_is_not_reported_once_the_journal_is_unchanged_again() {
    let mut state = machine(0);
    state.set_outdated(true);
    assert!(matches!(state.next_step(Instant::ZERO), Some(Step::Save(_))));
    state.finish_step(Err(StepError { cause: MachineCause::Disk, output: "full".into() }), Instant::ZERO);
    assert_eq!(state_and_cause(&mut state), ("failing", Some(MachineCause::Disk)));

    // This cancels the refresh, for which the journal had changed.
    state.handle_stop(Instant::ZERO);
    assert_eq!(state.next_step(Instant::ZERO), None);
    assert_eq!(state_and_cause(&mut state), ("current", None));
}

#[test]
fn version_that_blocks_incoming_connections_is_rejected() {
    let mut state = machine(0);
    run(&mut state, &BUNDLE.replace("old", "new"), 0..600, |evidence, is_new| {
        evidence.trial.as_mut().unwrap().accepted_us = (!is_new).then_some(evidence.now_us);
    });
    assert_eq!(state_and_cause(&mut state), ("rejected", Some(MachineCause::NewConnection)));
}

#[test]
fn rollback_does_not_try_rejected_data_again() {
    let bundle = BUNDLE.replace('}', r#","try_keys":true}"#);
    let good = Bundle::parse(&bundle).map(|bundle| Release { number: 1, bundle });
    let mut state = start(0, serde_json::from_str(JOURNAL).unwrap(), good);
    state.set_new_data(Some("bad".into()), Instant::ZERO);
    run(&mut state, &bundle, 0..200, set_failing);
    let trusted = bundle.replace("false", "true");
    run(&mut state, &trusted, 200..210, |_, _| ());
    state.set_new_data(Some("bad".into()), Instant::ZERO + Duration::from_secs(210));
    let steps = run(&mut state, &trusted, 210..400, |_, _| ());
    assert!(times_of(&steps, |step| matches!(step, Step::Switch(_))).is_empty());
}

fn large_bundle() -> String {
    let archive = format!(r#""archive":"{}""#, crate::fleet::chunks::ChunkHash([7; 32]));
    BUNDLE.replace(r#""bundle":1"#, r#""bundle":3"#).replace(r#""archive":"a""#, &archive)
}

#[test]
fn waiting_for_chunks_is_pending_and_uses_no_attempt() {
    let mut state = machine(0);
    let steps =
        run_with_results(&mut state, &large_bundle(), 0..3_600, |_, _| (), |_| Err(MachineCause::Chunks));
    assert!(steps.len() > 1_000, "the delay between fetches has grown");
    assert!(steps.iter().all(|(_, step)| matches!(step, Step::Fetch(_))));
    assert_eq!(state_and_cause(&mut state), ("pending", Some(MachineCause::Chunks)));
    assert_eq!(state.report_body().trial.unwrap().phase, TrialPhase::Idle);

    let steps = run(&mut state, &large_bundle(), 3_600..3_700, |_, _| ());
    assert_eq!(times_of(&steps, |step| matches!(step, Step::Fetch(_))).len(), 1);
    assert_eq!(times_of(&steps, |step| matches!(step, Step::Switch(_))).len(), 1);
    assert_eq!(state_and_cause(&mut state), ("current", None));
    assert_eq!(state.bundle_to_fetch(), None);
}

#[test]
fn damaged_chunk_is_a_failure_that_keeps_the_files() {
    let mut state = machine(0);
    let steps =
        run_with_results(&mut state, &large_bundle(), 0..3_600, |_, _| (), |_| Err(MachineCause::Invalid));
    assert!(steps.len() < 100, "the fetch has no backoff");
    assert!(steps.iter().all(|(_, step)| matches!(step, Step::Fetch(_))));
    assert_eq!(state_and_cause(&mut state), ("failing", Some(MachineCause::Invalid)));
}

fn switched_revisions(steps: &[(u64, Step)]) -> Vec<&str> {
    let mut revisions = Vec::new();
    for (_, step) in steps {
        if let Step::Switch(release) = step {
            revisions.push(release.bundle.fields.revision.as_str());
        }
    }
    revisions
}

#[test]
fn only_a_successor_lets_a_trial_finish_and_only_a_healthy_one() {
    let bundle = |revision: &str, created_us: u64| {
        let created = format!(r#""created_us":{created_us}"#);
        BUNDLE.replace("old", revision).replace("60000", "0").replace(r#""created_us":1"#, &created)
    };
    for (next, is_healthy, finishes) in [
        (bundle("successor", 6), true, true),
        (bundle("repair", 6), false, false),
        (bundle("rollback", 4), true, false),
        (bundle("forced", 6).replace("false", "true"), true, false),
        ("null".to_owned(), true, false),
    ] {
        let mut state = machine(0);
        run(&mut state, &bundle("tried", 5), 0..10, |_, _| ());
        let steps = run(&mut state, &next, 10..60, |evidence, _| evidence.is_healthy = is_healthy);
        let expected = if finishes { "successor" } else { "old" };
        assert_eq!(switched_revisions(&steps)[0], expected, "{next}");
    }
}
