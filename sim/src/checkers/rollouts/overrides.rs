//! G5: a commit never wins over a write or rollout that was made with knowledge of its plan. A node also stops serving
//! a staged value when it has seen the key change.

use crate::checkers::{Checker, Property, View};
use crate::machine::{MachineEvent, MachineRecord};
use rumormill_core::rollout::{Plan, RolloutId};
use rumormill_core::state::hlc::AHEAD_MAX;
use rumormill_core::{Hlc, Instant, Store};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Default)]
pub(super) struct Overrides {
    plans: BTreeMap<RolloutId, Plan>,
    /// The rollout of each commit, by the ID of its write.
    commits: BTreeMap<u64, RolloutId>,
    /// For each rollout, the timestamps of the writes that were made with knowledge of it.
    informed_writes: BTreeMap<RolloutId, BTreeSet<Hlc>>,
    /// The extremes of the clocks' offsets from the simulated time.
    clock_offset_min: Option<Instant>,
    clock_offset_max: Instant,
}

impl Overrides {
    fn is_commit_visible(&self, id: RolloutId, store: &Store) -> bool {
        let (_, winner) = store.register_writes(&self.plans[&id].key);
        winner.and_then(|write_id| self.commits.get(&write_id)) == Some(&id)
    }

    fn observe_clocks(&mut self, view: &View<'_>) {
        for node in view.sim.iter() {
            let offset = node.clock - view.sim.now().since(Instant::ZERO);
            self.clock_offset_min = Some(self.clock_offset_min.unwrap_or(offset).min(offset));
            self.clock_offset_max = self.clock_offset_max.max(offset);
        }
    }

    /// Fails if a commit has won over an informed write, although the clocks are as close as the guarantee requires.
    fn check_losers(&self, id: RolloutId, losers: &[Hlc], node: u32, view: &View<'_>) -> Result<(), String> {
        let Some(informed) = self.informed_writes.get(&id) else { return Ok(()) };
        let skew = self.clock_offset_max.since(self.clock_offset_min.unwrap_or_default());
        if skew > AHEAD_MAX || !losers.iter().any(|stamp| informed.contains(stamp)) {
            return Ok(());
        }
        let name = view.sim.node(node).id;
        Err(format!("G5: on {name}, the commit of {id} won over a write that was made with knowledge of it"))
    }
}

impl Checker for Overrides {
    fn property(&self) -> Property {
        Property::Services
    }

    fn on_machine_record(&mut self, record: &MachineRecord, view: &View<'_>) -> Result<(), String> {
        match &record.event {
            MachineEvent::Planned { plan, known, .. } => {
                self.plans.insert(plan.id, Plan::clone(plan));
                if let Some(known) = known {
                    self.informed_writes.entry(*known).or_default().insert(plan.id.stamp);
                }
            }
            MachineEvent::ClientWrote { version: Some(version), known: Some(known), .. } => {
                self.informed_writes.entry(*known).or_default().insert(version.stamp);
            }
            MachineEvent::Committed { id, write_id, superseded } => {
                if let Some(write_id) = write_id {
                    self.commits.insert(*write_id, *id);
                }
                self.check_losers(*id, superseded, record.node, view)?
            }
            MachineEvent::Served { id, current } if *current != Some(self.plans[id].base) => {
                let name = view.sim.node(record.node).id;
                return Err(format!("G5: {name} still served rollout {id} after its key had changed"));
            }
            _ => {}
        }
        Ok(())
    }

    fn on_records_end(&mut self, view: &View<'_>) -> Result<(), String> {
        self.observe_clocks(view);
        for id in self.informed_writes.keys() {
            let plan = &self.plans[id];
            for node in view.sim.iter() {
                let Some(engine) = node.engine else { continue };
                if self.is_commit_visible(*id, engine.state()) {
                    let (writes, winner) = engine.state().register_writes(&plan.key);
                    let losers = writes.iter().filter(|write| Some(write.id) != winner);
                    let stamps: Vec<Hlc> = losers.map(|write| Hlc(write.stamp_us)).collect();
                    self.check_losers(*id, &stamps, node.index, view)?;
                }
            }
        }
        Ok(())
    }
}
