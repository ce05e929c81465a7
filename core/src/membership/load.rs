//! Detects that this node is short of CPU time, from the delay of its timers.
//!
//! Overload feeds itself. A probe that needs a new link waits for the scheduler about a dozen times, so it fails. The
//! suspicion and its refutation are then broadcast, and cause more dials. An overloaded node therefore extends its
//! timeouts, and postpones the dials and member updates that can wait, in proportion to the delay.

use crate::time::Duration;

/// Shorter delays are ignored, because timers are normally late by one or two milliseconds.
const DELAY_MIN: Duration = Duration::from_millis(4);

/// The smallest estimate that counts as overload.
const OVERLOAD_MIN: Duration = Duration::from_millis(20);

/// In a cluster of at least this many members, the estimate is a multiple of the measured delay.
///
/// A fair scheduler delays busy processes far longer than idle ones, so most nodes underestimate the delay of a seed. They
/// must yield enough CPU time for it, and a false suspicion costs a message for every member.
const LARGE_CLUSTER: u64 = 128;

/// The factor that is added for every `LARGE_CLUSTER` members.
const FACTOR_STEP: u64 = 4;

/// The recent delay of a node's timers.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct SchedulerLoad {
    previous_timer_delay: Duration,
    /// The highest recent delay. It decays in each round.
    peak_timer_delay: Duration,
}

impl SchedulerLoad {
    /// Records the delay of a timer. A single late timer is a pause, so it takes two to raise the estimate, which
    /// stays within `limit`.
    pub(crate) fn record_timer_delay(&mut self, delay: Duration, members: u32, limit: Duration) {
        let repeated = delay.min(self.previous_timer_delay);
        self.previous_timer_delay = delay;
        if repeated >= DELAY_MIN {
            let factor = (u64::from(members) / LARGE_CLUSTER * FACTOR_STEP).max(1);
            self.peak_timer_delay = self.peak_timer_delay.max(repeated * factor).min(limit);
        }
    }

    pub(crate) fn decay_peak_delay(&mut self) {
        self.peak_timer_delay = self.peak_timer_delay / 8 * 7;
    }

    /// Returns how long this node waits for the scheduler, or zero if it is not overloaded.
    pub(crate) fn scheduling_delay(self) -> Duration {
        if self.peak_timer_delay < OVERLOAD_MIN { Duration::ZERO } else { self.peak_timer_delay }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIMIT: Duration = Duration::from_secs(1);

    #[test]
    fn large_cluster_multiplies_only_unusual_delays() {
        let mut load = SchedulerLoad::default();
        for (delay_ms, estimate_ms) in [(3, 0), (4, 112), (20, 560), (100, 1_000)] {
            load.record_timer_delay(Duration::from_millis(delay_ms), 1_000, LIMIT);
            load.record_timer_delay(Duration::from_millis(delay_ms), 1_000, LIMIT);
            assert_eq!(load.scheduling_delay(), Duration::from_millis(estimate_ms));
        }
    }

    #[test]
    fn only_repeated_delays_count_as_overload_and_they_decay() {
        let mut load = SchedulerLoad::default();
        for delay_ms in [2, 900, 3, 15, 15, 400] {
            load.record_timer_delay(Duration::from_millis(delay_ms), 100, LIMIT);
            assert_eq!(load.scheduling_delay(), Duration::ZERO);
        }
        load.record_timer_delay(Duration::from_millis(300), 100, LIMIT);
        assert_eq!(load.scheduling_delay(), Duration::from_millis(300));
        for _ in 0..21 {
            load.decay_peak_delay();
        }
        assert_eq!(load.scheduling_delay(), Duration::ZERO);
    }
}
