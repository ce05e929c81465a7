//! Starts a fleet whose machines have a good bundle, and deploys to it.

use crate::product::cluster::{Cluster, Options};
use crate::product::site::Files;
use crate::product::support::{BUNDLE, SITE, key, node_id};
use rumormill_agent::fleet::LeafIdentity;
use rumormill_agent::request::{Deploy, GrantLeaf};
use rumormill_api::deployments::DeployRequest;
use rumormill_api::leaves::LeafGrant;
use rumormill_core::Duration;

/// The time within which the first bundle passes on all machines, in seconds.
const FIRST_TRIAL_SECONDS: u64 = 18;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    Member,
    Site,
    Leaf,
}

/// The hubs are the first nodes of the cluster, and the machines follow.
#[derive(Debug)]
pub(crate) struct Layout {
    pub(crate) hub_count: usize,
    pub(crate) kinds: Vec<Kind>,
    pub(crate) check_interval: Duration,
    /// Whether the first two machines share their uplink.
    pub(crate) has_shared_uplink: bool,
}

pub(crate) fn start_fleet(layout: &Layout, seed: u64) -> Cluster {
    let Layout { hub_count, ref kinds, check_interval, has_shared_uplink } = *layout;
    let options = Options { seed, tracks_writes: false, ..Options::default() };
    let mut cluster = Cluster::new(hub_count + kinds.len(), &[], options);
    cluster.hub_count = hub_count;
    let machines = hub_count..hub_count + kinds.len();
    for (node, kind) in machines.clone().zip(kinds) {
        cluster.install_site(node, check_interval);
        match kind {
            Kind::Member => {}
            Kind::Site => cluster.hosts[node].is_outbound_only = true,
            Kind::Leaf => cluster.hosts[node].leaf = Some(LeafIdentity { name: node_id(node), id: 1 }),
        }
    }
    if has_shared_uplink {
        cluster.site(hub_count).uplink_peers.push(hub_count + 1);
        cluster.site(hub_count + 1).uplink_peers.push(hub_count);
    }
    cluster.start_first(hub_count);
    // The seeds of a hub include the members, which have not started yet.
    cluster.await_first_start(0);
    for node in machines {
        if cluster.hosts[node].leaf.is_some() {
            add_leaf(&mut cluster, node, 1);
        }
        cluster.start(node);
    }
    cluster.run(Duration::from_secs(10));
    start_deployment(&mut cluster, "first", &Files::default(), DeployRequest::default());
    for _ in 0..FIRST_TRIAL_SECONDS {
        cluster.run(Duration::from_secs(1));
        if confirmed_count(&cluster) == kinds.len() {
            return cluster;
        }
    }
    panic!("the first bundle has not passed: {:?}", cluster.agent(0).deployment(&key(BUNDLE)));
}

/// Grants the bundle's prefix and its service to a new leaf.
pub(crate) fn add_leaf(cluster: &mut Cluster, leaf: usize, id: u64) {
    let mut grant = LeafGrant::default();
    grant.prefixes = vec!["site/".into()];
    grant.services = vec![SITE.into()];
    let request = GrantLeaf { name: node_id(leaf), new_id: Some(id), grant };
    cluster.request(0, request).expect("the hub runs").expect("the name is free");
}

/// Deploys through the first node, without canaries and with the other options of `body`. Returns the version.
pub(crate) fn start_deployment(
    cluster: &mut Cluster,
    revision: &str,
    files: &Files,
    mut body: DeployRequest,
) -> String {
    body.service = SITE.into();
    body.create = true;
    body.no_canaries = true;
    body.soak_ms.get_or_insert(1_000);
    body.archive = serde_json::to_string(files).expect("the files encode");
    body.no_failure_limit = body.max_failures.is_none();
    let request = Deploy { key: BUNDLE.into(), body, digest: revision.into(), chunked: None, token: None };
    let start = cluster.request(0, request).expect("the hub runs").expect("the bundle is valid");
    let version = start.version.clone();
    cluster.deploy_observer.observe_start(start);
    version
}

pub(crate) fn confirmed_count(cluster: &Cluster) -> usize {
    let view = cluster.agent(0).deployment(&key(BUNDLE));
    view.machines.iter().filter(|machine| machine.is_confirmed).count()
}
