//! The part of the registry that survives a restart, in the form in which it is saved.
//!
//! Version 0.2.0 wrote only `format` and `instances`.

use super::check::{Check, CheckDefinition, INTERVAL_MS_MIN, RegistrationApi};
use super::entry::InstanceEntry;
use super::limits;
use super::registry::{ServiceRegistry, validate_reason};
use super::table::NodeChecks;
use crate::services::network_checks::TIMES_MS;
use rumormill_api::NOT_CHECKED;
use rumormill_core::{Duration, Health, Instance, Instant};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::error::Error;

/// The format of the file. It increases only if older versions could misread the file.
const FORMAT: u32 = 1;

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct SavedRegistry {
    #[serde(rename = "format")]
    format_version: u32,
    /// All instances, without their checks.
    instances: Vec<Instance>,
    /// The instances that have checks, by ID. An entry here replaces the one in `instances`.
    #[serde(rename = "checked", default)]
    instances_with_checks: BTreeMap<String, SavedEntry>,
    #[serde(default)]
    node_checks: Vec<SavedCheck>,
    node_maintenance: Option<String>,
    /// The Unix time of the snapshot. `None` if version 0.2.0 wrote it.
    saved_at_us: Option<u64>,
}

#[derive(Debug, Serialize, Deserialize)]
struct SavedEntry {
    instance: Instance,
    checks: Vec<SavedCheck>,
}

#[derive(Debug, Serialize, Deserialize)]
struct SavedCheck {
    definition: CheckDefinition,
    health: Health,
    output: String,
    /// The rest of the TTL at the time of the snapshot.
    #[serde(rename = "remaining_us")]
    ttl_remaining_us: u64,
}

impl SavedRegistry {
    /// Takes a snapshot. `unix` is the wall-clock time that corresponds to `now`.
    pub(super) fn capture(registry: &ServiceRegistry, unix: Instant, now: Instant) -> Self {
        let save = |checks: &[Check]| checks.iter().map(|check| SavedCheck::new(check, now)).collect();
        let node = registry.table.node_checks();
        let mut snapshot = Self {
            format_version: FORMAT,
            instances: Vec::new(),
            instances_with_checks: BTreeMap::new(),
            node_checks: save(&node.checks),
            node_maintenance: node.maintenance_reason.clone(),
            saved_at_us: Some(unix.as_micros()),
        };
        for entry in registry.table.entries().filter(|entry| entry.instance.persist) {
            let instance = entry.as_registered();
            if !entry.checks.is_empty() {
                let saved = SavedEntry { instance: instance.clone(), checks: save(&entry.checks) };
                snapshot.instances_with_checks.insert(instance.id.clone(), saved);
            }
            snapshot.instances.push(instance);
        }
        snapshot
    }

    /// Builds the registry of a node that has restarted. Fails if the snapshot is invalid.
    pub(super) fn restore(mut self, unix: Instant, now: Instant) -> Result<ServiceRegistry, Box<dyn Error>> {
        if self.format_version != FORMAT {
            return Err(format!("another version wrote it (format {})", self.format_version).into());
        }
        // If the clock has been set back, the downtime is unknown, and any TTL may have expired.
        let downtime_us =
            self.saved_at_us.and_then(|at| unix.as_micros().checked_sub(at)).unwrap_or(u64::MAX);
        let restore = |checks: Vec<SavedCheck>| -> Result<Vec<Check>, _> {
            checks.into_iter().map(|check| check.restore(downtime_us, now)).collect()
        };
        let mut registry = ServiceRegistry::default();
        registry.store_node_checks_if_within_limits(NodeChecks {
            checks: restore(self.node_checks)?,
            maintenance_reason: self.node_maintenance,
        })?;
        for instance in self.instances {
            let saved = self
                .instances_with_checks
                .remove(&instance.id)
                .unwrap_or(SavedEntry { instance, checks: Vec::new() });
            let mut entry = InstanceEntry::new(saved.instance, None, now);
            entry.checks = restore(saved.checks)?;
            // The Consul API of version 0.2.0 always set both fields.
            if self.saved_at_us.is_none() && entry.instance.check.is_some() && entry.instance.labels.is_some()
            {
                entry.move_ttl_to_separate_check(now);
            }
            limits::validate_sizes(&registry.table, &entry)?;
            limits::validate_check_counts(&registry.table, &[], &entry.checks, limits::NETWORK_CHECKS_MAX)?;
            // `admit` would also reject a check ID that equals another instance's default, which 0.2.0 allowed.
            registry.table.store_entry(entry);
        }
        registry.table.handle_timeout(now);
        Ok(registry)
    }
}

impl SavedCheck {
    fn new(check: &Check, now: Instant) -> Self {
        Self {
            definition: check.definition.clone(),
            health: check.health,
            output: check.output.clone(),
            ttl_remaining_us: check.ttl_expires_at.map_or(0, |at| at.since(now).as_micros()),
        }
    }

    fn restore(self, downtime_us: u64, now: Instant) -> Result<Check, Box<dyn Error>> {
        self.definition.validate()?;
        validate_reason(&self.output)?;
        if let Some(network) = self.definition.as_network_check() {
            if !(INTERVAL_MS_MIN..=*TIMES_MS.end()).contains(&network.schedule.interval_ms) {
                return Err("the interval of a check is out of range".into());
            }
            // The service may not have survived whatever stopped the node.
            return Ok(Check::new(self.definition, Health::Down, NOT_CHECKED, now));
        }
        // Releases before 0.8.0 could save a rejected check as passing.
        let health = if self.definition.is_rejected() { Health::Down } else { self.health };
        let mut check = Check::new(self.definition, health, &self.output, now);
        if check.definition.api == RegistrationApi::Consul && !check.definition.is_rejected() {
            check.ttl_expires_at =
                Some(now + Duration::from_micros(self.ttl_remaining_us.saturating_sub(downtime_us)));
        }
        Ok(check)
    }
}
