//! G7: without faults, a good rollout commits, provided that its deadline allows for all waves, and its warm-up
//! for a restart of the service.

use crate::checkers::Bounds;
use crate::checkers::{CheckContext, Checker, Property};
use crate::machine::{MachineEvent, MachineRecord};
use crate::scenario::{Act, RolloutStep, Scenario, ServiceBehaviour};
use rumormill_core::state::hlc::AHEAD_MAX;
use rumormill_core::store::Key;
use rumormill_core::{Duration, Instant};
use rumormill_rollout::{DEFAULT_WARM_UP_MAX, Plan, ValueVersion};
use std::collections::{BTreeMap, BTreeSet};

/// An upper bound on the time in which a consumer receives and confirms a value, apart from its command.
const POLL_DELAY_MAX: Duration = Duration::from_secs(1);

pub(super) struct RolloutProgressChecker {
    /// The time that a wave may take beyond its soak. It is absent after a fault or a conflicting write.
    allowed_wave_overhead: Option<Duration>,
    latest_versions: BTreeMap<Key, Option<ValueVersion>>,
    pending: Option<PendingRollout>,
}

struct PendingRollout {
    plan: Plan,
    started_at: Instant,
}

impl RolloutProgressChecker {
    pub(super) fn new(scenario: &Scenario) -> Self {
        Self {
            allowed_wave_overhead: allowed_wave_overhead(scenario),
            latest_versions: BTreeMap::new(),
            pending: None,
        }
    }
}

/// Returns the time that a wave may take beyond its soak, unless the scenario has faults or harmful values.
fn allowed_wave_overhead(scenario: &Scenario) -> Option<Duration> {
    let mut machine_delay = Duration::ZERO;
    let mut service = ServiceBehaviour::default();
    let mut warm_up = None;
    let mut keys = BTreeSet::new();
    for timed in &scenario.acts {
        match timed.act {
            Act::Set { .. } | Act::Rollout(RolloutStep::Start { .. }) => {}
            _ if !timed.at_us.is_zero() => return None,
            Act::Clock { skew_us, .. } if skew_us.unsigned_abs() < AHEAD_MAX.as_micros() / 2 => {}
            Act::Rollout(RolloutStep::RelayOnly { .. } | RolloutStep::OmitRule(_)) => {}
            Act::Rollout(RolloutStep::Service(behaviour)) => service = behaviour,
            Act::Rollout(RolloutStep::Options(options)) => warm_up = options.warm_up_us,
            Act::Rollout(RolloutStep::Deploy { ref key, command_us, check_us, .. }) => {
                keys.insert(key);
                machine_delay = machine_delay.max((command_us + check_us) * 2);
            }
            _ => return None,
        }
    }
    // A change of a second key can restart the service during a soak.
    if service.restarts && (keys.len() > 1 || !is_restart_covered(warm_up, service.startup_us, scenario)) {
        return None;
    }
    machine_delay = machine_delay + warm_up.unwrap_or_default() + service.startup_us;
    Some(
        machine_delay
            + Bounds::of(&scenario.tuning, &scenario.network, scenario.nodes, Duration::ZERO)?.equal,
    )
}

fn is_restart_covered(warm_up: Option<Duration>, startup: Duration, scenario: &Scenario) -> bool {
    // A consumer may have to finish one command before it runs the next.
    let outage_max = scenario.consumer_command_duration_max() * 2 + startup + POLL_DELAY_MAX;
    match warm_up {
        Some(warm_up) => outage_max <= warm_up,
        None => startup.is_zero() && outage_max <= DEFAULT_WARM_UP_MAX,
    }
}

impl Checker for RolloutProgressChecker {
    fn property(&self) -> Property {
        Property::RolloutProgress
    }

    fn on_machine_record(
        &mut self,
        record: &MachineRecord,
        _context: &CheckContext<'_>,
    ) -> Result<(), String> {
        match &record.event {
            MachineEvent::Planned { plan, .. } => {
                if self.pending.is_some() || self.latest_versions.get(&plan.key) != Some(&Some(plan.base)) {
                    self.allowed_wave_overhead = None;
                }
                self.pending = Some(PendingRollout { plan: Plan::clone(plan), started_at: record.at });
            }
            MachineEvent::ClientWrote { key, version, .. } => {
                if self.pending.as_ref().is_some_and(|pending| pending.plan.key == *key) {
                    self.allowed_wave_overhead = None;
                }
                self.latest_versions.insert(key.clone(), *version);
            }
            MachineEvent::Committed { id, .. } => {
                if let Some(pending) = self.pending.take_if(|pending| pending.plan.id == *id) {
                    self.latest_versions.insert(pending.plan.key, Some(pending.plan.target));
                }
            }
            _ => {}
        }
        Ok(())
    }

    fn on_periodic_check(&mut self, context: &CheckContext<'_>) -> Result<(), String> {
        let Some(overhead) = self.allowed_wave_overhead else { return Ok(()) };
        let Some(PendingRollout { plan, started_at }) = &self.pending else { return Ok(()) };
        let limit = (plan.soak + overhead) * plan.waves.len() as u64 + overhead;
        let is_due = context.assumes_deadlines_passed || context.sim.now().since(*started_at) > limit;
        if is_due && plan.deadline >= limit {
            return Err(format!("G7: rollout {} has not committed after {limit} without faults", plan.id));
        }
        Ok(())
    }
}
