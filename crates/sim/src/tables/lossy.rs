//! Propagation time and idle traffic on a network with 1% message loss.

use super::{Row, Table};
use crate::latency::Latency;
use crate::scenario::{Network, PPM, Scenario};
use crate::sim::Sim;
use crate::steady::{measure_broadcast, run_until_links_established};
use rumormill_core::rng::Rng;
use rumormill_core::{Duration, Strategy, Tuning, hash};

const NODES: u32 = 100;
const WRITES: u32 = 50;

pub(super) fn lossy_network_table() -> Table {
    Table {
        name: "lossy",
        title: "Propagation with 1 % message loss",
        about: "The cluster has 100 nodes and loses 1 % of its messages. The latency has a median of \
                1.4 ms and a 99th percentile of 9.2 ms, which approximates an exponential distribution \
                with a mean of 2 ms. Each node contacts three peers every 300 ms. Random nodes make 50 \
                writes, one every 5 s (seed 1).\n\n\
                **Comparison (published).** For the same parameters, the ScaleCube wiki gives 3.2 s \
                until all nodes have a write, and 661 bytes per second and node.",
        columns: &[
            "strategy",
            "mean time to all nodes (ms)",
            "max time to all nodes (ms)",
            "idle bytes/s per node",
        ],
        rows: [Strategy::Random, Strategy::Hybrid, Strategy::Plumtree].map(lossy_network_row).into(),
    }
}

fn lossy_network_row(strategy: Strategy) -> Row {
    Box::new(move || {
        let us = Duration::from_micros;
        let tuning =
            Tuning { strategy, fanout: 3, interval_us: Duration::from_millis(300), ..Tuning::default() };
        let latency = Latency::LongTail { median_us: us(1_400), p99_us: us(9_200) };
        let network = Network { latency, loss_ppm: PPM / 100, ..Network::default() };
        let scenario =
            Scenario { name: "lossy".into(), seed: 1, nodes: NODES, tuning, network, ..Scenario::default() };
        let mut sim = Sim::new(scenario).expect("a valid scenario");
        sim.keep_trace(0);
        sim.set_hashing(false);
        run_until_links_established(&mut sim);
        let mut rng = Rng::new(hash::part("lossy", &[1]));
        let mut took = |sim: &mut Sim| {
            let reach = measure_broadcast(sim, rng.below(NODES.into()) as u32, Duration::from_secs(5));
            if reach.reached_nodes == NODES {
                reach.last_delivery_latency_us as f64 / 1_000.0
            } else {
                f64::INFINITY
            }
        };
        let took: Vec<f64> = (0..WRITES).map(|_| took(&mut sim)).collect();
        let before = sim.totals().bytes;
        let quiet = Duration::from_secs(30);
        sim.run_until(sim.now() + quiet, u32::MAX);
        let bytes = (sim.totals().bytes - before) as f64 / 30.0 / f64::from(NODES);
        vec![
            strategy.to_string(),
            format!("{:.0}", took.iter().sum::<f64>() / f64::from(WRITES)),
            format!("{:.0}", took.iter().copied().fold(0.0, f64::max)),
            format!("{bytes:.0}"),
        ]
    })
}
