//! Builds a simulation that approximates the observed cluster: the same members, the connected node's
//! configuration and data, and the measured latency. A real network can behave differently from this model.

use crate::format::counted;
use crate::handoff::Handoff;
use crate::live::model::state::{SeenMember, View};
use crate::live::model::values::array_elements;
use crate::protocol::{Operation, TimedOperation};
use crate::setup::{Field, ORDINARY_NODES_MAX, Setup};
use crate::worker::batch::band::median;
use rumormill_api::exact::Json;
use rumormill_core::ordered::Map;
use rumormill_core::sort::sort_by;
use rumormill_core::{Event, Kind, MessageKind, NodeId, Status, TraceEvent, TraceRecord};
use rumormill_sim::latency::Variation;

/// Maximum number of writes used to copy entries into the simulation. More would delay its start.
const WRITES_MAX: usize = 100;

/// Maximum plausible round-trip time, in microseconds. A later response is assumed to belong to
/// another request.
const TRIP_MAX_US: u64 = 2_000_000;

/// Minimum number of round trips needed to estimate the latency.
const TRIPS_MIN: usize = 3;

/// A simulation setup that approximates the observed cluster, and the measurement behind its latency.
struct Approximation {
    setup: Setup,
    /// The one-way latency in microseconds, and the number of round trips from which it was estimated. `None`
    /// if there were too few, in which case `setup` has the default latency.
    latency_estimate: Option<LatencyEstimate>,
}

/// A latency, and the number of round trips from which it was estimated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct LatencyEstimate {
    one_way_us: u64,
    samples: usize,
}

/// Returns a simulation setup for the cluster's active members, or `None` before the first snapshot.
fn approximate(view: &View) -> Option<Approximation> {
    let status = view.status.as_deref()?;
    let active = view.members.values().filter(|member| member.view.status.is_active()).count();
    let nodes = active.clamp(1, ORDINARY_NODES_MAX as usize);
    let latency_estimate = latency_estimate(view.events.messages(), &status.node);
    let mut setup = Setup { variation: Variation::LongTail, ..Setup::default() }
        .with_tuning(&status.tuning)
        .with(Field::Nodes, nodes.to_string());
    if let Some(LatencyEstimate { one_way_us, .. }) = latency_estimate {
        setup = setup.with(Field::Latency, format!("{:.2}", (one_way_us as f64 / 1_000.0).max(0.01)));
    }
    Some(Approximation { setup, latency_estimate })
}

/// Returns a copy of the cluster and its data for the Lab, or `None` before the first snapshot.
pub(in crate::live) fn handoff(view: &View) -> Option<Handoff> {
    let status = view.status.as_deref()?;
    let Approximation { setup, latency_estimate } = approximate(view)?;
    let nodes = NodeMap::of(view);
    let names = nodes.names.iter().map(|name| (*name).clone()).collect();
    let setup = Setup { names, ..setup }.with(Field::Nodes, nodes.names.len().to_string());
    let ms = setup.text(Field::Latency);
    let travels = match latency_estimate {
        Some(LatencyEstimate { samples, .. }) => {
            format!("The latency is {ms} ms, half the median of {samples} measured round trips.")
        }
        None => format!("No round trips have been measured yet, so the latency is the default of {ms} ms."),
    };
    let Script { operations, entries, omitted_entries } = script(view, &nodes);
    let omitted_entries = match omitted_entries {
        0 => String::new(),
        count => {
            let count = counted(count, "entry", "entries");
            format!(
                " Omitted: {count}, because the simulator copies at most {WRITES_MAX} writes, in key order."
            )
        }
    };
    let down = match nodes.down.len() {
        0 => String::new(),
        count => format!(" ({count} down, simulated as a crash at the start)"),
    };
    let text = format!(
        "Copy of cluster {}, as seen by {}: {}{down}, {}. {travels} Zones, message loss, load, hardware and TTLs are not simulated, and numbers keep 17 digits. A link or file of this run contains the values.{omitted_entries}",
        status.cluster,
        status.node,
        counted(nodes.names.len(), "node", "nodes"),
        counted(entries, "entry", "entries"),
    );
    let name = "Copy of a live cluster".to_owned();
    Some(Handoff { name, setup, script: operations, from_us: 0, model_description: Some(text), result: None })
}

/// Maps the cluster's members to simulated nodes.
struct NodeMap<'a> {
    /// The members that are active or down, sorted by name. A member's index is its simulated node's number.
    names: Vec<&'a NodeId>,
    /// The simulated nodes whose members are down.
    down: Vec<u32>,
    /// The simulated nodes whose members are active and can therefore write. The connected node is first.
    up: Vec<u32>,
}

