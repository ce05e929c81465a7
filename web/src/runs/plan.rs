//! What is run again and again: the Lab's cluster and script, made comparable. Pure.

use crate::lab::wire::operation::is_write;
use crate::lab::wire::protocol::Operation;
use rumormill_core::sort::sort_by;
use rumormill_sim::Scenario;

/// When a script without a write gets one, in microseconds.
const WRITE_US: u64 = 500_000;

/// After so many intervals without success a run is over. A guess: several times what ten thousand nodes need.
const INTERVALS_MAX: u64 = 60;

/// So long a run goes on in any case, in microseconds.
const LENGTH_MIN_US: u64 = 20_000_000;

/// A cluster and its script, for any seed.
#[derive(Clone, Debug, PartialEq)]
pub struct Plan {
    scenario: Scenario,
    script: Vec<(u64, Operation)>,
}

impl Plan {
    /// From the cluster and script in sight. The seed does not matter; of several writes only the first is kept, so that
    /// one change is followed; without any, node 0 writes.
    pub fn new(scenario: &Scenario, script: &[(u64, Operation)]) -> Self {
        let mut script = script.to_vec();
        sort_by(&mut script, |(a, _), (b, _)| a.cmp(b));
        let mut wrote = false;
        script.retain(|(_, operation)| !is_write(operation) || !std::mem::replace(&mut wrote, true));
        if !wrote {
            let write = Operation::Write { node: 0, key: "rumor".into(), value: "true".into() };
            script.push((WRITE_US, write));
        }
        Self::whole(scenario, script)
    }

    /// From a script as it stands. Its last write is followed.
    pub fn whole(scenario: &Scenario, script: Vec<(u64, Operation)>) -> Self {
        Self { scenario: Scenario { seed: 0, ..scenario.clone() }, script }
    }

    /// When the write is made that is followed.
    pub fn write_us(&self) -> u64 {
        let writes = self.script.iter().filter(|(_, operation)| is_write(operation));
        writes.map(|(at_us, _)| *at_us).max().unwrap_or(0)
    }

    /// The run for a seed.
    pub fn run(&self, seed: u64) -> (Scenario, Vec<(u64, Operation)>) {
        (Scenario { seed, ..self.scenario.clone() }, self.script.clone())
    }

    /// When a run that has not succeeded is over.
    pub fn end_us(&self) -> u64 {
        let last_us = self.script_end_us().max(WRITE_US);
        let interval_us = self.scenario.tuning.interval_us.as_micros();
        last_us.saturating_add((interval_us.saturating_mul(INTERVALS_MAX)).max(LENGTH_MIN_US))
    }

    /// When the script has done the last thing: before that no run is over.
    pub fn script_end_us(&self) -> u64 {
        self.script.iter().map(|(at_us, _)| *at_us).max().unwrap_or(0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_seed_in_sight_and_later_writes_do_not_matter() {
        let write = |at_us, node| (at_us, Operation::Write { node, key: "k".into(), value: "v".into() });
        let script = vec![write(900, 2), (500, Operation::Crash(1)), write(700, 3)];
        let plan = Plan::new(&Scenario { seed: 4, ..Scenario::default() }, &script);
        assert_eq!(plan, Plan::new(&Scenario { seed: 5, ..Scenario::default() }, &script));
        let (scenario, kept) = plan.run(9);
        assert_eq!((scenario.seed, kept), (9, vec![(500, Operation::Crash(1)), write(700, 3)]));
        assert_eq!(Plan::new(&scenario, &[]).run(0).1.len(), 1);
    }
}
