//! S2 and S4: the state that hubs and leaves must reach after their faults have ended.

use super::operations::Operator;
use crate::product::cluster::{Cluster, Stop};
use crate::product::site::Files;
use crate::product::support::{BUNDLE, key, node_id};
use rumormill_agent::fleet::LeafRefusal;
use rumormill_agent::request::RemoveLeaf;
use rumormill_api::deployments::DeployRequest;
use rumormill_api::leaves::LeafView;
use rumormill_core::store::{Key, Value};
use rumormill_core::{Duration, State, Store};
use rumormill_rollout as rollout;

/// It exceeds a heartbeat, and the TTLs of values and of confirmations.
const IDLE_TIME: Duration = Duration::from_secs(85);

impl Operator {
    pub(super) fn converge_members(&mut self) {
        let members = self.members.clone();
        self.cluster.run_until_all_pass(|cluster, node| {
            if !members.contains(&node) {
                return Ok(());
            }
            cluster.abort_deployments();
            cluster.merge_held_nodes();
            cluster.accept_loss_if_incomplete(node);
            let is_equal = cluster.store(node).version() == cluster.store(0).version();
            let is_settled =
                is_equal && cluster.process(node).is_synced() && cluster.running_deployment(node).is_none();
            if is_settled { Ok(()) } else { Err(format!("n{node} has not settled")) }
        });
    }

    pub(super) fn check_removals(&mut self) {
        for identity in &self.removed {
            assert_eq!(self.cluster.uplinks.hubs_serving(identity), [0; 0], "S2: {identity} is connected");
            for hub in 0..self.cluster.hub_count {
                let now = self.cluster.engine_time(hub);
                let decision = self.cluster.process_mut(hub).agent.admit_leaf(identity, now);
                assert_eq!(decision, Err(LeafRefusal::Removed), "S2: n{hub} has {identity}");
            }
        }
    }

    /// Gives a new file to each machine whose leaf has been removed, lost, or displaced by a concurrent enrolment.
    pub(super) fn enrol_excluded_leaves(&mut self) {
        for leaf in self.leaves.clone() {
            let listed = listed_leaf(&self.cluster, 0, leaf);
            if listed.as_ref().is_some_and(|listed| listed.id == format!("{:016x}", self.identity(leaf).id)) {
                continue;
            }
            if listed.is_some() {
                self.cluster
                    .request(0, RemoveLeaf { name: node_id(leaf) })
                    .expect("n0 runs")
                    .expect("a leaf");
            }
            self.enrol(0, leaf);
        }
    }

    pub(super) fn check_healed(&mut self) {
        if !self.cluster.sites.is_empty() {
            // A bundle that cuts an uplink may still be on trial.
            self.cluster.run(Duration::from_secs(self.picker.pick(&[0, 0, 90])));
            self.repair_sites();
        }
        let leaves = self.leaves.clone();
        self.cluster.run_until_all_pass(|cluster, node| {
            if leaves.contains(&node) {
                return check_mirror(cluster, node);
            }
            leaves.clone().try_for_each(|leaf| check_presence(cluster, node, leaf))?;
            cluster.check_inventory(node)
        });
    }

    pub(super) fn check_idle_fleet(&mut self) {
        let write_counts = |cluster: &Cluster| -> Vec<u32> {
            cluster.running().into_iter().map(|node| own_write_count(cluster.store(node))).collect()
        };
        // A hub that has lost a leaf without noticing it writes once more.
        self.cluster.run(IDLE_TIME);
        let before = write_counts(&self.cluster);
        self.cluster.run(IDLE_TIME);
        assert_eq!(write_counts(&self.cluster), before, "S4: an idle fleet has written");
    }

    /// A leaf counts as offline after it has lost its power.
    pub(super) fn check_stopped_leaf(&mut self) {
        let leaf = self.leaves.start;
        let stop = self.picker.pick(&[Stop::Kill, Stop::Kill, Stop::PowerFailure { kept_percent: 50 }]);
        self.stop(leaf, stop);
        let members = self.members.clone();
        self.cluster.run_until_all_pass(|cluster, node| {
            if members.contains(&node) { check_presence(cluster, node, leaf) } else { Ok(()) }
        });
    }

