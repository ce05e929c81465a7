//! Benchmarks three-node clusters of Rumormill, etcd and Consul with the same load, and prints the results as
//! Markdown. `cargo xtask bench servers` runs it.
//!
//! Usage: `compare RUMORMILL [--quick | --history | --memory | --stalls | --reads OTHER | --form NODES | --hubs NODES]`, where `RUMORMILL` is the path of the binary to measure. etcd
//! and Consul are taken from `PATH`. All clusters listen only on loopback. `--history` compares Rumormill with and
//! without its history instead. `--memory` and `--stalls` measure the cost of large reads, and `--reads` compares the read
//! throughput with that of the binary `OTHER`. `--form` and `--hubs` start many processes together.

mod cluster;
mod formation;
mod load;
mod memory;
mod reader;
mod stalls;

use anyhow::{Context, Result, ensure};
use cluster::{Cluster, System};
use load::{Connection, Limit, Load, Request};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};
use tokio::time::sleep;

/// Number of concurrent connections in a throughput measurement.
const CONNECTIONS: usize = 16;

/// Number of distinct keys that a throughput measurement writes.
const KEYS: u64 = 10_000;

/// Number of pairs of clusters that are started to find the cost of the history. The throughput of two identical
/// clusters differs by several percent for as long as they run.
const HISTORY_ROUNDS: u32 = 6;

/// Number of two-second turns per cluster. A history of the default size is full after about half of them.
const HISTORY_TURNS: u32 = 10;

/// The rows of the table: each has a label, a unit and a number of decimal places.
const ROWS: [(&str, &str, usize); 7] = [
    ("Writes per second", "", 0),
    ("Write latency under that load, median", " ms", 1),
    ("Write latency under that load, p99", " ms", 1),
    ("Write latency on one connection, median", " ms", 2),
    ("Local reads per second", "", 0),
    ("Next write after the leader (in Rumormill, any node) is killed", " ms", 0),
    ("Resident memory, idle", " MB", 0),
];

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<()> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let (rumormill, is_quick) = match &arguments[..] {
        [program] => (PathBuf::from(program), false),
        [program, flag] if flag == "--quick" => (PathBuf::from(program), true),
        [program, flag] if flag == "--history" => return history_cost(Path::new(program)).await,
        [program, flag] if flag == "--memory" => return memory::run(Path::new(program)).await,
        [program, flag] if flag == "--stalls" => return stalls::run(Path::new(program)).await,
        [program, flag, other] if flag == "--reads" => {
            return read_rates(Path::new(program), Path::new(other)).await;
        }
        [program, flag, nodes] if flag == "--form" || flag == "--hubs" => {
            let layout = if flag == "--hubs" { formation::Layout::TwoHubs } else { formation::Layout::Flat };
            return formation::run(
                Path::new(program),
                nodes.parse().context("invalid number of nodes")?,
                layout,
            )
            .await;
        }
        _ => anyhow::bail!(
            "usage: compare RUMORMILL [--quick | --history | --memory | --stalls | --reads OTHER | --form NODES | --hubs NODES]"
        ),
    };
    let (rounds, seconds, keys) = if is_quick { (1, 2, 100_000) } else { (3, 5, 1_000_000) };
    let mut systems = vec![(System::Plain, rumormill.clone()), (System::Acknowledged, rumormill.clone())];
    let mut missing = Vec::new();
    for (system, name) in [(System::Etcd, "etcd"), (System::Consul, "consul")] {
        match on_path(name) {
            Some(program) => systems.push((system, program)),
            None => missing.push(format!("\n`{name}` was not measured, because it is not on `PATH`.")),
        }
    }
    // The systems take turns, so that a change in the machine's speed affects all of them.
    let mut results = vec![Vec::new(); systems.len()];
    for round in 1..=rounds {
        for ((system, program), results) in systems.iter().zip(&mut results) {
            let result = measure(*system, program, Duration::from_secs(seconds)).await;
            let result = result.with_context(|| format!("failed to measure {system:?}"))?;
            eprintln!("round {round} of {rounds}: {system:?}: {result:.2?}");
            results.push(result);
        }
    }
    let titles = systems.iter().map(|(system, program)| system.title(program)).collect::<Result<Vec<_>>>()?;
    println!("| Metric | {} |\n|---|{}", titles.join(" | "), "---|".repeat(titles.len()));
    for (row, (label, unit, places)) in ROWS.into_iter().enumerate() {
        let median =
            |results: &Vec<[f64; 7]>| load::quantile(results.iter().map(|it| it[row]).collect(), 0.5);
        let cells: Vec<_> = results.iter().map(|it| format!("{:.places$}{unit}", median(it))).collect();
        println!("| {label} | {} |", cells.join(" | "));
    }
    missing.iter().for_each(|line| println!("{line}"));
    large_store(System::Plain, &rumormill, keys).await
}

