//! Checks that data survives graceful leaves and rolling restarts.
//!
//! A leaving node must hand off its writes to a node that stays, or report that it leaves unreplicated data
//! behind. When a restarted node reports that it is ready, it must have every write that all ready nodes had
//! at its restart, so that the next node can be stopped safely. `acknowledged` covers the survival of
//! replicated writes after a crash.

use super::bits::BitSet;
use super::ledger::{AcceptedWrite, Effect};
use super::{Checker, Property, View};
use crate::scenario::Act;
use crate::sim::Sim;
use rumormill_core::engine::{ALONE_MIN, Readiness};
use rumormill_core::event::{Event, TraceEvent, TraceRecord};
use rumormill_core::store::Kind;
use rumormill_core::{Generation, Instant, NodeId};
use std::collections::BTreeMap;

#[derive(Default)]
pub(super) struct Survived {
    up: BTreeMap<NodeId, RunningNode>,
    /// The writes that all ready nodes had at the previous check.
    replicated_writes: BitSet,
    /// For each node that is not ready yet, the writes that it must have when it becomes ready.
    required: BTreeMap<NodeId, BitSet>,
    /// The nodes that are leaving.
    leaving: BTreeMap<u32, LeavingNode>,
    /// The last time at which a node started to leave or crashed.
    last_gone_at: Instant,
}

/// The state of a running node.
struct RunningNode {
    since: Instant,
    readiness: Readiness,
    has_met_peer: bool,
}

/// The state of a node at the start of its leave.
struct LeavingNode {
    at: Instant,
    /// The writes that the node had when it started to leave, as indices into the ledger.
    writes_at_start: BitSet,
    /// The members to which the leaving node could hand off its writes: those that it knew and that reported
    /// being ready.
    handoff_targets: Vec<NodeId>,
}

impl Survived {
    /// Returns the nodes that are ready and are not leaving.
    fn ready(&mut self, sim: &Sim) -> Vec<NodeId> {
        let is_ready = |(id, up): (&NodeId, &mut RunningNode)| {
            let engine = sim.node(sim.index_of(id)?).engine?;
            up.readiness.check(engine, sim.now().since(up.since)).ok().map(|()| id.clone())
        };
        self.up.iter_mut().filter_map(is_ready).collect()
    }
}

impl Checker for Survived {
    fn property(&self) -> Property {
        Property::Survived
    }

    fn on_act(&mut self, act: &Act, view: &View<'_>) {
        let Act::Leave { node } = act else { return };
        let sim = view.sim;
        self.last_gone_at = sim.now();
        let mut handoff_targets = self.ready(sim);
        let knows =
            |id: &NodeId| sim.node(*node).engine.is_some_and(|engine| engine.members().member(id).is_some());
        handoff_targets.retain(knows);
        self.leaving.entry(*node).or_insert(LeavingNode {
            at: sim.now(),
            writes_at_start: view.ledger.required_writes(*node).clone(),
            handoff_targets,
        });
    }

    fn on_record(&mut self, record: &TraceRecord) -> Result<(), String> {
        let Some(node) = &record.node else { return Ok(()) };
        match &record.event {
            TraceEvent::Started { generation } | TraceEvent::Recovered { generation } => {
                let has_met_peer = matches!(record.event, TraceEvent::Recovered { .. });
                let up = RunningNode { since: record.at, readiness: Readiness::default(), has_met_peer };
                self.up.insert(node.clone(), up);
                // If two nodes start concurrently, one may mistake the other's incomplete store for the full
                // state. In that case, require no writes from either node.
                self.required.remove(node);
                self.required.values_mut().for_each(|required| *required = BitSet::default());
                let is_back = *generation > Generation(1) && self.required.is_empty();
                let required = if is_back { self.replicated_writes.clone() } else { BitSet::default() };
                self.required.insert(node.clone(), required);
            }
            TraceEvent::Node(Event::Member { id, .. }) if id != node => {
                // A node that meets no peer within `ALONE_MIN` assumes that it is the first node of a
                // cluster, and becomes ready without syncing. Require no writes from it.
                if let Some(up) = self.up.get_mut(node)
                    && !std::mem::replace(&mut up.has_met_peer, true)
                    && record.at.since(up.since) >= ALONE_MIN
                {
                    self.required.insert(node.clone(), BitSet::default());
                }
            }
            TraceEvent::Crashed => {
                self.last_gone_at = record.at;
                self.up.remove(node);
            }
            _ => {}
        }
        Ok(())
    }

