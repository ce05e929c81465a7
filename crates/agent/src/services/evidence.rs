//! The evidence on which a rollout judges a local service: its health, and the latest runs of its checks.

use super::check::{Check, CheckKind};
use super::registry::{MonitorOwner, ServiceRegistry};
use crate::services::network_checks::RecentRuns;
use rumormill_core::{Duration, Health, Instant, service_name};
use rumormill_rollout::{Checks, FailedChecks};

/// The reason that a local service is not healthy.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Unhealthy {
    #[error("the node has no instance of '{service}'")]
    NoInstance { service: String },
    #[error("'{id}' is in maintenance")]
    InMaintenance { id: String },
    #[error("'{id}' is {health}")]
    Unexplained { id: String, health: Health },
    /// The reason of a check that the node runs starts with the time of the change.
    #[error("'{id}' has been {health} {reason}")]
    Checked { id: String, health: Health, reason: String },
    #[error("'{id}' is {health}: {reason}")]
    Reported { id: String, health: Health, reason: String },
}

/// Returns `Ok` if the node has instances of `service` and all of them are up, and otherwise the reason.
pub(crate) fn require_healthy(registry: &ServiceRegistry, service: &str) -> Result<(), Unhealthy> {
    let mut instances = registry.table.published_instances();
    instances.retain(|instance| service_name::is_same(&instance.service.name, service));
    if instances.is_empty() {
        return Err(Unhealthy::NoInstance { service: service.to_owned() });
    }
    for instance in instances {
        let id = || instance.id.clone();
        if instance.maintenance.is_some() {
            return Err(Unhealthy::InMaintenance { id: id() });
        }
        match (instance.service.health, instance.service.reason.as_str()) {
            (Health::Up, _) => {}
            (health, "") => return Err(Unhealthy::Unexplained { id: id(), health }),
            (health, reason) if reason.starts_with("since ") => {
                return Err(Unhealthy::Checked { id: id(), health, reason: reason.to_owned() });
            }
            (health, reason) => {
                return Err(Unhealthy::Reported { id: id(), health, reason: reason.to_owned() });
            }
        }
    }
    Ok(())
}

pub(crate) fn lacks_service(registry: &ServiceRegistry, service: &str) -> bool {
    !registry.table.entries().any(|entry| service_name::is_same(&entry.instance.service.name, service))
}

/// Returns `true` if the node or one of its instances of `service` is in maintenance.
pub(crate) fn is_in_maintenance(registry: &ServiceRegistry, service: &str) -> bool {
    let mut instances = registry.table.entries().map(|entry| &entry.instance);
    registry.table.node_checks().maintenance_reason.is_some()
        || instances.any(|instance| {
            instance.maintenance.is_some() && service_name::is_same(&instance.service.name, service)
        })
}

/// Requests a run of each check of `service` that has not started since that time. Returns `true` if a request is new.
pub(crate) fn request_checks(registry: &ServiceRegistry, service: &str, since: Instant) -> bool {
    let since =
        Instant::from_micros(since.as_micros().saturating_add_signed(-registry.check_clock_behind_us));
    let mut owners = Vec::new();
    for entry in registry.table.entries() {
        if service_name::is_same(&entry.instance.service.name, service) {
            owners.push(MonitorOwner::Instance(entry.instance.id.clone()));
            let jobs = entry.checks.iter().filter(|check| check.definition.as_network_check().is_some());
            owners.extend(jobs.map(|check| MonitorOwner::Job(check.job_number)));
        }
    }
    let mut is_new = false;
    for runs in owners.iter().filter_map(|owner| registry.recent_runs(owner)) {
        is_new |= runs.request_run(since);
    }
    is_new
}

/// Summarises the checks of the instances of `service`.
pub(crate) fn summarize_checks(registry: &ServiceRegistry, service: &str, now: Instant) -> Checks {
    let mut summary = Checks { covers_all_instances: true, passed_since: Some(now), failed: None };
    let mut failures = Vec::new();
    let mut has_instance = false;
    let node = registry.table.node_checks();
    for entry in registry.table.entries() {
        if !service_name::is_same(&entry.instance.service.name, service) {
            continue;
        }
        has_instance = true;
        let id = &entry.instance.id;
        let mut checks: Vec<_> =
            entry.checks.iter().map(|check| CheckEvidence::new(registry, check, now)).collect();
        // A declared check publishes its result as the health of its instance.
        checks.push(match registry.recent_runs(&MonitorOwner::Instance(id.clone())) {
            Some(runs) => CheckEvidence::from_runs(registry, &runs),
            None => CheckEvidence::new(registry, &entry.reported_health, now),
        });
        summary.covers_all_instances &= checks.iter().any(|check| check.is_repeated);
        for check in checks.iter().filter(|check| check.is_repeated) {
            summary.passed_since = summary.passed_since.min(check.passed_since);
        }

        // A check of the whole node can fail an instance, but its pass is no evidence about the service.
        checks.extend(node.checks.iter().map(|check| CheckEvidence::new(registry, check, now)));
        for failed in checks.into_iter().filter_map(|check| check.failed) {
            failures.push(FailedChecks { since: failed.since, output: format!("'{id}' {}", failed.output) });
        }
        if entry.instance.maintenance.is_some() || node.maintenance_reason.is_some() {
            failures.push(FailedChecks { since: now, output: format!("'{id}' is in maintenance") });
        }
    }
    if !has_instance {
        failures
            .push(FailedChecks { since: now, output: format!("the node has no instance of '{service}'") });
    }
    summary.failed = failures.into_iter().max_by_key(|failed| failed.since);
    summary
}

/// The latest runs or heartbeats of one check.
struct CheckEvidence {
    /// `false` for a health that stays as it was set.
    is_repeated: bool,
    passed_since: Option<Instant>,
    failed: Option<FailedChecks>,
}

impl CheckEvidence {
    fn new(registry: &ServiceRegistry, check: &Check, now: Instant) -> Self {
        if check.definition.as_network_check().is_some() {
            let runs = registry.recent_runs(&MonitorOwner::Job(check.job_number)).unwrap_or_default();
            return Self::from_runs(registry, &runs);
        }
        let is_repeated = check.definition.kind != CheckKind::Fixed;
        if check.health == Health::Up {
            return Self { is_repeated, passed_since: Some(check.updated_at), failed: None };
        }
        // A failure during the warm-up counts again if no heartbeat follows for a whole TTL.
        let ttl = Duration::from_millis(check.definition.ttl_ms().unwrap_or_default());
        let since = check.updated_at.max(now - ttl);
        let output = match check.output.as_str() {
            "" => format!("is {}", check.health),
            reason => format!("is {}: {reason}", check.health),
        };
        Self { is_repeated, passed_since: None, failed: Some(FailedChecks { since, output }) }
    }

    fn from_runs(registry: &ServiceRegistry, runs: &RecentRuns) -> Self {
        let to_engine_time = |at: Instant| {
            Instant::from_micros(at.as_micros().saturating_add_signed(registry.check_clock_behind_us))
        };
        let log = runs.lock();
        let mut failed = log.failed().cloned();
        if let Some(failed) = &mut failed {
            failed.since = to_engine_time(failed.since);
        }
        Self { is_repeated: true, passed_since: log.passed_since().map(to_engine_time), failed }
    }
}
