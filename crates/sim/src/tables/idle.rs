//! The traffic of an idle cluster.

use super::{Row, Table};
use crate::scenario::{Act, Scenario};
use crate::sim::Sim;
use rumormill_core::{Duration, MessageKind, Strategy, Tuning};

/// The mean traffic of one node in an idle cluster.
#[derive(Debug, Clone, Copy)]
pub struct Idle {
    /// Bytes sent per node and second.
    pub bytes: f64,
    /// Messages sent per node and second.
    pub messages: f64,
    /// Bytes per node and second that are spent on handshakes for new links to random peers. They are
    /// included in `bytes`.
    pub greeting_bytes: f64,
}

/// Makes one write on each of up to 100 nodes, waits for a minute, and then measures the traffic during
/// `span`.
pub fn run(nodes: u32, strategy: Strategy, span: Duration, seed: u64) -> Idle {
    let tuning = Tuning { strategy, ..Tuning::default() };
    let scenario = Scenario { name: "idle".into(), seed, nodes, tuning, ..Scenario::default() };
    let mut sim = Sim::new(scenario).expect("a valid scenario");
    sim.keep_trace(0);
    sim.set_hashing(false);
    for node in 0..nodes.min(100) {
        let write = Act::Set { node, key: format!("key-{node}"), value: node.into() };
        sim.apply(write).expect("all nodes are running and the value is valid");
    }
    sim.run_until(sim.now() + Duration::from_secs(60), u32::MAX);
    let before = sim.totals();
    let greeted = sim.sent_of_kind(MessageKind::Hello).bytes;
    sim.run_until(sim.now() + span, u32::MAX);
    let per = f64::from(nodes) * span.as_micros() as f64 / 1e6;
    Idle {
        bytes: (sim.totals().bytes - before.bytes) as f64 / per,
        messages: (sim.totals().messages - before.messages) as f64 / per,
        greeting_bytes: (sim.sent_of_kind(MessageKind::Hello).bytes - greeted) as f64 / per,
    }
}

pub(super) fn idle_traffic_table() -> Table {
    let mut rows = Vec::new();
    for strategy in [Strategy::Hybrid, Strategy::Plumtree] {
        rows.extend([10, 100, 1_000].map(|nodes| idle_traffic_row(nodes, strategy)));
    }
    Table {
        name: "idle",
        title: "Traffic of an idle cluster",
        about: "The cluster uses the default settings, including a gossip interval of 1 s. Up to 100 \
                nodes make one write each. After a minute, the traffic is measured for 30 s (seed 1).",
        columns: &["strategy", "nodes", "bytes/s per node", "of which handshakes", "messages/s per node"],
        rows,
    }
}

fn idle_traffic_row(nodes: u32, strategy: Strategy) -> Row {
    Box::new(move || {
        let idle = run(nodes, strategy, Duration::from_secs(30), 1);
        vec![
            strategy.to_string(),
            nodes.to_string(),
            format!("{:.0}", idle.bytes),
            format!("{:.0}", idle.greeting_bytes),
            format!("{:.2}", idle.messages),
        ]
    })
}
