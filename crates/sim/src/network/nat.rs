//! The effect of NAT routers on existing links. `paths` decides which nodes can be dialled.

use super::Connections;
use crate::queue::EventQueue;
use rumormill_core::Instant;

impl Connections {
    /// Puts nodes behind one router, and breaks the links that could no longer be dialled.
    pub(crate) fn put_behind_nat(&mut self, nodes: &[u32], now: Instant, queue: &mut EventQueue) {
        self.paths.put_behind_nat(nodes);
        for (id, link) in self.links.iter() {
            let [dialler, acceptor] = link.ends;
            if !self.paths.can_dial(dialler.node, acceptor.node) {
                Self::break_both_ends_at(id, now, queue);
            }
        }
    }

    /// Makes a node's established links to other sites lose all further frames.
    pub(crate) fn drop_nat_mappings(&mut self, node: u32, now: Instant, queue: &mut EventQueue) {
        for (id, link) in self.links.iter_mut() {
            let [dialler, acceptor] = link.ends.map(|end| end.node);
            let leaves_site = self.paths.nat_router_of(dialler) != self.paths.nat_router_of(acceptor);
            if leaves_site && [dialler, acceptor].contains(&node) {
                link.forget(id, now, queue);
            }
        }
    }
}
