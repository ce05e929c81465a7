//! The stored formats, and the times at which trials start and end. The product swarm tests the guarantees.

use super::*;
use crate::deploy::Bundle;
use rumormill_api::exact::Json;
use rumormill_api::inventory::MachineCause;
use rumormill_api::reports::{Evidence, ReportResponse};
use rumormill_api::rollouts::ConsumerView;
use rumormill_core::{Duration, Instant, record};
use std::collections::BTreeSet;

const BUNDLE: &str = r#"{"bundle":1,"revision":"old","service":"shop","created_us":1,"soak_ms":30000,
    "warm_up_ms":0,"spread_ms":60000,"unchecked":false,"force":false,"digest":"d","archive":"a"}"#;

const JOURNAL: &str = r#"{"good_release":1,"needs_reload":false,"versions":[
    {"version":"v","attempts":3,"failure":"uplink","has_passed":false,"is_rejected":true}]}"#;

fn machine(seed: u64) -> SyncState {
    let config = SyncConfig { key: "conf".into(), service: "shop".into(), path: "/etc".into(), seed };
    let good = Bundle::parse(BUNDLE).map(|bundle| Release { number: 1, bundle });
    SyncState::new(config, serde_json::from_str(JOURNAL).unwrap(), good.clone(), good, Instant::ZERO)
}

/// Offers a new bundle for 30 minutes, and returns the seconds in which the machine switches its link. `change` receives the
/// evidence of a healthy machine, and whether that runs the new bundle.
fn switch_times(seed: u64, change: impl Fn(&mut Evidence, bool)) -> Vec<u64> {
    let mut state = machine(seed);
    let mut response = ReportResponse::default();
    response.stamp = "new".into();
    response.value = Some(serde_json::from_str::<Json>(&BUNDLE.replace("old", "new")).unwrap());
    let mut times = Vec::new();
    for second in 0..1_800 {
        let now = Instant::ZERO + Duration::from_secs(second);
        let mut response = response.clone();
        let evidence = &mut response.evidence;
        evidence.now_us = now.as_micros();
        evidence.passed_since_us = Some(evidence.now_us);
        evidence.is_healthy = true;
        evidence.has_checks = true;
        evidence.is_connected = true;
        evidence.is_acknowledged = state.report_body().report.needs_ack;
        change(evidence, times.len() % 2 == 1);
        state.handle_responses(ConsumerView::default(), response, now);
        while let Some(step) = state.next_step(now) {
            if matches!(step, Step::Switch(_)) {
                times.push(second);
            }
            state.finish_step(Ok(()), now);
        }
    }
    times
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
    let bytes = record::encode(&machine(0).report_body().report);
    assert_eq!(
        String::from_utf8_lossy(&bytes),
        "\x04shop\x04/etc\x01\x04conf\x01\x1031e4b8d2c4e9c30a\x01\x03old\0\0\0\x01"
    );
}

#[test]
fn trials_are_spread_over_the_stated_time() {
    let starts: Vec<u64> = (0..100).flat_map(|seed| switch_times(seed, |_, _| ())).collect();
    assert_eq!(starts.len(), 100);
    let ten_second_periods: BTreeSet<u64> =
        starts.iter().map(|second| second.saturating_sub(1) / 10).collect();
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
    assert_eq!(trial_durations(|evidence, _| evidence.is_acknowledged = false), [62; 3]);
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
fn count_checks(state: &mut SyncState, check_passes: bool, journal: &mut Journal) -> usize {
    let mut response = ReportResponse::default();
    response.stamp = "new".into();
    response.value = serde_json::from_str(&BUNDLE.replace("old", "new")).unwrap();
    response.evidence.is_healthy = true;
    response.evidence.has_checks = true;
    response.evidence.is_connected = true;
    let mut checks = 0;
    for second in 0..600 {
        let now = Instant::ZERO + Duration::from_secs(second);
        response.evidence.now_us = now.as_micros();
        response.evidence.passed_since_us = Some(now.as_micros());
        response.evidence.is_acknowledged = state.report_body().report.needs_ack;
        state.handle_responses(ConsumerView::default(), response.clone(), now);
        while let Some(step) = state.next_step(now) {
            let mut result = Ok(());
            match step {
                Step::Save(saved) => *journal = saved,
                Step::Prepare(_) => {
                    checks += 1;
                    if !check_passes {
                        result = Err(StepError { cause: MachineCause::Check, output: "failed".into() });
                    }
                }
                Step::Switch(_) | Step::Reload => {}
            }
            state.finish_step(result, now);
        }
    }
    checks
}

#[test]
fn each_new_process_repeats_a_failed_check_once() {
    let good = machine(0).good;
    let mut journal: Journal = serde_json::from_str(JOURNAL).unwrap();
    let start = |journal: &Journal| {
        SyncState::new(machine(0).config, journal.clone(), good.clone(), good.clone(), Instant::ZERO)
    };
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
    let mut state = SyncState::new(machine(0).config, journal.clone(), None, None, Instant::ZERO);
    let checks = count_checks(&mut state, false, &mut journal);
    assert!((4..40).contains(&checks), "{checks}");
    assert_eq!(state.report_body().report.state.as_str(), "failing");
}
