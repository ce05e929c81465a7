//! Assigns each symptom to a cause, and sorts the resulting groups.

use super::describe::{self, Services};
use super::model::{Cause, Group, Input, Severity, State, Symptom};
use super::partition::{self, Partition};
use super::symptoms;
use rumormill_core::NodeId;
use rumormill_core::ordered::{Map, Set};
use rumormill_core::service_name;
use rumormill_core::sort::sort_by;

/// Maximum time between the failures of two nodes with a common cause, in microseconds. The failure detector
/// finds the nodes beyond a partition one by one.
const DETECTION_US: u64 = 60_000_000;

/// Resolved symptoms with a shorter gap between them form one group, so that flapping is listed once. In microseconds.
const FLAPPING_US: u64 = 10_000_000;

/// Minimum number of services that must fail on one node for the node to count as their cause.
const HOST_SERVICES_MIN: usize = 3;

/// Groups all symptoms by cause. The open groups come first, sorted by impact, and the resolved ones follow from
/// newest to oldest.
pub fn group(input: &Input<'_>) -> Vec<Group> {
    let symptoms = symptoms::collect(input);
    let partitions = partition::find(input);
    let hosts = failing_hosts(&symptoms, input);
    let mut by_cause: Map<Cause, Vec<Vec<Symptom>>> = Map::new();
    for symptom in symptoms {
        let cause = cause_of(&symptom, &partitions, &hosts, input);
        let episodes = by_cause.or_default(cause.clone());
        let is_open = symptom.until_us.is_none();
        let candidates = episodes.iter_mut().rev().filter(|episode| episode[0].until_us.is_none() == is_open);
        // The incidents of a service follow each other, so only the latest can continue.
        let count = if matches!(cause, Cause::Service(_)) { 1 } else { usize::MAX };
        match candidates.take(count).find(|episode| belongs_to(&symptom, episode, &cause)) {
            Some(episode) => episode.push(symptom),
            None => episodes.push(vec![symptom]),
        }
    }
    let services = Services::new(input.instances);
    let mut groups = Vec::new();
    for (cause, episodes) in by_cause.iter_mut() {
        groups.extend(episodes.drain(..).map(|episode| describe::group(cause.clone(), episode, &services)));
    }
    for group in &mut groups {
        qualify_outage(group, &partitions);
    }
    let impact = |group: &Group| (group.is_open(), group.outage_size, group.instance_count, group.since_us);
    sort_by(&mut groups, |a, b| a.severity.cmp(&b.severity).then(impact(b).cmp(&impact(a))));
    groups
}

/// Extends the title of a resolved outage if the service may have worked on the other side of a partition.
fn qualify_outage(group: &mut Group, partitions: &[Partition]) {
    let is_outage = matches!(group.cause, Cause::Service(_)) && group.peak == Severity::Critical;
    if is_outage && !group.is_open() && partitions.iter().any(|partition| partition.confines(&group.symptoms))
    {
        group.title += " on one side of a partition";
    }
}

fn cause_of(symptom: &Symptom, partitions: &[Partition], hosts: &[NodeId], input: &Input<'_>) -> Cause {
    let node = &symptom.node;
    let is_open = symptom.until_us.is_none();
    match symptom.state {
        State::Merged => Cause::Merge,
        State::DiskFault => Cause::Disk(node.clone()),
        State::Held => Cause::Held,
        State::Disconnected => Cause::Uplink,
        State::Refused => Cause::Refusal,
        State::Stalled => Cause::Stall,
        State::Left => Cause::Leave,
        State::Restarted => Cause::Restart,
        State::Maintenance if is_open && input.maintenance.iter().any(|entry| entry.node == *node) => {
            Cause::NodeMaintenance(node.clone())
        }
        State::Maintenance => Cause::Maintenance(symptom.reason.clone()),
        _ if symptom.instance.is_none() => match partitions.iter().find(|known| known.explains(symptom)) {
            Some(partition) => Cause::Partition(partition.sides.clone()),
            None if symptom.is_refuted_rumor() => Cause::Rumor,
            None => Cause::Unreachable,
        },
        _ if is_open && hosts.contains(node) => Cause::Host(node.clone()),
        _ => Cause::Service(symptom.services[0].clone()),
    }
}

/// Returns `true` if a symptom continues an episode of earlier symptoms with the same cause.
fn belongs_to(symptom: &Symptom, episode: &[Symptom], cause: &Cause) -> bool {
    let last = episode.last().expect("an episode has a symptom");
    let starts_by = |time_us: Option<u64>, margin_us: u64| {
        time_us.is_none_or(|time_us| symptom.since_us <= Some(time_us.saturating_add(margin_us)))
    };
    if matches!(cause, Cause::Unreachable | Cause::Leave) && !starts_by(last.since_us, DETECTION_US) {
        return false;
    }
    // A total outage and a contained failure are different incidents, however soon one follows the other.
    let was_outage = episode.iter().any(|earlier| !earlier.down_services.is_empty());
    let is_outage = !symptom.down_services.is_empty();
    let is_other_kind = matches!(cause, Cause::Service(_)) && was_outage != is_outage;
    let gap_us = if is_other_kind { 0 } else { FLAPPING_US };
    episode.iter().any(|earlier| starts_by(earlier.until_us, gap_us))
}

/// Returns the nodes to which [`Cause::Host`] applies.
fn failing_hosts(symptoms: &[Symptom], input: &Input<'_>) -> Vec<NodeId> {
    let mut failing_nodes: Map<String, Set<&NodeId>> = Map::new();
    for symptom in symptoms {
        if symptom.until_us.is_none() && symptom.instance.is_some() && symptom.state != State::Maintenance {
            failing_nodes.or_default(service_name::normalize(&symptom.services[0])).insert(&symptom.node);
        }
    }
    let mut services: Map<&NodeId, Set<String>> = Map::new();
    for instance in input.instances {
        services.or_default(&instance.node).insert(service_name::normalize(&instance.name));
    }
    services.retain(|node, names| {
        let fails_only_here = |name| failing_nodes.get(name).is_some_and(|nodes| nodes.iter().eq([node]));
        names.len() >= HOST_SERVICES_MIN && names.iter().all(fails_only_here)
    });
    services.into_keys().cloned().collect()
}
