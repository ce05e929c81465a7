//! The periods that the history covers, and the mapping between the wall clock and history time.
//!
//! *History time* is a monotonic clock that continues across restarts. All records use it, so a step of the wall
//! clock cannot reorder them. Only the target of a rollback is a wall-clock time. It is usable if the wall clock
//! showed it exactly once, and the node was recording then.

use rumormill_core::{Duration, Instant};
use serde::{Deserialize, Serialize};

/// Maximum number of periods. A start or a step of the clock adds up to three.
const PERIODS_MAX: usize = 512;

/// Maximum time for which a node runs after its last checkpoint, with a margin for a slow commit.
const UNSAVED_MAX: Duration = Duration::from_secs(2);

/// A range of history time in which the wall clock was not stepped.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct ClockPeriod {
    start: Instant,
    /// The exclusive end.
    end: Instant,
    /// The wall clock minus history time.
    wall_offset_us: i64,
    /// Whether the history has every change of reads in this period.
    is_recorded: bool,
}

impl ClockPeriod {
    fn to_wall_us(self, time: Instant) -> u64 {
        time.as_micros().saturating_add_signed(self.wall_offset_us)
    }

    fn to_history_time(self, wall_us: u64) -> Instant {
        Instant::from_micros(wall_us.saturating_add_signed(self.wall_offset_us.saturating_neg()))
    }

    fn contains(&self, time: Instant) -> bool {
        (self.start..self.end).contains(&time)
    }
}

/// The reason that a wall-clock time has no history time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum CoverageError {
    /// The time precedes all recorded periods.
    TooOld,
    /// The node was not running or not yet synced, or its clock skipped the time.
    Unrecorded,
    /// The clock showed the time more than once.
    Ambiguous,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct HistoryCoverage {
    /// The finished periods, oldest first.
    earlier_periods: Vec<ClockPeriod>,
    /// The period that ends just after the latest time that the history has seen.
    current_period: ClockPeriod,
    /// The history has a record of every delete of a register that was made after this time.
    pub(super) deletes_complete_since: Instant,
}

impl HistoryCoverage {
    /// Starts a history when the wall clock shows `wall_us`.
    pub(super) fn new(wall_us: u64) -> Self {
        let now = Instant::from_micros(wall_us);
        let current =
            ClockPeriod { start: now, end: next_instant(now), wall_offset_us: 0, is_recorded: false };
        Self { earlier_periods: Vec::new(), current_period: current, deletes_complete_since: now }
    }

    /// Continues a history that was last saved at `saved_at`, when the wall clock shows `wall_us`.
    pub(super) fn resume_after_restart(&mut self, saved_at: Instant, wall_us: u64) {
        self.current_period.end = saved_at;
        self.earlier_periods.push(self.current_period);
        let mut now = self.current_period.to_history_time(wall_us);
        if now < saved_at {
            // The clock was set back, so it will repeat the times between the last save and the crash too.
            now = saved_at + UNSAVED_MAX;
            self.earlier_periods.push(ClockPeriod {
                start: saved_at,
                end: now,
                is_recorded: false,
                ..self.current_period
            });
        }
        self.begin_period(now, wall_offset_us(wall_us, now), false);
    }

    /// Returns the latest time that the history has seen.
    pub(super) fn now(&self) -> Instant {
        self.current_period.end - Duration::from_micros(1)
    }

    /// Advances the history's time to `time`, unless it is already later. Returns the new time.
    pub(super) fn advance(&mut self, time: Instant) -> Instant {
        self.current_period.end = self.current_period.end.max(next_instant(time));
        self.now()
    }

    /// Converts a reading of the wall clock that was taken since its last step.
    pub(super) fn history_time_of_wall_clock(&self, wall_us: u64) -> Instant {
        self.current_period.to_history_time(wall_us)
    }

    /// Returns what the wall clock would have shown at `time` if it had never been stepped since.
    pub(super) fn unstepped_wall_us_at(&self, time: Instant) -> u64 {
        self.current_period.to_wall_us(time)
    }

    /// Records that the wall clock was stepped between the latest time and `now`, when it shows `wall_us`.
    pub(super) fn on_clock_step(&mut self, wall_us: u64, now: Instant) {
        let last_seen = self.now();
        let now = now.max(last_seen);
        let offset_us = wall_offset_us(wall_us, now);
        self.earlier_periods.push(ClockPeriod { end: now, ..self.current_period });
        if offset_us < self.current_period.wall_offset_us {
            // The exact moment of the step is unknown, so the clock may have had either offset.
            self.earlier_periods.push(ClockPeriod {
                start: last_seen,
                end: now,
                wall_offset_us: offset_us,
                is_recorded: false,
            });
        }
        self.begin_period(now, offset_us, self.current_period.is_recorded);
    }

