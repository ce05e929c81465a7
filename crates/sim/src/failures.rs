//! The mass failure experiment. It crashes many nodes simultaneously and measures the fraction of survivors
//! that broadcasts reach, both immediately and after the cluster has recovered. It follows Leitão, Pereira
//! and Rodrigues, "HyParView", 2007, §5.3, and "Epidemic Broadcast Trees", 2007, §4.3.
//!
//! Each broadcast starts at a random running node. Its reach is counted when the next broadcast starts, so
//! later deliveries by anti-entropy repair are excluded. A fanout of 0 disables repair.

use crate::latency::Latency;
use crate::scenario::{Act, Network, Scenario, ScenarioError};
use crate::sim::Sim;
use crate::steady::{measure_broadcast, run_until_links_established};
use rumormill_core::rng::Rng;
use rumormill_core::{Duration, Strategy, Tuning, hash};
use serde::{Deserialize, Serialize};

/// Parameters of the mass failure experiment.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct FailuresConfig {
    /// Number of nodes. Defaults to 100.
    pub nodes: u32,
    /// Percentage of nodes that crash. Defaults to 50.
    pub failed_percent: u8,
    /// Gossip settings. Defaults to the Plumtree strategy with otherwise default settings.
    pub tuning: Tuning,
    /// Network conditions. Defaults to a latency of 10 ms and no loss.
    pub network: Network,
    /// Number of warm-up writes, which are made before the nodes crash and are not measured. Defaults to 10.
    pub warm_up: u32,
    /// Number of writes measured immediately after the failure, and again after recovery. Defaults to 5.
    pub broadcasts: u32,
    /// Time between writes, in microseconds. Defaults to 1 s.
    pub gap_us: Duration,
    /// Time allowed for recovery, in microseconds. Defaults to 20 s.
    pub healing_us: Duration,
    /// Seed for all random decisions.
    pub seed: u64,
}

impl Default for FailuresConfig {
    fn default() -> Self {
        Self {
            nodes: 100,
            failed_percent: 50,
            tuning: Tuning { strategy: Strategy::Plumtree, ..Tuning::default() },
            network: Network { latency: Latency::Fixed(Duration::from_millis(10)), ..Network::default() },
            warm_up: 10,
            broadcasts: 5,
            gap_us: Duration::from_secs(1),
            healing_us: Duration::from_secs(20),
            seed: 1,
        }
    }
}

/// Results of the mass failure experiment.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct FailuresResult {
    /// Number of nodes.
    pub nodes: u32,
    /// Number of nodes that crashed.
    pub failed: u32,
    /// Dissemination strategy.
    pub strategy: Strategy,
    /// Number of peers that each node contacts per gossip round. 0 disables anti-entropy repair.
    pub fanout: u32,
    /// Random seed that produced this result.
    pub seed: u64,
    /// Fraction of survivors (0 to 1) that each broadcast reached immediately after the failure, in order.
    pub right_after: Vec<f64>,
    /// Fraction of survivors (0 to 1) that each broadcast reached after recovery, in order.
    pub healed: Vec<f64>,
    /// Time that the last broadcast took to reach its last node, in milliseconds.
    pub healed_last_ms: f64,
}

/// Runs the experiment once. Returns an error if the parameters do not form a valid scenario.
pub fn run(config: &FailuresConfig) -> Result<FailuresResult, ScenarioError> {
    let mut sim = Sim::new(config.to_scenario())?;
    sim.keep_trace(0);
    sim.set_hashing(false);
    let mut rng = Rng::new(hash::part("failures", &[config.seed]));
    run_until_links_established(&mut sim);
    for _ in 0..config.warm_up {
        let node = rng.below(config.nodes.into()) as u32;
        measure_broadcast(&mut sim, node, config.gap_us);
    }
    let failed = (u64::from(config.nodes) * u64::from(config.failed_percent.min(100)) / 100) as u32;
    let failed = failed.min(config.nodes - 1);
    for node in rng.sample(config.nodes, failed) {
        sim.apply(Act::Crash { node }).expect("each node crashes once");
    }
    let mut last_ms = 0.0;
    let mut measure = |sim: &mut Sim| {
        let turns = 0..config.broadcasts;
        let reached = turns.map(|_| {
            let up: Vec<u32> = sim.iter().filter(|node| node.up).map(|node| node.index).collect();
            let node = up[rng.below(up.len() as u64) as usize];
            let reach = measure_broadcast(sim, node, config.gap_us);
            last_ms = reach.last_delivery_latency_us as f64 / 1_000.0;
            f64::from(reach.reached_nodes) / up.len() as f64
        });
        reached.collect::<Vec<f64>>()
    };
    let right_after = measure(&mut sim);
    sim.run_until(sim.now() + config.healing_us, u32::MAX);
    let healed = measure(&mut sim);
    Ok(FailuresResult {
        nodes: config.nodes,
        failed,
        strategy: config.tuning.strategy,
        fanout: config.tuning.fanout,
        seed: config.seed,
        right_after,
        healed,
        healed_last_ms: last_ms,
    })
}

impl FailuresConfig {
    fn to_scenario(&self) -> Scenario {
        Scenario {
            name: "failures".into(),
            seed: self.seed,
            nodes: self.nodes,
            tuning: self.tuning,
            network: self.network,
            ..Scenario::default()
        }
    }
}
