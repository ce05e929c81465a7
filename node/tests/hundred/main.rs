//! Large-cluster tests over real sockets in one process: churn under load, the simultaneous failure of a
//! tenth of the nodes, and a partition into two halves.
//!
//! The tests wait for conditions instead of fixed times, and run one at a time. Release builds use 100 nodes.
//! Debug builds use 30, which keeps the tests short on two cores.

#[cfg(target_os = "linux")]
mod leaves;
#[cfg(target_os = "linux")]
mod admission;

use rumormill_core::{NodeId, Status};
use rumormill_node::{Faults, Node, NodeHandle, rlimit};
use rumormill_testkit::cluster::cluster_name;
use serde_json::json;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::sync::Mutex;
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep};

const NODES: usize = if cfg!(debug_assertions) { 30 } else { 100 };

/// Number of nodes that write, leave or fail.
const TENTH: usize = NODES / 10;

/// Number of nodes that join concurrently. Each batch completes before the next starts.
const JOIN_AT_ONCE: usize = if cfg!(debug_assertions) { 15 } else { 25 };

/// Time limit for a condition. It is generous because the machine may be compiling at the same time.
const LIMIT: Duration = Duration::from_secs(120);

/// Polling interval for conditions.
const PAUSE: Duration = Duration::from_millis(100);

/// Delay between a writer's writes.
const WRITE_PAUSE: Duration = Duration::from_millis(20);

/// The key of the counter that all writers increment.
const COUNTER: &str = "hits";

/// Serialises the tests, because two clusters would overload the machine.
static ONE_AT_A_TIME: Mutex<()> = Mutex::const_new(());

/// A partitionable network and its nodes.
struct Cluster {
    faults: Faults,
    nodes: Vec<NodeHandle>,
    started_count: usize,
}

impl Cluster {
    async fn start() -> Self {
        rlimit::raise_limit();
        let mut cluster = Self { faults: Faults::new(), nodes: Vec::new(), started_count: 0 };
        while cluster.nodes.len() < NODES {
            cluster.add(JOIN_AT_ONCE).await;
            wait_for_members(&cluster.nodes, &cluster.ids()).await;
        }
        cluster
    }

    /// Starts `count` nodes that use the existing ones as seeds, without waiting for them to join.
    async fn add(&mut self, count: usize) {
        let existing = self.nodes.len();
        for _ in 0..count {
            self.started_count += 1;
            let builder = Node::builder().name(format!("n{:03}", self.started_count)).cluster(cluster_name());
            let mut builder = builder.listen("127.0.0.1:0").insecure().faults(self.faults.clone());
            if let Some(seed) = self.nodes.get(self.started_count % existing.max(1)) {
                builder = builder.join(seed.url());
            }
            self.nodes.push(builder.start().await.expect("the node starts"));
        }
    }

    fn ids(&self) -> Vec<NodeId> {
        ids(&self.nodes)
    }

    async fn shutdown(self) {
        for node in self.nodes {
            node.shutdown_now().await;
        }
    }
}

fn ids(nodes: &[NodeHandle]) -> Vec<NodeId> {
    nodes.iter().map(|node| node.id().clone()).collect()
}

async fn until(what: &str, condition: impl AsyncFn() -> bool) {
    let end = Instant::now() + LIMIT;
    while !condition().await {
        assert!(Instant::now() < end, "timed out waiting for {what}");
        sleep(PAUSE).await;
    }
}

/// Returns the members that `node` considers alive, and the statuses of the others.
async fn members_by_status(node: &NodeHandle) -> (Vec<NodeId>, BTreeMap<NodeId, Status>) {
    let mut alive = Vec::new();
    let mut others = BTreeMap::new();
    for member in node.members().await.expect("the node is running") {
        match member.status {
            Status::Alive => alive.push(member.id),
            status => drop(others.insert(member.id, status)),
        }
    }
    (alive, others)
}

/// Waits until every node lists exactly the given members as alive.
async fn wait_for_members(nodes: &[NodeHandle], alive: &[NodeId]) {
    let mut alive = alive.to_vec();
    alive.sort();
    for node in nodes {
        let end = Instant::now() + LIMIT;
        loop {
            let (listed, others) = members_by_status(node).await;
            if listed == alive {
                break;
            }
            let id = node.id();
            let count = alive.len();
            assert!(
                Instant::now() < end,
                "{id} should list {count} alive members but lists {}; others: {others:?}",
                listed.len()
            );
            sleep(PAUSE).await;
        }
    }
}

/// Waits until all stores have converged.
async fn all_equal(nodes: &[NodeHandle]) {
    until("all stores to converge", async || {
        let mut hashes = Vec::new();
        for node in nodes {
            hashes.push(node.status().await.expect("the node is running").store.hash);
        }
        hashes.windows(2).all(|pair| pair[0] == pair[1])
    })
    .await;
}

/// Background writers that run until they are stopped.
struct Load {
    running: Arc<AtomicBool>,
    writers: Vec<JoinHandle<u64>>,
}

