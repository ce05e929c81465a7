//! Starts and stops the nodes of a test cluster, and applies its faults.

use super::settings::ClusterBuilder;
use crate::builder::Node;
use crate::builder::simulated::MemoryDisk;
use crate::handle::NodeHandle;
use rumormill_replica::driver::{DriverHandle, Logic};
use rumormill_replica::testing::machines::{Machines, TestNode};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// Nodes that run in one process, on a simulated network. See the [module documentation](crate::testing).
///
/// Nodes are identified by their index, and named `node-0`, `node-1` and so on. Every method panics if an index is out of range.
/// Dropping the cluster stops its nodes.
#[derive(Debug)]
pub struct Cluster {
    settings: ClusterBuilder,
    machines: Machines<NodeHandle>,
    disks: Mutex<Vec<MemoryDisk>>,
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
        let cluster = Cluster { machines: Machines::new(self.seed), settings: self, disks: Mutex::default() };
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
        self.machines.node(index)
    }

    /// Returns the handles of all nodes, including those that have crashed.
    pub fn nodes(&self) -> Vec<NodeHandle> {
        self.machines.nodes()
    }

    /// Starts another node, which takes the next index. This does not wait until it has joined.
    #[track_caller]
    pub fn add_node(&self) -> NodeHandle {
        self.add_node_to(self.machines.count())
    }

    /// Starts another node, whose seeds are among the first `node_count`. Those need not have started yet.
    #[track_caller]
    fn add_node_to(&self, node_count: usize) -> NodeHandle {
        self.disks().push(MemoryDisk::default());
        self.start_node(self.machines.count(), node_count)
    }

    /// Drops all packets between the nodes of `one_side` and those of `other_side`, in addition to earlier partitions.
    ///
    /// The nodes detect this only through their timeouts. A node that is on neither side still relays between them.
    #[track_caller]
    pub fn partition(&self, one_side: &[usize], other_side: &[usize]) {
        self.machines.partition(one_side, other_side);
    }

    /// Ends all partitions. Latency and loss remain.
    pub fn heal(&self) {
        self.machines.heal();
    }

    /// Sets the one-way delay between any two nodes. The default and the minimum is 1 ms.
    pub fn set_latency(&self, latency: Duration) {
        self.machines.set_latency(latency);
    }

    /// Sets the probability that a packet is lost, from 0 to 1.
    ///
    /// Links retransmit like TCP, so a loss delays its link by at least 200 ms. Heavy loss makes nodes suspect each other.
    #[track_caller]
    pub fn set_loss(&self, probability: f64) {
        self.machines.set_loss(probability);
    }

    /// Kills a node, as SIGKILL would. It loses the writes that it has neither sent nor saved, and its handle then returns errors.
    /// This does not stop the application's own tasks.
    ///
    /// For a graceful exit, call [`NodeHandle::leave`] instead.
    pub async fn crash(&self, index: usize) {
        if let Some(disk) = self.disks().get_mut(index) {
            *disk = disk.detach();
        }
        self.machines.crash(index).await;
    }

    /// Starts a node again, and returns its new handle. A node that is still running crashes first. This does not wait until it
    /// has rejoined.
    pub async fn restart(&self, index: usize) -> NodeHandle {
        self.crash(index).await;
        self.machines.wait_for_next_generation().await;
        self.start_node(index, self.machines.count())
    }

    /// Waits until all running nodes are ready, and agree on keys, members and services. Watches, shards and rate limits have then
    /// caught up too.
    ///
    /// During a partition, this waits until each side agrees, and has marked the other side as down.
    ///
    /// # Panics
    /// Panics with a remaining difference after ten minutes on tokio's clock, for example if the application never stops writing.
    pub async fn converged(&self) {
        self.machines.converged().await;
    }

    #[track_caller]
    fn start_node(&self, index: usize, node_count: usize) -> NodeHandle {
        let disk = self.disks()[index].clone();
        let accepts_links = |index| self.settings.configure_node(index, Node::builder()).accepts_links();
        self.machines.start(index, node_count, accepts_links, |start| {
            let builder = self
                .settings
                .configure_node(index, Node::builder().name(start.name).random_seed(start.random_seed));
            builder.start_simulated(start.local_addr, &start.seeds, &disk, start.environment)
        })
    }

    fn disks(&self) -> MutexGuard<'_, Vec<MemoryDisk>> {
        self.disks.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl TestNode for NodeHandle {
    fn driver(&self) -> &DriverHandle<impl Logic> {
        &self.0.caller
    }
}
