//! Measures the memory of a large store, the time in which a new node receives it, and the memory after a restart.

use super::cluster::{Cluster, System};
use super::load::{CONNECTIONS, Limit, Load};
use super::table::Table;
use crate::connection::Connection;
use anyhow::{Result, ensure};
use rumormill_testkit::usage;
use std::path::Path;
use std::time::{Duration, Instant};
use tokio::time::sleep;

const SYNC_TIMEOUT: Duration = Duration::from_secs(600);

/// Time for the last commit, and for the allocator to return unused memory.
const SETTLING_TIME: Duration = Duration::from_secs(3);

/// Two nodes without data directories. The first took the writes, and the second joined afterwards.
pub(crate) struct LargeStore {
    pub(crate) cluster: Cluster,
    pub(crate) keys: u64,
    sync_time: Duration,
}

pub(crate) async fn run(program: &Path, quick: bool) -> Result<Table> {
    let LargeStore { cluster, keys, sync_time } = LargeStore::start(System::Plain, program, quick).await?;
    let mut table =
        Table::new(&["Keys", "Sync time", "Resident memory, first node", "Resident memory, new node"]);
    let cells = [
        format!("{:.1} s", sync_time.as_secs_f64()),
        format!("{:.0} MB", cluster.resident_mb(0)?),
        format!("{:.0} MB", cluster.resident_mb(1)?),
    ];
    table.add_row(&keys.to_string(), cells);
    Ok(table)
}

/// Measures the memory of a node with a data directory, before and after its first restart.
pub(crate) async fn restart_memory(program: &Path, quick: bool) -> Result<Table> {
    let keys = if quick { 5_000 } else { 300_000 };
    let mut cluster = Cluster::new(System::Plain, program, true)?;
    cluster.start(0)?;
    cluster.first_write(0).await?;
    Load::run(cluster.port(0), CONNECTIONS, Limit::Requests(keys), |number| cluster.write(number)).await?;
    sleep(SETTLING_TIME).await;
    let before_mb = cluster.resident_mb(0)?;
    cluster.kill(0);
    cluster.start(0)?;
    cluster.first_write(0).await?;
    sleep(SETTLING_TIME).await;
    let status = Connection::open(cluster.port(0)).await?.json(cluster.status()).await?;
    ensure!(status["store"]["keys"] == keys, "the restarted node does not have all keys");
    let peak_mb = usage::memory_bytes(cluster.pid(0)?, "VmHWM:")? as f64 / 1e6;

    let mut table = Table::new(&["Keys", "Before the restart", "After the restart", "Peak while loading"]);
    table.add_row(
        &keys.to_string(),
        [before_mb, cluster.resident_mb(0)?, peak_mb].map(|mb| format!("{mb:.0} MB")),
    );
    Ok(table)
}

impl LargeStore {
    pub(crate) async fn start(system: System, program: &Path, quick: bool) -> Result<Self> {
        let keys = if quick { 5_000 } else { 1_000_000 };
        let mut cluster = Cluster::new(system, program, false)?;
        cluster.start(0)?;
        cluster.first_write(0).await?;
        Load::run(cluster.port(0), CONNECTIONS, Limit::Requests(keys), |number| cluster.write(number))
            .await?;
        let started = Instant::now();
        cluster.start(1)?;
        loop {
            let status = async { Connection::open(cluster.port(1)).await?.json(cluster.status()).await };
            if status.await.is_ok_and(|status| status["store"]["keys"] == keys) {
                return Ok(Self { cluster, keys, sync_time: started.elapsed() });
            }
            ensure!(started.elapsed() < SYNC_TIMEOUT, "the second node did not receive all keys");
            sleep(Duration::from_millis(50)).await;
        }
    }
}
