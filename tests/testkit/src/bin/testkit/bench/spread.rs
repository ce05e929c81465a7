//! Runs `rumormill bench spread` with several cluster sizes.

use super::cluster::{Cluster, System};
use super::table::Table;
use anyhow::{Context, Result};
use rumormill_testkit::{consecutive_ports, loopback, stdout_of};
use serde_json::Value;
use std::path::Path;

/// A row of the table, which shows one field of the command's summary.
struct Metric {
    label: &'static str,
    field: &'static str,
    factor: f64,
    decimals: usize,
}

const METRICS: [Metric; 10] = [
    Metric { label: "Latency, median (ms)", field: "median_ms", factor: 1.0, decimals: 1 },
    Metric { label: "Latency, p99 (ms)", field: "p99_ms", factor: 1.0, decimals: 1 },
    Metric { label: "Lost writes", field: "lost", factor: 1.0, decimals: 0 },
    Metric { label: "Messages per write", field: "messages_per_update", factor: 1.0, decimals: 1 },
    Metric { label: "Bytes per write", field: "bytes_per_update", factor: 1.0, decimals: 0 },
    Metric {
        label: "Idle messages per second",
        field: "idle_messages_per_second_per_node",
        factor: 1.0,
        decimals: 1,
    },
    Metric {
        label: "Idle bytes per second",
        field: "idle_bytes_per_second_per_node",
        factor: 1.0,
        decimals: 0,
    },
    Metric {
        label: "Idle CPU (% of a core)",
        field: "cpu_seconds_per_second_per_node_idle",
        factor: 100.0,
        decimals: 2,
    },
    Metric { label: "Resident memory (MB)", field: "rss_bytes_per_node", factor: 1e-6, decimals: 1 },
    Metric { label: "Private memory (MB)", field: "own_bytes_per_node", factor: 1e-6, decimals: 1 },
];

pub(crate) fn run(program: &Path, quick: bool) -> Result<Table> {
    let cluster = Cluster::new(System::Plain, program, false)?;
    let sizes: &[u16] = if quick { &[5] } else { &[10, 50, 100] };
    let mut header = vec!["Metric".to_owned()];
    let mut summaries = Vec::new();
    for &nodes in sizes {
        header.push(format!("{nodes} nodes"));
        summaries.push(measure(&cluster, nodes, quick)?);
    }
    let mut table = Table::new(&header);
    for Metric { label, field, factor, decimals } in METRICS {
        let mut cells = Vec::new();
        for summary in &summaries {
            let value = summary[field].as_f64().with_context(|| format!("the summary has no {field}"))?;
            cells.push(format!("{:.decimals$}", value * factor));
        }
        table.add_row(label, cells);
    }
    Ok(table)
}

fn measure(cluster: &Cluster, nodes: u16, quick: bool) -> Result<Value> {
    eprintln!("measuring {nodes} nodes");
    let mut command = cluster.command();
    command.args(["bench", "spread", "--json", "--processes", "--interval-ms", "1000"]);
    command.args(["--key-file", "rumormill/key"]);
    command.args(["--nodes", &nodes.to_string(), "--listen", &loopback(consecutive_ports(nodes))]);
    command.args(["--updates", if quick { "20" } else { "100" }]);
    command.args(["--idle-s", if quick { "2" } else { "10" }]);
    let output = stdout_of(&mut command)?;
    let summary = output.lines().last().context("the benchmark printed no summary")?;
    serde_json::from_str(summary).context("the summary is not JSON")
}
