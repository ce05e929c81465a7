//! Finds the incidents in a recording that does not list them: crashes, members that are suspected, have failed or have left, and service
//! instances that are not passing. Reports of the same failure from several nodes count as one incident, and so do the
//! instances of a service that fail together.

use crate::protocol::recording_summary::Incident;
use rumormill_api::NOT_CHECKED;
use rumormill_core::event::{Event, TraceEvent};
use rumormill_core::ordered::{Map, Set};
use rumormill_core::sort::sort_by;
use rumormill_core::{Health, Incarnation, NodeId, Status, TraceRecord};

/// Maximum number of incidents that are kept. A partition of a large cluster causes two for each node.
const INCIDENTS_MAX: usize = 200;

/// The time within which failures of one service count as one incident, in microseconds: three default check intervals.
const TOGETHER_US: u64 = 30_000_000;

/// The latest incident of a service.
struct Outage<'a> {
    /// Its position in the list.
    index: usize,
    nodes: Set<&'a NodeId>,
    first_reason: &'a str,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
enum Severity {
    #[default]
    Healthy,
    Warning,
    Critical,
}

/// Returns the latest incidents in `records`, oldest first.
pub(super) fn incidents(records: &[TraceRecord]) -> Vec<Incident> {
    // The worst reported state of each member, and the incarnation that the report was about.
    let mut members: Map<&NodeId, (Severity, Incarnation)> = Map::new();
    let mut instances: Map<(&NodeId, &str), Severity> = Map::new();
    let mut outages: Map<(&str, Severity), Outage<'_>> = Map::new();
    let mut incidents: Vec<Incident> = Vec::new();
    // The latest crash, and the number of incidents before it.
    let mut last_crash: Option<(&TraceRecord, usize)> = None;
    for record in records {
        let (severity, text) = match (&record.event, &record.node) {
            (TraceEvent::Crashed, Some(node)) => {
                members.or_default(node).0 = Severity::Critical;
                last_crash = Some((record, incidents.len()));
                (Severity::Critical, format!("{node} crashed"))
            }
            (TraceEvent::Started { .. } | TraceEvent::Recovered { .. }, Some(node)) => {
                members.remove(&node);
                // The simulator records a planned restart as a crash and a start at the same instant.
                if let Some((crash, index)) = last_crash.take()
                    && (crash.at, &crash.node) == (record.at, &record.node)
                    && index + 1 == incidents.len()
                {
                    incidents.pop();
                }
                continue;
            }
            (TraceEvent::Node(Event::Member { id, incarnation, status, was }), _) => {
                let (severity, state) = match status {
                    Status::Suspect => (Severity::Warning, "suspected"),
                    Status::Down => (Severity::Critical, "down"),
                    Status::Leaving | Status::Left => (Severity::Critical, "left"),
                    _ => (Severity::Healthy, ""),
                };
                let known = members.or_default(id);
                if severity == Severity::Healthy {
                    if matches!(was, Some(Status::Suspect | Status::Down | Status::Leaving | Status::Left))
                        || *incarnation > known.1
                    {
                        *known = (severity, *incarnation);
                    }
                    continue;
                }
                // A report about an older incarnation has already been refuted.
                if severity <= known.0 || *incarnation < known.1 {
                    continue;
                }
                *known = (severity, *incarnation);
                // Without a previous status, the member failed before the observer's records begin.
                if was.is_none() {
                    continue;
                }
                // A leave takes the node's instances down as a failure does, but it is intended.
                (if state == "left" { Severity::Warning } else { severity }, format!("{id} {state}"))
            }
            (TraceEvent::Node(Event::Service { node, name, health, reason }), _) => {
                let (severity, state) = match health {
                    _ if **reason == *NOT_CHECKED => continue,
                    Some(Health::Degraded) => (Severity::Warning, "degraded"),
                    Some(Health::Down) => (Severity::Critical, "down"),
                    Some(Health::Up) | None => (Severity::Healthy, ""),
                };
                let before = instances.insert((node, name), severity).unwrap_or_default();
                // The instances of a failed node are an effect of that node's incident.
                let is_effect = members.get(&node).is_some_and(|known| known.0 == Severity::Critical);
                if severity <= before || is_effect {
                    continue;
                }
                let at_us = record.at.as_micros();
                if let Some(outage) = outages.get_mut(&(name, severity))
                    && at_us < incidents[outage.index].at_us + TOGETHER_US
                    && outage.nodes.insert(node)
                {
                    // Replay opens at this time, so the picture must include the last failure.
                    incidents[outage.index].at_us = at_us;
                    let place = format!("{} nodes", outage.nodes.len());
                    incidents[outage.index].text = describe_outage(name, state, &place, outage.first_reason);
                    continue;
                }
                let outage =
                    Outage { index: incidents.len(), nodes: Set::from_iter([node]), first_reason: reason };
                outages.insert((name, severity), outage);
                (severity, describe_outage(name, state, node.as_str(), reason))
            }
            _ => continue,
        };
        let is_critical = severity == Severity::Critical;
        incidents.push(Incident { at_us: record.at.as_micros(), is_critical, text });
    }
    latest(incidents)
}

