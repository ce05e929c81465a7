//! Lays out a write's measured propagation curve and the simulator's prediction band as SVG paths in a 1000
//! by 1000 view box. The style sheet determines their appearance.

use crate::draw::chart::{Plot, area_between, path};
use crate::runs::Band;

/// The prediction is clipped at this multiple of the measured duration, so that the measured curve
/// stays visible.
const BEYOND_MEASURED: u64 = 6;

#[derive(Clone, Debug, Default, PartialEq)]
pub(in crate::live) struct Paths {
    /// Time since the write at the chart's right edge, in microseconds.
    pub end_us: u64,
    /// The area that contains 90 of 100 simulated runs. Empty if there is no prediction.
    pub band: String,
    /// The median curve of the simulated runs.
    pub median: String,
    /// The measured step curve.
    pub measured: String,
    /// The area around the measured curve that the clock error allows. Empty if the error bound is zero.
    pub doubt: String,
}

/// Lays out the chart. `curve` gives the fraction of members that had the write over time, `within_us` is the
/// error bound of those times, and `is_over` is whether the measurement has finished.
pub(in crate::live) fn paths(
    curve: &[(u64, f32)],
    within_us: u64,
    band: Option<&Band>,
    is_over: bool,
) -> Paths {
    let last_us = curve.last().map_or(0, |(at_us, _)| *at_us);
    let predicted_us = band.map_or(0, |band| {
        band.took_us.map_or_else(|| band.points.last().map_or(0, |point| point.0), |took| took[2])
    });
    // A measured duration of zero is below the clock resolution, so it does not limit the time axis.
    let is_measured = is_over && last_us > 0;
    let most_us = if is_measured { last_us.saturating_mul(BEYOND_MEASURED).max(1_000) } else { u64::MAX };
    // Include the error bound, and add a right margin so that the last step is visible.
    let sure_us = if curve.len() > 1 { last_us.saturating_add(within_us) } else { last_us };
    let shown_us = sure_us.max(predicted_us.min(most_us));
    let end_us = shown_us.saturating_add(shown_us / 9).max(1_000);
    let plot = Plot::in_svg(end_us);
    let steps = |shift: fn(u64, u64) -> u64| {
        let mut values = curve.to_vec();
        // Do not shift the first point: it is the write itself, to which all other times are relative.
        values.iter_mut().skip(1).for_each(|(at_us, _)| *at_us = shift(*at_us, within_us));
        if is_over { plot.hold(plot.steps(&values), end_us) } else { plot.steps(&values) }
    };
    let mut doubt = String::new();
    if within_us > 0 && curve.len() > 1 {
        doubt = path(&area_between(steps(u64::saturating_sub), &steps(u64::saturating_add))) + "Z";
    }
    let [band, median] = band.map(|band| band.paths(&plot)).unwrap_or_default();
    Paths { end_us, band, median, measured: path(&steps(|at_us, _| at_us)), doubt }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn band() -> Band {
        Band {
            points: vec![(0, [0.2; 3]), (500, [0.4, 0.6, 0.8]), (1_800, [1.0; 3])],
            runs: 100,
            reached: 100,
            took_us: Some([600, 900, 1_800]),
            worst_run: (7, Some(1_800)),
        }
    }

    #[test]
    fn measured_curve_is_stepped_and_the_band_is_closed() {
        let chart = paths(&[(0, 0.25), (900, 0.5), (1_800, 1.0)], 0, Some(&band()), true);
        assert_eq!(chart.end_us, 2_000);
        assert_eq!(chart.measured, "M0.0 750.0L450.0 750.0L450.0 500.0L900.0 500.0L900.0 0.0L1000.0 0.0");
        assert!(chart.band.starts_with("M0.0 800.0") && chart.band.ends_with('Z'), "{}", chart.band);
        assert_eq!(chart.median, "M0.0 800.0L250.0 400.0L900.0 0.0L1000.0 0.0");
    }

    #[test]
    fn chart_is_laid_out_without_a_band_or_arrivals() {
        let chart = paths(&[(0, 0.25)], 0, None, false);
        assert_eq!((chart.band.as_str(), chart.measured.as_str()), ("", "M0.0 750.0"));
        assert_eq!(paths(&[], 0, None, false).measured, "");
    }

    #[test]
    fn clock_error_is_drawn_as_an_area_around_the_curve() {
        let chart = paths(&[(0, 0.5), (900, 1.0)], 100, Some(&band()), true);
        let area = "M0.0 500.0L400.0 500.0L400.0 0.0L1000.0 0.0L1000.0 0.0L500.0 0.0L500.0 500.0L0.0 500.0Z";
        assert_eq!((chart.end_us, chart.doubt.as_str()), (2_000, area));
        assert_eq!(
            paths(&[(0, 0.5)], 100, None, false).doubt,
            "",
            "there is no error area before the first arrival"
        );
    }

    #[test]
    fn maximum_arrival_time_is_drawn_at_the_right_edge() {
        let chart = paths(&[(0, 0.5), (u64::MAX, 1.0)], 0, Some(&band()), true);
        assert_eq!((chart.end_us, chart.measured.ends_with("L1000.0 0.0")), (u64::MAX, true), "{chart:?}");
    }

    #[test]
    fn long_prediction_is_clipped_to_keep_the_measurement_visible() {
        let slow = Band { took_us: Some([1_000_000; 3]), ..band() };
        assert_eq!(paths(&[(0, 0.5), (900, 1.0)], 0, Some(&slow), true).end_us, 6_000);
        assert_eq!(paths(&[(0, 0.5)], 0, Some(&slow), false).end_us, 1_111_111);
        assert_eq!(paths(&[(0, 1.0)], 0, Some(&slow), true).end_us, 1_111_111);
    }
}
