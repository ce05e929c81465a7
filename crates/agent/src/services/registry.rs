//! The operations on this node's instances and checks.
//!
//! The registry is a state machine without I/O, and time is an argument. An operation that fails changes nothing.
//! The engine receives only the combined instances.

use super::check::{CHECK_PREFIX, Check, CheckDefinition, OutputVersion, RegistrationApi};
use super::entry::InstanceEntry;
use super::limits;
use super::table::{InstanceTable, NodeChecks};
use crate::LOG_TARGET;
use crate::services::network_checks::RecentRuns;
use rumormill_api::NOT_CHECKED;
use rumormill_core::{CheckResult, Engine, Health, Instance, Instant, InvalidMetadata, Store};
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use tracing::error;

/// A request to add or replace an instance.
#[derive(Debug, Clone)]
pub struct Registration {
    pub instance: Instance,
    pub checks: Vec<CheckDefinition>,
    /// Whether the instance keeps the checks that the request omits.
    pub keeps_omitted_checks: bool,
}

impl From<Instance> for Registration {
    fn from(instance: Instance) -> Self {
        Self { instance, checks: Vec::new(), keeps_omitted_checks: false }
    }
}

/// The check for which a monitor runs.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum MonitorOwner {
    /// The registered check with this job number.
    Job(u64),
    /// The declared check of the instance with this ID.
    Instance(String),
}

#[derive(Debug)]
pub struct ServiceRegistry {
    pub(crate) table: InstanceTable,
    pub(crate) network_checks_max: usize,
    /// The engine's time minus the time of [`RecentRuns`].
    pub(crate) check_clock_behind_us: i64,
    /// The revision that the engine has.
    published_revision: u64,
    recent_runs: BTreeMap<MonitorOwner, Weak<RecentRuns>>,
}

impl Default for ServiceRegistry {
    fn default() -> Self {
        Self {
            table: InstanceTable::default(),
            network_checks_max: limits::NETWORK_CHECKS_MAX,
            check_clock_behind_us: 0,
            published_revision: 0,
            recent_runs: BTreeMap::new(),
        }
    }
}

impl ServiceRegistry {
    /// Adds or replaces an instance, and restarts the TTLs that the request mentions.
    pub(crate) fn register(
        &mut self,
        registration: Registration,
        now: Instant,
    ) -> Result<(), InvalidMetadata> {
        let Registration { instance, checks, keeps_omitted_checks } = registration;
        instance.check()?;
        limits::validate_checks_per_owner(checks.len())?;
        let previous = self.table.entry(&instance.id);
        let mut entry = InstanceEntry::new(instance, previous, now);
        if keeps_omitted_checks && let Some(mut previous) = previous.cloned() {
            previous.move_ttl_to_separate_check(now);
            entry.checks = previous.checks;
            // This registration corrects an earlier one, whose checks may have had other default IDs.
            entry.checks.retain(|Check { definition, .. }| {
                !definition.is_rejected() || !definition.id.starts_with(CHECK_PREFIX)
            });
        }
        for (position, definition) in checks.iter().enumerate() {
            if checks[..position].iter().any(|other| other.id == definition.id) {
                return Err(InvalidMetadata::DuplicateCheck);
            }
            let check = self.upsert_check(&mut entry.checks, definition.clone(), now)?;
            // Applications use a registration with a status as a heartbeat. Others repeat their initial status, which must not
            // replace the result of a later heartbeat.
            let is_repeated = self.find_check(&definition.id).is_some_and(|old| {
                old.definition.initial_health == definition.initial_health && old.ttl_expires_at.is_some()
            });
            if let Some(health) = definition.initial_health
                && definition.ttl_ms().is_some()
                && !is_repeated
            {
                check.set_result(health, "", now);
            }
        }
        self.store_if_within_limits(entry)
    }

    /// Removes an instance and its checks. Returns `false` if there is none with that ID.
    pub(crate) fn deregister(&mut self, id: &str) -> bool {
        self.table.remove(id)
    }

