//! The playback state of Live's timeline: live, paused, or playing with a delay. Times are in microseconds on
//! the observed node's clock, unless a name says otherwise.

use crate::format::{age, counted, time_of_day};
use crate::live::model::history::Step;
use rumormill_core::Instant;

/// The possible lengths of the timeline, in microseconds. Fixed lengths keep the scale from changing
/// continuously as the history grows.
const SPANS_US: [u64; 4] = [60_000_000, 120_000_000, 300_000_000, crate::live::model::history::KEPT_US];

/// Playback with at most this delay, in microseconds, switches to live mode. A node sends at most ten updates
/// per second.
const FOLLOWS_US: u64 = 300_000;

/// Step size of the timeline slider, in milliseconds.
pub const STEP_MS: u64 = 50;

/// The playback state, which determines the displayed time.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Time {
    /// Live mode, which displays the present.
    #[default]
    Following,
    Still(u64),
    /// Playback that runs this many microseconds behind the present.
    Behind(u64),
}

/// A user action on the timeline.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Turn {
    /// Toggles between live mode and pause.
    PauseOrFollow,
    /// Returns to live mode.
    Follow,
    /// Starts playback from the displayed time.
    GoOn,
    /// Pauses at the given time, in microseconds.
    Seek(u64),
    Step(Step),
}

impl Time {
    /// Returns the displayed time, or `None` in live mode.
    pub fn at_us(self, now_us: u64) -> Option<u64> {
        match self {
            Self::Following => None,
            Self::Still(at_us) => Some(at_us),
            Self::Behind(behind_us) => Some(now_us.saturating_sub(behind_us)),
        }
    }

    pub fn going_on(at_us: u64, now_us: u64) -> Self {
        match now_us.saturating_sub(at_us) {
            behind_us if behind_us <= FOLLOWS_US => Self::Following,
            behind_us => Self::Behind(behind_us),
        }
    }

    /// Returns a one-word name of the playback state, for tests and CSS.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Following => "following",
            Self::Still(_) => "paused",
            Self::Behind(_) => "behind",
        }
    }

    /// Returns the timeline's labels: the displayed time of day, and how far it is behind the present.
    /// `events` is the number of events since the displayed time.
    pub fn words(self, now_us: u64, events: u64, is_current: bool) -> (String, String) {
        let at_us = self.at_us(now_us).unwrap_or(now_us);
        let day = time_of_day(Instant::from_micros(at_us));
        let behind = age(now_us.saturating_sub(at_us) / 1_000);
        let count = usize::try_from(events).unwrap_or(usize::MAX);
        let events = counted(count, "event", "events");
        // Omit fractions of a second while the clock is running, because they change too fast to read.
        let whole = day.split('.').next().unwrap_or_default().to_owned();
        match self {
            Self::Following if !is_current => (whole, "as last heard".to_owned()),
            Self::Following => (whole, "now, following".to_owned()),
            Self::Still(_) => (day, format!("paused, {behind} and {events} behind")),
            Self::Behind(_) => (whole, format!("going on, {behind} behind")),
        }
    }
}

/// Returns the timeline length for a history that covers `kept_us` microseconds.
pub fn span_us(kept_us: u64) -> u64 {
    SPANS_US.into_iter().find(|span| *span >= kept_us).unwrap_or(crate::live::model::history::KEPT_US)
}

/// Converts between times and positions of the timeline slider, whose right end is the present.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Slider {
    start_us: u64,
    first_us: u64,
    /// The slider's maximum value, in milliseconds.
    pub max_ms: u64,
}

impl Slider {
    /// Creates a slider that covers the `span_us` microseconds up to `now_us`. The history starts
    /// at `first_us`.
    pub fn new(first_us: u64, now_us: u64, span_us: u64) -> Self {
        Self { start_us: now_us.saturating_sub(span_us), first_us, max_ms: span_us / 1_000 }
    }

    /// Returns the slider's position, in milliseconds. The maximum is reserved for live mode, so that the
    /// user can always step forward to it.
    pub fn value_ms(&self, time: Time, now_us: u64) -> u64 {
        match time.at_us(now_us) {
            None => self.max_ms,
            Some(at_us) => (at_us.saturating_sub(self.start_us) / 1_000).min(self.max_ms - STEP_MS),
        }
    }

    /// Returns the action for moving the slider to `value_ms`. The maximum selects live mode, and any other
    /// position pauses.
    pub fn turn(&self, value_ms: u64) -> Turn {
        match value_ms {
            _ if value_ms >= self.max_ms => Turn::Follow,
            _ => Turn::Seek((self.start_us + value_ms * 1_000).max(self.first_us)),
        }
    }
}

/// Returns the position of `at_us`, in percent, on a timeline that ends at `now_us`.
pub fn percent(at_us: u64, now_us: u64, span_us: u64) -> f64 {
    let behind = now_us.saturating_sub(at_us).min(span_us);
    100.0 - behind as f64 / span_us.max(1) as f64 * 100.0
}

#[cfg(test)]
mod tests {
    use super::*;

    const S: u64 = 1_000_000;

    #[test]
    fn slider_maximum_is_live_and_one_step_back_pauses() {
        let slider = Slider::new(70 * S, 100 * S, 60 * S);
        assert_eq!(slider.value_ms(Time::Following, 100 * S), slider.max_ms);
        assert_eq!(slider.turn(slider.max_ms), Turn::Follow);
        assert_eq!(slider.turn(slider.max_ms - STEP_MS), Turn::Seek(100 * S - STEP_MS * 1_000));
        assert_eq!(slider.turn(0), Turn::Seek(70 * S), "seeking stops at the start of the history");
        assert_eq!(slider.value_ms(Time::Still(90 * S), 100 * S), 50_000);
        let just_now = slider.value_ms(Time::Still(100 * S - 1), 100 * S);
        assert_eq!(slider.turn(just_now + STEP_MS), Turn::Follow, "one step forward returns to live mode");
    }

    #[test]
    fn playing_from_the_present_is_live_mode() {
        let behind = Time::going_on(90 * S, 100 * S);
        assert_eq!((behind, behind.at_us(103 * S)), (Time::Behind(10 * S), Some(93 * S)));
        assert_eq!(Time::going_on(100 * S, 100 * S), Time::Following);
    }

    #[test]
    fn labels_show_the_displayed_time_and_the_delay() {
        let now_us = 86_400 * S + 3_661 * S + 250_000;
        let words = |time: Time| time.words(now_us, 1_204, true);
        assert_eq!(words(Time::Following), ("01:01:01".into(), "now, following".into()));
        assert_eq!(Time::Following.words(now_us, 0, false).1, "as last heard");
        let still = words(Time::Still(now_us - 12 * S));
        assert_eq!(still, ("01:00:49.250".into(), "paused, 12 s and 1,204 events behind".into()));
        assert_eq!(words(Time::Behind(12 * S)), ("01:00:49".into(), "going on, 12 s behind".into()));
    }

    #[test]
    fn timeline_ends_at_the_present_and_has_fixed_lengths() {
        assert_eq!([0, 61 * S, 9_999 * S].map(span_us), [60 * S, 120 * S, 600 * S]);
        assert_eq!([100 * S, 70 * S, 0].map(|at| percent(at, 100 * S, 60 * S)), [100.0, 50.0, 0.0]);
    }
}
