//! G4: a node tries each rollout at most once, unless it loses its disk or is restored from a backup.

use super::record_checker::RecordChecker;
use crate::checkers::Property;
use crate::machine::{MachineEvent, MachineRecord};
use rumormill_core::{Generation, NodeId};
use rumormill_rollout::RolloutId;
use std::collections::BTreeSet;

#[derive(Default)]
pub(crate) struct SingleAttemptChecker {
    attempts: BTreeSet<RolloutAttempt>,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct RolloutAttempt {
    id: RolloutId,
    node: u32,
    data_kept_since: Generation,
}

impl RecordChecker for SingleAttemptChecker {
    fn property(&self) -> Property {
        Property::RolloutAttempts
    }

    fn on_record(&mut self, record: &MachineRecord, name: &NodeId) -> Result<(), String> {
        let MachineEvent::Staged { id, data_since, .. } = record.event else { return Ok(()) };
        if self.attempts.insert(RolloutAttempt { id, node: record.node, data_kept_since: data_since }) {
            return Ok(());
        }
        Err(format!("G4: {name} kept its disk, but tried rollout {id} twice"))
    }
}
