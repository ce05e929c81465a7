//! Turns what is known of the members and their messages into the input of the cluster's picture. Pure. Rows are in the order
//! of their names.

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

/// How long a message travels on the screen, in milliseconds. Real ones take less than an eye can follow.
pub(super) const TRAVEL_MS: f64 = 450.0;

/// How far the picture runs behind what happened, in milliseconds: the node tells ten times a second, and what it
/// received must have arrived in the picture before what it then sends departs.
pub(super) const BEHIND_MS: f64 = 600.0;

/// What stands still is drawn so far from either end at least, as a part of its way: members would hide it.
const BESIDE: f32 = 0.14;

#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct InFlight {
    from: u32,
    to: u32,
    is_payload: bool,
    /// When it departs in the picture, by the page's clock.
    pub departs_ms: f64,
}

impl InFlight {
    pub(super) fn new(flash: &Flash, rows: &[MemberRow], at_ms: f64) -> Option<Self> {
        let (from, to) = (index(rows, &flash.from)?, index(rows, &flash.to)?);
        let departs_ms = departure_ms(at_ms, rows[to as usize].is_self);
        Some(Self { from, to, is_payload: flash.is_payload, departs_ms })
    }
}

/// When a message departs in the picture. One that was sent at `at_ms` departs then, one that was received then
/// arrives then, both as much later as the picture runs behind.
fn departure_ms(at_ms: f64, is_received: bool) -> f64 {
    at_ms + BEHIND_MS - if is_received { TRAVEL_MS } else { 0.0 }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Motion {
    Moving,
    /// Not now: a moment of the past is shown, with what was sent and received just before it. Lines say from where to
    /// where, and what has come in stands where it came to.
    Paused,
    /// Never, because the user wants it so: each message stands half-way.
    Still,
}

/// The tree that the observed node's strategy has, if it follows from the member list.
pub(in crate::live) fn tree_of_strategy(view: &View) -> Option<BroadcastTree> {
    BroadcastTree::of(&view.status.as_deref()?.tuning, zones::are_several(view))
}

pub(super) fn index(rows: &[MemberRow], id: &NodeId) -> Option<u32> {
    rows.binary_search_by(|row| row.id.cmp(id)).ok().map(|at| at as u32)
}

/// Green is who is known to have this very write. One that was restarted since may have lost it.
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

/// All but the zones, which rows do not tell.
pub(super) fn cluster(rows: &[MemberRow], tree: Option<BroadcastTree>, measure: Option<&Measure>) -> Cluster {
    let observer = rows.iter().position(|row| row.is_self).map(|at| at as u32);
    // Where the tree depends on who writes, that is the observer. Members that nobody can dial stand last.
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
        // Caption and legend stand outside of the canvas.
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