impl Load {
    /// Starts one writer per node. Each increments the counter and sets its own key.
    fn start(nodes: &[NodeHandle]) -> Self {
        let running = Arc::new(AtomicBool::new(true));
        let write = |node: NodeHandle, running: Arc<AtomicBool>| async move {
            let mut count = 0;
            while running.load(Ordering::Relaxed) {
                node.increment(COUNTER, 1).await.expect("increment");
                count += 1;
                node.set(&format!("of/{}", node.id()), count).await.expect("set");
                sleep(WRITE_PAUSE).await;
            }
            count
        };
        let writers = nodes.iter().map(|node| tokio::spawn(write(node.clone(), running.clone()))).collect();
        Self { running, writers }
    }

    /// Stops the writers and returns their write counts, in node order.
    async fn stop(self) -> Vec<u64> {
        self.running.store(false, Ordering::Relaxed);
        let mut counts = Vec::new();
        for writer in self.writers {
            counts.push(writer.await.expect("the writer runs to its end"));
        }
        counts
    }
}

/// Asserts that every node has exactly the expected writes.
async fn assert_all_have(nodes: &[NodeHandle], writes: &[(NodeId, u64)]) {
    all_equal(nodes).await;
    let total: u64 = writes.iter().map(|(_, count)| count).sum();
    for node in nodes {
        assert_eq!(node.get(COUNTER).await, Ok(Some(json!(total))), "on {}", node.id());
        let last: BTreeMap<String, u64> = node
            .keys("of/")
            .await
            .expect("the node is running")
            .into_iter()
            .filter_map(|entry| Some((entry.key, entry.value.as_u64()?)))
            .collect();
        let expected: BTreeMap<String, u64> =
            writes.iter().map(|(id, count)| (format!("of/{id}"), *count)).collect();
        assert_eq!(last, expected, "on {}", node.id());
    }
}

fn counts_by_node(nodes: &[NodeHandle], counts: Vec<u64>) -> Vec<(NodeId, u64)> {
    ids(nodes).into_iter().zip(counts).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "second tier"]
async fn writes_reach_every_node_during_churn() {
    let _alone = ONE_AT_A_TIME.lock().await;
    let mut cluster = Cluster::start().await;
    let writers = cluster.nodes[..TENTH].to_vec();
    let load = Load::start(&writers);
    // The leaving nodes are not writers, because a leaving node rejects writes.
    let gone: Vec<NodeHandle> = cluster.nodes.drain(2 * TENTH..3 * TENTH).collect();
    cluster.add(TENTH).await;
    for node in &gone {
        node.leave().await.expect("the node is running");
    }
    cluster.add(TENTH).await;
    wait_for_members(&cluster.nodes, &cluster.ids()).await;
    let counts = load.stop().await;
    assert!(counts.iter().all(|count| *count > 0), "{counts:?}");
    assert_all_have(&cluster.nodes, &counts_by_node(&writers, counts)).await;
    for node in &cluster.nodes {
        let (alive, others) = members_by_status(node).await;
        assert_eq!(alive.len(), NODES + TENTH);
        for id in ids(&gone) {
            // A node that joined after the leave may not know the member at all.
            assert!(
                matches!(others.get(&id), None | Some(Status::Left)),
                "{id} on {}: {others:?}",
                node.id()
            );
        }
    }
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "second tier"]
async fn simultaneous_failures_are_detected_without_losing_writes() {
    let _alone = ONE_AT_A_TIME.lock().await;
    let mut cluster = Cluster::start().await;
    let writers = cluster.nodes[..TENTH].to_vec();
    let load = Load::start(&writers);
    let dead: Vec<NodeHandle> = (0..TENTH).rev().map(|at| cluster.nodes.remove(TENTH + 9 * at)).collect();
    // Partition them first, so that peers cannot detect the failure from closed connections.
    cluster.faults.cut(&ids(&dead), &cluster.ids());
    for node in &dead {
        node.shutdown_now().await;
    }
    wait_for_members(&cluster.nodes, &cluster.ids()).await;
    let counts = load.stop().await;
    assert_all_have(&cluster.nodes, &counts_by_node(&writers, counts)).await;
    let expected: BTreeMap<NodeId, Status> = ids(&dead).into_iter().map(|id| (id, Status::Down)).collect();
    for node in &cluster.nodes {
        until(&format!("{} to mark the failed nodes as down", node.id()), async || {
            members_by_status(node).await.1 == expected
        })
        .await;
    }
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "second tier"]
async fn partitioned_halves_converge_after_healing() {
    let _alone = ONE_AT_A_TIME.lock().await;
    let cluster = Cluster::start().await;
    // Alternate the nodes, so that the partition crosses every branch of the tree.
    let mut left = Vec::new();
    let mut right = Vec::new();
    for (at, node) in cluster.nodes.iter().enumerate() {
        if at % 2 == 0 { left.push(node.clone()) } else { right.push(node.clone()) }
    }
    let writers = [&left[..5], &right[..5]].concat();
    let load = Load::start(&writers);
    cluster.faults.cut(&ids(&left), &ids(&right));
    for half in [&left, &right] {
        wait_for_members(half, &ids(half)).await;
    }
    cluster.faults.heal();
    wait_for_members(&cluster.nodes, &cluster.ids()).await;
    let counts = load.stop().await;
    assert_all_have(&cluster.nodes, &counts_by_node(&writers, counts)).await;
    cluster.shutdown().await;
}
