//! Limits the work that each leaf causes. The limit outlasts its connections, so reconnecting does not reset it.
//!
//! Each action has a cost in time, and a leaf may spend one second per second. This is the generic cell rate algorithm.

use rumormill_core::{Duration, Instant, NodeId};
use std::collections::BTreeMap;

/// The cost that a leaf can spend without a pause.
const BURST: Duration = Duration::from_secs(30);

/// The cost of a connection, or of a message that can cause a replicated write. A trial needs one of each per second.
pub(super) const WRITE_COST: Duration = Duration::from_millis(250);

const READ_COST: Duration = Duration::from_millis(5);

/// The rate of responses, in bytes per microsecond.
const BYTES_PER_US: u64 = 2;

/// The time at which each leaf will have paid for its actions.
#[derive(Debug, Default)]
pub(super) struct Throttle(BTreeMap<NodeId, Instant>);

pub(super) fn read_cost(response_bytes: usize) -> Duration {
    READ_COST + Duration::from_micros(response_bytes as u64 / BYTES_PER_US)
}

impl Throttle {
    /// Returns the time for which the leaf must now pause.
    pub(super) fn charge(&mut self, leaf: &NodeId, cost: Duration, now: Instant) -> Duration {
        let paid_at = self.0.entry(leaf.clone()).or_insert(now);
        *paid_at = now.max(*paid_at) + cost;
        paid_at.since(now + BURST)
    }

    pub(super) fn is_exhausted(&self, leaf: &NodeId, now: Instant) -> bool {
        self.0.get(leaf).is_some_and(|paid_at| *paid_at > now + BURST)
    }

    pub(super) fn forget(&mut self, leaf: &NodeId) {
        self.0.remove(leaf);
    }
}
