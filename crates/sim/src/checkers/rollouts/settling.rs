//! G6: after the faults end, all machines settle on one value.
//!
//! The convergence checker compares the replicas. This one compares each service with its node's replica, and checks
//! that every plan has been closed with a true outcome.

use crate::checkers::{CheckContext, Checker, Property};
use crate::machine::Machine;
use crate::machine::{MachineEvent, MachineRecord};
use crate::scenario::Scenario;
use rumormill_core::{Duration, Store, Writer};
use rumormill_rollout::{RolloutId, Stage, Status, planned_keys};
use std::collections::{BTreeMap, BTreeSet};

/// An upper bound on the time until any node has its turn to close a plan.
const CLOSING_TIME: Duration = Duration::from_secs(40);

pub(super) struct RolloutSettlingChecker {
    consumer_command_duration_max: Duration,
    deadline_max: Duration,
    committed_rollouts: BTreeSet<RolloutId>,
    /// The rollout that each generation of a node staged last.
    last_staged: BTreeMap<Writer, RolloutId>,
}

impl RolloutSettlingChecker {
    pub(super) fn new(scenario: &Scenario) -> Self {
        Self {
            consumer_command_duration_max: scenario.consumer_command_duration_max(),
            deadline_max: Duration::ZERO,
            committed_rollouts: BTreeSet::new(),
            last_staged: BTreeMap::new(),
        }
    }

    fn check_plans_are_closed(&self, machine: &Machine, store: &Store) -> Result<(), String> {
        if machine.only_relays_rollouts {
            return Ok(());
        }
        let name = &store.writer().node;
        if !machine.agent.rollouts.is_idle() {
            return Err(format!("G6: {name} still acts on a rollout"));
        }
        for status in planned_keys(store, "").iter().filter_map(|key| Status::read(store, key)) {
            let id = status.plan.id;
            if status.value.is_some() {
                return Err(format!("G6: the plan of {id} on {name} has not been closed"));
            }
            if status.stage() == Stage::Committed && !self.committed_rollouts.contains(&id) {
                return Err(format!("G6: {name} shows {id} as committed, but no node has committed it"));
            }
            // Like any write, a commit can be lost with its writer. A node that still has the value must repeat it.
            let had_value = self.last_staged.get(store.writer()) == Some(&id) && status.failure.is_none();
            if had_value && status.stage() == Stage::Committed && status.current == Some(status.plan.base) {
                return Err(format!("G6: {name} shows {id} as committed, but the key has its old value"));
            }
        }
        Ok(())
    }
}

/// Checks the running consumers of a machine. There is no store if its node is not ready.
fn check_consumers_use_stable_value(machine: &Machine, store: Option<&Store>) -> Result<(), String> {
    for consumer in machine.consumers.iter().filter(|consumer| consumer.is_running()) {
        if consumer.loaded_rollout().is_some() {
            return Err("still uses a staged value".into());
        }
        if let Some(store) = store
            && let Some(stable) = store.register(&consumer.key)
            && consumer.loaded_value() != Some(stable)
            && !consumer.has_rejected(stable)
        {
            return Err(format!("does not use the stable value {stable:?}"));
        }
    }
    Ok(())
}

impl Checker for RolloutSettlingChecker {
    fn property(&self) -> Property {
        Property::RolloutSettling
    }

    fn on_machine_record(
        &mut self,
        record: &MachineRecord,
        context: &CheckContext<'_>,
    ) -> Result<(), String> {
        match &record.event {
            MachineEvent::Planned { plan, .. } => self.deadline_max = self.deadline_max.max(plan.deadline),
            MachineEvent::Staged { id, generation, .. } => {
                let node = context.sim.node(record.node).id.clone();
                self.last_staged.insert(Writer { node, generation: *generation }, *id);
            }
            MachineEvent::Committed { id, .. } => {
                self.committed_rollouts.insert(*id);
            }
            _ => {}
        }
        Ok(())
    }

    fn on_periodic_check(&mut self, context: &CheckContext<'_>) -> Result<(), String> {
        // A clock can run at half speed, and a consumer may have to finish one command before it runs the next.
        let settling_time = (self.deadline_max + CLOSING_TIME + self.consumer_command_duration_max) * 2;
        if !context.has_deadline_passed(|bounds| bounds.equal + settling_time) {
            return Ok(());
        }
        for node in context.sim.iter() {
            let Some(machine) = context.sim.rollout_machine(node.index) else { continue };
            let store = context.sim.store_if_ready(node.index);
            check_consumers_use_stable_value(machine, store)
                .map_err(|problem| format!("G6: {} {problem}", node.id))?;
            if let Some(store) = store {
                self.check_plans_are_closed(machine, store)?;
            }
        }
        Ok(())
    }
}
