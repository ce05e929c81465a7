//! G4: a node tries each rollout at most once, unless it loses its disk or is restored from a backup.

use crate::checkers::{Checker, Property, View};
use crate::machine::{MachineEvent, MachineRecord};
use rumormill_core::Generation;
use rumormill_core::rollout::RolloutId;
use std::collections::BTreeSet;

#[derive(Default)]
pub(super) struct SingleAttempt {
    attempts: BTreeSet<Attempt>,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Attempt {
    id: RolloutId,
    node: u32,
    data_since: Generation,
}

impl Checker for SingleAttempt {
    fn property(&self) -> Property {
        Property::Services
    }

    fn on_machine_record(&mut self, record: &MachineRecord, view: &View<'_>) -> Result<(), String> {
        let MachineEvent::Staged { id, data_since, .. } = record.event else { return Ok(()) };
        if self.attempts.insert(Attempt { id, node: record.node, data_since }) {
            return Ok(());
        }
        Err(format!("G4: {} kept its disk, but tried rollout {id} twice", view.sim.node(record.node).id))
    }
}
