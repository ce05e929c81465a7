//! The periods in which this node was behind: it was missing an old write that it has received since.

use rumormill_core::{Duration, Instant, NodeId};
use serde::{Deserialize, Serialize};

/// The age up to which a write that has not arrived counts as in transit. Anti-entropy repair delivers the writes of
/// lost rumors well within this time.
pub(super) const IN_TRANSIT_MAX: Duration = Duration::from_secs(5);

/// Maximum number of lags. Above it, the two that are closest in time are merged.
const LAGS_MAX: usize = 64;

/// Estimated memory of a lag apart from its prefix.
const LAG_BYTES: usize = 128;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct LagPeriod {
    pub(super) since: Instant,
    /// The time at which the last of the late writes arrived.
    pub(super) until: Instant,
    /// A node that made one of the late writes.
    pub(super) late_writer: NodeId,
    /// The common prefix of their keys. It is empty if a key is unknown.
    pub(super) common_key_prefix: String,
}

impl LagPeriod {
    /// Returns `true` if a late write may have had a key under `prefix`.
    pub(super) fn affects(&self, prefix: &str) -> bool {
        self.common_key_prefix.starts_with(prefix) || prefix.starts_with(&self.common_key_prefix)
    }

    fn includes(&self, other: &Self) -> bool {
        self.since <= other.since
            && self.until >= other.until
            && other.common_key_prefix.starts_with(&self.common_key_prefix)
    }

    fn merge(&mut self, other: &Self) {
        self.since = self.since.min(other.since);
        self.until = self.until.max(other.until);
        while !other.common_key_prefix.starts_with(&self.common_key_prefix) {
            self.common_key_prefix.pop();
        }
    }
}

/// The lags, ordered by their end.
#[derive(Debug, Default)]
pub(super) struct LagPeriods(Vec<LagPeriod>);

impl LagPeriods {
    /// Returns the estimated memory use.
    pub(super) fn memory_bytes(&self) -> usize {
        self.0.iter().map(|lag| LAG_BYTES + lag.common_key_prefix.len()).sum()
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &LagPeriod> {
        self.0.iter()
    }

    /// Returns `true` if the lag adds information.
    pub(super) fn adds_information(&self, lag: &LagPeriod) -> bool {
        !self.0.iter().rev().any(|known| known.includes(lag))
    }

    pub(super) fn push(&mut self, mut lag: LagPeriod) {
        while let Some(position) =
            self.0.iter().rposition(|known| known.late_writer == lag.late_writer && known.until >= lag.since)
        {
            lag.merge(&self.0.remove(position));
        }
        self.0.push(lag);
        if self.0.len() > LAGS_MAX {
            let distance = |position: &usize| self.0[position + 1].since.since(self.0[*position].until);
            let position = (0..LAGS_MAX).min_by_key(distance).expect("the limit is not zero");
            let earlier = self.0.remove(position);
            self.0[position].merge(&earlier);
        }
    }

    pub(super) fn expire(&mut self, cutoff: Instant) {
        self.0.retain(|lag| lag.until > cutoff);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn full_list_still_includes_every_lag() {
        let lag = |number: u64| LagPeriod {
            since: Instant::from_micros(number * number),
            until: Instant::from_micros(number * number + 50),
            late_writer: NodeId::new(&format!("n{}", number % 3)).expect("a valid name"),
            common_key_prefix: format!("app/{number}"),
        };
        let mut lags = LagPeriods::default();
        for number in 0..500 {
            lags.push(lag(number));
        }
        assert_eq!(lags.iter().count(), LAGS_MAX);
        assert!((0..500).all(|number| !lags.adds_information(&lag(number))));
        assert!(lags.iter().all(|lag| !lag.affects("web/")));
    }
}
