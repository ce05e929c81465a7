//! The warnings of a preview: the nodes that a rollout omits.

use rumormill_api::rollouts::RolloutWarning;
use rumormill_core::{Engine, NodeId, Status, Store, service_name};
use rumormill_rollout::{self as rollout, Plan, planned_keys};
use std::collections::BTreeSet;

/// Maximum number of names in a sentence.
const NAMES_SHOWN_MAX: usize = 20;

pub(crate) fn preview_warnings(plan: &Plan, engine: &Engine<Store>) -> Vec<RolloutWarning> {
    let mut excluded = Vec::new();
    let mut left = Vec::new();
    let mut forgotten = Vec::new();
    for node in omitted_nodes(plan, engine) {
        match engine.members().status(&node) {
            Some(Status::Left) => left.push(node),
            Some(_) => excluded.push(node),
            None => forgotten.push(node),
        }
    }
    let untried = "will receive the committed value without trying it";
    let warnings = [
        warning(&excluded, "excluded", &format!("(excluded) {untried}")),
        warning(&left, "left", &format!("(left the cluster) {untried}, on returning")),
        warning(
            &forgotten,
            "forgotten",
            &format!("(in the previous rollout, but now unknown) {untried}, on returning"),
        ),
    ];
    warnings.into_iter().flatten().collect()
}

/// Returns the nodes that offered the service when they were last seen, but do not participate.
fn omitted_nodes(plan: &Plan, engine: &Engine<Store>) -> BTreeSet<NodeId> {
    let mut nodes = BTreeSet::new();
    for (member, instance) in engine.instances() {
        if service_name::is_same(&instance.service.name, &plan.service) {
            nodes.insert(member.id.clone());
        }
    }
    if let Some(previous) = previous_plan(&plan.service, engine.state()) {
        let is_absent = |node: &&NodeId| matches!(engine.members().status(node), None | Some(Status::Left));
        nodes.extend(previous.participants().filter(is_absent).cloned());
    }
    for participant in plan.participants() {
        nodes.remove(participant);
    }
    nodes
}

fn previous_plan(service: &str, store: &Store) -> Option<Plan> {
    let keys = planned_keys(store, "");
    let plans = keys.iter().filter_map(|key| rollout::Status::read(store, key)).map(|status| status.plan);
    plans.filter(|plan| service_name::is_same(&plan.service, service)).max_by_key(|plan| plan.id)
}

fn warning(nodes: &[NodeId], cause: &str, consequence: &str) -> Option<RolloutWarning> {
    if nodes.is_empty() {
        return None;
    }
    let mut warning = RolloutWarning::default();
    warning.nodes = nodes.iter().map(NodeId::to_string).collect();
    warning.cause = cause.to_owned();
    let mut names = warning.nodes[..nodes.len().min(NAMES_SHOWN_MAX)].join(", ");
    if nodes.len() > NAMES_SHOWN_MAX {
        names += &format!(" and {} more", nodes.len() - NAMES_SHOWN_MAX);
    }
    warning.detail = format!("{names} {consequence}");
    Some(warning)
}
