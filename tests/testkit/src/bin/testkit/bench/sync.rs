//! Measures the first sync over a distant link, and the memory of a hub from which many sites sync concurrently.

use super::cluster::{Cluster, key};
use super::load::{CONNECTIONS, Limit, Load};
use super::table::Table;
use crate::connection::Connection;
use anyhow::{Result, ensure};
use rumormill_testkit::{Process, consecutive_ports, loopback, usage};
use std::path::Path;
use std::time::{Duration, Instant};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use tokio::time::{sleep, sleep_until};

const VALUE_BYTES: u64 = 4_000;
const ROUND_TRIP: Duration = Duration::from_millis(50);
const SYNC_TIMEOUT: Duration = Duration::from_secs(900);

pub(crate) async fn run(program: &Path, quick: bool) -> Result<Table> {
    let megabytes = if quick { 1 } else { 20 };
    let fleet_size = if quick { 3 } else { 100 };
    let mut table = Table::new(&["Sites", "Data", "Time until all are ready", "Peak memory of the hub"]);
    for sites in [1, fleet_size] {
        let relay = TcpListener::bind(loopback(consecutive_ports(1))).await?;
        let relay_url = format!("http://{}", relay.local_addr()?);
        let hub = Cluster::start_one(program, &[("RUMORMILL_ADVERTISE", &relay_url)]).await?;
        let relay_task = tokio::spawn(run_relay(relay, hub.port(0)));
        let body = format!(r#"{{"value":"{}"}}"#, "x".repeat(VALUE_BYTES as usize));
        let write = |number| hub.request("PUT", &format!("/api/v1/keys/{}", key(number)), body.clone());
        let keys = megabytes * 1_000_000 / VALUE_BYTES;
        Load::run(hub.port(0), CONNECTIONS, Limit::Requests(keys), write).await?;

        let elapsed = sync_sites(&hub, &relay_url, sites, keys).await?;
        relay_task.abort();
        let peak_bytes = usage::memory_bytes(hub.pid(0)?, "VmHWM:")?;
        let cells = [
            format!("{megabytes} MB"),
            format!("{:.1} s", elapsed.as_secs_f64()),
            format!("{} MiB", peak_bytes >> 20),
        ];
        table.add_row(&sites.to_string(), cells);
    }
    Ok(table)
}

/// Starts outbound-only nodes together, and returns the time until each has `keys` keys.
async fn sync_sites(hub: &Cluster, hub_url: &str, sites: u16, keys: u64) -> Result<Duration> {
    let started = Instant::now();
    let mut processes = Vec::new();
    for site in 1..=sites {
        let port = consecutive_ports(1);
        let mut command = hub.command();
        command.args(["run", "--outbound-only", "--name", &format!("site{site}"), "--join", hub_url]);
        command.args(["--listen", &loopback(port)]);
        processes.push((port, Process::spawn(&mut command, &loopback(port), &hub.log_file(site.into()))?));
    }
    for (port, process) in &processes {
        loop {
            let status = async { Connection::open(*port).await?.json(hub.status()).await };
            if status.await.is_ok_and(|status| status["store"]["keys"] == keys) {
                break;
            }
            ensure!(started.elapsed() < SYNC_TIMEOUT, "a site did not receive all keys\n{}", process.log());
            sleep(Duration::from_millis(20)).await;
        }
    }
    let elapsed = started.elapsed();
    ensure!(!hub.process(0)?.log().contains("status=down"), "a site was marked as down; use a quiet machine");
    Ok(elapsed)
}

/// Forwards each connection to `port`, with a delay and without a limit on the bandwidth.
async fn run_relay(listener: TcpListener, port: u16) -> Result<()> {
    loop {
        let (near, _) = listener.accept().await?;
        let far = TcpStream::connect(loopback(port)).await?;
        near.set_nodelay(true)?;
        far.set_nodelay(true)?;
        let (near_reader, near_writer) = near.into_split();
        let (far_reader, far_writer) = far.into_split();
        tokio::spawn(forward_with_delay(near_reader, far_writer));
        tokio::spawn(forward_with_delay(far_reader, near_writer));
    }
}

async fn forward_with_delay(mut reader: OwnedReadHalf, mut writer: OwnedWriteHalf) {
    let (sender, mut receiver) = mpsc::unbounded_channel();
    let read = async move {
        let mut buffer = vec![0; 256 * 1_024];
        while let Ok(length @ 1..) = reader.read(&mut buffer).await {
            let due_at = tokio::time::Instant::now() + ROUND_TRIP / 2;
            if sender.send((due_at, buffer[..length].to_vec())).is_err() {
                return;
            }
        }
    };
    let write = async move {
        while let Some((due_at, bytes)) = receiver.recv().await {
            sleep_until(due_at).await;
            if writer.write_all(&bytes).await.is_err() {
                return;
            }
        }
    };
    tokio::join!(read, write);
}
