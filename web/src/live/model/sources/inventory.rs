//! The revision of each key that each machine runs, and the schedule on which this inventory is polled.

use crate::format::natural_order;
use crate::live::model::values::shown_key;
use rumormill_api::incidents::DeploymentIncident;
use rumormill_api::inventory::{DeploymentList, DeploymentView, LeafService, MachineView};
use rumormill_core::service_name;
use rumormill_core::sort::sort_by;

/// Minimum time between a response and the next request, in milliseconds.
const INTERVAL_MIN_MS: u64 = 2_000;

/// Time after which a request without a response has failed, in milliseconds.
const TIMEOUT_MS: u64 = 15_000;

/// Maximum average rate at which the inventory is polled, in bytes per millisecond.
const BYTES_PER_MS: u64 = 250;

#[derive(Debug, Clone, Default)]
pub struct Inventory {
    /// The keys of the latest valid response. The machines of each key are sorted with problems first.
    pub deployments: Vec<DeploymentView>,
    pub leaf_services: Vec<LeafService>,
    /// The incidents that the node has recorded, followed by any others that `deployments` shows.
    pub incidents: Vec<DeploymentIncident>,
    /// The error of the latest request, if it failed.
    pub error: Option<String>,
    /// The node's write count at the latest request.
    requested_writes: Option<u64>,
    is_pending: bool,
    /// The earliest time of the next request, in milliseconds.
    next_ms: u64,
}

impl Inventory {
    /// Returns `true` if the caller must request the inventory now.
    pub fn start_request(&mut self, writes: u64, now_ms: u64) -> bool {
        if now_ms < self.next_ms {
            return false;
        }
        if self.is_pending {
            self.error = Some("the node did not respond".to_owned());
        }
        // The first report is a write. Later, a machine can go offline without one.
        if self.deployments.is_empty() && self.error.is_none() && self.requested_writes == Some(writes) {
            return false;
        }
        self.requested_writes = Some(writes);
        self.is_pending = true;
        self.next_ms = now_ms + TIMEOUT_MS;
        true
    }

    /// Applies the body of a response, or records the error and keeps the previous inventory.
    pub fn on_response(&mut self, response: Result<String, String>, now_ms: u64) {
        let bytes = response.as_ref().map_or(0, String::len) as u64;
        self.is_pending = false;
        self.next_ms = now_ms + INTERVAL_MIN_MS.max(bytes / BYTES_PER_MS);
        self.error = response.and_then(|body| self.replace(&body)).err();
    }

    /// Abandons the pending request, because the connection to the node has ended.
    pub fn interrupt(&mut self) {
        self.requested_writes = None;
        self.is_pending = false;
        self.next_ms = 0;
    }

    /// Replaces the incidents with those that the node has recorded.
    pub fn on_incidents(&mut self, recorded: Vec<DeploymentIncident>) {
        self.incidents = recorded;
        self.add_unrecorded_incidents();
    }

    /// Returns the machines that use a key, with problems first.
    pub fn machines(&self, key: &str) -> &[MachineView] {
        let deployment = self.deployments.iter().find(|deployment| deployment.key == key);
        deployment.map_or(&[], |deployment| &deployment.machines)
    }

    /// Returns the entries of all keys.
    pub fn all_machines(&self) -> impl Iterator<Item = &MachineView> {
        self.deployments.iter().flat_map(|deployment| &deployment.machines)
    }

    /// Adds the incidents that have no record yet, so that the headline agrees with the tiles. They have no start.
    fn add_unrecorded_incidents(&mut self) {
        self.incidents.retain(|incident| incident.since_us.is_some());
        for found in self.deployments.iter().flat_map(visible_incidents) {
            let is_same = |known: &DeploymentIncident| match &found.service {
                Some(_) => known.service == found.service,
                None => known.kind == found.kind && known.key == found.key,
            };
            if !self.incidents.iter().any(|known| known.is_open() && is_same(known)) {
                self.incidents.push(found);
            }
        }
    }

    fn replace(&mut self, body: &str) -> Result<(), String> {
        let list: DeploymentList = serde_json::from_str(body).map_err(|error| error.to_string())?;
        self.deployments = list.deployments;
        self.leaf_services = list.leaf_services;
        let rank = |machine: &MachineView| {
            (
                !machine.is_drift,
                !machine.has_failing_service(),
                machine.is_confirmed,
                !machine.is_online,
                machine.warnings.is_empty(),
            )
        };
        for deployment in &mut self.deployments {
            sort_by(&mut deployment.machines, |a, b| {
                rank(a).cmp(&rank(b)).then_with(|| natural_order(&a.node, &b.node))
            });
        }
        self.add_unrecorded_incidents();
        Ok(())
    }
}

fn visible_incidents(deployment: &DeploymentView) -> Vec<DeploymentIncident> {
    let mut incidents = Vec::from_iter(DeploymentIncident::of_drift(deployment));
    for leaf in deployment.machines.iter().filter(|machine| machine.is_leaf && machine.has_failing_service())
    {
        let mut outage = DeploymentIncident::default();
        outage.key.clone_from(&deployment.key);
        outage.kind = DeploymentIncident::OUTAGE.to_owned();
        outage.title = format!("{} is failing on leaves", leaf.service);
        outage.service = Some(service_name::normalize(&leaf.service));
        incidents.push(outage);
    }
    incidents
}

