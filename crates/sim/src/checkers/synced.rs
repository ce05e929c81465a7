//! Checks the first sync, in which a node that has just started copies the store of one peer, its source.
//!
//! - A node that reports `synced` has seen every write that its source had seen when the transfer began.
//! - A rolling restart loses no write that all nodes had. A restart counts as rolling if the node leaves
//!   gracefully while every other node is up and has synced with a peer, as the manual prescribes.
//!
//! [`Property`] is released and cannot gain a variant, so violations are reported as [`Property::Survived`].

use super::bits::BitSet;
use super::{CheckContext, Checker, Property};
use crate::scenario::Act;
use crate::sim::NodeView;
use rumormill_core::engine::SyncState;
use rumormill_core::event::{Event, TraceEvent, TraceRecord};
use rumormill_core::{Generation, MessageKind, NodeId};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Default)]
pub(super) struct FirstSyncChecker {
    /// The writes that each node had seen before the current batch of trace records.
    seen_writes_by_node: BTreeMap<NodeId, BitSet>,
    /// For each pair of receiver and sender, the writes that the sender had seen when it sent its first delta
    /// to that receiver.
    sender_writes_at_first_delta: BTreeMap<(NodeId, NodeId), BitSet>,
    /// For each node, the peer from which it was last observed to be copying its initial data.
    sync_source_by_node: BTreeMap<NodeId, NodeId>,
    /// The nodes whose first sync has completed and has been verified since they last started.
    verified_nodes: BTreeSet<NodeId>,
    /// The writes that all nodes had seen when a rolling restart stopped one of them.
    fully_replicated_writes: BitSet,
    /// The node that is being restarted, and its generation before the restart.
    restart_in_progress: Option<Restart>,
    /// Whether any node has crashed, or has left while another node was not synced. The rolling restart
    /// guarantee then no longer applies.
    has_crash_or_premature_leave: bool,
}

/// Returns `true` if the node has completed its first sync, so that a rolling restart may stop the next node.
fn has_synced(node: &NodeView<'_>) -> bool {
    node.engine.is_some_and(|engine| {
        let status = engine.sync_status();
        // A restarted node that found no peer also reports `synced`, because it may be the first of its
        // cluster. It has copied no data, so require a restarted node to have a sync source.
        let has_source = status.source.is_some() || engine.config().generation == Generation(1);
        status.state == SyncState::Synced && has_source
    })
}

/// Returns the first of `writes` that the node's store has not seen.
fn first_missing_write(writes: &BitSet, node: &NodeView<'_>, context: &CheckContext<'_>) -> Option<usize> {
    let store = node.engine?.state();
    let mut recorded = context.ledger.writes().iter().enumerate();
    recorded.position(|(at, write)| {
        writes.contains(at) && !store.has_seen(&write.dot.writer, write.dot.sequence, &write.entry_key)
    })
}

struct Restart {
    node: u32,
    old_generation: Generation,
}

impl Checker for FirstSyncChecker {
    fn property(&self) -> Property {
        Property::Survived
    }

    fn on_act(&mut self, act: &Act, context: &CheckContext<'_>) {
        let Act::Leave { node } = act else { return };
        if !context.sim.node(*node).up {
            return;
        }
        let mut others = context.sim.iter().filter(|other| other.index != *node);
        let is_previous_done = self.restart_in_progress.is_none();
        if context.sim.nodes() > 1 && is_previous_done && others.all(|other| has_synced(&other)) {
            let is_everywhere = |at: &usize| {
                (0..context.sim.nodes()).all(|node| context.ledger.seen_writes(node).contains(*at))
            };
            self.fully_replicated_writes
                .insert_all(&(0..context.ledger.writes().len()).filter(is_everywhere).collect());
            self.restart_in_progress = context
                .sim
                .node(*node)
                .engine
                .map(|engine| Restart { node: *node, old_generation: engine.config().generation });
        } else {
            self.has_crash_or_premature_leave = true;
        }
    }

    fn on_trace_record(&mut self, record: &TraceRecord) -> Result<(), String> {
        let Some(node) = &record.node else { return Ok(()) };
        match &record.event {
            TraceEvent::Node(Event::Sent { to: Some(to), kind: MessageKind::Delta, .. })
                if !self.verified_nodes.contains(to) =>
            {
                let seen = || self.seen_writes_by_node.get(node).cloned().unwrap_or_default();
                self.sender_writes_at_first_delta.entry((to.clone(), node.clone())).or_insert_with(seen);
            }
            TraceEvent::Started { .. } | TraceEvent::Recovered { .. } => {
                self.seen_writes_by_node.remove(node);
                self.sync_source_by_node.remove(node);
                self.verified_nodes.remove(node);
                self.sender_writes_at_first_delta.retain(|(to, _), _| to != node);
                // Deltas that this node sent before its restart may never have arrived. Stop expecting their
                // writes at the receivers, unless a receiver chose this node as its sync source.
                for ((to, from), writes) in &mut self.sender_writes_at_first_delta {
                    if from == node && self.sync_source_by_node.get(to) != Some(node) {
                        *writes = BitSet::default();
                    }
                }
            }
            TraceEvent::Crashed => self.has_crash_or_premature_leave = true,
            _ => {}
        }
        Ok(())
    }

    fn after_trace_batch(&mut self, context: &CheckContext<'_>) -> Result<(), String> {
        for node in context.sim.iter() {
            let Some(engine) = node.engine else { continue };
            let status = engine.sync_status();
            let seen_writes = context.ledger.seen_writes(node.index);
            if self.seen_writes_by_node.get(node.id) != Some(seen_writes) {
                self.seen_writes_by_node.insert(node.id.clone(), seen_writes.clone());
            }
            let Some(source) = status.source.as_ref() else { continue };
            if self.verified_nodes.contains(node.id) {
                continue;
            }
            self.sync_source_by_node.insert(node.id.clone(), source.clone());
            if status.state != SyncState::Synced {
                continue;
            }
            self.verified_nodes.insert(node.id.clone());
            let offered_writes = self.sender_writes_at_first_delta.get(&(node.id.clone(), source.clone()));
            if let Some(missing) =
                offered_writes.and_then(|writes| first_missing_write(writes, &node, context))
            {
                let missing = context.ledger.describe_write(missing, context.sim);
                return Err(format!(
                    "{} reports synced without {missing}, which its source {source} had",
                    node.id
                ));
            }
            self.restart_in_progress.take_if(|restart| {
                restart.node == node.index && restart.old_generation < engine.config().generation
            });
        }
        Ok(())
    }

    fn on_periodic_check(&mut self, context: &CheckContext<'_>) -> Result<(), String> {
        if self.has_crash_or_premature_leave {
            return Ok(());
        }
        let mut remaining = BitSet::default();
        context
            .sim
            .iter()
            .filter(|node| node.up)
            .for_each(|node| remaining.insert_all(context.ledger.seen_writes(node.index)));
        match self.fully_replicated_writes.first_not_in(&remaining) {
            Some(lost) => {
                Err(format!("a rolling restart lost {}", context.ledger.describe_write(lost, context.sim)))
            }
            None => Ok(()),
        }
    }
}
