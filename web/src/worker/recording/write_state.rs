//! Determines which nodes have a write at the playback position.

use super::cluster::CLOCKS_APART_US;
use super::playback::Recording;
use super::replication::{Coverage, Receipt, TrackedWrite};
use crate::draw::nodes::WriteState;
use crate::protocol::WRITES_MAX;

impl Recording {
    /// Returns the most recent writes at the playback position, oldest first.
    pub(super) fn writes(&self) -> &[TrackedWrite] {
        let writes = &self.replication.writes;
        let end = writes.partition_point(|write| write.at_us <= self.now_us);
        &writes[end.saturating_sub(WRITES_MAX as usize)..end]
    }

    /// Returns how `node` obtained `write`, if it is known to have the write at the playback position.
    pub(super) fn receipt(&self, write: &TrackedWrite, node: u32) -> Option<Receipt> {
        let own = Receipt { node, at_us: write.at_us, from: node };
        // A real node's facts all belong to its last run, so only a simulated node can lose a receipt.
        let last_reset =
            if self.roster.records_lifecycle { self.cluster.nodes[node as usize].last_reset } else { None };
        let is_kept = |receipt: &Receipt| match last_reset {
            Some(reset) if receipt.from == node => write.generation >= reset.generation,
            Some(reset) => receipt.at_us > reset.at_us,
            None => true,
        };
        let recorded =
            write.receipts_of(node).find(|receipt| receipt.at_us <= self.now_us && is_kept(receipt));
        // The writer has its write even without a record, unless the facts of a later run show otherwise. Its
        // clock may also be ahead of a receiver's.
        let is_later_run = !write.is_recorded && self.is_complete_now(node);
        recorded.or((node == write.node && !is_later_run && is_kept(&own)).then_some(own))
    }

    fn is_complete_now(&self, node: u32) -> bool {
        matches!(self.replication.coverage[node as usize], Coverage::Complete { since_us } if since_us <= self.now_us)
    }

    /// Returns whether `node` has `write` at the playback position. A node that is not running has no writes.
    pub(super) fn write_state(&self, write: &TrackedWrite, node: u32) -> WriteState {
        if !self.cluster.nodes[node as usize].state.is_up() {
            return WriteState::Lacks;
        }
        if self.receipt(write, node).is_some() {
            return WriteState::Has;
        }
        let has_changed = |node: u32| {
            self.cluster.nodes[node as usize]
                .keys
                .get(&write.key)
                .is_some_and(|(at_us, ..)| *at_us > write.at_us)
        };
        let is_missing = match self.replication.coverage[node as usize] {
            Coverage::None => false,
            Coverage::Complete { .. } => self.is_complete_now(node),
            // The receipt is not among the discarded facts if it is still to come, or if the write is newer.
            Coverage::Partial { evicted_us } => {
                write.receipts_of(node).next().is_some()
                    || (write.is_recorded && write.at_us > evicted_us.saturating_add(CLOCKS_APART_US))
            }
            // A later change on this node may have included the write, and one on the writer may have undone it.
            Coverage::Changes => !(write.may_change_nothing || has_changed(node) || has_changed(write.node)),
        };
        if is_missing { WriteState::Lacks } else { WriteState::Unknown }
    }

    /// Returns the receipts of the running nodes that have `write`.
    pub(super) fn holders(&self, write: &TrackedWrite) -> impl Iterator<Item = Receipt> {
        let running = (0..).zip(&self.cluster.nodes).filter(|(_, now)| now.state.is_up());
        running.filter_map(move |(node, _)| self.receipt(write, node))
    }

    /// Returns the number of running nodes that are known to have `write`.
    pub(super) fn informed(&self, write: &TrackedWrite) -> u32 {
        self.holders(write).count() as u32
    }

    /// Returns the time and the hops of the write's [completion](rumormill_sim::Completion). All running nodes must have it.
    pub(super) fn completion(&self, write: &TrackedWrite) -> (u64, u32) {
        let firsts = (0..).zip(&self.cluster.nodes).filter_map(|(node, state)| {
            let first = write.receipts_of(node).next().filter(|first| first.at_us <= self.now_us)?;
            // A node that was down delays the completion only if it has restarted before that.
            Some((if first.at_us >= state.restarted_us { state.restarted_us } else { 0 }, first))
        });
        let mut firsts: Vec<(u64, Receipt)> = firsts.collect();
        rumormill_core::sort::sort(&mut firsts);
        let mut at_us = write.at_us;
        let mut hops = 0;
        for (running_since_us, first) in firsts {
            if running_since_us <= at_us {
                at_us = at_us.max(first.at_us);
                hops = hops.max(self.route_from(write, Some(first)).count() as u32);
            }
        }
        (at_us, hops)
    }

    /// Returns the receipts by which `write` reached `node`, starting at `node` and ending at the first sender
    /// whose own source is unknown.
    pub(super) fn route(&self, write: &TrackedWrite, node: u32) -> impl Iterator<Item = Receipt> {
        self.route_from(write, self.receipt(write, node))
    }

    fn route_from(&self, write: &TrackedWrite, last: Option<Receipt>) -> impl Iterator<Item = Receipt> {
        // A sender that lost its data has several receipts. It forwarded the last one before the next hop.
        let previous = move |next: &Receipt| {
            let latest_us = next.at_us + if self.roster.records_lifecycle { 0 } else { CLOCKS_APART_US };
            write.receipts_of(next.from).filter(|receipt| receipt.at_us <= latest_us).last()
        };
        let chain = std::iter::successors(last, previous);
        // The limit ends a cycle, which only a corrupt file contains.
        chain.take_while(|receipt| receipt.from != receipt.node).take(self.roster.names.len())
    }
}
