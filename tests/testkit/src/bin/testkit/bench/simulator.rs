//! Measures the time of `sim run` and `sim spread` for large clusters.

use super::cluster::{Cluster, System};
use super::load::quantile;
use super::table::Table;
use anyhow::Result;
use rumormill_testkit::stdout_of;
use serde_json::{Value, json};
use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Instant;

pub(crate) fn run(program: &Path, quick: bool) -> Result<Table> {
    let nodes = if quick { 20 } else { 1_000 };
    let write = |turn: u32| {
        let set = json!({ "node": turn * 7 % nodes, "key": "key", "value": turn });
        json!({ "at_us": 3_000_000 + turn * 100_000, "act": { "set": set } })
    };
    let acts: Vec<Value> = (0..50).map(write).collect();
    let home = Cluster::new(System::Plain, program, false)?;
    let file = home.log_file(0).with_file_name("scenario.json");
    fs::write(&file, json!({ "nodes": nodes, "until_us": 8_000_000, "acts": acts }).to_string())?;

    let mut table = Table::new(&["Command", "Nodes", "Time"]);
    let time = median_time(home.command().args(["sim", "run"]).arg(&file))?;
    table.add_row("`sim run`", [nodes.to_string(), time]);
    let spread_nodes = (10 * nodes).to_string();
    let time = median_time(home.command().args(["sim", "spread", "--nodes", &spread_nodes]))?;
    table.add_row("`sim spread`", [spread_nodes, time]);
    Ok(table)
}

fn median_time(command: &mut Command) -> Result<String> {
    let mut seconds = Vec::new();
    for _ in 0..3 {
        let started = Instant::now();
        stdout_of(command)?;
        seconds.push(started.elapsed().as_secs_f64());
    }
    Ok(format!("{:.1} s", quantile(seconds, 0.5)))
}
