//! Compares Rumormill with Serf: propagation with and without packet loss, the detection of failures, and the idle cost.

mod cluster;
mod serf;

use super::table::Table;
use anyhow::{Context, Result, ensure};
use cluster::{GossipCluster, GossipSystem, MemberCounts};
use rumormill_testkit::comparison::{self, Delivery, Figure, Workload};
use rumormill_testkit::mirror::{self, MIRROR_ADDRESS};
use rumormill_testkit::namespace::Namespace;
use rumormill_testkit::usage;
use rustix::process::Signal;
use std::cell::RefCell;
use std::net::Ipv4Addr;
use std::ops::Range;
use std::path::Path;
use std::time::{Duration, Instant};
use tokio::io::AsyncReadExt;
use tokio::net::TcpStream;
use tokio::sync::mpsc::{self, UnboundedSender};
use tokio::time::sleep;

const SYSTEMS: [GossipSystem; 4] = [
    GossipSystem::Rumormill { strategy: "hybrid" },
    GossipSystem::Rumormill { strategy: "random" },
    GossipSystem::Serf { profile: "lan" },
    GossipSystem::Serf { profile: "local" },
];

/// The text of an update is this marker, its number and a full stop. A subscriber finds it in either protocol without decoding.
const MARKER: &str = "marker-";

const DISTANT_NODES: u16 = 10;
const DISTANT_ROUND_TRIP: Duration = Duration::from_millis(40);

/// The nodes that must report a failure.
const WITNESSES: Range<usize> = 1..4;

/// Time limit for a change of the member lists.
const MEMBERSHIP_LIMIT: Duration = Duration::from_secs(120);

const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Measures each cluster size. `other` adds a column for another Rumormill binary, and omits Serf.
pub(crate) async fn run(program: &Path, sizes: &[u16], other: Option<&Path>, quick: bool) -> Result<Table> {
    let namespace = Namespace::require()?;
    mirror::start(&namespace, DISTANT_ROUND_TRIP)?;
    let mut contestants: Vec<_> = SYSTEMS.iter().map(|system| (system.title(), *system, program)).collect();
    if let Some(other) = other {
        contestants.truncate(1);
        contestants.push(("The other binary".to_owned(), SYSTEMS[0], other));
    }
    let mut columns = Vec::new();
    for (title, system, program) in contestants {
        let mut figures = Vec::new();
        for &nodes in sizes {
            eprintln!("measuring {nodes} processes of {title}");
            figures.push(Figure::new(format!("**{nodes} processes**"), String::new()));
            let cluster = GossipCluster::start(system, program, nodes, Ipv4Addr::LOCALHOST)?;
            let measured = measure(&namespace, &cluster, Workload::new(nodes.into(), quick)).await;
            figures.extend(measured.with_context(|| format!("failed to measure {title}"))?);
        }
        eprintln!("measuring distant processes of {title}");
        let measured = measure_at_distance(&namespace, system, program, quick).await;
        figures.extend(measured.with_context(|| format!("failed to measure {title}"))?);
        columns.push((title, figures));
    }
    Ok(Table::from_rows(comparison::rows(&columns)))
}

async fn measure(namespace: &Namespace, cluster: &GossipCluster, workload: Workload) -> Result<Vec<Figure>> {
    let nodes = workload.nodes;
    let is_complete = |counts: MemberCounts| counts.alive == nodes as u64;
    wait_for_members(cluster, 0..nodes, is_complete).await.context("the cluster did not form")?;
    let pids: Vec<u32> = cluster.processes.iter().map(|process| process.running.id()).collect();
    let idle_cost = workload.measure_idle_cost(namespace, &pids).await?;
    let memory = measure_memory(&pids)?;

    let mut figures = measure_propagation(namespace, cluster, workload).await?;
    // Suspicions that the packet loss has caused would distort the detection times.
    sleep(workload.settling_time / 3).await;
    wait_for_members(cluster, 0..nodes, is_complete)
        .await
        .context("the cluster did not recover from the loss")?;
    let failures =
        [("A killed process is detected", Signal::KILL), ("A paused process is detected", Signal::STOP)];
    for (down, (label, signal)) in (1..).zip(failures) {
        cluster.processes[nodes - down].running.signal(signal)?;
        let time = wait_for_members(cluster, WITNESSES, |counts| counts.down == down as u64).await?;
        figures.push(Figure::new(label, format!("{:.1} s", time.as_secs_f64())));
    }
    figures.extend(idle_cost);
    figures.extend(memory);
    Ok(figures)
}

