//! Rollouts on nodes in this process, with consumers that use only the documented routes.

mod access;
mod members;
mod names;
mod outcomes;
mod purge;
mod refusals;
mod revocation;
mod rollback;

use crate::support::{all_read, request, until};
use rumormill_node::rollouts::{ParticipantState, RolloutRequest, RolloutState, RolloutView};
use rumormill_node::{Health, NodeHandle, Service};
use serde_json::{Value, json};
use tokio::sync::watch;
use tokio::task::JoinHandle;

const KEY: &str = "app/config";

const SERVICE: &str = "shop";

/// How a consumer and its service respond to a staged value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Behaviour {
    /// The consumer confirms, and the service sends heartbeats.
    Healthy,
    /// The consumer confirms, but the service sends no heartbeats.
    NoHeartbeats,
    /// The service sends heartbeats, but the consumer does not confirm.
    Unconfirmed,
    Rejecting,
}

/// A consumer of [`KEY`]. Dropping it closes its connection.
struct Consumer {
    behaviour: watch::Sender<Behaviour>,
    responses: watch::Receiver<Vec<Value>>,
    task: JoinHandle<()>,
}

impl Consumer {
    async fn start(node: &NodeHandle, behaviour: Behaviour) -> Self {
        Self::start_as(node, "first", None, behaviour).await
    }

    async fn start_as(node: &NodeHandle, id: &str, token: Option<&str>, behaviour: Behaviour) -> Self {
        let (behaviour, current) = watch::channel(behaviour);
        let (log, responses) = watch::channel(Vec::new());
        let node = node.clone();
        let path = format!("/api/v1/consumers/{id}");
        let bearer = token.map(|token| format!("Bearer {token}"));
        let task = tokio::spawn(async move {
            let headers: Vec<_> = bearer.iter().map(|bearer| ("authorization", bearer.as_str())).collect();
            // An unknown rollout makes the first request return immediately.
            let mut received = json!("0-0");
            loop {
                let behaviour = *current.borrow();
                let mut body = json!({ "service": SERVICE, "keys": [KEY], "received": received, "output": "bad syntax" });
                match behaviour {
                    Behaviour::Healthy | Behaviour::NoHeartbeats => body["applied"] = received,
                    Behaviour::Rejecting => body["failed"] = received,
                    Behaviour::Unconfirmed => {}
                }
                if behaviour != Behaviour::NoHeartbeats {
                    node.set_health(SERVICE, Health::Up, "").await.expect("the instance exists");
                }
                let response = request(&node, "PUT", &path, &headers, &body.to_string()).await;
                assert_eq!(response.status, 200, "{response:?}");
                received = response.json()["staged"]["rollout"].clone();
                log.send_modify(|log| log.push(response.json()));
            }
        });
        let consumer = Self { behaviour, responses, task };
        consumer.wait_for_polls(1).await;
        consumer
    }

    async fn wait_for_polls(&self, count: usize) {
        let total = self.responses.borrow().len() + count;
        until("the consumer to poll", async || (self.responses.borrow().len() >= total).then_some(())).await;
    }

    /// Waits until the staged value is `value`. Null means that none is staged.
    async fn wait_for_staged(&self, value: Value) {
        let has_value = async || (self.responses.borrow().last()?["staged"]["value"] == value).then_some(());
        until(&format!("the staged value {value}"), has_value).await;
    }

    fn has_received_a_value(&self) -> bool {
        self.responses.borrow().iter().any(|response| !response["staged"].is_null())
    }
}

impl Drop for Consumer {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// Registers the service with a TTL that never expires during a test, so that heartbeats are its check runs.
async fn offer(node: &NodeHandle) {
    node.publish(Service { ttl_ms: Some(3_600_000), ..Service::new(SERVICE) }).await.expect("publish");
}

/// Writes the stable value and registers the service on all nodes, and waits until each of them knows all of that.
async fn prepare(nodes: &[NodeHandle]) {
    for node in nodes {
        node.synced().await.expect("the node is running");
        offer(node).await;
    }
    nodes[0].set(KEY, "old").await.expect("set");
    all_read(nodes, KEY, &json!("old")).await;
    for node in nodes {
        until("all instances", async || {
            (node.catalog().await.ok()?.instances.len() == nodes.len()).then_some(())
        })
        .await;
    }
}

fn new_request() -> RolloutRequest {
    let mut request = RolloutRequest::new(SERVICE, json!("new").into());
    request.soak_ms = Some(50);
    request
}

async fn start(node: &NodeHandle) -> RolloutView {
    node.start_rollout(KEY, new_request()).await.expect("the rollout starts").rollout
}

async fn wait_for_state(node: &NodeHandle, state: RolloutState) -> RolloutView {
    let has_state = async || node.rollout(KEY).await.ok().filter(|rollout| rollout.state == state);
    until(&format!("the rollout to be {state:?} on {}", node.id()), has_state).await
}

fn participant_states(rollout: &RolloutView) -> Vec<ParticipantState> {
    rollout.waves.iter().flatten().map(|participant| participant.state).collect()
}
