//! Tracks the members that a node has met since it lost its data. It cannot rejoin any other member without a seed.

use rumormill_core::event::{Event, TraceEvent, TraceRecord};
use rumormill_core::{Generation, NodeId};
use std::collections::{BTreeMap, BTreeSet};

/// The members that each node has listed since its latest restart without data. Other nodes have no entry.
#[derive(Debug, Default)]
pub(super) struct MetMembers(BTreeMap<NodeId, BTreeSet<NodeId>>);

impl MetMembers {
    pub(super) fn on_trace_record(&mut self, record: &TraceRecord) {
        let Some(node) = &record.node else { return };
        match &record.event {
            TraceEvent::Started { generation } if *generation > Generation(1) => {
                self.0.insert(node.clone(), BTreeSet::new());
            }
            TraceEvent::Node(Event::Member { id, .. }) => {
                if let Some(members) = self.0.get_mut(node) {
                    members.insert(id.clone());
                }
            }
            _ => {}
        }
    }

    /// Returns `false` if `node` has lost its data, and has not listed `other` since.
    pub(super) fn could_remember(&self, node: &NodeId, other: &NodeId) -> bool {
        self.0.get(node).is_none_or(|members| members.contains(other))
    }
}
