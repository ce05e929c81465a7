//! Starts many node processes together, and measures the time and the CPU time until all of them see each other.
//!
//! It then checks that no node was marked as down, that a write reaches every node, and how soon a crash is detected.
//! A thousand processes can make a small machine unresponsive for as long as the run lasts.

use crate::cluster::{Cluster, System};
use crate::load::Connection;
use anyhow::{Context, Result, ensure};
use serde_json::Value;
use std::fs::{self, File};
use std::path::Path;
use std::process::Child;
use std::time::{Duration, Instant};
use tokio::time::{sleep, timeout};

/// The port of the first node. The others follow it, below the ephemeral range.
const FIRST_PORT: u16 = 28_000;

const NODES_MAX: u16 = 4_000;

/// Time limit for the whole run.
const TIME_LIMIT: Duration = Duration::from_secs(240);

/// How long the nodes may finish dialling before a node is killed.
const SETTLING: Duration = Duration::from_secs(20);

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Layout {
    /// All nodes can be dialled.
    Flat,
    /// All but the first two nodes are outbound-only.
    TwoHubs,
}

/// Node processes, which are killed when this value is dropped.
struct Processes(Vec<Child>);

impl Drop for Processes {
    fn drop(&mut self) {
        // Kill all of them first, so that the survivors do not compete with this process while it waits.
        for child in &mut self.0 {
            let _ = child.kill();
        }
        for child in &mut self.0 {
            let _ = child.wait();
        }
    }
}

pub(crate) async fn run(program: &Path, nodes: u16, layout: Layout) -> Result<()> {
    ensure!((3..=NODES_MAX).contains(&nodes), "the number of nodes must be 3 to {NODES_MAX}");
    let cluster = Cluster::new(System::Plain, program, false)?;
    timeout(TIME_LIMIT, measure(&cluster, nodes, layout)).await.context("the run reached its time limit")?
}

async fn measure(cluster: &Cluster, nodes: u16, layout: Layout) -> Result<()> {
    let started = Instant::now();
    let mut processes = Processes(Vec::new());
    for node in 0..nodes {
        processes.0.push(start(cluster, node, layout)?);
    }
    until_all(cluster, nodes, |status| status["members"]["alive"] == nodes).await;
    let formed = started.elapsed();
    let cpu_time = processes.0.iter().map(cpu_time).sum::<Result<Duration>>()?;
    println!("{nodes} nodes saw each other after {formed:.1?} and {cpu_time:.1?} of CPU time.");

    let write = cluster.request("PUT", "/api/v1/keys/formed", r#"{"value":true}"#.to_owned());
    Connection::open(FIRST_PORT + nodes - 1).await?.send(write).await?;
    until_all(cluster, nodes, |status| status["store"]["keys"] == 1).await;
    sleep(SETTLING).await;
    for node in 0..nodes {
        let log = fs::read_to_string(cluster.log(node.into()))?;
        ensure!(!log.contains("status=down"), "node {node} marked a running node as down:\n{log}");
    }
    println!("A write reached all nodes, and no node was marked as down.");

    processes.0.last_mut().expect("there are several nodes").kill()?;
    let killed = Instant::now();
    until_all(cluster, nodes - 1, |status| status["members"]["down"] == 1).await;
    println!("All nodes had marked a killed node as down after {:.2?}.", killed.elapsed());
    Ok(())
}

fn start(cluster: &Cluster, node: u16, layout: Layout) -> Result<Child> {
    let mut command = cluster.command();
    command.args([
        "run",
        "--name",
        &format!("n{node:04}"),
        "--listen",
        &format!("127.0.0.1:{}", FIRST_PORT + node),
    ]);
    command.args(["--join", &format!("http://127.0.0.1:{FIRST_PORT}")]);
    if layout == Layout::TwoHubs && node >= 2 {
        command.arg("--outbound-only");
    }
    let child = command.stderr(File::create(cluster.log(node.into()))?).spawn()?;
    // This process must be able to start and stop nodes on a saturated machine.
    rustix::process::setpriority_process(Some(rustix::process::Pid::from_child(&child)), 19)?;
    Ok(child)
}

/// Waits until the status of each of the first `nodes` nodes has satisfied the condition.
async fn until_all(cluster: &Cluster, nodes: u16, condition: impl Fn(&Value) -> bool) {
    let wait_for = async |node| {
        while !status(cluster, node).await.is_ok_and(|status| condition(&status)) {
            sleep(Duration::from_millis(nodes.into()) / 4).await;
        }
    };
    // Polling all nodes from the start would add to their load.
    wait_for(nodes / 2).await;
    futures_util::future::join_all((0..nodes).map(&wait_for)).await;
}

async fn status(cluster: &Cluster, node: u16) -> Result<Value> {
    Connection::open(FIRST_PORT + node)
        .await?
        .json(cluster.request("GET", "/api/v1/status", String::new()))
        .await
}

/// Returns the CPU time of a process's running threads.
fn cpu_time(process: &Child) -> Result<Duration> {
    let mut total = Duration::ZERO;
    for thread in fs::read_dir(format!("/proc/{}/task", process.id()))? {
        let statistics = fs::read_to_string(thread?.path().join("schedstat"))?;
        total += Duration::from_nanos(statistics.split(' ').next().unwrap_or_default().parse()?);
    }
    Ok(total)
}
