//! Draws a study as lines with bands, beside its theory. The chart is hidden from screen readers, which get the table.

use super::model::results::{Dot, Line};
use super::model::scale::Scale;
use super::model::study::Study;
use super::model::words::{figure, measure_label, round_figure, setting_label, short_value, value};
use super::table::range_text;
use crate::draw::chart::{area_between, path};
use crate::draw::layout::Point;
use rumormill_core::sort::sort_by;
use rumormill_sim::experiment::{Figures, Measure};
use yew::prelude::*;

/// Minimum vertical distance between the labels of lines, as a fraction of the plot's height.
const LABEL_GAP: f64 = 0.05;

/// Minimum distance between the labels of the horizontal axis, as a fraction of the plot's width.
const TICK_GAP: f64 = 0.095;

/// The vertical distance below which one point would cover another, as a fraction of the plot's height.
const OVERLAP: f64 = 0.025;

/// The text at the end of a line or of its theory.
struct Label {
    y: f64,
    class: Classes,
    /// The part that is shortened if the label is too long.
    name: String,
    suffix: String,
}

pub(super) struct Chart<'a> {
    study: &'a Study,
    lines: &'a [Line<'a>],
    /// The horizontal position of each point of a line, from 0 to 1.
    columns: Vec<f64>,
    /// The indices of `columns`, from left to right.
    order: Vec<usize>,
    /// Whether the horizontal axis is a quantity, so that neighbouring points can be connected.
    is_continuous: bool,
    vertical: Scale,
}

/// The state of the pointer, and the chart's responses to it.
pub(super) struct Pointer {
    pub(super) selected: Option<usize>,
    pub(super) on_select: Callback<Option<usize>>,
    pub(super) on_open: Callback<usize>,
}

