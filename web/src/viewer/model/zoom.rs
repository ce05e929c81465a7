//! Zooming and panning of Replay's timeline.

/// The shortest time range that the timeline shows. It is about ten times the delay of a message on a LAN.
const SPAN_US_MIN: u64 = 10_000;

/// A change to the visible time range.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Zoom {
    /// Multiplies the length of the range by `factor`. The time at `around`, a position from 0 (left edge) to
    /// 1 (right edge), stays in place. If `around` is `None`, the playback position stays in place.
    Scale { factor: f64, around: Option<f64> },
    /// Moves the range by this fraction of its length.
    Pan(f64),
    /// Shows the whole recording.
    Reset,
}

impl Zoom {
    pub const IN: Self = Self::Scale { factor: 0.25, around: None };
    pub const OUT: Self = Self::Scale { factor: 4.0, around: None };
    pub const EARLIER: Self = Self::Pan(-0.5);
    pub const LATER: Self = Self::Pan(0.5);
}

/// The time range that the timeline shows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TimeRange {
    pub start_us: u64,
    pub span_us: u64,
}

impl TimeRange {
    pub fn end_us(self) -> u64 {
        self.start_us + self.span_us
    }

    pub fn contains(self, at_us: u64) -> bool {
        (self.start_us..=self.end_us()).contains(&at_us)
    }

    pub fn can_zoom_in(self) -> bool {
        self.span_us > SPAN_US_MIN
    }

    /// Returns the position of `at_us` in the range, from 0 to 1, or `None` if it is outside.
    pub fn position(self, at_us: u64) -> Option<f64> {
        self.contains(at_us).then(|| (at_us - self.start_us) as f64 / self.span_us.max(1) as f64)
    }

    /// Applies `zoom` to this range, in a recording of length `total_us` whose playback position is `now_us`.
    #[must_use]
    pub fn zoomed(self, zoom: Zoom, now_us: u64, total_us: u64) -> Self {
        let start = self.start_us as f64;
        let span = self.span_us as f64;
        let (start, span_us) = match zoom {
            Zoom::Scale { factor, around } => {
                let position = around.or(self.position(now_us)).unwrap_or(0.5);
                let span_us = ((span * factor) as u64).max(SPAN_US_MIN).min(total_us);
                (start + position * (span - span_us as f64), span_us)
            }
            Zoom::Pan(part) => (start + part * span, self.span_us),
            Zoom::Reset => (0.0, total_us),
        };
        Self { start_us: (start.round() as u64).min(total_us.saturating_sub(span_us)), span_us }
    }

    /// Returns this range, centred on `now_us` if it does not contain that time.
    #[must_use]
    pub fn following(self, now_us: u64, total_us: u64) -> Self {
        if self.contains(now_us) {
            return self;
        }
        let start_us = now_us.saturating_sub(self.span_us / 2).min(total_us.saturating_sub(self.span_us));
        Self { start_us, ..self }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TOTAL_US: u64 = 800_000_000;
    const ALL: TimeRange = TimeRange { start_us: 0, span_us: TOTAL_US };

    #[test]
    fn zoom_keeps_pointer_or_playback_position_in_place() {
        let pointed = ALL.zoomed(Zoom::Scale { factor: 0.5, around: Some(0.25) }, 0, TOTAL_US);
        assert_eq!(pointed, TimeRange { start_us: 100_000_000, span_us: 400_000_000 });
        for now_us in [0, 123_456_789, TOTAL_US] {
            let closest = (0..20).fold(ALL, |range, _| range.zoomed(Zoom::IN, now_us, TOTAL_US));
            assert!(closest.span_us == SPAN_US_MIN, "{closest:?}");
            assert!(closest.contains(now_us), "{closest:?}");
            assert_eq!((0..20).fold(closest, |range, _| range.zoomed(Zoom::OUT, now_us, TOTAL_US)), ALL);
        }
    }

    #[test]
    fn range_stays_inside_recording() {
        let range = TimeRange { start_us: 100_000_000, span_us: 400_000_000 };
        let start = |zoom| range.zoomed(zoom, 0, TOTAL_US).start_us;
        assert_eq!([Zoom::EARLIER, Zoom::LATER, Zoom::Pan(9.0)].map(start), [0, 300_000_000, 400_000_000]);
        let short = TimeRange { start_us: 0, span_us: 1_000 };
        assert_eq!(short.zoomed(Zoom::IN, 0, 1_000), short);
    }

    #[test]
    fn range_follows_playback_only_beyond_its_edges() {
        let range = TimeRange { start_us: 100, span_us: 100 };
        let starts = [0, 100, 200, 201, 1_000].map(|now_us| range.following(now_us, 1_000).start_us);
        assert_eq!(starts, [0, 100, 100, 151, 900]);
    }
}
