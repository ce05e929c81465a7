//! Selects the canaries of a new deployment from the inventory.

use super::inventory::{Inventory, PresentValue};
use super::registers::StoredReport;
use rumormill_api::inventory::MachineState;
use rumormill_core::store::Key;
use rumormill_core::{NodeId, service_name};
use std::collections::BTreeSet;

impl Inventory<'_> {
    /// Returns the nodes that can be canaries, in the order of their names.
    ///
    /// With `accepts_unhealthy`, the service may be down, but not in maintenance.
    pub(crate) fn canary_candidates(
        &self,
        key: &Key,
        service: &str,
        accepts_unhealthy: bool,
        is_allowed: impl Fn(&NodeId) -> bool,
    ) -> Vec<NodeId> {
        let present = PresentValue::read(key, self.engine.state());
        let in_maintenance = self.nodes_in_maintenance(service);
        let mut current = BTreeSet::new();
        let mut others = BTreeSet::new();
        for (stored, installed) in self.reports_of(key).filter(|(stored, _)| stored.leaf.is_none()) {
            let StoredReport { node, report, .. } = stored;
            let machine = self.machine(stored, installed, &present);
            let is_health_acceptable = match self.is_healthy(node, service) {
                Some(true) => true,
                Some(false) => accepts_unhealthy && !in_maintenance.contains(node),
                None => false,
            };
            let is_usable = machine.is_online && report.has_fallback && is_health_acceptable;
            if !is_usable || !service_name::is_same(&report.service, service) || !is_allowed(node) {
                continue;
            }
            match machine.state {
                MachineState::Current => current.insert(node.clone()),
                MachineState::NoConsumer | MachineState::Unknown => continue,
                _ => others.insert(node.clone()),
            };
        }
        // A machine with a problem of its own would stop the deployment for all others.
        let candidates = if current.is_empty() { others } else { current };
        candidates.into_iter().collect()
    }

    /// Returns `true` if a machine reports the key for this service.
    pub(crate) fn is_reported_for(&self, key: &Key, service: &str) -> bool {
        self.reports_of(key).any(|(stored, _)| service_name::is_same(&stored.report.service, service))
    }

    pub(crate) fn has_only_leaves(&self, key: &Key) -> bool {
        self.reports_of(key).all(|(stored, _)| stored.leaf.is_some())
    }

    pub(crate) fn first_report(&self, key: &Key) -> Option<&StoredReport> {
        self.reports_of(key).next().map(|(stored, _)| stored)
    }

    /// Returns `true` if a machine, online or not, has a good bundle of the key.
    pub(crate) fn has_good_bundle(&self, key: &Key) -> bool {
        self.reports_of(key).any(|(stored, _)| stored.report.has_fallback)
    }

    fn nodes_in_maintenance(&self, service: &str) -> BTreeSet<&NodeId> {
        let mut nodes = BTreeSet::new();
        for (member, instance) in self.engine.instances() {
            if instance.maintenance.is_some() && service_name::is_same(&instance.service.name, service) {
                nodes.insert(&member.id);
            }
        }
        nodes
    }
}
