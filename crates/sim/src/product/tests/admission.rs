//! D7: the number of machines that a bad bundle reaches does not grow with the fleet. Also the time that a good one takes.

use crate::product::cluster::{Cluster, Stop};
use crate::product::fleet::{Kind, Layout, confirmed_count, start_deployment, start_fleet};
use crate::product::site::{Files, Flaw};
use crate::product::support::{BUNDLE, key};
use crate::product::truth::FOREVER;
use rumormill_agent::request::{ResumeDeployment, RollBackBundle};
use rumormill_api::deployments::DeployRequest;
use rumormill_api::inventory::DeploymentView;
use rumormill_api::revisions::BundleRollback;
use rumormill_core::Duration;

pub(super) const HUBS: usize = 2;

const MACHINES: usize = 12;

pub(super) const LIMIT: usize = 2;

/// The length of a trial with a soak of one second, including the tests before it.
pub(super) const TRIAL_SECONDS: u64 = 18;

const FLEETS: [&[Kind]; 4] =
    [&[Kind::Member], &[Kind::Site], &[Kind::Leaf], &[Kind::Member, Kind::Site, Kind::Leaf]];

/// Starts two hubs, and machines of these kinds that have a good bundle and the default interval of checks.
pub(super) fn fleet(kinds: &[Kind], count: usize, seed: u64) -> Cluster {
    println!("{kinds:?} with seed {seed}");
    let layout = Layout {
        hub_count: HUBS,
        kinds: kinds.iter().copied().cycle().take(count).collect(),
        check_interval: Duration::from_secs(10),
        has_shared_uplink: false,
    };
    start_fleet(&layout, seed)
}

/// Deploys a bundle that has this flaw on every machine.
pub(super) fn deploy(cluster: &mut Cluster, revision: &str, flaw: Option<Flaw>) {
    let mut files = Files::default();
    if let Some(flaw) = flaw {
        files.flaws_by_node.extend(cluster.sites.keys().map(|node| (*node, flaw)));
    }
    let mut body = DeployRequest::default();
    body.max_failures = Some(LIMIT as u32);
    start_deployment(cluster, revision, &files, body);
}

pub(super) fn view(cluster: &Cluster) -> DeploymentView {
    cluster.agent(0).deployment(&key(BUNDLE))
}

/// Returns the number of machines whose link has ever pointed to the present bundle.
pub(super) fn reached_count(cluster: &Cluster) -> usize {
    let version = view(cluster).version.expect("the key has a bundle");
    cluster.deploy_observer.versions[&version].trials_by_node.len()
}

#[track_caller]
pub(super) fn run_until_confirmed(cluster: &mut Cluster, count: usize, seconds_max: u64) {
    for _ in 0..seconds_max {
        cluster.run(Duration::from_secs(1));
        if confirmed_count(cluster) >= count {
            return;
        }
    }
    panic!("fewer than {count} machines are confirmed after {seconds_max} s: {:?}", view(cluster));
}

fn resume(cluster: &mut Cluster) -> bool {
    cluster.request(0, ResumeDeployment { key: BUNDLE.into() }) == Some(Ok(()))
}

#[test]
#[ignore = "second tier"]
fn bundle_that_fails_everywhere_reaches_only_as_many_machines_as_its_limit() {
    for kinds in FLEETS {
        for (seed, flaw) in
            (0..).zip([Flaw::Unhealthy, Flaw::KillsService, Flaw::KillsUplink, Flaw::KillsSync])
        {
            let mut cluster = fleet(kinds, MACHINES, seed);
            deploy(&mut cluster, "bad", Some(flaw));
            cluster.run(Duration::from_secs(150));
            assert_eq!(reached_count(&cluster), LIMIT, "{flaw:?}");
            assert!(cluster.needs_resume(0), "{flaw:?}: {:?}", view(&cluster));
            assert_eq!(view(&cluster).halt.is_none(), flaw == Flaw::KillsUplink, "{flaw:?}");
        }
    }
}

#[test]
#[ignore = "second tier"]
fn machines_that_return_together_share_the_same_places() {
    for kinds in FLEETS {
        for seed in 0..5 {
            let mut cluster = fleet(kinds, MACHINES, seed);
            for site in cluster.sites.values_mut() {
                site.kill_sync(cluster.now + Duration::from_secs(40));
            }
            cluster.run(Duration::from_secs(30));
            deploy(&mut cluster, "bad", Some(Flaw::KillsService));
            cluster.run(Duration::from_secs(60));
            assert_eq!(reached_count(&cluster), LIMIT);
        }
    }
}

