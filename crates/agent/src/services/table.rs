//! Stores this node's instances and checks, and records what must be published, run and saved after each change.

use super::check::{Check, NetworkCheck, OutputVersion, RegistrationApi};
use super::entry::InstanceEntry;
use rumormill_core::{CheckResult, Health, Instance, Instant};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The checks and the maintenance that apply to all instances of the node.
#[derive(Debug, Clone, Default)]
pub(super) struct NodeChecks {
    pub(super) checks: Vec<Check>,
    pub(super) maintenance_reason: Option<String>,
}

/// Counters that increase with each kind of change.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct RegistryRevisions {
    /// The instances or node checks that the cluster sees.
    pub(super) published_instances: u64,
    /// The set of network checks.
    pub(crate) network_checks: u64,
    /// A definition or a health that survives a restart.
    pub(crate) persistent_state: u64,
    /// The end of a TTL that keeps running during a restart.
    pub(super) ttl_renewals: u64,
}

/// A network check that must be running.
#[derive(Debug, Clone)]
pub struct CheckJob {
    pub check_id: String,
    pub network_check: Arc<NetworkCheck>,
}

#[derive(Debug, Default)]
pub(crate) struct InstanceTable {
    entries: BTreeMap<String, InstanceEntry>,
    node_checks: NodeChecks,
    /// The combined form of each entry.
    published_instances: BTreeMap<String, Arc<Instance>>,
    revisions: RegistryRevisions,
    /// No timer is due before this time.
    next_timer_at: Option<Instant>,
}

impl InstanceTable {
    pub(super) fn entry(&self, id: &str) -> Option<&InstanceEntry> {
        self.entries.get(id)
    }

    pub(super) fn entries(&self) -> impl Iterator<Item = &InstanceEntry> + Clone {
        self.entries.values()
    }

    pub(super) fn node_checks(&self) -> &NodeChecks {
        &self.node_checks
    }

    /// Returns the checks that have an ID.
    pub(super) fn checks(&self) -> impl Iterator<Item = &Check> {
        self.entries().flat_map(|entry| &entry.checks).chain(&self.node_checks.checks)
    }

    pub(crate) fn revisions(&self) -> RegistryRevisions {
        self.revisions
    }

    pub(crate) fn deadline(&self) -> Option<Instant> {
        self.next_timer_at
    }

    pub(super) fn published_instances(&self) -> Vec<Arc<Instance>> {
        self.published_instances.values().cloned().collect()
    }

    pub(super) fn node_check_results(&self, outputs: OutputVersion) -> Vec<CheckResult> {
        let mut results: Vec<_> = self.node_checks.checks.iter().map(|check| check.result(outputs)).collect();
        if let Some(reason) = &self.node_checks.maintenance_reason {
            results.push(CheckResult::new(CheckResult::MAINTENANCE, Health::Down, reason));
        }
        results
    }

    /// Returns the network checks by their [job number](Check::job_number).
    pub(crate) fn jobs(&self) -> BTreeMap<u64, CheckJob> {
        let mut jobs = BTreeMap::new();
        for check in self.checks() {
            if let Some(network) = check.definition.as_network_check() {
                jobs.insert(
                    check.job_number,
                    CheckJob { check_id: check.definition.id.clone(), network_check: network.clone() },
                );
            }
        }
        jobs
    }

    pub(super) fn store_entry(&mut self, mut entry: InstanceEntry) {
        let id = entry.instance.id.clone();
        let old = self.entries.remove(&id);
        let is_saved = old.iter().chain([&entry]).any(|entry| entry.instance.persist);
        let is_same = old.as_ref().is_some_and(|old| {
            old.instance == entry.instance && old.reported_health.health == entry.reported_health.health
        });
        self.revisions.persistent_state += u64::from(is_saved && !is_same);
        let old_checks = old.map(|old| old.checks).unwrap_or_default();
        self.record_check_changes(&old_checks, &mut entry.checks, is_saved);
        self.next_timer_at = entry.all_checks().filter_map(Check::deadline).chain(self.next_timer_at).min();

        let combined = entry
            .with_check_results(&self.node_check_results(OutputVersion::Published), OutputVersion::Published);
        if self.published_instances.get(&id).map(Arc::as_ref) != Some(&combined) {
            self.published_instances.insert(id.clone(), Arc::new(combined));
            self.revisions.published_instances += 1;
        }
        self.entries.insert(id, entry);
    }

