//! Publishes the service instances declared in the node's configuration and runs their health checks.

use crate::config::services::{ConfiguredCheck, ConfiguredInstance, Probe};
use crate::support::process::{ExitCause, FinishedProgram, Program, ProgramRole};
use futures_util::future::{join, join_all};
use rumormill_api::NOT_CHECKED;
use rumormill_core::membership::metadata::TEXT_BYTES_MAX;
use rumormill_core::{Health, Instance};
use rumormill_node::checks::{Monitor, Outcome, run_declared};
use rumormill_node::cluster::address_warning;
use rumormill_node::{InstanceError, NodeHandle};
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::task::JoinHandle;
use tokio::task::coop::unconstrained;
use tracing::{error, warn};

/// The declared instances by ID, each with its health check task if it has a check.
#[derive(Default)]
pub(crate) struct DeclaredInstances(BTreeMap<String, (ConfiguredInstance, Option<JoinHandle<()>>)>);

impl DeclaredInstances {
    /// Replaces the set of declared instances with `wanted`. Checks of unchanged instances keep running.
    pub(crate) async fn configure(&mut self, wanted: &[ConfiguredInstance], node: &NodeHandle) {
        node.reserve_services(wanted.iter().map(|declared| declared.instance.id.clone()));
        let mut outdated: BTreeMap<_, _> =
            self.0.extract_if(.., |_, (old, _)| !wanted.contains(old)).collect();
        outdated.values().filter_map(|(_, task)| task.as_ref()).for_each(JoinHandle::abort);
        let added: Vec<&ConfiguredInstance> =
            wanted.iter().filter(|new| !self.0.contains_key(&new.instance.id)).collect();
        let changed = added.iter().map(|new| outdated.remove(&new.instance.id).is_some());
        let registrations: Vec<_> =
            added.iter().zip(changed).map(|(new, is_changed)| add_instance(new, is_changed, node)).collect();
        // All requests are queued together, so that clients do not see a partly applied list. A removal fails only
        // if the node has stopped.
        let removals = outdated.keys().map(|id| node.deregister(id));
        let (_, are_added) = unconstrained(join(join_all(removals), join_all(registrations))).await;
        let count = added.len() as u32;
        for ((new, _), position) in
            added.into_iter().zip(are_added).filter(|(_, is_added)| *is_added).zip(1..)
        {
            let start = |check: ConfiguredCheck| {
                // All checks run immediately, but their later runs are spread over the interval.
                let second = check.schedule.interval() * position / count;
                tokio::spawn(run_check_periodically(new.instance.clone(), check, second, node.clone()))
            };
            self.0.insert(new.instance.id.clone(), (new.clone(), new.check.clone().map(start)));
        }
    }

    /// Stops the checks, and leaves the instances registered.
    pub(crate) fn stop_checks(self) {
        self.0.values().filter_map(|(_, task)| task.as_ref()).for_each(JoinHandle::abort);
    }
}

/// Registers an instance that is new, or whose declaration has changed. Returns `true` on success.
async fn add_instance(
    ConfiguredInstance { instance, check }: &ConfiguredInstance,
    is_changed: bool,
    node: &NodeHandle,
) -> bool {
    if let Some(warning) = instance.service.address.as_deref().and_then(address_warning) {
        warn!(service = instance.id, "{warning}");
    }
    match check {
        None => register_instance(instance, Health::Up, "", node).await,
        // Keep the existing record until the new check has a result.
        Some(_) if is_changed => true,
        Some(_) => register_instance(instance, Health::Down, NOT_CHECKED, node).await,
    }
}

/// Runs a check immediately, again after `second`, and from then on at its interval.
async fn run_check_periodically(
    instance: Instance,
    check: ConfiguredCheck,
    second: Duration,
    node: NodeHandle,
) {
    let mut monitor = Monitor::new(check.schedule, second);
    if node.add_monitor(&instance.id, &monitor).await.is_err() {
        return;
    }
    loop {
        let report = monitor.next(|| run_once(&check)).await;
        if !register_instance(&instance, report.health, &report.reason, &node).await {
            monitor.forget_report();
        }
    }
}

async fn run_once(check: &ConfiguredCheck) -> Outcome {
    match &check.probe {
        Probe::Network { target, shows_body } => {
            run_declared(target, check.schedule.timeout(), *shows_body).await
        }
        Probe::Command(words) => run_command(words, check.schedule.timeout()).await,
    }
}

async fn run_command(words: &[String], limit: Duration) -> Outcome {
    let role = ProgramRole::Probe { output_bytes_max: TEXT_BYTES_MAX };
    let FinishedProgram { exit_cause: end, output } =
        match Program::new(words).run(role, Some(limit), std::future::pending()).await {
            Ok(finished) => finished,
            Err(error) => return Outcome::new(Health::Down, format!("{error:#}")),
        };
    match end {
        ExitCause::Exited(status) if status.success() => Outcome::new(Health::Up, status.to_string()),
        ExitCause::Exited(status) => Outcome::new(Health::Down, status.to_string()).with_output(output),
        ExitCause::TimedOut(_) | ExitCause::Cancelled => Outcome::timed_out(limit).with_output(output),
    }
}

/// Registers `instance` with the given health, and returns `true` on success.
async fn register_instance(instance: &Instance, health: Health, reason: &str, node: &NodeHandle) -> bool {
    let mut current = instance.clone();
    current.service = current.service.with_health(health, reason);
    match node.register(current).await {
        // A disk error concerns a stored instance that this one has replaced.
        Ok(_) | Err(InstanceError::Disk(_)) => true,
        Err(why) => {
            error!(service = instance.id, %why, "failed to publish the service");
            false
        }
    }
}
