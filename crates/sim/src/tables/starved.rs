//! False positives when some processes are starved of CPU time: they read incoming frames late, while their
//! timers fire on time.

use super::detection::{FalsePositives, plain};
use super::{Row, Table};
use crate::latency::Latency;
use crate::scenario::{Act, Network, Scenario};
use crate::sim::{NodeView, Sim};
use rumormill_core::rng::Rng;
use rumormill_core::{Duration, NodeId, Tuning};
use std::collections::BTreeSet;

/// Simulates a cluster with some CPU-starved nodes, and returns the running members that were wrongly
/// suspected or marked as down.
fn simulate_cpu_starvation(nodes: u32, tuning: Tuning, seed: u64) -> FalsePositives {
    let mut rng = Rng::new(seed);
    let ms = Duration::from_millis;
    let network = Network { loss_ppm: 10_000 + rng.below(40_001) as u32, ..Network::default() };
    let count = (u64::from(nodes) * (1 + rng.below(10))).div_ceil(100) as u32;
    let scenario = Scenario { name: "starved".into(), seed, nodes, network, tuning, ..Scenario::default() };
    let mut sim = Sim::new(scenario).expect("a valid scenario");
    sim.set_hashing(false);
    sim.keep_trace(u32::MAX);
    let starved = rng.sample(nodes, count);
    let by = Some(Latency::Uniform { min_us: ms(500), max_us: ms(2_500) });
    let is_healthy = |node: &NodeView<'_>| !starved.contains(&node.index);
    let healthy: BTreeSet<NodeId> = sim.iter().filter(is_healthy).map(|node| node.id.clone()).collect();
    starved.iter().for_each(|&node| sim.apply(Act::ReadLate { node, by }).expect("the node exists"));
    sim.run_until(sim.now() + Duration::from_secs(120), u32::MAX);
    let mut false_positives = FalsePositives::default();
    false_positives.collect_from_trace(&mut sim, &healthy);
    false_positives
}

pub(super) fn cpu_starvation_table() -> Table {
    let row = |nodes: u32, seeds: u64, detector: &'static str, tuning: Tuning| -> Row {
        Box::new(move || {
            let mut counts = [0; 3];
            for seed in 1..=seeds {
                let FalsePositives { healthy_marked_down, impaired_marked_down, impaired_suspected, .. } =
                    simulate_cpu_starvation(nodes, tuning, seed);
                counts = [
                    counts[0] + healthy_marked_down.len(),
                    counts[1] + impaired_marked_down.len(),
                    counts[2] + impaired_suspected.len(),
                ];
            }
            let a_run = counts.map(|count| format!("{:.2}", count as f64 / seeds as f64));
            [nodes.to_string(), seeds.to_string(), detector.into()].into_iter().chain(a_run).collect()
        })
    };
    let usual = Tuning::default();
    Table {
        name: "starved",
        title: "False positives with CPU-starved members",
        about: "Between 1 and 10 % of the members read each frame 0.5 to 2.5 s late, while their timers \
                fire on time. The network loses 1 to 5 % of all frames, and each run lasts 120 s. The \
                table counts the members that any node suspected or marked as down, once per \
                incarnation. *SWIM* and *Lifeguard* are defined in the previous section.\n\n\
                **Comparison (published, from kinship's simulator).** At 50 members, kinship reports \
                0.9 to 4.5 false deaths per run with SWIM, and 0 to 0.18 with Lifeguard \
                (`bytevader/kinship/docs/results/lifeguard.md`).",
        columns: &[
            "nodes",
            "seeds",
            "detector",
            "healthy members marked down per run",
            "starved members marked down per run",
            "starved members suspected per run",
        ],
        rows: vec![
            row(50, 200, "SWIM", plain(usual)),
            row(50, 200, "Lifeguard", usual),
            row(200, 10, "SWIM", plain(usual)),
            row(200, 10, "Lifeguard", usual),
        ],
    }
}
