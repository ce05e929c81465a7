//! Detects that this node is short of CPU time, from the delay of its timers.
//!
//! Overload feeds itself. A probe that needs a new link waits for the scheduler about a dozen times, so it fails. The
//! suspicion and its refutation are then broadcast, and cause more dials. An overloaded node therefore extends its
//! timeouts, and postpones the dials and member updates that can wait, in proportion to the delay.

use crate::time::Duration;

/// The smallest delay that counts as overload. Timers are normally late by a few milliseconds.
const OVERLOAD_MIN: Duration = Duration::from_millis(20);

/// The recent delay of a node's timers.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Load {
    previous: Duration,
    /// The highest recent delay. It decays in each round.
    peak: Duration,
}

impl Load {
    /// Records the delay of a timer. A single late timer is a pause, so it takes two to raise the estimate.
    pub(crate) fn on_timer(&mut self, delay: Duration) {
        self.peak = self.peak.max(delay.min(self.previous));
        self.previous = delay;
    }

    pub(crate) fn on_round(&mut self) {
        self.peak = self.peak / 4 * 3;
    }

    /// Returns how long this node waits for the scheduler, or zero if it is not overloaded.
    pub(crate) fn delay(self) -> Duration {
        if self.peak < OVERLOAD_MIN { Duration::ZERO } else { self.peak }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_repeated_delays_count_as_overload_and_they_decay() {
        let mut load = Load::default();
        for delay_ms in [2, 900, 3, 15, 15, 400] {
            load.on_timer(Duration::from_millis(delay_ms));
            assert_eq!(load.delay(), Duration::ZERO);
        }
        load.on_timer(Duration::from_millis(300));
        assert_eq!(load.delay(), Duration::from_millis(300));
        for _ in 0..10 {
            load.on_round();
        }
        assert_eq!(load.delay(), Duration::ZERO);
    }
}
