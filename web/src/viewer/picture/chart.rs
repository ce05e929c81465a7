//! The time bar's chart. It shows the fraction of nodes that have the latest write, the theoretical
//! prediction of that fraction, its range across simulations with different random seeds, and a mark for each
//! operation.

use crate::browser::canvas::Size;
use crate::draw::chart::{DataPoint, Plot, TimeAxis, area_between};
use crate::draw::layout::{Point, Segment};
use crate::draw::line_chart::{percent, value_at};
use crate::draw::shapes::{Anchor, Color, Ink, Label, Layer, Shapes, label_layer, layer};
use crate::format::group;
use crate::protocol::Sample;
use crate::protocol::TimedOperation;
use crate::protocol::operation::{is_fault, name};
use crate::protocol::recording_summary::{Incident, format_time};
use crate::protocol::series::Series;
use crate::viewer::model::state::Viewer;
use crate::viewer::model::zoom::TimeRange;
use crate::viewer::picture::theory_line::TheoryLine;
use crate::worker::batch::Band;

#[derive(Clone, Copy, Debug)]
pub struct Chart<'a> {
    pub series: &'a Series,
    /// The names of all nodes, shortened to fit as labels.
    pub names: &'a [String],
    /// The current playback position, in microseconds of simulated time.
    pub now_us: u64,
    pub range: TimeRange,
    /// The Unix time of time 0, if the axis shows the time of day.
    pub epoch_us: Option<u64>,
    /// Whether the chart shows a recording, in which more nodes may have a write than are known to.
    pub is_recording: bool,
    pub incidents: &'a [Incident],
    /// The fraction of running nodes that have the latest write at `now_us`; `None` if the simulation has
    /// been rewound.
    pub part_now: Option<f32>,
    /// The time of the selected write, if any.
    pub since_us: Option<u64>,
    /// The theoretical curve: microseconds since the selected write, and the fraction of nodes expected to have
    /// it.
    pub theory: Option<&'a [DataPoint]>,
    /// A shaded band that shows how write propagation varies across simulations with different random seeds.
    /// Its times are relative to the selected write.
    pub band: Option<&'a Band>,
    pub size: Size,
}

/// The left margin in pixels, which contains the labels of the vertical axis. It must match the stylesheet.
const LEFT: f32 = 38.0;
/// The right margin in pixels, slightly more than half the width of the time slider's thumb. It must
/// match the stylesheet.
const EDGE: f32 = 10.0;
/// The height reserved above the plot for operation labels, in pixels.
const TOP: f32 = 18.0;
/// The height reserved below the plot for the time axis, in pixels.
const BOTTOM: f32 = 18.0;

/// The distance from the pointer within which the tooltip names an incident, as a fraction of the plot's width.
const INCIDENT_REACH: f64 = 0.01;

/// Maximum number of incidents in the tooltip.
const TOOLTIP_INCIDENTS_MAX: usize = 4;

impl<'a> Chart<'a> {
    /// Returns the chart of `view`, without node names and a size.
    pub fn of(view: &'a Viewer, theory: Option<&'a TheoryLine>, band: Option<&'a Band>) -> Self {
        Self {
            series: &view.latest.series,
            names: &[],
            now_us: view.latest.now_us,
            part_now: (view.latest.now_us >= view.latest.end_us && view.latest.spread.up > 0)
                .then(|| view.latest.spread.informed as f32 / view.latest.spread.up as f32),
            range: view.range(),
            epoch_us: view.epoch_us(),
            is_recording: view.is_recording(),
            incidents: view.recording().map_or(&[], |recorded| &recorded.incidents),
            since_us: view.selected_write_us(),
            theory: theory.map(|line| line.points.as_slice()),
            band,
            size: Size::default(),
        }
    }

    fn plot(&self) -> Plot {
        let plot = Plot::new(self.size, [TOP, EDGE, BOTTOM, LEFT], self.range.end_us());
        Plot { start_us: self.range.start_us, ..plot }
    }

    /// Returns the time up to which the cluster has been simulated or recorded.
    fn known_us(&self) -> u64 {
        self.series.samples().last().map_or(0, |sample| sample.at_us).max(self.now_us)
    }

    /// Describes the chart at a horizontal position from 0 to 1, with one line for each value.
    pub fn values_at(&self, position: f64) -> String {
        let at_us = self.plot().time_at(position);
        let mut lines = vec![format_time(self.epoch_us, at_us)];
        let samples = self.series.samples();
        let before = samples[..samples.partition_point(|sample| sample.at_us <= at_us)].last();
        if at_us <= self.known_us()
            && let Some(sample) = before
        {
            let have = if self.is_recording { "Known to have" } else { "Have" };
            lines.push(format!("{have} the write: {} of {}", group(sample.informed), group(sample.up)));
        }
        let since =
            |since_us: u64, points: &[DataPoint]| value_at(points, at_us.checked_sub(since_us)?).map(percent);
        let theory = self.since_us.zip(self.theory).and_then(|(since_us, points)| since(since_us, points));
        lines.extend(theory.map(|part| format!("Theory: {part}")));
        if let Some([Some(low), _, Some(high)]) =
            self.band.map(|band| band.percentiles().map(|curve| since(band.since_us, &curve)))
        {
            lines.push(format!("Other seeds: {low} to {high}"));
        }
        let reach_us = (self.range.span_us as f64 * INCIDENT_REACH) as u64;
        let near = self.incidents.iter().filter(|incident| incident.at_us.abs_diff(at_us) <= reach_us);
        lines.extend(near.take(TOOLTIP_INCIDENTS_MAX).map(|incident| incident.text.clone()));
        lines.join("\n")
    }
}

