//! Runs the shop of one machine, with its consumer and its health check.

use crate::handle::{Failure, NodeHandle, SharedCluster, until};
use crate::text::node_id;
use rumormill_agent::fleet::{ConsumerDeclaration, ConsumerId};
use rumormill_agent::keys::convert;
use rumormill_agent::request::{Publish, Session};
use rumormill_agent::services::MonitorOwner;
use rumormill_agent::services::network_checks::{CheckTracker, Outcome, Schedule};
use rumormill_api::access::Scope;
use rumormill_api::demo::shop::{
    CHECK_INTERVAL_MS, CONFIG_KEY, SERVICE, apply_response, new_consumer, render_home_page,
};
use rumormill_api::exact::Json;
use rumormill_api::rollouts::{ConsumerBody, ConsumerView};
use rumormill_api::stopped::Stopped;
use rumormill_core::store::Key;
use rumormill_core::{Health, Service};
use std::time::Duration;

const POLL_INTERVAL_MS: u64 = 200;

/// Runs the shop whenever the node is running.
pub(crate) async fn supervise(cluster: SharedCluster, index: usize) {
    loop {
        let node = until(|| cluster.node(index).ok()).await;
        // The shop fails only if its node is stopping.
        let _ = run(&node).await;
        node.sleep(Duration::from_millis(POLL_INTERVAL_MS)).await;
    }
}

async fn run(node: &NodeHandle) -> Result<(), Failure> {
    // A machine restarts without data, and would fail its first check.
    until(|| stable_config(node).transpose()).await?;
    let mut tracker = CheckTracker::new(Schedule::new(Some(CHECK_INTERVAL_MS), None, Some(1))?);
    node.call_agent(|agent, _| {
        agent.add_monitor(MonitorOwner::Instance(SERVICE.into()), tracker.recent_runs())
    })?;
    let mut consumer = new_consumer();
    loop {
        let staged = node.call(|node, _| node.staged.clone())?;
        let config = staged.or(stable_config(node)?);
        check(node, config.as_ref(), &mut tracker).await?;
        for _ in 0..CHECK_INTERVAL_MS / POLL_INTERVAL_MS {
            let response = poll_as_consumer(node, &consumer)?;
            let staged = apply_response(&mut consumer, response);
            node.call(|node, _| node.staged = staged)?;
            node.sleep(Duration::from_millis(POLL_INTERVAL_MS)).await;
        }
    }
}

fn stable_config(node: &NodeHandle) -> Result<Option<Json>, Stopped> {
    let key = Key::new(CONFIG_KEY).expect("the key is valid");
    node.call_agent(|agent, _| convert::entry(agent.engine(), &key).map(|entry| entry.value))
}

async fn check(node: &NodeHandle, config: Option<&Json>, tracker: &mut CheckTracker) -> Result<(), Failure> {
    let outcome = match render_home_page(config, &node_id(node.index)) {
        Ok(page) => Outcome::new(Health::Up, "HTTP 200".into()).with_output(page),
        Err(page) => Outcome::new(Health::Down, "HTTP 500".into()).with_output(page),
    };
    let now = node.cluster.lock().now;
    if let Some(report) = tracker.record(outcome, now, now) {
        let service = Service::new(SERVICE).with_health(report.health, &report.reason);
        node.request(Publish { service }).await?;
    }
    Ok(())
}

fn poll_as_consumer(node: &NodeHandle, consumer: &ConsumerBody) -> Result<ConsumerView, Failure> {
    let id = ConsumerId { name: SERVICE.into(), token: None };
    // Boxing the error itself would add its `Debug` code to the download.
    let declaration =
        ConsumerDeclaration::new(id, consumer.clone(), Scope::ALL).map_err(|error| error.to_string())?;
    let received = declaration.received_rollout;
    let number = node.call_agent(|agent, now| agent.renew_consumer(declaration, now))??;
    Ok(node.call_agent(|agent, now| agent.consumer_view(number, received, now))?)
}
