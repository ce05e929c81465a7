//! Checks that members that are down or have left are removed within a bounded time, and become active again
//! only with a higher incarnation.

use super::{CheckContext, Checker, Property};
use rumormill_core::{Duration, Generation, Incarnation, Instant, Member, NodeId, Status};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Default)]
pub(super) struct MemberRemovalChecker {
    /// For each node, the members that it has marked as down or left, including those that it has since
    /// removed.
    inactive_members_by_observer: Vec<InactiveMembers>,
    /// The time at which each stopped node was first observed to be stopped.
    node_stopped_at: BTreeMap<u32, Instant>,
}

#[derive(Default)]
struct InactiveMembers {
    observer_generation: Generation,
    last_inactive_incarnations: BTreeMap<NodeId, Incarnation>,
    /// The members that this node listed as down at the previous check. If the node was partitioned, it may
    /// have been wrong, so these members may become active again without a higher incarnation.
    down_at_previous_check: BTreeSet<NodeId>,
}

/// Extra time that a node is given to remove a stopped member from its list. It is needed because the age of
/// a member record is transmitted in whole seconds, and checks run only once per second.
const REMOVAL_TOLERANCE: Duration = Duration::from_secs(3);

/// Time allowed for a graceful leave to complete. It is added to the deadline for removing a stopped member.
const LEAVE_DURATION_MAX: Duration = Duration::from_secs(10);

impl Checker for MemberRemovalChecker {
    fn property(&self) -> Property {
        Property::Forgotten
    }

    fn on_periodic_check(&mut self, context: &CheckContext<'_>) -> Result<(), String> {
        self.record_stopped_nodes(context);
        self.inactive_members_by_observer.resize_with(context.sim.nodes() as usize, InactiveMembers::default);
        for (node, inactive) in context.sim.iter().zip(&mut self.inactive_members_by_observer) {
            let Some(engine) = node.engine else { continue };
            if inactive.observer_generation != node.generation {
                *inactive =
                    InactiveMembers { observer_generation: node.generation, ..InactiveMembers::default() };
            }
            for member in engine.members().iter() {
                if !context.fault_history.has_only_stops_and_restarts()
                    && inactive.down_at_previous_check.contains(&member.id)
                    && member.status.is_active()
                {
                    inactive.last_inactive_incarnations.remove(&member.id);
                }
                inactive.check_no_stale_revival(member).map_err(|what| format!("{} {what}", node.id))?;
            }
            let down = engine.members().iter().filter(|member| member.status == Status::Down);
            inactive.down_at_previous_check = down.map(|member| member.id.clone()).collect();
        }
        self.check_removal_deadlines(context)
    }
}

impl MemberRemovalChecker {
    fn record_stopped_nodes(&mut self, context: &CheckContext<'_>) {
        for node in context.sim.iter() {
            if node.up {
                self.node_stopped_at.remove(&node.index);
            } else {
                self.node_stopped_at.entry(node.index).or_insert(context.sim.now());
            }
        }
    }

    fn check_removal_deadlines(&self, context: &CheckContext<'_>) -> Result<(), String> {
        let Some((since, bounds)) = context.fault_history.convergence_deadlines(context.sim) else {
            return Ok(());
        };
        let now = context.sim.now();
        for (&dead, &down_since) in &self.node_stopped_at {
            let due = since.max(down_since)
                + bounds.members
                + LEAVE_DURATION_MAX
                + context.fault_history.inactive_member_retention()
                + REMOVAL_TOLERANCE;
            let id = context.sim.node(dead).id;
            let holder = context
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

impl InactiveMembers {
    fn check_no_stale_revival(&mut self, member: &Member) -> Result<(), String> {
        let Member { id, incarnation, status, .. } = member;
        if status.is_inactive() {
            let known = self.last_inactive_incarnations.entry(id.clone()).or_insert(*incarnation);
            *known = (*known).max(*incarnation);
        }
        match self.last_inactive_incarnations.get(id) {
            Some(last_inactive) if status.is_active() && incarnation <= last_inactive => Err(format!(
                "marked {id} as down or left in incarnation {}, but now lists it as {status} in incarnation {}",
                last_inactive.0, incarnation.0
            )),
            _ => Ok(()),
        }
    }
}
