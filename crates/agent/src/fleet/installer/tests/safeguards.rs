//! The admission of a trial, and its test of a lost uplink.

use super::*;
use rumormill_api::reports::{Admission, PlaceStage};

fn bundle_with_admission(spread_ms: u64) -> String {
    BUNDLE
        .replace("old", "new")
        .replace('}', &format!(r#","max_failures":1,"admission_spread_ms":{spread_ms}}}"#))
}

#[test]
fn start_of_a_limited_bundle_depends_on_the_admission_and_on_an_explicit_spread() {
    use Admission::{Granted, Offered, Waiting};
    let start_time = |bundle: &str, admission, is_healthy| {
        let steps = run(&mut machine(0), bundle, 0..100, |evidence, _| {
            evidence.admission = admission;
            evidence.is_healthy = is_healthy;
            evidence.spread_position_ppm = Some(500_000);
        });
        times_of(&steps, |step| matches!(step, Step::Switch(_))).first().copied()
    };
    let bundle = bundle_with_admission(0);
    assert_eq!(start_time(&bundle, Some(Waiting), true), None);
    assert_eq!(start_time(&bundle, Some(Offered), true), None);
    assert_eq!(start_time(&bundle, Some(Granted), true), Some(1));
    assert_eq!(start_time(&bundle, Some(Waiting), false), Some(6));
    assert_eq!(start_time(&bundle_with_admission(20_000), Some(Granted), true), Some(11));
    // The limit has been removed.
    assert_eq!(start_time(&bundle, None, true), Some(31));
}

#[test]
fn place_outlasts_a_restart_unless_the_bundle_was_never_judged() {
    let started = Some(PlaceStage::Started);
    for (result, stage) in
        [(Ok(()), started), (Err(MachineCause::Check), started), (Err(MachineCause::Template), None)]
    {
        let mut state = machine(0);
        let grant = |evidence: &mut Evidence, _| evidence.admission = Some(Admission::Granted);
        let perform = |step: &Step| if matches!(step, Step::Prepare { .. }) { result } else { Ok(()) };
        run_with_results(&mut state, &bundle_with_admission(0), 0..5, grant, perform);
        let saved = serde_json::to_string(&state.saved_journal).unwrap();
        let mut restarted = start(0, serde_json::from_str(&saved).unwrap(), old_release());
        assert_eq!(restarted.report_body().report.place.map(|place| place.stage), stage, "{result:?}");
    }
}

fn first_switch(steps: &[(u64, Step)]) -> Option<u64> {
    times_of(steps, |step| matches!(step, Step::Switch(_))).first().copied()
}

fn grant(evidence: &mut Evidence) {
    evidence.admission = Some(Admission::Granted);
    evidence.admission_covers_unhealthy = true;
}

#[test]
fn unhealthy_machine_waits_for_a_spare_place() {
    let mut state = machine(0);
    let bundle = bundle_with_admission(0);
    let steps = run(&mut state, &bundle, 0..100, |evidence, _| {
        grant(evidence);
        evidence.admission = Some(Admission::Offered);
        evidence.is_healthy = false;
    });
    assert_eq!(first_switch(&steps), None);
    let report = state.report_body().report;
    assert_eq!(report.place, None);
    assert_eq!(report.spare_place.map(|place| place.stage), Some(PlaceStage::Claimed));

    // The claim stays in its pool although the service has recovered.
    run(&mut state, &bundle, 100..103, |evidence, _| grant(evidence));
    let report = state.report_body().report;
    assert_eq!(report.place, None);
    assert_eq!(report.spare_place.map(|place| place.stage), Some(PlaceStage::Started));
    assert!(!report.has_broken_service);

    run(&mut state, &bundle, 103..110, set_failing);
    assert!(state.report_body().report.has_broken_service);
}

#[test]
fn maintenance_returns_the_place_unless_the_bundle_may_have_done_harm() {
    let bundle = bundle_with_admission(0);
    for (is_failing, has_crashed, keeps_place) in
        [(false, false, false), (true, false, true), (false, true, true)]
    {
        let mut state = machine(0);
        run(&mut state, &bundle, 0..5, |evidence, is_new| {
            grant(evidence);
            set_failing(evidence, is_new && is_failing);
        });
        if has_crashed {
            state = start(0, state.saved_journal.clone().unwrap(), old_release());
            let steps = run(&mut state, &bundle, 5..20, |evidence, _| grant(evidence));
            assert!(first_switch(&steps).is_some());
        }
        run(&mut state, &bundle, 20..25, |evidence, _| evidence.is_in_maintenance = true);
        assert_eq!(state_and_cause(&mut state), ("failing", Some(MachineCause::Interrupted)));
        let has_place = state.report_body().report.place.is_some();
        assert_eq!(has_place, keeps_place, "failing: {is_failing}, crashed: {has_crashed}");
    }
}

#[test]
fn spread_counts_from_the_removal_of_the_limit() {
    for is_healthy in [true, false] {
        let steps = run(&mut machine(0), &bundle_with_admission(0), 0..300, |evidence, _| {
            evidence.is_healthy = is_healthy;
            evidence.spread_position_ppm = Some(500_000);
            if evidence.now_us < 200_000_000 {
                grant(evidence);
                evidence.admission = Some(Admission::Waiting);
            }
        });
        assert_eq!(first_switch(&steps), Some(231));
    }
}

/// Returns a machine whose node had an uplink until second 10.
fn machine_with_uplink() -> Installer {
    let mut state = machine(0);
    run(&mut state, BUNDLE, 0..10, |evidence, _| evidence.has_uplink = Some(true));
    state
}

/// Returns the time at which the machine accepts a new bundle without a spread, while no new connection works.
fn acceptance_without_dials(state: &mut Installer, from_s: u64, has_uplink: Option<bool>) -> u64 {
    let bundle = BUNDLE.replace("old", "new").replace("60000", "0");
    let steps = run(state, &bundle, from_s..from_s + 900, |evidence, _| {
        evidence.has_uplink = has_uplink;
        set_dial_failing(evidence, true);
    });
    assert!(first_switch(&steps) <= Some(from_s + 1), "the first attempt has waited");
    let trial_count = times_of(&steps, |step| matches!(step, Step::Prepare { .. })).len();
    assert!(trial_count <= 2, "the machine has made {trial_count} attempts");
    times_of(&steps, |step| matches!(step, Step::Save(saved) if saved.good_release > Some(1)))[0]
}

#[test]
fn machine_that_has_just_lost_its_uplink_deploys_only_after_ten_minutes() {
    assert!((640..700).contains(&acceptance_without_dials(&mut machine_with_uplink(), 10, Some(false))));
    // A firewall spares the established connection.
    assert!((640..700).contains(&acceptance_without_dials(&mut machine_with_uplink(), 10, Some(true))));

    let mut booted = start(0, machine_with_uplink().saved_journal.unwrap(), old_release());
    assert!((630..690).contains(&acceptance_without_dials(&mut booted, 0, Some(false))));
}

#[test]
fn machine_without_a_recent_uplink_deploys_immediately() {
    assert!(acceptance_without_dials(&mut machine(0), 0, Some(false)) < 40);
    // Its seed has left.
    assert!(acceptance_without_dials(&mut machine_with_uplink(), 10, None) < 50);

    let mut offline = machine_with_uplink();
    run(&mut offline, BUNDLE, 10..700, |evidence, _| evidence.has_uplink = Some(false));
    let mut booted = start(0, offline.saved_journal.clone().unwrap(), old_release());
    assert!(acceptance_without_dials(&mut offline, 700, Some(false)) < 740);
    assert!(acceptance_without_dials(&mut booted, 0, Some(false)) < 40);
}

#[test]
fn bundle_can_repair_a_lost_uplink() {
    let mut state = machine_with_uplink();
    let bundle = BUNDLE.replace("old", "new").replace("60000", "0");
    run(&mut state, &bundle, 10..50, |evidence, is_new| {
        evidence.has_uplink = Some(is_new);
        set_dial_failing(evidence, !is_new);
    });
    assert_eq!(state_and_cause(&mut state), ("current", None));
    assert_eq!(state.active().unwrap().bundle.fields.revision, "new");
}

#[test]
fn retry_that_awaits_its_uplink_does_not_ask_for_its_admission() {
    let mut state = machine_with_uplink();
    let bundle = bundle_with_admission(0);
    for second in 10..300 {
        run(&mut state, &bundle, second..second + 1, |evidence, _| {
            grant(evidence);
            evidence.admission_covers_retries = true;
            evidence.has_uplink = Some(false);
            set_dial_failing(evidence, true);
        });
        assert!(!state.report_body().report.is_starting, "at second {second}");
    }
    assert_eq!(state_and_cause(&mut state), ("failing", Some(MachineCause::NewConnection)));
}
