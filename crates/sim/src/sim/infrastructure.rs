//! The infrastructure that limits the nodes: NAT routers, firewalls, uplinks and a shared processor.

use super::Sim;
use crate::network::DeadLinkEnd;

impl Sim {
    /// Returns `true` if the node is behind a NAT router.
    pub fn is_behind_nat(&self, node: u32) -> bool {
        self.connections.paths.nat_router_of(node).is_some()
    }

    /// Returns `true` if the node is outbound-only.
    pub fn is_outbound_only(&self, node: u32) -> bool {
        self.hosts[node].is_outbound_only
    }

    /// Returns `true` if the infrastructure allows the cluster to converge: no processor or uplink is limited, every path carries
    /// small segments, every node with an address can be dialled, and outbound-only nodes have a running seed.
    pub(crate) fn infrastructure_allows_convergence(&self) -> bool {
        (0..self.nodes()).all(|node| {
            let is_connected = if self.is_outbound_only(node) {
                self.seed_nodes(node)
                    .into_iter()
                    .any(|seed| self.node(seed).up && self.hosts[seed].address_change_count == 0)
            } else {
                !self.is_behind_nat(node)
            };
            is_connected
                && !self.hosts[node].shares_cpu
                && !self.connections.uplinks.is_limited(node)
                && self.connections.carries_small_segments(node)
        })
    }

    /// Returns the link ends that are still open although the network has silently dropped their probes.
    pub(crate) fn dead_link_ends(&self) -> impl Iterator<Item = DeadLinkEnd> {
        self.connections.dead_link_ends()
    }

    /// Makes a node outbound-only. A running node restarts with its data.
    pub(super) fn make_outbound_only(&mut self, node: u32) {
        self.hosts[node].is_outbound_only = true;
        if self.crash(node).is_ok() {
            self.restart(node, true, false).expect("the node has just stopped");
        }
    }
}