    fn on_check(&mut self, view: &View<'_>) -> Result<(), String> {
        let ready = self.ready(view.sim);
        let node = |id: &NodeId| view.sim.index_of(id).map(|index| view.sim.node(index));
        let seen_writes = |id: &NodeId| node(id).map(|node| view.ledger.seen_writes(node.index));
        // A node that knows no other active member has no peer to sync with, so it may be ready without the
        // required writes.
        let is_alone = |id: &NodeId| {
            node(id).and_then(|node| node.engine).is_none_or(|engine| engine.members().active_count() <= 1)
        };
        for id in &ready {
            let required = self.required.remove(id);
            if !view.fault_history.is_faultless() || is_alone(id) {
                continue;
            }
            // Require only writes that some ready node still has. The others were lost with a crashed node.
            let is_there = |at: &usize| {
                ready.iter().filter_map(seen_writes).any(|seen_writes| seen_writes.contains(*at))
            };
            if let (Some(required), Some(seen_writes)) = (required, seen_writes(id))
                && let Some(lacks) = (0..view.ledger.writes().len())
                    .find(|at| required.contains(*at) && !seen_writes.contains(*at) && is_there(at))
            {
                let lacks = view.ledger.describe(lacks, view.sim);
                return Err(format!("{id} reports that it is ready, but is missing {lacks}"));
            }
        }
        let all: Vec<&BitSet> = ready.iter().filter_map(seen_writes).collect();
        let writes = 0..if all.is_empty() { 0 } else { view.ledger.writes().len() };
        self.replicated_writes =
            writes.filter(|at| all.iter().all(|seen_writes| seen_writes.contains(*at))).collect();
        Ok(())
    }

    fn on_stopped(&mut self, node: u32, view: &View<'_>) -> Result<(), String> {
        let id = view.sim.node(node).id;
        self.up.remove(id);
        // A node that stops because of a name conflict never started to leave, so it is not in `leaving`.
        let Some(told) = self.leaving.remove(&node) else { return Ok(()) };
        let mut others = BitSet::default();
        for other in view.sim.iter().filter(|other| other.up && other.index != node) {
            others.extend(view.ledger.seen_writes(other.index));
        }
        let writes = view.ledger.writes();
        let writes_at_start = || (0..writes.len()).filter(|at| told.writes_at_start.contains(*at));
        let is_replaced = |at: usize| {
            let replaces = |by: &AcceptedWrite| {
                let is_all = by.effect == Effect::Deleted || by.place.kind() != Kind::Counter;
                is_all && by.place == writes[at].place && by.seen.contains(at)
            };
            writes_at_start().any(|by| replaces(&writes[by]))
        };
        let expiry_tolerance = view.fault_history.expiry_error_max(view.sim.nodes());
        let matters = |at: &usize| match writes[*at].effect {
            // A lost tombstone is harmless if no other node has the deleted value.
            Effect::Deleted => {
                writes_at_start().any(|gone| writes[*at].seen.contains(gone) && others.contains(gone))
            }
            Effect::Wrote { ends: Some(ends), .. } if ends.since(view.sim.now()) <= expiry_tolerance => false,
            _ => !is_replaced(*at),
        };
        let Some(lost) = writes_at_start().filter(|at| !others.contains(*at)).find(matters) else {
            return Ok(());
        };
        let lost = view.ledger.describe(lost, view.sim);
        let left_behind = view.sim.left_behind(node);
        // A node that reports no unreplicated keys must have handed off all its writes, with two exceptions.
        // Another node has since left or crashed, and may have been the handoff target. Or a fault may have
        // kept all peers from responding, in which case the node does not count its tombstones as
        // unreplicated.
        if left_behind == 0 && self.last_gone_at <= told.at && view.fault_history.loses_only_by_cuts() {
            return Err(format!("{id} reported a complete handoff, but no other node has {lost}"));
        }
        let stays = |id: &&NodeId| {
            let is_same = self.up.get(*id).is_some_and(|up| up.since <= told.at);
            is_same && view.sim.index_of(id).is_some_and(|index| !self.leaving.contains_key(&index))
        };
        match told.handoff_targets.iter().find(stays) {
            Some(taker) if left_behind > 0 && view.fault_history.is_faultless() => Err(format!(
                "{id} left without handing off {lost}, although {taker} was ready and kept running"
            )),
            _ => Ok(()),
        }
    }
}