#[test]
#[ignore = "second tier"]
fn bad_bundle_reaches_twice_its_limit_at_most_whatever_the_health_of_forty_machines() {
    #[derive(Debug, Clone, Copy)]
    enum State {
        BootTogether,
        BootOneByOne,
        Degraded,
        Outage,
    }
    for kind in [Kind::Member, Kind::Leaf] {
        for state in [State::BootTogether, State::BootOneByOne, State::Degraded, State::Outage] {
            let mut cluster = fleet(&[kind], 40, 0);
            let machines: Vec<usize> = cluster.sites.keys().copied().collect();
            for node in &machines {
                cluster.site(*node).start_time = Duration::from_secs(8);
                match state {
                    State::BootTogether | State::BootOneByOne => cluster.switch_off(*node, Stop::Shutdown),
                    State::Degraded => cluster.site(*node).is_degraded = true,
                    State::Outage => cluster.site(*node).broken_until = cluster.now + Duration::from_secs(40),
                }
            }
            cluster.run(Duration::from_secs(10));
            deploy(&mut cluster, "bad", Some(Flaw::KillsService));
            for node in machines {
                match state {
                    State::BootTogether => cluster.boot(node),
                    State::BootOneByOne => {
                        cluster.boot(node);
                        cluster.run(Duration::from_secs(3));
                    }
                    State::Degraded | State::Outage => {}
                }
            }
            cluster.run(Duration::from_secs(70));
            let count = reached_count(&cluster);
            assert!((LIMIT..=2 * LIMIT).contains(&count), "{count} with {state:?}");
            assert!(cluster.needs_resume(0), "{state:?}: {:?}", view(&cluster));
        }
    }
}

#[test]
#[ignore = "second tier"]
fn broken_machines_get_a_good_bundle_and_neither_delay_nor_halt_the_others() {
    // Eight healthy leaves need two rounds. Of twelve members, three run trials at once.
    for (kind, rounds) in [(Kind::Leaf, 2), (Kind::Member, 3)] {
        let mut cluster = fleet(&[kind], MACHINES, 0);
        for node in HUBS..HUBS + 4 {
            cluster.site(node).broken_until = FOREVER;
        }
        cluster.run(Duration::from_secs(15));
        deploy(&mut cluster, "good", None);
        run_until_confirmed(&mut cluster, MACHINES - 4, TRIAL_SECONDS * rounds);
        cluster.run(Duration::from_secs(90));
        assert_eq!(reached_count(&cluster), MACHINES);
        assert!(!cluster.needs_resume(0), "{:?}", view(&cluster));
    }
}

#[test]
#[ignore = "second tier"]
fn good_bundle_needs_few_rounds_although_a_third_of_the_machines_is_offline() {
    for kinds in FLEETS {
        // Without a pause, the hubs have not noticed the losses when the deployment starts.
        for (pause_s, leaf_rounds) in [(120, 2), (0, 4)] {
            // Only two of eight members run trials at once.
            let rounds = if kinds == [Kind::Leaf] { leaf_rounds } else { leaf_rounds + 2 };
            let mut cluster = fleet(kinds, MACHINES, pause_s);
            for node in HUBS..HUBS + MACHINES / 3 {
                cluster.stop(node, Stop::PowerFailure { kept_percent: 100 });
            }
            cluster.run(Duration::from_secs(pause_s));
            deploy(&mut cluster, "good", None);
            assert!(!resume(&mut cluster), "a running deployment was resumed");
            run_until_confirmed(&mut cluster, MACHINES * 2 / 3, TRIAL_SECONDS * rounds);
        }
    }
}

#[test]
#[ignore = "second tier"]
fn resume_frees_the_places_of_a_stall_and_lifts_a_halt() {
    for kinds in FLEETS {
        let mut cluster = fleet(kinds, MACHINES, 0);
        deploy(&mut cluster, "silent", Some(Flaw::KillsUplink));
        cluster.run(Duration::from_secs(120));
        let detail = view(&cluster).admission.expect("machines wait").detail;
        assert_eq!(detail.matches("has not finished its trial").count(), LIMIT, "{detail}");
        assert_eq!(cluster.process_mut(0).agent.deployment_incident_count("stall"), 1);
        assert!(resume(&mut cluster));
        cluster.run(Duration::from_secs(120));
        assert_eq!(reached_count(&cluster), 2 * LIMIT);

        deploy(&mut cluster, "bad", Some(Flaw::Unhealthy));
        cluster.run(Duration::from_secs(60));
        assert!(resume(&mut cluster));
        cluster.run(Duration::from_secs(10));
        assert!(reached_count(&cluster) < MACHINES / 2, "the remaining machines have started together");
        // The default spread of this bundle is 63 s.
        cluster.run(Duration::from_secs(60));
        assert_eq!(reached_count(&cluster), MACHINES - 2 * LIMIT);
    }
}

