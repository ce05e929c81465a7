//! The time bar's chart. It shows the fraction of nodes that have the latest write, the theoretical
//! prediction of that fraction, its range across simulations with different random seeds, and a mark for each
//! operation.

use crate::draw::chart::{Plot, area_between};
use crate::draw::layout::{Point, round_step};
use crate::draw::shapes::{Anchor, Color, Ink, Layer, Shapes, layer, words};
use crate::format::moment;
use crate::lab::wire::operation::{is_fault, name};
use crate::lab::wire::protocol::Sample;
use crate::lab::wire::series::Series;
use crate::runs::Band;

#[derive(Clone, Copy, Debug)]
pub struct Chart<'a> {
    pub series: &'a Series,
    /// The names of all nodes, shortened to fit as labels.
    pub names: &'a [String],
    /// The current playback position, in microseconds of simulated time.
    pub now_us: u64,
    /// The simulated time at the chart's right edge, in microseconds.
    pub span_us: u64,
    /// The fraction of running nodes that have the latest write at `now_us`; `None` if the simulation has
    /// been rewound.
    pub part_now: Option<f32>,
    /// The time of the latest write, if any.
    pub since_us: Option<u64>,
    /// The theoretical curve: microseconds since the latest write, and the fraction of nodes expected to have
    /// it.
    pub theory: Option<&'a [(u64, f32)]>,
    /// A shaded band that shows how write propagation varies across simulations with different random seeds.
    /// Its times are relative to the latest write.
    pub band: Option<&'a Band>,
    pub width: f32,
    pub height: f32,
}

/// The left and right margin in pixels, slightly more than half the width of the time slider's thumb. It must
/// match the stylesheet.
const EDGE: f32 = 10.0;
/// The height reserved above the plot for operation labels, in pixels.
const TOP: f32 = 18.0;
/// The height reserved below the plot for the time axis, in pixels.
const BOTTOM: f32 = 18.0;

/// Returns the chart's drawing layers, bottom first.
pub fn layers(chart: &Chart<'_>) -> Vec<Layer> {
    let plot = Plot::new((chart.width, chart.height), [TOP, EDGE, BOTTOM, EDGE], chart.span_us);
    let from_write = |values: &[(u64, f32)]| -> Vec<Point> {
        let values = values.iter().filter_map(|(at_us, part)| Some((chart.since_us? + at_us, *part)));
        values.filter(|(at_us, _)| *at_us <= plot.end_us).map(|(at_us, part)| plot.at(at_us, part)).collect()
    };
    let [low, median, high] =
        chart.band.map(Band::percentiles).unwrap_or_default().map(|values| from_write(&values));
    let samples = chart.series.samples();
    // After a backward seek, data beyond the displayed time is dimmed.
    let end_us = samples.last().map_or(0, |sample| sample.at_us).max(chart.now_us).min(plot.end_us);
    let veil = (end_us > chart.now_us).then(|| plot.span(chart.now_us, end_us));
    let shown = samples.iter().take_while(|sample| sample.at_us <= end_us);
    let mut values: Vec<_> = shown.map(|sample| (sample.at_us, part(sample))).collect();
    // Extend the curve with the current value, because more nodes may have received the write since the last
    // sample.
    values.extend(values.last().map(|(_, last)| (end_us, chart.part_now.unwrap_or(*last))));
    let measured = plot.steps(&values);
    let mut layers = vec![
        plot.grid(1),
        seconds(&plot),
        layer(Color::Band, 0.2, Ink::Fill, Shapes::Area(area_between(high, &low))),
        layer(Color::Band, 0.6, Ink::Stroke(1.0), Shapes::Path(median)),
        layer(Color::FreshSoft, 1.0, Ink::Fill, Shapes::Area(plot.area_below(&measured))),
        layer(Color::Fresh, 1.0, Ink::Stroke(2.0), Shapes::Path(measured)),
        layer(
            Color::Muted,
            1.0,
            Ink::Dashed(1.5),
            Shapes::Path(from_write(chart.theory.unwrap_or_default())),
        ),
    ];
    layers.extend(operations(chart, &plot));
    layers.push(layer(Color::Line, 0.6, Ink::Fill, Shapes::Boxes(veil.into_iter().collect())));
    layers.retain(|layer| !layer.shapes.is_empty());
    layers
}

fn seconds(plot: &Plot) -> Layer {
    let step_us = tick_step_us(plot.end_us as f32 / ((plot.right - plot.left) / 70.0).max(1.0));
    let ticks = (0..=plot.end_us / step_us).map(|tick| tick * step_us);
    let ticks = ticks.map(|at_us| (plot.tick(at_us), moment(at_us, step_us)));
    // Omit labels that would be clipped at the edges.
    words(Anchor::Middle, ticks.filter(|(at, _)| at.x > plot.left + 6.0 && at.x < plot.right - 6.0).collect())
}

/// Returns the interval between time axis ticks: `at_least_us` rounded up to 0.1, 0.2, 0.5, 1, 2, 5 seconds
/// and so on.
pub fn tick_step_us(at_least_us: f32) -> u64 {
    round_step((at_least_us.ceil() as u64).max(100_000))
}

fn part(sample: &Sample) -> f32 {
    if sample.up == 0 { 0.0 } else { sample.informed as f32 / sample.up as f32 }
}

/// Draws a line for each operation, labelled if there is space.
fn operations(chart: &Chart<'_>, plot: &Plot) -> Vec<Layer> {
    let display_name = |node: u32| chart.names.get(node as usize).cloned().unwrap_or_default();
    let shown = || chart.series.operations().iter().filter(|(at_us, _)| *at_us <= plot.end_us);
    let line = |wanted: bool| -> Vec<(Point, Point)> {
        let of = shown().filter(|(_, operation)| is_fault(operation) == wanted);
        of.map(|(at_us, _)| plot.span(*at_us, *at_us)).collect()
    };
    let mut names: Vec<(Point, String)> = Vec::new();
    let mut free_from = f32::NEG_INFINITY;
    for together in chart.series.operations().chunk_by(|a, b| a.0 == b.0) {
        let (at_us, operation) = &together[0];
        let more = match together.len() - 1 {
            0 => String::new(),
            more => format!(" and {}", crate::format::counted(more, "more action", "more actions")),
        };
        let text = name(operation, &display_name) + &more;
        let x = plot.at(*at_us, 0.0).x;
        // Estimate the label's width at 6.5 pixels per character, slightly more than the font needs.
        let width = text.len() as f32 * 6.5;
        if *at_us <= plot.end_us && x >= free_from && x + width < plot.right + EDGE {
            free_from = x + width + 6.0;
            names.push((Point::new(x - 1.0, plot.top - 9.0), text));
        }
    }
    vec![
        layer(Color::Muted, 0.6, Ink::Stroke(1.0), Shapes::Lines(line(false))),
        layer(Color::Down, 0.9, Ink::Stroke(1.25), Shapes::Lines(line(true))),
        words(Anchor::Start, names),
    ]
}

#[cfg(test)]
#[path = "chart_tests.rs"]
mod tests;
