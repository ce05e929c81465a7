//! The number of rounds that random gossip needs to reach all nodes, by cluster size.

use super::{Row, Table};
use crate::spread::{self, SpreadConfig};
use crate::theory;
use rumormill_core::{Mode, Strategy};

/// The cluster sizes to measure, each with the number of simulations to run at that size.
const SIZES: [(u32, u32); 4] = [(10, 40), (100, 20), (1_000, 4), (10_000, 1)];

pub(super) fn gossip_rounds_table() -> Table {
    let modes = [Mode::Push, Mode::Pull, Mode::PushPull];
    let rows =
        modes.into_iter().flat_map(|mode| SIZES.map(|(nodes, runs)| gossip_rounds_row(mode, nodes, runs)));
    Table {
        name: "rounds",
        title: "Rounds of random gossip by cluster size",
        about: "The `random` strategy runs with a fanout of 1, synchronous rounds, a latency of 10 ms \
                and no loss. A random node makes one write just before a round. The table shows the \
                mean and maximum number of rounds until all nodes have the write, over consecutive \
                seeds starting at 1.\n\n\
                **Comparison (theory).** Push needs log2 n + ln n + O(1) rounds (Pittel 1987), and \
                push-pull needs log3 n + O(ln ln n) (Karp, Schindelhauer, Shenker and Vöcking, FOCS \
                2000). The last column evaluates these formulas without their constants. No formula is \
                given for pull.",
        columns: &[
            "mode",
            "nodes",
            "seeds",
            "nodes reached",
            "mean rounds",
            "max rounds",
            "rounds in theory",
        ],
        rows: rows.collect(),
    }
}

fn gossip_rounds_row(mode: Mode, nodes: u32, runs: u32) -> Row {
    Box::new(move || {
        let config =
            SpreadConfig { nodes, mode, runs, strategy: Strategy::Random, ..SpreadConfig::default() };
        let results: Vec<_> =
            spread::runs(&config).map(|result| result.expect("a valid configuration")).collect();
        let rounds: Vec<u64> = results.iter().filter_map(|result| result.rounds).collect();
        let informed = results.iter().map(|result| result.informed).min().unwrap_or(0);
        vec![
            mode.to_string(),
            nodes.to_string(),
            runs.to_string(),
            format!("{:.0} %", f64::from(informed) * 100.0 / f64::from(nodes)),
            format!("{:.1}", rounds.iter().sum::<u64>() as f64 / rounds.len().max(1) as f64),
            rounds.iter().max().map_or_else(|| "never".into(), u64::to_string),
            theory::rounds(mode, nodes).map_or_else(|| "–".into(), |rounds| format!("{rounds:.1}")),
        ]
    })
}