    pub(super) fn store_node_checks(&mut self, mut node: NodeChecks) {
        let old_results = self.node_check_results(OutputVersion::Published);
        let old = std::mem::take(&mut self.node_checks);
        self.revisions.persistent_state += u64::from(old.maintenance_reason != node.maintenance_reason);
        self.record_check_changes(&old.checks, &mut node.checks, true);
        self.next_timer_at = node.checks.iter().filter_map(Check::deadline).chain(self.next_timer_at).min();
        self.node_checks = node;

        let results = self.node_check_results(OutputVersion::Published);
        if results != old_results {
            for (id, entry) in &self.entries {
                self.published_instances.insert(
                    id.clone(),
                    Arc::new(entry.with_check_results(&results, OutputVersion::Published)),
                );
            }
            self.revisions.published_instances += 1;
        }
    }

    /// Removes an instance and its checks. Returns `false` if there is none with that ID.
    pub(super) fn remove(&mut self, id: &str) -> bool {
        let Some(entry) = self.entries.remove(id) else { return false };
        self.published_instances.remove(id);
        self.record_check_changes(&entry.checks, &mut [], false);
        self.revisions.published_instances += 1;
        self.revisions.persistent_state += u64::from(entry.instance.persist);
        true
    }

    /// Runs the timers that are due. An early or repeated call does nothing.
    pub(crate) fn handle_timeout(&mut self, now: Instant) {
        let is_due = |deadline: Option<Instant>| deadline.is_some_and(|at| at <= now);
        if !is_due(self.next_timer_at) {
            return;
        }
        let has_due_timer = |entry: &&InstanceEntry| entry.all_checks().any(|check| is_due(check.deadline()));
        let due: Vec<InstanceEntry> = self.entries().filter(has_due_timer).cloned().collect();
        for mut entry in due {
            if entry.all_checks().any(|check| is_due(check.deregisters_at())) {
                self.remove(&entry.instance.id);
                continue;
            }
            entry.reported_health.handle_timeout(now);
            entry.checks.iter_mut().for_each(|check| check.handle_timeout(now));
            self.store_entry(entry);
        }
        let mut node = self.node_checks.clone();
        node.checks.iter_mut().for_each(|check| check.handle_timeout(now));
        self.store_node_checks(node);

        let checks = self.entries().flat_map(InstanceEntry::all_checks).chain(&self.node_checks.checks);
        self.next_timer_at = checks.filter_map(Check::deadline).min();
    }

    /// Updates the revisions for a changed list of checks, and gives each new network check its job number.
    fn record_check_changes(&mut self, old: &[Check], new: &mut [Check], is_saved: bool) {
        let mut is_changed =
            !old.iter().map(|check| &check.definition).eq(new.iter().map(|check| &check.definition));
        self.revisions.network_checks += u64::from(is_changed);
        for check in new {
            let definition = &check.definition;
            match old
                .iter()
                .find(|old| old.definition.id == definition.id && old.definition.kind == definition.kind)
            {
                Some(old) => {
                    check.job_number = old.job_number;
                    is_changed |= definition.as_network_check().is_none() && old.health != check.health;
                    let is_renewed = definition.api == RegistrationApi::Consul
                        && old.ttl_expires_at != check.ttl_expires_at;
                    self.revisions.ttl_renewals += u64::from(is_saved && is_renewed);
                }
                None => {
                    self.revisions.network_checks += 1;
                    check.job_number = self.revisions.network_checks;
                }
            }
        }
        self.revisions.persistent_state += u64::from(is_saved && is_changed);
    }
}
