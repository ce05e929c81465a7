//! An index of the reports of leaves. It groups equal reports, so that the cost of an inventory does not grow with their number.

use super::grants::LeafGrants;
use super::health::LeafHealth;
use super::registers::StoredReport;
use crate::fleet::spread::{StartOrder, position_ppm};
use crate::keys::fleet::bundle::Bundle;
use rumormill_api::access::Scope;
use rumormill_api::inventory::MachineState;
use rumormill_core::store::Key;
use rumormill_core::{NodeId, Store, record};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};

/// The number of a key's reports above which an inventory lists only some of each group.
const LISTED_MAX: usize = 200;

#[derive(Debug, Default)]
pub(crate) struct LeafTable {
    pub(crate) health: LeafHealth,
    pub(crate) grants: LeafGrants,
    reports_by_leaf: BTreeMap<NodeId, Vec<Arc<StoredReport>>>,
    keys: BTreeMap<String, KeyReports>,
    keys_with_values: BTreeSet<String>,
    /// Those of `keys_with_values` with a report that can be drift, or that can halt their present bundle.
    troubled_keys: BTreeSet<String>,
}

#[derive(Debug, Default)]
struct KeyReports {
    /// The reports, by their encoding without the path and the other keys.
    groups: BTreeMap<Vec<u8>, Group>,
    count: usize,
    drift_count: usize,
    /// The number of reports that remember a rejection, by the rejected version.
    rejections: BTreeMap<String, usize>,
    /// The version of the key's value, if that is a bundle. It is cached because reading a bundle hashes it.
    bundle_version: OnceLock<Option<String>>,
    spread: Option<Spread>,
}

/// Equal reports, by their leaf and their position among its reports.
type Group = BTreeMap<(NodeId, usize), Arc<StoredReport>>;

/// The order in which the leaves try one version.
#[derive(Debug)]
struct Spread {
    version: String,
    sorted_hashes: Vec<u64>,
}

impl KeyReports {
    fn rejects_present_bundle(&self, key: &Key, store: &Store) -> bool {
        if self.rejections.is_empty() {
            return false;
        }
        let version =
            self.bundle_version.get_or_init(|| Bundle::read(key, store).map(|bundle| bundle.version));
        version.as_ref().is_some_and(|version| self.rejections.contains_key(version))
    }
}

impl LeafTable {
    /// Replaces the reports of a leaf.
    pub(crate) fn set_reports(&mut self, leaf: &NodeId, reports: Vec<StoredReport>, store: &Store) {
        let previous = self.reports_by_leaf.remove(leaf).unwrap_or_default();
        for (position, stored) in previous.iter().enumerate() {
            self.remove(position, stored);
            self.health.remove(stored);
        }
        let reports: Vec<_> = reports.into_iter().map(Arc::new).collect();
        for (position, stored) in reports.iter().enumerate() {
            self.add(position, stored);
            self.health.add(stored);
        }
        for installed in previous.iter().chain(&reports).flat_map(|stored| &stored.report.keys) {
            self.classify(&installed.key, store);
        }
        if !reports.is_empty() {
            self.reports_by_leaf.insert(leaf.clone(), reports);
        }
    }

    pub(crate) fn handle_changed_value(&mut self, key: &Key, store: &Store) {
        let Some(reports) = self.keys.get_mut(key.as_str()) else { return };
        reports.bundle_version.take();
        self.classify(key.as_str(), store);
    }

    /// Updates the indexes after a change of a key's value or reports.
    fn classify(&mut self, name: &str, store: &Store) {
        self.keys_with_values.remove(name);
        self.troubled_keys.remove(name);
        let Some(reports) = self.keys.get(name) else { return };
        let Ok(key) = Key::new(name) else { return };
        if store.register(&key).is_none() {
            return;
        }
        self.keys_with_values.insert(name.to_owned());
        if reports.drift_count > 0 || reports.rejects_present_bundle(&key, store) {
            self.troubled_keys.insert(name.to_owned());
        }
    }

    pub(crate) fn reports_of_leaf(&self, leaf: &NodeId) -> &[Arc<StoredReport>] {
        self.reports_by_leaf.get(leaf).map_or(&[], Vec::as_slice)
    }

    /// Returns at least one report of each group, with the number of omitted reports for which it also stands.
    pub(crate) fn sample(&self, key: &str) -> impl Iterator<Item = (&StoredReport, u32)> {
        self.keys.get(key).into_iter().flat_map(|reports| {
            let is_large = reports.count > LISTED_MAX;
            let quota = if is_large { (LISTED_MAX / reports.groups.len()).max(1) } else { LISTED_MAX };
            reports.groups.values().flat_map(move |group| {
                let omitted = group.len().saturating_sub(quota) as u32;
                let listed = group.values().take(quota).enumerate();
                listed.map(move |(index, stored)| {
                    (stored.as_ref(), if index + 1 == quota { omitted } else { 0 })
                })
            })
        })
    }

