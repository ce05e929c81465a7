//! The state that all modelled machines share: defects, timers and the log.

use super::records::{MachineEvent, MachineRecord};
use crate::queue::{EventQueue, Scheduled, Timer};
use crate::scenario::{Defect, RolloutRule, ServiceBehaviour, StartOptions};
use rumormill_core::ordered::Map;
use rumormill_core::store::Value;
use rumormill_core::{Duration, Instant};

#[derive(Debug, Clone, Default)]
pub(crate) struct MachineEnvironment {
    pub(crate) value_defects: Vec<Defect>,
    pub(crate) omitted_rules: Vec<RolloutRule>,
    pub(crate) service: ServiceBehaviour,
    pub(crate) start_options: StartOptions,
    /// The log, if checkers read it.
    pub(crate) records: Option<Vec<MachineRecord>>,
    /// The pending timers of each machine. Any other timer in the queue has been cancelled or replaced.
    pub(crate) timers_by_node: Vec<Map<Timer, Instant>>,
}

/// One machine's access to the simulation during an event.
pub(crate) struct MachineContext<'a> {
    pub(crate) node: u32,
    pub(crate) now: Instant,
    /// The time on the node's clock.
    pub(crate) node_time: Instant,
    pub(crate) queue: &'a mut EventQueue,
    pub(crate) environment: &'a mut MachineEnvironment,
}

impl MachineContext<'_> {
    /// Sets or replaces a timer.
    pub(crate) fn set_timer(&mut self, timer: Timer, delay: Duration) {
        let at = self.now + delay;
        if self.timers().insert(timer, at) != Some(at) {
            self.queue.push(at, Scheduled::Machine { node: self.node, timer });
        }
    }

    pub(crate) fn cancel_timer(&mut self, timer: Timer) {
        self.timers().remove(&timer);
    }

    pub(crate) fn timer_at(&self, timer: Timer) -> Option<Instant> {
        self.environment.timers_by_node[self.node as usize].get(&timer).copied()
    }

    pub(crate) fn record(&mut self, event: MachineEvent) {
        if let Some(records) = &mut self.environment.records {
            records.push(MachineRecord { at: self.now, node: self.node, node_time: self.node_time, event });
        }
    }

    pub(crate) fn defect_of(&self, value: &Value) -> Option<&Defect> {
        self.environment.value_defects.iter().find(|defect| defect.applies_to(value, self.node))
    }

    fn timers(&mut self) -> &mut Map<Timer, Instant> {
        &mut self.environment.timers_by_node[self.node as usize]
    }
}
