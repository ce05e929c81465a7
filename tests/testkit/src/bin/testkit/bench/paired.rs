//! Compares the throughput of two similar clusters.
//!
//! The clusters take short turns, because the machine's speed drifts. Each round starts new clusters, because the
//! throughput of two identical ones differs by several percent for as long as they run.

use super::cluster::{Cluster, System};
use super::load::{CONNECTIONS, KEYS, Limit, Load, random_key_number};
use super::store::LargeStore;
use super::table::Table;
use crate::connection::Request;
use anyhow::Result;
use std::path::Path;
use std::time::Duration;
use tokio::time::sleep;

/// Number of turns per cluster and round. A history of the default size is full after about half of them.
const TURNS: u32 = 10;

const TURN_TIME: Duration = Duration::from_secs(2);

/// Measures the write throughput and the memory of a large store, without and with the history.
pub(crate) async fn history_cost(program: &Path, quick: bool) -> Result<Table> {
    let rounds = if quick { 1 } else { 6 };
    let mut rates = Vec::new();
    for _ in 0..rounds {
        let without = Cluster::start_three(System::WithoutHistory, program).await?;
        let with = Cluster::start_three(System::Plain, program).await?;
        rates.push(alternate([without, with], Cluster::write, quick).await?);
    }
    let without_mb =
        LargeStore::start(System::WithoutHistory, program, quick).await?.cluster.resident_mb(0)?;
    let with_mb = LargeStore::start(System::Plain, program, quick).await?.cluster.resident_mb(0)?;

    let mut table = Table::new(&["Metric", "Without history", "With history"]);
    table.add_row("Writes per second", format_means(&rates));
    let memory = [format!("{without_mb:.0} MB"), format!("{:+.0} MB", with_mb - without_mb)];
    table.add_row("Resident memory with the large store", memory);
    Ok(table)
}

/// Measures the reads per second of two binaries.
pub(crate) async fn read_rates(program: &Path, other: &Path, quick: bool) -> Result<Table> {
    let rounds = if quick { 1 } else { 3 };
    let mut rates = Vec::new();
    for _ in 0..rounds {
        let clusters = [Cluster::start_one(other, &[]).await?, Cluster::start_one(program, &[]).await?];
        for cluster in &clusters {
            Load::run(cluster.port(0), CONNECTIONS, Limit::Requests(KEYS), |number| cluster.write(number))
                .await?;
        }
        rates.push(alternate(clusters, Cluster::read, quick).await?);
    }
    let mut table = Table::new(&["Metric", "The other binary", "This binary"]);
    table.add_row("Reads per second", format_means(&rates));
    Ok(table)
}

/// Measures the writes per second of two binaries.
pub(crate) async fn write_rates(program: &Path, other: &Path, quick: bool) -> Result<Table> {
    let rounds = if quick { 1 } else { 3 };
    let mut table = Table::new(&["Writes per second", "The other binary", "This binary"]);
    for system in [System::Plain, System::Acknowledged, System::Durable] {
        let mut rates = Vec::new();
        for _ in 0..rounds {
            let clusters =
                [Cluster::start_three(system, other).await?, Cluster::start_three(system, program).await?];
            rates.push(alternate(clusters, Cluster::write, quick).await?);
        }
        table.add_row(&system.title(program)?, format_means(&rates));
    }
    Ok(table)
}

/// Formats the mean rate of each cluster, and the change from the first to the second.
fn format_means(rounds: &[[f64; 2]]) -> [String; 2] {
    let count = rounds.len() as f64;
    let first = rounds.iter().map(|rates| rates[0]).sum::<f64>() / count;
    let second = rounds.iter().map(|rates| rates[1]).sum::<f64>() / count;
    let change = (second / first - 1.0) * 100.0;
    [format!("{first:.0}"), format!("{second:.0} ({change:+.1} %)")]
}

/// Runs one round, and returns the mean requests per second of each cluster.
async fn alternate(
    clusters: [Cluster; 2],
    request: fn(&Cluster, u64) -> Request,
    quick: bool,
) -> Result<[f64; 2]> {
    let turns = if quick { 1 } else { TURNS };
    let mut rates = [0.0; 2];
    for _ in 0..turns {
        for (cluster, rate) in clusters.iter().zip(&mut rates) {
            let limit = Limit::Time(TURN_TIME);
            let load = Load::run(cluster.port(0), CONNECTIONS, limit, |number| {
                request(cluster, random_key_number(number))
            })
            .await?;
            *rate += load.per_second() / f64::from(turns);
            // Let the nodes finish their disk writes.
            sleep(Duration::from_millis(300)).await;
        }
    }
    eprintln!("requests per second in this round: {rates:.0?}");
    Ok(rates)
}
