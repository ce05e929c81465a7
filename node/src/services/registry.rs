//! The operations on this node's instances and checks.
//!
//! The registry is a state machine without I/O, and time is an argument. An operation that fails changes nothing.
//! The driver task owns the registry, and the engine receives only the combined instances.

use super::check::{Api, Check, Definition, Outputs};
use super::entry::Entry;
use super::limits;
use super::table::{NodeChecks, Table};
use crate::checks::monitor::LastPass;
use rumormill_api::NOT_CHECKED;
use rumormill_core::{CheckResult, Engine, Health, Instance, Instant, InvalidMetadata, Store};
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use tracing::error;

/// A request to add or replace an instance.
#[derive(Debug, Clone)]
pub(crate) struct Registration {
    pub(crate) instance: Instance,
    pub(crate) checks: Vec<Definition>,
    /// Whether the instance keeps the checks that the request omits.
    pub(crate) keeps_checks: bool,
}

impl From<Instance> for Registration {
    fn from(instance: Instance) -> Self {
        Self { instance, checks: Vec::new(), keeps_checks: false }
    }
}

/// The check for which a monitor runs.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum MonitorOwner {
    /// The registered check with this job number.
    Job(u64),
    /// The declared check of the instance with this ID.
    Instance(String),
}

#[derive(Debug)]
pub(crate) struct Registry {
    pub(super) table: Table,
    pub(crate) network_checks_max: usize,
    /// The revision that the engine has.
    published: u64,
    monitors: BTreeMap<MonitorOwner, Weak<LastPass>>,
}

impl Default for Registry {
    fn default() -> Self {
        Self {
            table: Table::default(),
            network_checks_max: limits::NETWORK_CHECKS_MAX,
            published: 0,
            monitors: BTreeMap::new(),
        }
    }
}

