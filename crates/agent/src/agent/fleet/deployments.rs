//! The queries about deployments, and the retention of their chunks.

use crate::agent::state::Agent;
use crate::fleet::{ChunkHash, Inventory, diagnose};
use crate::history::retention::HistoryLimits;
use rumormill_api::access::Scope;
use rumormill_api::history::Diagnosis;
use rumormill_api::incidents::DeploymentIncident;
use rumormill_api::inventory::{DeploymentList, DeploymentView};
use rumormill_core::store::Key;
use rumormill_core::{Duration, Instant};
use std::collections::BTreeSet;

impl Agent {
    /// Returns the inventory of each key in `scope` that a machine has reported.
    pub fn deployments(&self, scope: &Scope) -> DeploymentList {
        self.inventory().list(scope)
    }

    /// Returns the inventory of a key.
    pub fn deployment(&self, key: &Key) -> DeploymentView {
        self.inventory().deployment(key)
    }

    /// Returns the number of nodes that have drifted from any key.
    pub fn drifted_machine_count(&mut self) -> usize {
        let drift = self.deployment_incidents().into_iter().filter(DeploymentIncident::is_open_drift);
        let nodes: BTreeSet<String> = drift.flat_map(|incident| incident.nodes).collect();
        nodes.len() + self.fleet.incidents.unnamed_drift_count()
    }

    /// Returns the number of online members and leaves on which a service fails.
    pub fn failing_machine_count(&self) -> usize {
        Inventory::new(Vec::new(), &self.engine, &self.fleet.leaf_table).failing_machine_count()
    }

    /// Returns the number of open incidents of deployments with this `kind`.
    pub fn deployment_incident_count(&mut self, kind: &str) -> usize {
        let incidents = self.deployment_incidents();
        incidents.iter().filter(|incident| incident.is_open() && incident.kind == kind).count()
    }

    /// Returns the rollouts and changes that may explain the current failures of a service.
    pub fn diagnose(&mut self, service: &str, now: Instant) -> Diagnosis {
        let incidents = self.incidents.report(&self.engine).incidents;
        diagnose(
            service,
            &incidents,
            self.history_state(now).as_deref(),
            &self.engine,
            &self.fleet.leaf_table,
            now,
        )
    }

    /// Returns `true` if a client has uploaded this manifest through this node, and has not deployed it yet.
    pub fn is_undeployed_upload(&self, key: &Key, manifest: ChunkHash) -> bool {
        self.fleet.chunks.is_undeployed_upload(key, manifest)
    }

    /// Sets the time for which an upload is retained without a deployment. The swarm makes it shorter than its partitions.
    pub fn set_chunk_grace(&mut self, grace: Duration) {
        self.fleet.chunks.grace = grace;
    }

    pub(crate) fn inventory(&self) -> Inventory<'_> {
        self.fleet.inventory(&self.engine)
    }

    pub(in crate::agent) fn deployment_incidents(&mut self) -> Vec<DeploymentIncident> {
        // Only an input can change an incident, so the time of the latest one dates the change.
        self.fleet.incidents.refresh(&self.engine, &self.fleet.leaf_table, self.input_time.get());
        self.fleet.incidents.report()
    }

    pub(in crate::agent) fn review_chunks(&mut self, now: Instant) {
        if self.has_data() && self.require_member().is_ok() && self.guard.held_by().is_none() {
            let retention = HistoryLimits::new(self.history.as_deref(), self.engine.state()).retention();
            self.fleet.chunks.review(retention, &mut self.engine, now);
        }
    }
}
