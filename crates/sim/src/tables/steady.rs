//! The cost and hop count of a broadcast once the broadcast tree has formed.

use super::{Row, Table};
use crate::steady::{self, Senders, SteadyConfig};
use rumormill_core::{Strategy, Tuning};

pub(super) fn steady_state_broadcast_table() -> Table {
    let mut rows = Vec::new();
    for nodes in [100, 1_000, 10_000] {
        for senders in [Senders::One, Senders::Random] {
            rows.push(steady_state_broadcast_row(nodes, Strategy::Plumtree, senders));
        }
    }
    rows.push(steady_state_broadcast_row(100, Strategy::Hybrid, Senders::Random));
    rows.push(steady_state_broadcast_row(1_000, Strategy::Hybrid, Senders::Random));
    Table {
        name: "steady",
        title: "Plumtree in the steady state: redundancy and last delivery hop",
        about: "The latency is 10 ms, there is no loss, and anti-entropy repair runs with the default \
                fanout of 1. After 10 broadcasts that build the tree, 20 broadcasts are measured, one \
                per second (seed 1). *Redundancy* is the relative message redundancy (RMR) of the \
                Plumtree paper: m / (n − 1) − 1 for m payload messages and n nodes. The optimum is 0, \
                and repair that overlaps a broadcast is included. *Last hop* is the last delivery hop \
                (LDH): the length of the longest delivery path, averaged over the broadcasts. Message \
                counts are per broadcast.\n\n\
                **Comparison (published).** The Plumtree paper (Leitão, Pereira and Rodrigues, SRDS \
                2007, §4) plots results for 10,000 nodes, with a redundancy near 0 for a single sender \
                in the steady state. The simulator of iroh-gossip reports a redundancy of 0.09 and 5 \
                hops for a single sender at 100 nodes. For random senders it reports 0.38 and 9.5 hops \
                at 100 nodes, and 0.43 and 19.6 hops at 1,000 nodes.",
        columns: &[
            "strategy",
            "nodes",
            "senders",
            "min reach",
            "redundancy",
            "last hop",
            "max hops",
            "time to last node (ms)",
            "payload messages",
            "announcements",
            "grafts",
        ],
        rows,
    }
}

fn steady_state_broadcast_row(nodes: u32, strategy: Strategy, senders: Senders) -> Row {
    Box::new(move || {
        let tuning = Tuning { strategy, ..Tuning::default() };
        let config = SteadyConfig { nodes, tuning, senders, ..SteadyConfig::default() };
        let result = steady::run(&config).expect("a valid configuration");
        vec![
            strategy.to_string(),
            nodes.to_string(),
            match senders {
                Senders::One => "one",
                Senders::Random => "random",
            }
            .into(),
            format!("{:.2} %", result.reached_min * 100.0),
            format!("{:.4}", result.redundancy),
            format!("{:.1}", result.last_hop),
            result.hops_max.to_string(),
            format!("{:.0}", result.last_ms),
            format!("{:.0}", result.payload_messages),
            format!("{:.0}", result.announcements),
            format!("{:.1}", result.grafts),
        ]
    })
}
