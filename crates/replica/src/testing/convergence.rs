//! Decides whether the nodes of a test cluster agree.

use crate::driver::{DriverHandle, Logic};
use rumormill_api::InstanceView;
use rumormill_core::hash::StateHash;
use rumormill_core::{NodeId, State, Status, Tags};
use std::any::Any;
use std::collections::{BTreeMap, BTreeSet};

/// The part of a state that a test compares in addition to its hash.
pub(super) trait Contents: Any + Send {
    fn equals(&self, other: &dyn Contents) -> bool;
}

impl<T: PartialEq + Send + 'static> Contents for T {
    fn equals(&self, other: &dyn Contents) -> bool {
        (other as &dyn Any).downcast_ref() == Some(self)
    }
}

/// The state of one node that the convergence check compares.
pub(super) struct View {
    id: NodeId,
    is_ready: bool,
    store_hash: StateHash,
    is_store: bool,
    pub(super) contents: Option<Box<dyn Contents>>,
    /// The members that are not down and have not left.
    active_members: BTreeMap<NodeId, (Status, Tags)>,
    /// The instances on those members.
    instances: Vec<InstanceView>,
}

/// Returns the view of `node`, or `None` if it has left or stopped.
pub(super) async fn read_view<L: Logic>(node: &DriverHandle<L>) -> Option<View> {
    let read = node.call(|driver| {
        let engine = driver.engine();
        if engine.is_stopped() {
            return None;
        }
        let members = engine.members().iter().filter(|member| !member.status.is_inactive());
        let instances = engine.instances().filter(|(member, _)| !member.status.is_inactive());
        Some(View {
            id: engine.id().clone(),
            is_ready: engine.sync_status().is_ready,
            is_store: engine.config().state_kind.is_none(),
            contents: None,
            store_hash: engine.state().version().hash,
            active_members: members
                .map(|member| {
                    (member.id.clone(), (member.status, member.tags().cloned().unwrap_or_default()))
                })
                .collect(),
            instances: instances.map(|(member, instance)| InstanceView::new(member, &instance)).collect(),
        })
    });
    read.await?
}

/// Describes a difference between two nodes that can reach each other, directly or through other nodes.
pub(super) fn find_difference(
    mut views: BTreeMap<usize, View>,
    cut_pairs: &BTreeSet<(usize, usize)>,
) -> Option<String> {
    while let Some((first, view)) = views.pop_first() {
        let mut group = vec![view];
        let mut unexplored = vec![first];
        while let Some(node) = unexplored.pop() {
            for (peer, view) in views.extract_if(.., |peer, _| !cut_pairs.contains(&(node, *peer))) {
                unexplored.push(peer);
                group.push(view);
            }
        }
        if let Some(difference) = find_difference_in_group(&group) {
            return Some(difference);
        }
    }
    None
}

fn find_difference_in_group(group: &[View]) -> Option<String> {
    let first = group.first()?;
    let expected_members: BTreeMap<&NodeId, Status> =
        group.iter().map(|view| (&view.id, Status::Alive)).collect();
    for view in group {
        let id = &view.id;
        let members: BTreeMap<&NodeId, Status> =
            view.active_members.iter().map(|(id, (status, _))| (id, *status)).collect();
        if !view.is_ready {
            return Some(format!("{id} is not ready"));
        }
        if members != expected_members {
            return Some(format!("{id} lists the members {members:?} instead of {expected_members:?}"));
        }
        if view.store_hash != first.store_hash {
            let first = &first.id;
            return Some(if view.is_store {
                format!("the keys of {id} differ from those of {first}")
            } else {
                format!("the state of {id} differs from that of {first}")
            });
        }
        if let (Some(contents), Some(expected)) = (&view.contents, &first.contents)
            && !(**contents).equals(&**expected)
        {
            return Some(format!(
                "the contents of {id} differ from those of {}, although their hashes are equal; check `merge` and `version`",
                first.id
            ));
        }
        if view.active_members != first.active_members || view.instances != first.instances {
            return Some(format!("the tags or services of {id} differ from those of {}", first.id));
        }
    }
    None
}
