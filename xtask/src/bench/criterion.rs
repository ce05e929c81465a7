//! Runs the Criterion benchmarks in `core/benches` and `crates/sim/benches`, and reads their estimates.

use super::results::Table;
use crate::{
    finish, process,
    project::{PACKAGE_PROFILE, Project},
};
use anyhow::{Context, Result, ensure};
use serde_json::Value;
use std::{fs, path::Path};

const PACKAGES: [&str; 2] = ["rumormill-core", "rumormill-sim"];

pub(super) fn run(project: &Project, quick: bool) -> Result<Table> {
    let directory = project.target().join("criterion");
    if directory.exists() {
        fs::remove_dir_all(&directory).context("failed to remove the previous Criterion results")?;
    }
    for package in PACKAGES {
        let mut command = project.cargo();
        command.args(["bench", "--locked", "--profile", PACKAGE_PROFILE]);
        command.args(["--package", package, "--benches", "--", "--noplot"]);
        if quick {
            command.arg("--quick");
        } else {
            command.args(["--warm-up-time", "1", "--measurement-time", "3"]);
        }
        process::run(&mut command)?;
    }
    let mut table = Table::new();
    for file in finish::all_files(&directory)? {
        if file.ends_with("new/benchmark.json") {
            table.push(format_row(&read_json(&file)?, &read_json(&file.with_file_name("estimates.json"))?)?);
        }
    }
    ensure!(!table.is_empty(), "Criterion wrote no estimates to {}", directory.display());
    table.sort();
    table.insert(0, vec!["Benchmark".to_owned(), "Result".to_owned()]);
    Ok(table)
}

fn read_json(path: &Path) -> Result<Value> {
    let bytes = fs::read(path).with_context(|| format!("failed to read {}", path.display()))?;
    Ok(serde_json::from_slice(&bytes)?)
}

fn format_row(benchmark: &Value, estimates: &Value) -> Result<Vec<String>> {
    let name = benchmark["full_id"].as_str().context("the benchmark has no name")?;
    let nanos = estimates["mean"]["point_estimate"].as_f64().context("the estimates have no mean")?;
    let result = match benchmark["throughput"]["Elements"].as_f64() {
        Some(events) => format!("{:.0} events per second", events * 1e9 / nanos),
        None => format_time(nanos as u64),
    };
    Ok(vec![name.to_owned(), result])
}

fn format_time(nanos: u64) -> String {
    match nanos {
        0..10_000 => format!("{nanos} ns"),
        10_000..10_000_000 => format!("{:.1} µs", nanos as f64 / 1e3),
        _ => format!("{:.1} ms", nanos as f64 / 1e6),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn time_uses_a_readable_unit() {
        assert_eq!(format_time(950), "950 ns");
        assert_eq!(format_time(12_340), "12.3 µs");
        assert_eq!(format_time(25_000_000), "25.0 ms");
    }
}
