//! Simulated machine clocks with offset and drift.
//!
//! A running process sees a monotonic version of its machine's clock. All conversions between simulated time
//! and a node's local time happen here.

use rumormill_core::Instant;

/// The reading of an accurate clock at the start of a run, a date in 2023. A realistic value gives timestamps
/// their real encoded size and leaves room for large negative offsets.
pub(crate) const START: Instant = Instant::from_micros(1_700_000_000_000_000);

const MILLION: u128 = 1_000_000;

/// A clock that read `initial_reading` at the simulated time `initial_reading_at`, and has drifted since then.
#[derive(Debug, Clone, Copy)]
struct DriftingClock {
    initial_reading_at: Instant,
    initial_reading: Instant,
    drift_ppm: i32,
}

impl DriftingClock {
    fn rate_ppm(self) -> u128 {
        (1_000_000 + i64::from(self.drift_ppm)).unsigned_abs().into()
    }

    fn reading_at(self, at: Instant) -> Instant {
        let passed = at.since(self.initial_reading_at).as_micros();
        let passed = match self.drift_ppm {
            0 => passed,
            _ => (u128::from(passed) * self.rate_ppm() / MILLION) as u64,
        };
        Instant::from_micros(self.initial_reading.as_micros() + passed)
    }

    /// Returns the earliest simulated time at which the clock reads at least `reading`.
    fn simulated_time_of(self, reading: Instant) -> Instant {
        let ahead = reading.since(self.initial_reading).as_micros();
        let ahead = match self.drift_ppm {
            0 => ahead,
            _ => (u128::from(ahead) * MILLION).div_ceil(self.rate_ppm()).min(u64::MAX.into()) as u64,
        };
        Instant::from_micros(self.initial_reading_at.as_micros().saturating_add(ahead))
    }
}

/// The clock of a machine. The `at` arguments and the result of `simulated_time_of` are in simulated time.
#[derive(Debug, Clone)]
pub(crate) struct Clock {
    machine_clock: DriftingClock,
    /// The clock that the node's process reads. It is copied from the machine's clock when the process
    /// starts, and never moves backwards.
    process_clock: DriftingClock,
}

impl Default for Clock {
    fn default() -> Self {
        let accurate =
            DriftingClock { initial_reading_at: Instant::ZERO, initial_reading: START, drift_ppm: 0 };
        Self { machine_clock: accurate, process_clock: accurate }
    }
}

impl Clock {
    /// Returns the time that the process sees at the simulated time `at`.
    pub(crate) fn process_time_at(&self, at: Instant) -> Instant {
        self.process_clock.reading_at(at)
    }

    /// Returns the earliest simulated time at which the process's clock reads at least `reading`.
    pub(crate) fn simulated_time_of(&self, reading: Instant) -> Instant {
        self.process_clock.simulated_time_of(reading)
    }

    /// Initialises the clock of a new process from the machine's clock.
    pub(crate) fn reset_process_clock(&mut self) {
        self.process_clock = self.machine_clock;
    }

    /// Sets the machine's clock to the true time plus `ahead_us`. The process follows a forward jump, but
    /// ignores a backward jump and keeps counting from its current time.
    pub(crate) fn set_offset(&mut self, ahead_us: i64, at: Instant) {
        let accurate = START.as_micros() + at.as_micros();
        let initial_reading = Instant::from_micros(accurate.saturating_add_signed(ahead_us));
        self.machine_clock = DriftingClock {
            initial_reading_at: at,
            initial_reading,
            drift_ppm: self.machine_clock.drift_ppm,
        };
        if initial_reading > self.process_time_at(at) {
            self.process_clock = self.machine_clock;
        }
    }

    /// Makes the clock run `ppm` parts per million too fast, starting at `at`.
    pub(crate) fn set_drift(&mut self, ppm: i32, at: Instant) {
        for pace in [&mut self.machine_clock, &mut self.process_clock] {
            *pace = DriftingClock {
                initial_reading_at: at,
                initial_reading: pace.reading_at(at),
                drift_ppm: ppm,
            };
        }
    }

    /// Returns the offset of the machine's clock from the true time in microseconds, and its drift in parts
    /// per million.
    pub(crate) fn offset_us_and_drift_ppm(&self, at: Instant) -> (i64, i32) {
        let accurate = (START.as_micros() + at.as_micros()) as i64;
        (self.machine_clock.reading_at(at).as_micros() as i64 - accurate, self.machine_clock.drift_ppm)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rumormill_core::Duration;

    const SECOND: i64 = 1_000_000;

    fn at(secs: u64) -> Instant {
        Instant::ZERO + Duration::from_secs(secs)
    }

    fn accurate(at: Instant) -> Instant {
        START + at.since(Instant::ZERO)
    }

    #[test]
    fn process_follows_forward_jumps_and_ignores_backward_jumps_until_restart() {
        let mut clock = Clock::default();
        assert_eq!(clock.process_time_at(at(3)), accurate(at(3)));
        clock.set_offset(3_600 * SECOND, at(10));
        assert_eq!(clock.process_time_at(at(10)), accurate(at(3_610)));
        clock.set_offset(-60 * SECOND, at(20));
        assert_eq!(
            clock.process_time_at(at(20)),
            accurate(at(3_620)),
            "the process clock must not jump backwards"
        );
        assert_eq!(clock.process_time_at(at(21)), accurate(at(3_621)), "the process clock must keep running");
        assert_eq!(clock.offset_us_and_drift_ppm(at(21)), (-60 * SECOND, 0));
        clock.reset_process_clock();
        assert_eq!(clock.process_time_at(at(100)), accurate(at(40)));
    }

    #[test]
    fn deadline_maps_to_the_earliest_time_the_clock_reaches_it() {
        for ppm in [-500_000, -33, -1, 0, 1, 77, 499_999, 500_000] {
            let mut clock = Clock::default();
            clock.set_drift(ppm, at(5));
            for ahead in [0, 1, 2, 3, 999, 1_000_003, 86_400_000_000] {
                let deadline = accurate(at(5)) + Duration::from_micros(ahead);
                let when = clock.simulated_time_of(deadline);
                assert!(clock.process_time_at(when) >= deadline, "{ppm} ppm, {ahead} us");
                let before = when - Duration::from_micros(1);
                assert!(
                    ahead == 0 || clock.process_time_at(before) < deadline,
                    "{ppm} ppm, {ahead} us: reached too early"
                );
            }
        }
    }

    #[test]
    fn changing_the_drift_keeps_the_clock_continuous() {
        let mut clock = Clock::default();
        clock.set_drift(100_000, at(0));
        assert_eq!(clock.process_time_at(at(100)), accurate(at(110)));
        clock.set_drift(-500_000, at(100));
        assert_eq!(clock.process_time_at(at(100)), accurate(at(110)));
        assert_eq!(clock.process_time_at(at(200)), accurate(at(160)));
        assert_eq!(clock.offset_us_and_drift_ppm(at(200)), (-40 * SECOND, -500_000));
    }
}
