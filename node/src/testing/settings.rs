//! The settings of a test cluster.

use crate::builder::NodeBuilder;
use std::fmt;

type Configure = Box<dyn Fn(usize, NodeBuilder) -> NodeBuilder + Send + Sync>;

/// The settings of a [`Cluster`](crate::testing::Cluster).
#[derive(Default)]
#[must_use]
pub struct ClusterBuilder {
    pub(super) seed: u64,
    is_persistent: bool,
    configure: Option<Configure>,
}

impl ClusterBuilder {
    /// Sets the seed of the nodes' random choices and of packet loss. The default is 0.
    pub fn random_seed(mut self, seed: u64) -> Self {
        self.seed = seed;
        self
    }

    /// Gives each node a data directory in memory, which survives its crashes. By default, a node restarts empty.
    pub fn persistent(mut self, is_persistent: bool) -> Self {
        self.is_persistent = is_persistent;
        self
    }

    /// Adjusts the settings of each node before each of its starts. `configure` receives the node's index.
    ///
    /// The cluster ignores the settings for addresses, seeds and authentication. It keeps a data directory in memory.
    pub fn configure(
        mut self,
        configure: impl Fn(usize, NodeBuilder) -> NodeBuilder + Send + Sync + 'static,
    ) -> Self {
        self.configure = Some(Box::new(configure));
        self
    }

    pub(super) fn configure_node(&self, index: usize, mut builder: NodeBuilder) -> NodeBuilder {
        if self.is_persistent {
            builder = builder.data_dir("memory");
        }
        match &self.configure {
            Some(configure) => configure(index, builder),
            None => builder,
        }
    }
}

impl fmt::Debug for ClusterBuilder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut fields = f.debug_struct("ClusterBuilder");
        fields.field("seed", &self.seed).field("is_persistent", &self.is_persistent).finish_non_exhaustive()
    }
}
