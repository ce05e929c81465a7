//! Starts many node processes together, and measures the time and the CPU time until all of them see each other.
//!
//! It then checks that a write reaches every node, that any node that was marked as down has recovered, and how soon a crash is
//! detected.
//! A thousand processes can make a small machine unresponsive for as long as the run lasts.

use super::cluster::{Cluster, System};
use super::table::Table;
use crate::connection::Connection;
use anyhow::{Context, Result};
use rumormill_testkit::{Process, consecutive_ports, loopback, usage};
use rustix::process::{Pid, setpriority_process};
use serde_json::Value;
use std::collections::BTreeSet;
use std::ops::Range;
use std::path::Path;
use std::time::{Duration, Instant};
use tokio::time::{sleep, timeout};

/// The size and the layout of each cluster.
pub(crate) const CASES: [(u16, Layout); 3] =
    [(100, Layout::Flat), (302, Layout::TwoHubs), (1_000, Layout::Flat)];
pub(crate) const QUICK_CASES: [(u16, Layout); 2] = [(5, Layout::Flat), (5, Layout::TwoHubs)];

/// Time limit for one cluster.
const TIME_LIMIT: Duration = Duration::from_secs(240);

/// How long the nodes may finish dialling before a node is killed.
const SETTLING_TIME: Duration = Duration::from_secs(20);

#[derive(Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Layout {
    /// All nodes can be dialled.
    Flat,
    /// All but the first two nodes are outbound-only.
    TwoHubs,
}

/// Node processes, which are killed when this value is dropped.
struct Processes(Vec<Process>);

impl Drop for Processes {
    fn drop(&mut self) {
        // Kill all of them first, so that the survivors do not compete with this process while it waits.
        for process in &mut self.0 {
            let _ = process.running.0.kill();
        }
    }
}

pub(crate) async fn run(program: &Path, cases: &[(u16, Layout)]) -> Result<Table> {
    let mut table = Table::new(&[
        "Cluster",
        "All nodes see each other",
        "CPU time until then",
        "Nodes falsely marked as down",
        "All detect a crash",
    ]);
    for &(nodes, layout) in cases {
        let label = match layout {
            Layout::Flat => format!("{nodes} processes"),
            Layout::TwoHubs => format!("2 hubs and {} outbound-only processes", nodes - 2),
        };
        let cluster = Cluster::new(System::Plain, program, false)?;
        let result = timeout(TIME_LIMIT, measure(&cluster, nodes, layout)).await;
        table.add_row(
            &label,
            result.with_context(|| format!("the run with {label} reached its time limit"))??,
        );
    }
    Ok(table)
}

async fn measure(cluster: &Cluster, nodes: u16, layout: Layout) -> Result<[String; 4]> {
    let first_port = consecutive_ports(nodes);
    let ports = first_port..first_port + nodes;
    let last_port = ports.end - 1;
    let started = Instant::now();
    let mut processes = Processes(Vec::new());
    for node in 0..nodes {
        processes.0.push(spawn_node(cluster, first_port, node, layout)?);
    }
    until_all(cluster, ports.clone(), |status| status["members"]["alive"] == nodes).await;
    let formation_s = started.elapsed().as_secs_f64();
    let mut cpu_s = 0.0;
    for process in &processes.0 {
        cpu_s += usage::cpu_time(process.running.id())?.as_secs_f64();
    }
    eprintln!("{nodes} nodes saw each other after {formation_s:.1} s and {cpu_s:.1} s of CPU time");

    let write = cluster.request("PUT", "/api/v1/keys/formed", r#"{"value":true}"#.to_owned());
    Connection::open(last_port).await?.send(write).await?;
    until_all(cluster, ports.clone(), |status| status["store"]["keys"] == 1).await;
    sleep(SETTLING_TIME).await;
    // The time limit fails the run if such a node does not recover.
    until_all(cluster, ports, |status| status["members"]["alive"] == nodes).await;
    let false_failures = members_marked_as_down(&processes).len();
    eprintln!("a write reached all nodes, and all are alive");

    processes.0.last_mut().expect("there are several nodes").running.0.kill()?;
    let killed_at = Instant::now();
    until_all(cluster, first_port..last_port, |status| status["members"]["down"] == 1).await;
    let detection_s = killed_at.elapsed().as_secs_f64();
    Ok([
        format!("{formation_s:.1} s"),
        format!("{cpu_s:.1} s"),
        false_failures.to_string(),
        format!("{detection_s:.2} s"),
    ])
}

/// Returns the members that any node has logged as down.
fn members_marked_as_down(processes: &Processes) -> BTreeSet<String> {
    let mut members = BTreeSet::new();
    for process in &processes.0 {
        for line in process.log().lines().filter(|line| line.contains("status=down")) {
            let member = line.split_whitespace().find(|field| field.starts_with("member="));
            members.insert(member.unwrap_or(line).to_owned());
        }
    }
    members
}

fn spawn_node(cluster: &Cluster, first_port: u16, node: u16, layout: Layout) -> Result<Process> {
    let listen = loopback(first_port + node);
    let mut command = cluster.command();
    command.args(["run", "--name", &format!("n{node:04}"), "--listen", &listen]);
    command.args(["--join", &format!("http://{}", loopback(first_port))]);
    if layout == Layout::TwoHubs && node >= 2 {
        command.arg("--outbound-only");
    }
    let process = Process::spawn(&mut command, &listen, &cluster.log_file(node.into()))?;
    // This process must be able to start and stop nodes on a saturated machine. The seed keeps its priority too, because it
    // serves all other nodes.
    if node > 0 {
        setpriority_process(Some(Pid::from_child(&process.running.0)), 19)?;
    }
    Ok(process)
}

/// Waits until the status of the node on each port has satisfied the condition.
async fn until_all(cluster: &Cluster, ports: Range<u16>, condition: impl Fn(&Value) -> bool) {
    let poll_interval = Duration::from_millis(ports.len() as u64) / 4;
    let wait_for = async |port| {
        while !status(cluster, port).await.is_ok_and(|status| condition(&status)) {
            sleep(poll_interval).await;
        }
    };
    // Polling all nodes from the start would add to their load.
    wait_for(ports.start.midpoint(ports.end)).await;
    futures_util::future::join_all(ports.map(&wait_for)).await;
}

async fn status(cluster: &Cluster, port: u16) -> Result<Value> {
    Connection::open(port).await?.json(cluster.status()).await
}