impl Registry {
    /// Adds or replaces an instance, and restarts the TTLs that the request mentions.
    pub(crate) fn register(
        &mut self,
        registration: Registration,
        now: Instant,
    ) -> Result<(), InvalidMetadata> {
        let Registration { instance, checks, keeps_checks } = registration;
        instance.check()?;
        limits::check_owner(checks.len())?;
        let previous = self.table.entry(&instance.id);
        let mut entry = Entry::new(instance, previous, now);
        if keeps_checks && let Some(mut previous) = previous.cloned() {
            previous.detach_ttl(now);
            entry.checks = previous.checks;
        }
        for (position, definition) in checks.iter().enumerate() {
            if checks[..position].iter().any(|other| other.id == definition.id) {
                return Err(InvalidMetadata::DuplicateCheck);
            }
            let check = self.define(&mut entry.checks, definition.clone(), now)?;
            // Applications use a registration with a status as a heartbeat.
            if let Some(health) = definition.initial
                && definition.ttl_ms().is_some()
            {
                check.set_result(health, "", now);
            }
        }
        self.admit(entry)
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
        check_reason(reason)?;
        let check = if entry.sole_ttl_check().is_some() { &mut entry.checks[0] } else { &mut entry.reported };
        check.set_result(health, reason, now);
        check.restart_ttl(now);
        self.table.store(entry);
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
        check_reason(output)?;
        let Some(check) = self.check(check_id) else {
            let Some(id) = self.owner(check_id).map(str::to_owned) else { return Ok(false) };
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
    pub(super) fn handle_result(
        &mut self,
        check_id: &str,
        job: u64,
        health: Health,
        output: &str,
        now: Instant,
    ) {
        self.edit_check(check_id, |checks, position| {
            if checks[position].job == job {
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
        self.table.store(entry);
        Ok(true)
    }

    /// Returns an instance with the combined health of its own checks.
    pub(crate) fn instance(&self, id: &str) -> Option<Instance> {
        self.table.entry(id).map(|entry| entry.with_check_results(&[], Outputs::Latest))
    }

    /// Returns all instances with the combined health of their own checks, ordered by ID.
    pub(crate) fn instances(&self) -> impl Iterator<Item = Instance> {
        self.table.entries().map(|entry| entry.with_check_results(&[], Outputs::Latest))
    }

    /// Returns the ID of the instance that has this check.
    pub(crate) fn owner(&self, check_id: &str) -> Option<&str> {
        let owns = |entry: &&Entry| entry.reports_as(check_id) || position(&entry.checks, check_id).is_some();
        self.table.entries().find(owns).map(|entry| entry.instance.id.as_str())
    }

    /// Passes the changes since the last call to the engine, as one update.
    pub(crate) fn publish(&mut self, engine: &mut Engine<Store>, now: Instant) {
        if self.published == self.table.revisions().published {
            return;
        }
        self.published = self.table.revisions().published;
        let node_checks = self.table.node_results(Outputs::Published);
        if let Err(why) = engine.replace_instances(self.table.published(), node_checks, now) {
            error!(node = %engine.id(), %why, "failed to publish the service instances, which is a bug");
        }
    }

    pub(super) fn add_monitor(&mut self, owner: MonitorOwner, last_pass: Weak<LastPass>) {
        self.monitors.retain(|_, last_pass| last_pass.strong_count() > 0);
        self.monitors.insert(owner, last_pass);
    }

    /// Returns the latest pass of a monitor that is still running.
    pub(super) fn monitor(&self, owner: &MonitorOwner) -> Option<Arc<LastPass>> {
        self.monitors.get(owner)?.upgrade()
    }

    fn check(&self, check_id: &str) -> Option<&Check> {
        self.table.checks().find(|check| check.definition.id == check_id)
    }

    /// Adds a check to a list, or replaces the one with the same ID. A check that exists on this node keeps its result.
    fn define<'a>(
        &self,
        checks: &'a mut Vec<Check>,
        definition: Definition,
        now: Instant,
    ) -> Result<&'a mut Check, InvalidMetadata> {
        definition.validate()?;
        let position = position(checks, &definition.id).unwrap_or(checks.len());
        let check = match checks.get(position).or_else(|| self.check(&definition.id)) {
            Some(old) if definition.api == Api::Consul || old.definition.kind == definition.kind => {
                old.redefined(definition, now)
            }
            _ => {
                let health = definition.initial.unwrap_or(Health::Down);
                let output = match definition.api {
                    Api::Native if definition.network().is_some() => NOT_CHECKED,
                    Api::Native => "no heartbeat yet",
                    Api::Consul => "",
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
    fn admit(&mut self, entry: Entry) -> Result<(), InvalidMetadata> {
        let id = entry.instance.id.as_str();
        let old = self.table.entry(id).map(|old| old.checks.clone()).unwrap_or_default();
        limits::check_sizes(&self.table, &entry)?;
        let has_ttl = entry.instance.check.is_some() || entry.instance.service.ttl_ms.is_some();
        if has_ttl && self.is_reported_id_taken(&entry) {
            return Err(InvalidMetadata::DuplicateCheck);
        }
        self.claim_check_ids(Some(id), &old, &entry.checks)?;
        self.table.store(entry);
        Ok(())
    }

    /// Stores the node's checks if they are within the limits.
    pub(super) fn admit_node(&mut self, node: NodeChecks) -> Result<(), InvalidMetadata> {
        check_reason(node.maintenance.as_deref().unwrap_or_default())?;
        let old = self.table.node().checks.clone();
        self.claim_check_ids(None, &old, &node.checks)?;
        self.table.store_node(node);
        Ok(())
    }

    /// Returns `true` if another check has the ID under which an entry reports its health.
    fn is_reported_id_taken(&self, entry: &Entry) -> bool {
        let others = self.table.entries().filter(|other| other.instance.id != entry.instance.id);
        let checks =
            others.clone().chain([entry]).flat_map(|entry| &entry.checks).chain(&self.table.node().checks);
        let descriptions = others.filter_map(|other| other.instance.check.as_ref());
        let mut ids =
            checks.map(|check| &check.definition.id).chain(descriptions.map(|description| &description.id));
        ids.any(|id| entry.reports_as(id))
    }

    /// Prepares to replace the checks of an instance or of the node. As in Consul, a check that is registered through
    /// its API moves from its previous owner.
    fn claim_check_ids(
        &mut self,
        owner: Option<&str>,
        old: &[Check],
        new: &[Check],
    ) -> Result<(), InvalidMetadata> {
        limits::check_counts(&self.table, old, new, self.network_checks_max)?;
        let definitions = new.iter().map(|check| &check.definition);
        let added = definitions.filter(|definition| position(old, &definition.id).is_none());
        for definition in added.clone() {
            let is_taken = match self.check(&definition.id) {
                Some(_) => definition.api == Api::Native,
                None => self.owner(&definition.id).is_some_and(|other| Some(other) != owner),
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
        if let Some(position) = position(&self.table.node().checks, check_id) {
            let mut node = self.table.node().clone();
            edit(&mut node.checks, position);
            self.table.store_node(node);
            return;
        }
        let found =
            self.table.entries().find_map(|entry| Some((position(&entry.checks, check_id)?, entry.clone())));
        if let Some((position, mut entry)) = found {
            edit(&mut entry.checks, position);
            self.table.store(entry);
        }
    }
}

#[cfg_attr(not(feature = "consul"), allow(dead_code, reason = "only the Consul API has these operations"))]
impl Registry {
    /// Adds a check to an instance, or replaces the one with the same ID. Returns `false` if there is no such instance.
    pub(crate) fn register_check(
        &mut self,
        id: &str,
        definition: Definition,
        now: Instant,
    ) -> Result<bool, InvalidMetadata> {
        let Some(mut entry) = self.table.entry(id).cloned() else { return Ok(false) };
        if entry.reports_as(&definition.id) {
            entry.detach_ttl(now);
        }
        self.define(&mut entry.checks, definition, now)?;
        self.admit(entry)?;
        Ok(true)
    }

    /// Adds a check that applies to all instances, or replaces the one with the same ID.
    pub(crate) fn register_node_check(
        &mut self,
        mut definition: Definition,
        now: Instant,
    ) -> Result<(), InvalidMetadata> {
        // As in Consul, a node check deregisters nothing.
        definition.deregister_after_ms = None;
        let mut node = self.table.node().clone();
        self.define(&mut node.checks, definition, now)?;
        self.admit_node(node)
    }

    pub(crate) fn deregister_check(&mut self, check_id: &str, now: Instant) {
        let reporter = self.table.entries().find(|entry| entry.reports_as(check_id)).cloned();
        if let Some(mut entry) = reporter {
            entry.detach_ttl(now);
            self.table.store(entry);
        }
        self.remove_check(check_id);
    }

    /// Starts or ends maintenance of all instances, including those that are registered later.
    pub(crate) fn set_node_maintenance(&mut self, reason: Option<String>) -> Result<(), InvalidMetadata> {
        self.admit_node(NodeChecks { maintenance: reason, ..self.table.node().clone() })
    }

    /// Returns the results of the checks that apply to all instances.
    pub(crate) fn node_checks(&self) -> Vec<CheckResult> {
        self.table.node_results(Outputs::Latest)
    }
}

fn position(checks: &[Check], check_id: &str) -> Option<usize> {
    checks.iter().position(|check| check.definition.id == check_id)
}

pub(super) fn check_reason(reason: &str) -> Result<(), InvalidMetadata> {
    CheckResult::new(CheckResult::REPORTED, Health::Down, reason).check()
}
