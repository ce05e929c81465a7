//! A line chart over time, with labelled axes and hover values. It is drawn as SVG and fills its element.

use super::chart::{DataPoint, Plot, TimeAxis, area_between, path, svg};
use super::hover::Hover;
use super::layout::round_step;
use std::rc::Rc;
use yew::prelude::*;

/// The points of a curve, sorted by time.
pub type Points = Vec<DataPoint>;

#[derive(Clone, Debug, PartialEq)]
pub struct Series {
    /// The name shown in the tooltip.
    pub label: &'static str,
    /// The CSS class of the line, such as `chart-line` or `chart-line-dashed`.
    pub class: &'static str,
    /// The values. A value that is not a number interrupts the line.
    pub points: Points,
}

/// The content of a [`LineChart`].
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ChartData {
    pub series: Vec<Series>,
    /// The lower and upper edge of a shaded range.
    pub band: Option<[Points; 2]>,
    /// The time of a dashed vertical line.
    pub marker_us: Option<u64>,
    pub start_us: u64,
    pub end_us: u64,
    /// Whether the times are Unix times, which are shown as the time of day.
    pub is_clock: bool,
    /// Maximum number of intervals between the labels of the time axis.
    pub intervals: u64,
    /// The top of the value axis. If `None`, it is the largest value, rounded up.
    pub top: Option<f32>,
}

#[derive(Clone, Debug, PartialEq, Properties)]
pub struct LineChartProps {
    pub data: Rc<ChartData>,
    /// Formats a value for the axis and the tooltip.
    pub format: Callback<f32, String>,
}

/// Renders the chart. It is hidden from screen readers, so the caller must also provide the result as text.
#[component]
pub fn LineChart(props: &LineChartProps) -> Html {
    let LineChartProps { data, format } = props.clone();
    let plot = Plot { start_us: data.start_us, ..Plot::in_svg(data.end_us) };
    let top = data.top();
    let curve =
        |points: &[DataPoint]| points.iter().map(|point| plot.at(point.at_us, point.value / top)).collect();
    let mut paths = vec![("chart-grid", "M0 0H1000M0 500H1000".to_owned())];
    if let Some([low, high]) = &data.band {
        let low: Vec<_> = curve(low);
        paths.push(("chart-band", path(&area_between(curve(high), &low))));
    }
    paths.push(("chart-axis", "M0 0V1000H1000".to_owned()));
    if let Some(marker_us) = data.marker_us {
        let line = plot.vertical_line(marker_us);
        paths.push(("chart-marker", path(&[line.from, line.to])));
    }
    for Series { class, points, .. } in &data.series {
        let parts = points.split(|point| point.value.is_nan());
        paths.push((class, parts.map(|part| path(&curve(part))).collect()));
    }
    let paths: Vec<_> = paths.iter().map(|(class, d)| (*class, d.as_str())).collect();
    let axis = TimeAxis::new(&plot, data.intervals, data.is_clock.then_some(0));
    let label = |class: &'static str, percent: f32, text: String| {
        html! { <span {class} style={format!("--at:{percent:.1}%")}>{ text }</span> }
    };
    let times = axis.ticks().map(|(at_us, text)| label("chart-x", plot.at(at_us, 0.0).x / 10.0, text));
    let values = [0.0, 0.5, 1.0].map(|part| label("chart-y", part * 100.0, format.emit(top * part)));
    let labels: Html = times.chain(values).collect();
    let text = Callback::from(move |position| data.values_at(plot.time_at(position), &format));
    html! {
        <Hover class="chart" {text}>
            <span class="chart-plot num" aria-hidden="true">{ svg(&paths, None) }{ labels }</span>
        </Hover>
    }
}

impl ChartData {
    fn top(&self) -> f32 {
        let values = self.series.iter().flat_map(|series| &series.points).map(|point| point.value);
        // Round half of the range, so that the middle grid line also has a round value.
        let half = || values.filter(|value| value.is_finite()).fold(0.0, f32::max).min(1e15) / 2.0;
        self.top.unwrap_or_else(|| 2.0 * round_step(half().ceil() as u64) as f32)
    }

    /// Returns the tooltip's text for the time `at_us`.
    fn values_at(&self, at_us: u64, format: &Callback<f32, String>) -> String {
        let mut text =
            if self.is_clock { crate::format::when(at_us, at_us) } else { crate::format::span(at_us) };
        let value = |points| value_at(points, at_us).map_or("no data".to_owned(), |value| format.emit(value));
        for Series { label, points, .. } in &self.series {
            text += &format!("\n{label}: {}", value(points));
        }
        if let Some([low, high]) = &self.band {
            text += &format!("\nRange: {} to {}", value(low), value(high));
        }
        text
    }
}

/// Returns the last value at or before `at_us`, or `None` if there is none or the line is interrupted there.
pub fn value_at(points: &[DataPoint], at_us: u64) -> Option<f32> {
    let before = points.partition_point(|point| point.at_us <= at_us).checked_sub(1)?;
    Some(points[before].value).filter(|value| !value.is_nan())
}

/// Formats a fraction as a percentage. It rounds down, so that only a complete result is shown as 100%.
pub fn percent(part: f32) -> String {
    format!("{}%", (part * 100.0 + 0.001) as u32)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn data(points: Points) -> ChartData {
        ChartData { series: vec![Series { label: "Sent", class: "", points }], ..ChartData::default() }
    }

    #[test]
    fn tooltip_shows_last_value_and_gaps() {
        let data = data(vec![
            DataPoint::new(1_000, 0.29),
            DataPoint::new(2_000, f32::NAN),
            DataPoint::new(3_000, 0.999),
        ]);
        assert_eq!(
            [500, 1_500, 2_500, 3_000].map(|us| data.values_at(us, &Callback::from(percent))),
            ["500 µs\nSent: no data", "1.5 ms\nSent: 29%", "2.5 ms\nSent: no data", "3.0 ms\nSent: 99%"]
        );
    }

    #[test]
    fn value_axis_is_round_and_covers_largest_value() {
        let tops =
            [0.0, 3.0, 41.0, 1_234.0, f32::NAN].map(|value| data(vec![DataPoint::new(0, value)]).top());
        assert_eq!(tops, [2.0, 4.0, 100.0, 2_000.0, 2.0]);
    }
}
