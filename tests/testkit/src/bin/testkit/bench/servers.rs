//! Puts the same load on three nodes of Rumormill, etcd and Consul.

use super::cluster::{Cluster, System};
use super::load::{CONNECTIONS, KEYS, Limit, Load, quantile};
use super::table::Table;
use anyhow::{Context, Result};
use std::env;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// One figure from one round.
struct Figure {
    label: &'static str,
    value: f64,
    unit: &'static str,
    decimals: usize,
}

pub(crate) async fn run(program: &Path, quick: bool) -> Result<Table> {
    let rounds = if quick { 1 } else { 3 };
    let span = Duration::from_millis(if quick { 500 } else { 5_000 });
    let mut systems = vec![(System::Plain, program.to_owned()), (System::Acknowledged, program.to_owned())];
    for (system, name) in [(System::Etcd, "etcd"), (System::Consul, "consul")] {
        match find_on_path(name) {
            Ok(program) => systems.push((system, program)),
            Err(error) if quick => eprintln!("SKIPPED: {error}"),
            Err(error) => return Err(error),
        }
    }
    // The systems take turns, so that a change in the machine's speed affects all of them.
    let mut results: Vec<Vec<Vec<Figure>>> = systems.iter().map(|_| Vec::new()).collect();
    for round in 1..=rounds {
        for ((system, program), rounds_of_system) in systems.iter().zip(&mut results) {
            eprintln!("round {round} of {rounds}: {system:?}");
            let figures = measure(*system, program, span).await;
            rounds_of_system.push(figures.with_context(|| format!("failed to measure {system:?}"))?);
        }
    }
    let mut header = vec!["Metric".to_owned()];
    for (system, program) in &systems {
        header.push(system.title(program)?);
    }
    let mut table = Table::new(&header);
    for (row, figure) in results[0][0].iter().enumerate() {
        table.add_row(figure.label, results.iter().map(|rounds| format_median(rounds, row)));
    }
    Ok(table)
}

fn format_median(rounds: &[Vec<Figure>], row: usize) -> String {
    let Figure { unit, decimals, .. } = rounds[0][row];
    let median = quantile(rounds.iter().map(|figures| figures[row].value).collect(), 0.5);
    format!("{median:.decimals$}{unit}")
}

fn find_on_path(name: &str) -> Result<PathBuf> {
    let path = env::var_os("PATH").unwrap_or_default();
    let mut candidates = env::split_paths(&path).map(|directory| directory.join(name));
    candidates.find(|file| file.is_file()).with_context(|| format!("the comparison needs `{name}` on PATH"))
}

async fn measure(system: System, program: &Path, span: Duration) -> Result<Vec<Figure>> {
    let mut cluster = Cluster::start_three(system, program).await?;
    let leader = cluster.leader().await?;
    let follower = (leader + 1) % 3;
    let idle_mb = cluster.resident_mb(follower)?;

    let write = |number| cluster.write(number % KEYS);
    let single = Load::run(cluster.port(leader), 1, Limit::Requests(200), write).await?;
    let writes = Load::run(cluster.port(leader), CONNECTIONS, Limit::Time(span), write).await?;
    let reads =
        Load::run(cluster.port(follower), CONNECTIONS, Limit::Time(span), |_| cluster.read(0)).await?;

    let leader = cluster.leader().await?;
    cluster.kill(leader);
    let failover_ms = cluster.first_write((leader + 1) % 3).await?.as_secs_f64() * 1e3;
    Ok(vec![
        Figure { label: "Writes per second", value: writes.per_second(), unit: "", decimals: 0 },
        Figure {
            label: "Write latency under load, median",
            value: writes.latency_ms(0.5),
            unit: " ms",
            decimals: 1,
        },
        Figure {
            label: "Write latency under load, p99",
            value: writes.latency_ms(0.99),
            unit: " ms",
            decimals: 1,
        },
        Figure {
            label: "Write latency on one connection, median",
            value: single.latency_ms(0.5),
            unit: " ms",
            decimals: 2,
        },
        Figure { label: "Local reads per second", value: reads.per_second(), unit: "", decimals: 0 },
        Figure { label: "Next write after a crash", value: failover_ms, unit: " ms", decimals: 0 },
        Figure { label: "Resident memory, idle", value: idle_mb, unit: " MB", decimals: 0 },
    ])
}
