//! G1 and G2: a value reaches a wave only after all earlier waves have run it, healthy, for the whole soak. It is
//! committed only after all waves have done so. A healthy soak has fewer failed checks than the threshold.

use super::record_checker::RecordChecker;
use crate::checkers::Property;
use crate::machine::{MachineEvent, MachineRecord};
use rumormill_core::store::Value;
use rumormill_core::{Instant, NodeId};
use rumormill_rollout::{Plan, RolloutId};
use std::collections::{BTreeMap, BTreeSet};

/// The step that must wait for the soak.
#[derive(Clone, Copy)]
pub(crate) enum Gate {
    /// G1.
    Wave,
    /// G2.
    Commit,
}

pub(crate) struct SoakChecker {
    gate: Gate,
    rollouts: BTreeMap<RolloutId, Rollout>,
    services_by_node: BTreeMap<u32, Service>,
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
    consumers_with_harmful_value: BTreeSet<u32>,
    latest_soak: Option<SoakAttempt>,
}

/// The rollout that a machine staged last.
struct SoakAttempt {
    id: RolloutId,
    consumers: Vec<u32>,
    /// The time on the node's clock since which the service has been healthy with the value from all consumers.
    healthy_since: Option<Instant>,
    failed_check_starts: Vec<Instant>,
}

impl SoakAttempt {
    /// Shortens the healthy period until it contains fewer than `threshold` failed checks.
    fn on_failed_check(&mut self, threshold: u32, started_at: Instant) {
        self.failed_check_starts.push(started_at);
        if let Some(healthy_since) = &mut self.healthy_since
            && let Some(failed_at) = self.failed_check_starts.iter().nth_back(threshold as usize - 1)
        {
            *healthy_since = (*healthy_since).max(*failed_at);
        }
    }
}

impl SoakChecker {
    pub(crate) fn new(gate: Gate) -> Self {
        Self { gate, rollouts: BTreeMap::new(), services_by_node: BTreeMap::new() }
    }

    fn update_soak_progress(&mut self, record: &MachineRecord, name: &NodeId) {
        let service = self.services_by_node.entry(record.node).or_default();
        let Some(trial) = &mut service.latest_soak else { return };
        let rollout = self.rollouts.get_mut(&trial.id).expect("a staged rollout was planned");
        let has_value = |consumer| {
            service.values_by_consumer.get(consumer).and_then(Option::as_ref) == Some(&rollout.value)
        };
        let runs_value = !trial.consumers.is_empty() && trial.consumers.iter().all(has_value);
        if !runs_value || !service.consumers_with_harmful_value.is_empty() {
            trial.healthy_since = None;
            return;
        }
        let healthy_since = *trial.healthy_since.get_or_insert(record.node_time);
        if record.node_time.since(healthy_since) >= rollout.plan.soak {
            rollout.soaked_nodes.insert(name.clone());
        }
    }
}

impl Rollout {
    fn check_earlier_waves_soaked(&self, name: &NodeId) -> Result<(), String> {
        let value = &self.value;
        let Some(wave) = self.plan.waves.iter().position(|wave| wave.contains(name)) else {
            return Err(format!("G1: {name} staged {value:?}, but is not a participant"));
        };
        match self.plan.waves[..wave].iter().flatten().find(|node| !self.soaked_nodes.contains(node)) {
            Some(node) => Err(format!("G1: {name} staged {value:?} before {node} had run it for the soak")),
            None => Ok(()),
        }
    }

    fn check_all_participants_soaked(&self, name: &NodeId) -> Result<(), String> {
        let value = &self.value;
        match self.plan.participants().find(|node| !self.soaked_nodes.contains(node)) {
            Some(node) => {
                Err(format!("G2: {name} committed {value:?} before {node} had run it for the soak"))
            }
            None => Ok(()),
        }
    }
}

impl RecordChecker for SoakChecker {
    fn property(&self) -> Property {
        match self.gate {
            Gate::Wave => Property::RolloutWaves,
            Gate::Commit => Property::RolloutCommit,
        }
    }

    fn on_record(&mut self, record: &MachineRecord, name: &NodeId) -> Result<(), String> {
        // Credit the time until this event first, because the event may end the healthy period.
        self.update_soak_progress(record, name);
        let service = self.services_by_node.entry(record.node).or_default();
        match &record.event {
            MachineEvent::Planned { plan, value, .. } => {
                let rollout =
                    Rollout { plan: Plan::clone(plan), value: value.clone(), soaked_nodes: BTreeSet::new() };
                self.rollouts.insert(plan.id, rollout);
            }
            MachineEvent::Staged { id, consumers, .. } => {
                service.latest_soak = Some(SoakAttempt {
                    id: *id,
                    consumers: consumers.clone(),
                    healthy_since: None,
                    failed_check_starts: Vec::new(),
                });
            }
            MachineEvent::Loaded { consumer, value, .. } => {
                let previous = service.values_by_consumer.insert(*consumer, value.clone());
                if previous.flatten() != *value {
                    service.consumers_with_harmful_value.remove(consumer);
                }
            }
            MachineEvent::CheckFailed { started_at, threshold } => {
                if let Some(soak) = &mut service.latest_soak {
                    soak.on_failed_check(*threshold, *started_at);
                }
            }
            MachineEvent::Broke { consumer } => {
                service.consumers_with_harmful_value.insert(*consumer);
            }
            _ => {}
        }
        self.update_soak_progress(record, name);
        match (self.gate, &record.event) {
            (Gate::Wave, MachineEvent::Staged { id, .. } | MachineEvent::Served { id, .. }) => {
                self.rollouts[id].check_earlier_waves_soaked(name)
            }
            (Gate::Commit, MachineEvent::Committed { id, .. }) => {
                self.rollouts[id].check_all_participants_soaked(name)
            }
            _ => Ok(()),
        }
    }
}
