//! The trace of a run. Records are hashed incrementally, and the most recent ones are kept in a ring buffer
//! for inspection. Two runs are considered identical if their hashes are equal.

use rumormill_core::event::{TraceEvent, TraceRecord};
use rumormill_core::{Instant, NodeId};
use std::collections::VecDeque;
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// Default number of trace records that are retained. This is about one simulated second for 1,000 nodes.
pub(crate) const RECORDS_MAX_DEFAULT: u32 = 20_000;

#[derive(Debug, Clone)]
pub(crate) struct Tracer {
    hash: u64,
    is_hashing_enabled: bool,
    records: VecDeque<TraceRecord>,
    records_max: u32,
    dropped_record_count: u64,
    encoding_buffer: Vec<u8>,
}

impl Default for Tracer {
    fn default() -> Self {
        Self {
            hash: 0,
            is_hashing_enabled: true,
            records: VecDeque::new(),
            records_max: RECORDS_MAX_DEFAULT,
            dropped_record_count: 0,
            encoding_buffer: Vec::new(),
        }
    }
}

impl Tracer {
    pub(crate) fn record(&mut self, at: Instant, node: Option<&NodeId>, event: TraceEvent) {
        let record = TraceRecord { at, node: node.cloned(), event };
        if self.is_hashing_enabled {
            self.encoding_buffer.clear();
            postcard::to_extend(&record, &mut self.encoding_buffer).expect("trace records always encode");
            self.hash = xxh3_64_with_seed(&self.encoding_buffer, self.hash);
        }
        if self.records_max == 0 {
            return;
        }
        if self.records.len() as u32 >= self.records_max {
            self.records.pop_front();
            self.dropped_record_count += 1;
        }
        self.records.push_back(record);
    }

    /// Returns the chained hash: each record is hashed with the hash of the preceding records as the seed.
    pub(crate) fn hash(&self) -> u64 {
        self.hash
    }

    pub(crate) fn set_hashing(&mut self, hashing: bool) {
        self.is_hashing_enabled = hashing;
    }

    pub(crate) fn set_records_max(&mut self, records_max: u32) {
        self.records_max = records_max;
        while self.records.len() as u32 > records_max {
            self.records.pop_front();
            self.dropped_record_count += u64::from(records_max > 0);
        }
    }

    pub(crate) fn take_records(&mut self) -> Vec<TraceRecord> {
        let skipped_records = core::mem::take(&mut self.dropped_record_count);
        if skipped_records > 0
            && let Some(first) = self.records.front()
        {
            let note = TraceRecord { at: first.at, node: None, event: TraceEvent::Skipped(skipped_records) };
            self.records.push_front(note);
        }
        self.records.drain(..).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn full_ring_reports_dropped_records_and_still_hashes_them() {
        let mut small = Tracer::default();
        let mut large = Tracer::default();
        small.set_records_max(3);
        for at in 0..10 {
            for tracer in [&mut small, &mut large] {
                tracer.record(Instant::from_micros(at), None, TraceEvent::Healed);
            }
        }
        assert_eq!(small.hash(), large.hash());
        let records = small.take_records();
        assert_eq!(records[0].event, TraceEvent::Skipped(7));
        assert_eq!(records[0].at, Instant::from_micros(7));
        assert_eq!(records.len(), 4);
        assert!(small.take_records().is_empty(), "records are returned only once");
        assert_eq!(large.take_records().len(), 10);
    }

    #[test]
    fn hash_depends_on_record_order() {
        let hash = |events: [TraceEvent; 2]| {
            let mut tracer = Tracer::default();
            for event in events {
                tracer.record(Instant::ZERO, None, event);
            }
            tracer.hash()
        };
        let there = hash([TraceEvent::Healed, TraceEvent::Crashed]);
        let back = hash([TraceEvent::Crashed, TraceEvent::Healed]);
        assert_ne!(there, back);
    }
}