/// Returns the latest incidents that a recording carries, with times relative to `origin_us` and at most `span_us`.
pub(super) fn carried(mut incidents: Vec<Incident>, origin_us: u64, span_us: u64) -> Vec<Incident> {
    for incident in &mut incidents {
        incident.at_us = incident.at_us.saturating_sub(origin_us).min(span_us);
    }
    latest(incidents)
}

fn latest(mut incidents: Vec<Incident>) -> Vec<Incident> {
    sort_by(&mut incidents, |a, b| a.at_us.cmp(&b.at_us));
    incidents.split_off(incidents.len().saturating_sub(INCIDENTS_MAX))
}

fn describe_outage(service: &str, state: &str, place: &str, reason: &str) -> String {
    let separator = if reason.is_empty() { "" } else { ": " };
    format!("Service {service} {state} on {place}{separator}{}", crate::format::untimed(reason))
}

#[cfg(test)]
mod tests {
    use super::*;
    use rumormill_core::Instant;

    fn id(name: &str) -> NodeId {
        NodeId::new(name).expect("a valid name")
    }

    fn member(incarnation: u32, was: Option<Status>, status: Status) -> TraceEvent {
        let incarnation = Incarnation(incarnation.into());
        TraceEvent::Node(Event::Member { id: id("c"), incarnation, status, was })
    }

    fn service(health: Health) -> TraceEvent {
        let name = "shop".into();
        let reason = "HTTP 500".into();
        TraceEvent::Node(Event::Service { node: id("c"), name, health: Some(health), reason })
    }

    /// Returns the index and text of each event that is an incident.
    fn found(events: Vec<(&str, TraceEvent)>) -> Vec<String> {
        let record =
            |(at, (node, event))| TraceRecord { at: Instant::from_micros(at), node: Some(id(node)), event };
        let records: Vec<_> = (0..).zip(events).map(record).collect();
        incidents(&records).iter().map(|incident| format!("{} {}", incident.at_us, incident.text)).collect()
    }

    #[test]
    fn failure_is_reported_once_and_without_its_effects() {
        let suspect = || member(1, Some(Status::Alive), Status::Suspect);
        let down = || member(1, Some(Status::Suspect), Status::Down);
        let events = vec![
            ("a", suspect()),
            ("b", suspect()),
            ("a", down()),
            ("a", service(Health::Down)),
            ("b", down()),
        ];
        assert_eq!(found(events), ["0 c suspected", "2 c down"]);
        assert_eq!(found(vec![("c", TraceEvent::Crashed), ("a", suspect()), ("a", down())]), ["0 c crashed"]);
    }

    #[test]
    fn leave_is_one_incident_and_a_pending_first_check_is_none() {
        let pending = Event::Service {
            node: id("c"),
            name: "shop".into(),
            health: Some(Health::Down),
            reason: NOT_CHECKED.into(),
        };
        let events = vec![
            TraceEvent::Node(pending),
            member(1, Some(Status::Alive), Status::Leaving),
            service(Health::Down),
            member(1, Some(Status::Leaving), Status::Left),
        ];
        assert_eq!(found(events.into_iter().map(|event| ("a", event)).collect()), ["1 c left"]);
    }

    #[test]
    fn refuted_and_initial_states_are_not_incidents() {
        let suspect = |incarnation| member(incarnation, Some(Status::Alive), Status::Suspect);
        let refuted = member(2, Some(Status::Suspect), Status::Alive);
        let events = vec![("a", suspect(1)), ("a", refuted), ("b", suspect(1)), ("b", suspect(2))];
        assert_eq!(found(events), ["0 c suspected", "3 c suspected"]);
        assert_eq!(found(vec![("a", member(1, None, Status::Down))]), [""; 0]);
    }

    #[test]
    fn service_that_stops_passing_is_an_incident() {
        let health = [Health::Up, Health::Degraded, Health::Degraded, Health::Up, Health::Down];
        assert_eq!(
            found(health.map(|health| ("a", service(health))).to_vec()),
            ["1 Service shop degraded on c: HTTP 500", "4 Service shop down on c: HTTP 500"]
        );
    }
}
