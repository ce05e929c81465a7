//! Tracks how much of each member's trace has been fetched, and the intervals (stretches) in which its
//! message record has no gaps.

use crate::live::model::feed::Account;
use rumormill_api::{PastView, QUERY_RECORDS_MAX};
use rumormill_core::ordered::Map;
use rumormill_core::{Instant, NodeId, TraceEvent, TraceRecord};

/// Time for which a member keeps recording messages after it is queried for its events, in milliseconds. It
/// must match the node's `TRACE_REQUEST_SPAN`.
const NOTED_MS: u64 = 10_000;

#[derive(Debug, Clone, Default)]
pub struct Traces {
    /// The time up to which each member's trace has been fetched, in microseconds on that member's clock.
    traced_us: Map<NodeId, u64>,
    /// For each member whose messages are being polled: the time of the last answered query, and the number
    /// of its current gapless interval. The number is `None` if the member may not have been recording before
    /// that query.
    talked: Map<NodeId, (u64, Option<u64>)>,
    /// Number of gapless intervals that have been started, used to number the next one.
    stretches: u64,
    /// The largest error bound of the converted message timestamps, in microseconds, or `None` before the
    /// first response.
    pub talk_within_us: Option<u64>,
}

impl Traces {
    /// Sets the time from which a member's trace is fetched, unless it is already set.
    pub fn begin(&mut self, member: &NodeId, at_us: u64) {
        self.traced_us.or_insert_with(member.clone(), || at_us);
    }

    pub fn known_us(&self, member: &NodeId) -> u64 {
        self.traced_us.get(member).copied().unwrap_or_default()
    }

    /// Records that some of a member's messages were missed, which ends its gapless interval.
    pub fn miss_talk(&mut self, member: &NodeId) {
        self.talked.remove(member);
    }

    /// Returns a copy with only the field that a history snapshot needs.
    pub fn kept(&self) -> Self {
        Self { talk_within_us: self.talk_within_us, ..Self::default() }
    }

    /// Processes a member's response that includes messages. Returns its events, with timestamps converted to
    /// the observed node's clock.
    pub fn talk(&mut self, member: NodeId, past: PastView, asked_ms: u64, now_ms: u64) -> Account {
        let stretch = self.stretch(&member, &past.records, asked_ms, now_ms);
        let here = |at: Instant| Instant::from_micros(past.here_us(at.as_micros()));
        self.talk_within_us = self.talk_within_us.max(Some(past.within_us));
        let account = self.trace(member, past.records.clone());
        let records = account.records.into_iter();
        let records = records.map(|record| TraceRecord { at: here(record.at), ..record }).collect();
        Account { records, stretch, is_here: past.ahead_us.is_some(), ..account }
    }

    /// Returns the number of the gapless interval that a member's `records` belong to. An interval continues
    /// only if nothing can be missing since the previous response. A first response has no interval, because
    /// the member was recording only if another client had queried it.
    fn stretch(
        &mut self,
        member: &NodeId,
        records: &[TraceRecord],
        asked_ms: u64,
        now_ms: u64,
    ) -> Option<u64> {
        let told = |is_it: fn(&TraceEvent) -> bool| records.iter().any(|record| is_it(&record.event));
        let is_other_life = told(|event| matches!(event, TraceEvent::Started { .. }));
        let has_hole = is_cut(records) || told(|event| matches!(event, TraceEvent::Skipped(_)));
        let before = self.talked.get(member);
        let before = before.filter(|(before_ms, _)| now_ms.saturating_sub(*before_ms) <= NOTED_MS);
        let stretch = before.filter(|_| !is_other_life).map(|(_, stretch)| {
            stretch.filter(|_| !has_hole).unwrap_or_else(|| {
                self.stretches += 1;
                self.stretches
            })
        });
        self.talked.insert(member.clone(), (asked_ms, stretch));
        stretch
    }

    /// Advances the fetch position of a member's trace past `records`. Returns the events with their
    /// timestamps still on the member's clock.
    pub fn trace(&mut self, member: NodeId, records: Vec<TraceRecord>) -> Account {
        let untold = is_cut(&records).then(|| member.clone());
        if let Some(newest) = records.iter().map(|record| record.at.as_micros()).max() {
            self.traced_us.insert(member, newest);
        }
        Account { records, stretch: None, is_here: false, untold }
    }
}

/// Returns `true` if a response may have been truncated. A response with exactly the maximum number of
/// records is assumed to be truncated.
fn is_cut(records: &[TraceRecord]) -> bool {
    records.len() >= QUERY_RECORDS_MAX
}
