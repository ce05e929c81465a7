//! Derives symptoms from the current state and from incident records.

use super::model::{Input, NODE_LOST, Record, State, Symptom, is_browser_tab, untimed};
use crate::InstanceView;
use rumormill_core::ordered::{Map, Set};
use rumormill_core::sort::sort;
use rumormill_core::{Health, NodeId, Status, service_name};

/// Maximum time between a node's return and the registration of its instances, in microseconds.
const REGISTRATION_US: u64 = 30_000_000;

/// Returns all symptoms, oldest first.
pub(super) fn collect(input: &Input<'_>) -> Vec<Symptom> {
    let mut recorded: Vec<Symptom> = input.records.iter().map(|record| from_record(record, input)).collect();
    sort(&mut recorded);
    let mut symptoms = current(input);
    for mut record in join_across_restarts(&recorded) {
        if record.until_us.is_some() || record.state.is_only_recorded() {
            symptoms.push(record);
            continue;
        }
        let undated =
            symptoms.iter_mut().find(|open| open.since_us.is_none() && is_same_subject(open, &record));
        if let Some(open) = undated {
            open.since_us = record.since_us;
            open.began_earlier = record.began_earlier;
            open.witness = record.witness;
            open.down_services = record.down_services;
            if open.instance.is_none() && open.state != State::Maintenance {
                open.reason = record.reason;
            }
        } else if record.state == State::Left {
            // A leave that affects no instance is complete.
            record.until_us = record.since_us;
            symptoms.push(record);
        }
    }
    date_forgotten_nodes(&mut symptoms, &recorded);
    unify_spellings(&mut symptoms, input);
    sort(&mut symptoms);
    symptoms
}

/// Dates the absence of each node that an operator has forgotten. That ends the node's record, but its instances remain for a while.
fn date_forgotten_nodes(symptoms: &mut [Symptom], recorded: &[Symptom]) {
    for open in
        symptoms.iter_mut().filter(|symptom| symptom.state == State::Left && symptom.since_us.is_none())
    {
        let latest = recorded.iter().rfind(|record| is_same_subject(open, record));
        if let Some(record) = latest.filter(|record| record.then.as_deref() == Some("left")) {
            open.since_us = record.until_us;
        }
    }
}

/// Replaces each service name with its spelling that sorts first.
fn unify_spellings(symptoms: &mut [Symptom], input: &Input<'_>) {
    let mut spellings: Map<String, String> = Map::new();
    let affected = symptoms.iter().flat_map(|symptom| &symptom.services);
    for name in input.instances.iter().map(|instance| &instance.name).chain(affected) {
        let first = spellings.or_insert_with(service_name::normalize(name), || name.clone());
        if *name < *first {
            first.clone_from(name);
        }
    }
    for name in symptoms.iter_mut().flat_map(|symptom| &mut symptom.services) {
        let first = spellings.get(&service_name::normalize(name)).expect("every name has a spelling");
        name.clone_from(first);
    }
}

/// Returns the open symptoms without their times. The symptom of an inactive node covers its instances.
fn current(input: &Input<'_>) -> Vec<Symptom> {
    let mut services: Map<&NodeId, Set<&str>> = Map::new();
    for instance in input.instances {
        services.or_default(&instance.node).insert(&instance.name);
    }
    let mut symptoms = Vec::new();
    let mut inactive = Set::new();
    for member in input.members {
        let services = services.get(&&member.id);
        if services.is_none() && is_browser_tab(member) {
            continue;
        }
        let maintenance = input.maintenance.iter().find(|entry| entry.node == member.id);
        let mut symptom = match (member.status, maintenance) {
            (Status::Down, _) => undated(&member.id, State::Down, ""),
            (Status::Suspect, _) => undated(&member.id, State::Suspect, ""),
            (Status::Leaving | Status::Left, _) if services.is_some() => undated(&member.id, State::Left, ""),
            (Status::Alive | Status::Joining, Some(entry)) => {
                undated(&member.id, State::Maintenance, &entry.reason)
            }
            _ => continue,
        };
        if matches!(symptom.state, State::Down | State::Left) {
            inactive.insert(&member.id);
        }
        symptom.services = services.into_iter().flatten().map(|name| (*name).to_owned()).collect();
        symptoms.push(symptom);
    }
    let on_active_nodes = input.instances.iter().filter(|instance| !inactive.contains(&&instance.node));
    symptoms.extend(on_active_nodes.filter_map(from_instance));
    symptoms
}

