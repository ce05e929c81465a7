//! Chart primitives, with time on the x axis and a fraction on the y axis. The points can be drawn on a
//! canvas or as SVG.

use super::layout::{Point, Segment, round_step};
use super::shapes::{Color, Ink, Layer, Shapes, layer};
use crate::browser::canvas::Size;
use crate::format::{moment, time_of_day};
use rumormill_core::Instant;
use yew::prelude::*;

/// The value of a curve at one time.
#[derive(Clone, Copy, Debug, Default, PartialEq, PartialOrd)]
pub struct DataPoint {
    pub at_us: u64,
    pub value: f32,
}

impl DataPoint {
    pub const fn new(at_us: u64, value: f32) -> Self {
        Self { at_us, value }
    }
}

/// The drawing area of a chart: its edges in pixels, and the times at its left and right edges.
#[derive(Clone, Copy, Debug)]
pub struct Plot {
    pub left: f32,
    pub right: f32,
    pub top: f32,
    pub bottom: f32,
    pub start_us: u64,
    pub end_us: u64,
}

impl Plot {
    /// Creates a plot that starts at time 0, for a canvas of the given size. The margins are in pixels: top,
    /// right, bottom and left.
    pub fn new(Size { width, height }: Size, [top, right, bottom, left]: [f32; 4], end_us: u64) -> Self {
        Self {
            left,
            right: (width - right).max(left + 10.0),
            top,
            bottom: (height - bottom).max(top + 10.0),
            start_us: 0,
            end_us,
        }
    }

    /// Creates a plot whose coordinates cover the whole image that [`svg`] renders.
    pub fn in_svg(end_us: u64) -> Self {
        Self::new(Size::new(1_000.0, 1_000.0), [0.0; 4], end_us)
    }

    /// Converts a time and a fraction from 0 to 1 into a pixel position. Times outside the plot are
    /// clamped.
    pub fn at(&self, at_us: u64, part: f32) -> Point {
        let along = (at_us.min(self.end_us).saturating_sub(self.start_us) as f64
            / self.span_us().max(1) as f64) as f32;
        Point::new(
            self.left + (self.right - self.left) * along,
            self.bottom - (self.bottom - self.top) * part,
        )
    }

    pub fn span_us(&self) -> u64 {
        self.end_us.saturating_sub(self.start_us)
    }

    /// Returns the time at a horizontal position from 0 (left edge) to 1 (right edge).
    pub fn time_at(&self, position: f64) -> u64 {
        self.start_us + (self.span_us() as f64 * position) as u64
    }

    pub fn curve(&self, values: &[DataPoint]) -> Vec<Point> {
        values.iter().map(|point| self.at(point.at_us, point.value)).collect()
    }

    /// Returns the points of a step chart, in which each value stays constant until the next one.
    pub fn steps(&self, values: &[DataPoint]) -> Vec<Point> {
        let mut line: Vec<Point> = Vec::new();
        for at in self.curve(values) {
            line.extend(line.last().filter(|last| last.y != at.y).map(|last| Point::new(at.x, last.y)));
            line.push(at);
        }
        line
    }

    /// Extends the chart line `line` horizontally from its last point to the time `until_us`.
    pub fn extend_until(&self, mut line: Vec<Point>, until_us: u64) -> Vec<Point> {
        line.extend(line.last().map(|last| Point::new(self.at(until_us, 0.0).x, last.y)));
        line
    }

    pub fn area_below(&self, line: &[Point]) -> Vec<Point> {
        let foot = |end: Option<&Point>| end.map(|end| Point::new(end.x, self.bottom));
        [foot(line.first()).as_slice(), line, foot(line.last()).as_slice()].concat()
    }

    /// Returns the corners of a full-height box between two times.
    pub fn span(&self, from_us: u64, to_us: u64) -> (Point, Point) {
        (self.at(from_us, 1.0), self.at(to_us, 0.0))
    }

    /// Returns a full-height line at the time `at_us`.
    pub fn vertical_line(&self, at_us: u64) -> Segment {
        Segment::new(self.at(at_us, 1.0), self.at(at_us, 0.0))
    }

    /// Returns evenly spaced horizontal grid lines.
    pub fn grid(&self, steps: u32) -> Layer {
        let parts = (0..=steps).map(|step| step as f32 / steps as f32);
        let lines = parts.map(|part| Segment::new(self.at(self.start_us, part), self.at(self.end_us, part)));
        layer(Color::Line, 1.0, Ink::Stroke(1.0), Shapes::Lines(lines.collect()))
    }

    /// Returns the position of the x-axis label for the time `at_us`.
    pub fn tick(&self, at_us: u64) -> Point {
        Point::new(self.at(at_us, 0.0).x, self.bottom + 11.0)
    }
}

