//! The queries of an agent. [`convert`](crate::keys::convert) has those that need only the engine.

use super::state::Agent;
use crate::cluster::misconfiguration::{Misconfiguration, check_members};
use crate::fleet::{
    ChunkHash, Inventory, RolloutCounts, RolloutError, diagnose, rollout_view, rollout_without_value,
};
use crate::history::retention::HistoryLimits;
use crate::history::state::HistoryState;
use crate::history::{HistoryStats, timeline};
use crate::keys::capacity::StoreCapacity;
use crate::keys::scope::Scope;
use crate::services::ServiceRegistry;
use crate::tokens::TokenId;
use rumormill_api::IncidentList;
use rumormill_api::history::{ChangeCounts, ChangeList, Diagnosis, KeyHistory};
use rumormill_api::incidents::DeploymentIncident;
use rumormill_api::inventory::{DeploymentList, DeploymentView};
use rumormill_api::rollouts::{RolloutList, RolloutView};
use rumormill_core::sort::sort_by;
use rumormill_core::store::Key;
use rumormill_core::{Engine, Instant, Store};
use rumormill_rollout::{Status, planned_keys};
use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::MutexGuard;

/// Maximum number of rollouts in a list.
const LISTED_MAX: usize = 100;

impl Agent {
    /// Adds a misconfiguration that the driver has noticed to the status. Returns `true` if it is new.
    pub fn report_misconfiguration(&mut self, misconfiguration: Misconfiguration) -> bool {
        self.reported_misconfigurations.insert(misconfiguration)
    }

    pub(crate) fn misconfigurations(&self, now: Instant) -> Vec<Misconfiguration> {
        let mut all = Vec::from_iter(self.reported_misconfigurations.iter().cloned());
        all.extend(self.outdated_members.warning(&self.engine));
        // The address of a leaf is never dialled.
        if self.uplink.is_none() {
            all.extend(check_members(&self.engine, now));
        }
        all
    }

    pub fn engine(&self) -> &Engine<Store> {
        &self.engine
    }

    pub fn capacity(&self) -> &StoreCapacity {
        &self.capacity
    }

    pub fn registry(&self) -> &ServiceRegistry {
        &self.registry
    }

    /// Returns the tokens that the driver must reject.
    pub fn revoked_tokens(&self) -> &BTreeSet<TokenId> {
        &self.revoked_tokens
    }

    /// Returns all incidents that are kept, and the nodes that are in maintenance.
    pub fn incidents(&mut self) -> IncidentList {
        let mut list = self.incidents.report(&self.engine);
        list.deployments = self.deployment_incidents();
        list
    }

    /// Returns up to `limit` versions of a register, newest first.
    pub fn key_history(&self, key: &Key, limit: usize, now: Instant) -> KeyHistory {
        let store = self.engine.state();
        let limits = HistoryLimits::new(self.history.as_deref(), store);
        let mut history = KeyHistory::default();
        history.enabled = self.history.is_some();
        history.purged = history.enabled && limits.purged_until_us(key) > 0;
        if let Some(state) = self.history_state(now) {
            history.versions = timeline::key_versions(&state, store, key, limit);
        }
        history
    }

    /// Returns the latest versions under `prefix` that were written before `before_us`, newest first.
    pub fn recent_changes(
        &self,
        prefix: &str,
        before_us: Option<u64>,
        limit: usize,
        now: Instant,
    ) -> ChangeList {
        let Some(state) = self.history_state(now) else { return ChangeList::default() };
        timeline::recent_changes(
            &state,
            self.engine.state(),
            prefix,
            before_us.unwrap_or(u64::MAX),
            limit.max(1),
        )
    }

    /// Returns the number of versions in each minute of the last hour.
    pub fn count_changes(&self, now: Instant) -> ChangeCounts {
        let Some(state) = self.history_state(now) else { return ChangeCounts::default() };
        timeline::count_changes(&state, self.engine.state().unix(now).as_micros())
    }

    /// Returns the rollouts and changes that may explain the current failures of a service.
    pub fn diagnose(&mut self, service: &str, now: Instant) -> Diagnosis {
        let incidents = self.incidents.report(&self.engine).incidents;
        diagnose(service, &incidents, self.history_state(now).as_deref(), &self.engine, &self.fleet, now)
    }

