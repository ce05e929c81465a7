//! Checks that members that are down or have left are removed within a bounded time, and become active again
//! only with a higher incarnation.

use super::{Checker, Property, View};
use rumormill_core::{Duration, Generation, Incarnation, Instant, Member, NodeId, Status};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Default)]
pub(super) struct Forgotten {
    /// For each node, the members that it has marked as down or left, including those that it has since
    /// removed.
    nodes: Vec<DownMembers>,
    /// The time at which each stopped node was first observed to be stopped.
    down_since: BTreeMap<u32, Instant>,
}

#[derive(Default)]
struct DownMembers {
    generation: Generation,
    removed_members: BTreeMap<NodeId, Incarnation>,
    /// The members that this node listed as down at the previous check. If the node was partitioned, it may
    /// have been wrong, so these members may become active again without a higher incarnation.
    down: BTreeSet<NodeId>,
}

/// Extra time that a node is given to remove a stopped member from its list. It is needed because the age of
/// a member record is transmitted in whole seconds, and checks run only once per second.
const REMOVAL_TOLERANCE: Duration = Duration::from_secs(3);

/// Time allowed for a graceful leave to complete. It is added to the deadline for removing a stopped member.
const LEAVE_DURATION_MAX: Duration = Duration::from_secs(10);

impl Checker for Forgotten {
    fn property(&self) -> Property {
        Property::Forgotten
    }

    fn on_check(&mut self, view: &View<'_>) -> Result<(), String> {
        self.note_down(view);
        self.nodes.resize_with(view.sim.nodes() as usize, DownMembers::default);
        for (node, graveyard) in view.sim.iter().zip(&mut self.nodes) {
            let Some(engine) = node.engine else { continue };
            if graveyard.generation != node.generation {
                *graveyard = DownMembers { generation: node.generation, ..DownMembers::default() };
            }
            for member in engine.members().iter() {
                if !view.fault_history.is_faultless()
                    && graveyard.down.contains(&member.id)
                    && member.status.is_active()
                {
                    graveyard.removed_members.remove(&member.id);
                }
                graveyard.check_removed_members(member).map_err(|what| format!("{} {what}", node.id))?;
            }
            let down = engine.members().iter().filter(|member| member.status == Status::Down);
            graveyard.down = down.map(|member| member.id.clone()).collect();
        }
        self.check_removal_deadlines(view)
    }
}

impl Forgotten {
    fn note_down(&mut self, view: &View<'_>) {
        for node in view.sim.iter() {
            if node.up {
                self.down_since.remove(&node.index);
            } else {
                self.down_since.entry(node.index).or_insert(view.sim.now());
            }
        }
    }

    fn check_removal_deadlines(&self, view: &View<'_>) -> Result<(), String> {
        let Some((since, bounds)) = view.fault_history.deadlines(view.sim) else { return Ok(()) };
        let now = view.sim.now();
        for (&dead, &down_since) in &self.down_since {
            let due = since.max(down_since)
                + bounds.members
                + LEAVE_DURATION_MAX
                + view.fault_history.member_retention()
                + REMOVAL_TOLERANCE;
            let id = view.sim.node(dead).id;
            let holder = view
                .sim
                .iter()
                .find(|node| node.engine.is_some_and(|engine| engine.members().member(id).is_some()));
            if let Some(holder) = holder
                && now >= due
            {
                let gone_for = now.since(down_since);
                return Err(format!("{id} stopped {gone_for} ago, but {} still lists it", holder.id));
            }
        }
        Ok(())
    }
}

impl DownMembers {
    fn check_removed_members(&mut self, member: &Member) -> Result<(), String> {
        let Member { id, incarnation, status, .. } = member;
        if status.is_gone() {
            let known = self.removed_members.entry(id.clone()).or_insert(*incarnation);
            *known = (*known).max(*incarnation);
        }
        match self.removed_members.get(id) {
            Some(removed_members) if status.is_active() && incarnation <= removed_members => Err(format!(
                "marked {id} as down or left in incarnation {}, but now lists it as {status} in incarnation {}",
                removed_members.0, incarnation.0
            )),
            _ => Ok(()),
        }
    }
}
