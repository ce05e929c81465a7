//! Observes the simulated service, and records how many machines each change of its configuration breaks.

use crate::protocol::Operation;
use crate::protocol::service::{CONFIG_KEY, ConfigChange, ServiceFrame};
use rumormill_core::Instant;
use rumormill_core::store::Key;
use rumormill_rollout::{Cause, Stage, Status};
use rumormill_sim::Sim;

/// Maximum number of changes that are kept. It suffices for the preset's script.
const CHANGES_MAX: usize = 5;

/// Interval at which the machines are observed, in microseconds. A broken service takes longer to reload.
const OBSERVATION_US: u64 = 50_000;

#[derive(Clone, Debug, Default)]
pub(super) struct ServiceLog {
    changes: Vec<ConfigChange>,
    next_observation_us: u64,
}

impl ServiceLog {
    /// Records an operation if it changes the configuration.
    pub(super) fn record(&mut self, operation: &Operation) {
        let (value, is_rollout) = match operation {
            Operation::Write { key, value, .. } if key == CONFIG_KEY => (value, false),
            Operation::RollOut { value, .. } => (value, true),
            _ => return,
        };
        if self.changes.len() == CHANGES_MAX {
            self.changes.remove(0);
        }
        let value = serde_json::from_str(value).unwrap_or_else(|_| value.clone());
        self.changes.push(ConfigChange { value, is_rollout, broken_max: 0 });
    }

    /// Advances the simulation like [`Sim::run_until`]. The observations depend only on the times of the events, so
    /// playing and seeking give the same counts.
    pub(super) fn run_until(&mut self, sim: &mut Sim, until: Instant, events_max: u32) -> u32 {
        let mut handled = 0;
        while let Some(next) = sim.next_at()
            && next <= until
            && handled < events_max
        {
            if next.as_micros() >= self.next_observation_us {
                self.count_broken(sim);
                self.next_observation_us = next.as_micros() + OBSERVATION_US;
            }
            handled += sim.run_until(next, events_max - handled);
        }
        handled + sim.run_until(until, events_max - handled)
    }

    pub(super) fn frame(&self, sim: &Sim) -> ServiceFrame {
        let mut broken = Vec::new();
        let mut staged = Vec::new();
        for node in 0..sim.nodes() {
            let Some(machine) = sim.machine(node) else { continue };
            if machine.is_broken {
                broken.push(node);
            }
            if machine.is_staged {
                staged.push(node);
            }
        }
        let rollout_status = match self.changes.last() {
            Some(change) if change.is_rollout => describe_rollout(sim),
            _ => None,
        };
        ServiceFrame { broken, staged, changes: self.changes.clone(), rollout_status }
    }

    fn count_broken(&mut self, sim: &Sim) {
        let mut counts = [0; CHANGES_MAX];
        for machine in (0..sim.nodes()).filter_map(|node| sim.machine(node)) {
            if machine.is_broken
                && let Some(value) = machine.value
            {
                let value = value.to_json();
                if let Some(index) = self.changes.iter().rposition(|change| value == change.value) {
                    counts[index] += 1;
                }
            }
        }
        for (change, count) in self.changes.iter_mut().zip(counts) {
            change.broken_max = change.broken_max.max(count);
        }
    }
}

fn describe_rollout(sim: &Sim) -> Option<String> {
    let engine = sim.iter().find_map(|node| node.engine)?;
    let status = Status::read(engine.state(), &Key::new(CONFIG_KEY).ok()?)?;
    Some(match status.stage() {
        Stage::Committed => "The rollout has committed.".to_owned(),
        Stage::Live | Stage::AwaitingBase => {
            let node = status.first_pending()?;
            let wave = status.plan.waves.iter().position(|wave| wave.contains(node))?;
            format!("Wave {} of {} is waiting for {node}.", wave + 1, status.plan.waves.len())
        }
        Stage::Stopped(Cause::Deadline) => "The rollout missed its deadline.".to_owned(),
        Stage::Stopped(Cause::Write | Cause::Abort) => "The rollout was cancelled.".to_owned(),
        Stage::Stopped(_) => format!("The rollout failed on {}.", status.failure?.node?),
    })
}
