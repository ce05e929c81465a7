//! Measures the peak memory of a nearly full node during large reads.

use super::cluster::{Cluster, key};
use super::load::{Limit, Load};
use super::reader::{Reader, read_status};
use super::table::Table;
use crate::connection::Connection;
use anyhow::{Context, Result, ensure};
use rumormill_testkit::usage::memory_bytes;
use serde_json::json;
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;
use std::{fs, thread};

/// The limits that a node derives from the 128 MiB of `deploy/kubernetes.yaml`.
const STORE_MEMORY_MAX: u64 = 48 << 20;
const HISTORY_BYTES_MAX: u64 = 8 << 20;

const FILL_PERCENT: u64 = 85;

const VALUE_BYTES: [usize; 2] = [1, 60_000];

/// Time for the node to fill the buffers of clients that do not read.
const SETTLING_TIME: Duration = Duration::from_secs(3);

const ROWS: [&str; 6] = [
    "Idle",
    "`backup`, including the command's own memory",
    "16 concurrent Consul `?recurse` reads",
    "100 listings that are never read",
    "64 observers that never read",
    "The same, while every key is overwritten",
];

/// Returns the peaks. One node runs all cases in turn, so a peak includes what the allocator kept from earlier ones.
pub(crate) async fn run(program: &Path, quick: bool) -> Result<Table> {
    let fill_percent = if quick { 1 } else { FILL_PERCENT };
    let tiny = measure(program, VALUE_BYTES[0], fill_percent).await?;
    let large = measure(program, VALUE_BYTES[1], fill_percent).await?;
    let mut table = Table::new(&["Peak memory", "Values of 1 byte", "Values of 60 KB"]);
    for (row, label) in ROWS.iter().enumerate() {
        table.add_row(label, [tiny[row], large[row]].map(|bytes| format!("{} MiB", bytes.div_ceil(1 << 20))));
    }
    Ok(table)
}

/// Returns the bytes for each of [`ROWS`].
async fn measure(program: &Path, value_bytes: usize, fill_percent: u64) -> Result<Vec<u64>> {
    let settings = [
        ("RUMORMILL_STORE_MEMORY_MAX", &*STORE_MEMORY_MAX.to_string()),
        ("RUMORMILL_HISTORY_BYTES_MAX", &*HISTORY_BYTES_MAX.to_string()),
    ];
    let cluster = Cluster::start_one(program, &settings).await?;
    let count = fill(&cluster, value_bytes, fill_percent).await?;
    let reader = Reader::new(&cluster)?;
    let mut peaks = vec![take_peak(&cluster)?];

    let command_bytes = back_up(&cluster)?;
    peaks.push(take_peak(&cluster)? + command_bytes);

    thread::scope(|scope| {
        let reads: Vec<_> = (0..16).map(|_| scope.spawn(|| reader.get("/v1/kv/?recurse"))).collect();
        for read in reads {
            ensure!(read.join().expect("the read does not panic")? == 200);
        }
        Ok(())
    })?;
    peaks.push(take_peak(&cluster)?);

    let listings = (0..100).map(|_| reader.start("/api/v1/keys")).collect::<Result<Vec<_>>>()?;
    thread::sleep(SETTLING_TIME);
    peaks.push(take_peak(&cluster)?);
    for mut listing in listings {
        ensure!(read_status(&mut listing)? == 200);
    }

    let queries = vec![json!("past"); 64];
    let _observers = (0..64).map(|_| reader.observe(&queries)).collect::<Result<Vec<_>>>()?;
    thread::sleep(SETTLING_TIME);
    peaks.push(take_peak(&cluster)?);
    write(&cluster, 0, count, &"y".repeat(value_bytes)).await?;
    peaks.push(take_peak(&cluster)?);
    Ok(peaks)
}

/// Fills the store, and returns the number of keys.
async fn fill(cluster: &Cluster, value_bytes: usize, fill_percent: u64) -> Result<u64> {
    let batch = 250_000 / (value_bytes as u64 + 250);
    let mut connection = Connection::open(cluster.port(0)).await?;
    let mut count = 0;
    loop {
        let status = connection.json(cluster.status()).await?;
        let used = status["capacity"]["memory"].as_u64().context("the status has no memory estimate")?;
        if used * 100 >= STORE_MEMORY_MAX * fill_percent {
            return Ok(count);
        }
        write(cluster, count, batch, &"x".repeat(value_bytes)).await?;
        count += batch;
    }
}

async fn write(cluster: &Cluster, first: u64, count: u64, value: &str) -> Result<()> {
    let body = json!({ "value": value }).to_string();
    let request =
        |number| cluster.request("PUT", &format!("/api/v1/keys/{}", key(first + number)), body.clone());
    Load::run(cluster.port(0), 8, Limit::Requests(count), request).await?;
    Ok(())
}

/// Runs `backup`, and returns the peak of its private memory. It shares the program's pages with the node.
fn back_up(cluster: &Cluster) -> Result<u64> {
    let url = format!("http://127.0.0.1:{}", cluster.port(0));
    let mut child = cluster.command().args(["backup", "--url", &url]).stdout(Stdio::null()).spawn()?;
    let mut peak = 0;
    while let Ok(bytes) = memory_bytes(child.id(), "RssAnon:") {
        peak = peak.max(bytes);
        thread::sleep(Duration::from_millis(2));
    }
    ensure!(child.wait()?.success(), "the backup failed");
    Ok(peak)
}

/// Returns the node's peak resident memory since the last call, plus the current send queues of its port.
fn take_peak(cluster: &Cluster) -> Result<u64> {
    let pid = cluster.pid(0)?;
    let mut bytes = memory_bytes(pid, "VmHWM:")?;
    fs::write(format!("/proc/{pid}/clear_refs"), "5")?;
    let port = format!(":{:04X}", cluster.port(0));
    for line in fs::read_to_string("/proc/net/tcp")?.lines() {
        let columns: Vec<&str> = line.split_whitespace().collect();
        if let [_, local, _, _, queues, ..] = columns[..]
            && local.ends_with(&port)
        {
            bytes += u64::from_str_radix(&queues[..8], 16)?;
        }
    }
    Ok(bytes)
}
