//! Runs the nodes of Rumormill's library and of chitchat in one process, on real sockets, and prints one table as JSON.
//!
//! The argument `--quick` tests the benchmark itself.

use anyhow::{Result, ensure};
use chitchat::transport::UdpTransport;
use chitchat::{ChitchatConfig, ChitchatId, FailureDetectorConfig, ProtocolVersion, spawn_chitchat};
use rumormill_core::{Strategy, Tuning};
use rumormill_node::{Node, NodeHandle};
use rumormill_testkit::comparison::{self, Delivery, Figure, Workload};
use rumormill_testkit::namespace::Namespace;
use rumormill_testkit::{consecutive_ports, loopback};
use std::time::{Duration, Instant};
use tokio::runtime::Runtime;
use tokio::sync::mpsc;
use tokio::time::sleep;

/// The key of an update is this prefix and its number.
const PREFIX: &str = "update/";

/// chitchat has no default interval. These are the intervals of its two test configurations.
const CHITCHAT_INTERVALS_MS: [u64; 2] = [1_000, 50];

const FORMATION_LIMIT: Duration = Duration::from_secs(120);

fn main() -> Result<()> {
    let namespace = Namespace::require()?;
    let quick = std::env::args().any(|argument| argument == "--quick");
    let workload = Workload::new(if quick { 6 } else { 100 }, quick);
    let mut columns = Vec::new();
    // Each cluster has its own runtime, whose end stops all its nodes.
    for (title, strategy) in [("Rumormill", Strategy::Hybrid), ("Rumormill, `random`", Strategy::Random)] {
        eprintln!("measuring {title}");
        let figures = Runtime::new()?.block_on(measure_rumormill(&namespace, workload, strategy))?;
        columns.push((title.to_owned(), figures));
    }
    for interval_ms in CHITCHAT_INTERVALS_MS {
        let title = format!("chitchat 0.13, every {interval_ms} ms");
        eprintln!("measuring {title}");
        let interval = Duration::from_millis(interval_ms);
        let figures = Runtime::new()?.block_on(measure_chitchat(&namespace, workload, interval))?;
        columns.push((title, figures));
    }
    println!("{}", serde_json::to_string(&comparison::rows(&columns))?);
    Ok(())
}

async fn measure_rumormill(
    namespace: &Namespace,
    workload: Workload,
    strategy: Strategy,
) -> Result<Vec<Figure>> {
    let (sender, mut deliveries) = mpsc::unbounded_channel();
    let mut handles: Vec<NodeHandle> = Vec::new();
    for node in 0..workload.nodes {
        let mut builder = Node::builder().name(format!("n{node}")).listen("127.0.0.1:0").insecure();
        builder = builder.tuning(Tuning { strategy, ..Tuning::default() });
        if let Some(seed) = handles.first() {
            builder = builder.join(seed.url());
        }
        let handle = builder.start().await?;
        let mut watch = handle.watch(PREFIX).await?;
        let sender = sender.clone();
        tokio::spawn(async move {
            while let Some(event) = watch.next().await {
                let _ = sender.send(delivery(&event.key.as_str()[PREFIX.len()..], node));
            }
        });
        handles.push(handle);
    }
    for handle in &handles {
        wait_until_formed(async || Ok(handle.members().await?.len() == workload.nodes)).await?;
    }
    let idle_cost = workload.measure_idle_cost(namespace, &[std::process::id()]).await?;
    let publish = async |number: usize, node: usize| {
        handles[node].set(&format!("{PREFIX}{number}"), "value").await?;
        Ok(())
    };
    let mut figures = workload.measure_propagation(namespace, &mut deliveries, publish).await?;
    figures.extend(idle_cost);
    Ok(figures)
}

async fn measure_chitchat(
    namespace: &Namespace,
    workload: Workload,
    interval: Duration,
) -> Result<Vec<Figure>> {
    let (sender, mut deliveries) = mpsc::unbounded_channel();
    let first_port = consecutive_ports(workload.nodes as u16);
    let mut handles = Vec::new();
    for node in 0..workload.nodes {
        let address = loopback(first_port + node as u16).parse()?;
        let config = ChitchatConfig {
            chitchat_id: ChitchatId::new(format!("n{node}"), 1, address),
            cluster_id: "bench".to_owned(),
            gossip_interval: interval,
            listen_addr: address,
            seed_nodes: vec![loopback(first_port)],
            failure_detector_config: FailureDetectorConfig::default(),
            marked_for_deletion_grace_period: Duration::from_secs(900),
            catchup_callback: None,
            extra_liveness_predicate: None,
            protocol_version: ProtocolVersion::V1,
        };
        let handle = spawn_chitchat(config, Vec::new(), &UdpTransport).await?;
        let sender = sender.clone();
        let listener = handle.chitchat().lock().await.subscribe_event(PREFIX, move |event| {
            let _ = sender.send(delivery(event.key, node));
        });
        listener.forever();
        handles.push(handle);
        // The rounds of separate machines are not synchronised.
        sleep(interval / workload.nodes as u32).await;
    }
    for handle in &handles {
        let is_formed = async || Ok(handle.chitchat().lock().await.live_nodes().count() == workload.nodes);
        wait_until_formed(is_formed).await?;
    }
    let idle_cost = workload.measure_idle_cost(namespace, &[std::process::id()]).await?;
    let publish = async |number: usize, node: usize| {
        handles[node].chitchat().lock().await.self_node_state().set(format!("{PREFIX}{number}"), "value");
        Ok(())
    };
    let mut figures = workload.measure_propagation(namespace, &mut deliveries, publish).await?;
    figures.extend(idle_cost);
    Ok(figures)
}

/// Returns a delivery at the current time.
fn delivery(update_number: &str, node: usize) -> Delivery {
    let update = update_number.parse().expect("a number follows the prefix");
    Delivery { update, node, at: Instant::now() }
}

async fn wait_until_formed(is_formed: impl AsyncFn() -> Result<bool>) -> Result<()> {
    let started = Instant::now();
    while !is_formed().await? {
        ensure!(started.elapsed() < FORMATION_LIMIT, "the cluster did not form");
        sleep(Duration::from_millis(100)).await;
    }
    Ok(())
}
