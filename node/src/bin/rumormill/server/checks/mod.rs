//! Publishes the services declared in the node's configuration and runs their health checks.
//!
//! A result is published only if it differs from the previous one, so a stable service causes no gossip.

mod probe;

use crate::config::services::{Check, Declared, NOT_CHECKED};
use probe::Outcome;
use rumormill_core::membership::metadata::TEXT_BYTES_MAX;
use rumormill_core::{Health, Service};
use rumormill_node::NodeHandle;
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;
use tokio::task::JoinHandle;
use tokio::time::{MissedTickBehavior, interval};
use tracing::error;

/// The declared services, each with its health check task if it has a check.
#[derive(Default)]
pub(crate) struct Checks(Vec<(Declared, Option<JoinHandle<()>>)>);

impl Checks {
    /// Replaces the set of declared services with `wanted`. Checks of unchanged services keep running.
    pub(crate) async fn configure(&mut self, wanted: &[Declared], node: &NodeHandle) {
        node.reserve_services(wanted.iter().map(|declared| declared.service.name.clone()));
        let published: Vec<String> = self.0.iter().map(|(old, _)| old.service.name.clone()).collect();
        for (old, task) in self.0.extract_if(.., |(old, _)| !wanted.contains(old)) {
            task.inspect(JoinHandle::abort);
            if wanted.iter().all(|new| new.service.name != old.service.name) {
                // This fails only if the node has stopped, in which case it no longer publishes any service.
                let _ = node.withdraw(&old.service.name).await;
            }
        }
        for new in wanted {
            if self.0.iter().any(|(old, _)| old == new) {
                continue;
            }
            let Declared { service, check } = new.clone();
            let is_published = match check {
                None => publish(service.clone(), node).await,
                // Keep the existing record until the new check has a result.
                Some(_) if published.contains(&service.name) => true,
                Some(_) => publish(service.clone().with_health(Health::Down, NOT_CHECKED), node).await,
            };
            if is_published {
                self.0
                    .push((new.clone(), check.map(|check| tokio::spawn(run(service, check, node.clone())))));
            }
        }
    }
}

async fn run(service: Service, check: Check, node: NodeHandle) {
    let mut ticks = interval(check.interval);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let (mut last, mut failures) = (None, 0_u32);
    loop {
        ticks.tick().await;
        let outcome = probe::run(&check).await;
        failures = if outcome.health == Health::Down { failures.saturating_add(1) } else { 0 };
        let is_tolerated = last.is_some() && (1..check.failures).contains(&failures);
        if is_tolerated || last.as_ref() == Some(&outcome.cause) {
            continue;
        }
        let reason = reason(&outcome, OffsetDateTime::now_utc());
        if publish(service.clone().with_health(outcome.health, &reason), &node).await {
            last = Some(outcome.cause);
        }
    }
}

/// Publishes `service` and returns `true` on success. Retries without the reason, which may not fit in the
/// node's member record.
async fn publish(service: Service, node: &NodeHandle) -> bool {
    let bare = Service { reason: String::new(), ..service.clone() };
    let log = |why: &_| error!(target: "rumormill::checks", service = service.name, %why, "failed to publish the service");
    node.publish(service.clone()).await.is_ok() || node.publish(bare).await.inspect_err(log).is_ok()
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

    #[test]
    fn arbitrary_output_yields_valid_reason() {
        let outcome = Outcome { health: Health::Down, cause: "failed".into(), output: "é\0\n".repeat(200) };
        let reason = reason(&outcome, OffsetDateTime::UNIX_EPOCH);
        assert!(reason.starts_with("since 1970-01-01T00:00:00Z: failed: é é"), "{reason}");
        assert_eq!(Service::new("a").with_health(Health::Down, &reason).check(), Ok(()));
    }
}
