//! Propagation time and idle traffic on a network with 1% message loss.

use super::{Row, Table};
use crate::latency::Latency;
use crate::scenario::{Network, PPM, Scenario};
use crate::sim::Sim;
use crate::steady::{broadcast, settle};
use rumormill_core::rng::Rng;
use rumormill_core::{Duration, Strategy, Tuning, hash};

const NODES: u32 = 100;
const WRITES: u32 = 50;

pub(super) fn table() -> Table {
    Table {
        name: "lossy",
        title: "Where one message in a hundred gets lost",
        about: "100 nodes; half of the messages take less than 1.4 ms, one in a hundred more than 9.2 ms, as where times are spread \
                exponentially around 2 ms; 1 % get lost. Each node asks three others every 300 ms. 50 writes at random nodes, one \
                each 5 s, seed 1. Published for these figures: 3.2 s until all have a write, and 661 bytes a second and node \
                (ScaleCube, its wiki).",
        columns: &["strategy", "ms until all have it, mean", "most", "quiet, bytes/s per node"],
        rows: [Strategy::Random, Strategy::Hybrid, Strategy::Plumtree].map(row).into(),
    }
}

fn row(strategy: Strategy) -> Row {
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
        settle(&mut sim);
        let mut dice = Rng::new(hash::part("lossy", &[1]));
        let mut took = |sim: &mut Sim| {
            let heard = broadcast(sim, dice.below(NODES.into()) as u32, Duration::from_secs(5));
            if heard.nodes == NODES { heard.last_us as f64 / 1_000.0 } else { f64::INFINITY }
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
