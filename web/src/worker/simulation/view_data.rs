//! Read-only simulator queries for particular visualisations: links, matrices, recent messages and message
//! details.

use crate::protocol::{
    CARRIED_SHOWN_MAX, CarriedWrite, Flight, Hop, HopMessage, MATRIX_NODES_MAX, Matrix, MatrixCell,
    MessageLine, MessageRef, ReportOptions, ViewData, ViewRequest, WriteLine,
};
use rumormill_core::{Engine, Store};
use rumormill_sim::{Delivery, InFlight, Sim, Watch};

/// Returns the simulator's record of which nodes have received the write that `options` selects. If that write
/// is no longer tracked, returns the record of the latest write.
pub(super) fn watch<'a>(sim: &'a Sim, options: &ReportOptions) -> Option<&'a Watch> {
    let requested = options.write.and_then(|number| sim.watches().find(|watch| watch.number == number));
    requested.or_else(|| sim.latest())
}

/// Returns a summary of each recent write whose propagation the simulator tracks, newest first.
pub(super) fn writes(sim: &Sim) -> Vec<WriteLine> {
    let line = |watch: &Watch| WriteLine {
        number: watch.number,
        at_us: watch.at.as_micros(),
        node: watch.node,
        is_recorded: true,
        key: watch.key.clone(),
        informed: watch.informed(),
    };
    sim.watches().rev().map(line).collect()
}

pub(super) fn flight(flight: &InFlight) -> Flight {
    let transit_us = flight.arrives_at.since(flight.sent_at).as_micros();
    Flight {
        // The casts cannot truncate, because the Lab's clusters have far fewer than 65,536 nodes.
        from: flight.from as u16,
        to: flight.to as u16,
        sent_us: flight.sent_at.as_micros(),
        transit_us: u32::try_from(transit_us).unwrap_or(u32::MAX),
        payload: flight.kind.is_payload(),
        lost: flight.lost.is_some(),
        id: flight.id,
    }
}

/// Returns the recently delivered or lost messages between the nodes shown in the sequence diagram.
pub(super) fn landed(sim: &Sim, options: &ReportOptions) -> Vec<Flight> {
    let ViewRequest::Lanes(lanes, window_us) = &options.view else { return Vec::new() };
    let since_us = sim.now().as_micros().saturating_sub(*window_us);
    let mut on_lane = vec![false; sim.nodes() as usize];
    for lane in lanes {
        if let Some(on_lane) = on_lane.get_mut(*lane as usize) {
            *on_lane = true;
        }
    }
    let is_shown = |flight: &&InFlight| {
        flight.arrives_at.as_micros() >= since_us
            && on_lane[flight.from as usize]
            && on_lane[flight.to as usize]
    };
    sim.landed().filter(is_shown).map(flight).collect()
}

pub(super) fn view_data(sim: &Sim, options: &ReportOptions) -> ViewData {
    let watch = watch(sim, options);
    let delivery = |node: u32| watch.and_then(|watch| watch.delivery(node));
    match &options.view {
        ViewRequest::Nothing => ViewData::Nothing,
        ViewRequest::Links => ViewData::Links(links(sim)),
        ViewRequest::Propagation => ViewData::Propagation(propagation_tree(sim, watch)),
        ViewRequest::Beliefs(first) => ViewData::Beliefs(member_statuses(sim, *first)),
        ViewRequest::Writes(first) => ViewData::Writes(write_matrix(sim, *first)),
        ViewRequest::Lanes(lanes, _) => {
            ViewData::Lanes(lanes.iter().map(|lane| Some(delivery(*lane)?.at.as_micros())).collect())
        }
    }
}

/// Returns, for each node, the peer from which it received the write that `watch` tracks. A node that has
/// since crashed or restarted is still included if it forwarded that write.
fn propagation_tree(sim: &Sim, watch: Option<&Watch>) -> Vec<Option<u32>> {
    let mut first: Vec<Option<Delivery>> = vec![None; sim.nodes() as usize];
    let paths = watch.into_iter().flat_map(|watch| (0..sim.nodes()).map(|node| watch.path(node)));
    for (node, delivery) in paths.flatten() {
        let first = &mut first[node as usize];
        *first = first.filter(|first| first.at < delivery.at).or(Some(delivery));
    }
    first.into_iter().map(|delivery| Some(delivery?.from)).collect()
}

/// Returns a (sender, receiver) pair for each link over which a node pushes writes.
pub(super) fn links(sim: &Sim) -> Vec<(u32, u32)> {
    let mut links = Vec::new();
    for view in sim.iter() {
        let Some(engine) = view.engine else { continue };
        links.extend(engine.pushes_to().iter().filter_map(|id| Some((view.index, sim.index_of(id)?))));
    }
    links
}

/// Returns the engine of each node in the matrix view, starting at node `first`. A stopped node yields
/// `None`.
fn rows(sim: &Sim, first: u32) -> impl Iterator<Item = Option<&Engine<Store>>> {
    (first..first.saturating_add(MATRIX_NODES_MAX).min(sim.nodes())).map(|node| sim.node(node).engine)
}

fn member_statuses(sim: &Sim, first: u32) -> Matrix {
    let mut matrix = Matrix { first, columns: rows(sim, first).count() as u32, cells: Vec::new() };
    for engine in rows(sim, first) {
        for node in first..first + matrix.columns {
            matrix.cells.push(match engine {
                None => MatrixCell::NotRunning,
                Some(engine) => {
                    engine.members().status(sim.node(node).id).map_or(MatrixCell::No, MatrixCell::Status)
                }
            });
        }
    }
    matrix
}

fn write_matrix(sim: &Sim, first: u32) -> Matrix {
    let mut matrix = Matrix { first, columns: sim.watches().count() as u32, cells: Vec::new() };
    for engine in rows(sim, first) {
        matrix.cells.extend(sim.watches().rev().map(|watch| match engine {
            None => MatrixCell::NotRunning,
            Some(engine) if watch.is_seen(engine) => MatrixCell::Yes,
            Some(_) => MatrixCell::No,
        }));
    }
    matrix
}

/// Returns the hops that delivered a write to `node`, in order.
pub(super) fn path(watch: &Watch, node: u32) -> Vec<Hop> {
    let hop = |(to, delivery): (u32, Delivery)| Hop {
        from: delivery.from,
        to,
        at_us: delivery.at.as_micros(),
        message: delivery.by.map(|(kind, cause)| HopMessage { kind, cause }),
    };
    watch.path(node).into_iter().map(hop).filter(|hop| hop.from != hop.to).collect()
}

/// Returns the details of a message. For a delivered or lost message, only the data that the simulator still
/// retains is included.
pub(super) fn message(sim: &Sim, requested: MessageRef) -> Option<MessageLine> {
    let is_requested = |flight: &InFlight| match requested {
        MessageRef::Id(id) => flight.id == id,
        MessageRef::Number(from, number) => (flight.from, flight.number) == (from, number),
    };
    let found = sim.in_flight().find(is_requested);
    let message = found.or_else(|| sim.landed().rev().find(|flight| is_requested(flight)).copied())?;
    let carried = sim.contents(message.id).unwrap_or_default().into_iter().take(CARRIED_SHOWN_MAX);
    Some(MessageLine {
        flight: flight(&message),
        kind: message.kind,
        cause: message.cause,
        number: message.number,
        bytes: message.bytes,
        carried_writes: carried
            .map(|carried| CarriedWrite { key: carried.key, description: carried.what })
            .collect(),
        writes: message.writes,
        fate: message.lost,
    })
}
