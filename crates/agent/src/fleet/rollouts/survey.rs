//! Finds out whether the participants are ready for a rollout, and how much the members can store.
//!
//! The request and the responses are reserved keys with a short TTL. They reach nodes behind NAT, and nodes need not
//! advertise their consumers while there is no rollout.

use crate::keys::reserved::Family;
use rumormill_api::rollouts::Obstacle;
use rumormill_core::store::{Key, Value};
use rumormill_core::{Duration, Engine, NodeId, Status, Store, service_name};
use rumormill_rollout::{Plan, RolloutContext, Write};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

/// The cause of the obstacle of a node that is up, but has not responded.
pub(crate) const UNRESPONSIVE: &str = "unresponsive";

/// It exceeds the time for which the requester waits.
const TTL: Duration = Duration::from_secs(10);

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct ReadinessSurvey {
    /// A number that is unique in the cluster.
    pub(crate) id: u64,
    pub(crate) service: String,
    pub(crate) key: Key,
    /// Whether nodes without the service respond too.
    #[serde(default)]
    pub(crate) includes_bystanders: bool,
    /// The only nodes that need to respond.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) participants: Option<Vec<NodeId>>,
}

#[derive(Debug, Serialize, Deserialize)]
struct SurveyResponse {
    has_consumer: bool,
    has_checks: bool,
    /// The reason that the service is not healthy.
    health_problem: Option<String>,
    #[serde(default)]
    is_in_maintenance: bool,
    /// The number of bytes by which the node's store can grow.
    #[serde(default)]
    free_bytes: Option<u64>,
}

impl ReadinessSurvey {
    /// Returns a survey without an ID, to which every member responds.
    pub(crate) fn of_all_members(key: Key) -> Self {
        Self { id: 0, service: String::new(), key, includes_bystanders: true, participants: None }
    }

    pub(crate) fn request_write(&self) -> Write {
        let key = Family::SurveyRequest.key(format!("{:x}", self.id));
        json_write_with_ttl(key, self)
    }

    /// Returns this node's response to the request that is stored at `key`, if the request concerns it.
    pub(crate) fn respond(
        key: &Key,
        engine: &Engine<Store>,
        context: &dyn RolloutContext,
        free_bytes: u64,
    ) -> Option<Write> {
        let survey: Self = read_json(engine.state(), key)?;
        if survey.participants.as_ref().is_some_and(|nodes| !nodes.contains(engine.id())) {
            return None;
        }
        let instances: Vec<_> = engine
            .own_instances()
            .filter(|instance| service_name::is_same(&instance.service.name, &survey.service))
            .collect();
        if instances.is_empty() && !survey.includes_bystanders {
            return None;
        }
        let service = context.service_state(&survey.service, &survey.key);
        let response = SurveyResponse {
            has_consumer: !service.consumers.is_empty(),
            has_checks: service.checks.covers_all_instances,
            health_problem: service.health.err(),
            is_in_maintenance: instances.iter().any(|instance| instance.maintenance.is_some()),
            free_bytes: Some(free_bytes),
        };
        Some(json_write_with_ttl(survey.response_key(engine.id()), &response))
    }

    /// Returns `true` if `node` has not responded, but may still do so.
    pub(crate) fn awaits_response_from(&self, node: &NodeId, engine: &Engine<Store>) -> bool {
        is_up(node, engine) && engine.state().register(&self.response_key(node)).is_none()
    }

    pub(crate) fn free_bytes_of(&self, node: &NodeId, engine: &Engine<Store>) -> Option<u64> {
        read_json::<SurveyResponse>(engine.state(), &self.response_key(node))?.free_bytes
    }

    /// Returns the reasons that `node` cannot participate.
    pub(crate) fn obstacles(&self, node: &NodeId, plan: &Plan, engine: &Engine<Store>) -> Vec<Obstacle> {
        let Self { service, key, .. } = self;
        let Some(response) = read_json::<SurveyResponse>(engine.state(), &self.response_key(node)) else {
            if !is_up(node, engine) {
                return vec![obstacle(node, "down", "is down or is leaving; wait for it")];
            }
            let problem = "did not respond, so it is unreachable; reconnect it";
            return vec![obstacle(node, UNRESPONSIVE, problem)];
        };
        let mut obstacles = Vec::new();
        if !response.has_consumer {
            let problem = format!(
                "has no staged consumer of '{key}'; run `sync` there for a bundle, and otherwise `render` or \
                 `watch --exec` with --staged {service}"
            );
            obstacles.push(obstacle(node, "no-consumer", &problem));
        }
        if response.is_in_maintenance {
            let problem = format!("has '{service}' in maintenance; end the maintenance");
            obstacles.push(obstacle(node, "unhealthy", &problem));
        } else if let Some(reason) = response.health_problem
            && !plan.options.repairs
        {
            let problem = format!(
                "is already unhealthy ({reason}); pass the field `repair` if the new value is the fix"
            );
            obstacles.push(obstacle(node, "unhealthy", &problem));
        }
        if !response.has_checks && !plan.allows_unchecked {
            let problem = format!("has no health check for '{service}'; add one, pass the field `unchecked`");
            obstacles.push(obstacle(node, "no-check", &problem));
        }
        obstacles
    }

    fn response_key(&self, node: &NodeId) -> Key {
        Family::SurveyResponse.key(format!("{:x}:{node}", self.id))
    }
}

/// Returns all members except browser clients.
pub(crate) fn members_with_agents(engine: &Engine<Store>) -> Vec<NodeId> {
    let members = engine.members().iter().filter(|member| !member.is_browser_client());
    members.map(|member| member.id.clone()).collect()
}

/// Returns the keys of the responses that may concern a selected key. They contain the output of health checks.
pub(crate) fn responses_about(is_selected: impl Fn(&Key) -> bool, store: &Store) -> Vec<Key> {
    let mut responses = Vec::new();
    for entry in store.iter_from(Family::SurveyResponse.prefix()) {
        let Some(suffix) = Family::SurveyResponse.suffix_of(entry.key.as_str()) else { break };
        let id = suffix.split(':').next().unwrap_or_default();
        let Some(request) = Family::SurveyRequest.try_key(id) else { continue };
        // A request expires before its responses.
        if read_json::<ReadinessSurvey>(store, &request).is_none_or(|survey| is_selected(&survey.key)) {
            responses.push(entry.key);
        }
    }
    responses
}

fn obstacle(node: &NodeId, cause: &str, problem: &str) -> Obstacle {
    let mut obstacle = Obstacle::default();
    obstacle.node = node.to_string();
    obstacle.cause = cause.to_owned();
    obstacle.detail = format!("{node} {problem}, or exclude the node with the field `without` naming {node}");
    obstacle
}

pub(crate) fn is_up(node: &NodeId, engine: &Engine<Store>) -> bool {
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