impl<'a> NodeMap<'a> {
    fn of(view: &'a View) -> Self {
        let is_there = |status: Status| status.is_active() || status == Status::Down;
        let there = view.members.values().filter(|member| is_there(member.view.status));
        // Sort the connected node first, so that truncating a large cluster never removes it.
        let mut there: Vec<_> = there.collect();
        sort_by(&mut there, |a, b| b.view.is_self.cmp(&a.view.is_self));
        there.truncate(ORDINARY_NODES_MAX as usize);
        sort_by(&mut there, |a, b| a.view.id.cmp(&b.view.id));
        let of = |wanted: &dyn Fn(&SeenMember) -> bool| {
            (0..).zip(&there).filter(|(_, member)| wanted(member)).map(|(node, _)| node).collect::<Vec<u32>>()
        };
        let down = of(&|member| member.view.status == Status::Down);
        let mut up = of(&|member| member.view.is_self);
        up.extend(of(&|member| member.view.status.is_active() && !member.view.is_self));
        Self { names: there.iter().map(|member| &member.view.id).collect(), down, up }
    }
}

/// The operations that run at the start of the simulation, and the numbers of copied and omitted entries.
struct Script {
    operations: Vec<TimedOperation>,
    entries: usize,
    omitted_entries: usize,
}

/// Builds the initial operations: members that are down crash, and the others write the observed
/// node's entries.
fn script(view: &View, nodes: &NodeMap<'_>) -> Script {
    let mut script: Vec<Operation> = nodes.down.iter().map(|node| Operation::Crash(*node)).collect();
    let writes_from = script.len();
    let mut entries = 0;
    for ((key, kind), entry) in view.entries.iter() {
        let operations = operations(key, *kind, &entry.value, nodes);
        if !operations.is_empty() && script.len() - writes_from + operations.len() <= WRITES_MAX {
            script.extend(operations);
            entries += 1;
        }
    }
    let operations = script.into_iter().map(|operation| TimedOperation::new(0, operation)).collect();
    Script { operations, entries, omitted_entries: view.entries.len() - entries }
}

/// Returns the writes that recreate an entry, or an empty vector if it cannot be recreated.
fn operations(key: &str, kind: Kind, value: &Json, nodes: &NodeMap<'_>) -> Vec<Operation> {
    let Some(node) = nodes.up.first().copied() else { return Vec::new() };
    let key = key.to_owned();
    let text = |value: &Json| value.0.get().to_owned();
    match kind {
        Kind::Register => vec![Operation::Write { node, key, value: text(value) }],
        Kind::Counter => {
            text(value).parse().map(|by| Operation::Increment { node, key, by }).into_iter().collect()
        }
        Kind::Set => array_elements(value)
            .iter()
            .map(|part| Operation::Add { node, key: key.clone(), element: text(part) })
            .collect(),
        // Recreate conflicting values by writing each one concurrently on a different node.
        Kind::MultiValue => {
            let put = |(node, part): (&u32, Json)| Operation::Put {
                node: *node,
                key: key.clone(),
                value: text(&part),
            };
            let values = Some(array_elements(value)).filter(|values| values.len() <= nodes.up.len());
            nodes.up.iter().zip(values.unwrap_or_default()).map(put).collect()
        }
    }
}

/// Estimates the one-way latency in microseconds, as half the median round-trip time. Also returns the number
/// of round trips used.
fn latency_estimate<'a>(
    records: impl Iterator<Item = &'a TraceRecord>,
    own: &NodeId,
) -> Option<LatencyEstimate> {
    let mut trips: Vec<u64> = round_trips(records, own).into_iter().map(|(_, us)| us).collect();
    if trips.len() < TRIPS_MIN {
        return None;
    }
    Some(LatencyEstimate { one_way_us: median(&mut trips)? / 2, samples: trips.len() })
}

