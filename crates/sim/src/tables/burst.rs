//! Delivery latency when all nodes write within a few seconds.

use super::{Row, Table};
use crate::scenario::{Act, Scenario};
use crate::sim::Sim;
use rumormill_core::store::Key;
use rumormill_core::{Duration, Instant, Strategy, Tuning};

/// Length of the burst. The nodes make their writes at even intervals over this period.
const SPAN: Duration = Duration::from_secs(4);

/// Interval at which each node's store is checked for newly delivered writes.
const SAMPLE_INTERVAL: Duration = Duration::from_millis(20);

/// Simulates a burst of writes, and returns the time that each write took to reach each other node, in
/// ascending order.
fn measure_burst_latencies(nodes: u32, strategy: Strategy) -> Vec<Duration> {
    let tuning = Tuning { strategy, ..Tuning::default() };
    let mut sim = Sim::new(Scenario { name: "burst".into(), nodes, tuning, ..Scenario::default() })
        .expect("a valid scenario");
    sim.keep_trace(0);
    sim.set_hashing(false);
    sim.run_until(sim.now() + Duration::from_secs(30), u32::MAX);
    let start = sim.now();
    let mut written: Vec<(Key, Instant)> = Vec::new();
    // For each node, the indices in `written` of the writes that it has not received yet.
    let mut lacking: Vec<Vec<u32>> = vec![Vec::new(); nodes as usize];
    let mut took = Vec::new();
    while (written.len() < nodes as usize || lacking.iter().any(|lacks| !lacks.is_empty()))
        && sim.now().since(start) < SPAN * 60
    {
        let now = sim.now();
        let due = (now.since(start) + SAMPLE_INTERVAL).as_micros() * u64::from(nodes) / SPAN.as_micros();
        for node in written.len() as u32..due.min(nodes.into()) as u32 {
            let key = format!("of-{node}");
            let write = Act::Set { node, key: key.clone(), value: "x".repeat(48).into() };
            sim.apply(write).expect("the node is running and the value is valid");
            let number = written.len() as u32;
            (0..nodes).filter(|other| *other != node).for_each(|other| lacking[other as usize].push(number));
            written.push((Key::new(&key).expect("a short key"), now));
        }
        sim.run_until(now + SAMPLE_INTERVAL, u32::MAX);
        for (node, lacks) in sim.iter().zip(&mut lacking) {
            let state = node.engine.expect("no node stops").state();
            lacks.retain(|write| {
                let (key, at) = &written[*write as usize];
                let has = state.register(key).is_some();
                took.extend(has.then(|| sim.now().since(*at)));
                !has
            });
        }
    }
    took.sort_unstable();
    took
}

pub(super) fn write_burst_table() -> Table {
    Table {
        name: "burst",
        title: "A burst of writes from all nodes",
        about: "Each node writes a 48-byte value to its own key. The writes are spread evenly over 4 s, \
                with default settings (seed 1). Deliveries are sampled every 20 ms, and the table shows \
                percentiles of their latency.\n\n\
                **Comparison (published, from kinship's simulator).** For kinship, the p50, p99 and \
                maximum are 0.40, 0.76 and 1.26 s at 100 nodes, and 1.5, 14.6 and 34 s at 1,000 nodes \
                (`bytevader/kinship/docs/results/digest.md`).",
        columns: &["strategy", "nodes", "p50 latency (s)", "p99 latency (s)", "max latency (s)"],
        rows: vec![
            write_burst_row(Strategy::Hybrid, 100),
            write_burst_row(Strategy::Plumtree, 100),
            write_burst_row(Strategy::Hybrid, 1_000),
            write_burst_row(Strategy::Plumtree, 1_000),
        ],
    }
}

fn write_burst_row(strategy: Strategy, nodes: u32) -> Row {
    Box::new(move || {
        let took = measure_burst_latencies(nodes, strategy);
        let all = nodes as usize * (nodes as usize - 1);
        let seconds = |percent: usize| match took.get((all * percent).div_ceil(100) - 1) {
            Some(took) => format!("{:.2}", took.as_millis() as f64 / 1_000.0),
            None => "never".into(),
        };
        vec![strategy.to_string(), nodes.to_string(), seconds(50), seconds(99), seconds(100)]
    })
}
