//! Requests and leaves that meet a member which is behind.

use crate::product::cluster::{Cluster, Options, Stop};
use crate::product::fleet::{add_leaf, start_deployment};
use crate::product::leaf_observer::live_values;
use crate::product::site::{Files, Flaw};
use crate::product::support::{BUNDLE, SITE, key, node_id, text};
use rumormill_agent::fleet::LeafIdentity;
use rumormill_agent::keys::write::ValidatedChange;
use rumormill_agent::request::{GrantLeaf, RemoveLeaf, RestoreLeaves};
use rumormill_api::deployments::DeployRequest;
use rumormill_api::leaves::{LeafGrant, LeafRecord};
use rumormill_core::store::Key;
use rumormill_core::{Duration, NodeId};

const HUBS: usize = 2;

const LEAVES: [usize; 2] = [2, 3];

/// Starts the hubs, and adds the leaves with the ID 5.
fn fleet() -> Cluster {
    let mut cluster = Cluster::new(HUBS + LEAVES.len(), &[], Options::default());
    cluster.hub_count = HUBS;
    for leaf in LEAVES {
        cluster.install_site(leaf, Duration::from_secs(1));
        cluster.hosts[leaf].leaf = Some(LeafIdentity { name: node_id(leaf), id: 5 });
    }
    cluster.start_first(HUBS);
    for leaf in LEAVES {
        add_leaf(&mut cluster, leaf, 5);
        cluster.start(leaf);
    }
    cluster.run(Duration::from_secs(10));
    cluster
}

fn grant() -> LeafGrant {
    let mut grant = LeafGrant::default();
    grant.prefixes = vec!["site/".into()];
    grant.services = vec![SITE.into()];
    grant
}

/// Returns the hubs that have not confirmed the removal.
fn remove_leaf(cluster: &mut Cluster, hub: usize) -> Vec<NodeId> {
    let response = cluster.request(hub, RemoveLeaf { name: node_id(LEAVES[0]) });
    response.expect("the hub runs").expect("the leaf exists").unconfirmed_hubs
}

fn deploy(cluster: &mut Cluster, revision: &str, files: &Files) {
    let mut body = DeployRequest::default();
    body.spread_ms = Some(120_000);
    body.max_failures = Some(1);
    start_deployment(cluster, revision, files, body);
    cluster.run(Duration::from_secs(180));
}

#[test]
#[ignore = "second tier"]
fn halt_holds_on_a_hub_that_lacks_the_bundle() {
    let mut cluster = fleet();
    deploy(&mut cluster, "one", &Files::default());
    cluster.isolate(&[1]);
    cluster.run(Duration::from_secs(120));
    let mut broken = Files::default();
    broken.flaws_by_node.extend(LEAVES.map(|leaf| (leaf, Flaw::Unhealthy)));
    deploy(&mut cluster, "two", &broken);
    let halt = cluster.agent(0).deployment(&key(BUNDLE)).halt;
    assert_eq!(halt.map(|halt| halt.rejections), Some(1));

    cluster.stop(0, Stop::Kill);
    cluster.isolate(&[]);
    for _ in 0..1_800 {
        cluster.run(Duration::from_millis(100));
        for site in cluster.sites.values() {
            assert_eq!(site.linked().expect("the leaf has files").bundle.fields.revision, "one");
        }
    }
    assert_eq!(cluster.agent(1).leaf_count(), Some(LEAVES.len()));
}

#[test]
fn removal_is_unconfirmed_while_a_hub_admits_a_later_enrolment() {
    for is_healed in [false, true] {
        let mut cluster = fleet();
        assert_eq!(remove_leaf(&mut cluster, 1), []);
        cluster.isolate(&[1]);
        add_leaf(&mut cluster, LEAVES[0], 6);
        if is_healed {
            cluster.isolate(&[]);
        }
        assert!(remove_leaf(&mut cluster, 1).contains(&node_id(0)));

        cluster.isolate(&[]);
        cluster.run(Duration::from_secs(30));
        assert_eq!(remove_leaf(&mut cluster, 1), []);
        assert_eq!(cluster.agent(0).leaves("").leaves.len(), 1);
    }
}

#[test]
fn restore_admits_the_successor_of_a_leaf_that_it_removes() {
    let mut cluster = fleet();
    let name = node_id(LEAVES[0]);
    let records = [(4, Some(grant())), (5, None)].map(|(id, grant)| {
        let mut record = LeafRecord::default();
        record.leaf = LeafIdentity { name: name.clone(), id }.to_string();
        record.grant = grant;
        record
    });
    for is_dry_run in [true, false] {
        let request = RestoreLeaves { records: records.to_vec(), is_dry_run };
        let restored = cluster.request(0, request).expect("the hub runs").expect("the records are valid");
        assert_eq!(restored.admitted, [name.to_string()]);
    }
    assert_eq!(cluster.agent(0).leaves("").leaves.len(), LEAVES.len());
}

fn grant_prefixes(cluster: &mut Cluster, hub: usize, prefixes: &[&str]) {
    let mut grant = grant();
    grant.prefixes = prefixes.iter().copied().map(String::from).collect();
    let request = GrantLeaf { name: node_id(LEAVES[0]), new_id: None, grant };
    cluster.request(hub, request).expect("the hub runs").expect("the leaf exists");
    cluster.run(Duration::from_secs(10));
}

/// Sets a register on the first hub, and records the write for the checker of S3.
fn set_observed(cluster: &mut Cluster, key: &Key, value: &str, ttl: Option<Duration>) {
    let previous = live_values(key, cluster.store(0));
    cluster.change(0, key, ValidatedChange::Set(text(value), ttl), None);
    let store = cluster.store(0).clone();
    cluster.leaf_observer.observe_write(key, &previous, &store);
    cluster.run(Duration::from_secs(5));
}

#[test]
fn leaf_starts_with_the_values_of_its_hub_after_a_prefix_is_granted_again() {
    let mut cluster = fleet();
    let price = key("till/price");
    let price_on_leaf = |cluster: &Cluster| cluster.store(LEAVES[0]).register(&price).cloned();
    grant_prefixes(&mut cluster, 0, &["site/", "till/"]);
    set_observed(&mut cluster, &price, "earlier", None);

    // The second hub misses a later value and its expiry.
    cluster.isolate(&[1]);
    cluster.run(Duration::from_secs(120));
    set_observed(&mut cluster, &price, "later", Some(Duration::from_secs(10)));
    assert_eq!(price_on_leaf(&cluster), Some(text("later")));
    cluster.run(Duration::from_secs(10));
    assert_eq!(price_on_leaf(&cluster), None);

    grant_prefixes(&mut cluster, 0, &["site/"]);
    cluster.stop(0, Stop::Kill);
    grant_prefixes(&mut cluster, 1, &["site/", "till/", "other/"]);
    cluster.isolate(&[]);
    cluster.run(Duration::from_secs(120));
    assert_eq!(price_on_leaf(&cluster), Some(text("earlier")));
}
