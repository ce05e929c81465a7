//! A simulated cluster and its timed actions, prepared for repeated runs with different random seeds.

use crate::protocol::operation::is_write;
use crate::protocol::{Operation, TimedOperation};
use rumormill_core::sort::sort_by;
use rumormill_sim::Scenario;

/// The time of the write that is added to a simulation whose actions include no write.
const WRITE_US: u64 = 500_000;

/// The number of gossip intervals after which a simulation stops if its write has not reached all nodes. This
/// is several times what ten thousand nodes need.
const INTERVALS_MAX: u64 = 60;

/// Minimum time that a simulation continues after its last action if its write has not reached all nodes.
const LENGTH_MIN_US: u64 = 20_000_000;

/// A simulated cluster and its timed actions, without a random seed.
#[derive(Clone, Debug, PartialEq)]
pub struct Plan {
    scenario: Scenario,
    script: Vec<TimedOperation>,
}

impl Plan {
    /// Creates a simulation plan that measures how one write propagates. All writes in `script` except the
    /// first are removed. If `script` has no write, a write on node 0 is added.
    pub fn new(scenario: &Scenario, script: &[TimedOperation]) -> Self {
        let mut script = script.to_vec();
        sort_by(&mut script, |a, b| a.at_us.cmp(&b.at_us));
        let mut wrote = false;
        script.retain(|TimedOperation { operation, .. }| {
            !is_write(operation) || !std::mem::replace(&mut wrote, true)
        });
        if !wrote {
            let write = Operation::Write { node: 0, key: "rumor".into(), value: "true".into() };
            script.push(TimedOperation::new(WRITE_US, write));
        }
        Self::with_full_script(scenario, script)
    }

    /// Creates a plan that keeps all actions in `script` and measures the last write.
    pub fn with_full_script(scenario: &Scenario, script: Vec<TimedOperation>) -> Self {
        Self { scenario: scenario.clone().with_seed(0), script }
    }

    /// Returns the time of the write whose propagation is measured.
    pub fn write_us(&self) -> u64 {
        let writes = self.script.iter().filter(|TimedOperation { operation, .. }| is_write(operation));
        writes.map(|timed| timed.at_us).max().unwrap_or(0)
    }

    /// Returns the cluster scenario and the timed actions for one simulation run with the random seed `seed`.
    pub fn run(&self, seed: u64) -> (Scenario, Vec<TimedOperation>) {
        (self.scenario.clone().with_seed(seed), self.script.clone())
    }

    /// Returns the simulated time at which a run stops even if its write has not reached all nodes.
    pub fn end_us(&self) -> u64 {
        let last_us = self.script_end_us().max(WRITE_US);
        let interval_us = self.scenario.tuning.interval_us.as_micros();
        last_us.saturating_add((interval_us.saturating_mul(INTERVALS_MAX)).max(LENGTH_MIN_US))
    }

    /// Returns the time of the last scripted action. A simulation run never stops before this time.
    pub fn script_end_us(&self) -> u64 {
        self.script.iter().map(|timed| timed.at_us).max().unwrap_or(0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn plan_ignores_seed_and_later_writes() {
        let write = |at_us, node| {
            TimedOperation::new(at_us, Operation::Write { node, key: "k".into(), value: "v".into() })
        };
        let script = vec![write(900, 2), TimedOperation::new(500, Operation::Crash(1)), write(700, 3)];
        let plan = Plan::new(&Scenario::default().with_seed(4), &script);
        assert_eq!(plan, Plan::new(&Scenario::default().with_seed(5), &script));
        let (scenario, kept) = plan.run(9);
        assert_eq!(
            (scenario.seed, kept),
            (9, vec![TimedOperation::new(500, Operation::Crash(1)), write(700, 3)])
        );
        assert_eq!(Plan::new(&scenario, &[]).run(0).1.len(), 1);
    }
}
