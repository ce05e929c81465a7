//! G5: a commit never wins over a write or rollout that was made with knowledge of its plan. A node also stops serving
//! a staged value when it has seen the key change.

use crate::checkers::{CheckContext, Checker, Property};
use crate::machine::{MachineEvent, MachineRecord};
use rumormill_core::state::hlc::AHEAD_MAX;
use rumormill_core::{Hlc, Instant, Store};
use rumormill_rollout::{Plan, RolloutId};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Default)]
pub(super) struct RolloutOverrideChecker {
    plans: BTreeMap<RolloutId, Plan>,
    /// The rollout of each commit, by the ID of its write.
    rollout_by_commit_write_id: BTreeMap<u64, RolloutId>,
    /// For each rollout, the timestamps of the writes that were made with knowledge of it.
    overriding_write_stamps: BTreeMap<RolloutId, BTreeSet<Hlc>>,
    /// The extremes of the clocks' offsets from the simulated time.
    clock_offset_min: Option<Instant>,
    clock_offset_max: Instant,
}

impl RolloutOverrideChecker {
    fn is_commit_visible(&self, id: RolloutId, store: &Store) -> bool {
        let (_, winner) = store.register_writes(&self.plans[&id].key);
        winner.and_then(|write_id| self.rollout_by_commit_write_id.get(&write_id)) == Some(&id)
    }

    fn update_clock_offset_range(&mut self, context: &CheckContext<'_>) {
        for node in context.sim.iter() {
            let offset = node.clock - context.sim.now().since(Instant::ZERO);
            self.clock_offset_min = Some(self.clock_offset_min.unwrap_or(offset).min(offset));
            self.clock_offset_max = self.clock_offset_max.max(offset);
        }
    }

    /// Fails if a commit has won over an informed write, although the clocks are as close as the guarantee requires.
    fn check_no_override_lost_to_commit(
        &self,
        id: RolloutId,
        losers: &[Hlc],
        node: u32,
        context: &CheckContext<'_>,
    ) -> Result<(), String> {
        let Some(informed) = self.overriding_write_stamps.get(&id) else { return Ok(()) };
        let skew = self.clock_offset_max.since(self.clock_offset_min.unwrap_or_default());
        if skew > AHEAD_MAX || !losers.iter().any(|stamp| informed.contains(stamp)) {
            return Ok(());
        }
        let name = context.sim.node(node).id;
        Err(format!("G5: on {name}, the commit of {id} won over a write that was made with knowledge of it"))
    }
}

impl Checker for RolloutOverrideChecker {
    fn property(&self) -> Property {
        Property::RolloutOverrides
    }

    fn on_machine_record(
        &mut self,
        record: &MachineRecord,
        context: &CheckContext<'_>,
    ) -> Result<(), String> {
        match &record.event {
            MachineEvent::Planned { plan, known, .. } => {
                self.plans.insert(plan.id, Plan::clone(plan));
                if let Some(known) = known {
                    self.overriding_write_stamps.entry(*known).or_default().insert(plan.id.stamp);
                }
            }
            MachineEvent::ClientWrote { version: Some(version), known: Some(known), .. } => {
                self.overriding_write_stamps.entry(*known).or_default().insert(version.stamp);
            }
            MachineEvent::Committed { id, write_id, superseded, .. } => {
                if let Some(write_id) = write_id {
                    self.rollout_by_commit_write_id.insert(*write_id, *id);
                }
                self.check_no_override_lost_to_commit(*id, superseded, record.node, context)?
            }
            MachineEvent::Served { id, current } if *current != Some(self.plans[id].base) => {
                let name = context.sim.node(record.node).id;
                return Err(format!("G5: {name} still served rollout {id} after its key had changed"));
            }
            _ => {}
        }
        Ok(())
    }

    fn after_trace_batch(&mut self, context: &CheckContext<'_>) -> Result<(), String> {
        self.update_clock_offset_range(context);
        for id in self.overriding_write_stamps.keys() {
            let plan = &self.plans[id];
            for node in context.sim.iter() {
                let Some(engine) = node.engine else { continue };
                if self.is_commit_visible(*id, engine.state()) {
                    let (writes, winner) = engine.state().register_writes(&plan.key);
                    let losers = writes.iter().filter(|write| Some(write.id) != winner);
                    let stamps: Vec<Hlc> = losers.map(|write| Hlc(write.stamp_us)).collect();
                    self.check_no_override_lost_to_commit(*id, &stamps, node.index, context)?;
                }
            }
        }
        Ok(())
    }
}
