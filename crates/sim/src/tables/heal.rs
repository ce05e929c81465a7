//! False positives when a partition heals: a running member is marked as down by a node that could always
//! reach it.

use super::{Row, Table};
use crate::checkers::bounds::suspicion_timeout_max;
use crate::scenario::{Act, Network, Scenario};
use crate::sim::Sim;
use rumormill_core::event::{Event, TraceEvent};
use rumormill_core::rng::Rng;
use rumormill_core::{Duration, NodeId, Status, Tuning};
use std::collections::BTreeSet;

/// Number of simulations per cluster size, each with a different random seed.
const SEEDS: u64 = 1_000;

/// Maximum time by which a simulated partition outlasts the longest suspicion timeout. The shortest partition
/// lasts half of that timeout.
const EXTRA_PARTITION_TIME_MAX: Duration = Duration::from_secs(15);

/// Simulates a partition that heals. Returns `true` if a node marked a member on its own side of the
/// partition as down.
fn partition_causes_false_death(nodes: u32, longest: Duration, seed: u64) -> bool {
    let mut rng = Rng::new(seed);
    let network = Network { loss_ppm: rng.below(10_001) as u32, ..Network::default() };
    let count = if nodes < 10 { 1 } else { 2 + rng.below(23) as u32 };
    let lasts =
        longest / 2 + Duration::from_micros(rng.below((longest / 2 + EXTRA_PARTITION_TIME_MAX).as_micros()));
    let cut_off = rng.sample(nodes, count);
    let scenario = Scenario { name: "heal".into(), seed, nodes, network, ..Scenario::default() };
    let mut sim = Sim::new(scenario).expect("a valid scenario");
    sim.set_hashing(false);
    let away: BTreeSet<NodeId> = cut_off.iter().map(|&node| sim.node(node).id.clone()).collect();
    sim.run_until(sim.now() + Duration::from_secs(5), u32::MAX);
    sim.apply(Act::Partition { groups: vec![cut_off] }).expect("the nodes exist");
    sim.keep_trace(u32::MAX);
    sim.run_until(sim.now() + lasts, u32::MAX);
    sim.apply(Act::Heal).expect("healing cannot fail");
    sim.run_until(sim.now() + Duration::from_secs(30), u32::MAX);
    sim.take_trace().iter().any(|record| match (&record.node, &record.event) {
        (Some(by), TraceEvent::Node(Event::Member { id, status: Status::Down, .. })) => {
            away.contains(by) == away.contains(id)
        }
        _ => false,
    })
}

pub(super) fn false_deaths_after_partition_table() -> Table {
    let row = |nodes: u32| -> Row {
        Box::new(move || {
            let longest = suspicion_timeout_max(&Tuning::default(), nodes);
            let false_deaths =
                (1..=SEEDS).filter(|seed| partition_causes_false_death(nodes, longest, *seed)).count();
            vec![nodes.to_string(), false_deaths.to_string()]
        })
    };
    Table {
        name: "heal",
        title: "False positives when a partition heals",
        about: "A partition isolates one of 6 nodes, or 2 to 24 of 50 nodes. It lasts between half the \
                maximum suspicion timeout and 15 s more than that timeout, and the network loses up to 1 \
                % of all frames. Each row covers 1,000 seeds. The table counts the runs in which a node \
                marked a running member as down although it could always reach that member.",
        columns: &["nodes", "runs with a false death, of 1,000"],
        rows: vec![row(6), row(50)],
    }
}
