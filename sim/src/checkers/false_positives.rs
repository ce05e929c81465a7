//! Checks that a running member is never marked as down, even briefly, by a node that could reach it ever
//! since the member started.
//!
//! This applies only if frames are never late and are lost only on cut paths. With random loss, false
//! positives are allowed, and `live` limits their duration.

use super::{Checker, Property, View};
use crate::scenario::Act;
use crate::sim::Sim;
use rumormill_core::event::{Event, TraceEvent, TraceRecord};
use rumormill_core::{Generation, Instant, NodeId, Status};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Default)]
pub(super) struct FalsePositives {
    /// The generation and start time of each running node.
    up: BTreeMap<NodeId, (Generation, Instant)>,
    /// The last time at which the path between two nodes was cut, keyed by the sorted pair of names.
    cut_at: BTreeMap<(NodeId, NodeId), Instant>,
    /// Members that were marked as down since the previous check, each paired with the node that marked it.
    /// Only members that have never restarted are recorded, because the trace event does not say which
    /// generation it refers to. `on_check` covers restarted members by reading the member lists.
    down_verdicts: Vec<DownVerdict>,
    /// Pairs of a node and a member that was already down when the node first learned of it. The node
    /// accepted that status from a peer without probing, so it does not count as the node's own false
    /// positive.
    first_seen_as_down: BTreeSet<(NodeId, NodeId)>,
    /// The nodes that have stopped, once for each time.
    stopped_nodes: Vec<NodeId>,
}

/// A member, and the node that marked it as down.
struct DownVerdict {
    member: NodeId,
    observer: NodeId,
}

impl FalsePositives {
    fn note_cut(&mut self, one: &NodeId, other: &NodeId, at: Instant) {
        self.cut_at.insert((one.min(other).clone(), one.max(other).clone()), at);
    }

    fn note_cuts(&mut self, sim: &Sim) {
        if !sim.has_cuts() {
            return;
        }
        for one in 0..sim.nodes() {
            for other in (one + 1..sim.nodes()).filter(|other| sim.is_cut(one, *other)) {
                self.note_cut(sim.node(one).id, sim.node(other).id, sim.now());
            }
        }
    }

    /// Returns `true` if `one` could reach `other` at all times since `other` started.
    fn could_always_reach(&self, one: &NodeId, other: &NodeId) -> bool {
        let cut_at = self.cut_at.get(&(one.min(other).clone(), one.max(other).clone()));
        cut_at.is_none_or(|at| self.up.get(other).is_some_and(|(_, since)| at < since))
    }
}

impl Checker for FalsePositives {
    fn property(&self) -> Property {
        Property::Falsely
    }

    fn on_act(&mut self, _act: &Act, view: &View<'_>) {
        self.note_cuts(view.sim);
    }

    fn on_record(&mut self, record: &TraceRecord) -> Result<(), String> {
        let Some(node) = &record.node else { return Ok(()) };
        match &record.event {
            TraceEvent::Started { generation } | TraceEvent::Recovered { generation } => {
                self.up.insert(node.clone(), (*generation, record.at));
                self.first_seen_as_down.retain(|(by, _)| by != node);
            }
            TraceEvent::Crashed | TraceEvent::Node(Event::Stopped) => {
                self.up.remove(node);
                self.stopped_nodes.push(node.clone());
            }
            // A node that marks itself as left is shutting down, so it no longer counts as running.
            TraceEvent::Node(Event::Member { id, status: Status::Left, .. }) if id == node => {
                self.up.remove(node);
            }
            TraceEvent::Node(Event::Member { id, status: Status::Down, was: None, .. }) => {
                self.first_seen_as_down.insert((node.clone(), id.clone()));
            }
            TraceEvent::Node(Event::Member { id, status: Status::Down, was: Some(_), .. })
                if self.up.get(id).is_some_and(|(generation, _)| *generation == Generation(1))
                    && self.could_always_reach(node, id) =>
            {
                self.down_verdicts.push(DownVerdict { member: id.clone(), observer: node.clone() });
            }
            TraceEvent::Node(Event::Member { id, .. }) => {
                self.first_seen_as_down.remove(&(node.clone(), id.clone()));
            }
            // Record cuts from the trace too. A flapping link is cut repeatedly without a scenario action, so
            // `on_act` does not see those cuts.
            TraceEvent::Cut(others) => {
                others.iter().for_each(|other| self.note_cut(node, other, record.at));
            }
            _ => {}
        }
        Ok(())
    }

    fn on_check(&mut self, view: &View<'_>) -> Result<(), String> {
        let mut down_verdicts = core::mem::take(&mut self.down_verdicts);
        if !view.fault_history.loses_only_by_cuts() {
            return Ok(());
        }
        self.note_cuts(view.sim);
        for node in view.sim.iter() {
            let Some(engine) = node.engine else { continue };
            for other in view.sim.iter().filter(|other| other.up) {
                let is_marked_down = engine.members().member(other.id).is_some_and(|member| {
                    // A down record from before the member's last restart is not a false positive.
                    member.status == Status::Down && member.generation == other.generation
                });
                let was_first_seen_as_down =
                    || self.first_seen_as_down.contains(&(node.id.clone(), other.id.clone()));
                if is_marked_down && self.could_always_reach(node.id, other.id) && !was_first_seen_as_down() {
                    down_verdicts.push(DownVerdict { member: other.id.clone(), observer: node.id.clone() });
                }
            }
        }
        // An outbound-only node depends on its hubs, and is only required to survive the loss of one of them.
        let is_outbound_only =
            |id: &NodeId| view.sim.index_of(id).is_some_and(|node| view.sim.is_outbound_only(node));
        let lost_hubs = self.stopped_nodes.iter().filter(|id| !is_outbound_only(id)).count();
        if lost_hubs > 1 || !self.cut_at.is_empty() {
            down_verdicts
                .retain(|verdict| !is_outbound_only(&verdict.member) && !is_outbound_only(&verdict.observer));
        }
        let Some(DownVerdict { member, observer }) = down_verdicts.first() else { return Ok(()) };
        Err(format!("{member} was always running and reachable, but {observer} marked it as down"))
    }
}
