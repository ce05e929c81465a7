//! G3: while its consumer runs, a machine uses an uncommitted value for at most the deadline.

use crate::checkers::{Checker, Property, View};
use crate::machine::{MachineEvent, MachineRecord};
use crate::scenario::{Act, ExtendedScenario, PPM};
use rumormill_core::rollout::RolloutId;
use rumormill_core::{Duration, Instant};
use std::collections::BTreeMap;

/// A consumer notices the deadline within one poll.
const POLL_TOLERANCE: Duration = Duration::from_millis(250);

pub(super) struct Deadline {
    /// The time that a consumer needs to replace a value.
    restore_duration: Duration,
    /// The rate of the slowest clock, in millionths.
    clock_rate_min: u64,
    /// The longest permitted use of each uncommitted rollout.
    limits: BTreeMap<RolloutId, Duration>,
    /// The staged values in use, by node and running consumer.
    uses: BTreeMap<(u32, u32), StagedUse>,
}

struct StagedUse {
    id: RolloutId,
    since: Instant,
}

impl Deadline {
    pub(super) fn new(scenario: &ExtendedScenario) -> Self {
        let mut clock_rate_min = PPM;
        for timed in &scenario.base.acts {
            if let Act::Drift { ppm, .. } = timed.act {
                clock_rate_min = clock_rate_min.min(PPM.saturating_add_signed(ppm));
            }
        }
        let restore_duration = scenario.longest_command() + POLL_TOLERANCE;
        Self {
            restore_duration,
            clock_rate_min: clock_rate_min.into(),
            limits: BTreeMap::new(),
            uses: BTreeMap::new(),
        }
    }

    fn check_uses(&self, view: &View<'_>, now: Instant) -> Result<(), String> {
        for ((node, _), staged) in &self.uses {
            let duration = now.since(staged.since);
            if let Some(limit) = self.limits.get(&staged.id)
                && duration > *limit
            {
                let name = view.sim.node(*node).id;
                return Err(format!(
                    "G3: {name} has used an uncommitted value for {duration}; the limit is {limit}"
                ));
            }
        }
        Ok(())
    }
}

impl Checker for Deadline {
    fn property(&self) -> Property {
        Property::Services
    }

    fn on_machine_record(&mut self, record: &MachineRecord, view: &View<'_>) -> Result<(), String> {
        self.check_uses(view, record.at)?;
        match record.event {
            MachineEvent::Planned { ref plan, .. } => {
                let deadline = plan.deadline * PPM.into() / self.clock_rate_min;
                self.limits.insert(plan.id, deadline + self.restore_duration);
            }
            MachineEvent::Committed { id, .. } => {
                self.limits.remove(&id);
            }
            MachineEvent::Loaded { consumer, rollout, .. }
            | MachineEvent::ConsumerStarted { consumer, rollout } => {
                match rollout {
                    Some(id) => self.uses.insert((record.node, consumer), StagedUse { id, since: record.at }),
                    None => self.uses.remove(&(record.node, consumer)),
                };
            }
            MachineEvent::ConsumerStopped { consumer } => {
                self.uses.remove(&(record.node, consumer));
            }
            _ => {}
        }
        Ok(())
    }

    fn on_check(&mut self, view: &View<'_>) -> Result<(), String> {
        self.check_uses(view, view.sim.now())
    }
}