    /// Sets the health that an instance reports, and restarts its TTL. Returns `false` if there is no such instance.
    pub(crate) fn set_health(
        &mut self,
        id: &str,
        health: Health,
        reason: &str,
        now: Instant,
    ) -> Result<bool, InvalidMetadata> {
        let Some(mut entry) = self.table.entry(id).cloned() else { return Ok(false) };
        validate_reason(reason)?;
        let check =
            if entry.sole_ttl_check().is_some() { &mut entry.checks[0] } else { &mut entry.reported_health };
        check.set_result(health, reason, now);
        check.restart_ttl(now);
        self.table.store_entry(entry);
        Ok(true)
    }

    /// Sets the result of a TTL check, and restarts its TTL. Returns `false` if there is no such TTL check.
    pub(crate) fn heartbeat(
        &mut self,
        check_id: &str,
        health: Health,
        output: &str,
        now: Instant,
    ) -> Result<bool, InvalidMetadata> {
        validate_reason(output)?;
        let Some(check) = self.find_check(check_id) else {
            let Some(id) = self.instance_id_of_check(check_id).map(str::to_owned) else { return Ok(false) };
            return self.set_health(&id, health, output, now);
        };
        if check.definition.ttl_ms().is_none() {
            return Ok(false);
        }
        self.edit_check(check_id, |checks, position| {
            checks[position].set_result(health, output, now);
            checks[position].restart_ttl(now);
        });
        Ok(true)
    }

    /// Sets the result of a network check, unless the check has been replaced since `job` started.
    pub(crate) fn handle_check_result(
        &mut self,
        check_id: &str,
        job: u64,
        health: Health,
        output: &str,
        now: Instant,
    ) {
        self.edit_check(check_id, |checks, position| {
            if checks[position].job_number == job {
                checks[position].set_result(health, output, now);
            }
        });
    }

    /// Starts or ends maintenance of an instance. Returns `false` if there is no such instance.
    pub(crate) fn set_maintenance(
        &mut self,
        id: &str,
        reason: Option<String>,
    ) -> Result<bool, InvalidMetadata> {
        let Some(mut entry) = self.table.entry(id).cloned() else { return Ok(false) };
        entry.instance.maintenance = reason;
        entry.instance.check()?;
        self.table.store_entry(entry);
        Ok(true)
    }

    /// Returns an instance with the combined health of its own checks.
    pub fn instance(&self, id: &str) -> Option<Instance> {
        self.table.entry(id).map(|entry| entry.with_check_results(&[], OutputVersion::Latest))
    }

    /// Returns all instances with the combined health of their own checks, ordered by ID.
    pub fn instances(&self) -> impl Iterator<Item = Instance> {
        self.table.entries().map(|entry| entry.with_check_results(&[], OutputVersion::Latest))
    }

    /// Returns the ID of the instance that has this check.
    pub fn instance_id_of_check(&self, check_id: &str) -> Option<&str> {
        let owns = |entry: &&InstanceEntry| {
            entry.is_own_ttl_check_id(check_id) || check_index(&entry.checks, check_id).is_some()
        };
        self.table.entries().find(owns).map(|entry| entry.instance.id.as_str())
    }

    /// Passes the changes since the last call to the engine, as one update.
    pub(crate) fn publish(&mut self, engine: &mut Engine<Store>, now: Instant) {
        if self.published_revision == self.table.revisions().published_instances {
            return;
        }
        self.published_revision = self.table.revisions().published_instances;
        let node_checks = self.table.node_check_results(OutputVersion::Published);
        if let Err(why) = engine.replace_instances(self.table.published_instances(), node_checks, now) {
            error!(target: LOG_TARGET, node = %engine.id(), %why, "failed to publish the service instances, which is a bug");
        }
    }

    pub(crate) fn add_monitor(&mut self, owner: MonitorOwner, recent_runs: Weak<RecentRuns>) {
        self.recent_runs.retain(|_, recent_runs| recent_runs.strong_count() > 0);
        self.recent_runs.insert(owner, recent_runs);
    }

    /// Returns the runs of a monitor that is still running.
    pub(super) fn recent_runs(&self, owner: &MonitorOwner) -> Option<Arc<RecentRuns>> {
        self.recent_runs.get(owner)?.upgrade()
    }