/// Returns `true` if the machine has the key's present value. Several versions can have the same revision.
pub fn runs_deployed_version(deployment: &DeploymentView, machine: &MachineView) -> bool {
    machine.version == deployment.version && machine.revision == deployment.revision
}

/// Returns the title of the machine's group.
pub fn revision_label(deployment: &DeploymentView, machine: &MachineView) -> String {
    let Some(revision) = &machine.revision else { return "No known revision".to_owned() };
    let marker = if runs_deployed_version(deployment, machine) {
        " (deployed)"
    } else if machine.revision == deployment.revision {
        " (another version)"
    } else {
        ""
    };
    format!("{}{marker}", shown_key(revision))
}

/// Groups the machines by revision, in the order of each group's first machine. No group is empty.
pub fn by_revision(deployment: &DeploymentView) -> Vec<Vec<&MachineView>> {
    let mut groups: Vec<Vec<&MachineView>> = Vec::new();
    for machine in &deployment.machines {
        let is_deployed = runs_deployed_version(deployment, machine);
        let is_alike = |other: &MachineView| {
            other.revision == machine.revision && runs_deployed_version(deployment, other) == is_deployed
        };
        match groups.iter_mut().find(|group| is_alike(group[0])) {
            Some(group) => group.push(machine),
            None => groups.push(vec![machine]),
        }
    }
    groups
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::live::fixtures::drifted_inventory;

    fn loaded() -> Inventory {
        let mut inventory = Inventory::default();
        assert!(inventory.start_request(1, 0));
        inventory.on_response(Ok(drifted_inventory("shop/conf")), 0);
        inventory
    }

    #[test]
    fn machines_are_grouped_by_revision_with_problems_first() {
        let inventory = loaded();
        let groups = by_revision(&inventory.deployments[0]);
        let nodes: Vec<Vec<_>> =
            groups.iter().map(|group| group.iter().map(|machine| machine.node.as_str()).collect()).collect();
        assert_eq!(nodes, [vec!["n4", "n3"], vec!["n5", "n2", "n10"]]);
    }

    #[test]
    fn reused_revision_does_not_make_old_files_look_deployed() {
        let mut deployment = loaded().deployments.remove(0);
        deployment.machines[4].version = Some("earlier".to_owned());
        let labels: Vec<_> =
            by_revision(&deployment).iter().map(|group| revision_label(&deployment, group[0])).collect();
        assert_eq!(labels, ["v1", "v2 (deployed)", "v2 (another version)"]);
    }

    #[test]
    fn node_has_an_incident_only_if_it_has_drifted() {
        let incidents = loaded().incidents;
        assert_eq!(incidents.len(), 1);
        assert_eq!(incidents[0].nodes, ["n4", "n5"]);
        assert_eq!(incidents[0].title, "shop/conf has drifted: 2 of 5 machines");
    }

    #[test]
    fn recorded_drift_replaces_that_of_the_inventory_and_remains_after_its_end() {
        let mut inventory = loaded();
        let mut recorded = inventory.incidents[0].clone();
        recorded.since_us = Some(1);
        inventory.on_incidents(vec![recorded.clone()]);
        inventory.on_response(Ok(drifted_inventory("shop/conf")), 0);
        assert_eq!(inventory.incidents, [recorded.clone()]);

        recorded.until_us = Some(2);
        inventory.on_incidents(vec![recorded.clone()]);
        inventory.on_response(Ok(r#"{"deployments": []}"#.to_owned()), 0);
        assert_eq!(inventory.incidents, [recorded]);
    }

    #[test]
    fn empty_inventory_is_requested_again_only_after_a_write_or_a_reconnection() {
        let mut inventory = Inventory::default();
        assert!(inventory.start_request(1, 0));
        inventory.on_response(Ok(r#"{"deployments": []}"#.to_owned()), 0);
        assert!(!inventory.start_request(1, 60_000));
        assert!(inventory.start_request(2, 60_000));
        inventory.interrupt();
        assert!(inventory.start_request(2, 60_001));
        assert_eq!(inventory.error, None);
    }

    #[test]
    fn failed_request_keeps_the_incident_and_is_retried() {
        for response in [Some(Err("HTTP status 502".to_owned())), Some(Ok("<html>".to_owned())), None] {
            let mut inventory = loaded();
            assert!(!inventory.start_request(1, INTERVAL_MIN_MS - 1));
            assert!(inventory.start_request(1, INTERVAL_MIN_MS));
            if let Some(response) = response {
                inventory.on_response(response, INTERVAL_MIN_MS);
            }
            assert!(inventory.start_request(1, INTERVAL_MIN_MS + TIMEOUT_MS));
            assert!(inventory.error.is_some());
            assert_eq!(inventory.incidents.len(), 1);
        }
    }
}
