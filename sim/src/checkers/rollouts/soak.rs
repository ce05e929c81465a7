//! G1 and G2: a value reaches a wave only after all earlier waves have run it, healthy, for the whole soak. It is
//! committed only after all waves have done so.

use crate::checkers::{Checker, Property, View};
use crate::machine::{MachineEvent, MachineRecord};
use rumormill_core::rollout::{Plan, RolloutId};
use rumormill_core::store::Value;
use rumormill_core::{Instant, NodeId};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Default)]
pub(super) struct Soak {
    rollouts: BTreeMap<RolloutId, Rollout>,
    services: BTreeMap<u32, Service>,
}

struct Rollout {
    plan: Plan,
    value: Value,
    /// The participants whose service has really completed the soak.
    soaked_nodes: BTreeSet<NodeId>,
}

#[derive(Default)]
struct Service {
    values_by_consumer: BTreeMap<u32, Option<Value>>,
    /// The consumers whose values have broken the service.
    faulty_consumers: BTreeSet<u32>,
    trial: Option<Trial>,
}

/// The rollout that a machine staged last.
struct Trial {
    id: RolloutId,
    consumers: Vec<u32>,
    /// The time on the node's clock since which the service has been healthy with the value from all consumers.
    healthy_since: Option<Instant>,
}

impl Soak {
    fn update_trial(&mut self, record: &MachineRecord, name: &NodeId) {
        let service = self.services.entry(record.node).or_default();
        let Some(trial) = &mut service.trial else { return };
        let rollout = self.rollouts.get_mut(&trial.id).expect("a staged rollout was planned");
        let has_value = |consumer| {
            service.values_by_consumer.get(consumer).and_then(Option::as_ref) == Some(&rollout.value)
        };
        let runs_value = !trial.consumers.is_empty() && trial.consumers.iter().all(has_value);
        if !runs_value || !service.faulty_consumers.is_empty() {
            trial.healthy_since = None;
            return;
        }
        let healthy_since = *trial.healthy_since.get_or_insert(record.clock);
        if record.clock.since(healthy_since) >= rollout.plan.soak {
            rollout.soaked_nodes.insert(name.clone());
        }
    }
}

impl Rollout {
    fn check_earlier_waves(&self, name: &NodeId) -> Result<(), String> {
        let value = &self.value;
        let Some(wave) = self.plan.waves.iter().position(|wave| wave.contains(name)) else {
            return Err(format!("G1: {name} staged {value:?}, but is not a participant"));
        };
        match self.plan.waves[..wave].iter().flatten().find(|node| !self.soaked_nodes.contains(node)) {
            Some(node) => Err(format!("G1: {name} staged {value:?} before {node} had run it for the soak")),
            None => Ok(()),
        }
    }

    fn check_commit(&self, name: &NodeId) -> Result<(), String> {
        let value = &self.value;
        match self.plan.participants().find(|node| !self.soaked_nodes.contains(node)) {
            Some(node) => {
                Err(format!("G2: {name} committed {value:?} before {node} had run it for the soak"))
            }
            None => Ok(()),
        }
    }
}

impl Checker for Soak {
    fn property(&self) -> Property {
        Property::Services
    }

    fn on_machine_record(&mut self, record: &MachineRecord, view: &View<'_>) -> Result<(), String> {
        let name = view.sim.node(record.node).id;
        // Credit the time until this event first, because the event may end the healthy period.
        self.update_trial(record, name);
        let service = self.services.entry(record.node).or_default();
        match &record.event {
            MachineEvent::Planned { plan, value, .. } => {
                let rollout =
                    Rollout { plan: Plan::clone(plan), value: value.clone(), soaked_nodes: BTreeSet::new() };
                self.rollouts.insert(plan.id, rollout);
            }
            MachineEvent::Staged { id, consumers, .. } => {
                service.trial = Some(Trial { id: *id, consumers: consumers.clone(), healthy_since: None });
                self.rollouts[id].check_earlier_waves(name)?;
            }
            MachineEvent::Served { id, .. } => self.rollouts[id].check_earlier_waves(name)?,
            MachineEvent::Committed { id, .. } => self.rollouts[id].check_commit(name)?,
            MachineEvent::Loaded { consumer, value, .. } => {
                let previous = service.values_by_consumer.insert(*consumer, value.clone());
                if previous.flatten() != *value {
                    service.faulty_consumers.remove(consumer);
                }
            }
            MachineEvent::Broke { consumer } => {
                service.faulty_consumers.insert(*consumer);
            }
            _ => {}
        }
        self.update_trial(record, name);
        Ok(())
    }
}