/// The ticks of a plot's time axis.
#[derive(Clone, Copy, Debug)]
pub struct TimeAxis {
    plot: Plot,
    step_us: u64,
    epoch_us: Option<u64>,
}

impl TimeAxis {
    /// Divides the plot's time range into at most `intervals` round intervals. If `epoch_us` is set, it is
    /// the Unix time that corresponds to time 0, and the labels show the time of day.
    pub fn new(plot: &Plot, intervals: u64, epoch_us: Option<u64>) -> Self {
        Self { plot: *plot, step_us: time_step_us(plot.span_us().div_ceil(intervals.max(1))), epoch_us }
    }

    /// Returns the time and the label of each tick.
    pub fn ticks(self) -> impl Iterator<Item = (u64, String)> {
        let Self { plot, step_us, epoch_us } = self;
        let offset_us = epoch_us.unwrap_or(0) % step_us;
        let ticks = (plot.start_us + offset_us).div_ceil(step_us)..=(plot.end_us + offset_us) / step_us;
        let times = ticks.map(move |tick| tick * step_us - offset_us);
        times.map(move |at_us| (at_us, time_label(at_us, step_us, epoch_us)))
    }
}

/// Rounds `at_least_us` up to an interval that is round on a clock, such as 2 ms, 5 s, 30 s or 15 min.
fn time_step_us(at_least_us: u64) -> u64 {
    const HOUR_US: u64 = 3_600_000_000;
    if at_least_us <= 10_000_000 {
        return round_step(at_least_us.max(1_000));
    }
    let mut steps = [15, 30, 60, 120, 300, 600, 900, 1_800].into_iter().map(|seconds| seconds * 1_000_000);
    steps.find(|us| *us >= at_least_us).unwrap_or_else(|| round_step(at_least_us.div_ceil(HOUR_US)) * HOUR_US)
}

/// Formats an axis label with the precision that `step_us` requires. See [`TimeAxis::new`] for `epoch_us`.
pub fn time_label(at_us: u64, step_us: u64, epoch_us: Option<u64>) -> String {
    let Some(epoch_us) = epoch_us else { return moment(at_us, step_us) };
    let mut label = time_of_day(Instant::from_micros(epoch_us.saturating_add(at_us)));
    if step_us >= 1_000_000 {
        label.truncate("00:00:00".len());
    }
    label
}

pub fn area_between(mut upper: Vec<Point>, lower: &[Point]) -> Vec<Point> {
    upper.extend(lower.iter().rev());
    upper
}

/// Formats a line as SVG path data.
pub fn path(line: &[Point]) -> String {
    let verb = |at| if at == 0 { 'M' } else { 'L' };
    line.iter().enumerate().map(|(at, Point { x, y })| format!("{}{x:.1} {y:.1}", verb(at))).collect()
}

/// Renders an SVG chart that is stretched to fill its element. Each of `paths` is a CSS class and SVG path
/// data; later paths are drawn on top.
pub fn svg(paths: &[(&'static str, &str)], last_testid: Option<&'static str>) -> Html {
    html! {
        <svg viewBox="0 0 1000 1000" preserveAspectRatio="none" aria-hidden="true">
            { for (1..).zip(paths).map(|(number, &(class, d))| html! {
                <path {class} d={d.to_owned()} data-testid={if number == paths.len() { last_testid } else { None }} />
            }) }
        </svg>
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn labels(start_us: u64, end_us: u64, epoch_us: Option<u64>) -> Vec<String> {
        let plot = Plot { start_us, ..Plot::in_svg(end_us) };
        TimeAxis::new(&plot, 3, epoch_us).ticks().map(|(_, label)| label).collect()
    }

    #[test]
    fn ticks_are_round() {
        assert_eq!(
            [1, 150_000, 400_000, 3_000_000, 16_000_000, 4_000_000_000].map(time_step_us),
            [1_000, 200_000, 500_000, 5_000_000, 30_000_000, 7_200_000_000]
        );
        assert_eq!(labels(0, 1_400_000, None), ["0.0 s", "0.5 s", "1.0 s"]);
        assert_eq!(labels(900_000, 6_000_000, None), ["2 s", "4 s", "6 s"]);
    }

    #[test]
    fn clock_ticks_are_round_times_of_day() {
        let epoch_us = Some(86_400_000_000 + 3_723_004_567);
        assert_eq!(labels(0, 648_000_000, epoch_us), ["01:05:00", "01:10:00"]);
        assert_eq!(labels(1_000_000, 1_010_000, epoch_us), ["01:02:04.005", "01:02:04.010"]);
    }
}
