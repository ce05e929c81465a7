//! Shows a study of faults as a grid. Each cell has the share of the nodes that have the write over time, and its figures.

use super::model::results::{Dot, Line};
use super::model::study::Study;
use super::model::words::{figure, measure_label, short_value};
use crate::draw::chart::DataPoint;
use crate::draw::line_chart::{ChartData, LineChart, Series, percent};
use crate::format::nodes;
use crate::ui::settings::explanation;
use crate::worker::batch::band::{Band, band};
use rumormill_sim::experiment::{Measure, Setting};
use std::rc::Rc;
use yew::prelude::*;

const SECOND_US: u64 = 1_000_000;

pub(super) fn grid(study: &Study, lines: &[Line<'_>], on_open: &Callback<usize>) -> Html {
    let title = |point: usize| short_value(Setting::Fault, &study.points[point]);
    // The cells of a column share their time axis.
    let end_us = |column: usize| {
        let spreads = lines.iter().flat_map(|line| &line.dots[column].spreads);
        spreads
            .filter_map(|spread| spread.arrivals_us.last().copied())
            .filter(|us| *us > 0)
            .max()
            .unwrap_or(SECOND_US)
    };
    let row = |line: &Line<'_>| {
        html! {
            <tr>
                <th scope="row">
                    { if line.name.is_empty() { "This cluster" } else { line.name.as_str() } }
                    if study.lines() == Some(Setting::Strategy) {
                        <p class="field-hint">{ explanation(line.dots[0].conditions.strategy) }</p>
                    }
                </th>
                { for line.dots.iter().enumerate().map(|(column, dot)| html! {
                    <td data-title={title(column)}>{ cell(study, dot, end_us(column), on_open) }</td>
                }) }
            </tr>
        }
    };
    html! {
        <table class="grid-table" data-testid="experiment-grid">
            <caption class="sr-only">{ measure_label(study.measure) }{ ", by fault" }</caption>
            <thead>
                <tr><td></td>{ for (0..study.columns()).map(|column| html! { <th scope="col">{ title(column) }</th> }) }</tr>
            </thead>
            <tbody>{ for lines.iter().map(row) }</tbody>
        </table>
    }
}

fn cell(study: &Study, dot: &Dot<'_>, end_us: u64, on_open: &Callback<usize>) -> Option<Html> {
    let band = band(&dot.spreads)?;
    let point = dot.point;
    let mean = match (dot.summary, dot.mean()) {
        (_, Some(mean)) => figure(study.measure, mean),
        (Some(_), None) => "never".to_owned(),
        (None, None) => "–".to_owned(),
    };
    let other = if study.measure == Measure::Bytes { Measure::Time } else { Measure::Bytes };
    let other_mean = other.summarise(&dot.spreads)?.figures.map(|figures| figure(other, figures.mean));
    let missed = dot.spreads.iter().map(|spread| spread.running - spread.informed).max()?;
    let worst = match band.worst_run.took_us {
        Some(us) => format!("all within {}", figure(Measure::Time, us as f64 / 1e3)),
        None => {
            format!("{} of {} runs missed up to {}", band.runs - band.complete_runs, band.runs, nodes(missed))
        }
    };
    Some(html! {
        <button type="button" class="grid-cell" onclick={on_open.reform(move |_| point)} data-testid={format!("open-point-{point}")}>
            <span class="sr-only">{ study.point_name(point) }{ ": " }</span>
            { curve(&band, end_us) }
            <b class="num" data-testid={format!("mean-{point}")}>{ mean }</b>
            <span class="num">{ other_mean }</span>
            <span class={classes!("grid-worst", "num", band.worst_run.took_us.is_none().then_some("grid-missed"))}>{ worst }</span>
        </button>
    })
}

fn curve(band: &Band, end_us: u64) -> Html {
    let [low, median, high] = band.percentiles().map(|mut points| {
        points.extend(points.last().map(|last| DataPoint::new(end_us, last.value)));
        points
    });
    let data = ChartData {
        series: vec![Series { label: "Median", class: "chart-line", points: median }],
        band: Some([low, high]),
        // The curves alone would hide a single late node.
        marker_us: band.worst_run.took_us,
        end_us,
        // The labels of fractions of a second are wide.
        intervals: if end_us < SECOND_US { 1 } else { 3 },
        top: Some(1.0),
        ..ChartData::default()
    };
    html! { <LineChart data={Rc::new(data)} format={Callback::from(percent)} /> }
}
