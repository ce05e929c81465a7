//! Describes the run on the screen to the sweep, which repeats it with other seeds.

use super::state::Simulation;
use crate::protocol::{Point, TimedOperation};
use crate::ui::csv;
use rumormill_core::Duration;
use rumormill_sim::Scenario;
use rumormill_sim::experiment::{Measure, Spread, Write};

/// A run without its seed: the cluster at the start, and the operations of the preset and of the user.
#[derive(Clone, Debug, PartialEq)]
pub struct Script {
    scenario: Scenario,
    operations: Vec<TimedOperation>,
}

impl Script {
    pub fn point(&self, write: &Write) -> Point {
        Point::Sweep {
            scenario: Box::new(self.scenario.clone()),
            script: self.operations.clone(),
            write: write.clone(),
        }
    }
}

impl Simulation {
    /// Returns the run on the screen, unless its cluster is large.
    pub fn script_to_sweep(&self) -> Option<Script> {
        if self.is_large() {
            return None;
        }
        Some(Script {
            scenario: self.settings.initial.scenario().ok()?.with_seed(0),
            operations: self.script(),
        })
    }

    /// Returns the write that the views show: the selected one, or else the latest.
    pub fn write_to_sweep(&self) -> Option<Write> {
        let writes = &self.viewer.latest.writes;
        let shown = writes
            .iter()
            .find(|write| Some(write.number) == self.viewer.selection.write)
            .or(writes.first())?;
        Some(Write { at_us: Duration::from_micros(shown.at_us), node: shown.node, key: shown.key.clone() })
    }
}

/// Returns a line of CSV for each run. It has no traffic, which would include that of the run's other writes.
pub fn csv(spreads: &[&Spread]) -> String {
    let mut text = csv::line(
        &["seed", "running", "informed", Measure::Time.column(), Measure::Hops.column()].map(str::to_owned),
    );
    for spread in spreads {
        let time = Measure::Time.of(spread).map(|ms| ms.to_string()).unwrap_or_default();
        let [running, informed, hops] =
            [spread.running, spread.informed, spread.hops_max].map(|count| count.to_string());
        text += &csv::line(&[spread.seed.to_string(), running, informed, time, hops]);
    }
    text
}
