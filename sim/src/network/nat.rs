//! The effect of NAT routers on existing links. `paths` decides which nodes can be dialled.

use super::Connections;
use crate::queue::Queue;
use rumormill_core::{Duration, Instant};

/// Time until a link whose mapping was lost is reported as broken. TCP takes about 15 minutes to give up.
const UNMAPPED_TIMEOUT: Duration = Duration::from_secs(900);

impl Connections {
    /// Puts nodes behind one router, and breaks the links that could no longer be dialled.
    pub(crate) fn add_site(&mut self, nodes: &[u32], now: Instant, queue: &mut Queue) {
        self.paths.add_site(nodes);
        for (id, link) in &self.links {
            let [dialler, acceptor] = link.ends;
            if !self.paths.can_dial(dialler.node, acceptor.node) {
                Self::break_both(*id, now, queue);
            }
        }
    }

    /// Makes a node's established links to other sites lose all further frames.
    pub(crate) fn forget_mappings(&mut self, node: u32, now: Instant, queue: &mut Queue) {
        for (id, link) in &mut self.links {
            let [dialler, acceptor] = link.ends.map(|end| end.node);
            let leaves_site = self.paths.site(dialler) != self.paths.site(acceptor);
            if link.up && leaves_site && [dialler, acceptor].contains(&node) {
                link.is_unmapped = true;
                Self::break_both(*id, now + UNMAPPED_TIMEOUT, queue);
            }
        }
    }
}
