//! Chart primitives, with time on the x axis and a fraction on the y axis. The points can be drawn on a
//! canvas or as SVG.

use super::layout::Point;
use super::shapes::{Color, Ink, Layer, Shapes, layer};
use yew::prelude::*;

/// The drawing area of a chart: its edges in pixels, and the time at its right edge. The time at its left
/// edge is 0.
#[derive(Clone, Copy, Debug)]
pub struct Plot {
    pub left: f32,
    pub right: f32,
    pub top: f32,
    pub bottom: f32,
    pub end_us: u64,
}

impl Plot {
    /// Creates a plot for a canvas of the given size. The margins are in pixels: top, right, bottom and left.
    pub fn new((width, height): (f32, f32), [top, right, bottom, left]: [f32; 4], end_us: u64) -> Self {
        Self {
            left,
            right: (width - right).max(left + 10.0),
            top,
            bottom: (height - bottom).max(top + 10.0),
            end_us,
        }
    }

    /// Creates a plot whose coordinates cover the whole image that [`svg`] renders.
    pub fn in_svg(end_us: u64) -> Self {
        Self::new((1_000.0, 1_000.0), [0.0; 4], end_us)
    }

    /// Converts a time and a fraction from 0 to 1 into a pixel position. Times after the plot's end are
    /// clamped.
    pub fn at(&self, at_us: u64, part: f32) -> Point {
        let along = (at_us.min(self.end_us) as f64 / self.end_us.max(1) as f64) as f32;
        Point::new(
            self.left + (self.right - self.left) * along,
            self.bottom - (self.bottom - self.top) * part,
        )
    }

    pub fn curve(&self, values: &[(u64, f32)]) -> Vec<Point> {
        values.iter().map(|&(at_us, part)| self.at(at_us, part)).collect()
    }

    /// Returns the points of a step chart, in which each value stays constant until the next one.
    pub fn steps(&self, values: &[(u64, f32)]) -> Vec<Point> {
        let mut line: Vec<Point> = Vec::new();
        for at in self.curve(values) {
            line.extend(line.last().filter(|last| last.y != at.y).map(|last| Point::new(at.x, last.y)));
            line.push(at);
        }
        line
    }

    /// Extends the chart line `line` horizontally from its last point to the time `until_us`.
    pub fn hold(&self, mut line: Vec<Point>, until_us: u64) -> Vec<Point> {
        line.extend(line.last().map(|last| Point::new(self.at(until_us, 0.0).x, last.y)));
        line
    }

    pub fn area_below(&self, line: &[Point]) -> Vec<Point> {
        let foot = |end: Option<&Point>| end.map(|end| Point::new(end.x, self.bottom));
        [foot(line.first()).as_slice(), line, foot(line.last()).as_slice()].concat()
    }

    /// Returns the corners of a full-height box between two times, or a vertical line if they are equal.
    pub fn span(&self, from_us: u64, to_us: u64) -> (Point, Point) {
        (self.at(from_us, 1.0), self.at(to_us, 0.0))
    }

    /// Returns evenly spaced horizontal grid lines.
    pub fn grid(&self, steps: u32) -> Layer {
        let parts = (0..=steps).map(|step| step as f32 / steps as f32);
        let lines = parts.map(|part| (self.at(0, part), self.at(self.end_us, part)));
        layer(Color::Line, 1.0, Ink::Stroke(1.0), Shapes::Lines(lines.collect()))
    }

    /// Returns the position of the x-axis label for the time `at_us`.
    pub fn tick(&self, at_us: u64) -> Point {
        Point::new(self.at(at_us, 0.0).x, self.bottom + 11.0)
    }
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
                <path {class} d={d.to_owned()} data-testid={last_testid.filter(|_| number == paths.len())} />
            }) }
        </svg>
    }
}
