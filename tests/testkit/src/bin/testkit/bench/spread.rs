//! Runs `rumormill bench spread` with several cluster sizes, and reports the messages that it counts.

use super::cluster::{Cluster, System};
use super::table::Table;
use anyhow::{Context, Result};
use rumormill_testkit::{consecutive_ports, loopback, stdout_of};
use serde_json::Value;
use std::path::Path;

/// The label of each row, the field of the command's summary that it shows, and its number of decimals.
const METRICS: [(&str, &str, usize); 4] = [
    ("Messages per write", "messages_per_update", 1),
    ("Bytes per write", "bytes_per_update", 0),
    ("Idle messages per second and node", "idle_messages_per_second_per_node", 1),
    ("Idle bytes per second and node", "idle_bytes_per_second_per_node", 0),
];

pub(crate) fn run(program: &Path, quick: bool) -> Result<Table> {
    let cluster = Cluster::new(System::Plain, program, false)?;
    let sizes: &[u16] = if quick { &[5] } else { &[10, 100] };
    let mut header = vec!["Metric".to_owned()];
    let mut summaries = Vec::new();
    for &nodes in sizes {
        header.push(format!("{nodes} nodes"));
        summaries.push(measure(&cluster, nodes, quick)?);
    }
    let mut table = Table::new(&header);
    for (label, field, decimals) in METRICS {
        let mut cells = Vec::new();
        for summary in &summaries {
            let value = summary[field].as_f64().with_context(|| format!("the summary has no {field}"))?;
            cells.push(format!("{value:.decimals$}"));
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
