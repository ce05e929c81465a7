//! Checks that every write of a long sequence reaches every node.

use super::{Row, Table, format_or_never, run_until_true, traffic_caused_by_writes, traffic_since};
use crate::scenario::{Act, Network, Scenario};
use crate::sim::Sim;
use crate::steady::run_until_links_established;
use rumormill_core::rng::Rng;
use rumormill_core::store::Key;
use rumormill_core::{Duration, Strategy, Tuning, hash};

/// Results of one run.
#[derive(Debug, Clone, Copy)]
pub struct Arrival {
    /// Number of writes that are missing at the end, summed over all nodes.
    pub missing: u64,
    /// Time from the last write until convergence. `None` if it exceeded two minutes.
    pub took: Option<Duration>,
    /// Number of messages that the writes caused.
    pub messages: u64,
}

/// Writes `updates` distinct keys at random nodes, one per millisecond, and waits for convergence.
pub fn run(nodes: u32, updates: u32, strategy: Strategy, loss_ppm: u32, seed: u64) -> Arrival {
    let tuning = Tuning { strategy, ..Tuning::default() };
    let network = Network { loss_ppm, ..Network::default() };
    let scenario = Scenario { name: "arrival".into(), seed, nodes, tuning, network, ..Scenario::default() };
    let mut sim = Sim::new(scenario).expect("a valid scenario");
    sim.keep_trace(0);
    sim.set_hashing(false);
    let mut rng = Rng::new(hash::part("arrival", &[seed]));
    run_until_links_established(&mut sim);
    let before = traffic_caused_by_writes(&sim);
    for n in 0..updates {
        let node = rng.below(nodes.into()) as u32;
        let write = Act::Set { node, key: format!("u{n}"), value: n.into() };
        sim.apply(write).expect("all nodes are running and the value is valid");
        sim.run_until(sim.now() + Duration::from_millis(1), u32::MAX);
    }
    let took = run_until_true(&mut sim, Duration::from_secs(120), Sim::is_converged);
    let messages = traffic_since(traffic_caused_by_writes(&sim), before).messages;
    let keys: Vec<Key> = (0..updates).map(|n| Key::new(&format!("u{n}")).expect("a short key")).collect();
    let lacking = |engine: &rumormill_core::Engine<rumormill_core::Store>| {
        keys.iter().filter(|key| engine.state().register(key).is_none()).count() as u64
    };
    let missing = sim.iter().filter_map(|node| node.engine).map(lacking).sum();
    Arrival { missing, took, messages }
}

pub(super) fn write_delivery_table() -> Table {
    let mut rows = Vec::new();
    for strategy in [Strategy::Hybrid, Strategy::Plumtree] {
        rows.extend([10, 50, 100].map(|nodes| write_delivery_row(nodes, strategy)));
    }
    Table {
        name: "arrival",
        title: "Delivery of 10,000 writes",
        about: "Random nodes write 10,000 distinct keys, one per millisecond, with the default latency \
                and rate limiter (seed 1). At this rate, the rate limiter causes nodes to batch several \
                writes into one message. At the end, every key is read on every node.",
        columns: &[
            "strategy",
            "nodes",
            "missing writes",
            "time from last write to convergence (ms)",
            "messages per write and receiving node",
        ],
        rows,
    }
}

fn write_delivery_row(nodes: u32, strategy: Strategy) -> Row {
    Box::new(move || {
        let arrival = run(nodes, 10_000, strategy, 0, 1);
        vec![
            strategy.to_string(),
            nodes.to_string(),
            arrival.missing.to_string(),
            format_or_never(arrival.took.map(Duration::as_millis)),
            format!("{:.2}", arrival.messages as f64 / 10_000.0 / f64::from(nodes - 1)),
        ]
    })
}
