//! How far the trace of each member is known, and in which stretches no message of it can be missing. Pure.

use crate::live::model::feed::Account;
use rumormill_api::{PastView, QUERY_RECORDS_MAX};
use rumormill_core::ordered::Map;
use rumormill_core::{Instant, NodeId, TraceEvent, TraceRecord};

/// A member notes messages for so long after it was asked what happens at it, in milliseconds: the node's `ASKED_SPAN`.
const NOTED_MS: u64 = 10_000;

#[derive(Debug, Clone, Default)]
pub struct Traces {
    /// Up to where each member's trace is known, on its clock.
    traced_us: Map<NodeId, u64>,
    /// Of those that told their messages: when they were asked the last time, and the stretch that they are in; none if
    /// they may not have noted messages before that.
    talked: Map<NodeId, (u64, Option<u64>)>,
    /// How many stretches have begun.
    stretches: u64,
    /// By how much the times of what they say to each other may be wrong at most, in microseconds; none before any told.
    pub talk_within_us: Option<u64>,
}

impl Traces {
    /// A member's trace is of interest from this time on, unless it was before.
    pub fn begin(&mut self, member: &NodeId, at_us: u64) {
        self.traced_us.or_insert_with(member.clone(), || at_us);
    }

    pub fn known_us(&self, member: &NodeId) -> u64 {
        self.traced_us.get(member).copied().unwrap_or_default()
    }

    /// Some of a member's messages will never be told.
    pub fn miss_talk(&mut self, member: &NodeId) {
        self.talked.remove(member);
    }

    /// What of it is kept of a moment.
    pub fn kept(&self) -> Self {
        Self { talk_within_us: self.talk_within_us, ..Self::default() }
    }

    /// What happened at a member, told on the observed node's clock.
    pub fn talk(&mut self, member: NodeId, past: PastView, asked_ms: u64, now_ms: u64) -> Account {
        let stretch = self.stretch(&member, &past.records, asked_ms, now_ms);
        let here = |at: Instant| Instant::from_micros(past.here_us(at.as_micros()));
        self.talk_within_us = self.talk_within_us.max(Some(past.within_us));
        let account = self.trace(member, past.records.clone());
        let records = account.records.into_iter();
        let records = records.map(|record| TraceRecord { at: here(record.at), ..record }).collect();
        Account { records, stretch, is_here: past.ahead_us.is_some(), ..account }
    }

    /// The stretch that what a member told of its messages belongs to. It goes on only where nothing can be missing
    /// since the answer before; what it tells first was noted, if at all, because others asked.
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

    /// What happened at a member, on its own clock.
    pub fn trace(&mut self, member: NodeId, records: Vec<TraceRecord>) -> Account {
        let untold = is_cut(&records).then(|| member.clone());
        if let Some(newest) = records.iter().map(|record| record.at.as_micros()).max() {
            self.traced_us.insert(member, newest);
        }
        Account { records, stretch: None, is_here: false, untold }
    }
}

/// Were there more than are told at once? It is not known, and so assumed, where there are just as many.
fn is_cut(records: &[TraceRecord]) -> bool {
    records.len() >= QUERY_RECORDS_MAX
}
