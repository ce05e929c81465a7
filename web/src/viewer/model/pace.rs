//! Converts real time into simulated time during playback. For each animation frame, it determines how far
//! the worker should advance and which time to display until the worker responds.

use crate::browser::math::pow;

/// The minimum playback speed, as a base-10 exponent: a hundredth of real time.
pub const SPEED_MIN: f64 = -2.0;
/// The maximum playback speed, as a base-10 exponent: ten times real time.
pub const SPEED_MAX: f64 = 1.0;
/// The default playback speed, as a base-10 exponent: a quarter of real time, slow enough to see messages
/// move.
pub const SPEED_DEFAULT: f64 = -0.6;

/// A playback speed at which individual hops are visible, as a base-10 exponent.
pub(crate) const SLOW: f64 = -0.9;

/// The playback speed exponent for real time. It suits processes that take seconds.
pub(crate) const REAL_TIME: f64 = 0.0;

/// Maximum real time counted per animation frame, so that playback does not jump after the tab was hidden or
/// slow.
const FRAME_MS_MAX: f64 = 50.0;

/// Minimum interval between requests to the worker for the text panels' data, in milliseconds.
const TEXT_EVERY_MS: f64 = 100.0;

#[derive(Clone, Debug, Default)]
pub struct Pace {
    last_ms: Option<f64>,
    /// Simulated microseconds that playback should advance by, but that have not been requested from the
    /// worker yet.
    due_us: f64,
    text_at_ms: Option<f64>,
    /// The moving average of the actual playback speed divided by the requested speed.
    speed_ratio: f64,
}

impl Pace {
    /// Adds the real time since the previous animation frame to the amount that playback must advance by.
    /// `speed` is the ratio of simulated to real time, or `None` while paused.
    pub fn frame(&mut self, real_ms: f64, speed: Option<f64>) {
        let passed_ms = self.last_ms.map_or(0.0, |last| (real_ms - last).clamp(0.0, FRAME_MS_MAX));
        self.last_ms = Some(real_ms);
        match speed {
            Some(speed) => {
                self.due_us = (self.due_us + passed_ms * 1_000.0 * speed).min(FRAME_MS_MAX * 1_000.0 * speed);
            }
            None => self.due_us = 0.0,
        }
    }

    /// Returns the simulated time to which the worker should advance, and treats that time as requested.
    /// Returns `None` if playback is due to advance by less than a microsecond.
    pub fn take(&mut self, now_us: u64) -> Option<u64> {
        let whole = self.due_us.floor();
        if whole < 1.0 {
            return None;
        }
        self.due_us -= whole;
        Some(now_us + whole as u64)
    }

    /// Returns `true` if it is time to request new data for the panels and tables, and if so restarts the
    /// refresh interval.
    pub fn wants_text(&mut self, real_ms: f64) -> bool {
        let wants = self.text_at_ms.is_none_or(|at| real_ms - at >= TEXT_EVERY_MS);
        if wants {
            self.text_at_ms = Some(real_ms);
        }
        wants
    }

    /// Returns the simulated time to display. It can run ahead of the worker's last report as far as the next
    /// event, because only message positions change between events.
    pub fn shown_us(&self, now_us: u64, next_us: Option<u64>) -> u64 {
        let ahead = now_us + self.due_us as u64;
        next_us.map_or(ahead, |next| ahead.min(next.max(now_us)))
    }

    /// Records the fraction of the requested simulated time that the worker covered in one command.
    pub fn note_reached(&mut self, part: f64) {
        self.speed_ratio += (part - self.speed_ratio) * 0.1;
    }

    /// Returns the actual playback speed as a fraction of the requested speed, if the simulation cannot keep
    /// up.
    pub fn achieved_speed_ratio(&self) -> Option<f64> {
        (self.speed_ratio > 0.0 && self.speed_ratio < 0.8).then_some(self.speed_ratio)
    }

