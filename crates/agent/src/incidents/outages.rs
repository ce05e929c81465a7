//! Records in the open incidents which services have no usable instance. After the recovery, the records alone could not
//! show that, because they do not count the healthy instances.

use super::incident::Incident;
use rumormill_core::{Engine, Health, Store, service_name};
use std::collections::BTreeSet;

/// Adds the services that are down now to the open incidents that affect them.
pub(super) fn record(incidents: &mut [Incident], engine: &Engine<Store>) {
    let is_failure = |incident: &Incident| incident.is_open() && !incident.is_maintenance;
    if !incidents.iter().any(is_failure) {
        return;
    }
    let down = down_services(engine);
    for incident in incidents.iter_mut().filter(|incident| is_failure(incident)) {
        for name in incident.affected.iter().chain(&incident.service_name) {
            if down.contains(&service_name::normalize(name)) && !incident.down_services.contains(name) {
                incident.down_services.push(name.clone());
            }
        }
    }
}

/// Returns the normalised names of the services that have no usable instance, unless all are in maintenance.
fn down_services(engine: &Engine<Store>) -> BTreeSet<String> {
    let mut failing = BTreeSet::new();
    let mut usable = BTreeSet::new();
    for (member, instance) in engine.instances().filter(|(_, instance)| instance.maintenance.is_none()) {
        let name = service_name::normalize(&instance.service.name);
        if instance.service.health == Health::Down || instance.held_down(member.status).is_some() {
            failing.insert(name);
        } else {
            usable.insert(name);
        }
    }
    failing.retain(|name| !usable.contains(name));
    failing
}
