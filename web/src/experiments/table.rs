//! The chart's figures as a table.

use super::model::results::{Dot, Line};
use super::model::study::Study;
use super::model::words::{figure, measure_label, round_figure};
use crate::format::counted;
use crate::ui::{Column, Table};
use rumormill_sim::experiment::{Measure, Summary};
use yew::prelude::*;

pub(super) fn table(study: &Study, lines: &[Line<'_>], on_open: &Callback<usize>) -> Html {
    let measure = study.measure;
    let columns =
        vec![Column::text("Point"), Column::number("Mean"), Column::number("Theory"), Column::text("Range")];
    let row = |dot: &Dot<'_>| {
        let point = dot.point;
        let mean = match (dot.summary, dot.mean()) {
            (_, Some(mean)) => figure(measure, mean),
            (Some(_), None) => "never".to_owned(),
            (None, None) => "–".to_owned(),
        };
        html! {
            <tr>
                <th scope="row">
                    <button type="button" class="experiments-link" disabled={dot.summary.is_none()} title="Watch such a run"
                        onclick={on_open.reform(move |_| point)} data-testid={format!("open-point-{point}")}>
                        { study.point_name(point) }
                    </button>
                </th>
                <td class="cell-num" data-testid={format!("mean-{point}")}>{ mean }</td>
                <td class="cell-num">{ dot.theory.map_or_else(|| "–".to_owned(), |theory| figure(measure, theory.value)) }</td>
                <td>{ dot.summary.map(|summary| range_text(measure, summary)) }</td>
            </tr>
        }
    };
    html! {
        <Table caption={measure_label(measure)} {columns} testid="experiment-table">
            { for lines.iter().flat_map(|line| &line.dots).map(row) }
        </Table>
    }
}

/// Describes the band and the unfinished runs of a point: `9 to 13 in 20 runs`.
pub(super) fn range_text(measure: Measure, summary: Summary) -> String {
    let Summary { runs, unfinished, figures, .. } = summary;
    let Some(figures) = figures else { return format!("0 of {runs} runs finished") };
    let [low, high] = [figures.low, figures.high].map(|value| round_figure(measure, value));
    let range = if low == high { low } else { format!("{low} to {high}") };
    let finished = counted((runs - unfinished) as usize, "run", "runs");
    let rest = if unfinished > 0 { format!("; {unfinished} never finished") } else { String::new() };
    format!("{range} in {finished}{rest}")
}
