//! Starts and stops the machines of any test cluster, and applies its faults.

use super::convergence::{Contents, find_difference, read_view};
use super::link;
use super::network::{Host, Listener, NODES_MAX, Network, Process, socket_address};
use crate::clock::Clock;
use crate::driver::scheduling::Scheduling;
use crate::driver::{DriverHandle, Environment, Logic};
use futures_util::FutureExt;
use rumormill_core::hash;
use std::collections::BTreeMap;
use std::future::ready;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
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

/// The handle of a node that can run on a machine.
pub trait TestNode: Clone {
    fn driver(&self) -> &DriverHandle<impl Logic>;
}

/// The surroundings of one start of a node.
pub struct Start {
    pub name: String,
    pub random_seed: u64,
    pub local_addr: SocketAddr,
    pub seeds: Vec<SocketAddr>,
    pub environment: Environment,
}

/// The methods that the public clusters also have are documented there. Dropping this value stops its nodes.
pub struct Machines<N: TestNode> {
    seed: u64,
    clock: Clock,
    network: Network,
    /// The latest start of each node.
    nodes: Mutex<Vec<(N, Process)>>,
}

impl<N: TestNode> Machines<N> {
    pub fn new(seed: u64) -> Self {
        Self {
            seed,
            clock: Clock::simulated(START_TIME),
            network: Network::new(seed),
            nodes: Mutex::default(),
        }
    }

    pub fn count(&self) -> usize {
        self.lock().len()
    }

    #[track_caller]
    pub fn node(&self, index: usize) -> N {
        self.check_index(index);
        self.lock()[index].0.clone()
    }

    pub fn nodes(&self) -> Vec<N> {
        self.lock().iter().map(|(node, _)| node.clone()).collect()
    }

    /// Starts the node `index`, which has crashed or takes the next index. Its seeds are among the first `node_count` nodes, which need
    /// not have started yet. `accepts_links` returns `false` for the index of an outbound-only node.
    #[track_caller]
    pub fn start<E: std::fmt::Display>(
        &self,
        index: usize,
        node_count: usize,
        accepts_links: impl Fn(usize) -> bool,
        start: impl FnOnce(Start) -> Result<N, E>,
    ) -> N {
        assert!(index < NODES_MAX, "a test cluster can have at most {NODES_MAX} nodes");
        let start_count = self.lock().get(index).map_or(0, |(_, previous)| previous.start_count + 1);
        let process = Process { node: index, start_count };
        let result = start(Start {
            name: format!("node-{index}"),
            random_seed: hash::part("node", &[self.seed, index as u64, start_count]),
            local_addr: socket_address(index),
            seeds: self.seeds_of(index, node_count, &accepts_links).into_iter().map(socket_address).collect(),
            environment: Environment {
                clock: Clock::simulated(self.clock.now()),
                scheduling: Scheduling::Deterministic,
                link_opener: Some(link::opener(self.network.clone(), process)),
            },
        });
        let node = match result {
            Ok(node) => node,
            Err(error) => panic!("failed to start node {index}: {error}"),
        };
        let listener = accepts_links(index).then(|| listener(node.driver().clone()));
        self.network.state().hosts.insert(index, Host { process, listener });
        let mut nodes = self.lock();
        match nodes.get_mut(index) {
            Some(entry) => *entry = (node.clone(), process),
            None => nodes.push((node.clone(), process)),
        }
        node
    }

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

    pub fn heal(&self) {
        self.network.state().cut_pairs.clear();
    }

    pub fn set_latency(&self, latency: Duration) {
        self.network.state().latency = latency;
    }

    #[track_caller]
    pub fn set_loss(&self, probability: f64) {
        assert!((0.0..=1.0).contains(&probability), "the probability of loss must be between 0 and 1");
        self.network.state().loss = probability;
    }

    pub async fn crash(&self, index: usize) {
        let node = self.node(index);
        self.network.state().hosts.remove(&index);
        node.driver().stop();
        node.driver().exited().await;
    }

    /// Waits until a new start has a larger generation, which is its time in milliseconds.
    pub async fn wait_for_next_generation(&self) {
        sleep(Duration::from_millis(1)).await;
    }

    pub async fn converged(&self) {
        self.converged_with(|_| ready(None)).await;
    }

    /// Also compares the contents that `read` returns.
    pub(super) async fn converged_with<F>(&self, read: impl Fn(N) -> F)
    where
        F: Future<Output = Option<Box<dyn Contents>>>,
    {
        let deadline = Instant::now() + CONVERGENCE_TIMEOUT;
        let mut was_converged = false;
        loop {
            match self.find_difference(&read).await {
                None if was_converged => return,
                None => was_converged = true,
                Some(difference) => {
                    let seed = self.seed;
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

    async fn find_difference<F>(&self, read: impl Fn(N) -> F) -> Option<String>
    where
        F: Future<Output = Option<Box<dyn Contents>>>,
    {
        let mut views = BTreeMap::new();
        for (index, node) in self.nodes().into_iter().enumerate() {
            if let Some(mut view) = read_view(node.driver()).await {
                view.contents = read(node).await;
                views.insert(index, view);
            }
        }
        find_difference(views, &self.network.state().cut_pairs)
    }

    /// Returns some other nodes that accept links, and prefers those that are running.
    fn seeds_of(&self, index: usize, node_count: usize, accepts_links: impl Fn(usize) -> bool) -> Vec<usize> {
        let mut seeds: Vec<usize> = (0..node_count.min(NODES_MAX)).filter(|other| *other != index).collect();
        let nodes = self.nodes();
        let has_left = |seed: usize| nodes.get(seed).is_some_and(|node| node.driver().has_exit_reason());
        let network = self.network.state();
        // A new cluster would wait for a seed that never responds.
        seeds.retain(|seed| match network.hosts.get(seed) {
            Some(host) => host.listener.is_some(),
            None => accepts_links(*seed),
        });
        seeds.sort_by_key(|seed| !network.hosts.contains_key(seed) || has_left(*seed));
        seeds.truncate(SEEDS_MAX);
        seeds
    }

    #[track_caller]
    fn check_index(&self, index: usize) {
        let count = self.count();
        assert!(index < count, "there is no node {index} in a cluster of {count}");
    }

    fn lock(&self) -> MutexGuard<'_, Vec<(N, Process)>> {
        self.nodes.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<N: TestNode> Drop for Machines<N> {
    fn drop(&mut self) {
        self.network.state().hosts.clear();
        for node in self.nodes() {
            node.driver().stop();
        }
    }
}

impl<N: TestNode> std::fmt::Debug for Machines<N> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Machines")
            .field("seed", &self.seed)
            .field("count", &self.count())
            .finish_non_exhaustive()
    }
}

fn listener<L: Logic>(driver: DriverHandle<L>) -> Listener {
    Arc::new(move |remote_addr| {
        let driver = driver.clone();
        async move { driver.call(move |driver| driver.add_incoming_link(remote_addr)).await }.boxed()
    })
}
