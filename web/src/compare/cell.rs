//! Renders the chart and the numbers in one cell of the strategy comparison table.

use super::summary::Cell;
use crate::draw::chart::{Plot, path, svg};
use crate::format::{nodes, span};
use yew::prelude::*;

/// Returns the time at which the x axis ends in the charts of `cells`, so that all of these charts use the
/// same scale.
pub(super) fn end_us<'a>(cells: impl Iterator<Item = &'a Cell> + Clone) -> Option<u64> {
    let took =
        cells.clone().filter_map(|cell| cell.band.worst_run.1.or(cell.band.took_us.map(|[.., us]| us))).max();
    took.or_else(|| cells.filter_map(|cell| cell.band.points.last()).map(|(end_us, _)| *end_us).max())
}

pub(super) fn curve(cell: &Cell, end_us: Option<u64>) -> Html {
    let plot = Plot::in_svg(end_us.unwrap_or(1));
    let [band, median] = cell.band.paths(&plot);
    // Draw a vertical line at the time when the slowest simulation run finished. The curves alone would hide
    // a single late node, because one node barely changes the fraction of nodes that have the write.
    let worst = cell.band.worst_run.1.map(|us| path(&<[_; 2]>::from(plot.span(us, us)))).unwrap_or_default();
    html! { <i>{ svg(&[("compare-band", &band), ("compare-end", &worst), ("compare-line", &median)], None) }</i> }
}

pub(super) fn took(cell: &Cell) -> String {
    cell.took_us.map_or_else(|| "incomplete".to_owned(), span)
}

/// Renders the duration of the cell's slowest simulation run, or the number of nodes that missed the write if
/// a run was incomplete.
pub(super) fn worst(cell: &Cell) -> Html {
    let words = match (cell.band.worst_run.1, cell.runs - cell.complete) {
        (Some(us), _) => format!("worst {}", span(us)),
        (None, all) if all == cell.runs => format!("Missed up to {} of {}", cell.missed, nodes(cell.up)),
        (None, some) => format!("{some} of {} runs missed up to {}", cell.runs, nodes(cell.missed as u32)),
    };
    html! { <span class={classes!("compare-worst", "num", (cell.complete < cell.runs).then_some("compare-missed"))}>{ words }</span> }
}
