//! Measures the time of `sim run` for a large cluster.

use super::cluster::{Cluster, System};
use super::load::quantile;
use super::table::Table;
use anyhow::{Context, Result};
use rumormill_testkit::stdout_of;
use serde_json::{Value, json};
use std::fs;
use std::path::Path;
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

    let mut seconds = Vec::new();
    let mut report = Value::Null;
    for _ in 0..3 {
        let started = Instant::now();
        report = serde_json::from_str(&stdout_of(home.command().args(["sim", "run", "--json"]).arg(&file))?)?;
        seconds.push(started.elapsed().as_secs_f64());
    }
    let hash = report["trace_hash"].as_str().context("the report has no trace hash")?;
    let mut table = Table::new(&["Nodes", "Time", "Trace hash"]);
    table.add_row(&nodes.to_string(), [format!("{:.2} s", quantile(seconds, 0.5)), format!("`{hash}`")]);
    Ok(table)
}
