//! The health of a service on a machine, and an index of the leaves by that health.

use super::registers::{RunningHub, StoredReport};
use rumormill_api::inventory::{LeafService, MachineHealth};
use rumormill_core::{Engine, Health, Instance, NodeId, Store, service_name};
use std::collections::{BTreeMap, BTreeSet};

/// The connected leaves. It lists each once for a service, however many keys the leaf reports.
#[derive(Debug, Default)]
pub(crate) struct LeafHealth(BTreeMap<Group, BTreeSet<NodeId>>);

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Group {
    /// The normalised name.
    service: String,
    health: MachineHealth,
    hub: RunningHub,
}

/// The online leaves of one service.
#[derive(Default)]
pub(crate) struct ServiceOnLeaves<'a> {
    pub(crate) counts: LeafService,
    pub(crate) failing: Vec<&'a BTreeSet<NodeId>>,
}

/// Returns the health of one instance. That of a machine is the maximum over its instances of the service.
pub(crate) fn instance_health(instance: &Instance) -> MachineHealth {
    match instance.service.health {
        _ if instance.maintenance.is_some() => MachineHealth::Maintenance,
        Health::Up => MachineHealth::Up,
        Health::Degraded => MachineHealth::Degraded,
        Health::Down => MachineHealth::Down,
    }
}

impl LeafHealth {
    pub(super) fn add(&mut self, stored: &StoredReport) {
        if let Some(group) = Group::of(stored) {
            self.0.entry(group).or_default().insert(stored.node.clone());
        }
    }

    /// Removes a report. The caller must remove all reports of a leaf together, because they can share an entry.
    pub(super) fn remove(&mut self, stored: &StoredReport) {
        let Some(group) = Group::of(stored) else { return };
        let Some(leaves) = self.0.get_mut(&group) else { return };
        leaves.remove(&stored.node);
        if leaves.is_empty() {
            self.0.remove(&group);
        }
    }

    /// Returns the services of the leaves whose hubs are running, in ascending order.
    pub(crate) fn services(&self, engine: &Engine<Store>) -> impl Iterator<Item = ServiceOnLeaves<'_>> {
        let mut services: BTreeMap<&str, ServiceOnLeaves<'_>> = BTreeMap::new();
        for (group, leaves) in self.0.iter().filter(|(group, _)| group.hub.is_running(engine)) {
            let ServiceOnLeaves { counts, failing } = services.entry(&group.service).or_default();
            counts.name.clone_from(&group.service);
            let count = match group.health {
                MachineHealth::Up => &mut counts.up,
                MachineHealth::Maintenance => &mut counts.maintenance,
                MachineHealth::Degraded => &mut counts.degraded,
                _ => &mut counts.down,
            };
            *count += leaves.len() as u32;
            if group.health.is_failing() {
                failing.push(leaves);
            }
        }
        services.into_values()
    }
}

impl Group {
    fn of(stored: &StoredReport) -> Option<Self> {
        let leaf = stored.leaf.as_ref()?;
        if stored.report.keys.is_empty() {
            return None;
        }
        let service = service_name::normalize(&stored.report.service);
        Some(Self { service, health: leaf.health?, hub: leaf.hub.clone()? })
    }
}
