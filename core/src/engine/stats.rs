//! Counters of an engine's activity, for metrics, the dashboard and simulation results. They do not influence
//! the protocol.

use crate::ordered::Map;
use crate::wire::{CloseCode, MessageKind};

/// Traffic counters.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct TrafficCounters {
    /// The number of messages.
    pub messages: u64,
    /// The total size of the messages in bytes, excluding transport overhead.
    pub bytes: u64,
}

impl TrafficCounters {
    fn add(&mut self, bytes: usize) {
        self.messages += 1;
        self.bytes += bytes as u64;
    }
}

/// An engine's counters since it started.
#[non_exhaustive]
#[derive(Debug, Clone, Default)]
pub struct Stats {
    sent: [TrafficCounters; MessageKind::ALL.len()],
    received: [TrafficCounters; MessageKind::ALL.len()],
    closed_link_counts: Map<CloseCode, u64>,
    /// Gossip rounds started.
    pub rounds: u64,
    /// Messages that the rate limiter deferred.
    pub throttled: u64,
    /// Links dialled.
    pub dials: u64,
    /// Links that broke or could not be established.
    pub broken_links: u64,
    /// Probes that timed out, including their indirect probes.
    pub probes_failed: u64,
    /// Refutations of reports that this node is suspect or down.
    pub refutations: u64,
    /// Members purged from the member list.
    pub forgotten: u64,
    /// Times that a peer's send queue overflowed and its updates were left to anti-entropy.
    pub overflows: u64,
}

impl Stats {
    /// Returns the counters for sent messages of one kind.
    pub fn sent(&self, kind: MessageKind) -> TrafficCounters {
        self.sent[kind as usize]
    }

    /// Returns the counters for received messages of one kind.
    pub fn received(&self, kind: MessageKind) -> TrafficCounters {
        self.received[kind as usize]
    }

    /// Returns the counters for all sent messages except [those for
    /// observers](MessageKind::is_for_observers).
    pub fn sent_total(&self) -> TrafficCounters {
        total(&self.sent)
    }

    /// Returns the counters for all received messages, with the same exception as [`Stats::sent_total`].
    pub fn received_total(&self) -> TrafficCounters {
        total(&self.received)
    }

    /// Returns the number of links that this node closed with the given code.
    pub fn closed(&self, code: CloseCode) -> u64 {
        self.closed_link_counts.get(&code).copied().unwrap_or(0)
    }

    pub(super) fn count_sent(&mut self, kind: MessageKind, bytes: usize) {
        self.sent[kind as usize].add(bytes);
    }

    pub(super) fn count_received(&mut self, kind: MessageKind, bytes: usize) {
        self.received[kind as usize].add(bytes);
    }

    pub(super) fn count_closed(&mut self, code: CloseCode) {
        *self.closed_link_counts.or_default(code) += 1;
    }
}

fn total(tallies: &[TrafficCounters]) -> TrafficCounters {
    let gossip = MessageKind::ALL.iter().zip(tallies).filter(|(kind, _)| !kind.is_for_observers());
    gossip.fold(TrafficCounters::default(), |sum, (_, traffic)| TrafficCounters {
        messages: sum.messages + traffic.messages,
        bytes: sum.bytes + traffic.bytes,
    })
}
