//! Stores this node's instances and checks, and records what must be published, run and saved after each change.

use super::check::{Api, Check, NetworkCheck, Outputs};
use super::entry::Entry;
use rumormill_core::{CheckResult, Health, Instance, Instant};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The checks and the maintenance that apply to all instances of the node.
#[derive(Debug, Clone, Default)]
pub(super) struct NodeChecks {
    pub(super) checks: Vec<Check>,
    pub(super) maintenance: Option<String>,
}

/// Counters that increase with each kind of change.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Revisions {
    /// The instances or node checks that the cluster sees.
    pub(super) published: u64,
    /// The set of network checks.
    pub(super) jobs: u64,
    /// A definition or a health that survives a restart.
    pub(super) saved: u64,
    /// The end of a TTL that keeps running during a restart.
    pub(super) renewed: u64,
}

/// A network check that must be running.
#[derive(Debug, Clone)]
pub(super) struct Job {
    pub(super) check_id: String,
    pub(super) network: Arc<NetworkCheck>,
}

#[derive(Debug, Default)]
pub(super) struct Table {
    entries: BTreeMap<String, Entry>,
    node: NodeChecks,
    /// The combined form of each entry.
    published: BTreeMap<String, Arc<Instance>>,
    revisions: Revisions,
    /// No timer is due before this time.
    deadline: Option<Instant>,
}

impl Table {
    pub(super) fn entry(&self, id: &str) -> Option<&Entry> {
        self.entries.get(id)
    }

    pub(super) fn entries(&self) -> impl Iterator<Item = &Entry> + Clone {
        self.entries.values()
    }

    pub(super) fn node(&self) -> &NodeChecks {
        &self.node
    }

    /// Returns the checks that have an ID.
    pub(super) fn checks(&self) -> impl Iterator<Item = &Check> {
        self.entries().flat_map(|entry| &entry.checks).chain(&self.node.checks)
    }

    pub(super) fn revisions(&self) -> Revisions {
        self.revisions
    }

    pub(super) fn deadline(&self) -> Option<Instant> {
        self.deadline
    }

    pub(super) fn published(&self) -> Vec<Arc<Instance>> {
        self.published.values().cloned().collect()
    }

    pub(super) fn node_results(&self, outputs: Outputs) -> Vec<CheckResult> {
        let mut results: Vec<_> = self.node.checks.iter().map(|check| check.result(outputs)).collect();
        if let Some(reason) = &self.node.maintenance {
            results.push(CheckResult::new(CheckResult::MAINTENANCE, Health::Down, reason));
        }
        results
    }

    /// Returns the network checks by their [job number](Check::job).
    pub(super) fn jobs(&self) -> BTreeMap<u64, Job> {
        let mut jobs = BTreeMap::new();
        for check in self.checks() {
            if let Some(network) = check.definition.network() {
                jobs.insert(
                    check.job,
                    Job { check_id: check.definition.id.clone(), network: network.clone() },
                );
            }
        }
        jobs
    }

    pub(super) fn store(&mut self, mut entry: Entry) {
        let id = entry.instance.id.clone();
        let old = self.entries.remove(&id);
        let is_saved = old.iter().chain([&entry]).any(|entry| entry.instance.persist);
        let is_same = old.as_ref().is_some_and(|old| {
            old.instance == entry.instance && old.reported.health == entry.reported.health
        });
        self.revisions.saved += u64::from(is_saved && !is_same);
        let old_checks = old.map(|old| old.checks).unwrap_or_default();
        self.compare_checks(&old_checks, &mut entry.checks, is_saved);
        self.deadline = entry.all_checks().filter_map(Check::deadline).chain(self.deadline).min();

        let combined = entry.with_check_results(&self.node_results(Outputs::Published), Outputs::Published);
        if self.published.get(&id).map(Arc::as_ref) != Some(&combined) {
            self.published.insert(id.clone(), Arc::new(combined));
            self.revisions.published += 1;
        }
        self.entries.insert(id, entry);
    }

    pub(super) fn store_node(&mut self, mut node: NodeChecks) {
        let old_results = self.node_results(Outputs::Published);
        let old = std::mem::take(&mut self.node);
        self.revisions.saved += u64::from(old.maintenance != node.maintenance);
        self.compare_checks(&old.checks, &mut node.checks, true);
        self.deadline = node.checks.iter().filter_map(Check::deadline).chain(self.deadline).min();
        self.node = node;

        let results = self.node_results(Outputs::Published);
        if results != old_results {
            for (id, entry) in &self.entries {
                self.published
                    .insert(id.clone(), Arc::new(entry.with_check_results(&results, Outputs::Published)));
            }
            self.revisions.published += 1;
        }
    }

    /// Removes an instance and its checks. Returns `false` if there is none with that ID.
    pub(super) fn remove(&mut self, id: &str) -> bool {
        let Some(entry) = self.entries.remove(id) else { return false };
        self.published.remove(id);
        self.compare_checks(&entry.checks, &mut [], false);
        self.revisions.published += 1;
        self.revisions.saved += u64::from(entry.instance.persist);
        true
    }

    /// Runs the timers that are due. An early or repeated call does nothing.
    pub(super) fn handle_timeout(&mut self, now: Instant) {
        let is_due = |deadline: Option<Instant>| deadline.is_some_and(|at| at <= now);
        if !is_due(self.deadline) {
            return;
        }
        let has_due_timer = |entry: &&Entry| entry.all_checks().any(|check| is_due(check.deadline()));
        let due: Vec<Entry> = self.entries().filter(has_due_timer).cloned().collect();
        for mut entry in due {
            if entry.all_checks().any(|check| is_due(check.deregisters_at())) {
                self.remove(&entry.instance.id);
                continue;
            }
            entry.reported.handle_timeout(now);
            entry.checks.iter_mut().for_each(|check| check.handle_timeout(now));
            self.store(entry);
        }
        let mut node = self.node.clone();
        node.checks.iter_mut().for_each(|check| check.handle_timeout(now));
        self.store_node(node);

        let checks = self.entries().flat_map(Entry::all_checks).chain(&self.node.checks);
        self.deadline = checks.filter_map(Check::deadline).min();
    }

    /// Updates the revisions for a changed list of checks, and gives each new network check its job number.
    fn compare_checks(&mut self, old: &[Check], new: &mut [Check], is_saved: bool) {
        let mut is_changed =
            !old.iter().map(|check| &check.definition).eq(new.iter().map(|check| &check.definition));
        self.revisions.jobs += u64::from(is_changed);
        for check in new {
            let definition = &check.definition;
            match old
                .iter()
                .find(|old| old.definition.id == definition.id && old.definition.kind == definition.kind)
            {
                Some(old) => {
                    check.job = old.job;
                    is_changed |= definition.network().is_none() && old.health != check.health;
                    let is_renewed = definition.api == Api::Consul && old.expires_at != check.expires_at;
                    self.revisions.renewed += u64::from(is_saved && is_renewed);
                }
                None => {
                    self.revisions.jobs += 1;
                    check.job = self.revisions.jobs;
                }
            }
        }
        self.revisions.saved += u64::from(is_saved && is_changed);
    }
}
