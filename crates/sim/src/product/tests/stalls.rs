//! Each kind of stall, its end, and the rollbacks that follow a halt or a stall.

use super::admission::{HUBS, LIMIT, TRIAL_SECONDS, deploy, fleet, reached_count, run_until_confirmed, view};
use crate::product::cluster::{Cluster, Stop};
use crate::product::fleet::{Kind, start_deployment};
use crate::product::site::{Files, Flaw};
use crate::product::support::BUNDLE;
use crate::product::truth::FOREVER;
use rumormill_agent::request::{ResumeStall, RollBackBundle};
use rumormill_api::deployments::DeployRequest;
use rumormill_api::inventory::Obstacle;
use rumormill_api::revisions::{BundleRollback, BundleRollbackView};
use rumormill_core::Duration;

fn stall(cluster: &Cluster) -> Option<Obstacle> {
    view(cluster).admission.filter(|admission| admission.is_stalled)?.obstacle
}

fn resume_stall(cluster: &mut Cluster) -> Result<(), String> {
    let response = cluster.request(0, ResumeStall { key: BUNDLE.into() });
    response.expect("the hub runs").map_err(|error| error.to_string())
}

fn passed_machines(cluster: &Cluster) -> Vec<usize> {
    let version = view(cluster).version.expect("the key has a bundle");
    cluster.deploy_observer.versions[&version].accepted_on.iter().copied().collect()
}

fn preview_rollback(cluster: &mut Cluster) -> Result<BundleRollbackView, String> {
    let mut request = BundleRollback::default();
    request.dry_run = true;
    let response = cluster.request(0, RollBackBundle { key: BUNDLE.into(), request });
    response.expect("the hub runs").map_err(|error| error.to_string())
}

/// Breaks the service on the machines that have passed, and waits until the running trials have ended.
fn break_passed_machines(cluster: &mut Cluster) {
    for node in passed_machines(cluster) {
        cluster.site(node).broken_until = FOREVER;
    }
    cluster.run(Duration::from_secs(2 * TRIAL_SECONDS));
}

#[test]
#[ignore = "second tier"]
fn resume_excuses_only_the_machines_that_are_failing_after_their_pass() {
    let mut cluster = fleet(&[Kind::Member], 12, 0);
    deploy(&mut cluster, "good", None);
    run_until_confirmed(&mut cluster, LIMIT, TRIAL_SECONDS);
    let first = passed_machines(&cluster);
    break_passed_machines(&mut cluster);
    assert_eq!(stall(&cluster), Some(Obstacle::FailingMachines));
    let reached = reached_count(&cluster);
    cluster.run(Duration::from_secs(30));
    assert_eq!(reached_count(&cluster), reached);

    assert_eq!(resume_stall(&mut cluster), Ok(()));
    assert_eq!(stall(&cluster), None);
    run_until_confirmed(&mut cluster, LIMIT, 2 * TRIAL_SECONDS);
    // The excused machines recover, and as many others fail.
    let mut others = passed_machines(&cluster);
    others.retain(|node| !first.contains(node));
    for (excused, other) in first.iter().zip(others) {
        cluster.site(*excused).broken_until = cluster.now;
        cluster.site(other).broken_until = FOREVER;
    }
    cluster.run(Duration::from_secs(15));
    assert!(reached_count(&cluster) > reached);
    assert_eq!(stall(&cluster), Some(Obstacle::FailingMachines), "{:?}", view(&cluster).admission);
}

#[test]
fn repair_exempts_the_unhealthy_machines_that_have_no_spare_place() {
    let mut cluster = fleet(&[Kind::Leaf], 6, 0);
    for site in cluster.sites.values_mut() {
        site.is_degraded = true;
    }
    cluster.run(Duration::from_secs(12));
    deploy(&mut cluster, "second", None);
    cluster.run(Duration::from_secs(60));
    assert_eq!(stall(&cluster), Some(Obstacle::Unhealthy));
    assert_eq!(reached_count(&cluster), LIMIT);

    let mut body = DeployRequest::default();
    body.max_failures = Some(1);
    body.repair = true;
    start_deployment(&mut cluster, "repair", &Files::default(), body);
    cluster.run(Duration::from_secs(10));
    assert_eq!(reached_count(&cluster), 6);
}