impl<'a> Chart<'a> {
    pub(super) fn new(study: &'a Study, lines: &'a [Line<'a>]) -> Self {
        let count = study.columns();
        let numbers: Option<Vec<f64>> =
            study.points[..count].iter().map(|point| study.against().number(point)).collect();
        let columns: Vec<f64> = match &numbers {
            Some(numbers) => {
                numbers.iter().map(|number| Scale::spanning(numbers).position(*number)).collect()
            }
            None => (0..count).map(|column| (column as f64 + 0.5) / count as f64).collect(),
        };
        let mut order: Vec<usize> = (0..count).collect();
        sort_by(&mut order, |a, b| columns[*a].total_cmp(&columns[*b]));
        let mut values = Vec::new();
        for dot in lines.iter().flat_map(|line| &line.dots) {
            values.extend(
                figures(dot).into_iter().flat_map(|figures| [figures.low, figures.mean, figures.high]),
            );
            values.extend(dot.theory.map(|theory| theory.value));
        }
        let is_time = matches!(study.measure, Measure::Time | Measure::Detection);
        let vertical = if is_time { Scale::for_times(&values) } else { Scale::from_zero(&values) };
        Self { study, lines, columns, order, is_continuous: numbers.is_some(), vertical }
    }

    pub(super) fn render(&self, pointer: &Pointer) -> Html {
        let grid: String =
            self.vertical.ticks().map(|tick| path(&[0.0, 1.0].map(|x| self.at(x, tick)))).collect();
        let scale = if self.vertical.is_logarithmic() { ", on a logarithmic scale" } else { "" };
        let on_select = pointer.on_select.clone();
        let onpointerleave = move |event: PointerEvent| {
            if event.pointer_type() == "mouse" {
                on_select.emit(None);
            }
        };
        html! {
            <div class="plot num" aria-hidden="true" data-testid="plot" {onpointerleave}>
                <span class="plot-measure">{ measure_label(self.study.measure) }{ scale }</span>
                <div class="plot-area">
                    <svg viewBox="0 0 1000 1000" preserveAspectRatio="none">
                        <path class="plot-grid" d={grid} />
                        { for (0..self.lines.len()).map(|line| self.paths(line)) }
                    </svg>
                    // Each list has its own parent, so that a point keeps its element when another list changes.
                    <div>{ self.ticks() }</div>
                    <div>
                    { for (0..self.lines.len()).flat_map(|line| (0..self.columns.len()).map(move |column| (line, column)))
                        .map(|(line, column)| self.dot(line, column, pointer)) }
                    </div>
                    <div>{ pointer.selected.and_then(|point| self.card(point, pointer)) }</div>
                </div>
                <span class="plot-setting">{ setting_label(self.study.against()) }</span>
                <div class="plot-labels">{ self.legend_title() }{ self.labels() }</div>
            </div>
        }
    }

    /// Returns the horizontal position of a point. Without connections, the lines of a column stand side by side.
    fn x(&self, line: usize, column: usize) -> f64 {
        let offset = line as f64 - (self.lines.len() - 1) as f64 / 2.0;
        self.columns[column] + if self.is_continuous { 0.0 } else { offset * 0.03 }
    }

    /// Returns the vertical position of a point. One without a mean is at the top.
    fn y(&self, dot: &Dot<'_>) -> f64 {
        dot.mean().map_or(1.0, |mean| self.vertical.position(mean))
    }

    fn at(&self, x: f64, value: f64) -> Point {
        Point { x: (x * 1e3) as f32, y: ((1.0 - self.vertical.position(value)) * 1e3) as f32 }
    }

    /// Returns the connected stretches of a line's values. A point without a value interrupts the line.
    fn stretches(&self, line: usize, value: impl Fn(&Dot<'_>) -> Option<f64>) -> Vec<Vec<Point>> {
        let point =
            |&column: &usize| Some(self.at(self.x(line, column), value(&self.lines[line].dots[column])?));
        let points: Vec<Option<Point>> = self.order.iter().map(point).collect();
        let stretches = points.chunk_by(|a, b| self.is_continuous && a.is_some() && b.is_some());
        stretches.map(|stretch| stretch.iter().flatten().copied().collect()).collect()
    }

    fn paths(&self, line: usize) -> Html {
        let curve = |stretches: Vec<Vec<Point>>| {
            stretches.iter().map(|stretch| path(&widen(stretch))).collect::<String>()
        };
        let lows = self.stretches(line, |dot| Some(figures(dot)?.low));
        let highs = self.stretches(line, |dot| Some(figures(dot)?.high));
        let band: String = highs
            .iter()
            .zip(lows)
            .map(|(high, low)| path(&area_between(widen(high), &widen(&low))))
            .collect();
        html! {
            <g class={ink(line)}>
                <path class="plot-band" d={band} />
                <path class="plot-line" d={curve(self.stretches(line, |dot| dot.mean()))} data-testid="plot-line" />
                <path class="plot-theory" d={curve(self.stretches(line, |dot| Some(dot.theory?.value)))} />
            </g>
        }
    }

    fn ticks(&self) -> Html {
        let mut ticks = Vec::new();
        let has_values = self
            .lines
            .iter()
            .flat_map(|line| &line.dots)
            .any(|dot| dot.mean().is_some() || dot.theory.is_some());
        for value in self.vertical.ticks().filter(|_| has_values) {
            let style = place(0.0, self.vertical.position(value));
            ticks.push(
                html! { <span class="plot-y" {style}>{ round_figure(self.study.measure, value) }</span> },
            );
        }
        let mut free_from = 0.0;
        for &column in &self.order {
            let x = self.columns[column];
            if x >= free_from {
                let text = short_value(self.study.against(), &self.study.points[column]);
                ticks.push(html! { <span class={classes!("plot-x", (!self.is_continuous).then_some("plot-word"))} style={place(x, 0.0)}>{ text }</span> });
                free_from = x + TICK_GAP;
            }
        }
        ticks.into_iter().collect()
    }

    fn dot(&self, line: usize, column: usize, pointer: &Pointer) -> Html {
        let dot = &self.lines[line].dots[column];
        if dot.summary.is_none() {
            return Html::default();
        }
        let point = dot.point;
        let is_selected = pointer.selected == Some(point);
        let shape = match dot.mean() {
            None => Some("plot-never"),
            Some(_) => (dot.unfinished() > 0).then_some("plot-partial"),
        };
        // A mouse selects a point by hovering over it. A finger selects it with the first tap, and opens it with the second.
        let on_select = pointer.on_select.clone();
        let onpointerenter = move |event: PointerEvent| {
            if event.pointer_type() == "mouse" {
                on_select.emit(Some(point));
            }
        };
        let onclick: Callback<MouseEvent> = if is_selected {
            pointer.on_open.reform(move |_| point)
        } else {
            pointer.on_select.reform(move |_| Some(point))
        };
        // A point steps aside from those of earlier lines, towards the middle.
        let is_near = |other: &&Line<'_>| (self.y(&other.dots[column]) - self.y(dot)).abs() < OVERLAP;
        let covered =
            if self.is_continuous { self.lines[..line].iter().filter(is_near).count() as i32 } else { 0 };
        let shift = if self.columns[column] > 0.5 { -covered } else { covered };
        html! {
            <span class={classes!("plot-dot", ink(line), shape, is_selected.then_some("plot-selected"))}
                style={format!("{};--shift:{shift}", place(self.x(line, column), self.y(dot)))} {onpointerenter} {onclick} data-testid={format!("plot-dot-{point}")} />
        }
    }

    fn card(&self, point: usize, pointer: &Pointer) -> Option<Html> {
        let line = point / self.columns.len();
        let column = point % self.columns.len();
        let dot = &self.lines.get(line)?.dots[column];
        let summary = dot.summary?;
        let measure = self.study.measure;
        let mean = dot.mean().map_or_else(|| "never".to_owned(), |mean| figure(measure, mean));
        let class = classes!("plot-card", (self.y(dot) > 0.6).then_some("plot-card-below"));
        Some(html! {
            <div {class} style={place(self.x(line, column), self.y(dot))} data-testid="plot-card">
                <b>{ format!("{}: {mean}", self.study.point_name(point)) }</b>
                <span>{ range_text(measure, summary) }</span>
                if let Some(theory) = dot.theory { <span>{ format!("Theory: {}", figure(measure, theory.value)) }</span> }
                <button type="button" tabindex="-1" onclick={pointer.on_open.reform(move |_| point)}>{ "Watch such a run →" }</button>
            </div>
        })
    }

    /// Names the point whose values the labels show. Only a phone needs that, because its labels are below the chart.
    fn legend_title(&self) -> Option<Html> {
        let last = &self.study.points[*self.order.last()?];
        let text = format!("With {}:", value(self.study.against(), last).to_lowercase());
        (self.is_continuous && self.lines.len() > 1).then(|| html! { <i>{ text }</i> })
    }

    /// Labels each line and its theory at the height of their last values.
    fn labels(&self) -> Html {
        let mut labels: Vec<Label> = Vec::new();
        for (index, line) in self.lines.iter().enumerate() {
            let mut dots = self.order.iter().map(|column| &line.dots[*column]);
            // A formula that ends before the right edge would get a label far from its curve. The point's card has its value.
            let searched = if self.is_continuous { 1 } else { self.order.len() };
            if let Some(theory) = dots.clone().rev().take(searched).find_map(|dot| dot.theory)
                && labels.iter().all(|label| label.name != theory.label)
            {
                labels.push(Label {
                    y: self.vertical.position(theory.value),
                    class: classes!("plot-label-theory", ink(index)),
                    name: theory.label.to_owned(),
                    suffix: String::new(),
                });
            }
            if let Some(dot) = dots.rfind(|dot| dot.summary.is_some()) {
                let mean =
                    dot.mean().map_or_else(|| "never".to_owned(), |mean| figure(self.study.measure, mean));
                let (name, suffix) = match (self.is_continuous, line.name.as_str()) {
                    (true, "") => (self.study.point_name(dot.point), format!(": {mean}")),
                    (true, name) => (name.to_owned(), format!(": {mean}")),
                    (false, name) => (name.to_owned(), String::new()),
                };
                labels.push(Label {
                    y: self.y(dot),
                    class: classes!("plot-label", ink(index)),
                    name,
                    suffix,
                });
            }
        }
        sort_by(&mut labels, |a, b| b.y.total_cmp(&a.y));
        let count = labels.len();
        let mut free_up_to = 1.0;
        let label = |(rank, Label { y, class, name, suffix }): (usize, Label)| {
            let y = y.max((count - 1 - rank) as f64 * LABEL_GAP).min(free_up_to);
            free_up_to = y - LABEL_GAP;
            html! { <span {class} style={place(0.0, y)}><span title={name.clone()}>{ name }</span>{ suffix }</span> }
        };
        labels.into_iter().enumerate().map(label).collect()
    }
}

fn figures(dot: &Dot<'_>) -> Option<Figures> {
    dot.summary?.figures
}

/// Turns a single point into a short horizontal line, so that it is visible.
fn widen(stretch: &[Point]) -> Vec<Point> {
    match *stretch {
        [Point { x, y }] => vec![Point { x: x - 10.0, y }, Point { x: x + 10.0, y }],
        _ => stretch.to_vec(),
    }
}

fn ink(line: usize) -> String {
    format!("ink-{line}")
}

fn place(x: f64, y: f64) -> String {
    format!("--x:{:.2}%;--y:{:.2}%", x * 100.0, y * 100.0)
}
