//! Measures the CPU time of a service change, while Consul's clients watch other services.

use super::cluster::Cluster;
use super::table::Table;
use crate::connection::Connection;
use anyhow::{Context, Result, ensure};
use rumormill_testkit::usage;
use serde_json::json;
use std::path::Path;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::sleep;

/// Time between two changes. It is long enough for the node to finish the work of each.
const CHANGE_INTERVAL: Duration = Duration::from_millis(150);

pub(crate) async fn run(program: &Path, quick: bool) -> Result<Table> {
    let services = if quick { 20 } else { 1_000 };
    let changes = if quick { 5 } else { 60 };
    let node = Cluster::start_one(program, &[]).await?;
    let mut connection = Connection::open(node.port_for("/v1/")).await?;
    for number in 0..services {
        register(&node, &mut connection, &format!("s{number}"), 80).await?;
    }
    let alone_ms = measure_change_ms(&node, &mut connection, changes).await?;

    let mut queries = JoinSet::new();
    for number in 0..services {
        let path = format!("/v1/health/service/s{number}");
        let mut connection = Connection::open(node.port_for(&path)).await?;
        let response = connection.start(node.request("GET", &path, String::new())).await?;
        let index =
            response.headers().get("x-consul-index").context("the response has no index")?.to_str()?;
        let query = node.request("GET", &format!("{path}?index={index}&wait=10m"), String::new());
        let mut connection = Connection::open(node.port_for(&path)).await?;
        queries.spawn(async move { connection.start(query).await });
    }
    sleep(Duration::from_secs(2)).await;
    let watched_ms = measure_change_ms(&node, &mut connection, changes).await?;
    ensure!(queries.try_join_next().is_none(), "a query did not stay blocked");

    let mut table = Table::new(&["Blocking queries", "CPU time of a change"]);
    table.add_row("0", [format!("{alone_ms:.2} ms")]);
    table.add_row(&services.to_string(), [format!("{watched_ms:.2} ms")]);
    Ok(table)
}

async fn measure_change_ms(node: &Cluster, connection: &mut Connection, changes: u16) -> Result<f64> {
    let before = usage::cpu_time(node.pid(0)?)?;
    for port in 1..=changes {
        register(node, connection, "changing", port).await?;
        sleep(CHANGE_INTERVAL).await;
    }
    let used = usage::cpu_time(node.pid(0)?)?.saturating_sub(before);
    Ok(used.as_secs_f64() * 1e3 / f64::from(changes))
}

async fn register(node: &Cluster, connection: &mut Connection, name: &str, port: u16) -> Result<()> {
    let body = json!({ "Name": name, "Port": port }).to_string();
    connection.send(node.request("PUT", "/v1/agent/service/register", body)).await?;
    Ok(())
}