    /// Returns `None` if the history is disabled.
    pub fn history_stats(&self) -> Option<HistoryStats> {
        self.history.as_ref().map(|history| history.stats())
    }

    /// Returns the latest rollout of a key.
    ///
    /// # Errors
    /// Fails if the key has no rollout.
    pub fn rollout(&self, key: &Key, now: Instant) -> Result<RolloutView, RolloutError> {
        let status = Status::read(self.engine.state(), key).ok_or(RolloutError::NotFound)?;
        Ok(rollout_view(&status, &self.engine, now))
    }

    /// Returns the latest rollout of each key in `scope`.
    pub fn rollouts(&self, scope: &Scope, now: Instant) -> RolloutList {
        let store = self.engine.state();
        let keys = scope.intersect_prefix("").into_iter().flat_map(|prefix| planned_keys(store, &prefix));
        let mut statuses: Vec<Status> = keys.filter_map(|key| Status::read(store, &key)).collect();
        let rank = |status: &Status| Reverse((status.is_running(), status.plan.id));
        sort_by(&mut statuses, |a, b| rank(a).cmp(&rank(b)));

        let mut list = RolloutList::default();
        list.omitted = statuses.len().saturating_sub(LISTED_MAX) as u64;
        for status in statuses.iter().take(LISTED_MAX) {
            let rollout = rollout_without_value(status, &self.engine, now);
            list.rollouts.push(rollout);
        }
        list
    }

    /// Returns the inventory of each key in `scope` that a machine has reported.
    pub fn deployments(&self, scope: &Scope) -> DeploymentList {
        self.inventory().list(scope)
    }

    /// Returns `true` if a client has uploaded this manifest through this node, and has not deployed it yet.
    pub fn is_undeployed_upload(&self, key: &Key, manifest: ChunkHash) -> bool {
        self.chunks.is_undeployed_upload(key, manifest)
    }

    /// Returns the inventory of a key.
    pub fn deployment(&self, key: &Key) -> DeploymentView {
        self.inventory().deployment(key)
    }

    /// Returns the number of nodes that have drifted from any key.
    pub fn drifted_machine_count(&mut self) -> usize {
        let drift = self.deployment_incidents().into_iter().filter(DeploymentIncident::is_open_drift);
        let nodes: BTreeSet<String> = drift.flat_map(|incident| incident.nodes).collect();
        nodes.len() + self.deployment_incidents.unnamed_drift_count()
    }

    /// Returns the number of online members and leaves on which a service fails.
    pub fn failing_machine_count(&self) -> usize {
        Inventory::new(Vec::new(), &self.engine, &self.fleet).failing_machine_count()
    }

    /// Returns the number of open incidents of deployments with this `kind`.
    pub fn deployment_incident_count(&mut self, kind: &str) -> usize {
        let incidents = self.deployment_incidents();
        incidents.iter().filter(|incident| incident.is_open() && incident.kind == kind).count()
    }

    pub fn rollout_counts(&mut self, now: Instant) -> RolloutCounts {
        self.rollouts.counter.count(self.engine.state(), now)
    }

    pub fn consumer_count(&self) -> usize {
        self.rollouts.consumer_count()
    }

    pub(crate) fn inventory(&self) -> Inventory<'_> {
        Inventory::read(&self.engine, &self.fleet).with_pauses(&self.deployment_incidents.pauses)
    }

    fn deployment_incidents(&mut self) -> Vec<DeploymentIncident> {
        // Only an input can change an incident, so the time of the latest one dates the change.
        self.deployment_incidents.refresh(&self.engine, &self.fleet, self.input_time.get());
        self.deployment_incidents.report()
    }

    /// Returns the history at the time `now`, unless it is disabled. The store must not change while it is locked.
    pub(crate) fn history_state(&self, now: Instant) -> Option<MutexGuard<'_, HistoryState>> {
        self.input_time.set(now);
        Some(self.history.as_ref()?.lock_and_advance())
    }
}
