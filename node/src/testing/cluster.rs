//! Starts and stops the nodes of a test cluster, and applies its faults.

use super::convergence::{find_difference, read_view};
use super::link;
use super::network::{Host, NODES_MAX, Network, Process, socket_address};
use super::settings::ClusterBuilder;
use crate::builder::Environment;
use crate::builder::simulated::MemoryDisk;
use crate::clock::Clock;
use crate::handle::NodeHandle;
use crate::runtime::scheduling::Scheduling;
use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// The nodes' wall-clock time at the start of the cluster: 2030-01-01 00:00 UTC.
const START_TIME: rumormill_core::Instant = rumormill_core::Instant::from_micros(1_893_456_000_000_000);

/// Maximum number of seeds of one node.
const SEEDS_MAX: usize = 3;

/// Interval between two tests for convergence. It exceeds the delay of watches and of rate limits.
const CONVERGENCE_INTERVAL: Duration = Duration::from_millis(150);

/// Time after which a cluster counts as unable to converge. It is many times the longest backoff.
const CONVERGENCE_TIMEOUT: Duration = Duration::from_secs(10 * 60);

/// Nodes that run in one process, on a simulated network. See the [module documentation](crate::testing).
///
/// Nodes are identified by their index, and named `node-0`, `node-1` and so on. Every method panics if an index is out of range.
/// Dropping the cluster stops its nodes.
#[derive(Debug)]
pub struct Cluster {
    settings: ClusterBuilder,
    clock: Clock,
    network: Network,
    machines: Mutex<Vec<Machine>>,
}

#[derive(Debug)]
struct Machine {
    /// The handle of the latest start.
    node: NodeHandle,
    start_count: u64,
    disk: MemoryDisk,
}

impl ClusterBuilder {
    /// Starts `count` nodes, and waits until they have [converged](Cluster::converged).
    ///
    /// # Panics
    /// Panics if a node's settings are invalid, or if `count` exceeds 254.
    pub async fn start(self, count: usize) -> Cluster {
        let cluster = self.start_without_waiting(count);
        cluster.converged().await;
        cluster
    }

    /// Starts `count` nodes, and returns while they are still starting, as [`NodeBuilder::start`](crate::NodeBuilder::start) does.
    /// To test a start beside nodes that already have data, use [`Cluster::add_node`].
    ///
    /// # Panics
    /// Panics like [`start`](Self::start), and outside a tokio runtime.
    pub fn start_without_waiting(self, count: usize) -> Cluster {
        let network = Network::new(self.seed);
        let cluster = Cluster {
            settings: self,
            clock: Clock::simulated(START_TIME),
            network,
            machines: Mutex::default(),
        };
        for _ in 0..count {
            cluster.add_node_to(count);
        }
        cluster
    }
}

impl Cluster {
    /// Starts `count` nodes with the default settings, and waits until they have [converged](Self::converged).
    ///
    /// # Panics
    /// Panics if `count` exceeds 254.
    pub async fn start(count: usize) -> Self {
        Self::builder().start(count).await
    }

    /// Returns a builder for a cluster with a seed, with disks, or with other settings for its nodes.
    pub fn builder() -> ClusterBuilder {
        ClusterBuilder::default()
    }

    /// Returns the handle of a node's latest start.
    #[track_caller]
    pub fn node(&self, index: usize) -> NodeHandle {
        self.check_index(index);
        self.machines()[index].node.clone()
    }

    /// Returns the handles of all nodes, including those that have crashed.
    pub fn nodes(&self) -> Vec<NodeHandle> {
        self.machines().iter().map(|machine| machine.node.clone()).collect()
    }

    /// Starts another node, which takes the next index. This does not wait until it has joined.
    #[track_caller]
    pub fn add_node(&self) -> NodeHandle {
        let node_count = self.machines().len();
        self.add_node_to(node_count)
    }

    /// Starts another node, whose seeds are among the first `node_count`. Those need not have started yet.
    #[track_caller]
    fn add_node_to(&self, node_count: usize) -> NodeHandle {
        let index = self.machines().len();
        assert!(index < NODES_MAX, "a test cluster can have at most {NODES_MAX} nodes");
        let disk = MemoryDisk::default();
        let node = self.start_process(Process { node: index, start_count: 0 }, &disk, node_count);
        self.machines().push(Machine { node: node.clone(), start_count: 0, disk });
        node
    }

    /// Drops all packets between the nodes of `one_side` and those of `other_side`, in addition to earlier partitions.
    ///
    /// The nodes detect this only through their timeouts. A node that is on neither side still relays between them.
    #[track_caller]
    pub fn partition(&self, one_side: &[usize], other_side: &[usize]) {
        for &one in one_side {
            for &other in other_side {
                self.check_index(one.max(other));
                assert_ne!(one, other, "a node cannot be on both sides of a partition");
                self.network.state().cut_pairs.extend([(one, other), (other, one)]);
            }
        }
    }

    /// Ends all partitions. Latency and loss remain.
    pub fn heal(&self) {
        self.network.state().cut_pairs.clear();
    }

