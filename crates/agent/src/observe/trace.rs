//! A bounded buffer of a node's recent events. Messages and rounds are the most frequent events, so they are
//! evicted first. Only other changes of health evict the changes of members and services.

use rumormill_core::{Event, TraceEvent, TraceRecord};
use std::collections::VecDeque;

/// Maximum number of trace records. This is a few seconds of events on a busy node, or about 250 KB.
pub const RECENT_MAX: usize = 2_048;

/// Maximum number of changes of health, and of other notable records, that outlive the surrounding messages. It covers
/// several failures and their consequences.
const OLDER_MAX: usize = RECENT_MAX / 4;

/// At most [`RECENT_MAX`] records, oldest first.
#[derive(Debug, Default)]
pub struct TraceBuffer {
    /// The changes of health that precede all other records.
    oldest_health_records: VecDeque<TraceRecord>,
    /// Older records, without messages and rounds.
    older_notable_records: VecDeque<TraceRecord>,
    recent_records: VecDeque<TraceRecord>,
    evicted_count: u64,
}

impl TraceBuffer {
    pub fn push(&mut self, record: TraceRecord) {
        self.evicted_count += u64::from(self.is_full());
        while self.is_full() {
            if let Some(record) = self.recent_records.pop_front()
                && !is_message_or_round(&record.event)
            {
                self.keep_notable(record);
            }
        }
        self.recent_records.push_back(record);
    }

    fn keep_notable(&mut self, record: TraceRecord) {
        self.older_notable_records.push_back(record);
        if self.older_notable_records.len() > OLDER_MAX
            && let Some(oldest) = self.older_notable_records.pop_front()
            && matches!(oldest.event, TraceEvent::Node(Event::Member { .. } | Event::Service { .. }))
        {
            self.oldest_health_records.push_back(oldest);
        }
        if self.oldest_health_records.len() > OLDER_MAX {
            self.oldest_health_records.pop_front();
        }
    }

    fn is_full(&self) -> bool {
        self.oldest_health_records.len() + self.older_notable_records.len() + self.recent_records.len()
            == RECENT_MAX
    }

    /// Returns the records. If any were evicted, the first record gives their number.
    pub fn records(&self) -> Vec<TraceRecord> {
        let older = self.oldest_health_records.iter().chain(&self.older_notable_records);
        let mut kept = older.chain(&self.recent_records).cloned().peekable();
        let mut records = Vec::new();
        if self.evicted_count > 0
            && let Some(first) = kept.peek()
        {
            records.push(TraceRecord { event: TraceEvent::Skipped(self.evicted_count), ..first.clone() });
        }
        records.extend(kept);
        records
    }
}

/// Returns `true` for message and round events.
pub(super) fn is_message_or_round(event: &TraceEvent) -> bool {
    matches!(event, TraceEvent::Node(Event::Round { .. } | Event::Sent { .. } | Event::Received { .. }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use rumormill_core::store::Key;
    use rumormill_core::{Health, Instant, Kind, NodeId};

    #[test]
    fn key_changes_do_not_evict_a_failure() {
        let record = |event| TraceRecord { at: Instant::ZERO, node: None, event: TraceEvent::Node(event) };
        let node = NodeId::new("a").unwrap();
        let failure = record(Event::Service {
            node,
            name: "shop".into(),
            health: Some(Health::Down),
            reason: "".into(),
        });
        let mut trace = TraceBuffer::default();
        trace.push(failure.clone());
        for _ in 0..10_000 {
            trace.push(record(Event::Changed {
                key: Key::new("k").unwrap(),
                kind: Kind::Register,
                from: None,
            }));
        }
        assert_eq!(trace.records()[1], failure);
        assert_eq!(trace.records().len(), RECENT_MAX + 1);
    }

    #[test]
    fn rounds_do_not_push_out_other_events() {
        let mut trace = TraceBuffer::default();
        for number in 0..10_000 {
            let event = TraceEvent::Node(if number < 600 { Event::Stopped } else { Event::Round { number } });
            trace.push(TraceRecord { at: Instant::from_micros(number), node: None, event });
        }
        let records = trace.records();
        assert_eq!(records[0].event, TraceEvent::Skipped(10_000 - RECENT_MAX as u64));
        let times = records[1..].iter().map(|record| record.at.as_micros() as usize);
        assert!(times.eq((600 - OLDER_MAX..600).chain(10_000 - (RECENT_MAX - OLDER_MAX)..10_000)));
    }
}