    fn find_check(&self, check_id: &str) -> Option<&Check> {
        self.table.checks().find(|check| check.definition.id == check_id)
    }

    /// Adds a check to a list, or replaces the one with the same ID. A check that exists on this node keeps its result.
    fn upsert_check<'a>(
        &self,
        checks: &'a mut Vec<Check>,
        definition: CheckDefinition,
        now: Instant,
    ) -> Result<&'a mut Check, InvalidMetadata> {
        definition.validate()?;
        let position = check_index(checks, &definition.id).unwrap_or(checks.len());
        let existing = checks.get(position).or_else(|| self.find_check(&definition.id));
        let check = match existing.filter(|old| !old.definition.is_rejected()) {
            Some(old)
                if definition.api == RegistrationApi::Consul || old.definition.kind == definition.kind =>
            {
                old.with_definition(definition, now)
            }
            _ => {
                let health = definition.initial_health.unwrap_or(Health::Down);
                let output = match definition.api {
                    RegistrationApi::Native if definition.as_network_check().is_some() => NOT_CHECKED,
                    RegistrationApi::Native => "no heartbeat yet",
                    RegistrationApi::Consul if definition.is_rejected() => &definition.notes.clone(),
                    RegistrationApi::Consul => "",
                };
                Check::new(definition, health, output, now)
            }
        };
        match checks.get_mut(position) {
            Some(old) => *old = check,
            None => checks.push(check),
        }
        Ok(&mut checks[position])
    }

    /// Stores an entry if it is within the limits.
    fn store_if_within_limits(&mut self, entry: InstanceEntry) -> Result<(), InvalidMetadata> {
        let id = entry.instance.id.as_str();
        let old = self.table.entry(id).map(|old| old.checks.clone()).unwrap_or_default();
        limits::validate_sizes(&self.table, &entry)?;
        let has_ttl = entry.instance.check.is_some() || entry.instance.service.ttl_ms.is_some();
        if has_ttl && self.is_own_ttl_check_id_taken(&entry) {
            return Err(InvalidMetadata::DuplicateCheck);
        }
        self.claim_check_ids(Some(id), &old, &entry.checks)?;
        self.table.store_entry(entry);
        Ok(())
    }

    /// Stores the node's checks if they are within the limits.
    pub(super) fn store_node_checks_if_within_limits(
        &mut self,
        node: NodeChecks,
    ) -> Result<(), InvalidMetadata> {
        validate_reason(node.maintenance_reason.as_deref().unwrap_or_default())?;
        let old = self.table.node_checks().checks.clone();
        self.claim_check_ids(None, &old, &node.checks)?;
        self.table.store_node_checks(node);
        Ok(())
    }

    /// Returns `true` if another check has the ID under which an entry reports its health.
    fn is_own_ttl_check_id_taken(&self, entry: &InstanceEntry) -> bool {
        let others = self.table.entries().filter(|other| other.instance.id != entry.instance.id);
        let checks = others
            .clone()
            .chain([entry])
            .flat_map(|entry| &entry.checks)
            .chain(&self.table.node_checks().checks);
        let descriptions = others.filter_map(|other| other.instance.check.as_ref());
        let mut ids =
            checks.map(|check| &check.definition.id).chain(descriptions.map(|description| &description.id));
        ids.any(|id| entry.is_own_ttl_check_id(id))
    }

    /// Prepares to replace the checks of an instance or of the node. As in Consul, a check that is registered through
    /// its API moves from its previous owner.
    fn claim_check_ids(
        &mut self,
        owner: Option<&str>,
        old: &[Check],
        new: &[Check],
    ) -> Result<(), InvalidMetadata> {
        limits::validate_check_counts(&self.table, old, new, self.network_checks_max)?;
        let definitions = new.iter().map(|check| &check.definition);
        let added = definitions.filter(|definition| check_index(old, &definition.id).is_none());
        for definition in added.clone() {
            let is_taken = match self.find_check(&definition.id) {
                Some(_) => definition.api == RegistrationApi::Native,
                None => self.instance_id_of_check(&definition.id).is_some_and(|other| Some(other) != owner),
            };
            if is_taken {
                return Err(InvalidMetadata::DuplicateCheck);
            }
        }
        for definition in added {
            self.remove_check(&definition.id);
        }
        Ok(())
    }

    fn remove_check(&mut self, check_id: &str) {
        self.edit_check(check_id, |checks, position| drop(checks.remove(position)));
    }

    /// Calls `edit` with the list that contains a check and with the check's position, if the check exists.
    fn edit_check(&mut self, check_id: &str, edit: impl FnOnce(&mut Vec<Check>, usize)) {
        if let Some(position) = check_index(&self.table.node_checks().checks, check_id) {
            let mut node = self.table.node_checks().clone();
            edit(&mut node.checks, position);
            self.table.store_node_checks(node);
            return;
        }
        let found = self
            .table
            .entries()
            .find_map(|entry| Some((check_index(&entry.checks, check_id)?, entry.clone())));
        if let Some((position, mut entry)) = found {
            edit(&mut entry.checks, position);
            self.table.store_entry(entry);
        }
    }
}

