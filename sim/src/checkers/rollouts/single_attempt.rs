//! G4: a node tries each rollout at most once, unless it loses its disk or is restored from a backup.

use crate::checkers::{CheckContext, Checker, Property};
use crate::machine::{MachineEvent, MachineRecord};
use rumormill_core::Generation;
use rumormill_core::rollout::RolloutId;
use std::collections::BTreeSet;

#[derive(Default)]
pub(super) struct SingleAttemptChecker {
    attempts: BTreeSet<RolloutAttempt>,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct RolloutAttempt {
    id: RolloutId,
    node: u32,
    data_kept_since: Generation,
}

impl Checker for SingleAttemptChecker {
    fn property(&self) -> Property {
        Property::Services
    }

    fn on_machine_record(
        &mut self,
        record: &MachineRecord,
        context: &CheckContext<'_>,
    ) -> Result<(), String> {
        let MachineEvent::Staged { id, data_since, .. } = record.event else { return Ok(()) };
        if self.attempts.insert(RolloutAttempt { id, node: record.node, data_kept_since: data_since }) {
            return Ok(());
        }
        Err(format!("G4: {} kept its disk, but tried rollout {id} twice", context.sim.node(record.node).id))
    }
}
