//! The requests of the operator, and its record of removals.

use crate::product::cluster::{Cluster, Disk, RestoreRun, Stop};
use crate::product::leaf_observer::live_values;
use crate::product::operator::Counts;
use crate::product::site::{Files, Flaw};
use crate::product::support::{BUNDLE, SECRET, SITE, key, node_id, text};
use crate::swarm::picker::Picker;
use rumormill_agent::backup::Backup;
use rumormill_agent::fleet::LeafIdentity;
use rumormill_agent::keys::write::ValidatedChange;
use rumormill_agent::request::{Deploy, GrantLeaf, RemoveLeaf};
use rumormill_api::deployments::DeployRequest;
use rumormill_api::leaves::{LeafGrant, LeafRecord};
use rumormill_core::{Duration, Store};
use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::mpsc;

pub(super) const KEYS: [&str; 5] = ["shop/a", "shop/a", "shop/b", "till/a", "tiller"];

pub(super) struct Operator {
    pub(super) picker: Picker,
    pub(super) cluster: Cluster,
    pub(super) counts: Counts,
    pub(super) members: Range<usize>,
    pub(super) leaves: Range<usize>,
    /// The removals that a member has, in memory or on disk.
    pub(super) removed: BTreeSet<LeafIdentity>,
    backup: Vec<LeafRecord>,
    value_count: u64,
}

impl Operator {
    pub(super) fn new(picker: Picker, cluster: Cluster, member_count: usize) -> Self {
        Self {
            picker,
            members: 0..member_count,
            leaves: member_count..cluster.hosts.len(),
            cluster,
            counts: Counts::new(),
            removed: BTreeSet::new(),
            backup: Vec::new(),
            value_count: 0,
        }
    }

    pub(super) fn count(&mut self, name: &str) {
        *self.counts.entry(name.to_owned()).or_default() += 1;
    }

    pub(super) fn identity(&self, leaf: usize) -> LeafIdentity {
        self.cluster.hosts[leaf].leaf.clone().expect("the host is a leaf")
    }

    pub(super) fn stop(&mut self, node: usize, stop: Stop) {
        if self.leaves.contains(&node) {
            // A leaf that crashes can lose its latest commit.
            if stop != Stop::Shutdown {
                self.cluster.leaf_observer.forget(node);
            }
            return self.cluster.stop(node, stop);
        }
        self.cluster.stop(node, stop);
        let stores: Vec<Store> =
            self.members.clone().map(|member| self.cluster.latest_store(member)).collect();
        self.cluster.leaf_observer.observe_crash(&stores);
        self.removed.retain(|identity| {
            let mark = key(&format!("rumormill:rollout:leaf:id:{identity}:removed"));
            stores.iter().any(|store| store.register(&mark).is_some())
        });
    }

    pub(super) fn write(&mut self, node: usize) {
        self.value_count += 1;
        if self.picker.chance(10) {
            return self.cluster.write(node, &key(&format!("{SECRET}/a")), Some(text(SECRET)));
        }
        let key = key(self.picker.pick(&KEYS));
        let value = text(&format!("v{}", self.value_count));
        let change = match self.picker.between(0, 9) {
            0..2 => ValidatedChange::Delete,
            2 => ValidatedChange::Set(value, Some(Duration::from_secs(self.picker.pick(&[1, 20])))),
            _ => ValidatedChange::Set(value, None),
        };
        let previous = live_values(&key, self.cluster.store(node));
        self.cluster.change(node, &key, change, None);
        let store =
            self.cluster.hosts[node].process.as_ref().expect("the node is running").agent.engine().state();
        self.cluster.leaf_observer.observe_write(&key, &previous, store);
    }

    /// Writes more keys than a notification or a request can name.
    pub(super) fn write_many(&mut self, node: usize) {
        self.value_count += 1;
        let value = self.picker.chance(70).then(|| text(&format!("many {}", self.value_count)));
        for number in 0..70 {
            self.cluster.write(node, &key(&format!("shop/many/{number}")), value.clone());
        }
    }

    /// Gives a machine a new file and an empty data directory, unless the member refuses its name.
    pub(super) fn enrol(&mut self, node: usize, leaf: usize) {
        let identity = LeafIdentity { name: node_id(leaf), id: self.picker.between(1, 1 << 40) };
        if !self.grant(node, &identity, true) {
            return;
        }
        self.count("GrantLeaf");
        self.cluster.replace_disk(leaf, Disk::default());
        self.cluster.leaf_observer.forget(leaf);
        self.cluster.hosts[leaf].leaf = Some(identity);
        self.cluster.start(leaf);
    }

    pub(super) fn change_grant(&mut self, node: usize, leaf: usize) {
        if self.grant(node, &self.identity(leaf), false) {
            self.count("grant changed");
        }
    }

