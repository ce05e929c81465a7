//! What the ring view shows at a moment, as shapes in layers, the lowest first. Pure: from the layout, the frame and
//! the moment to lines, dots and crosses; colours are named, not chosen, and nothing is painted here. The tree and the
//! grid are shown in the same way, only the nodes stand elsewhere.

use crate::draw::broadcast_tree::BroadcastTree;
use crate::draw::layout::{Layout, Point, Shape};
use crate::draw::nodes::{self, Message, News, Node, State};
use crate::draw::shapes::{Anchor, Color, Ink, Layer, Shapes, head, layer};
use crate::lab::wire::paths::{Path, PathState};
use crate::lab::wire::protocol::{Flight, Frame, Hop, Mark, NodeState};
use rumormill_core::Status;

/// What there is to show.
#[derive(Clone, Copy, Debug)]
pub struct Subject<'a> {
    /// Where the nodes stand.
    pub layout: &'a Layout,
    /// Their names, and where these stand.
    pub names: &'a [(Point, String)],
    /// The cluster.
    pub frame: &'a Frame,
    /// The moment, a little after the frame's.
    pub now_us: u64,
    /// The tree along which news is forwarded, if the strategy has one.
    pub tree: Option<BroadcastTree>,
    /// Other lines from node to node that seldom change.
    pub edges: &'a [(u32, u32)],
    /// The messages by which the selected node learned the write.
    pub path: &'a [Hop],
    /// The inspected message.
    pub message: Option<u64>,
    /// The selected node.
    pub selected: Option<u32>,
    /// To whom the selected node is linked.
    pub linked: &'a [u32],
    /// What the selected node believes of each, if that is to be shown in place of what is true.
    pub beliefs: Option<&'a [Option<Status>]>,
    /// Does nothing travel, because the user wants it so?
    pub still: bool,
}

/// What seldom changes: edges, names, the arcs of a cut, paths that are cut or slow.
pub fn backdrop(subject: &Subject<'_>) -> Vec<Layer> {
    let mut layers = Vec::new();
    let Subject { layout, frame, .. } = *subject;
    if let Some(tree) = subject.tree {
        // The more edges, the fainter, or they would be a solid disc.
        let alpha = (60.0 / layout.nodes.len().max(1) as f32).clamp(0.18, 0.9);
        let edges = tree_edges(layout, frame, tree);
        // On levels, what leads back to the start would hide the tree.
        let (back, edges): (Vec<_>, Vec<_>) =
            edges.into_iter().partition(|(from, to)| layout.shape == Shape::Levels && to.y <= from.y);
        layers.push(layer(Color::Line, alpha * 0.6, Ink::Dashed(1.0), Shapes::Lines(back)));
        layers.push(layer(Color::Line, alpha, Ink::Stroke(1.0), Shapes::Lines(edges)));
    }
    let place = |node: u32| layout.nodes.get(node as usize).copied();
    let edges: Vec<(Point, Point)> =
        subject.edges.iter().filter_map(|&(from, to)| Some((place(from)?, place(to)?))).collect();
    if !edges.is_empty() {
        let alpha = (120.0 / edges.len() as f32).clamp(0.18, 0.9);
        layers.push(layer(Color::Line, alpha, Ink::Stroke(1.0), Shapes::Lines(edges)));
    }
    let names = Shapes::Words(Anchor::Middle, subject.names.to_vec());
    layers.push(layer(Color::Muted, 1.0, Ink::Fill, names));
    layers.extend(cut_marks(layout, &frame.groups));
    layers.extend(paths(layout, &frame.paths));
    layers.retain(|layer| !layer.shapes.is_empty());
    layers
}

/// What moves: messages, nodes, the selection.
pub fn foreground(subject: &Subject<'_>) -> Vec<Layer> {
    let mut layers = Vec::new();
    let linked = links(subject);
    layers.push(layer(Color::Focus, 0.55, Ink::Stroke(1.25), Shapes::Lines(linked)));
    layers.extend(path(subject));
    layers.extend(messages(subject));
    layers.extend(nodes(subject));
    if let Some(place) = subject.selected.and_then(|node| subject.layout.nodes.get(node as usize)) {
        let radius = subject.layout.node_radius + 4.5;
        layers.push(layer(Color::Focus, 1.0, Ink::Stroke(2.0), Shapes::Circles(radius, vec![*place])));
    }
    layers.retain(|layer| !layer.shapes.is_empty());
    layers
}