    /// Returns all reports of the groups whose first report is selected.
    pub(crate) fn select(
        &self,
        key: &str,
        is_selected: &dyn Fn(&StoredReport) -> bool,
    ) -> Vec<&StoredReport> {
        let mut selected = Vec::new();
        for group in self.keys.get(key).into_iter().flat_map(|reports| reports.groups.values()) {
            if group.values().next().is_some_and(|first| is_selected(first)) {
                selected.extend(group.values().map(Arc::as_ref));
            }
        }
        selected
    }

    /// Returns up to `limit` keys that can have incidents, and up to `limit` others.
    ///
    /// A leaf can report any key under its prefixes, so those without a value must not displace the others.
    pub(crate) fn keys(&self, scope: &Scope, limit: usize) -> Vec<&String> {
        let prefixes = scope.intersect_prefix("");
        let all = prefixes.iter().flat_map(|prefix| {
            self.keys
                .range(prefix.clone()..)
                .map(|(key, _)| key)
                .take_while(move |key| key.starts_with(prefix))
        });
        let mut keys = first_keys(&self.troubled_keys, &prefixes, limit);
        keys.extend(first_keys(&self.keys_with_values, &prefixes, limit / 2));
        keys.extend(all.take(limit / 2));
        keys
    }

    /// Returns the rank of a leaf among those that report `key`, in millionths of their number. Each version has another order.
    pub(crate) fn spread_position_ppm(&mut self, leaf: &NodeId, key: &Key, version: &str) -> Option<u32> {
        let reports = self.keys.get_mut(key.as_str())?;
        let order = StartOrder::of_version(version);
        let hash_of = |leaf: &NodeId| order.sort_key(leaf.as_str());
        // A few more leaves hardly move the positions, so the sort is repeated only after a larger change.
        let count = reports.count;
        reports.spread.take_if(|spread| {
            spread.version != version || spread.sorted_hashes.len().abs_diff(count) > count / 8
        });
        let Spread { sorted_hashes, .. } = reports.spread.get_or_insert_with(|| {
            let leaves = reports.groups.values().flat_map(Group::keys);
            let mut sorted_hashes: Vec<u64> = leaves.map(|(leaf, _)| hash_of(leaf)).collect();
            sorted_hashes.sort_unstable();
            Spread { version: version.to_owned(), sorted_hashes }
        });
        let rank = sorted_hashes.partition_point(|other| *other < hash_of(leaf));
        Some(position_ppm(rank, sorted_hashes.len()))
    }

    fn add(&mut self, position: usize, stored: &Arc<StoredReport>) {
        for (key, group) in groups_of(stored) {
            let reports = self.keys.entry(key.to_owned()).or_default();
            reports.groups.entry(group).or_default().insert((stored.node.clone(), position), stored.clone());
            reports.count += 1;
            reports.drift_count += usize::from(can_be_drift(stored));
            if let Some(version) = &stored.report.rejected_version {
                *reports.rejections.entry(version.clone()).or_default() += 1;
            }
        }
    }

    fn remove(&mut self, position: usize, stored: &StoredReport) {
        for (key, name) in groups_of(stored) {
            let reports = self.keys.get_mut(key).expect("the report was added");
            let group = reports.groups.get_mut(&name).expect("the report was added");
            group.remove(&(stored.node.clone(), position));
            if group.is_empty() {
                reports.groups.remove(&name);
            }
            reports.count -= 1;
            reports.drift_count -= usize::from(can_be_drift(stored));
            if let Some(version) = &stored.report.rejected_version {
                let count = reports.rejections.get_mut(version).expect("the report was added");
                *count -= 1;
                if *count == 0 {
                    reports.rejections.remove(version);
                }
            }
            if reports.count == 0 {
                self.keys.remove(key);
            }
        }
    }
}

/// Returns the group of a report for each of its keys.
fn groups_of(stored: &StoredReport) -> BTreeMap<&str, Vec<u8>> {
    let report = &stored.report;
    let state =
        (report.state, report.cause, &report.failed_version, &report.rejected_version, report.has_fallback);
    let admission = (report.knows_admission, &report.place, report.is_starting);
    let spare = (report.knows_spare_places, &report.spare_place, report.has_broken_service);
    let warnings = (report.has_added_files, report.has_partial_data);
    let mut groups = BTreeMap::new();
    for installed in &report.keys {
        let facts = (&stored.leaf, &report.service, &installed.version, &installed.revision, state);
        groups
            .entry(installed.key.as_str())
            .or_insert_with(|| record::encode(&(facts, admission, spare, warnings)));
    }
    groups
}

fn first_keys<'a>(keys: &'a BTreeSet<String>, prefixes: &[String], limit: usize) -> Vec<&'a String> {
    let mut first = Vec::new();
    for prefix in prefixes {
        let matches = keys.range(prefix.clone()..).take_while(|key| key.starts_with(prefix));
        first.extend(matches.take(limit - first.len()));
    }
    first
}

fn can_be_drift(stored: &StoredReport) -> bool {
    match stored.report.state {
        MachineState::Current | MachineState::Pending | MachineState::Trying => false,
        // A machine that shuts down may stop its consumer first.
        MachineState::NoConsumer => stored.leaf.as_ref().is_some_and(|leaf| leaf.hub.is_some()),
        _ => true,
    }
}
