//! The model of a machine in a run with rollouts: its service, its consumers, and its node's local facts.
//!
//! The model makes no decision about a rollout. `sim::rollouts` connects it to the state machine of `rumormill-rollout`.

mod records;
mod environment;
mod consumer;
mod agent;

pub(crate) use crate::queue::Timer;
pub(crate) use agent::{LocalFacts, RolloutAgent};
pub(crate) use consumer::Consumer;
pub(crate) use environment::{MachineContext, MachineEnvironment};
pub(crate) use records::{MachineEvent, MachineRecord};

use crate::scenario::Symptom;
use rumormill_core::store::Value;
use rumormill_core::{Duration, Instant};
use rumormill_rollout::RolloutId;

/// Time after which a node or machine that a value has killed starts again.
const RESTART_DELAY: Duration = Duration::from_secs(2);

/// Time after which a machine that a value has halted starts again.
const HALT_DURATION: Duration = Duration::from_secs(30);

/// After this many crashes of a machine, fatal values only fail its checks. A run can therefore settle even if such a
/// value has become stable.
const KILLS_MAX: u32 = 4;

/// The state of a machine's modelled service.
#[non_exhaustive]
#[derive(Debug, Clone, Copy)]
pub struct MachineView<'a> {
    /// The value that the service has loaded from its first consumer.
    pub value: Option<&'a Value>,
    /// Whether the service uses a staged value.
    pub is_staged: bool,
    /// Whether the service is failing, even if no check has noticed that yet.
    pub is_broken: bool,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct Machine {
    /// The machine has a service if it has a consumer.
    pub(crate) consumers: Vec<Consumer>,
    pub(crate) health_check_interval: Duration,
    /// Whether the service has failed since its last check. The guarantees assume that a check sees every failure.
    pub(crate) has_failed_since_last_check: bool,
    pub(crate) is_powered_off: bool,
    /// Number of crashes that values have caused.
    pub(crate) crashes_caused_by_values: u32,
    pub(crate) only_relays_rollouts: bool,
    /// The start marks on the disk.
    pub(crate) saved_start_marks: Vec<RolloutId>,
    pub(crate) fails_to_save_start_marks: bool,
    pub(crate) agent: RolloutAgent,
}

impl Machine {
    pub(crate) fn view(&self) -> Option<MachineView<'_>> {
        let first = self.consumers.first()?;
        Some(MachineView {
            value: first.loaded_value(),
            is_staged: self.consumers.iter().any(|consumer| consumer.loaded_rollout().is_some()),
            is_broken: self.is_service_broken(),
        })
    }

    pub(crate) fn is_service_broken(&self) -> bool {
        self.is_powered_off || self.consumers.iter().any(|consumer| consumer.has_broken_service)
    }

    /// Runs a health check, and returns `true` if it passes.
    pub(crate) fn run_health_check(&mut self, now: Instant) -> bool {
        let has_failed = std::mem::take(&mut self.has_failed_since_last_check);
        let is_restarting = self.consumers.iter().any(|consumer| now < consumer.restart_ends_at);
        !has_failed && !is_restarting && !self.is_service_broken()
    }

    /// Shows the symptom of a consumer's value. Returns it if the caller must crash the node.
    pub(crate) fn show_symptom(
        &mut self,
        index: u32,
        is_node_up: bool,
        context: &mut MachineContext<'_>,
    ) -> Option<Symptom> {
        let consumer = &mut self.consumers[index as usize];
        let defect = consumer.loaded_value().and_then(|value| context.defect_of(value));
        let symptom = defect.expect("loading a harmless value cancels the symptom").symptom;
        self.has_failed_since_last_check = true;
        if symptom == Symptom::CrashLoop {
            context.set_timer(Timer::Symptom { consumer: index }, self.health_check_interval * 2);
            return None;
        }
        consumer.has_broken_service = true;
        context.record(MachineEvent::Broke { consumer: index });
        if symptom == Symptom::FailsChecks || !is_node_up || self.crashes_caused_by_values >= KILLS_MAX {
            return None;
        }
        self.crashes_caused_by_values += 1;
        let downtime = if symptom == Symptom::HaltsMachine { HALT_DURATION } else { RESTART_DELAY };
        context.set_timer(Timer::Restart, downtime);
        Some(symptom)
    }

    pub(crate) fn power_off(&mut self, context: &mut MachineContext<'_>) {
        self.is_powered_off = true;
        for consumer in &mut self.consumers {
            consumer.power_off(context);
        }
    }

    pub(crate) fn boot(&mut self, context: &mut MachineContext<'_>) {
        self.is_powered_off = false;
        self.has_failed_since_last_check = false;
        for consumer in &mut self.consumers {
            consumer.boot(context);
        }
    }
}
