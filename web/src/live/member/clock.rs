//! A monotonic clock for this tab's member, derived from the wall-clock readings that the caller passes in.

use rumormill_core::Instant;

/// Largest backward jump of the wall clock that is waited out, in microseconds. A larger jump is compensated
/// with an offset, so that a clock correction cannot stall the member for long.
const STEP_MOST_US: u64 = 1_000_000;

/// A clock that follows the browser's wall clock but never goes backwards.
#[derive(Debug, Default)]
pub(super) struct Clock {
    last_us: u64,
    /// Offset added to the wall clock to compensate for backward jumps, in microseconds.
    ahead_us: u64,
}

impl Clock {
    /// Returns the current time, given the wall clock in milliseconds since the Unix epoch.
    pub(super) fn at(&mut self, date_ms: f64) -> Instant {
        let us = (date_ms.max(0.0) * 1_000.0) as u64 + self.ahead_us;
        if us + STEP_MOST_US < self.last_us {
            self.ahead_us += self.last_us - us;
        }
        self.last_us = self.last_us.max(us);
        Instant::from_micros(self.last_us)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clock_never_goes_backwards_or_stalls_for_long() {
        let mut clock = Clock::default();
        let mut at = |ms: f64| clock.at(ms).as_micros();
        assert_eq!(at(5_000.0), 5_000_000);
        assert_eq!(at(4_500.0), 5_000_000, "a small backward jump is waited out");
        assert_eq!(at(5_001.0), 5_001_000);
        assert_eq!(at(1_000.0), 5_001_000, "a large backward jump adds an offset");
        assert_eq!(at(1_250.0), 5_251_000);
        assert_eq!(at(90_000.0), 94_001_000, "a forward jump is followed");
        assert_eq!(at(f64::NAN), 94_001_000);
    }
}
