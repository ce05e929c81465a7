//! The ways in which the nodes of a cluster find each other.

use crate::product::cluster::Settings;
use crate::product::support::address;
use rumormill_core::{Address, NodeId};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Layout {
    /// The seed is the first node's machine, and that node has none.
    First,
    /// Like `First`, but the first node is its own seed.
    FirstAndItself,
    /// The machines of all nodes are seeds.
    All,
    /// The seed is a name that resolves to the first node.
    NameOfFirst,
    /// The seed is a name that resolves to all nodes.
    Headless,
    /// The seed is a virtual address that leads to a random node.
    Balanced,
    /// Like `Headless`, but both clusters have the same seed, names and advertised addresses, in separate namespaces.
    Twin,
}

impl Layout {
    pub(super) const ALL: [Self; 7] = [
        Self::First,
        Self::FirstAndItself,
        Self::All,
        Self::NameOfFirst,
        Self::Headless,
        Self::Balanced,
        Self::Twin,
    ];

    /// Returns `true` if the seeds are machines, to which the nodes must therefore return.
    pub(super) fn has_fixed_machines(self) -> bool {
        matches!(self, Self::First | Self::FirstAndItself | Self::All)
    }

    pub(super) fn has_seedless_node(self) -> bool {
        matches!(self, Self::First | Self::FirstAndItself)
    }

    pub(super) fn has_only_first_as_seed(self) -> bool {
        self.has_seedless_node() || self == Self::NameOfFirst
    }

    /// Returns the name or the virtual address that leads to a cluster.
    pub(super) fn service(self, cluster: usize) -> Address {
        let number = if self == Self::Twin { 0 } else { cluster };
        Address::new(&format!("ws://service-{number}/gossip")).expect("a valid address")
    }

    /// Returns the settings of the node at `position` in a cluster on these machines.
    pub(super) fn settings(
        self,
        cluster: usize,
        position: usize,
        name: NodeId,
        machines: &[usize],
    ) -> Settings {
        let seeds = match self {
            Self::First if position == 0 => Vec::new(),
            Self::First | Self::FirstAndItself => vec![address(machines[0])],
            Self::All => machines.iter().copied().map(address).collect(),
            Self::Balanced => vec![self.service(cluster)],
            Self::NameOfFirst | Self::Headless | Self::Twin => Vec::new(),
        };
        let own_name = Address::new(&format!("ws://pod-{position}/gossip")).expect("a valid address");
        Settings {
            name,
            advertised: (self == Self::Twin).then_some(own_name),
            seeds,
            seed_name: matches!(self, Self::NameOfFirst | Self::Headless | Self::Twin)
                .then(|| self.service(cluster)),
            requires_seed: self == Self::Twin,
            namespace: cluster,
        }
    }
}
