//! The writes in a recording, and when each node received them.
//!
//! The data comes from the nodes' facts, which identify each write. A recording without facts is handled by
//! `without_facts`. Where neither gives an answer, the state of a node is unknown.

use super::cluster::Roster;
use super::file::NodeFacts;
use crate::reserved::is_reserved;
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
        let facts = || facts.iter().filter_map(|entry| Some((roster.index(&entry.node)?, &entry.facts)));
        let mut writes: BTreeMap<(&Writer, u32), TrackedWrite> = BTreeMap::new();
        for (node, list) in facts() {
            for record in &list.records {
                if let Fact::Changed { key, write: Some((writer, sequence)), from, .. } = &record.fact
                    && let Some(origin) = roster.index(&writer.node)
                    && !is_reserved(key.as_str())
                {
                    let new = || TrackedWrite::new(origin, writer.generation.0, key);
                    writes.entry((writer, *sequence)).or_insert_with(new).is_recorded |=
                        node == origin && from.is_none();
                }
            }
        }
        let mut coverage = vec![Coverage::None; roster.names.len()];
        let mut room = RECEIPTS_MAX;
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
        let key = key.clone();
        let receipts = Vec::new();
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