/// Prints the write throughput and the memory of a large store, with and without the history.
async fn history_cost(program: &Path) -> Result<()> {
    let systems = [System::WithoutHistory, System::Plain];
    let (mut without, mut with) = (0.0, 0.0);
    for round in 1..=HISTORY_ROUNDS {
        let rates = alternate(
            [started(systems[0], program).await?, started(systems[1], program).await?],
            Cluster::write,
        )
        .await?;
        eprintln!("round {round} of {HISTORY_ROUNDS}: {rates:.0?} writes per second");
        without += rates[0] / f64::from(HISTORY_ROUNDS);
        with += rates[1] / f64::from(HISTORY_ROUNDS);
    }
    let change = (with / without - 1.0) * 100.0;
    println!("Writes per second: {without:.0} without history, {with:.0} with history ({change:+.1} %).");
    for system in systems {
        print!("\n{}:", system.title(program)?);
        large_store(system, program, 1_000_000).await?;
    }
    Ok(())
}

/// Prints the reads per second of two binaries.
async fn read_rates(program: &Path, other: &Path) -> Result<()> {
    const ROUNDS: u32 = 3;
    let mut rate = 0.0;
    let mut other_rate = 0.0;
    for round in 1..=ROUNDS {
        let clusters = [Cluster::single(program, &[]).await?, Cluster::single(other, &[]).await?];
        for cluster in &clusters {
            Load::run(cluster.port(0), CONNECTIONS, Limit::Requests(KEYS), |number| cluster.write(number))
                .await?;
        }
        let rates = alternate(clusters, Cluster::read).await?;
        eprintln!("round {round} of {ROUNDS}: {rates:.0?} reads per second");
        rate += rates[0] / f64::from(ROUNDS);
        other_rate += rates[1] / f64::from(ROUNDS);
    }
    let change = (rate / other_rate - 1.0) * 100.0;
    println!("Reads per second: {rate:.0}, against {other_rate:.0} with the other binary ({change:+.1} %).");
    Ok(())
}

/// Returns the mean requests per second of two clusters. They take short turns, because the machine's speed drifts.
async fn alternate(clusters: [Cluster; 2], request: fn(&Cluster, u64) -> Request) -> Result<[f64; 2]> {
    let mut rates = [0.0; 2];
    for _ in 0..HISTORY_TURNS {
        for (cluster, rate) in clusters.iter().zip(&mut rates) {
            let limit = Limit::Time(Duration::from_secs(2));
            let load =
                Load::run(cluster.port(0), CONNECTIONS, limit, |number| request(cluster, number % KEYS))
                    .await?;
            *rate += load.per_second() / f64::from(HISTORY_TURNS);
            // Let the nodes finish their disk writes.
            sleep(Duration::from_millis(300)).await;
        }
    }
    Ok(rates)
}

fn on_path(name: &str) -> Option<PathBuf> {
    std::env::split_paths(&std::env::var_os("PATH")?).map(|dir| dir.join(name)).find(|path| path.is_file())
}

/// Starts three nodes with data directories, and waits until each accepts writes.
async fn started(system: System, program: &Path) -> Result<Cluster> {
    let mut cluster = Cluster::new(system, program, true)?;
    (0..3).try_for_each(|node| cluster.start(node))?;
    for node in 0..3 {
        cluster.first_write(node).await?;
    }
    sleep(Duration::from_secs(3)).await;
    Ok(cluster)
}

/// Starts a cluster and returns one value for each of [`ROWS`].
async fn measure(system: System, program: &Path, span: Duration) -> Result<[f64; 7]> {
    let mut cluster = started(system, program).await?;
    let leader = cluster.leader().await?;
    let follower = (leader + 1) % 3;
    let idle = cluster.resident_mb(follower)?;

    let write = |number| cluster.write(number % KEYS);
    let single = Load::run(cluster.port(leader), 1, Limit::Requests(200), write).await?;
    let writes = Load::run(cluster.port(leader), CONNECTIONS, Limit::Time(span), write).await?;
    let reads =
        Load::run(cluster.port(follower), CONNECTIONS, Limit::Time(span), |_| cluster.read(0)).await?;

    let leader = cluster.leader().await?;
    cluster.kill(leader);
    let failover = cluster.first_write((leader + 1) % 3).await?.as_secs_f64() * 1e3;
    let (median, p99) = (writes.latency_ms(0.5), writes.latency_ms(0.99));
    Ok([writes.per_second(), median, p99, single.latency_ms(0.5), reads.per_second(), failover, idle])
}

/// Fills one Rumormill node, lets a second one join, and prints their memory use and the time of the sync.
async fn large_store(system: System, program: &Path, keys: u64) -> Result<()> {
    let mut cluster = Cluster::new(system, program, false)?;
    cluster.start(0)?;
    cluster.first_write(0).await?;
    Load::run(cluster.port(0), CONNECTIONS, Limit::Requests(keys), |number| cluster.write(number)).await?;
    let began = Instant::now();
    cluster.start(1)?;
    loop {
        let status = async { Connection::open(cluster.port(1)).await?.json(cluster.status()).await };
        if status.await.is_ok_and(|status| status["store"]["keys"].as_u64() == Some(keys)) {
            break;
        }
        ensure!(began.elapsed() < Duration::from_secs(600), "the second node did not receive all keys");
        sleep(Duration::from_millis(50)).await;
    }
    println!(
        "\nWith {keys} keys and no data directory, a new Rumormill node has all keys after {:.1} s.\n\
         The node that took the writes then has {:.0} MB of resident memory, and the new node has {:.0} MB.",
        began.elapsed().as_secs_f64(),
        cluster.resident_mb(0)?,
        cluster.resident_mb(1)?
    );
    Ok(())
}
