//! Converts the members, their connections and their messages into the input of the shared drawing code. The
//! member rows must be in natural order.

use crate::draw::figure::TreeMember;
use crate::draw::layout::{Edge, Segment};
use crate::draw::shapes::{Color, Ink, Layer, Shapes, layer};
use crate::draw::uplinks::Uplinks;
use crate::draw::{broadcast_tree::BroadcastTree, figure::Cluster, layout::Layout, nodes};
use crate::format::natural_order;
use crate::live::model::nodes_tab::members::{Health, MemberRow};
use crate::live::model::nodes_tab::zones;
use crate::live::model::sources::flash::{Flash, TRAVEL_MS};
use crate::live::model::state::View;
use rumormill_core::{NodeId, sort::sort};

/// Duration of the ring that marks the arrival of a write, in milliseconds.
pub(super) const PULSE_MS: f64 = 700.0;

/// Maximum number of nodes for which all connections are drawn. A larger graph shows only the connections that carry a
/// write or belong to the selected node.
pub(in crate::live) const MESH_MAX: usize = 12;

/// Returns the broadcast tree of the connected node's strategy, if it can be computed from the member list.
pub(in crate::live) fn tree_of_strategy(view: &View) -> Option<BroadcastTree> {
    BroadcastTree::of(&view.status.as_deref()?.tuning, zones::are_several(view))
}

pub(super) fn index(rows: &[MemberRow], id: &NodeId) -> Option<u32> {
    rows.binary_search_by(|row| natural_order(row.id.as_str(), id.as_str())).ok().map(|at| at as u32)
}

/// Describes the cluster for the layout, except for its zones.
pub(super) fn cluster(view: &View, rows: &[MemberRow]) -> Cluster {
    let observer = rows.iter().position(|row| row.is_self).map(|at| at as u32);
    let tree = tree_of_strategy(view);
    // The engine orders members by the bytes of their names. If the tree depends on the writer, its root is the
    // connected node. Members without an address come last.
    let mut ring: Vec<u32> = view.members.keys().filter_map(|id| index(rows, id)).collect();
    let root = ring
        .iter()
        .position(|at| Some(*at) == observer && matches!(tree, Some(BroadcastTree::FromFirst { .. })));
    ring.rotate_left(root.unwrap_or_default());
    let (nodes, clients): (Vec<u32>, Vec<u32>) =
        ring.into_iter().partition(|at| rows[*at as usize].address.is_some());
    let forwards = |at: u32| {
        let row = &rows[at as usize];
        row.address.is_some() && !matches!(row.health, Health::Down | Health::Left)
    };
    let parent = |(at, row): (u32, &MemberRow)| {
        let propagation = view.queries.propagation.as_ref()?;
        if row.id == propagation.write.writer.node {
            Some(at)
        } else {
            index(rows, propagation.arrival(&row.id)?.from.as_ref()?)
        }
    };
    Cluster {
        names: rows.iter().map(|row| row.id.as_str().to_owned()).collect(),
        name_chars_max: 16,
        observer,
        flagged: (0..).zip(rows).filter(|(_, row)| row.needs_attention()).map(|(at, _)| at).collect(),
        connections: connections(view, rows),
        tree,
        tree_order: nodes
            .into_iter()
            .chain(clients)
            .map(|node| TreeMember { node, forwards: forwards(node) })
            .collect(),
        parents: (0..).zip(rows).map(parent).collect(),
        // The caption and legend are outside the canvas, so the layout can extend into the canvas margins.
        spare_px: 26.0,
        ..Cluster::default()
    }
}

pub(super) fn uplinks(rows: &[MemberRow]) -> Uplinks {
    let mut uplinks = Uplinks::default();
    for (at, row) in (0..).zip(rows).filter(|(_, row)| row.is_outbound_only) {
        uplinks.add(at, row.hubs.iter().filter_map(|hub| index(rows, hub)));
    }
    uplinks
}

/// Returns each connection once: those of the connected node, and those that other members have reported.
fn connections(view: &View, rows: &[MemberRow]) -> Vec<Edge> {
    let own = rows.iter().position(|row| row.is_self).map(|at| at as u32);
    let mut edges: Vec<Edge> = (0..)
        .zip(rows)
        .filter(|(_, row)| row.is_linked)
        .filter_map(|(at, _)| Some(Edge::new(own?, at)))
        .collect();
    for (at, row) in (0..).zip(rows).filter(|(_, row)| !row.is_self) {
        let report = view.queries.reports.get(&row.id).filter(|report| report.error.is_none());
        let reported = report.iter().flat_map(|report| &report.peers);
        let peers = reported.chain(&row.hubs).filter_map(|peer| index(rows, peer));
        edges.extend(peers.filter(|peer| Some(*peer) != own).map(|peer| Edge::new(at, peer)));
    }
    edges.retain(|Edge { from, to }| {
        from != to && [from, to].iter().all(|at| rows[**at as usize].health.is_up())
    });
    for Edge { from, to } in &mut edges {
        if from > to {
            std::mem::swap(from, to);
        }
    }
    sort(&mut edges);
    edges.dedup();
    edges
}

/// Returns the layers for the messages that are in flight at `now_ms`, and for the writes that have just
/// arrived. With `is_still`, for reduced motion, each stays at the midpoint of its animation.
pub(super) fn messages(
    layout: &Layout,
    rows: &[MemberRow],
    flashes: &[Flash],
    is_still: bool,
    now_ms: f64,
) -> Vec<Layer> {
    let mut in_flight = Vec::new();
    let mut pulses = Vec::new();
    for flash in flashes {
        let ends = index(rows, &flash.from).zip(index(rows, &flash.to));
        let Some(Segment { from, to }) = ends.and_then(|(from, to)| layout.line(from, to)) else { continue };
        let progress = |start_ms: f64, span_ms: f64| {
            let part = ((now_ms - start_ms) / span_ms) as f32;
            (0.0..=1.0).contains(&part).then_some(if is_still { 0.5 } else { part })
        };
        if flash.is_payload
            && let Some(part) = progress(flash.departs_ms, TRAVEL_MS + PULSE_MS)
        {
            pulses.push(layer(
                Color::Fresh,
                0.6 * (1.0 - part),
                Ink::Stroke(1.25),
                Shapes::Lines(vec![Segment::new(from, to)]),
            ));
        }
        if let Some(part) = progress(flash.departs_ms, TRAVEL_MS) {
            in_flight.push(nodes::Message {
                from,
                to,
                progress: part,
                is_payload: flash.is_payload,
                is_lost: false,
            });
        } else if let Some(part) = progress(flash.departs_ms + TRAVEL_MS, PULSE_MS)
            && flash.is_payload
        {
            let circle = Shapes::Circles(layout.node_radius * (1.0 + 1.2 * part), vec![to]);
            pulses.push(layer(Color::Fresh, 1.0 - part, Ink::Stroke(3.0), circle));
        }
    }
    pulses.extend(nodes::messages(in_flight.into_iter(), layout.node_radius, !is_still));
    pulses
}

#[cfg(test)]
#[path = "input_tests.rs"]
mod tests;
