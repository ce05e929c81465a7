//! Detects acknowledged writes that may have been lost with the node that acknowledged them.
//!
//! The connected node reports the sequence number of each of its writes, and every node knows up to which
//! number it has all writes of a writer. After a failover, the dashboard compares the two.

use rumormill_api::exact::EntryView;
use rumormill_core::Writer;
use rumormill_core::ordered::Map;
use rumormill_core::store::{Fact, FactRecord};
use std::collections::VecDeque;

/// Maximum number of writes that are kept for each writer.
const WRITES_MAX: usize = 1_000;

#[derive(Debug, Clone)]
pub(in crate::live::model) struct Write {
    pub(in crate::live::model) sequence: u32,
    pub(in crate::live::model) key: String,
    /// The time of the write, in microseconds on the writer's clock.
    pub(in crate::live::model) at_us: u64,
    /// The key's entry when the dashboard disconnected from the writer.
    pub(in crate::live::model) entry: Option<EntryView>,
}

#[derive(Debug, Clone, Default)]
pub(in crate::live::model) struct Tracked {
    /// The latest write to each key, oldest first.
    pub(in crate::live::model) writes: VecDeque<Write>,
    /// Whether the dashboard has disconnected from the writer.
    is_former: bool,
    /// The sequence number up to which the connected node has all writes, and the time since which it has been
    /// missing some, in milliseconds on the browser's clock.
    pub(in crate::live::model) received: Option<ReceivedWrites>,
}

/// The number of a writer's writes on the connected node, and the time of its first response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::live::model) struct ReceivedWrites {
    pub(in crate::live::model) count: u32,
    pub(in crate::live::model) since_ms: u64,
}

/// The writes of the nodes to which the dashboard has been connected.
#[derive(Debug, Clone, Default)]
pub struct LostWrites(pub(in crate::live::model) Map<Writer, Tracked>);

impl LostWrites {
    /// Records the connected node's own writes among `facts`.
    pub fn add_facts(&mut self, facts: &[FactRecord]) {
        for record in facts {
            let Fact::Changed { key, write: Some((writer, sequence)), from: None, .. } = &record.fact else {
                continue;
            };
            let tracked = self.0.or_default(writer.clone());
            tracked.is_former = false;
            tracked.received = None;
            tracked.writes.retain(|write| write.key != key.as_str());
            tracked.writes.drain(..tracked.writes.len().saturating_sub(WRITES_MAX - 1));
            let key = key.to_string();
            let at_us = record.at.as_micros();
            tracked.writes.push_back(Write { sequence: *sequence, key, at_us, entry: None });
        }
    }

    /// Saves the written values before the dashboard switches to another node.
    pub fn on_switch(&mut self, entry_of: impl Fn(&str) -> Option<EntryView>) {
        for tracked in self.0.values_mut() {
            tracked.received = None;
            if !std::mem::replace(&mut tracked.is_former, true) {
                tracked.writes.iter_mut().for_each(|write| write.entry = entry_of(&write.key));
            }
        }
    }

    /// Returns the former writers whose writes the connected node may be missing.
    pub fn former_writers(&self) -> impl Iterator<Item = &Writer> {
        self.0.iter().filter(|(_, tracked)| tracked.is_former).map(|(writer, _)| writer)
    }

    /// Records that the connected node has the first `count` writes of `writer`.
    pub fn on_received(&mut self, writer: &Writer, count: u32, now_ms: u64) {
        match self
            .0
            .get_mut(writer)
            .filter(|tracked| tracked.writes.back().is_some_and(|last| last.sequence > count))
        {
            Some(tracked) => {
                tracked.received = Some(ReceivedWrites {
                    count,
                    since_ms: tracked.received.map_or(now_ms, |received| received.since_ms),
                })
            }
            None => self.dismiss(writer),
        }
    }

    pub fn dismiss(&mut self, writer: &Writer) {
        self.0.remove(writer);
    }
}
