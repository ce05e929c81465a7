//! Converts the members and their messages into the input of the cluster diagram. The functions in this
//! module expect the member rows to be sorted by name.

use crate::draw::{
    broadcast_tree::BroadcastTree,
    figure::Cluster,
    layout::Layout,
    nodes::{Message, WriteState},
    scene::Scene,
};
use crate::live::model::knowledge::MemberRow;
use crate::live::model::measure::{Arrival, Measure};
use crate::live::model::state::{Flash, View};
use crate::live::model::zones;
use rumormill_core::NodeId;

/// Duration of a message's animation, in milliseconds. Real messages arrive too quickly to see.
pub(super) const TRAVEL_MS: f64 = 450.0;

/// Delay between an event and its animation, in milliseconds. The node reports events ten times per second,
/// and a received message must finish its animation before the messages that it caused start theirs.
pub(super) const BEHIND_MS: f64 = 600.0;

/// Minimum distance of a paused message from either end of its path, as a fraction of the path. Any closer, a
/// member's symbol would hide it.
const BESIDE: f32 = 0.14;

#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct InFlight {
    from: u32,
    to: u32,
    is_payload: bool,
    /// Start time of the message's animation, in milliseconds on the browser's clock.
    pub departs_ms: f64,
}

impl InFlight {
    pub(super) fn new(flash: &Flash, rows: &[MemberRow], at_ms: f64) -> Option<Self> {
        let (from, to) = (index(rows, &flash.from)?, index(rows, &flash.to)?);
        let departs_ms = departure_ms(at_ms, rows[to as usize].is_self);
        Some(Self { from, to, is_payload: flash.is_payload, departs_ms })
    }
}

/// Returns the start time of a message's animation. A sent message departs at `at_ms` and a received message
/// arrives at `at_ms`, both delayed by `BEHIND_MS`.
fn departure_ms(at_ms: f64, is_received: bool) -> f64 {
    at_ms + BEHIND_MS - if is_received { TRAVEL_MS } else { 0.0 }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Motion {
    Moving,
    /// A past moment is displayed, with the messages from just before it. Each message has a line from sender
    /// to receiver, and a received message is drawn at its receiver.
    Paused,
    /// The user prefers reduced motion, so each message is drawn at the midpoint of its path.
    Still,
}

/// Returns the broadcast tree of the observed node's strategy, if it can be computed from the member list.
pub(in crate::live) fn tree_of_strategy(view: &View) -> Option<BroadcastTree> {
    BroadcastTree::of(&view.status.as_deref()?.tuning, zones::are_several(view))
}

pub(super) fn index(rows: &[MemberRow], id: &NodeId) -> Option<u32> {
    rows.binary_search_by(|row| row.id.cmp(id)).ok().map(|at| at as u32)
}

/// Marks the members that are known to have the measured write. A member that has restarted since is marked
/// as unknown, because it may have lost the write.
pub(super) fn colour_by_write(rows: &mut [MemberRow], view: &View, measure: &Measure) {
    let holders = measure.holders();
    for row in rows {
        let is_same_run = view.members[&row.id].view.generation.0 <= measure.after_us() / 1_000;
        row.has = Some(if is_same_run && holders.contains(&&row.id) {
            WriteState::Has
        } else {
            WriteState::Unknown
        });
    }
}

/// Builds the diagram's description of the cluster, except for the zones, which the rows do not contain.
pub(super) fn cluster(rows: &[MemberRow], tree: Option<BroadcastTree>, measure: Option<&Measure>) -> Cluster {
    let observer = rows.iter().position(|row| row.is_self).map(|at| at as u32);
    // If the tree depends on the writer, use the observed node as its root. Members without an address
    // come last.
    let first = observer.filter(|_| matches!(tree, Some(BroadcastTree::FromFirst { .. }))).unwrap_or(0);
    let (mut tree_order, mut last) = (Vec::new(), Vec::new());
    for at in (first..rows.len() as u32).chain(0..first) {
        match &rows[at as usize] {
            MemberRow { address: Some(_), health, .. } => tree_order.push((at, health.is_active())),
            _ => last.push((at, false)),
        }
    }
    tree_order.append(&mut last);
    let parent = |(at, row): (u32, &MemberRow)| match measure?.members.get(&row.id) {
        _ if row.id == measure?.origin => Some(at),
        Some(Arrival::At { from, .. }) => index(rows, from),
        _ => None,
    };
    let linked = (0..).zip(rows).filter(|(_, row)| row.is_linked && !row.is_self);
    Cluster {
        names: rows.iter().map(|row| row.id.as_str().to_owned()).collect(),
        name_chars_max: 12,
        observer,
        observer_links: linked.filter_map(|(at, _)| Some((observer?, at))).collect(),
        tree,
        tree_order,
        parents: (0..).zip(rows).map(parent).collect(),
        // The caption and legend are outside the canvas, so the layout can extend into the canvas margins.
        spare_px: 26.0,
        ..Cluster::default()
    }
}

pub(super) fn scene(
    layout: &Layout,
    rows: &[MemberRow],
    in_flight: &[InFlight],
    motion: Motion,
    now_ms: f64,
) -> Scene {
    let message = |in_flight: &InFlight| {
        let (from, to) = layout.line(in_flight.from, in_flight.to)?;
        let part = ((now_ms - in_flight.departs_ms) / TRAVEL_MS) as f32;
        let part = match motion {
            Motion::Paused => part.clamp(BESIDE, 1.0 - BESIDE),
            _ if !(0.0..=1.0).contains(&part) => return None,
            Motion::Moving => part,
            Motion::Still => 0.5,
        };
        Some((None, Message { from, to, part, is_payload: in_flight.is_payload, is_lost: false }))
    };
    Scene {
        nodes: rows.iter().zip(&layout.nodes).map(|(row, at)| row.node(*at)).collect(),
        messages: in_flight.iter().filter_map(message).collect(),
        is_still: motion != Motion::Moving,
        ..Scene::default()
    }
}

#[cfg(test)]
#[path = "input_tests.rs"]
mod tests;
