//! The evidence on which a rollout judges a local service: its health, and the latest passing runs of its checks.

use super::check::{Check, CheckKind};
use super::registry::{MonitorOwner, ServiceRegistry};
use rumormill_core::rollout::Checks;
use rumormill_core::{Health, Instant, service_name};

/// Returns `Ok` if the node has instances of `service` and all of them are up, and otherwise the reason.
pub(crate) fn require_healthy(registry: &ServiceRegistry, service: &str) -> Result<(), String> {
    let mut instances = registry.table.published_instances();
    instances.retain(|instance| service_name::is_same(&instance.service.name, service));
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
pub(crate) fn summarize_checks(registry: &ServiceRegistry, service: &str, now: Instant) -> Checks {
    let mut summary = Checks { covers_all_instances: true, passed_since: Some(now) };
    for entry in
        registry.table.entries().filter(|entry| service_name::is_same(&entry.instance.service.name, service))
    {
        let checks = entry.all_checks().filter(|check| check.definition.kind != CheckKind::Fixed);
        let mut passes: Vec<Option<Instant>> =
            checks.map(|check| last_pass_at(registry, check, now)).collect();
        if let Some(declared) = registry.last_passing_run(&MonitorOwner::Instance(entry.instance.id.clone()))
        {
            passes.push(declared.started_at(now));
        }
        summary.covers_all_instances &= !passes.is_empty();
        summary.passed_since = passes.into_iter().fold(summary.passed_since, Ord::min);
    }
    summary
}

fn last_pass_at(registry: &ServiceRegistry, check: &Check, now: Instant) -> Option<Instant> {
    if check.definition.as_network_check().is_some() {
        return registry.last_passing_run(&MonitorOwner::Job(check.job_number))?.started_at(now);
    }
    if check.health == Health::Up { Some(check.updated_at) } else { None }
}
