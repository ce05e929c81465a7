//! The published results on random gossip, as [experiments](crate::experiment): its rounds, and the residue of rumor mongering.

use super::{Row, Table, format_or_never};
use crate::experiment::{Conditions, Measure, Spread, prediction};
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
        about: "The `random` strategy runs with a fanout of 1, a latency of 10 ms and no loss. All nodes start each round together, \
                and a random one makes one write just before a round. The table shows the mean and maximum number of rounds until \
                all nodes have the write, over consecutive seeds starting at 1.\n\n\
                **Comparison (theory).** The engine can pass a write on within a round. The synchronous model, an independent \
                program with 1,000 runs, cannot. The last column has the [formulas](../explore/experiments.md#what-the-model-assumes) \
                for that model, which omit a constant.",
        columns: &[
            "mode",
            "nodes",
            "seeds",
            "nodes reached",
            "mean rounds",
            "max rounds",
            "synchronous model",
            "rounds in theory",
        ],
        rows: rows.collect(),
    }
}

fn gossip_rounds_row(mode: Mode, nodes: u32, runs: u32) -> Row {
    Box::new(move || {
        let conditions = Conditions { nodes, mode, strategy: Strategy::Random, ..Conditions::default() };
        let spreads = run_seeds(&conditions, runs);
        let informed = spreads.iter().map(|spread| spread.informed).min().unwrap_or(0);
        vec![
            mode.to_string(),
            nodes.to_string(),
            runs.to_string(),
            format!("{:.0} %", f64::from(informed) * 100.0 / f64::from(nodes)),
            format_mean(Measure::Rounds, &spreads, 1),
            format_or_never(spreads.iter().filter_map(|spread| spread.rounds).max()),
            format!("{:.1}", theory::synchronous_rounds(mode, nodes, 1_000)),
            format_theory(Measure::Rounds, &conditions, 1),
        ]
    })
}

pub(super) fn rumor_mongering_table() -> Table {
    Table {
        name: "rumors",
        title: "Rumor mongering",
        about: "1,000 nodes push at random, and each stops after k contacts that deliver nothing new. The residue is the \
                fraction of the nodes that never receive the write. The figures are means over the seeds 1 to 20.\n\n\
                **Comparison (theory).** The last column solves s = e^(−(k+1)(1−s)) (Demers et al. 1987).",
        columns: &["k", "residue", "residue in theory"],
        rows: (1..=5).map(rumor_mongering_row).collect(),
    }
}

fn rumor_mongering_row(interest: u32) -> Row {
    Box::new(move || {
        let conditions = Conditions {
            nodes: 1_000,
            strategy: Strategy::Random,
            mode: Mode::Push,
            interest,
            ..Conditions::default()
        };
        let spreads = run_seeds(&conditions, 20);
        vec![
            interest.to_string(),
            format_mean(Measure::Residue, &spreads, 4),
            format_theory(Measure::Residue, &conditions, 4),
        ]
    })
}

fn run_seeds(conditions: &Conditions, runs: u32) -> Vec<Spread> {
    (1..=runs).map(|seed| conditions.run(seed.into()).expect("the conditions are valid")).collect()
}

fn format_mean(measure: Measure, spreads: &[Spread], decimals: usize) -> String {
    let summary = measure.summarise(&spreads.iter().collect::<Vec<_>>());
    let figures = summary.and_then(|summary| summary.figures);
    format_or_never(figures.map(|figures| format!("{:.decimals$}", figures.mean)))
}

fn format_theory(measure: Measure, conditions: &Conditions, decimals: usize) -> String {
    prediction(measure, conditions)
        .map_or_else(|| "–".into(), |theory| format!("{:.decimals$}", theory.value))
}
