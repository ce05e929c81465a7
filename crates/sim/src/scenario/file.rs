//! Reads stored scenarios.
//!
//! Files up to 0.7.0 have a second list, `conditions`, whose entries run before the `acts` of the same instant. Putting them at
//! the start of the one list keeps the run of such a file.

use super::{Act, Network, Scenario, Start, Timed};
use rumormill_core::config::{FirstRound, Tuning};
use rumormill_core::store::Limits;
use rumormill_core::{Duration, NodeId};
use serde::Deserialize;

/// The fields of a [`Scenario`], and the second list.
#[derive(Deserialize)]
#[serde(default, deny_unknown_fields, expecting = "a scenario")]
pub(super) struct ScenarioFile {
    name: String,
    seed: u64,
    nodes: u32,
    names: Vec<NodeId>,
    tuning: Tuning,
    interest: u32,
    first_round: FirstRound,
    limits: Limits,
    ahead: u32,
    network: Network,
    start: Start,
    acts: Vec<Timed>,
    until_us: Duration,
    conditions: Vec<StoredCondition>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct StoredCondition {
    at_us: Duration,
    condition: Act,
}

impl Default for ScenarioFile {
    fn default() -> Self {
        let Scenario {
            name,
            seed,
            nodes,
            names,
            tuning,
            interest,
            first_round,
            limits,
            ahead,
            network,
            start,
            acts,
            until_us,
        } = Scenario::default();
        let conditions = Vec::new();
        Self {
            name,
            seed,
            nodes,
            names,
            tuning,
            interest,
            first_round,
            limits,
            ahead,
            network,
            start,
            acts,
            until_us,
            conditions,
        }
    }
}

impl From<ScenarioFile> for Scenario {
    fn from(file: ScenarioFile) -> Self {
        let conditions =
            file.conditions.into_iter().map(|stored| Timed { at_us: stored.at_us, act: stored.condition });
        Self {
            name: file.name,
            seed: file.seed,
            nodes: file.nodes,
            names: file.names,
            tuning: file.tuning,
            interest: file.interest,
            first_round: file.first_round,
            limits: file.limits,
            ahead: file.ahead,
            network: file.network,
            start: file.start,
            acts: conditions.chain(file.acts).collect(),
            until_us: file.until_us,
        }
    }
}
