//! Fault injection for tests: network partitions between nodes in one process.
//!
//! A node is affected only if its builder was given a [`Faults`]. Faults block links entirely and never alter
//! messages.

use rumormill_core::NodeId;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio::sync::watch;

/// A partitionable network that several nodes in one process share.
///
/// Pass the same value to the builder of every node. A partition between two nodes
/// closes their links and blocks new ones until [`Faults::heal`] is called.
#[derive(Debug, Clone)]
pub struct Faults {
    shared: Arc<NetworkState>,
}

#[derive(Debug)]
struct NetworkState {
    /// Node names by listen address.
    names_by_address: Mutex<BTreeMap<String, NodeId>>,
    /// Pairs of partitioned nodes.
    partitions: watch::Sender<BTreeSet<NodePair>>,
}

impl Default for Faults {
    fn default() -> Self {
        Self::new()
    }
}

impl Faults {
    /// Creates a network without partitions.
    pub fn new() -> Self {
        let shared = NetworkState {
            names_by_address: Mutex::default(),
            partitions: watch::Sender::new(BTreeSet::new()),
        };
        Self { shared: Arc::new(shared) }
    }

    /// Partitions every node in `one_side` from every node in `other_side`. The partition also applies to
    /// nodes that start later with one of these names.
    #[doc(alias = "partition")]
    pub fn cut(&self, one_side: &[NodeId], other_side: &[NodeId]) {
        self.shared.partitions.send_modify(|partitions| {
            for one in one_side {
                partitions.extend(other_side.iter().map(|other| NodePair::new(one, other)));
            }
        });
    }

    /// Removes all partitions.
    pub fn heal(&self) {
        self.shared.partitions.send_modify(BTreeSet::clear);
    }

    pub fn register(&self, address: &str, name: &NodeId) {
        self.lock_names().insert(address.to_owned(), name.clone());
    }

    /// Returns the path between `from` and the node at `address`, or `None` if no node is registered there.
    pub(crate) fn network_path(&self, from: &NodeId, address: &str) -> Option<NetworkPath> {
        let to = self.lock_names().get(address).cloned()?;
        Some(NetworkPath { pair: NodePair::new(from, &to), partitions: self.shared.partitions.subscribe() })
    }

    fn lock_names(&self) -> MutexGuard<'_, BTreeMap<String, NodeId>> {
        self.shared.names_by_address.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The network path between two nodes.
#[derive(Debug)]
pub struct NetworkPath {
    pair: NodePair,
    partitions: watch::Receiver<BTreeSet<NodePair>>,
}

impl NetworkPath {
    pub(crate) fn is_partitioned(&self) -> bool {
        self.partitions.borrow().contains(&self.pair)
    }

    /// Resolves when the two nodes are partitioned.
    pub(crate) async fn wait_for_partition(&mut self) {
        let Self { pair, partitions } = self;
        if partitions.wait_for(|partitions| partitions.contains(pair)).await.is_err() {
            std::future::pending::<()>().await;
        }
    }
}

/// An unordered pair of nodes.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct NodePair {
    lower: NodeId,
    higher: NodeId,
}

impl NodePair {
    fn new(one: &NodeId, other: &NodeId) -> Self {
        Self { lower: one.min(other).clone(), higher: one.max(other).clone() }
    }
}