    pub(super) fn count_leaves_that_are_ahead(&mut self) {
        let mut views =
            self.cluster.running().into_iter().filter_map(|node| self.cluster.agent(node).uplink_view());
        if views.any(|view| view.keys_ahead > 0) {
            self.counts.insert("leaf ahead of its hub".into(), 1);
        }
    }

    pub(super) fn count_outcomes(&mut self) {
        self.counts.insert("lost write reversed".into(), self.cluster.leaf_observer.reversal_count);
        let mut names = Vec::new();
        for version in self.cluster.deploy_observer.versions.values() {
            for leaf in version.trials_by_node.keys().filter(|node| self.leaves.contains(node)) {
                names.push(if version.accepted_on.contains(leaf) {
                    "trial: passed"
                } else {
                    "trial: failed"
                });
            }
        }
        names.into_iter().for_each(|name| self.count(name));
    }

    /// Without faults, a forced bundle repairs every machine, and a sound one then passes everywhere.
    fn repair_sites(&mut self) {
        for site in self.cluster.sites.values_mut() {
            site.harden(self.cluster.now);
        }
        for force in [true, false] {
            let mut body = DeployRequest::default();
            body.soak_ms = Some(100);
            body.force = force;
            body.no_canaries = !force;
            let revision = self.send_deployment(0, body, &Files::default());
            self.cluster.run_until_all_pass(|cluster, _| {
                let view = cluster.agent(0).deployment(&key(BUNDLE));
                let is_done = view.revision.as_ref() == Some(&revision)
                    && view.machines.len() == cluster.sites.len()
                    && view.machines.iter().all(|machine| machine.is_confirmed);
                if is_done { Ok(()) } else { Err(format!("n0 shows {view:?} instead of {revision}")) }
            });
        }
    }
}

fn check_mirror(cluster: &Cluster, leaf: usize) -> Result<(), String> {
    let grant = listed_leaf(cluster, 0, leaf).ok_or(format!("n0 does not list n{leaf}"))?.grant;
    let mut expected = registers(cluster.store(0));
    expected.retain(|(key, _)| grant.prefixes.iter().any(|prefix| key.as_str().starts_with(prefix)));
    let found = registers(cluster.store(leaf));
    let view = cluster.agent(leaf).uplink_view().expect("the node is a leaf");
    if found == expected && view.grant == Some(grant) && view.hub.is_some() && view.keys_ahead == 0 {
        Ok(())
    } else {
        Err(format!("S4: n{leaf} has {found:?} instead of {expected:?}, with {view:?}"))
    }
}

fn check_presence(cluster: &Cluster, member: usize, leaf: usize) -> Result<(), String> {
    let listed = listed_leaf(cluster, member, leaf).ok_or(format!("n{member} does not list n{leaf}"))?;
    let hub = cluster.hosts[leaf].process.as_ref().and_then(|process| process.agent.uplink_view()?.hub);
    if listed.hub == hub {
        Ok(())
    } else {
        Err(format!("S4: n{member} lists {listed:?}, whose hub is {hub:?}"))
    }
}

fn listed_leaf(cluster: &Cluster, member: usize, leaf: usize) -> Option<LeafView> {
    cluster.agent(member).leaves("").leaves.into_iter().find(|listed| listed.name == node_id(leaf).as_str())
}

fn registers(store: &Store) -> Vec<(Key, Value)> {
    let keys = store.iter().map(|entry| entry.key).filter(|key| !key.as_str().starts_with(rollout::PREFIX));
    keys.filter_map(|key| Some((key.clone(), store.register(&key)?.clone()))).collect()
}

fn own_write_count(store: &Store) -> u32 {
    store.seen_up_to(store.writer())
}
