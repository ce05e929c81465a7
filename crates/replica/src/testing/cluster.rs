//! A test cluster of replicas.

use super::convergence::Contents;
use super::machines::{Machines, TestNode};
use crate::driver::{DriverHandle, Logic};
use crate::replica::{Replica, ReplicaBuilder, SendState};
use rumormill_core::Writer;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

type Configure<S> = Box<dyn Fn(usize, ReplicaBuilder<S>) -> ReplicaBuilder<S> + Send + Sync>;
type ReadContents<S> = Arc<dyn Fn(&S) -> Box<dyn Contents> + Send + Sync>;

/// Replicas that run in one process, on a simulated network. See the [module documentation](crate::testing).
///
/// They are identified by their index, and named `node-0`, `node-1` and so on. Every method panics if an index is out of range.
/// Dropping the cluster stops its replicas.
#[derive(Debug)]
pub struct Cluster<S: SendState> {
    settings: ClusterBuilder<S>,
    machines: Machines<Replica<S>>,
}

/// The settings of a [`Cluster`].
#[must_use]
pub struct ClusterBuilder<S> {
    create: Arc<dyn Fn(Writer) -> S + Send + Sync>,
    configure: Configure<S>,
    read_contents: Option<ReadContents<S>>,
    seed: u64,
}

impl<S: SendState> ClusterBuilder<S> {
    /// Sets the seed of the replicas' random choices and of packet loss. The default is 0.
    pub fn random_seed(mut self, seed: u64) -> Self {
        self.seed = seed;
        self
    }

    /// Adjusts the settings of each replica before each of its starts. `configure` receives the replica's index. The cluster ignores the
    /// settings for addresses, seeds and authentication.
    pub fn configure(
        mut self,
        configure: impl Fn(usize, ReplicaBuilder<S>) -> ReplicaBuilder<S> + Send + Sync + 'static,
    ) -> Self {
        self.configure = Box::new(configure);
        self
    }

    /// Makes [`converged`](Cluster::converged) also compare what `read` returns for each replica. A hash that covers only the IDs of the
    /// writes cannot show a wrong merge.
    pub fn compare_contents<V: PartialEq + Send + 'static>(
        mut self,
        read: impl Fn(&S) -> V + Send + Sync + 'static,
    ) -> Self {
        self.read_contents = Some(Arc::new(move |state| Box::new(read(state))));
        self
    }

    /// Starts `count` replicas, and waits until they have [converged](Cluster::converged).
    ///
    /// # Panics
    /// Panics if a replica's settings are invalid, or if `count` exceeds 254.
    pub async fn start(self, count: usize) -> Cluster<S> {
        let cluster = Cluster { machines: Machines::new(self.seed), settings: self };
        for index in 0..count {
            cluster.start_node(index, count, None);
        }
        cluster.converged().await;
        cluster
    }
}

impl<S: SendState> Cluster<S> {
    /// Starts `count` replicas with the default settings, and waits until they have [converged](Self::converged). `create` returns the
    /// empty state of each start.
    ///
    /// # Panics
    /// Panics if `count` exceeds 254.
    pub async fn start(create: impl Fn(Writer) -> S + Send + Sync + 'static, count: usize) -> Self {
        Self::builder(create).start(count).await
    }

    /// Returns a builder for a cluster with a random seed, or with other settings for its replicas.
    pub fn builder(create: impl Fn(Writer) -> S + Send + Sync + 'static) -> ClusterBuilder<S> {
        ClusterBuilder {
            create: Arc::new(create),
            configure: Box::new(|_, builder| builder),
            read_contents: None,
            seed: 0,
        }
    }

    /// Returns the handle of a replica's latest start.
    #[track_caller]
    pub fn node(&self, index: usize) -> Replica<S> {
        self.machines.node(index)
    }

    /// Returns the handles of all replicas, including those that have crashed.
    pub fn nodes(&self) -> Vec<Replica<S>> {
        self.machines.nodes()
    }

    /// Starts another replica, which takes the next index. This does not wait until it has joined.
    #[track_caller]
    pub fn add_node(&self) -> Replica<S> {
        self.start_node(self.machines.count(), self.machines.count(), None)
    }

    /// Drops all packets between the replicas of `one_side` and those of `other_side`, in addition to earlier partitions. A replica that is
    /// on neither side still relays between them.
    #[track_caller]
    pub fn partition(&self, one_side: &[usize], other_side: &[usize]) {
        self.machines.partition(one_side, other_side);
    }

    /// Ends all partitions. Latency and loss remain.
    pub fn heal(&self) {
        self.machines.heal();
    }

    /// Sets the one-way delay between any two replicas. The default and the minimum is 1 ms.
    pub fn set_latency(&self, latency: Duration) {
        self.machines.set_latency(latency);
    }

    /// Sets the probability that a packet is lost, from 0 to 1. Links retransmit like TCP, so a loss delays its link by at least 200 ms.
    #[track_caller]
    pub fn set_loss(&self, probability: f64) {
        self.machines.set_loss(probability);
    }

    /// Kills a replica, as SIGKILL would. It loses the writes that it has not sent, and its handle then returns errors.
    pub async fn crash(&self, index: usize) {
        self.machines.crash(index).await;
    }

    /// Starts a replica again with an empty state, and returns its new handle. One that is still running crashes first. This does not
    /// wait until it has rejoined.
    pub async fn restart(&self, index: usize) -> Replica<S> {
        self.restart_with(index, None).await
    }

    /// Like [`restart`](Self::restart), but starts from the result of [`Replica::save`].
    pub async fn restart_from(&self, index: usize, saved: impl Into<Vec<u8>>) -> Replica<S> {
        self.restart_with(index, Some(saved.into())).await
    }

    /// Waits until all running replicas are synced, and have the same [hash](crate::State::version), the same members, and the same
    /// [contents](ClusterBuilder::compare_contents) if the test reads them.
    ///
    /// During a partition, this waits until each side agrees, and has marked the other side as down.
    ///
    /// # Panics
    /// Panics with a remaining difference after ten minutes on tokio's clock.
    pub async fn converged(&self) {
        let read_contents = |node: Replica<S>| {
            let read = self.settings.read_contents.clone();
            async move {
                let read = read?;
                node.peek(move |state| read(state)).await.ok()
            }
        };
        self.machines.converged_with(read_contents).await;
    }

    async fn restart_with(&self, index: usize, saved: Option<Vec<u8>>) -> Replica<S> {
        self.machines.crash(index).await;
        self.machines.wait_for_next_generation().await;
        self.start_node(index, self.machines.count(), saved)
    }

    #[track_caller]
    fn start_node(&self, index: usize, node_count: usize, saved: Option<Vec<u8>>) -> Replica<S> {
        let create = self.settings.create.clone();
        self.machines.start(
            index,
            node_count,
            |_| true,
            |start| {
                let builder = Replica::builder("test", move |writer| create(writer))
                    .name(start.name)
                    .random_seed(start.random_seed);
                let mut builder = (self.settings.configure)(index, builder);
                if let Some(saved) = saved {
                    builder = builder.restore(saved);
                }
                builder.start_simulated(start.local_addr, &start.seeds, start.environment)
            },
        )
    }
}

impl<S: SendState> TestNode for Replica<S> {
    fn driver(&self) -> &DriverHandle<impl Logic> {
        &self.driver
    }
}

impl<S> fmt::Debug for ClusterBuilder<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ClusterBuilder").field("seed", &self.seed).finish_non_exhaustive()
    }
}
