//! The number of messages needed to converge after concurrent writes to one key.

use super::{Row, Table, format_or_never, run_until_true, traffic_caused_by_writes, traffic_since};
use crate::scenario::{Act, Scenario};
use crate::sim::Sim;
use crate::steady::run_until_links_established;
use rumormill_core::{Duration, Strategy, Tuning};

/// Results of one run.
#[derive(Debug, Clone, Copy)]
pub struct Settled {
    /// Number of messages that the concurrent writes caused, counted until 5 s after the cluster converged.
    pub messages: u64,
    /// Time until the cluster had converged and no rumor or delta was queued or in flight. `None` if it
    /// exceeded 300 s.
    pub took: Option<Duration>,
}

/// Makes the first `edits` nodes write the same key simultaneously, and waits for convergence.
pub fn run(nodes: u32, edits: u32, strategy: Strategy, seed: u64) -> Settled {
    let tuning = Tuning { strategy, ..Tuning::default() };
    let scenario = Scenario { name: "edits".into(), seed, nodes, tuning, ..Scenario::default() };
    let mut sim = Sim::new(scenario).expect("a valid scenario");
    sim.keep_trace(0);
    sim.set_hashing(false);
    run_until_links_established(&mut sim);
    let before = traffic_caused_by_writes(&sim);
    for node in 0..edits {
        let edit = Act::Set { node, key: "shared".into(), value: node.into() };
        sim.apply(edit).expect("all nodes are running and the value is valid");
    }
    let took = run_until_true(&mut sim, Duration::from_secs(300), |sim| {
        sim.is_converged() && !sim.has_pending_data()
    });
    // Include the remaining messages of rounds that started before convergence.
    sim.run_until(sim.now() + Duration::from_secs(5), u32::MAX);
    Settled { messages: traffic_since(traffic_caused_by_writes(&sim), before).messages, took }
}

pub(super) fn concurrent_writes_table() -> Table {
    let mut rows = Vec::new();
    for strategy in [Strategy::Hybrid, Strategy::Plumtree, Strategy::Random] {
        for (nodes, edits) in [(8, 8), (16, 1), (16, 4), (16, 16), (32, 8), (32, 32), (64, 64)] {
            rows.push(concurrent_writes_row(nodes, edits, strategy));
        }
    }
    Table {
        name: "edits",
        title: "Concurrent writes to one key",
        about: "Several nodes write the same key in the same microsecond. The table counts all messages \
                that these writes cause (rumors, digests, deltas, announcements, grafts and prunes) \
                until 5 s after the cluster has converged and no payload is in flight. These are the \
                first writes of the run, so Plumtree has not built its tree yet. The results cover seeds \
                1 to 3. The cost is linear in nodes and writes if the last column does not grow.",
        columns: &[
            "strategy",
            "nodes",
            "writes",
            "mean messages",
            "max messages",
            "max time to converge (ms)",
            "messages per node and write",
        ],
        rows,
    }
}

fn concurrent_writes_row(nodes: u32, edits: u32, strategy: Strategy) -> Row {
    Box::new(move || {
        let runs: Vec<Settled> = (1..=3).map(|seed| run(nodes, edits, strategy, seed)).collect();
        let mean = runs.iter().map(|run| run.messages).sum::<u64>() as f64 / runs.len() as f64;
        let took: Option<Vec<u64>> = runs.iter().map(|run| run.took.map(Duration::as_millis)).collect();
        vec![
            strategy.to_string(),
            nodes.to_string(),
            edits.to_string(),
            format!("{mean:.0}"),
            format_or_never(runs.iter().map(|run| run.messages).max()),
            format_or_never(took.and_then(|took| took.into_iter().max())),
            format!("{:.2}", mean / f64::from(nodes * edits)),
        ]
    })
}
