//! G3: while its consumer runs, a machine uses an uncommitted value for at most the deadline.
//!
//! A repair interrupts a restore, because that may hang with the broken stable value. The repair's deadline then applies.

use super::record_checker::RecordChecker;
use crate::checkers::Property;
use crate::machine::{MachineEvent, MachineRecord};
use crate::scenario::{Act, PPM, Scenario};
use rumormill_core::{Duration, Instant, NodeId};
use rumormill_rollout::RolloutId;
use std::collections::BTreeMap;

/// A consumer notices the deadline within one poll.
const POLL_TOLERANCE: Duration = Duration::from_millis(250);

pub(crate) struct RolloutDeadlineChecker {
    /// The time that a consumer needs to replace a value.
    stable_value_restore_time: Duration,
    /// The rate of the slowest clock, in millionths.
    slowest_clock_rate_ppm: u64,
    /// The longest permitted use of each uncommitted rollout.
    staged_time_limits: BTreeMap<RolloutId, Duration>,
    /// The staged values in use, by node and running consumer.
    staged_uses_by_node_and_consumer: BTreeMap<(u32, u32), StagedValueUse>,
}

struct StagedValueUse {
    id: RolloutId,
    node: NodeId,
    since: Instant,
}

impl RolloutDeadlineChecker {
    pub(super) fn for_scenario(scenario: &Scenario) -> Self {
        let mut clock_rate_min = PPM;
        for timed in &scenario.acts {
            if let Act::Drift { ppm, .. } = timed.act {
                clock_rate_min = clock_rate_min.min(PPM.saturating_add_signed(ppm));
            }
        }
        Self::new(scenario.consumer_command_duration_max(), clock_rate_min)
    }

    pub(crate) fn new(command_duration_max: Duration, clock_rate_min: u32) -> Self {
        Self {
            stable_value_restore_time: command_duration_max + POLL_TOLERANCE,
            slowest_clock_rate_ppm: clock_rate_min.into(),
            staged_time_limits: BTreeMap::new(),
            staged_uses_by_node_and_consumer: BTreeMap::new(),
        }
    }
}

impl RecordChecker for RolloutDeadlineChecker {
    fn property(&self) -> Property {
        Property::RolloutDeadline
    }

    fn on_time(&self, now: Instant) -> Result<(), String> {
        for staged in self.staged_uses_by_node_and_consumer.values() {
            let duration = now.since(staged.since);
            if let Some(limit) = self.staged_time_limits.get(&staged.id)
                && duration > *limit
            {
                let name = &staged.node;
                return Err(format!(
                    "G3: {name} has used an uncommitted value for {duration}; the limit is {limit}"
                ));
            }
        }
        Ok(())
    }

    fn on_record(&mut self, record: &MachineRecord, name: &NodeId) -> Result<(), String> {
        self.on_time(record.at)?;
        match record.event {
            MachineEvent::Planned { ref plan, .. } => {
                let deadline = plan.deadline * PPM.into() / self.slowest_clock_rate_ppm;
                self.staged_time_limits.insert(plan.id, deadline + self.stable_value_restore_time);
            }
            MachineEvent::Committed { id, .. } => {
                self.staged_time_limits.remove(&id);
            }
            MachineEvent::Loaded { consumer, rollout, .. }
            | MachineEvent::ConsumerStarted { consumer, rollout } => {
                match rollout {
                    Some(id) => self.staged_uses_by_node_and_consumer.insert(
                        (record.node, consumer),
                        StagedValueUse { id, node: name.clone(), since: record.at },
                    ),
                    None => self.staged_uses_by_node_and_consumer.remove(&(record.node, consumer)),
                };
            }
            MachineEvent::RestoreInterrupted { consumer, repair } => {
                if let Some(staged) = self.staged_uses_by_node_and_consumer.get_mut(&(record.node, consumer))
                {
                    staged.id = repair;
                    staged.since = record.at;
                }
            }
            MachineEvent::ConsumerStopped { consumer } => {
                self.staged_uses_by_node_and_consumer.remove(&(record.node, consumer));
            }
            _ => {}
        }
        Ok(())
    }
}
