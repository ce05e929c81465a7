//! Suspicion timers.
//!
//! A suspicion lasts longer in a larger cluster (SWIM; Das et al. 2002, §4.2), and gets shorter with each
//! independent confirmation (Lifeguard; Dadgar et al. 2018, §4.2).

use crate::config::Tuning;
use crate::id::{Incarnation, NodeId};
use crate::membership::member::ACCUSERS_MAX;
use crate::ordered::{Map, Set};
use crate::time::{Duration, Instant};
use alloc::vec::Vec;

/// `CONFIRMATION_PROGRESS[k][c]` is log(c + 1) / log(k + 1) in thousandths: how far `c` of `k` possible confirmations reduce
/// the timeout from its maximum towards its minimum.
const CONFIRMATION_PROGRESS: [[u64; ACCUSERS_MAX]; ACCUSERS_MAX] =
    [[1_000; 4], [0, 1_000, 1_000, 1_000], [0, 631, 1_000, 1_000], [0, 500, 792, 1_000]];

/// A pending suspicion.
#[non_exhaustive]
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Suspicion<'a> {
    /// The suspected member.
    pub id: &'a NodeId,
    /// When this node will mark the member as down, unless a refutation or another confirmation arrives
    /// first.
    pub ends_at: Instant,
    /// The number of confirmations, not counting the first accuser.
    pub confirmations: u32,
}

/// All pending suspicions.
#[derive(Debug, Clone, Default)]
pub(crate) struct Suspicions {
    by_member: Map<NodeId, SuspicionTimer>,
    /// Start times, grouped by the number of confirmations. All suspicions in a group have the same timeout,
    /// so only the oldest of each group determines the deadline.
    start_times_by_confirmations: [Set<(Instant, NodeId)>; ACCUSERS_MAX],
}

#[derive(Debug, Clone, Copy)]
struct SuspicionTimer {
    incarnation: Incarnation,
    since: Instant,
    confirmations: usize,
}

impl Suspicions {
    /// Starts a suspicion, unless one is already pending for this incarnation.
    pub(crate) fn begin(&mut self, id: &NodeId, incarnation: Incarnation, now: Instant) {
        if self.by_member.get(id).is_none_or(|known| known.incarnation != incarnation) {
            self.end(id);
            self.insert(id, SuspicionTimer { incarnation, since: now, confirmations: 0 });
        }
    }

    /// Restarts the timeout of a suspected member.
    pub(super) fn restart(&mut self, id: &NodeId, now: Instant) {
        if let Some(known) = self.by_member.get(id).copied() {
            self.end(id);
            self.insert(id, SuspicionTimer { since: now, ..known });
        }
    }

    /// Updates the number of accusers of a suspected member.
    pub(crate) fn set_accuser_count(&mut self, id: &NodeId, accusers: usize) {
        let confirmations = accusers.saturating_sub(1).min(ACCUSERS_MAX - 1);
        let known = self.by_member.get(id).copied();
        if let Some(known) = known.filter(|known| known.confirmations != confirmations) {
            self.end(id);
            self.insert(id, SuspicionTimer { confirmations, ..known });
        }
    }

    /// Returns how long this node has known that the member is suspected in this incarnation.
    pub(super) fn suspected_duration(&self, id: &NodeId, incarnation: Incarnation, now: Instant) -> Duration {
        let known = self.by_member.get(id).filter(|known| known.incarnation == incarnation);
        known.map_or(Duration::ZERO, |known| now.since(known.since))
    }

    /// Ends the suspicion of a member.
    pub(crate) fn end(&mut self, id: &NodeId) {
        if let Some(SuspicionTimer { since, confirmations, .. }) = self.by_member.remove(id) {
            self.start_times_by_confirmations[confirmations].remove(&(since, id.clone()));
        }
    }

    /// Returns the suspected members, sorted by name.
    pub(crate) fn suspects(&self) -> impl Iterator<Item = &NodeId> {
        self.by_member.iter().map(|(id, _)| id)
    }

