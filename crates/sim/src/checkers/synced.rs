//! Checks the first sync, in which a node that has just started copies the store of one peer, its source. A node that reports
//! `synced` must have seen every write that its source had seen when the transfer began.

use super::bits::BitSet;
use super::{CheckContext, Checker, Property};
use crate::sim::NodeView;
use rumormill_core::engine::SyncState;
use rumormill_core::event::{Event, TraceEvent, TraceRecord};
use rumormill_core::{MessageKind, NodeId};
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
}

/// Returns the first of `writes` that the node's store has not seen.
fn first_missing_write(writes: &BitSet, node: &NodeView<'_>, context: &CheckContext<'_>) -> Option<usize> {
    let store = node.engine?.state();
    let mut recorded = context.ledger.writes().iter().enumerate();
    recorded.position(|(at, write)| {
        writes.contains(at) && !store.has_seen(&write.dot.writer, write.dot.sequence, &write.entry_key)
    })
}

impl Checker for FirstSyncChecker {
    fn property(&self) -> Property {
        Property::FirstSync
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
        }
        Ok(())
    }
}
