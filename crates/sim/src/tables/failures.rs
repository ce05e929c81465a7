//! Broadcast reliability after many nodes fail simultaneously.

use super::{Row, Table};
use crate::failures::{self, FailuresConfig};
use rumormill_core::Duration;

/// Cluster size. The HyParView and Plumtree papers use 10,000 nodes, which is too expensive to simulate here,
/// because every survivor learns of every failure.
const NODES: u32 = 300;

pub(super) fn mass_failure_table() -> Table {
    let rows = [10, 20, 30, 40, 50, 60, 70, 80].map(mass_failure_row);
    Table {
        name: "failures",
        title: "Plumtree after a simultaneous failure of 10 % to 80 % of the nodes",
        about: "The cluster has 300 nodes, a latency of 10 ms and default anti-entropy repair (seed 1). \
                Random survivors send five broadcasts, one per second, immediately after the failure and \
                again 40 s later, when the cluster has recovered. *Reach* is the fraction of survivors \
                that receive a broadcast before the next one starts.\n\n\
                **Comparison (published).** The papers on HyParView (Leitão, Pereira and Rodrigues, DSN \
                2007) and on Plumtree, which builds on it (SRDS 2007), plot reliability against the \
                fraction of failed nodes for 10,000 nodes. As in HyParView, a Rumormill node replaces a \
                neighbour as soon as the connection to it breaks. Unlike in HyParView, it knows all \
                members, so it always finds a replacement.",
        columns: &[
            "failed nodes",
            "reach of first broadcast",
            "mean reach after failure",
            "min reach after recovery",
            "time to last node after recovery (ms)",
        ],
        rows: rows.into(),
    }
}

fn mass_failure_row(failed_percent: u8) -> Row {
    Box::new(move || {
        let healing_us = Duration::from_secs(40);
        let config = FailuresConfig { nodes: NODES, failed_percent, healing_us, ..FailuresConfig::default() };
        let result = failures::run(&config).expect("a valid configuration");
        let percent = |part: f64| format!("{:.1} %", part * 100.0);
        let mean = result.right_after.iter().sum::<f64>() / result.right_after.len().max(1) as f64;
        vec![
            format!("{failed_percent} %"),
            percent(result.right_after.first().copied().unwrap_or(0.0)),
            percent(mean),
            percent(result.healed.iter().copied().fold(1.0, f64::min)),
            format!("{:.0}", result.healed_last_ms),
        ]
    })
}
