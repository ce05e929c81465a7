//! Relates the failures of a service to the files that its machines run.

use super::failures::Failures;
use crate::fleet::deploy::inventory::{Inventory, PresentValue};
use rumormill_api::inventory::MachineState;
use rumormill_core::store::Key;
use rumormill_core::{NodeId, Store, service_name};
use std::collections::BTreeSet;

/// Maximum number of hand edits in a diagnosis.
const EDITS_MAX: usize = 5;

/// The nodes on which the present value of a key can cause a failure.
pub(super) struct Exposure<'a> {
    is_bundle: bool,
    /// The nodes that report files from the value.
    running: BTreeSet<&'a NodeId>,
    /// The nodes that report other files.
    unaffected: BTreeSet<&'a NodeId>,
}

impl<'a> Exposure<'a> {
    pub(super) fn read(key: &Key, inventory: &'a Inventory<'_>, store: &Store) -> Self {
        let present = PresentValue::read(key, store);
        let is_bundle = present.bundle.is_some();
        let mut exposure = Self { is_bundle, running: BTreeSet::new(), unaffected: BTreeSet::new() };
        for (stored, installed) in inventory.reports_of(key) {
            // `render` has no trial, so a plain value can break its service before it reports that value. `sync` keeps
            // its files if the key is deleted or is not a bundle.
            let is_plain = !is_bundle && installed.revision.is_none();
            let has_value = is_plain || present.has_version(installed.version.as_deref());
            if has_value && stored.report.state != MachineState::Modified {
                exposure.running.insert(&stored.node);
            } else {
                exposure.unaffected.insert(&stored.node);
            }
        }
        exposure
    }

    /// Returns `true` if a node can have the value. Any program can read a plain value without a report.
    pub(super) fn includes(&self, node: &NodeId) -> bool {
        self.running.contains(node) || !(self.is_bundle || self.unaffected.contains(node))
    }

    /// Returns the number of nodes that run the bundle and on which the service is healthy. It is 0 for a plain value.
    pub(super) fn count_healthy(&self, service: &str, inventory: &Inventory<'_>) -> usize {
        if !self.is_bundle {
            return 0;
        }
        let online = self.running.iter().filter(|node| inventory.is_online(node));
        online.filter(|node| inventory.is_healthy(node, service) == Some(true)).count()
    }
}

/// Returns a sentence for each directory or file of the service that has been edited on a node on which the service fails.
pub(super) fn describe_edits(
    service: &str,
    failures: &Failures<'_>,
    inventory: &Inventory<'_>,
) -> Vec<String> {
    // The report of `render` is listed under each of its keys.
    let mut edits = BTreeSet::new();
    for key in inventory.keys() {
        for (stored, _) in inventory.reports_of(&key) {
            let report = &stored.report;
            if report.state == MachineState::Modified
                && service_name::is_same(&report.service, service)
                && failures.is_open_on(&stored.node)
            {
                edits.insert(format!(
                    "{} was edited by hand on {}, where {service} fails.",
                    report.path, stored.node
                ));
            }
        }
    }
    edits.into_iter().take(EDITS_MAX).collect()
}