async fn measure_at_distance(
    namespace: &Namespace,
    system: GossipSystem,
    program: &Path,
    quick: bool,
) -> Result<Vec<Figure>> {
    let workload = Workload::new(DISTANT_NODES.into(), quick);
    let cluster = GossipCluster::start(system, program, DISTANT_NODES, MIRROR_ADDRESS)?;
    let is_complete = |counts: MemberCounts| counts.alive == u64::from(DISTANT_NODES);
    wait_for_members(&cluster, 0..workload.nodes, is_complete).await.context("the cluster did not form")?;
    sleep(workload.settling_time / 3).await;
    let heading =
        format!("**{DISTANT_NODES} processes, round trip of {} ms**", DISTANT_ROUND_TRIP.as_millis());
    let mut figures = vec![Figure::new(heading, String::new())];
    figures.extend(measure_propagation(namespace, &cluster, workload).await?);
    Ok(figures)
}

fn measure_memory(pids: &[u32]) -> Result<[Figure; 2]> {
    let mean = |read: fn(u32) -> Result<u64>| {
        let bytes = pids.iter().map(|pid| read(*pid)).sum::<Result<u64>>()?;
        anyhow::Ok(format!("{:.1} MB", bytes as f64 / 1e6 / pids.len() as f64))
    };
    Ok([
        Figure::new("Resident memory", mean(usage::resident_bytes)?),
        Figure::new("Proportional memory", mean(usage::proportional_bytes)?),
    ])
}

async fn measure_propagation(
    namespace: &Namespace,
    cluster: &GossipCluster,
    workload: Workload,
) -> Result<Vec<Figure>> {
    let (sender, mut deliveries) = mpsc::unbounded_channel();
    for node in 0..workload.nodes {
        let mut stream = cluster.subscribe(node).await?;
        // Wait for the start of the response, and then for the node to finish the subscription.
        stream.read_u8().await?;
        tokio::spawn(report_deliveries(stream, node, sender.clone()));
    }
    sleep(Duration::from_secs(1)).await;
    let open_requests = RefCell::new(Vec::new());
    let publish = async |number, node| {
        let request = cluster.publish(node, number, &format!("{MARKER}{number}.")).await?;
        open_requests.borrow_mut().push(request);
        Ok(())
    };
    workload.measure_propagation(namespace, &mut deliveries, publish).await
}

/// Reports each update that appears in a subscription, until the node exits.
async fn report_deliveries(mut stream: TcpStream, node: usize, sender: UnboundedSender<Delivery>) {
    let mut buffer = [0; 4_096];
    let mut unread = String::new();
    while let Ok(length @ 1..) = stream.read(&mut buffer).await {
        let at = Instant::now();
        unread += &String::from_utf8_lossy(&buffer[..length]);
        while let Some((_, after_marker)) = unread.split_once(MARKER)
            && let Some((number, rest)) = after_marker.split_once('.')
        {
            let update = number.parse().expect("a number follows the marker");
            // The receiver is dropped once the measurement has ended.
            let _ = sender.send(Delivery { update, node, at });
            unread = rest.to_owned();
        }
    }
}

/// Waits until each of the nodes has satisfied the condition, and returns the time that this took.
async fn wait_for_members(
    cluster: &GossipCluster,
    nodes: Range<usize>,
    condition: impl Fn(MemberCounts) -> bool,
) -> Result<Duration> {
    let started = Instant::now();
    for node in nodes {
        loop {
            let counts = cluster.member_counts(node).await;
            if counts.as_ref().is_ok_and(|counts| condition(*counts)) {
                break;
            }
            ensure!(started.elapsed() < MEMBERSHIP_LIMIT, "node {node} still reports {counts:?}");
            sleep(POLL_INTERVAL).await;
        }
    }
    Ok(started.elapsed())
}
