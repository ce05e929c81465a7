//! The earlier names of methods, which released programs use.

use crate::sim::Sim;
use crate::watch::{Delivery, Watch};

#[cfg_attr(not(semver_checks), doc(hidden))]
impl Sim {
    /// Forwards to [`blocked_paths`](Self::blocked_paths).
    pub fn cut_ways(&self) -> impl Iterator<Item = (u32, u32)> {
        self.blocked_paths()
    }

    /// Forwards to [`has_pending_data`](Self::has_pending_data).
    pub fn owes_payload(&self) -> bool {
        self.has_pending_data()
    }
}

#[cfg_attr(not(semver_checks), doc(hidden))]
impl Watch {
    /// Forwards to [`delivery`](Self::delivery).
    pub fn learned(&self, node: u32) -> Option<Delivery> {
        self.delivery(node)
    }
}