/// The operations that only the Consul API has.
impl ServiceRegistry {
    /// Adds a check to an instance, or replaces the one with the same ID. Returns `false` if there is no such instance.
    pub(crate) fn register_check(
        &mut self,
        id: &str,
        definition: CheckDefinition,
        now: Instant,
    ) -> Result<bool, InvalidMetadata> {
        let Some(mut entry) = self.table.entry(id).cloned() else { return Ok(false) };
        if self.would_replace_working_check(&definition) {
            return Ok(true);
        }
        if entry.is_own_ttl_check_id(&definition.id) {
            entry.move_ttl_to_separate_check(now);
        }
        self.upsert_check(&mut entry.checks, definition, now)?;
        self.store_if_within_limits(entry)?;
        Ok(true)
    }

    /// Adds a check that applies to all instances, or replaces the one with the same ID.
    pub(crate) fn register_node_check(
        &mut self,
        mut definition: CheckDefinition,
        now: Instant,
    ) -> Result<(), InvalidMetadata> {
        if self.would_replace_working_check(&definition) {
            return Ok(());
        }
        // As in Consul, a node check deregisters nothing.
        definition.deregister_after_ms = None;
        let mut node = self.table.node_checks().clone();
        self.upsert_check(&mut node.checks, definition, now)?;
        self.store_node_checks_if_within_limits(node)
    }

    /// Returns `true` for a rejected update of a check that the node can run.
    fn would_replace_working_check(&self, definition: &CheckDefinition) -> bool {
        if !definition.is_rejected() {
            return false;
        }
        match self.find_check(&definition.id) {
            Some(existing) => !existing.definition.is_rejected(),
            None => self.instance_id_of_check(&definition.id).is_some(),
        }
    }

    pub(crate) fn deregister_check(&mut self, check_id: &str, now: Instant) {
        let reporter = self.table.entries().find(|entry| entry.is_own_ttl_check_id(check_id)).cloned();
        if let Some(mut entry) = reporter {
            entry.move_ttl_to_separate_check(now);
            self.table.store_entry(entry);
        }
        self.remove_check(check_id);
    }

    /// Starts or ends maintenance of all instances, including those that are registered later.
    pub(crate) fn set_node_maintenance(&mut self, reason: Option<String>) -> Result<(), InvalidMetadata> {
        self.store_node_checks_if_within_limits(NodeChecks {
            maintenance_reason: reason,
            ..self.table.node_checks().clone()
        })
    }

    /// Returns the results of the checks that apply to all instances.
    pub fn node_checks(&self) -> Vec<CheckResult> {
        self.table.node_check_results(OutputVersion::Latest)
    }
}

fn check_index(checks: &[Check], check_id: &str) -> Option<usize> {
    checks.iter().position(|check| check.definition.id == check_id)
}

pub(super) fn validate_reason(reason: &str) -> Result<(), InvalidMetadata> {
    CheckResult::new(CheckResult::REPORTED, Health::Down, reason).check()
}
