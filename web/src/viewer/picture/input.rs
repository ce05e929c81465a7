//! Converts the viewer's UI state and the worker's last report into the input for the cluster diagram.

use crate::draw::figure::{Cluster, TreeMember};
use crate::draw::labels;
use crate::draw::layout::{Edge, Layout, Point, Segment};
use crate::draw::nodes::{Message, Node, State, WriteState};
use crate::draw::scene::{Scene, SceneMessage};
use crate::protocol::{Flight, Frame, Mark, NodeState, Operation, ViewData};
use crate::viewer::model::state::Viewer;
use rumormill_core::Status;

/// Builds the input for laying out the cluster diagram. If the user is dragging a node, `moving` is the
/// `Move` operation that releasing it would apply.
pub fn cluster(view: &Viewer, frame: &Frame, names: &[String], moving: Option<&Operation>) -> Cluster {
    // Build the tree from a node's member list, not from the actual states. A crashed node stays in the
    // broadcast tree until its peers detect the crash.
    let tree_member = |(node, mark): (usize, &Mark)| TreeMember {
        node: node as u32,
        forwards: *frame.active_members.get(node).unwrap_or(&mark.state.is_up()),
    };
    Cluster {
        names: names.to_vec(),
        name_chars_max: labels::CHARS_MAX,
        tree: view.tree(),
        tree_order: frame.marks.iter().enumerate().map(tree_member).collect(),
        parents: view.parents().filter(|parents| parents.len() == names.len()).unwrap_or_default(),
        eager_links: if let ViewData::Links(links) = &view.latest.view_data {
            Some(links.iter().map(|&(from, to)| Edge::new(from, to)).collect())
        } else {
            None
        },
        zones: view.zones(moving),
        ..Cluster::default()
    }
}

/// Builds the nodes and messages to draw at `now_us`, which can be slightly later than `frame`. If `member_statuses`
/// is given, nodes are drawn with those membership statuses instead of their actual states.
pub fn scene(
    layout: &Layout,
    frame: &Frame,
    member_statuses: Option<&[Option<Status>]>,
    is_still: bool,
    now_us: u64,
) -> Scene {
    let places = layout.nodes.iter().copied();
    let believed = |(at, status): (Point, &Option<Status>)| Node {
        at,
        state: (*status).into(),
        write: WriteState::Lacks,
    };
    let nodes = match member_statuses {
        Some(member_statuses) => places.zip(member_statuses).map(believed).collect(),
        None => places.zip(&frame.marks).map(|(at, mark)| mark.node(at)).collect(),
    };
    let message = |flight: &Flight| {
        let Segment { from, to } = layout.line(flight.from.into(), flight.to.into())?;
        // If animation is disabled, draw each message at a fixed position close to its receiver.
        let part = if is_still { 0.9 } else { progress(flight, now_us) };
        let message = Message { from, to, progress: part, is_payload: flight.payload, is_lost: flight.lost };
        Some(SceneMessage { id: Some(flight.id), message })
    };
    Scene {
        nodes,
        messages: frame.flights.iter().filter_map(message).collect(),
        is_still,
        broken: frame.service.as_ref().map_or_else(Vec::new, |service| service.broken.clone()),
        staged: frame.service.as_ref().map_or_else(Vec::new, |service| service.staged.clone()),
        uplinks: frame.uplinks.clone(),
        ..Scene::default()
    }
}

impl Mark {
    /// Returns the description from which this node is drawn at the position `at`.
    pub fn node(self, at: Point) -> Node {
        let state = match self.state {
            NodeState::Alive => State::Alive,
            NodeState::Joining => State::Joining,
            NodeState::Down => State::Down,
            NodeState::Left | NodeState::Absent => State::Left,
            NodeState::Paused => State::Paused,
            NodeState::Uninterested => State::Uninterested,
        };
        Node { at, state, write: self.write }
    }
}

/// Returns a message's progress from the sender (0) to the receiver (1).
fn progress(flight: &Flight, now_us: u64) -> f32 {
    let gone_us = now_us.saturating_sub(flight.sent_us);
    (gone_us as f32 / flight.transit_us.max(1) as f32).min(1.0)
}

#[cfg(test)]
#[path = "input_tests.rs"]
mod tests;
