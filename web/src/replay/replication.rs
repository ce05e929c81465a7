//! The writes in a recording, and when each node received them.
//!
//! The data comes from the nodes' facts, which identify each write. A recording without facts is handled by
//! `without_facts`. Where neither gives an answer, the state of a node is unknown.

use super::cluster::{CLOCKS_APART_US, Roster};
use super::file::NodeFacts;
use super::recording::Recording;
use crate::draw::nodes::WriteState;
use crate::lab::wire::protocol::WRITES_MAX;
use rumormill_core::sort::{sort, sort_by};
use rumormill_core::store::{Fact, Key};
use rumormill_core::{NodeId, Writer};
use std::collections::BTreeMap;

/// Maximum number of receipts that are read from facts, about 30 MB. A single fact can cover any number of
/// writes, so the file size does not bound them.
const RECEIPTS_MAX: usize = 2_000_000;

/// The arrival of a write on a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Receipt {
    pub(super) node: u32,
    pub(super) at_us: u64,
    /// The sender, or `node` itself if it made the write or loaded it from disk.
    pub(super) from: u32,
}

#[derive(Clone, Debug)]
pub(super) struct TrackedWrite {
    /// The position among the recording's writes, starting at 1.
    pub(super) number: u64,
    /// The earliest time at which any node is recorded as having the write.
    pub(super) at_us: u64,
    /// The writer.
    pub(super) node: u32,
    pub(super) generation: u64,
    pub(super) key: Key,
    /// Whether the writer recorded the write. Otherwise it was made at an unknown time before `at_us`.
    pub(super) is_recorded: bool,
    /// Whether the write can arrive without changing the value, as a delete or a change to a set can. This
    /// matters only in a recording without facts.
    pub(super) may_change_nothing: bool,
    /// Sorted by node and time. A node that loses its data can receive a write again.
    pub(super) receipts: Vec<Receipt>,
}

/// The completeness of a node's receipts, which decides whether a missing receipt proves a missing write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Coverage {
    /// The node's receipts are not recorded.
    None,
    /// The node's facts are complete since its start, which was no later than `since_us`.
    Complete { since_us: u64 },
    /// The node has discarded its facts up to `evicted_us`.
    Partial { evicted_us: u64 },
    /// The node's visible changes are completely recorded, but the writes that caused them are not.
    Changes,
}

#[derive(Debug, Default)]
pub(super) struct Replication {
    /// Sorted by time.
    pub(super) writes: Vec<TrackedWrite>,
    /// The coverage of each node.
    pub(super) coverage: Vec<Coverage>,
}

impl Replication {
    /// Reads the writes from the nodes' facts.
    pub(super) fn from_facts(facts: &[NodeFacts], roster: &Roster) -> Self {
        let facts = || facts.iter().filter_map(|it| Some((roster.index(&it.node)?, &it.facts)));
        let mut writes: BTreeMap<(&Writer, u32), TrackedWrite> = BTreeMap::new();
        for (node, list) in facts() {
            for record in &list.records {
                if let Fact::Changed { key, write: Some((writer, sequence)), from, .. } = &record.fact
                    && let Some(origin) = roster.index(&writer.node)
                {
                    let new = || TrackedWrite::new(origin, writer.generation.0, key);
                    writes.entry((writer, *sequence)).or_insert_with(new).is_recorded |=
                        node == origin && from.is_none();
                }
            }
        }
        let (mut coverage, mut room) = (vec![Coverage::None; roster.names.len()], RECEIPTS_MAX);
        for (node, list) in facts() {
            let sender =
                |from: &Option<NodeId>| from.as_ref().and_then(|from| roster.index(from)).unwrap_or(node);
            for record in &list.records {
                let (writer, first, last, from) = match &record.fact {
                    Fact::Applied { writer, first, last, from } if first <= last => {
                        (writer, first, last, from)
                    }
                    Fact::Changed { write: Some((writer, number)), from, .. } => {
                        (writer, number, number, from)
                    }
                    _ => continue,
                };
                for (_, write) in writes.range_mut((writer, *first)..=(writer, *last)).take(room) {
                    write.receipts.push(Receipt { node, at_us: record.at.as_micros(), from: sender(from) });
                    room -= 1;
                }
            }
            let first_us = list.records.first().map(|record| record.at.as_micros());
            let since_us = if roster.records_lifecycle {
                Some(0)
            } else {
                first_us.into_iter().chain(roster.first_us(node)).min()
            };
            coverage[node as usize] = match (list.evicted_us, since_us) {
                _ if room == 0 => Coverage::None,
                (Some(evicted_us), _) => Coverage::Partial { evicted_us },
                (None, Some(since_us)) => Coverage::Complete { since_us },
                (None, None) => Coverage::None,
            };
        }
        Self::new(writes.into_values().collect(), coverage)
    }

    /// Sorts, dates and numbers `writes`. Writes with the same time keep their order.
    pub(super) fn new(mut writes: Vec<TrackedWrite>, coverage: Vec<Coverage>) -> Self {
        writes.retain(|write| !write.receipts.is_empty());
        for write in &mut writes {
            sort(&mut write.receipts);
            write.at_us = write.receipts.iter().map(|receipt| receipt.at_us).min().unwrap_or(0);
        }
        sort_by(&mut writes, |a, b| a.at_us.cmp(&b.at_us));
        (1..).zip(&mut writes).for_each(|(number, write)| write.number = number);
        Self { writes, coverage }
    }
}

impl TrackedWrite {
    /// Creates a write without receipts. [`Replication::new`] sets its number and time.
    pub(super) fn new(node: u32, generation: u64, key: &Key) -> Self {
        let (key, receipts) = (key.clone(), Vec::new());
        Self {
            number: 0,
            at_us: 0,
            node,
            generation,
            key,
            is_recorded: false,
            may_change_nothing: false,
            receipts,
        }
    }

    /// Returns the receipts of `node`, oldest first.
    pub(super) fn receipts_of(&self, node: u32) -> impl Iterator<Item = Receipt> {
        let first = self.receipts.partition_point(|receipt| receipt.node < node);
        self.receipts[first..].iter().copied().take_while(move |receipt| receipt.node == node)
    }
}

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
        let emptied = self.cluster.nodes[node as usize].emptied.filter(|_| self.roster.records_lifecycle);
        let is_kept = |receipt: &Receipt| match emptied {
            Some((_, generation)) if receipt.from == node => write.generation >= generation,
            Some((at_us, _)) => receipt.at_us > at_us,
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

    /// Returns the receipts by which `write` reached `node`, starting at `node` and ending at the first sender
    /// whose own source is unknown.
    pub(super) fn route(&self, write: &TrackedWrite, node: u32) -> impl Iterator<Item = Receipt> {
        // A sender that lost its data has several receipts. It forwarded the last one before the next hop.
        let previous = move |next: &Receipt| {
            let latest_us = next.at_us + if self.roster.records_lifecycle { 0 } else { CLOCKS_APART_US };
            write.receipts_of(next.from).filter(|receipt| receipt.at_us <= latest_us).last()
        };
        let chain = std::iter::successors(self.receipt(write, node), previous);
        // The limit ends a cycle, which only a corrupt file contains.
        chain.take_while(|receipt| receipt.from != receipt.node).take(self.roster.names.len())
    }
}
