//! Renders the chart and the numbers in one cell of the strategy comparison table.

use super::summary::Cell;
use crate::draw::chart::DataPoint;
use crate::draw::line_chart::{ChartData, LineChart, Series, percent};
use crate::format::{nodes, span};
use std::rc::Rc;
use yew::prelude::*;

/// Returns the time at which the x axis ends in the charts of `cells`, so that all of these charts use the
/// same scale.
pub(super) fn end_us<'a>(cells: impl Iterator<Item = &'a Cell> + Clone) -> Option<u64> {
    let took = cells
        .clone()
        .filter_map(|cell| cell.band.worst_run.took_us.or(cell.band.took_us.map(|[.., us]| us)))
        .max();
    took.or_else(|| cells.filter_map(|cell| cell.band.points.last()).map(|point| point.at_us).max())
}

pub(super) fn curve(cell: &Cell, end_us: Option<u64>) -> Html {
    let end_us = end_us.unwrap_or(1);
    // Extend the curves to the end of the axis that this chart shares with others.
    let [low, median, high] = cell.band.percentiles().map(|mut points| {
        if let Some(last) = points.last()
            && last.at_us < end_us
        {
            points.push(DataPoint::new(end_us, last.value));
        }
        points
    });
    let data = ChartData {
        series: vec![Series { label: "Median", class: "chart-line", points: median }],
        band: Some([low, high]),
        // Mark the time at which the slowest simulation run finished. The curves alone would hide a single
        // late node, because one node barely changes the fraction of nodes that have the write.
        marker_us: cell.band.worst_run.took_us,
        end_us,
        intervals: 4,
        top: Some(1.0),
        ..ChartData::default()
    };
    html! { <LineChart data={Rc::new(data)} format={Callback::from(percent)} /> }
}

pub(super) fn duration_label(cell: &Cell) -> String {
    cell.took_us.map_or_else(|| "incomplete".to_owned(), span)
}

/// Renders the duration of the cell's slowest simulation run, or the number of nodes that missed the write if
/// a run was incomplete.
pub(super) fn worst_run_label(cell: &Cell) -> Html {
    let words = match (cell.band.worst_run.took_us, cell.runs - cell.complete) {
        (Some(us), _) => format!("worst {}", span(us)),
        (None, all) if all == cell.runs => format!("Missed up to {} of {}", cell.missed, nodes(cell.up)),
        (None, some) => format!("{some} of {} runs missed up to {}", cell.runs, nodes(cell.missed as u32)),
    };
    html! { <span class={classes!("compare-worst", "num", (cell.complete < cell.runs).then_some("compare-missed"))}>{ words }</span> }
}