    /// Sets the one-way delay between any two nodes. The default and the minimum is 1 ms.
    pub fn set_latency(&self, latency: Duration) {
        self.network.state().latency = latency;
    }

    /// Sets the probability that a packet is lost, from 0 to 1.
    ///
    /// Links retransmit like TCP, so a loss delays its link by at least 200 ms. Heavy loss makes nodes suspect each other.
    #[track_caller]
    pub fn set_loss(&self, probability: f64) {
        assert!((0.0..=1.0).contains(&probability), "the probability of loss must be between 0 and 1");
        self.network.state().loss = probability;
    }

    /// Kills a node, as SIGKILL would. It loses the writes that it has neither sent nor saved, and its handle then returns errors.
    /// This does not stop the application's own tasks.
    ///
    /// For a graceful exit, call [`NodeHandle::leave`] instead.
    pub async fn crash(&self, index: usize) {
        let node = self.node(index);
        self.network.state().hosts.remove(&index);
        {
            let machine = &mut self.machines()[index];
            machine.disk = machine.disk.detach();
        }
        node.0.caller.stop();
        node.0.caller.exited().await;
    }

    /// Starts a node again, and returns its new handle. A node that is still running crashes first. This does not wait until it
    /// has rejoined.
    pub async fn restart(&self, index: usize) -> NodeHandle {
        self.crash(index).await;
        // The time of a start, in milliseconds, is its generation.
        sleep(Duration::from_millis(1)).await;
        let start_count = self.machines()[index].start_count + 1;
        let disk = self.machines()[index].disk.clone();
        let node_count = self.machines().len();
        let node = self.start_process(Process { node: index, start_count }, &disk, node_count);
        self.machines()[index] = Machine { node: node.clone(), start_count, disk };
        node
    }

    /// Waits until all running nodes are ready, and agree on keys, members and services. Watches, shards and rate limits have then
    /// caught up too.
    ///
    /// During a partition, this waits until each side agrees, and has marked the other side as down.
    ///
    /// # Panics
    /// Panics with a remaining difference after ten minutes on tokio's clock, for example if the application never stops writing.
    pub async fn converged(&self) {
        let deadline = Instant::now() + CONVERGENCE_TIMEOUT;
        let mut was_converged = false;
        loop {
            match self.find_difference().await {
                None if was_converged => return,
                None => was_converged = true,
                Some(difference) => {
                    let seed = self.settings.seed;
                    assert!(
                        Instant::now() < deadline,
                        "the cluster with seed {seed} did not converge: {difference}"
                    );
                    was_converged = false;
                }
            }
            sleep(CONVERGENCE_INTERVAL).await;
        }
    }

    async fn find_difference(&self) -> Option<String> {
        let mut views = BTreeMap::new();
        for (index, node) in self.nodes().iter().enumerate() {
            if let Some(view) = read_view(node).await {
                views.insert(index, view);
            }
        }
        find_difference(views, &self.network.state().cut_pairs)
    }

    #[track_caller]
    fn start_process(&self, process: Process, disk: &MemoryDisk, node_count: usize) -> NodeHandle {
        let index = process.node;
        let builder = self.settings.node_builder(index, process.start_count);
        let environment = Environment {
            clock: Clock::simulated(self.clock.now()),
            scheduling: Scheduling::Deterministic,
            link_opener: Some(link::opener(self.network.clone(), process)),
        };
        let seeds: Vec<_> = self.seeds_of(index, node_count).into_iter().map(socket_address).collect();
        let node = match builder.start_simulated(socket_address(index), &seeds, disk, environment) {
            Ok(node) => node,
            Err(error) => panic!("failed to start node {index}: {error}"),
        };
        let listener = builder.accepts_links().then(|| node.0.caller.clone());
        self.network.state().hosts.insert(index, Host { process, listener });
        node
    }

    /// Returns some other nodes that accept links, and prefers those that are running.
    fn seeds_of(&self, index: usize, node_count: usize) -> Vec<usize> {
        let mut seeds: Vec<usize> = (0..node_count.min(NODES_MAX)).filter(|other| *other != index).collect();
        let nodes = self.nodes();
        let has_left =
            |seed: usize| nodes.get(seed).is_some_and(|node| node.0.exit_reason.borrow().is_some());
        let network = self.network.state();
        // A new cluster would wait for a seed that never responds.
        seeds.retain(|seed| match network.hosts.get(seed) {
            Some(host) => host.listener.is_some(),
            None => self.settings.node_builder(*seed, 0).accepts_links(),
        });
        seeds.sort_by_key(|seed| !network.hosts.contains_key(seed) || has_left(*seed));
        seeds.truncate(SEEDS_MAX);
        seeds
    }

    #[track_caller]
    fn check_index(&self, index: usize) {
        let count = self.machines().len();
        assert!(index < count, "there is no node {index} in a cluster of {count}");
    }

    fn machines(&self) -> MutexGuard<'_, Vec<Machine>> {
        self.machines.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        self.network.state().hosts.clear();
        for node in self.nodes() {
            node.0.caller.stop();
        }
    }
}
