//! A run without a seed, which a worker repeats to measure one write.

use super::operation::{TimedOperation, groups_after, to_acts};
use rumormill_core::Duration;
use rumormill_sim::experiment::{self, Conditions, Spread, Write};
use rumormill_sim::{Scenario, ScenarioError};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Point {
    /// A point of an experiment.
    Experiment(Conditions),
    /// The run on the simulator's screen, and the selected write.
    Sweep {
        /// The cluster at the start, without actions.
        #[serde(with = "super::bare")]
        scenario: Box<Scenario>,
        script: Vec<TimedOperation>,
        write: Write,
    },
}

impl Point {
    pub fn nodes(&self) -> u32 {
        match self {
            Self::Experiment(conditions) => conditions.nodes,
            Self::Sweep { scenario, .. } => scenario.nodes,
        }
    }

    /// Simulates the run with this seed.
    pub fn measure(&self, seed: u64) -> Result<Spread, ScenarioError> {
        match self {
            Self::Experiment(conditions) => conditions.run(seed),
            Self::Sweep { scenario, script, write } => {
                experiment::follow(with_script(scenario.clone().with_seed(seed), script), write)
            }
        }
    }
}

/// Schedules the actions of a script, except those that the simulator rejects as invalid.
fn with_script(mut scenario: Scenario, script: &[TimedOperation]) -> Scenario {
    let mut groups = Vec::new();
    for TimedOperation { at_us, operation } in script {
        let Ok(after) = groups_after(operation, &groups, scenario.nodes) else { continue };
        groups = after;
        for act in to_acts(operation, &groups) {
            if act.check(scenario.nodes).is_ok() {
                scenario.schedule(Duration::from_micros(*at_us), act);
            }
        }
    }
    scenario
}
