//! Measures the CPU use of a node that runs many registered HTTP checks, first alone and then next to as many checks
//! that hang.

use super::cluster::Cluster;
use super::load::{Limit, Load};
use super::table::Table;
use crate::connection::Connection;
use anyhow::{Context, Result, ensure};
use rumormill_testkit::usage::cpu_time;
use serde_json::json;
use std::collections::HashMap;
use std::io::{self, BufRead, BufReader, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::path::Path;
use std::sync::mpsc::{self, Receiver, Sender};
use std::thread;
use std::time::{Duration, Instant};

/// Number of concurrent registrations, which share a write to the disk.
const CLIENTS: usize = 25;

/// A request that the checked server has received.
struct CheckRequest {
    request_line: String,
    received_at: Instant,
}

pub(crate) async fn run(program: &Path, quick: bool) -> Result<Table> {
    let count = if quick { 20 } else { 500 };
    let span = Duration::from_secs(if quick { 2 } else { 20 });
    let settings =
        [("RUMORMILL_CHECK_NETWORKS", "client"), ("RUMORMILL_DATA_DIR", "data"), ("RUST_LOG", "error")];
    let cluster = Cluster::start_one(program, &settings).await?;

    let server = TcpListener::bind("127.0.0.1:0")?;
    let working = server.local_addr()?;
    let (sender, requests) = mpsc::channel();
    thread::spawn(move || {
        for stream in server.incoming().flatten() {
            // A failed response fails the check, which `count_passing` detects.
            let _ = respond(stream, &sender);
        }
    });
    // Connections to this port are never accepted, so each run lasts until its timeout.
    let unresponsive = TcpListener::bind("127.0.0.1:0")?;

    let mut table =
        Table::new(&["Checks", "CPU (% of a core)", "Longest gap between two runs of a working check"]);
    for (label, service, address) in [
        (format!("{count} working"), "web", working),
        (format!("{count} working, {count} hanging"), "hanging", unresponsive.local_addr()?),
    ] {
        register(&cluster, service, address, count).await?;
        table.add_row(&label, measure(cluster.pid(0)?, &requests, span)?);
        let passing = count_passing(&cluster).await?;
        ensure!(passing == count, "only {passing} checks pass");
    }
    Ok(table)
}

fn respond(mut stream: TcpStream, requests: &Sender<CheckRequest>) -> Result<()> {
    let mut lines = BufReader::new(&stream).lines().map_while(io::Result::ok);
    let request_line = lines.next().context("no request")?;
    lines.find(String::is_empty);
    stream.write_all(b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok")?;
    Ok(requests.send(CheckRequest { request_line, received_at: Instant::now() })?)
}

async fn register(cluster: &Cluster, service: &str, address: SocketAddr, count: u64) -> Result<()> {
    let path = "/v1/agent/service/register";
    Load::run(cluster.port_for(path), CLIENTS, Limit::Requests(count), |number| {
        let check = json!({ "HTTP": format!("http://{address}/{number}"), "Interval": "1s" });
        let body = json!({ "Name": service, "ID": format!("{service}-{number}"), "Check": check });
        cluster.request("PUT", path, body.to_string())
    })
    .await?;
    Ok(())
}

async fn count_passing(cluster: &Cluster) -> Result<u64> {
    let path = "/v1/health/checks/web";
    let mut connection = Connection::open(cluster.port_for(path)).await?;
    let checks = connection.json(cluster.request("GET", path, String::new())).await?;
    let checks = checks.as_array().context("the response is not a list")?;
    Ok(checks.iter().filter(|check| check["Status"] == "passing").count() as u64)
}

fn measure(pid: u32, requests: &Receiver<CheckRequest>, span: Duration) -> Result<[String; 2]> {
    // Let every check complete its first run.
    thread::sleep(Duration::from_secs(3));
    let started = Instant::now();
    let cpu_before = cpu_time(pid)?;
    thread::sleep(span);
    let percent = 100.0 * cpu_time(pid)?.saturating_sub(cpu_before).div_duration_f64(started.elapsed());

    let mut latest = HashMap::new();
    let mut longest_gap = Duration::ZERO;
    for request in requests.try_iter().filter(|request| request.received_at >= started) {
        if let Some(previous) = latest.insert(request.request_line, request.received_at) {
            longest_gap = longest_gap.max(request.received_at - previous);
        }
    }
    Ok([format!("{percent:.1}"), format!("{:.2} s", longest_gap.as_secs_f64())])
}
