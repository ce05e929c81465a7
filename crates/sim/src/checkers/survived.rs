//! Checks that data survives graceful leaves and rolling restarts.
//!
//! A leaving node must hand off its writes to a node that stays, or report that it leaves unreplicated data
//! behind. When a restarted node reports that it is ready, it must have every write that all ready nodes had
//! at its restart, so that the next node can be stopped safely. `acknowledged` covers the survival of
//! replicated writes after a crash.

use super::bits::BitSet;
use super::ledger::{AcceptedWrite, WriteEffect};
use super::{CheckContext, Checker, Property};
use crate::scenario::Act;
use crate::sim::Sim;
use rumormill_core::engine::{ALONE_MIN, Readiness};
use rumormill_core::event::{Event, TraceEvent, TraceRecord};
use rumormill_core::store::Kind;
use rumormill_core::{Generation, Instant, NodeId};
use std::collections::BTreeMap;

#[derive(Default)]
pub(super) struct HandoffChecker {
    running_nodes: BTreeMap<NodeId, RunningNode>,
    /// The writes that all ready nodes had at the previous check.
    writes_on_all_ready_nodes: BitSet,
    /// For each node that is not ready yet, the writes that it must have when it becomes ready.
    writes_required_when_ready: BTreeMap<NodeId, BitSet>,
    /// The nodes that are leaving.
    leaving_nodes: BTreeMap<u32, LeavingNode>,
    /// The last time at which a node started to leave or crashed.
    last_leave_or_crash_at: Instant,
}

/// The state of a running node.
struct RunningNode {
    started_at: Instant,
    readiness: Readiness,
    has_met_peer: bool,
}

/// The state of a node at the start of its leave.
struct LeavingNode {
    leave_started_at: Instant,
    /// The writes that the node had when it started to leave, as indices into the ledger.
    writes_at_leave_start: BitSet,
    /// The members to which the leaving node could hand off its writes: those that it knew and that reported
    /// being ready.
    handoff_targets: Vec<NodeId>,
}

impl HandoffChecker {
    /// Returns the nodes that are ready and are not leaving.
    fn ready_nodes(&mut self, sim: &Sim) -> Vec<NodeId> {
        let is_ready = |(id, up): (&NodeId, &mut RunningNode)| {
            let engine = sim.node(sim.index_of(id)?).engine?;
            up.readiness.check(engine, sim.now().since(up.started_at)).ok().map(|()| id.clone())
        };
        self.running_nodes.iter_mut().filter_map(is_ready).collect()
    }
}

impl Checker for HandoffChecker {
    fn property(&self) -> Property {
        Property::Survived
    }

    fn on_act(&mut self, act: &Act, context: &CheckContext<'_>) {
        let Act::Leave { node } = act else { return };
        let sim = context.sim;
        self.last_leave_or_crash_at = sim.now();
        let mut handoff_targets = self.ready_nodes(sim);
        let knows =
            |id: &NodeId| sim.node(*node).engine.is_some_and(|engine| engine.members().member(id).is_some());
        handoff_targets.retain(knows);
        self.leaving_nodes.entry(*node).or_insert(LeavingNode {
            leave_started_at: sim.now(),
            writes_at_leave_start: context.ledger.writes_to_retain(*node).clone(),
            handoff_targets,
        });
    }

    fn on_trace_record(&mut self, record: &TraceRecord) -> Result<(), String> {
        let Some(node) = &record.node else { return Ok(()) };
        match &record.event {
            TraceEvent::Started { generation } | TraceEvent::Recovered { generation } => {
                let has_met_peer = matches!(record.event, TraceEvent::Recovered { .. });
                let up = RunningNode { started_at: record.at, readiness: Readiness::default(), has_met_peer };
                self.running_nodes.insert(node.clone(), up);
                // If two nodes start concurrently, one may mistake the other's incomplete store for the full
                // state. In that case, require no writes from either node.
                self.writes_required_when_ready.remove(node);
                self.writes_required_when_ready
                    .values_mut()
                    .for_each(|required| *required = BitSet::default());
                let is_back = *generation > Generation(1) && self.writes_required_when_ready.is_empty();
                let required =
                    if is_back { self.writes_on_all_ready_nodes.clone() } else { BitSet::default() };
                self.writes_required_when_ready.insert(node.clone(), required);
            }
            TraceEvent::Node(Event::Member { id, .. }) if id != node => {
                // A node that meets no peer within `ALONE_MIN` assumes that it is the first node of a
                // cluster, and becomes ready without syncing. Require no writes from it.
                if let Some(up) = self.running_nodes.get_mut(node)
                    && !std::mem::replace(&mut up.has_met_peer, true)
                    && record.at.since(up.started_at) >= ALONE_MIN
                {
                    self.writes_required_when_ready.insert(node.clone(), BitSet::default());
                }
            }
            TraceEvent::Crashed => {
                self.last_leave_or_crash_at = record.at;
                self.running_nodes.remove(node);
            }
            _ => {}
        }
        Ok(())
    }

