//! Finds the writes in a recording that has no facts, such as one from `rumormill sim run`, or a stored one of 0.1.
//!
//! A write request that is followed by a change of its key is a write. Receipts are known only in a complete
//! recording of the simulator, and only if a change can have been caused by just one write.

use super::cluster::{CLOCKS_APART_US, Roster};
use super::replication::{Coverage, Receipt, Replication, TrackedWrite};
use crate::reserved::is_reserved;
use rumormill_core::TraceRecord;
use rumormill_core::event::{Event, TraceEvent};
use rumormill_core::store::{ChangeCause, Key, Kind};
use std::collections::BTreeSet;

/// Maximum number of records between a request and its change. A node records them in the same step.
const LOOKBACK_MAX: usize = 256;

/// Returns the kind of request that caused the local change at `index`, or `None` if it has no request.
pub fn request_of(records: &[TraceRecord], index: usize) -> Option<ChangeCause> {
    let TraceRecord { at, node, event: TraceEvent::Node(Event::Changed { key, from: None, .. }) } =
        &records[index]
    else {
        return None;
    };
    let recent = records[..index].iter().rev().take(LOOKBACK_MAX);
    let mut recent = recent.take_while(|record| record.at.as_micros() + CLOCKS_APART_US >= at.as_micros());
    let request = recent.find_map(|record| match &record.event {
        _ if record.node != *node => None,
        TraceEvent::Wrote { key: other, what } if other == key => {
            Some(Some(if what == "delete" { ChangeCause::Delete } else { ChangeCause::Write }))
        }
        // The request before an earlier change belongs to that change.
        TraceEvent::Node(Event::Changed { key: other, from: None, .. }) if other == key => Some(None),
        _ => None,
    });
    request.flatten()
}

/// Returns the writes in `records`. `flight_us_max` is the longest time that a message was in flight, or `None`
/// if the records are not a complete run of the simulator.
pub(super) fn replication(
    records: &[TraceRecord],
    roster: &Roster,
    flight_us_max: Option<u64>,
) -> Replication {
    let has_true_clocks = !records.iter().any(|record| matches!(record.event, TraceEvent::ClockSet { .. }));
    let mut run = Run { nodes: vec![Node::default(); roster.names.len()], has_true_clocks, ..Run::default() };
    for (index, record) in records.iter().enumerate() {
        let Some(node) = record.node.as_ref().and_then(|id| roster.index(id)) else { continue };
        let at_us = record.at.as_micros();
        let state = &mut run.nodes[node as usize];
        match &record.event {
            TraceEvent::Started { generation } => {
                state.generation = generation.0;
                state.has = 0;
            }
            TraceEvent::Recovered { generation } => state.generation = generation.0,
            TraceEvent::Node(Event::Received { from, news: true, .. }) => {
                let sender_may_have = roster.index(from).map_or(0, |from| run.nodes[from as usize].may_have);
                run.nodes[node as usize].may_have |= sender_may_have;
            }
            TraceEvent::Node(Event::Changed { key, .. }) if is_reserved(key.as_str()) => {}
            TraceEvent::Node(Event::Changed { key, from: Some(from), .. }) => {
                if let (Some(from), Some(flight_us_max)) = (roster.index(from), flight_us_max) {
                    run.receive(key, Receipt { node, at_us, from }, at_us.saturating_sub(flight_us_max));
                }
            }
            TraceEvent::Node(Event::Changed { key, kind, from: None }) => {
                let request = request_of(records, index);
                if request != Some(ChangeCause::Write) || *kind != Kind::Register {
                    run.non_register_keys.insert(key);
                }
                if let Some(cause) = request {
                    run.write(
                        key,
                        Receipt { node, at_us, from: node },
                        cause == ChangeCause::Delete || *kind == Kind::Set,
                    );
                }
            }
            _ => {}
        }
    }
    let coverage = if flight_us_max.is_some() { Coverage::Changes } else { Coverage::None };
    Replication::new(run.writes, vec![coverage; roster.names.len()])
}

/// A set of the latest writes. Bit 0 is the newest one.
type Recent = u64;

#[derive(Clone, Debug, Default)]
struct Node {
    generation: u64,
    has: Recent,
    /// The writes from whose writer a chain of messages leads to this node.
    may_have: Recent,
}

#[derive(Debug, Default)]
struct Run<'a> {
    nodes: Vec<Node>,
    writes: Vec<TrackedWrite>,
    /// For each write, the earlier writes that its writer had. Bit 0 is the write itself.
    contexts: Vec<Recent>,
    has_true_clocks: bool,
    /// The keys that are not registers, or that have been deleted or have expired.
    non_register_keys: BTreeSet<&'a Key>,
}

impl Run<'_> {
    fn write(&mut self, key: &Key, receipt: Receipt, may_change_nothing: bool) {
        for node in &mut self.nodes {
            node.has <<= 1;
            node.may_have <<= 1;
        }
        let writer = &mut self.nodes[receipt.node as usize];
        self.contexts.push(writer.has);
        writer.has |= 1;
        writer.may_have |= 1;
        let new = TrackedWrite::new(receipt.node, writer.generation, key);
        self.writes.push(TrackedWrite {
            at_us: receipt.at_us,
            is_recorded: true,
            may_change_nothing,
            receipts: vec![receipt],
            ..new
        });
    }

    /// Records `receipt` if only one write can have changed `key`. The message was sent after `sent_us`.
    fn receive(&mut self, key: &Key, receipt: Receipt, sent_us: u64) {
        let node = &self.nodes[receipt.node as usize];
        let sender = &self.nodes[receipt.from as usize];
        let is_register = !self.non_register_keys.contains(key);
        let mut candidates: Recent = 0;
        let mut excluded = node.has;
        let mut value_us = None;
        let recent = (0..Recent::BITS).zip(self.writes.iter().zip(&self.contexts).rev());
        for (age, (write, context)) in recent.filter(|(_, (write, _))| write.key == *key) {
            let bit = 1 << age;
            // The latest write to a register wins, so an earlier one cannot change the value.
            if value_us.is_none_or(|value_us| write.at_us >= value_us) {
                candidates |= bit & sender.may_have;
            }
            if is_register && self.has_true_clocks && node.has & bit != 0 {
                value_us.get_or_insert(write.at_us);
            }
            // A node no longer stores a write once it has another that replaced it.
            let replaces = is_register && candidates & !excluded != 0 && sender.has & bit != 0;
            if replaces
                && write
                    .receipts
                    .iter()
                    .rfind(|earlier| earlier.node == receipt.from)
                    .is_some_and(|earlier| earlier.at_us < sent_us)
            {
                excluded |= context << age;
            }
        }
        let only = candidates & !excluded;
        let may_have = sender.may_have;
        let node = &mut self.nodes[receipt.node as usize];
        node.may_have |= may_have;
        if only.is_power_of_two() {
            node.has |= only;
            let index = self.writes.len() - 1 - only.trailing_zeros() as usize;
            self.writes[index].receipts.push(receipt);
        }
    }
}
