//! G8: a node neither starts its wave nor commits while it lists an earlier participant as down, or does not know it.

use super::record_checker::RecordChecker;
use crate::checkers::Property;
use crate::machine::{MachineEvent, MachineRecord};
use rumormill_core::NodeId;
use rumormill_rollout::RolloutId;
use std::collections::{BTreeMap, BTreeSet};

#[derive(Default)]
pub(crate) struct LiveParticipantsChecker {
    waves: BTreeMap<RolloutId, Vec<Vec<NodeId>>>,
    committed_rollouts: BTreeSet<RolloutId>,
}

impl RecordChecker for LiveParticipantsChecker {
    fn property(&self) -> Property {
        Property::RolloutParticipants
    }

    fn on_record(&mut self, record: &MachineRecord, name: &NodeId) -> Result<(), String> {
        match &record.event {
            MachineEvent::Planned { plan, .. } => {
                self.waves.insert(plan.id, plan.waves.clone());
            }
            MachineEvent::Staged { id, running_members, .. } => {
                let earlier_waves = self.waves[id].iter().take_while(|wave| !wave.contains(name));
                if let Some(lost) = earlier_waves.flatten().find(|node| !running_members.contains(node)) {
                    return Err(format!("G8: {name} staged rollout {id} while {lost} was down or unknown"));
                }
            }
            // A later commit only repeats a decision that another node has made.
            MachineEvent::Committed { id, running_members, .. } if !self.committed_rollouts.contains(id) => {
                self.committed_rollouts.insert(*id);
                if let Some(lost) =
                    self.waves[id].iter().flatten().find(|node| !running_members.contains(node))
                {
                    return Err(format!(
                        "G8: {name} committed rollout {id} while {lost} was down or unknown"
                    ));
                }
            }
            _ => {}
        }
        Ok(())
    }
}