#[test]
#[ignore = "second tier"]
fn deployment_in_which_no_trial_starts_is_stalled_until_one_does() {
    let mut cluster = fleet(&[Kind::Member, Kind::Leaf], 4, 0);
    deploy(&mut cluster, "second", Some(Flaw::Template));
    cluster.run(Duration::from_secs(170));
    assert_eq!(stall(&cluster), None);
    cluster.run(Duration::from_secs(30));
    for _ in 0..60 {
        assert_eq!(stall(&cluster), Some(Obstacle::NoProgress));
        assert_eq!(cluster.process_mut(0).agent.deployment_incident_count("stall"), 1);
        cluster.run(Duration::from_secs(1));
    }

    for site in cluster.sites.values_mut() {
        site.has_template_key = true;
        site.process.as_mut().expect("sync runs").state.handle_data_change();
    }
    cluster.run(Duration::from_secs(8));
    assert_eq!(stall(&cluster), None);
    run_until_confirmed(&mut cluster, 4, 3 * TRIAL_SECONDS);
}

#[test]
fn resume_of_a_stall_never_lifts_a_halt() {
    let mut cluster = fleet(&[Kind::Leaf], 4, 0);
    deploy(&mut cluster, "bad", Some(Flaw::Check));
    cluster.run(Duration::from_secs(10));
    let error = resume_stall(&mut cluster).expect_err("the bundle is halted");
    assert!(error.contains("is halted, not stalled"), "{error}");
    assert!(view(&cluster).halt.is_some());
}

#[test]
#[ignore = "second tier"]
fn rollback_refuses_a_target_that_was_stopped_when_it_was_replaced() {
    for is_stalled in [false, true] {
        // The first machine passes each bundle before the others return. Their next failure then replaces the first in their reports.
        let mut cluster = fleet(&[Kind::Member], 4, 0);
        let returns_at = cluster.now + Duration::from_secs(60);
        for node in HUBS + 1..HUBS + 4 {
            cluster.site(node).kill_sync(returns_at);
        }
        cluster.run(Duration::from_secs(25));
        let files = Files {
            flaws_by_node: (HUBS + 1..HUBS + 4).map(|node| (node, Flaw::Check)).collect(),
            is_late: false,
        };
        let mut body = DeployRequest::default();
        body.max_failures = Some(1);
        start_deployment(&mut cluster, "second", &files, body.clone());
        run_until_confirmed(&mut cluster, 1, TRIAL_SECONDS);
        if is_stalled {
            break_passed_machines(&mut cluster);
        }
        cluster.run(Duration::from_secs(30));
        assert_eq!(view(&cluster).is_stalled(), is_stalled);
        assert_eq!(view(&cluster).halt.is_none(), is_stalled);

        body.max_failures = None;
        start_deployment(&mut cluster, "third", &files, body);
        cluster.run(Duration::from_secs(20));
        let error = preview_rollback(&mut cluster).expect_err("the second bundle was stopped");
        assert!(error.contains("halted or stalled, so its revision second"), "{error}");
        assert!(error.contains("--to"), "{error}");
    }
}

#[test]
fn rollback_warns_of_a_target_that_had_not_reached_all_machines() {
    for (confirmed_count, is_unfinished) in [(1, true), (3, false)] {
        let mut cluster = fleet(&[Kind::Member], 3, 0);
        deploy(&mut cluster, "second", None);
        run_until_confirmed(&mut cluster, confirmed_count, 3 * TRIAL_SECONDS);
        // A machine that is offline would also get the bundle without a limit.
        for node in HUBS..HUBS + 3 {
            if !passed_machines(&cluster).contains(&node) {
                cluster.switch_off(node, Stop::Kill);
            }
        }
        cluster.run(Duration::from_secs(5));
        deploy(&mut cluster, "third", None);
        let preview = preview_rollback(&mut cluster).expect("the history is complete");
        assert_eq!(preview.to.and_then(|to| to.revision).as_deref(), Some("second"));
        assert_eq!(preview.is_unfinished, is_unfinished);
    }
}
