//! Publishes the service instances declared in the node's configuration and runs their health checks.
//!
//! A result is published only if it differs from the previous one, so a stable service causes no gossip.

mod probe;

use crate::config::services::{Check, Declared};
use futures_util::future::{join, join_all};
use probe::Outcome;
use rumormill_api::NOT_CHECKED;
use rumormill_core::membership::metadata::TEXT_BYTES_MAX;
use rumormill_core::{Health, Instance};
use rumormill_node::cluster::address_warning;
use rumormill_node::{InstanceError, NodeHandle};
use std::collections::BTreeMap;
use std::time::Duration;
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;
use tokio::task::JoinHandle;
use tokio::task::coop::unconstrained;
use tokio::time::{Instant, MissedTickBehavior, interval_at};
use tracing::{error, warn};

/// The declared instances by ID, each with its health check task if it has a check.
#[derive(Default)]
pub(crate) struct Checks(BTreeMap<String, (Declared, Option<JoinHandle<()>>)>);

impl Checks {
    /// Replaces the set of declared instances with `wanted`. Checks of unchanged instances keep running.
    pub(crate) async fn configure(&mut self, wanted: &[Declared], node: &NodeHandle) {
        node.reserve_services(wanted.iter().map(|declared| declared.instance.id.clone()));
        let mut outdated: BTreeMap<_, _> =
            self.0.extract_if(.., |_, (old, _)| !wanted.contains(old)).collect();
        outdated.values().filter_map(|(_, task)| task.as_ref()).for_each(JoinHandle::abort);
        let added: Vec<&Declared> =
            wanted.iter().filter(|new| !self.0.contains_key(&new.instance.id)).collect();
        let changed = added.iter().map(|new| outdated.remove(&new.instance.id).is_some());
        let registrations: Vec<_> =
            added.iter().zip(changed).map(|(new, is_changed)| add(new, is_changed, node)).collect();
        // All requests are queued together, so that clients do not see a partly applied list. A removal fails only
        // if the node has stopped.
        let removals = outdated.keys().map(|id| node.deregister(id));
        let (_, are_added) = unconstrained(join(join_all(removals), join_all(registrations))).await;
        let count = added.len() as u32;
        for ((new, _), position) in
            added.into_iter().zip(are_added).filter(|(_, is_added)| *is_added).zip(1..)
        {
            let start = |check: Check| {
                // All checks run immediately, but their later runs are spread over the interval.
                let second = check.interval * position / count;
                tokio::spawn(run(new.instance.clone(), check, second, node.clone()))
            };
            self.0.insert(new.instance.id.clone(), (new.clone(), new.check.clone().map(start)));
        }
    }
}

/// Registers an instance that is new, or whose declaration has changed. Returns `true` on success.
async fn add(Declared { instance, check }: &Declared, is_changed: bool, node: &NodeHandle) -> bool {
    if let Some(warning) = instance.service.address.as_deref().and_then(address_warning) {
        warn!(target: "rumormill::checks", service = instance.id, "{warning}");
    }
    match check {
        None => register(instance, Health::Up, "", node).await,
        // Keep the existing record until the new check has a result.
        Some(_) if is_changed => true,
        Some(_) => register(instance, Health::Down, NOT_CHECKED, node).await,
    }
}

/// Runs a check immediately, again after `second`, and from then on at its interval.
async fn run(instance: Instance, check: Check, second: Duration, node: NodeHandle) {
    let mut ticks = interval_at(Instant::now() + second, check.interval);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let (mut last, mut failures) = (None, 0_u32);
    loop {
        let outcome = probe::run(&check).await;
        failures = if outcome.health == Health::Down { failures.saturating_add(1) } else { 0 };
        let is_tolerated = last.is_some() && (1..check.failures).contains(&failures);
        if !is_tolerated
            && last.as_ref() != Some(&outcome.cause)
            && register(&instance, outcome.health, &reason(&outcome, OffsetDateTime::now_utc()), &node).await
        {
            last = Some(outcome.cause);
        }
        ticks.tick().await;
    }
}

/// Registers `instance` with the given health, and returns `true` on success.
async fn register(instance: &Instance, health: Health, reason: &str, node: &NodeHandle) -> bool {
    let mut current = instance.clone();
    current.service = current.service.with_health(health, reason);
    match node.register(current).await {
        // A disk error concerns a stored instance that this one has replaced.
        Ok(_) | Err(InstanceError::Disk(_)) => true,
        Err(why) => {
            error!(target: "rumormill::checks", service = instance.id, %why, "failed to publish the service");
            false
        }
    }
}

/// Formats `outcome` as a valid health reason: a single line without control characters, truncated to the
/// size limit.
fn reason(outcome: &Outcome, now: OffsetDateTime) -> String {
    let time = now.truncate_to_second().format(&Rfc3339).unwrap_or_default();
    let colon = if outcome.output.trim().is_empty() { "" } else { ":" };
    let text = format!("since {time}: {}{colon} {}", outcome.cause, outcome.output);
    let mut line = text.replace(char::is_control, " ").split_whitespace().collect::<Vec<_>>().join(" ");
    line.truncate(line.floor_char_boundary(TEXT_BYTES_MAX));
    line
}

#[cfg(test)]
mod tests {
    use super::*;
    use rumormill_core::Service;

    #[test]
    fn arbitrary_output_yields_valid_reason() {
        let outcome = Outcome { health: Health::Down, cause: "failed".into(), output: "é\0\n".repeat(200) };
        let reason = reason(&outcome, OffsetDateTime::UNIX_EPOCH);
        assert!(reason.starts_with("since 1970-01-01T00:00:00Z: failed: é é"), "{reason}");
        assert_eq!(Service::new("a").with_health(Health::Down, &reason).check(), Ok(()));
    }
}