/// Returns the round-trip times from each `Summary` or `Survey` that `own` sent to the peer's response, in
/// microseconds on the clock of `own`.
pub(in crate::live::model) fn round_trips<'a>(
    records: impl Iterator<Item = &'a TraceRecord>,
    own: &NodeId,
) -> Vec<(&'a NodeId, u64)> {
    use MessageKind::{Digest, InSync, Report, Summary, Survey};
    let mut sent: Map<(&NodeId, bool), u64> = Map::new();
    let mut trips = Vec::new();
    for record in records.filter(|record| record.node.as_ref() == Some(own)) {
        let at_us = record.at.as_micros();
        match &record.event {
            TraceEvent::Node(Event::Sent { to: Some(to), kind: kind @ (Summary | Survey), .. }) => {
                sent.insert((to, *kind == Survey), at_us);
            }
            TraceEvent::Node(Event::Received { from, kind: kind @ (InSync | Digest | Report), .. }) => {
                let took_us =
                    sent.remove(&(from, *kind == Report)).map(|sent_us| at_us.saturating_sub(sent_us));
                trips.extend(took_us.filter(|took| *took <= TRIP_MAX_US).map(|took_us| (from, took_us)));
            }
            _ => {}
        }
    }
    trips
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::live::fixtures::{entry, id, member, own, snapshot, status};
    use rumormill_api::exact::ServerMessage;
    use rumormill_core::{Cause, Instant, Strategy, Tuning};
    use serde_json::json;

    fn record(at_us: u64, event: Event) -> TraceRecord {
        TraceRecord { at: Instant::from_micros(at_us), node: Some(id("a")), event: TraceEvent::Node(event) }
    }

    fn round_trip(at_us: u64, took_us: u64) -> [TraceRecord; 2] {
        let kind = MessageKind::Summary;
        let cause = Cause::Round;
        let sent = Event::Sent { to: Some(id("b")), number: 1, kind, bytes: 9, writes: 0, cause };
        let kind = MessageKind::InSync;
        let answer = Event::Received { from: id("b"), number: 2, kind, bytes: 9, news: false };
        [record(at_us, sent), record(at_us + took_us, answer)]
    }

    #[test]
    fn handoff_copies_members_configuration_entries_and_latency() {
        let mut view = View::default();
        assert_eq!(handoff(&view), None);
        let tuning = Tuning { strategy: Strategy::Plumtree, fanout: 3, ..Tuning::default() };
        let mut status = status("a", 1);
        status.tuning = tuning;
        let members = vec![own("a"), member("b", Status::Alive), member("d", Status::Down)];
        view.apply(snapshot(5_000_000, status, members), 1_000);
        let text =
            handoff(&view).expect("the view should have a snapshot").model_description.unwrap_or_default();
        assert!(text.contains("the default of"), "{text}");

        let mut set = entry("tags", 1);
        set.kind = Kind::Set;
        set.value = json!(["x", 2]).into();
        let mut conflict = entry("owner", 1);
        conflict.kind = Kind::MultiValue;
        conflict.value = json!(["ada", "bob"]).into();
        let mut crowded = entry("owners", 1);
        crowded.kind = Kind::MultiValue;
        crowded.value = json!(["ada", "bob", "cyd"]).into();
        let mut counter = entry("visits", 7);
        counter.kind = Kind::Counter;
        let status = Box::new(view.status.as_deref().expect("the view should have a status").clone());
        let entries = vec![set, conflict, crowded, counter];
        view.apply(
            ServerMessage::Update { at_us: 6_000_000, status, members: vec![], entries, gone: vec![] },
            2_000,
        );
        let trips = [(1_000_000, 800), (2_000_000, 4_000), (3_000_000, 1_000), (4_000_000, 9_000_000)];
        let records = trips.iter().flat_map(|(at, took)| round_trip(*at, *took)).collect();
        view.apply(ServerMessage::Trace { facts: None, records, dropped: 0 }, 2_000);
        let model = handoff(&view).expect("the view should have a snapshot");
        let scenario = model.setup.scenario().expect("the setup should be valid");
        assert_eq!(
            (scenario.nodes, scenario.tuning.strategy, scenario.tuning.fanout),
            (3, Strategy::Plumtree, 3)
        );
        assert_eq!([0, 1, 2].map(|node| scenario.node_id(node)), ["a", "b", "d"].map(id));
        assert_eq!(scenario.network.latency.median().as_micros(), 500);
        let approximate = approximate(&view).expect("the view should have a snapshot").setup;
        assert_eq!(approximate.text(Field::Nodes), "2", "a prediction includes only active members");
        let operations: Vec<_> =
            model.script.iter().map(|TimedOperation { operation, .. }| operation.clone()).collect();
        let key = |key: &str| key.to_owned();
        let put =
            |node, value: &str| Operation::Put { node, key: "owner".to_owned(), value: value.to_owned() };
        let add = |element: &str| Operation::Add { node: 0, key: key("tags"), element: element.to_owned() };
        assert_eq!(
            operations,
            [
                Operation::Crash(2),
                Operation::Write { node: 0, key: key("k"), value: "1".to_owned() },
                put(0, "\"ada\""),
                put(1, "\"bob\""),
                add("\"x\""),
                add("2"),
                Operation::Increment { node: 0, key: key("visits"), by: 7 },
            ]
        );
        let text = model.model_description.unwrap_or_default();
        for part in [
            "of 3 measured round trips",
            "Omitted: 1 entry",
            "3 nodes (1 down, simulated as a crash at the start)",
            "4 entries",
        ] {
            assert!(text.contains(part), "{part}: {text}");
        }
    }
}
