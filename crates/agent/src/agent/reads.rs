//! The queries of an agent. [`convert`](crate::keys::convert) has those that need only the engine.

use super::state::Agent;
use crate::cluster::misconfiguration::{Misconfiguration, check_members};
use crate::history::retention::HistoryLimits;
use crate::history::state::HistoryState;
use crate::history::{HistoryStats, timeline};
use crate::keys::capacity::StoreCapacity;
use crate::services::ServiceRegistry;
use rumormill_api::IncidentList;
use rumormill_api::access::TokenId;
use rumormill_api::history::{ChangeCounts, ChangeList, KeyHistory};
use rumormill_core::store::Key;
use rumormill_core::{Engine, Instant, Store};
use std::collections::BTreeSet;
use std::sync::MutexGuard;

impl Agent {
    /// Adds a misconfiguration that the driver has noticed to the status. Returns `true` if it is new.
    pub fn report_misconfiguration(&mut self, misconfiguration: Misconfiguration) -> bool {
        self.reported_misconfigurations.insert(misconfiguration)
    }

    pub(crate) fn misconfigurations(&self, now: Instant) -> Vec<Misconfiguration> {
        let mut all = Vec::from_iter(self.reported_misconfigurations.iter().cloned());
        all.extend(self.outdated_members.warning(&self.engine));
        // The address of a leaf is never dialled.
        if !self.fleet.is_leaf() {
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

    /// Returns `None` if the history is disabled.
    pub fn history_stats(&self) -> Option<HistoryStats> {
        self.history.as_ref().map(|history| history.stats())
    }

    /// Returns the history at the time `now`, unless it is disabled. The store must not change while it is locked.
    pub(crate) fn history_state(&self, now: Instant) -> Option<MutexGuard<'_, HistoryState>> {
        self.input_time.set(now);
        Some(self.history.as_ref()?.lock_and_advance())
    }
}