/// The tree's edges among the nodes that are held to be up, by the order of their indices: a crash is noticed only later.
fn tree_edges(layout: &Layout, frame: &Frame, tree: BroadcastTree) -> Vec<(Point, Point)> {
    let is_up = |at: usize| frame.held.get(at).copied().unwrap_or_else(|| frame.marks[at].state.is_up());
    let up: Vec<usize> = (0..frame.marks.len().min(layout.nodes.len())).filter(|&at| is_up(at)).collect();
    let count = up.len() as u32;
    let edge =
        |parent: u32, child: u32| (layout.nodes[up[parent as usize]], layout.nodes[up[child as usize]]);
    tree.edges(count).into_iter().map(|(parent, child)| edge(parent, child)).collect()
}

fn links(subject: &Subject<'_>) -> Vec<(Point, Point)> {
    let place = |node: u32| subject.layout.nodes.get(node as usize).copied();
    let Some(from) = subject.selected.and_then(place) else { return Vec::new() };
    subject.linked.iter().filter_map(|&peer| Some((from, place(peer)?))).collect()
}

/// The way of the write to the selected node, with a head on each arrow.
fn path(subject: &Subject<'_>) -> Vec<Layer> {
    let Subject { layout, .. } = *subject;
    let place = |node: u32| layout.nodes.get(node as usize).copied();
    let radius = layout.node_radius;
    let arrows: Vec<(Point, Point)> = subject
        .path
        .iter()
        .filter_map(|hop| Some(trimmed(place(hop.from)?, place(hop.to)?, radius + 3.0)))
        .collect();
    let heads = arrows.iter().flat_map(|&(from, to)| head(from, to, 7.0)).collect();
    vec![
        layer(Color::Fresh, 1.0, Ink::Stroke(2.5), Shapes::Lines(arrows)),
        layer(Color::Fresh, 1.0, Ink::Stroke(2.5), Shapes::Lines(heads)),
    ]
}

/// Paths that are cut or slow, dashed. Where one is cut there is a head at each end that hears nothing.
fn paths(layout: &Layout, paths: &[Path]) -> Vec<Layer> {
    let place = |node: u16| layout.nodes.get(usize::from(node)).copied();
    let (mut cut, mut heads, mut slow) = (Vec::new(), Vec::new(), Vec::new());
    for path in paths {
        let (Some(from), Some(to)) = (place(path.from), place(path.to)) else { continue };
        let (from, to) = trimmed(from, to, layout.node_radius + 4.0);
        match path.state {
            PathState::Slow => slow.push((from, to)),
            PathState::Cut | PathState::CutOneWay => cut.push((from, to)),
        }
        match path.state {
            PathState::Slow => {}
            PathState::CutOneWay => heads.extend(head(from, to, 8.0)),
            PathState::Cut => heads.extend(head(from, to, 8.0).into_iter().chain(head(to, from, 8.0))),
        }
    }
    vec![
        layer(Color::Suspect, 0.9, Ink::Dashed(1.5), Shapes::Lines(slow)),
        layer(Color::Down, 0.9, Ink::Dashed(1.75), Shapes::Lines(cut)),
        layer(Color::Down, 1.0, Ink::Stroke(2.0), Shapes::Lines(heads)),
    ]
}

/// A line from node to node, but for the room that the nodes take.
fn trimmed(from: Point, to: Point, room: f32) -> (Point, Point) {
    let trim = (room / from.distance(to).max(1.0)).min(0.45);
    (from.toward(to, trim), to.toward(from, trim))
}

/// A dashed circle around those that a cut has parted from the first nodes, where they do not stand side by side.
fn parted(layout: &Layout, groups: &[u8]) -> Vec<Layer> {
    let places = |part: u8| {
        let of_part = layout.nodes.iter().zip(groups).filter(|(_, group)| **group == part);
        of_part.map(|(place, _)| *place).collect::<Vec<Point>>()
    };
    let parts = groups.iter().max().copied().unwrap_or(0);
    let rim = |part: u8| layout.node_radius + 2.0 + 2.0 * f32::from(part.min(4));
    (1..=parts)
        .map(|part| layer(Color::Down, 0.9, Ink::Dashed(1.5), Shapes::Circles(rim(part), places(part))))
        .collect()
}