    fn on_periodic_check(&mut self, context: &CheckContext<'_>) -> Result<(), String> {
        let ready = self.ready_nodes(context.sim);
        let node = |id: &NodeId| context.sim.index_of(id).map(|index| context.sim.node(index));
        let seen_writes = |id: &NodeId| node(id).map(|node| context.ledger.seen_writes(node.index));
        // A node that knows no other active member has no peer to sync with, so it may be ready without the
        // required writes.
        let is_alone = |id: &NodeId| {
            node(id).and_then(|node| node.engine).is_none_or(|engine| engine.members().active_count() <= 1)
        };
        for id in &ready {
            let required = self.writes_required_when_ready.remove(id);
            if !context.fault_history.has_only_stops_and_restarts() || is_alone(id) {
                continue;
            }
            // Require only writes that some ready node still has. The others were lost with a crashed node.
            let is_there = |at: &usize| {
                ready.iter().filter_map(seen_writes).any(|seen_writes| seen_writes.contains(*at))
            };
            if let (Some(required), Some(seen_writes)) = (required, seen_writes(id))
                && let Some(missing) = (0..context.ledger.writes().len())
                    .find(|at| required.contains(*at) && !seen_writes.contains(*at) && is_there(at))
            {
                let missing = context.ledger.describe_write(missing, context.sim);
                return Err(format!("{id} reports that it is ready, but is missing {missing}"));
            }
        }
        let all: Vec<&BitSet> = ready.iter().filter_map(seen_writes).collect();
        let writes = 0..if all.is_empty() { 0 } else { context.ledger.writes().len() };
        self.writes_on_all_ready_nodes =
            writes.filter(|at| all.iter().all(|seen_writes| seen_writes.contains(*at))).collect();
        Ok(())
    }

    fn on_node_left(&mut self, node: u32, context: &CheckContext<'_>) -> Result<(), String> {
        let id = context.sim.node(node).id;
        self.running_nodes.remove(id);
        // A node that stops because of a name conflict never started to leave, so it is not in `leaving_nodes`.
        let Some(leave) = self.leaving_nodes.remove(&node) else { return Ok(()) };
        let mut others = BitSet::default();
        for other in context.sim.iter().filter(|other| other.up && other.index != node) {
            others.insert_all(context.ledger.seen_writes(other.index));
        }
        let writes = context.ledger.writes();
        let writes_at_start = || (0..writes.len()).filter(|at| leave.writes_at_leave_start.contains(*at));
        let is_replaced = |at: usize| {
            let replaces = |by: &AcceptedWrite| {
                let is_all = by.effect == WriteEffect::Deleted || by.entry_key.kind() != Kind::Counter;
                is_all && by.entry_key == writes[at].entry_key && by.causal_context.contains(at)
            };
            writes_at_start().any(|by| replaces(&writes[by]))
        };
        let expiry_tolerance = context.fault_history.ttl_expiry_tolerance(context.sim.nodes());
        let matters = |at: &usize| match writes[*at].effect {
            // A lost tombstone is harmless if no other node has the deleted value.
            WriteEffect::Deleted => writes_at_start()
                .any(|gone| writes[*at].causal_context.contains(gone) && others.contains(gone)),
            WriteEffect::Wrote { ends: Some(ends), .. }
                if ends.since(context.sim.now()) <= expiry_tolerance =>
            {
                false
            }
            _ => !is_replaced(*at),
        };
        let Some(lost) = writes_at_start().filter(|at| !others.contains(*at)).find(matters) else {
            return Ok(());
        };
        let lost = context.ledger.describe_write(lost, context.sim);
        let unreplicated_keys = context.sim.unreplicated_keys_at_leave(node);
        // A node that reports no unreplicated keys must have handed off all its writes, with two exceptions.
        // Another node has since left or crashed, and may have been the handoff target. Or a fault may have
        // kept all peers from responding, in which case the node does not count its tombstones as
        // unreplicated.
        if unreplicated_keys == 0
            && self.last_leave_or_crash_at <= leave.leave_started_at
            && context.fault_history.loses_frames_only_by_cuts()
        {
            return Err(format!("{id} reported a complete handoff, but no other node has {lost}"));
        }
        let stays = |id: &&NodeId| {
            let is_same =
                self.running_nodes.get(*id).is_some_and(|up| up.started_at <= leave.leave_started_at);
            is_same && context.sim.index_of(id).is_some_and(|index| !self.leaving_nodes.contains_key(&index))
        };
        match leave.handoff_targets.iter().find(stays) {
            Some(target) if unreplicated_keys > 0 && context.fault_history.has_only_stops_and_restarts() => {
                Err(format!(
                    "{id} left without handing off {lost}, although {target} was ready and kept running"
                ))
            }
            _ => Ok(()),
        }
    }
}
