//! The period in which the selected write spreads, and the chart's time range that fits it.

use super::state::Viewer;
use super::zoom::TimeRange;
use crate::protocol::operation::is_write;

/// The shortest time range that is fitted to a write: ten times the lowest latency.
const SPAN_US_MIN: u64 = 100;

/// The time range for a write that has just started. It doubles until it contains the write.
const GROWING_SPAN_US: u64 = 250_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WritePeriod {
    pub start_us: u64,
    /// The time by which all running nodes had the write, if playback has reached that before the next write.
    pub complete_us: Option<u64>,
    /// The time of the next write, from which the chart follows that one.
    pub next_us: Option<u64>,
}

impl Viewer {
    /// Returns the time of the selected write, which is the latest one unless the user has chosen another.
    pub fn selected_write_us(&self) -> Option<u64> {
        let chosen = self.latest.writes.iter().find(|write| Some(write.number) == self.selection.write);
        chosen.map(|write| write.at_us).or(self.latest.spread.since_us)
    }

    pub fn write_period(&self) -> Option<WritePeriod> {
        let start_us = self.selected_write_us()?;
        let series = &self.latest.series;
        let next =
            series.operations().iter().find(|timed| timed.at_us > start_us && is_write(&timed.operation));
        let next_us = next.map(|timed| timed.at_us);
        let complete = series
            .samples()
            .iter()
            .skip_while(|sample| sample.at_us <= start_us)
            .take_while(|sample| next_us.is_none_or(|next_us| sample.at_us < next_us))
            .find(|sample| sample.informed == sample.up);
        Some(WritePeriod { start_us, complete_us: complete.map(|sample| sample.at_us), next_us })
    }

    /// Returns the time range of the selected write, if the user has fitted the chart to it.
    pub(super) fn fitted_range(&self) -> Option<TimeRange> {
        if !self.display.fits_write {
            return None;
        }
        let WritePeriod { start_us, complete_us, next_us } = self.write_period()?;
        let mut span_us = match complete_us {
            // A margin shows the end of the curve.
            Some(complete_us) => (complete_us - start_us) * 5 / 4,
            None => {
                let elapsed_us = self.latest.end_us.saturating_sub(start_us);
                elapsed_us.div_ceil(GROWING_SPAN_US).next_power_of_two() * GROWING_SPAN_US
            }
        };
        if let Some(next_us) = next_us {
            // Otherwise the end of the slider would select the next write, and change the range during a drag.
            span_us = span_us.min(next_us - start_us - 1);
        }
        Some(TimeRange { start_us, span_us: span_us.max(SPAN_US_MIN) })
    }
}