/// A bracket around each part of a cut network.
fn cut_marks(layout: &Layout, groups: &[u8]) -> Vec<Layer> {
    if layout.shape != Shape::Ring {
        return parted(layout, groups);
    }
    let arcs = layout.arcs(groups);
    if arcs.len() < 2 {
        return Vec::new();
    }
    let gap = (4.0 / layout.radius).min(0.02);
    let arcs: Vec<(f32, f32)> = arcs.iter().map(|(start, end, _)| (start + gap, end - gap)).collect();
    // Beyond the names.
    let radius = layout.radius + layout.node_radius + 33.0;
    let border = |angle: f32, out: f32| layout.center.beside(angle, out);
    let (inner, outer) = (layout.radius * 0.2, layout.radius + layout.node_radius + 35.0);
    let borders = arcs.iter().map(|(start, _)| (border(start - gap, inner), border(start - gap, outer)));
    vec![
        layer(Color::Down, 0.9, Ink::Stroke(3.0), Shapes::Arcs(layout.center, radius, arcs.clone())),
        layer(Color::Down, 0.7, Ink::Dashed(1.5), Shapes::Lines(borders.collect())),
    ]
}

impl Mark {
    /// The node at its place, as it is drawn.
    pub fn node(self, at: Point) -> Node {
        let state = match self.state {
            NodeState::Alive => State::Alive,
            NodeState::Joining => State::Joining,
            NodeState::Down => State::Down,
            NodeState::Left | NodeState::Absent => State::Left,
            NodeState::Paused => State::Paused,
        };
        Node { at, state, news: self.news }
    }
}

/// The nodes as they are, or as one of them believes.
fn nodes(subject: &Subject<'_>) -> Vec<Layer> {
    let Subject { layout, frame, .. } = *subject;
    let places = layout.nodes.iter();
    let nodes: Vec<Node> = match subject.beliefs {
        Some(beliefs) => places
            .zip(beliefs)
            .map(|(at, is)| Node { at: *at, state: (*is).into(), news: News::Lacks })
            .collect(),
        None => places.zip(&frame.marks).map(|(at, mark)| mark.node(*at)).collect(),
    };
    nodes::nodes(&nodes, layout.node_radius)
}

fn messages(subject: &Subject<'_>) -> Vec<Layer> {
    let Subject { layout, frame, .. } = *subject;
    let radius = layout.node_radius;
    let chosen = subject.message.and_then(|id| frame.flights.iter().find(|flight| flight.id == id));
    let chosen = chosen.and_then(|flight| Some(drawn(subject, flight)?.at())).into_iter().collect();
    let size = nodes::message_size(radius) + 4.0;
    let mut layers = vec![layer(Color::Focus, 1.0, Ink::Stroke(1.75), Shapes::Circles(size, chosen))];
    let flights = frame.flights.iter().filter_map(|flight| drawn(subject, flight));
    layers.extend(nodes::messages(flights, radius, !subject.still));
    layers
}

/// A message between its nodes, if they are there. One that stands still stands before its receiver.
fn drawn(subject: &Subject<'_>, flight: &Flight) -> Option<Message> {
    let place = |node: u16| subject.layout.nodes.get(usize::from(node)).copied();
    let (from, to) = (place(flight.from)?, place(flight.to)?);
    let part = if subject.still { 0.9 } else { progress(flight, subject.now_us) };
    Some(Message { from, to, part, is_payload: flight.payload, is_lost: flight.lost })
}

/// The message drawn nearest to a point, if one is within reach.
pub fn message_at(subject: &Subject<'_>, point: Point, reach: f32) -> Option<u64> {
    let near = subject.frame.flights.iter().filter_map(|flight| {
        let distance = drawn(subject, flight)?.at().distance(point);
        (distance <= reach).then_some((distance, flight.id))
    });
    near.min_by(|a, b| a.0.total_cmp(&b.0)).map(|(_, id)| id)
}

/// How much of its way a message has behind it: 0 at the sender, 1 at the receiver.
pub fn progress(flight: &Flight, now_us: u64) -> f32 {
    let gone_us = now_us.saturating_sub(flight.sent_us);
    (gone_us as f32 / flight.travels_us.max(1) as f32).min(1.0)
}

#[cfg(test)]
#[path = "scene_tests.rs"]
mod tests;
