//! Write delivery and membership traffic while nodes join, restart or crash.

use super::{Row, Table};
use crate::scenario::{Act, Scenario, Start};
use crate::sim::Sim;
use rumormill_core::{Duration, MessageKind};

/// The kind of membership change that takes place while writes are being measured.
#[derive(Debug, Clone, Copy)]
enum MembershipChange {
    /// All nodes join through one seed simultaneously.
    Forms,
    /// Every tenth node restarts, one at a time.
    Rolling,
    /// Every tenth node crashes and restarts about every 10 s.
    Churn,
    /// Every tenth node crashes at the same time.
    Crash,
}

/// Membership traffic and write delivery statistics of one simulation.
#[derive(Debug, Clone, Copy, Default)]
struct MembershipChangeCost {
    /// Number of membership messages. `membership_bytes` is their total size.
    membership_messages: u64,
    membership_bytes: u64,
    /// Number of times a write was delivered to a node that never stops.
    write_deliveries: u64,
    deliveries_by_repair: u64,
    /// Longest time that a write took to reach a node.
    write_latency_max: Duration,
}

fn measure_membership_change(nodes: u32, change: MembershipChange) -> MembershipChangeCost {
    let start = if matches!(change, MembershipChange::Forms) { Start::Join } else { Start::Known };
    let mut sim = Sim::new(Scenario { name: "restarts".into(), nodes, start, ..Scenario::default() })
        .expect("a valid scenario");
    sim.keep_trace(0);
    sim.set_hashing(false);
    if start == Start::Known {
        sim.run_until(sim.now() + Duration::from_secs(60), u32::MAX);
    }
    let restarted_nodes: Vec<u32> = (0..nodes).filter(|node| node % 10 == 5).collect();
    let before = sim.sent_of_kind(MessageKind::Members);
    match change {
        MembershipChange::Crash => restarted_nodes.iter().for_each(|node| {
            sim.apply(Act::Crash { node: *node }).expect("the node is running");
        }),
        MembershipChange::Churn => {
            let up_us = Duration::from_secs(10);
            let down_us = Duration::from_secs(2);
            let until_us = sim.now().since(rumormill_core::Instant::ZERO) + Duration::from_secs(60);
            let churn = Act::Churn { nodes: restarted_nodes.clone(), up_us, down_us, data: true, until_us };
            sim.apply(churn).expect("the nodes exist");
        }
        _ => {}
    }
    let mut cost = MembershipChangeCost::default();
    for turn in 0..60 {
        let next =
            if matches!(change, MembershipChange::Rolling) { restarted_nodes.get(turn / 3) } else { None };
        if let Some(&node) = next {
            match turn % 3 {
                0 => sim.apply(Act::Leave { node }).expect("the node is running"),
                1 => sim.apply(Act::Restart { node, data: true, moved: false }).expect("the node has left"),
                _ => {}
            }
        }
        let writer = (turn as u32 * 7) % nodes / 10 * 10;
        let write = Act::Set { node: writer, key: format!("k{turn}"), value: true.into() };
        sim.apply(write).expect("the writing node keeps running");
        sim.run_until(sim.now() + Duration::from_secs(1), u32::MAX);
        let watch = sim.latest().expect("there was a write");
        let stay = (0..nodes).filter(|node| node % 10 != 5);
        for delivery in stay.filter_map(|node| watch.delivery(node)).filter(|delivery| delivery.hops > 0) {
            cost.write_deliveries += 1;
            cost.deliveries_by_repair +=
                u64::from(delivery.by.is_some_and(|(kind, _)| kind == MessageKind::Delta));
            cost.write_latency_max = cost.write_latency_max.max(delivery.at.since(watch.at));
        }
    }
    let after = sim.sent_of_kind(MessageKind::Members);
    cost.membership_messages = after.messages - before.messages;
    cost.membership_bytes = after.bytes - before.bytes;
    cost
}

pub(super) fn membership_change_table() -> Table {
    Table {
        name: "restarts",
        title: "Writes during membership changes",
        about: "The cluster receives one write per second for a minute, with default settings (seed 1). \
                Each row applies one kind of membership change during that minute:\n\n\
                - All nodes join simultaneously.\n\
                - Every tenth node restarts, one every 3 s.\n\
                - Every tenth node is down for 2 s about every 10 s.\n\
                - Every tenth node crashes permanently at the time of the first write.\n\n\
                The percentages are fractions of the expected deliveries to nodes that keep running. \
                Only deliveries within one second of the write are counted.",
        columns: &[
            "scenario",
            "nodes",
            "delivered within 1 s",
            "delivered by repair",
            "max latency (ms)",
            "membership messages per node",
            "membership traffic per node (kB)",
        ],
        rows: vec![
            membership_change_row("all join simultaneously", 200, MembershipChange::Forms),
            membership_change_row("rolling restart of 20", 200, MembershipChange::Rolling),
            membership_change_row("20 crash and restart repeatedly", 200, MembershipChange::Churn),
            membership_change_row("100 crash simultaneously", 1_000, MembershipChange::Crash),
        ],
    }
}

fn membership_change_row(what: &'static str, nodes: u32, change: MembershipChange) -> Row {
    Box::new(move || {
        let cost = measure_membership_change(nodes, change);
        let expected = f64::from(60 * (nodes - nodes / 10 - 1));
        let per_node = |count: u64| count as f64 / f64::from(nodes);
        vec![
            what.into(),
            nodes.to_string(),
            format!("{:.2} %", cost.write_deliveries as f64 / expected * 100.0),
            format!("{:.2} %", cost.deliveries_by_repair as f64 / expected * 100.0),
            cost.write_latency_max.as_millis().to_string(),
            format!("{:.1}", per_node(cost.membership_messages)),
            format!("{:.1}", per_node(cost.membership_bytes) / 1_000.0),
        ]
    })
}
