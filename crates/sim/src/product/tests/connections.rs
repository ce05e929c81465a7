//! The test of a new connection, with which a trial ends.

use crate::product::cluster::{Cluster, Options, Stop};
use crate::product::fleet::start_deployment;
use crate::product::site::{Files, Flaw};
use crate::product::support::{BUNDLE, key};
use rumormill_api::deployments::DeployRequest;
use rumormill_api::inventory::{MachineCause, MachineState, MachineView};
use rumormill_core::Duration;

/// Starts hubs and one outbound-only site, which is the last node. The site has passed a first bundle.
fn fleet(hub_count: usize) -> Cluster {
    let mut cluster = Cluster::new(hub_count + 1, &[], Options::default());
    cluster.hosts[hub_count].is_outbound_only = true;
    cluster.install_site(hub_count, Duration::from_secs(1));
    cluster.start_first(hub_count + 1);
    cluster.run(Duration::from_secs(10));
    deploy(&mut cluster, "one", &Files::default());
    cluster.run(Duration::from_secs(20));
    cluster
}

/// Deploys without canaries, and returns when the site has switched.
fn deploy(cluster: &mut Cluster, revision: &str, files: &Files) {
    start_deployment(cluster, revision, files, DeployRequest::default());
    wait_for_files(cluster, revision);
}

#[track_caller]
fn wait_for_files(cluster: &mut Cluster, revision: &str) {
    let deadline = cluster.now + Duration::from_secs(120);
    while cluster
        .sites
        .values()
        .any(|site| site.linked().is_none_or(|linked| linked.bundle.fields.revision != revision))
    {
        assert!(cluster.now < deadline, "the site does not switch to {revision}");
        cluster.run(Duration::from_millis(100));
    }
}

fn site_report(cluster: &Cluster) -> MachineView {
    let site = cluster.hosts.len() - 1;
    cluster.agent(site).deployment(&key(BUNDLE)).machines.remove(0)
}

#[test]
#[ignore = "second tier"]
fn five_outages_of_the_only_hub_reject_no_good_bundle() {
    let mut cluster = fleet(1);
    deploy(&mut cluster, "two", &Files::default());
    for _ in 0..5 {
        cluster.stop(0, Stop::Kill);
        wait_for_files(&mut cluster, "one");
        cluster.run(Duration::from_secs(20));
        cluster.start(0);
        wait_for_files(&mut cluster, "two");
    }
    cluster.run(Duration::from_secs(20));
    assert_eq!(site_report(&cluster).state, MachineState::Current);
}

#[test]
fn another_hub_suffices_during_an_outage() {
    let mut cluster = fleet(2);
    deploy(&mut cluster, "two", &Files::default());
    cluster.stop(0, Stop::Kill);
    cluster.run(Duration::from_secs(25));
    assert_eq!(site_report(&cluster).state, MachineState::Current);
}

#[test]
fn bundle_that_blocks_only_new_connections_is_rejected() {
    let mut cluster = fleet(1);
    let files = Files { flaws_by_node: [(1, Flaw::BlocksNewConnections)].into(), is_late: false };
    deploy(&mut cluster, "two", &files);
    cluster.run(Duration::from_secs(240));
    let report = site_report(&cluster);
    assert_eq!(report.state, MachineState::Rejected);
    assert_eq!(report.cause, Some(MachineCause::NewConnection));
    assert_eq!(report.revision.as_deref(), Some("one"));
}