fn from_instance(instance: &InstanceView) -> Option<Symptom> {
    // The instance list may be older than the member list, and still reflect an outage of the node.
    let (health, output) = instance.own_health();
    let mut symptom = match (&instance.maintenance, health) {
        (Some(reason), _) => undated(&instance.node, State::Maintenance, reason),
        (None, Health::Down) => undated(&instance.node, State::Down, output),
        (None, Health::Degraded) => undated(&instance.node, State::Degraded, output),
        (None, Health::Up) => return None,
    };
    symptom.instance = Some(instance.id.clone());
    symptom.services = vec![instance.name.clone()];
    Some(symptom)
}

fn undated(node: &NodeId, state: State, reason: &str) -> Symptom {
    Symptom {
        since_us: None,
        until_us: None,
        began_earlier: false,
        node: node.clone(),
        instance: None,
        services: Vec::new(),
        down_services: Vec::new(),
        state,
        reason: untimed(reason).to_owned(),
        then: None,
        witness: None,
    }
}

fn from_record(record: &Record, input: &Input<'_>) -> Symptom {
    let Record { view, witness } = record;
    let is_instant = view.service.is_none() && view.until_us == Some(view.since_us);
    let state = match view.state.as_str() {
        _ if view.maintenance => State::Maintenance,
        "merged" => State::Merged,
        "disk-fault" => State::DiskFault,
        "held" => State::Held,
        "disconnected" => State::Disconnected,
        "refused" => State::Refused,
        "stalled" => State::Stalled,
        "left" => State::Left,
        _ if is_instant && view.then.as_deref() == Some("restarted") => State::Restarted,
        "suspect" => State::Suspect,
        "degraded" => State::Degraded,
        _ => State::Down,
    };
    let mut symptom = Symptom {
        since_us: Some(view.since_us),
        until_us: view.until_us,
        began_earlier: view.began_earlier,
        services: view.affected.clone(),
        down_services: view.down_services.clone(),
        then: view.then.clone(),
        witness: Some(witness.clone()),
        ..undated(&view.node, state, &view.reason)
    };
    match &view.service {
        Some(id) if !state.is_only_recorded() => {
            // Without a recorded name, the service is found through the ID of the instance.
            let name = view.service_name.as_ref().or_else(|| {
                let mut on_node = input.instances.iter().filter(|instance| instance.node == view.node);
                Some(&on_node.find(|instance| instance.id == *id)?.name)
            });
            symptom.services = vec![name.unwrap_or(id).clone()];
            symptom.instance = Some(id.clone());
        }
        None if !view.reason.is_empty() => {
            let error = view.reason.trim_start_matches("the connection failed: ");
            symptom.reason = format!("Connection failed: {}", error.trim_start_matches("the connection "));
        }
        _ => {}
    }
    symptom
}

/// Joins the symptoms of each instance that failed both before and after an absence of its node.
fn join_across_restarts(sorted: &[Symptom]) -> Vec<Symptom> {
    let mut joined: Vec<Symptom> = Vec::new();
    for next in sorted {
        if next.instance.is_some()
            && next.began_earlier
            && let Some(previous) = joined.iter_mut().rfind(|previous| is_same_subject(previous, next))
            && continues(previous, next, sorted)
        {
            previous.until_us = next.until_us;
            previous.state = next.state;
            previous.then.clone_from(&next.then);
            previous.reason.clone_from(&next.reason);
            previous.down_services.extend_from_slice(&next.down_services);
        } else {
            joined.push(next.clone());
        }
    }
    joined
}

/// Returns `true` if only one absence of the node separates two symptoms of an instance.
fn continues(previous: &Symptom, next: &Symptom, all: &[Symptom]) -> bool {
    let was_interrupted = matches!(previous.then.as_deref(), Some(NODE_LOST | "restarted"));
    let is_same_kind = (previous.state == State::Maintenance) == (next.state == State::Maintenance);
    let follows = |earlier: &Symptom, later: &Symptom| {
        later.since_us <= earlier.until_us.map(|until_us| until_us.saturating_add(REGISTRATION_US))
    };
    let mut absences = all.iter().filter(|other| other.node == next.node && other.instance.is_none());
    let is_adjacent = follows(previous, next)
        || absences.any(|absence| follows(previous, absence) && follows(absence, next));
    was_interrupted && is_same_kind && is_adjacent
}

fn is_same_subject(a: &Symptom, b: &Symptom) -> bool {
    a.node == b.node && a.instance == b.instance
}