#[test]
#[ignore = "second tier"]
fn each_side_of_a_partition_has_its_own_places() {
    for kinds in FLEETS {
        let mut cluster = fleet(kinds, MACHINES, 0);
        deploy(&mut cluster, "bad", Some(Flaw::KillsService));
        cluster.run(Duration::from_millis(100));
        let odd_nodes: Vec<u32> = (1..cluster.hosts.len() as u32).step_by(2).collect();
        cluster.isolate(&odd_nodes);
        cluster.run(Duration::from_secs(180));
        cluster.isolate(&[]);
        cluster.run(Duration::from_secs(60));
        let count = reached_count(&cluster);
        assert!((LIMIT..=2 * LIMIT).contains(&count), "{count}");
    }
}

#[test]
fn trial_with_the_default_soak_waits_for_no_scheduled_check() {
    let mut cluster = fleet(&[Kind::Member], 1, 0);
    let mut body = DeployRequest::default();
    body.soak_ms = Some(30_000);
    body.spread_ms = Some(0);
    start_deployment(&mut cluster, "good", &Files::default(), body);
    run_until_confirmed(&mut cluster, 1, 38);
}

#[test]
fn rollback_skips_a_limited_bundle_until_a_machine_has_passed_it() {
    for (flaw, seconds, target) in [
        (Some(Flaw::Unhealthy), 0, "first"),
        (Some(Flaw::Unhealthy), 8, "first"),
        (Some(Flaw::KillsUplink), 30, "first"),
        (None, 30, "second"),
    ] {
        let mut cluster = fleet(&[Kind::Leaf], 1, 0);
        deploy(&mut cluster, "second", flaw);
        cluster.run(Duration::from_secs(seconds));
        deploy(&mut cluster, "third", None);
        let mut request = BundleRollback::default();
        request.dry_run = true;
        let response = cluster.request(0, RollBackBundle { key: BUNDLE.into(), request });
        let preview = response.expect("the hub runs").expect("the history is complete");
        assert_eq!(
            preview.to.and_then(|to| to.revision).as_deref(),
            Some(target),
            "{flaw:?} after {seconds} s"
        );
    }
}

#[test]
fn rollback_keeps_the_limit_for_the_machines_that_have_not_passed_the_version() {
    for kind in [Kind::Member, Kind::Leaf] {
        let mut cluster = fleet(&[kind], MACHINES, 0);
        let late: Vec<usize> = cluster.sites.keys().copied().skip(1).collect();
        for node in &late {
            cluster.stop(*node, Stop::Kill);
        }
        cluster.run(Duration::from_secs(120));
        let mut files = Files::default();
        files.flaws_by_node.extend(late.iter().map(|node| (*node, Flaw::Unhealthy)));
        let mut body = DeployRequest::default();
        body.max_failures = Some(1);
        start_deployment(&mut cluster, "second", &files, body);
        run_until_confirmed(&mut cluster, 1, 60);
        deploy(&mut cluster, "third", None);
        run_until_confirmed(&mut cluster, 1, 60);

        let response =
            cluster.request(0, RollBackBundle { key: BUNDLE.into(), request: BundleRollback::default() });
        assert!(response.expect("the hub runs").expect("the history is complete").is_unfinished);
        cluster.run(Duration::from_secs(5));
        let first_site = cluster.sites.values().next().expect("the fleet has machines");
        assert_eq!(first_site.linked().expect("it has files").bundle.fields.revision, "second", "{kind:?}");
        run_until_confirmed(&mut cluster, 1, 60);
        for node in &late {
            cluster.start(*node);
        }
        cluster.run(Duration::from_secs(300));
        assert!(view(&cluster).halt.is_some(), "{kind:?}");
        // The first machine's pass has added four places to each of the two pools.
        assert!(reached_count(&cluster) <= 10, "{kind:?}: {}", reached_count(&cluster));
    }
}
