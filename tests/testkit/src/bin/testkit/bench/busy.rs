//! Measures the `/healthz` latency of a node with a large store, while ten dashboards are open and a client lists all
//! keys in a loop.

use super::cluster::System;
use super::load::quantile;
use super::reader::Reader;
use super::store::LargeStore;
use super::table::Table;
use anyhow::{Result, ensure};
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

const DASHBOARDS: usize = 10;

pub(crate) async fn run(program: &Path, quick: bool) -> Result<Table> {
    let store = LargeStore::start(System::Plain, program, quick).await?;
    let reader = Reader::new(&store.cluster)?;
    let deadline = Instant::now() + Duration::from_secs(if quick { 1 } else { 30 });
    let latencies_ms = thread::scope(|scope| {
        let mut clients = vec![scope.spawn(|| list_keys(&reader, deadline))];
        for _ in 0..DASHBOARDS {
            clients.push(scope.spawn(|| observe(&reader, deadline)));
        }
        let latencies_ms = time_health_checks(&reader, deadline);
        for client in clients {
            client.join().expect("a client does not panic")?;
        }
        latencies_ms
    })?;
    let suspicions = store.cluster.process(1)?.log().matches("status=suspect").count();

    let mut table = Table::new(&["Keys", "Median", "p99", "Times suspected by its peer"]);
    let median = quantile(latencies_ms.clone(), 0.5);
    let p99 = quantile(latencies_ms, 0.99);
    table.add_row(
        &store.keys.to_string(),
        [format!("{median:.1} ms"), format!("{p99:.1} ms"), suspicions.to_string()],
    );
    Ok(table)
}

fn list_keys(reader: &Reader<'_>, deadline: Instant) -> Result<()> {
    while Instant::now() < deadline {
        ensure!(reader.get("/api/v1/keys")? == 200);
    }
    Ok(())
}

/// Connects like a dashboard and reads all messages. The node sends one every second.
fn observe(reader: &Reader<'_>, deadline: Instant) -> Result<()> {
    let mut socket = reader.observe(&[])?;
    while Instant::now() < deadline {
        socket.read()?;
    }
    Ok(())
}

fn time_health_checks(reader: &Reader<'_>, deadline: Instant) -> Result<Vec<f64>> {
    let mut latencies_ms = Vec::new();
    loop {
        let sent = Instant::now();
        ensure!(reader.get("/healthz")? == 200);
        latencies_ms.push(sent.elapsed().as_secs_f64() * 1e3);
        if Instant::now() >= deadline {
            return Ok(latencies_ms);
        }
        thread::sleep(Duration::from_millis(20));
    }
}