    /// Resets the playback timing for a new simulation.
    pub fn restart(&mut self) {
        self.due_us = 0.0;
        self.speed_ratio = 1.0;
    }
}

/// Minimum real time for which a message must be on screen for the user to see it move, in microseconds.
const VISIBLE_US: f64 = 300_000.0;

/// Limits the playback `speed` so that a message that takes `transit_us` to arrive is on screen long enough
/// to see.
pub fn slow_motion_speed(speed: f64, transit_us: u32) -> f64 {
    speed.min(f64::from(transit_us.max(1)) / VISIBLE_US)
}

pub fn speed_words(exponent: f64) -> String {
    let speed = pow(10.0, exponent);
    if speed >= 0.95 {
        let rounded = (speed * 10.0).round() / 10.0;
        return format!("{rounded}×");
    }
    let inverse = 1.0 / speed;
    let rounded = if inverse < 9.5 { (inverse * 2.0).round() / 2.0 } else { inverse.round() };
    format!("1/{rounded}×")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn speed_is_independent_of_frame_rate() {
        for frame_ms in [4.0, 16.7, 33.0] {
            let mut pace = Pace::default();
            let mut now_us = 0;
            let mut real_ms = 0.0;
            pace.frame(real_ms, Some(0.01));
            while real_ms < 10_000.0 {
                real_ms += frame_ms;
                pace.frame(real_ms, Some(0.01));
                now_us = pace.take(now_us).unwrap_or(now_us);
            }
            assert!((99_000..=100_500).contains(&now_us), "{frame_ms}: {now_us}");
        }
    }

    #[test]
    fn only_fast_messages_are_slowed_down() {
        assert_eq!(slow_motion_speed(1.0, 30_000), 0.1);
        assert_eq!(slow_motion_speed(0.25, 3_000_000), 0.25);
        assert!(slow_motion_speed(1.0, 0) > 0.0);
    }

    #[test]
    fn suspended_page_does_not_jump() {
        let mut pace = Pace::default();
        pace.frame(0.0, Some(1.0));
        pace.frame(600_000.0, Some(1.0));
        assert_eq!(pace.take(0), Some(50_000));
        assert_eq!(pace.take(50_000), None);
    }

    #[test]
    fn backlog_is_bounded_while_worker_is_busy() {
        let mut pace = Pace::default();
        for frame in 0..1_000 {
            pace.frame(f64::from(frame) * 16.0, Some(10.0));
        }
        assert_eq!(pace.take(0), Some(500_000));
    }

    #[test]
    fn displayed_time_never_passes_next_event() {
        let mut pace = Pace::default();
        pace.frame(0.0, Some(1.0));
        pace.frame(10.0, Some(1.0));
        assert_eq!(pace.shown_us(100, Some(5_000)), 5_000);
        assert_eq!(pace.shown_us(100, Some(90_000)), 10_100);
        assert_eq!(pace.shown_us(100, None), 10_100);
        assert_eq!(pace.shown_us(100, Some(50)), 100);
        pace.frame(20.0, None);
        assert_eq!(pace.shown_us(100, None), 100, "paused");
    }

    #[test]
    fn text_is_requested_ten_times_per_second() {
        let mut pace = Pace::default();
        let requests = (0..1_000).filter(|ms| pace.wants_text(f64::from(*ms))).count();
        assert_eq!(requests, 10);
    }

    #[test]
    fn speeds_are_formatted() {
        let words = [-2.0, -1.0, -0.6, -0.3, 0.0, 0.4, 1.0].map(speed_words);
        assert_eq!(words, ["1/100×", "1/10×", "1/4×", "1/2×", "1×", "2.5×", "10×"]);
    }

    #[test]
    fn shortfall_is_reported() {
        let mut pace = Pace::default();
        pace.restart();
        assert_eq!(pace.achieved_speed_ratio(), None);
        (0..50).for_each(|_| pace.note_reached(0.25));
        assert!(pace.achieved_speed_ratio().is_some_and(|part| (part - 0.25).abs() < 0.02));
    }
}