/// Returns the chart's drawing layers, bottom first.
pub fn layers(chart: &Chart<'_>) -> Vec<Layer> {
    let plot = chart.plot();
    let from_write = |since_us: Option<u64>, values: &[DataPoint]| -> Vec<Point> {
        let Some(since_us) = since_us else { return Vec::new() };
        let visible = values.iter().filter(|point| since_us + point.at_us <= plot.end_us);
        visible.map(|point| plot.at(since_us + point.at_us, point.value)).collect()
    };
    let [low, median, high] = chart
        .band
        .map(Band::percentiles)
        .unwrap_or_default()
        .map(|values| from_write(chart.band.map(|band| band.since_us), &values));
    let samples = chart.series.samples();
    // After a backward seek, data beyond the displayed time is dimmed.
    let end_us = chart.known_us().min(plot.end_us);
    let veil = (end_us > chart.now_us).then(|| plot.span(chart.now_us, end_us));
    // The last sample before the visible range gives the value at its left edge.
    let first = samples.partition_point(|sample| sample.at_us <= plot.start_us).saturating_sub(1);
    let shown = samples[first..].iter().take_while(|sample| sample.at_us <= end_us);
    let mut values: Vec<_> =
        shown.map(|sample| DataPoint::new(sample.at_us, informed_fraction(sample))).collect();
    // Extend the curve with the current value, because more nodes may have received the write since the last
    // sample.
    let part_now = if chart.range.contains(chart.now_us) { chart.part_now } else { None };
    values.extend(values.last().map(|last| DataPoint::new(end_us, part_now.unwrap_or(last.value))));
    let measured = plot.steps(&values);
    let mut layers = vec![
        plot.grid(1),
        time_labels(&plot, chart.epoch_us),
        label_layer(
            Anchor::End,
            [0.0, 1.0]
                .map(|part| Label::new(plot.at(0, part).offset_by_angle(0.0, -7.0), percent(part)))
                .to_vec(),
        ),
        layer(Color::Band, 0.2, Ink::Fill, Shapes::Area(area_between(high, &low))),
        layer(Color::Band, 0.6, Ink::Stroke(1.0), Shapes::Path(median)),
        layer(Color::FreshSoft, 1.0, Ink::Fill, Shapes::Area(plot.area_below(&measured))),
        layer(Color::Fresh, 1.0, Ink::Stroke(2.0), Shapes::Path(measured)),
        layer(
            Color::Muted,
            1.0,
            Ink::Dashed(1.5),
            Shapes::Path(from_write(chart.since_us, chart.theory.unwrap_or_default())),
        ),
    ];
    layers.extend(operations(chart, &plot));
    layers.push(layer(Color::Line, 0.6, Ink::Fill, Shapes::Boxes(veil.into_iter().collect())));
    layers.retain(|layer| !layer.shapes.is_empty());
    layers
}

fn time_labels(plot: &Plot, epoch_us: Option<u64>) -> Layer {
    let label_px = if epoch_us.is_some() { 90.0 } else { 70.0 };
    let axis = TimeAxis::new(plot, ((plot.right - plot.left) / label_px) as u64, epoch_us);
    let ticks = axis.ticks().map(|(at_us, label)| Label::new(plot.tick(at_us), label));
    // Omit labels that would be clipped at the right edge. Half a character is about 3 pixels wide.
    label_layer(
        Anchor::Middle,
        ticks.filter(|label| label.at.x + label.text.len() as f32 * 3.0 < plot.right + EDGE).collect(),
    )
}

fn informed_fraction(sample: &Sample) -> f32 {
    if sample.up == 0 { 0.0 } else { sample.informed as f32 / sample.up as f32 }
}

/// Draws a line for each operation, labelled if there is space.
fn operations(chart: &Chart<'_>, plot: &Plot) -> Vec<Layer> {
    let display_name = |node: u32| chart.names.get(node as usize).cloned().unwrap_or_default();
    let shown = || chart.series.operations().iter().filter(|timed| chart.range.contains(timed.at_us));
    let line = |wanted: bool| -> Vec<Segment> {
        let of = shown().filter(|TimedOperation { operation, .. }| is_fault(operation) == wanted);
        of.map(|timed| plot.vertical_line(timed.at_us)).collect()
    };
    let mut names: Vec<Label> = Vec::new();
    let mut free_from = f32::NEG_INFINITY;
    for together in chart.series.operations().chunk_by(|a, b| a.at_us == b.at_us) {
        let TimedOperation { at_us, operation } = &together[0];
        let more = match together.len() - 1 {
            0 => String::new(),
            more => format!(" and {}", crate::format::counted(more, "more action", "more actions")),
        };
        let text = name(operation, &display_name) + &more;
        let x = plot.at(*at_us, 0.0).x;
        // Estimate the label's width at 6.5 pixels per character, slightly more than the font needs.
        let width = text.len() as f32 * 6.5;
        if chart.range.contains(*at_us) && x >= free_from && x + width < plot.right + EDGE {
            free_from = x + width + 6.0;
            names.push(Label::new(Point::new(x - 1.0, plot.top - 9.0), text));
        }
    }
    vec![
        layer(Color::Muted, 0.6, Ink::Stroke(1.0), Shapes::Lines(line(false))),
        layer(Color::Down, 0.9, Ink::Stroke(1.25), Shapes::Lines(line(true))),
        label_layer(Anchor::Start, names),
    ]
}

#[cfg(test)]
#[path = "chart_tests.rs"]
mod tests;