    /// Returns the pending suspicions with their current deadlines.
    pub(crate) fn iter<'a>(
        &'a self,
        tuning: &Tuning,
        active: u32,
    ) -> impl Iterator<Item = Suspicion<'a>> + use<'a> {
        let tuning = *tuning;
        self.by_member.iter().map(move |(id, known)| Suspicion {
            id,
            ends_at: known.since + suspicion_timeout_for_cluster(&tuning, active, known.confirmations),
            confirmations: known.confirmations as u32,
        })
    }

    /// Returns when the next suspicion times out.
    pub(crate) fn deadline(&self, tuning: &Tuning, active: u32) -> Option<Instant> {
        let ends =
            self.start_times_by_confirmations.iter().enumerate().filter_map(|(confirmations, oldest)| {
                let (since, _) = oldest.first()?;
                Some(*since + suspicion_timeout_for_cluster(tuning, active, confirmations))
            });
        ends.min()
    }

    /// Returns the members whose suspicion has timed out since the last call, sorted by name. They remain
    /// suspected until their status changes.
    pub(crate) fn take_timed_out(&mut self, tuning: &Tuning, active: u32, now: Instant) -> Vec<NodeId> {
        let mut over = Vec::new();
        for (confirmations, oldest) in self.start_times_by_confirmations.iter_mut().enumerate() {
            while let Some((since, _)) = oldest.first()
                && now >= *since + suspicion_timeout_for_cluster(tuning, active, confirmations)
            {
                over.extend(oldest.pop_first().map(|(_, id)| id));
            }
        }
        crate::sort::sort(&mut over);
        over
    }

    /// Extends all suspicions because this node was paused for `by` and could not have received a refutation.
    pub(crate) fn extend_timeouts(&mut self, by: Duration, now: Instant) {
        for (id, known) in core::mem::take(self).by_member {
            self.insert(&id, SuspicionTimer { since: (known.since + by).min(now), ..known });
        }
    }

    fn insert(&mut self, id: &NodeId, suspicion: SuspicionTimer) {
        self.start_times_by_confirmations[suspicion.confirmations].insert((suspicion.since, id.clone()));
        self.by_member.insert(id.clone(), suspicion);
    }
}

/// Returns the timeout of a suspicion, measured from when this node learned of it.
fn suspicion_timeout_for_cluster(tuning: &Tuning, active: u32, confirmations: usize) -> Duration {
    let others = active.saturating_sub(2) as usize;
    suspicion_timeout(tuning, active, others, confirmations)
}

/// Returns the timeout of a suspicion in a cluster of `members`, of which `others` could confirm it and
/// `confirmations` have.
fn suspicion_timeout(tuning: &Tuning, members: u32, others: usize, confirmations: usize) -> Duration {
    let shortest =
        tuning.probe_us.as_micros() * u64::from(tuning.suspicion_mult) * log10_thousandths(members) / 1_000;
    let longest = shortest.saturating_mul(u64::from(tuning.suspicion_max_mult));
    let possible = others.min(ACCUSERS_MAX - 1);
    let way = CONFIRMATION_PROGRESS[possible][confirmations.min(ACCUSERS_MAX - 1)];
    Duration::from_micros(longest - (longest - shortest) / 1_000 * way)
}

/// Returns max(1, log10(`count`)) in thousandths. The resolution is half a power of two, which is sufficient
/// for a timeout.
fn log10_thousandths(count: u32) -> u64 {
    let count = u64::from(count.max(1));
    // The integer log2 of the square is the logarithm in units of one half.
    let halves = u64::from((count * count).ilog2());
    (halves * 301 / 2).max(1_000)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn suspicion_timeout_follows_lifeguard() {
        let tuning = Tuning::default();
        let secs = |members, confirmations| suspicion_timeout(&tuning, members, 3, confirmations).as_millis();
        assert_eq!((secs(5, 0), secs(5, 3)), (24_000, 4_000));
        assert_eq!(secs(5, 1), 14_000, "halfway: log 2 / log 4");
        assert_eq!(secs(5, 2), 8_160);
        assert!((7_800..=8_000).contains(&secs(100, 3)), "{}", secs(100, 3));
        assert!((11_400..=12_000).contains(&secs(1_000, 3)), "{}", secs(1_000, 3));
        assert_eq!(suspicion_timeout(&tuning, 2, 0, 0).as_millis(), 4_000, "no member can confirm it");
        let fixed = Tuning { suspicion_max_mult: 1, ..tuning };
        assert_eq!(suspicion_timeout(&fixed, 5, 3, 0), suspicion_timeout(&fixed, 5, 3, 3));
    }

    #[test]
    fn suspicion_timer_restarts_only_for_a_new_incarnation() {
        let tuning = Tuning { suspicion_max_mult: 1, ..Tuning::default() };
        let id = NodeId::new("a").expect("valid");
        let at = |s: u64| Instant::from_micros(s * 1_000_000);
        let mut suspicions = Suspicions::default();
        suspicions.begin(&id, Incarnation(1), at(10));
        suspicions.begin(&id, Incarnation(1), at(12));
        assert_eq!(suspicions.deadline(&tuning, 0), Some(at(14)));
        suspicions.begin(&id, Incarnation(2), at(13));
        suspicions.extend_timeouts(Duration::from_secs(1), at(60));
        suspicions.set_accuser_count(&id, 1);
        assert!(suspicions.take_timed_out(&tuning, 0, at(17)).is_empty());
        assert_eq!(suspicions.take_timed_out(&tuning, 0, at(18)), [id]);
        assert_eq!(suspicions.deadline(&tuning, 0), None);
    }
}
