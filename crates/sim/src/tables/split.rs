//! The time and traffic needed to converge after a partition during which both sides wrote.

use super::{Row, Table, format_or_never, run_until_true, traffic_caused_by_writes, traffic_since};
use crate::scenario::{Act, Scenario};
use crate::sim::Sim;
use crate::steady::run_until_links_established;
use rumormill_core::{Duration, Strategy, Tuning};

/// The time and traffic that one simulated cluster needed to converge after a partition.
#[derive(Debug, Clone, Copy)]
pub struct Healed {
    /// Time from healing the partition until convergence. `None` if it exceeded a minute.
    pub took: Option<Duration>,
    /// Bytes sent to replicate the writes of both sides, between healing the partition and convergence.
    pub bytes: u64,
}

/// Partitions a cluster into halves for the duration `apart`, makes `writes` writes on each side, and heals
/// the partition.
pub fn run(nodes: u32, writes: u32, apart: Duration, strategy: Strategy, seed: u64) -> Healed {
    let tuning = Tuning { strategy, ..Tuning::default() };
    let scenario = Scenario { name: "split".into(), seed, nodes, tuning, ..Scenario::default() };
    let mut sim = Sim::new(scenario).expect("a valid scenario");
    sim.keep_trace(0);
    sim.set_hashing(false);
    run_until_links_established(&mut sim);
    let half = nodes / 2;
    sim.apply(Act::Partition { groups: vec![(0..half).collect()] }).expect("the groups are valid");
    let heal_at = sim.now() + apart;
    let pause = Duration::from_micros(apart.as_micros() / 2 / u64::from(writes.max(1)));
    for n in 0..writes {
        for (side, node) in [("left", n % half), ("right", half + n % (nodes - half))] {
            let write = Act::Set { node, key: format!("{side}-{n}"), value: n.into() };
            sim.apply(write).expect("all nodes are running and the value is valid");
        }
        sim.run_until(sim.now() + pause, u32::MAX);
    }
    sim.run_until(heal_at, u32::MAX);
    let before = traffic_caused_by_writes(&sim);
    sim.apply(Act::Heal).expect("healing cannot fail");
    let took = run_until_true(&mut sim, Duration::from_secs(60), Sim::is_converged);
    Healed { took, bytes: traffic_since(traffic_caused_by_writes(&sim), before).bytes }
}

pub(super) fn partition_convergence_table() -> Table {
    let mut rows = Vec::new();
    for (strategy, apart_s) in [(Strategy::Hybrid, 5), (Strategy::Hybrid, 60), (Strategy::Plumtree, 5)] {
        for writes in [10, 100, 1_000] {
            rows.push(partition_convergence_row(strategy, apart_s, writes));
        }
    }
    Table {
        name: "split",
        title: "Convergence after a partition with writes on both sides",
        about: "A cluster of 100 nodes is partitioned into two halves. The nodes of each half write \
                distinct keys, and the partition then heals. After a partition of 5 s, most members of \
                the other half are still suspects. After 60 s, they are marked as down.\n\n\
                The time to converge is the maximum over seeds 1 to 3, in gossip intervals of 1 s. \
                Traffic is the mean size of all rumors, digests, deltas, announcements, grafts and \
                prunes between healing and convergence. The last column divides it by the number of \
                writes on both sides and by the 50 nodes that were missing each write.",
        columns: &[
            "strategy",
            "partition (s)",
            "writes per side",
            "intervals to converge",
            "traffic after healing (kB)",
            "bytes per write and receiving node",
        ],
        rows,
    }
}

fn partition_convergence_row(strategy: Strategy, apart_s: u64, writes: u32) -> Row {
    Box::new(move || {
        let apart = Duration::from_secs(apart_s);
        let runs: Vec<Healed> = (1..=3).map(|seed| run(100, writes, apart, strategy, seed)).collect();
        let took: Option<Vec<u64>> = runs.iter().map(|run| run.took.map(Duration::as_millis)).collect();
        let longest = took.and_then(|took| took.into_iter().max());
        let bytes = runs.iter().map(|run| run.bytes).sum::<u64>() as f64 / runs.len() as f64;
        vec![
            strategy.to_string(),
            apart_s.to_string(),
            writes.to_string(),
            format_or_never(longest.map(|ms| format!("{:.2}", ms as f64 / 1_000.0))),
            format!("{:.0}", bytes / 1_000.0),
            format!("{:.0}", bytes / f64::from(writes * 2 * 50)),
        ]
    })
}
