//! Checks that a running member is never marked as down, even briefly, by a node that could reach it ever
//! since the member started.
//!
//! This applies only if frames are never late and are lost only on cut paths. With random loss, false
//! positives are allowed, and `live` limits their duration.

use super::{CheckContext, Checker, Property};
use crate::scenario::Act;
use crate::sim::Sim;
use rumormill_core::event::{Event, TraceEvent, TraceRecord};
use rumormill_core::{Generation, Instant, NodeId, Status};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Default)]
pub(super) struct FalsePositiveChecker {
    /// The generation and start time of each running node.
    running_since: BTreeMap<NodeId, (Generation, Instant)>,
    /// The last time at which the path between two nodes was cut, keyed by the sorted pair of names.
    path_last_cut_at: BTreeMap<(NodeId, NodeId), Instant>,
    /// Members that were marked as down since the previous check, each paired with the node that marked it.
    /// Only members that have never restarted are recorded, because the trace event does not say which
    /// generation it refers to. `on_periodic_check` covers restarted members by reading the member lists.
    unchecked_down_verdicts: Vec<DownVerdict>,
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

impl FalsePositiveChecker {
    fn record_cut_path(&mut self, one: &NodeId, other: &NodeId, at: Instant) {
        self.path_last_cut_at.insert((one.min(other).clone(), one.max(other).clone()), at);
    }

    fn record_cut_paths(&mut self, sim: &Sim) {
        if !sim.has_cuts() {
            return;
        }
        for one in 0..sim.nodes() {
            for other in (one + 1..sim.nodes()).filter(|other| sim.is_cut(one, *other)) {
                self.record_cut_path(sim.node(one).id, sim.node(other).id, sim.now());
            }
        }
    }

    /// Returns `true` if `one` could reach `other` at all times since `other` started.
    fn could_always_reach(&self, one: &NodeId, other: &NodeId) -> bool {
        let cut_at = self.path_last_cut_at.get(&(one.min(other).clone(), one.max(other).clone()));
        cut_at.is_none_or(|at| self.running_since.get(other).is_some_and(|(_, since)| at < since))
    }
}

impl Checker for FalsePositiveChecker {
    fn property(&self) -> Property {
        Property::Falsely
    }

    fn on_act(&mut self, _act: &Act, context: &CheckContext<'_>) {
        self.record_cut_paths(context.sim);
    }

    fn on_trace_record(&mut self, record: &TraceRecord) -> Result<(), String> {
        let Some(node) = &record.node else { return Ok(()) };
        match &record.event {
            TraceEvent::Started { generation } | TraceEvent::Recovered { generation } => {
                self.running_since.insert(node.clone(), (*generation, record.at));
                self.first_seen_as_down.retain(|(by, _)| by != node);
            }
            TraceEvent::Crashed | TraceEvent::Node(Event::Stopped) => {
                self.running_since.remove(node);
                self.stopped_nodes.push(node.clone());
            }
            // A node that marks itself as left is shutting down, so it no longer counts as running.
            TraceEvent::Node(Event::Member { id, status: Status::Left, .. }) if id == node => {
                self.running_since.remove(node);
            }
            TraceEvent::Node(Event::Member { id, status: Status::Down, was: None, .. }) => {
                self.first_seen_as_down.insert((node.clone(), id.clone()));
            }
            TraceEvent::Node(Event::Member { id, status: Status::Down, was: Some(_), .. })
                if self.running_since.get(id).is_some_and(|(generation, _)| *generation == Generation(1))
                    && self.could_always_reach(node, id) =>
            {
                self.unchecked_down_verdicts.push(DownVerdict { member: id.clone(), observer: node.clone() });
            }
            TraceEvent::Node(Event::Member { id, .. }) => {
                self.first_seen_as_down.remove(&(node.clone(), id.clone()));
            }
            // Record cuts from the trace too. A flapping link is cut repeatedly without a scenario action, so
            // `on_act` does not see those cuts.
            TraceEvent::Cut(others) => {
                others.iter().for_each(|other| self.record_cut_path(node, other, record.at));
            }
            _ => {}
        }
        Ok(())
    }

    fn on_periodic_check(&mut self, context: &CheckContext<'_>) -> Result<(), String> {
        let mut down_verdicts = core::mem::take(&mut self.unchecked_down_verdicts);
        if !context.fault_history.loses_frames_only_by_cuts() {
            return Ok(());
        }
        self.record_cut_paths(context.sim);
        for node in context.sim.iter() {
            let Some(engine) = node.engine else { continue };
            let members = engine.members();
            if members.active_count() as usize == members.len() {
                continue;
            }
            for member in members.iter().filter(|member| member.status == Status::Down) {
                let Some(other) = context.sim.index_of(&member.id).map(|index| context.sim.node(index))
                else {
                    continue;
                };
                // A down record from before the member's last restart is not a false positive.
                let is_running = other.up && member.generation == other.generation;
                let was_first_seen_as_down =
                    || self.first_seen_as_down.contains(&(node.id.clone(), other.id.clone()));
                if is_running && self.could_always_reach(node.id, other.id) && !was_first_seen_as_down() {
                    down_verdicts.push(DownVerdict { member: other.id.clone(), observer: node.id.clone() });
                }
            }
        }
        // An outbound-only node depends on its hubs, and is only required to survive the loss of one of them.
        let is_outbound_only =
            |id: &NodeId| context.sim.index_of(id).is_some_and(|node| context.sim.is_outbound_only(node));
        let lost_hubs = self.stopped_nodes.iter().filter(|id| !is_outbound_only(id)).count();
        if lost_hubs > 1 || !self.path_last_cut_at.is_empty() {
            down_verdicts
                .retain(|verdict| !is_outbound_only(&verdict.member) && !is_outbound_only(&verdict.observer));
        }
        let Some(DownVerdict { member, observer }) = down_verdicts.first() else { return Ok(()) };
        Err(format!("{member} was always running and reachable, but {observer} marked it as down"))
    }
}
