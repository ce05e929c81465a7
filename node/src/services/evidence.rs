//! The evidence on which a rollout judges a local service: its health, and the latest passing runs of its checks.

use super::check::{Check, Kind};
use super::registry::{MonitorOwner, Registry};
use rumormill_core::rollout::Checks;
use rumormill_core::{Health, Instant};

/// Returns `Ok` if the node has instances of `service` and all of them are up, and otherwise the reason.
pub(crate) fn health(registry: &Registry, service: &str) -> Result<(), String> {
    let mut instances = registry.table.published();
    instances.retain(|instance| instance.service.name == service);
    if instances.is_empty() {
        return Err(format!("the node has no instance of '{service}'"));
    }
    for instance in instances {
        let id = &instance.id;
        if instance.maintenance.is_some() {
            return Err(format!("'{id}' is in maintenance"));
        }
        match (instance.service.health, instance.service.reason.as_str()) {
            (Health::Up, _) => {}
            (health, "") => return Err(format!("'{id}' is {health}")),
            // The reason of a check that the node runs starts with the time of the change.
            (health, reason) if reason.starts_with("since ") => {
                return Err(format!("'{id}' has been {health} {reason}"));
            }
            (health, reason) => return Err(format!("'{id}' is {health}: {reason}")),
        }
    }
    Ok(())
}

/// Summarises the checks of the instances of `service`. A check of the whole node is no evidence about a service.
pub(crate) fn checks(registry: &Registry, service: &str, now: Instant) -> Checks {
    let mut summary = Checks { covers_all_instances: true, passed_since: Some(now) };
    for entry in registry.table.entries().filter(|entry| entry.instance.service.name == service) {
        let checks = entry.all_checks().filter(|check| check.definition.kind != Kind::Fixed);
        let mut passes: Vec<Option<Instant>> = checks.map(|check| last_pass(registry, check, now)).collect();
        if let Some(declared) = registry.monitor(&MonitorOwner::Instance(entry.instance.id.clone())) {
            passes.push(declared.started_at(now));
        }
        summary.covers_all_instances &= !passes.is_empty();
        summary.passed_since = passes.into_iter().fold(summary.passed_since, Ord::min);
    }
    summary
}

fn last_pass(registry: &Registry, check: &Check, now: Instant) -> Option<Instant> {
    if check.definition.network().is_some() {
        return registry.monitor(&MonitorOwner::Job(check.job))?.started_at(now);
    }
    if check.health == Health::Up { Some(check.updated_at) } else { None }
}