    /// Starts a recorded period, either at the latest time or at the start of the current period.
    pub(super) fn start_recording(&mut self, includes_startup: bool) {
        if !includes_startup {
            let now = self.now();
            self.earlier_periods.push(ClockPeriod { end: now, ..self.current_period });
            self.begin_period(now, self.current_period.wall_offset_us, false);
        }
        if !self.has_recorded_period() {
            self.deletes_complete_since = self.deletes_complete_since.max(self.current_period.start);
        }
        self.current_period.is_recorded = true;
    }

    fn begin_period(&mut self, now: Instant, offset_us: i64, is_recorded: bool) {
        self.current_period =
            ClockPeriod { start: now, end: next_instant(now), wall_offset_us: offset_us, is_recorded };
        let excess = self.earlier_periods.len().saturating_sub(PERIODS_MAX);
        self.earlier_periods.drain(..excess);
    }

    pub(super) fn is_recording(&self) -> bool {
        self.current_period.is_recorded
    }

    /// Returns `true` if any period is recorded.
    pub(super) fn has_recorded_period(&self) -> bool {
        self.current_period.is_recorded || self.earlier_periods.iter().any(|period| period.is_recorded)
    }

    /// Marks all finished periods as not recorded, because the store has changed without the history.
    pub(super) fn mark_past_unrecorded(&mut self) {
        for period in &mut self.earlier_periods {
            period.is_recorded = false;
        }
        self.deletes_complete_since = self.now();
    }

    /// Ends the current period, and marks all periods as not recorded.
    pub(super) fn restart_unrecorded(&mut self) {
        let now = self.now();
        self.earlier_periods.push(ClockPeriod { end: now, ..self.current_period });
        self.begin_period(now, self.current_period.wall_offset_us, false);
        self.mark_past_unrecorded();
    }

    /// Forgets the time before `cutoff`.
    pub(super) fn expire(&mut self, cutoff: Instant) {
        self.earlier_periods.retain(|period| period.end > cutoff);
        for period in self.earlier_periods.iter_mut().chain([&mut self.current_period]) {
            period.start = period.start.max(cutoff);
        }
        self.deletes_complete_since = self.deletes_complete_since.max(cutoff);
    }

    fn periods(&self) -> impl Iterator<Item = &ClockPeriod> {
        self.earlier_periods.iter().chain([&self.current_period])
    }

    /// Returns the earliest recorded time on the wall clock, or the current time if there is none.
    pub(super) fn recorded_since_us(&self) -> u64 {
        let recorded = self.periods().filter(|period| period.is_recorded);
        let starts = recorded.map(|period| period.to_wall_us(period.start));
        starts.min().unwrap_or(self.unstepped_wall_us_at(self.now()))
    }

    /// Returns what the wall clock showed at `time`.
    pub(super) fn to_wall_us(&self, time: Instant) -> Option<u64> {
        let period = self.periods().find(|period| period.contains(time))?;
        Some(period.to_wall_us(time))
    }

    /// Returns the history time at which the wall clock showed `wall_us`, or will show it.
    pub(super) fn resolve_wall_time(&self, wall_us: u64) -> Result<Instant, CoverageError> {
        let mut matches = self.periods().filter(|period| period.contains(period.to_history_time(wall_us)));
        let is_future = self.current_period.to_history_time(wall_us) > self.now();
        let period = match (matches.next(), matches.next()) {
            (Some(_), Some(_)) => return Err(CoverageError::Ambiguous),
            (Some(period), None) => Some(period),
            (None, _) => is_future.then_some(&self.current_period),
        };
        match period {
            Some(period) if period.is_recorded => Ok(period.to_history_time(wall_us)),
            _ if wall_us < self.recorded_since_us() => Err(CoverageError::TooOld),
            _ => Err(CoverageError::Unrecorded),
        }
    }

    /// Returns the wall-clock times at which a period starts or ends.
    pub(super) fn period_boundaries_us(&self) -> impl Iterator<Item = u64> {
        self.periods().flat_map(|period| [period.to_wall_us(period.start), period.to_wall_us(period.end)])
    }
}

/// Returns the time directly after `time`.
pub(super) fn next_instant(time: Instant) -> Instant {
    time + Duration::from_micros(1)
}

fn wall_offset_us(wall_us: u64, time: Instant) -> i64 {
    wall_us.wrapping_sub(time.as_micros()).cast_signed()
}