    pub(super) fn remove(&mut self, node: usize, leaf: usize) {
        let identity = self.identity(leaf);
        let is_listed = self
            .cluster
            .agent(node)
            .leaf_records("")
            .records
            .iter()
            .any(|record| record.leaf == identity.to_string() && record.grant.is_some());
        let Some(Ok(removal)) = self.cluster.request(node, RemoveLeaf { name: node_id(leaf) }) else {
            return;
        };
        if !is_listed {
            return;
        }
        self.count(if removal.unconfirmed_hubs.is_empty() { "RemoveLeaf" } else { "removal: unconfirmed" });
        for hub in self.cluster.uplinks.hubs_serving(&identity) {
            let is_named = removal.unconfirmed_hubs.contains(&node_id(hub));
            assert!(is_named, "S2: n{hub} serves {identity} after {removal:?}");
        }
        self.removed.insert(identity);
    }

    pub(super) fn back_up_or_restore(&mut self, node: usize) {
        if self.backup.is_empty() {
            self.backup = self.cluster.back_up(node).leaves;
            return;
        }
        for grant in self.backup.iter().filter_map(|record| record.grant.as_ref()) {
            self.cluster.leaf_observer.observe_restore(grant);
        }
        // The observer could not identify the write of a restored value.
        let backup = Backup { leaves: std::mem::take(&mut self.backup), ..Backup::default() };
        if self.cluster.restore(node, &backup, RestoreRun::default()).is_ok() {
            self.count("RestoreLeaves");
        }
    }

    pub(super) fn deploy(&mut self, node: usize) {
        let flaws = [
            Flaw::Check,
            Flaw::FailingCommand,
            Flaw::Unhealthy,
            Flaw::KillsService,
            Flaw::KillsUplink,
            Flaw::CutsUplink,
            Flaw::CutsUplink,
            Flaw::BlocksNewConnections,
        ];
        let mut files = Files { is_late: self.picker.chance(50), ..Files::default() };
        // The first deployments are sound, so that machines have a bundle to restore.
        let percent = if self.cluster.deploy_observer.versions.is_empty() { 0 } else { 40 };
        for site in self.cluster.sites.keys() {
            if self.picker.chance(percent) {
                files.flaws_by_node.insert(*site, self.picker.pick(&flaws));
            }
        }
        let mut body = DeployRequest::default();
        body.soak_ms = Some(self.picker.pick(&[300, 1_500]));
        body.no_canaries = self.picker.chance(70);
        if self.picker.chance(30) {
            body.spread_ms = self.picker.pick(&[None, Some(20_000)]);
            body.max_failures = Some(1);
        }
        self.send_deployment(node, body, &files);
    }

    /// Returns the revision.
    pub(super) fn send_deployment(&mut self, node: usize, mut body: DeployRequest, files: &Files) -> String {
        self.value_count += 1;
        let digest = format!("r{}", self.value_count);
        body.service = SITE.into();
        body.create = true;
        body.archive = serde_json::to_string(files).expect("the files encode");
        body.no_failure_limit = body.max_failures.is_none();
        let request = Deploy { key: BUNDLE.into(), body, digest: digest.clone(), chunked: None, token: None };
        self.cluster.submit(node, request, None, |cluster, response| {
            if let Ok(start) = response {
                cluster.deploy_observer.observe_start(start);
            }
        });
        digest
    }

    /// Returns `true` if the member has accepted the grant.
    fn grant(&mut self, node: usize, identity: &LeafIdentity, is_new: bool) -> bool {
        self.value_count += 1;
        let service = format!("g{}", self.value_count);
        let mut grant = LeafGrant::default();
        grant.prefixes = vec!["shop/".into(), "site/".into()];
        grant.prefixes.extend(self.picker.pick(&[None, Some("till/"), Some("till")]).map(String::from));
        grant.services = vec![SITE.into(), service.clone()];
        let register = key(&format!("rumormill:rollout:leaf:id:{identity}:grant"));
        let previous = live_values(&register, self.cluster.store(node));
        let (sender, receiver) = mpsc::channel();
        let request = GrantLeaf { name: identity.name.clone(), new_id: is_new.then_some(identity.id), grant };
        self.cluster.submit(node, request, None, move |_, response| {
            sender.send(response.is_ok()).expect("the operator waits")
        });
        let store = self.cluster.store(node).clone();
        if live_values(&register, &store) != previous {
            self.cluster.leaf_observer.observe_grant(&service, &register, &previous, &store);
        }
        while self.cluster.has_pending_requests() {
            self.cluster.run(Duration::from_millis(20));
        }
        receiver.try_recv() == Ok(true)
    }
}
