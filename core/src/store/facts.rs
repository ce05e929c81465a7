//! An optional, bounded record of which writes the store applied, and why each key changed.
//!
//! [`Event::Changed`](crate::Event::Changed) says neither which write changed a key nor whether the value
//! expired, and a write that loses a conflict or was superseded before it arrived causes no such event. Facts
//! supply this information, so that a trace shows replication without inference. They never affect the store.

use super::Store;
use super::delta::RATE_PREFIX;
use super::runs::SequenceSet;
use super::write::{Dot, Write};
use crate::id::{NodeId, Writer};
use crate::state::Change;
use crate::state::key::{Key, Kind};
use crate::time::Instant;
use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::vec::Vec;
use serde::{Deserialize, Serialize};

/// An entry in the log with which observers trace writes. [`Engine::record_facts`](crate::Engine::record_facts) starts that log.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Fact {
    /// The store has applied a range of one writer's writes, or has learned that later writes superseded them.
    Applied {
        /// The writer.
        writer: Writer,
        /// The first sequence number of the range.
        first: u32,
        /// The last sequence number of the range.
        last: u32,
        /// The peer that sent the writes. `None` for local writes and for writes that were loaded from disk.
        from: Option<NodeId>,
    },
    /// The visible value of a key changed.
    Changed {
        /// The key.
        key: Key,
        /// The kind of value.
        kind: Kind,
        /// The reason for the change.
        cause: ChangeCause,
        /// The writer and the sequence number of the write or the tombstone that caused the change. `None` for
        /// an expiry, and for a delete whose tombstone the sender had already collected.
        write: Option<(Writer, u32)>,
        /// The peer that sent the change, or `None` for a local change.
        from: Option<NodeId>,
    },
}

/// The reason that the visible value of a key changed.
#[non_exhaustive]
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ChangeCause {
    /// A value was written, a counter was incremented, or an element was added to a set.
    Write,
    /// The key was deleted, or an element was removed from a set.
    Delete,
    /// A TTL expired on this node.
    Expiry,
}

/// A fact and the time at which it was recorded.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FactRecord {
    /// The time on the node's system clock, in microseconds since the Unix epoch.
    pub at: Instant,
    /// The fact.
    pub fact: Fact,
}

impl FactRecord {
    /// Creates a record.
    pub fn new(at: Instant, fact: Fact) -> Self {
        Self { at, fact }
    }
}

/// The latest facts of one store.
#[derive(Debug, Clone)]
pub(super) struct FactLog {
    records: VecDeque<FactRecord>,
    capacity: usize,
    /// The number of facts that have been recorded, including evicted ones.
    total_recorded: u64,
    /// The number of facts whose sender has been filled in.
    sender_attributed_count: u64,
    /// Whether a change has been omitted since the senders were last filled in.
    has_omitted_change: bool,
    /// The time of the latest evicted fact.
    last_evicted_fact_at: Option<Instant>,
    /// The sequence numbers that have been reported as applied, by local writer index.
    reported_sequences_by_writer: Vec<SequenceSet>,
}

impl FactLog {
    /// Prepares the log for a store that numbers its writers differently.
    pub(super) fn forget_writer_indexes(&mut self) {
        self.reported_sequences_by_writer.clear();
    }

    fn push(&mut self, at: Instant, fact: Fact) {
        if self.records.len() >= self.capacity {
            self.last_evicted_fact_at = self.records.pop_front().map(|record| record.at);
        }
        self.records.push_back(FactRecord { at, fact });
        self.total_recorded += 1;
    }

    /// Returns the position in `records` of the first fact after the first `count` facts.
    fn position_after(&self, count: u64) -> usize {
        let later = self.total_recorded.saturating_sub(count).min(self.records.len() as u64);
        self.records.len() - later as usize
    }
}

