//! Finds out whether the participants are ready for a rollout.
//!
//! The request and the responses are reserved keys with a short TTL. They reach nodes behind NAT, and nodes need not
//! advertise their consumers while there is no rollout.

use rumormill_api::rollouts::Obstacle;
use rumormill_core::rollout::{Machine, PREFIX, Write};
use rumormill_core::store::{Key, Value};
use rumormill_core::{Duration, Engine, NodeId, Status, Store, service_name};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

pub(super) const REQUEST_PREFIX: &str = "rumormill:rollout:survey:";

/// It exceeds the time for which the requester waits.
const TTL: Duration = Duration::from_secs(10);

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct ReadinessSurvey {
    /// A random number.
    pub(super) id: u64,
    pub(super) service: String,
    pub(super) key: Key,
}

#[derive(Debug, Serialize, Deserialize)]
struct SurveyResponse {
    has_consumer: bool,
    has_checks: bool,
    /// The reason that the service is not healthy.
    health_problem: Option<String>,
}

impl ReadinessSurvey {
    pub(super) fn request_write(&self) -> Write {
        let key = Key::new(&format!("{REQUEST_PREFIX}{:x}", self.id)).expect("the key is short");
        json_write_with_ttl(key, self)
    }

    /// Returns this node's response to the request that is stored at `key`, if the node offers the service.
    pub(super) fn respond(key: &Key, engine: &Engine<Store>, machine: &dyn Machine) -> Option<Write> {
        let survey: Self = read_json(engine.state(), key)?;
        if !engine
            .own_instances()
            .any(|instance| service_name::is_same(&instance.service.name, &survey.service))
        {
            return None;
        }
        let service = machine.service_state(&survey.service, &survey.key);
        let response = SurveyResponse {
            has_consumer: !service.consumers.is_empty(),
            has_checks: service.checks.covers_all_instances,
            health_problem: service.health.err(),
        };
        Some(json_write_with_ttl(survey.response_key(engine.id()), &response))
    }

    /// Returns `true` if `node` has not responded, but may still do so.
    pub(super) fn awaits_response_from(&self, node: &NodeId, engine: &Engine<Store>) -> bool {
        is_up(node, engine) && engine.state().register(&self.response_key(node)).is_none()
    }

    /// Returns the reasons that `node` cannot participate.
    pub(super) fn obstacles(
        &self,
        node: &NodeId,
        allows_unchecked: bool,
        engine: &Engine<Store>,
    ) -> Vec<Obstacle> {
        let Self { service, key, .. } = self;
        let Some(response) = read_json::<SurveyResponse>(engine.state(), &self.response_key(node)) else {
            if !is_up(node, engine) {
                return vec![obstacle(node, "down", "is down or is leaving; wait for it")];
            }
            let problem = "did not respond, so it runs a version before 0.3.0 or is unreachable; upgrade or reconnect it";
            return vec![obstacle(node, "unresponsive", problem)];
        };
        let mut obstacles = Vec::new();
        if !response.has_consumer {
            let problem = format!(
                "has no staged consumer of '{key}'; run `render` or `watch --exec` there with --staged {service}"
            );
            obstacles.push(obstacle(node, "no-consumer", &problem));
        }
        if let Some(reason) = response.health_problem {
            let problem = format!("is already unhealthy ({reason}); repair '{service}' there");
            obstacles.push(obstacle(node, "unhealthy", &problem));
        }
        if !response.has_checks && !allows_unchecked {
            let problem = format!("has no health check for '{service}'; add one, pass --unchecked");
            obstacles.push(obstacle(node, "no-check", &problem));
        }
        obstacles
    }

    fn response_key(&self, node: &NodeId) -> Key {
        Key::new(&format!("{PREFIX}response:{:x}:{node}", self.id)).expect("a node name is valid in a key")
    }
}

fn obstacle(node: &NodeId, cause: &str, problem: &str) -> Obstacle {
    let mut obstacle = Obstacle::default();
    obstacle.node = node.to_string();
    obstacle.cause = cause.to_owned();
    obstacle.detail = format!("{node} {problem}, or exclude the node with --without {node}");
    obstacle
}

fn is_up(node: &NodeId, engine: &Engine<Store>) -> bool {
    engine.members().status(node).is_some_and(Status::is_active)
}

fn json_write_with_ttl(key: Key, content: &impl Serialize) -> Write {
    let text = serde_json::to_string(content).expect("a survey always encodes");
    Write { key, value: Value::Json(text.into()), ttl: Some(TTL), stamp: None }
}

fn read_json<T: DeserializeOwned>(store: &Store, key: &Key) -> Option<T> {
    let Value::Json(text) = store.register(key)? else { return None };
    serde_json::from_str(text).ok()
}
