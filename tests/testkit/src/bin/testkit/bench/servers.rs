//! Puts the same load on three nodes of Rumormill, NATS, etcd and Consul.

use super::cluster::{Client, Cluster, System, find_on_path};
use super::load::{CONNECTIONS, KEYS, Limit, Load, quantile, random_key_number};
use super::table::Table;
use anyhow::{Context, Result};
use rumormill_testkit::usage;
use std::path::Path;
use std::time::Duration;
use tokio::time::sleep;

/// Time for the nodes to replicate and save the last writes of a load.
const SETTLING_TIME: Duration = Duration::from_millis(500);

/// The resources that the three nodes have used since their start.
#[derive(Default)]
struct Usage {
    cpu_time: Duration,
    disk_bytes: u64,
}

/// One figure from one round.
struct Figure {
    label: &'static str,
    value: f64,
    unit: &'static str,
    decimals: usize,
}

pub(crate) async fn run(program: &Path, quick: bool) -> Result<Table> {
    let rounds = if quick { 1 } else { 5 };
    let span = Duration::from_millis(if quick { 500 } else { 3_000 });
    let mut systems = Vec::new();
    for system in [System::Default, System::Durable, System::Plain, System::Acknowledged] {
        systems.push((system, program.to_owned()));
    }
    for (system, name) in [(System::Nats, "nats-server"), (System::Etcd, "etcd"), (System::Consul, "consul")]
    {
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
        table.add_row(figure.label, results.iter().map(|rounds| format_median_and_range(rounds, row)));
    }
    Ok(table)
}

fn format_median_and_range(rounds: &[Vec<Figure>], row: usize) -> String {
    let Figure { unit, decimals, .. } = rounds[0][row];
    let values: Vec<f64> = rounds.iter().map(|figures| figures[row].value).collect();
    let lowest = values.iter().copied().fold(f64::INFINITY, f64::min);
    let highest = values.iter().copied().fold(0.0, f64::max);
    let median = quantile(values, 0.5);
    format!("{median:.decimals$}{unit} ({lowest:.decimals$}–{highest:.decimals$})")
}

async fn settled_usage(cluster: &Cluster) -> Result<Usage> {
    sleep(SETTLING_TIME).await;
    let mut total = Usage::default();
    for node in 0..3 {
        let pid = cluster.pid(node)?;
        total.cpu_time += usage::cpu_time(pid)?;
        total.disk_bytes += usage::disk_bytes_written(pid)?;
    }
    Ok(total)
}

async fn measure(system: System, program: &Path, span: Duration) -> Result<Vec<Figure>> {
    let mut cluster = Cluster::start_three(system, program).await?;
    let leader = cluster.leader().await?;
    let follower = (leader + 1) % 3;
    let idle_mb = cluster.resident_mb(follower)?;

    let to_leader = async || cluster.connect(leader).await;
    let to_follower = async || cluster.connect(follower).await;
    let create = async |client: &mut Client, number| cluster.put(client, number).await;
    let write = async |client: &mut Client, number| cluster.put(client, random_key_number(number)).await;
    let read = async |client: &mut Client, number| cluster.get(client, random_key_number(number)).await;

    let single = Load::run_with(1, Limit::Requests(200), &to_leader, &write).await?;
    Load::run_with(4 * CONNECTIONS, Limit::Requests(KEYS), &to_leader, create).await?;
    let before = settled_usage(&cluster).await?;
    let writes = Load::run_with(CONNECTIONS, Limit::Time(span), &to_leader, &write).await?;
    let after = settled_usage(&cluster).await?;
    let reads = Load::run_with(CONNECTIONS, Limit::Time(span), to_follower, read).await?;

    let write_count = writes.request_count() as f64;
    let cpu_us = (after.cpu_time - before.cpu_time).as_secs_f64() * 1e6 / write_count;
    let disk_kb = (after.disk_bytes - before.disk_bytes) as f64 / 1e3 / write_count;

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
        Figure { label: "CPU time per write", value: cpu_us, unit: " µs", decimals: 0 },
        Figure { label: "Disk bytes per write", value: disk_kb, unit: " kB", decimals: 1 },
        Figure { label: "Reads per second", value: reads.per_second(), unit: "", decimals: 0 },
        Figure { label: "Next write after a crash", value: failover_ms, unit: " ms", decimals: 0 },
        Figure { label: "Resident memory, idle", value: idle_mb, unit: " MB", decimals: 0 },
    ])
}