/// Returns the cause of a change that adds `writes` to an entry, and the write that is responsible.
pub(super) fn cause_of(writes: &[Write]) -> (ChangeCause, Option<Dot>) {
    let latest = writes.iter().max_by_key(|write| (!write.content.is_delete(), write.stamp));
    match latest {
        Some(write) if !write.content.is_delete() => (ChangeCause::Write, Some(write.dot)),
        tombstone => (ChangeCause::Delete, tombstone.map(|write| write.dot)),
    }
}

impl Store {
    /// Starts to record facts, and keeps the latest `capacity` of them. The first facts list the writes that
    /// the store already has.
    pub(crate) fn start_recording_facts(&mut self, capacity: usize, now: Instant) {
        self.advance_time(now);
        let records = VecDeque::new();
        let reported = Vec::new();
        let fact_log = FactLog {
            records,
            capacity,
            total_recorded: 0,
            sender_attributed_count: 0,
            has_omitted_change: false,
            last_evicted_fact_at: None,
            reported_sequences_by_writer: reported,
        };
        self.fact_log = Some(Box::new(fact_log));
        self.context.start_tracking_updated_writers();
        self.attribute_facts(None);
    }

    /// Returns the number of facts that have been recorded, including those that were evicted.
    pub fn fact_count(&self) -> u64 {
        self.fact_log.as_ref().map_or(0, |fact_log| fact_log.total_recorded)
    }

    /// Returns the retained facts that were recorded after the first `count` facts, oldest first.
    ///
    /// A store records facts only after [`Engine::record_facts`](crate::Engine::record_facts).
    pub fn facts_after(&self, count: u64) -> impl Iterator<Item = &FactRecord> {
        self.fact_log
            .iter()
            .flat_map(move |fact_log| fact_log.records.range(fact_log.position_after(count)..))
    }

    /// Returns the time of the latest evicted fact, or `None` if all facts are retained.
    pub fn facts_evicted_at(&self) -> Option<Instant> {
        self.fact_log.as_ref()?.last_evicted_fact_at
    }

    /// Records a visible change. `attribute_facts` fills in its sender.
    pub(super) fn record_change_fact(&mut self, change: &Change, cause: ChangeCause, dot: Option<Dot>) {
        let at = self.unix(self.now);
        let Some(fact_log) = &mut self.fact_log else { return };
        if change.key.as_str().starts_with(RATE_PREFIX) {
            fact_log.has_omitted_change = true;
            return;
        }
        let write = dot.map(|dot| (self.context.writer(dot.writer).clone(), dot.sequence));
        fact_log
            .push(at, Fact::Changed { key: change.key.clone(), kind: change.kind, cause, write, from: None });
    }

    /// Completes the facts of one merge, local write or expiry: names `sender` as the source of its changes,
    /// and records the growth of the causal context.
    pub(super) fn attribute_facts(&mut self, sender: Option<&NodeId>) {
        let at = self.unix(self.now);
        let Some(fact_log) = &mut self.fact_log else { return };
        let has_new_facts = fact_log.sender_attributed_count < fact_log.total_recorded;
        if core::mem::take(&mut fact_log.has_omitted_change) && !has_new_facts {
            // The next fact of each writer includes these writes.
            return;
        }
        for record in fact_log.records.range_mut(fact_log.position_after(fact_log.sender_attributed_count)..)
        {
            if let Fact::Changed { from, .. } = &mut record.fact {
                *from = sender.cloned();
            }
        }
        fact_log
            .reported_sequences_by_writer
            .resize(self.context.writer_count() as usize, SequenceSet::EMPTY);
        while let Some(id) = self.context.pop_updated_writer() {
            let known = self.context.get(id);
            let added = known.seen.in_all_ranges_without(&fact_log.reported_sequences_by_writer[id as usize]);
            fact_log.reported_sequences_by_writer[id as usize].join(&added);
            for (first, last) in added.iter() {
                let from = if id == self.own_writer_index { None } else { sender.cloned() };
                fact_log.push(at, Fact::Applied { writer: known.writer.clone(), first, last, from });
            }
        }
        fact_log.sender_attributed_count = fact_log.total_recorded;
    }
}
