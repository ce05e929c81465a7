//! The membership matrix. It has a row for each queried member and a column for each known member, and a cell
//! shows the column member's status according to the row member. A sentence above it summarises
//! any disagreement.

use crate::format::{counted, listed, natural_order};
use crate::live::graph::symbols::health_label;
use crate::live::model::nodes_tab::members::Health;
use crate::live::model::sources::queries::Report;
use crate::live::screen::Screen;
use rumormill_core::ordered::Set;
use rumormill_core::{NodeId, sort::sort_by};
use yew::prelude::*;

/// Maximum number of rows and of columns. A larger matrix is unreadable.
const SIZE_MAX: usize = 32;

pub(super) fn matrix(screen: &Screen) -> Html {
    let view = screen.view();
    let up = screen.rows.iter().filter(|row| row.health.is_up());
    let reports: Vec<(&NodeId, &Report)> =
        up.filter_map(|row| Some((&row.id, view.queries.reports.get(&row.id)?))).collect();
    let known: Set<&NodeId> =
        view.members.keys().chain(reports.iter().flat_map(|(_, report)| report.statuses.keys())).collect();
    let mut columns: Vec<&NodeId> = known.into_iter().collect();
    columns.retain(|id| screen.closed_tabs.iter().all(|tab| tab.id != **id));
    let disputed = disputed(&reports, &columns);
    let summary = summary(&reports, &disputed);
    let is_cut = columns.len() > SIZE_MAX;
    // If not all members fit, show those that the others disagree about first, and then those that are not up.
    sort_by(&mut columns, |a, b| {
        let is_up = |id: &NodeId| view.members.get(id).is_some_and(|member| member.view.status.is_active());
        let rank = |id: &NodeId| is_cut.then(|| (!disputed.contains(&id), is_up(id)));
        rank(a).cmp(&rank(b)).then_with(|| natural_order(a.as_str(), b.as_str()))
    });
    columns.truncate(SIZE_MAX);
    let row = |(id, report): &(&NodeId, &Report)| {
        let cell = |of: &&NodeId| match report.statuses.get(of) {
            Some(status) => {
                html! { <td title={status.as_str()}>{ health_label(Health::of(*status, None)) }</td> }
            }
            None => html! { <td title="not a member">{ "·" }</td> },
        };
        html! {
            <tr key={id.as_str()} data-testid="live-matrix-row" class={report.error.is_some().then_some("is-stale")} title={report.error.clone()}>
                <th scope="row">{ id.as_str() }</th>{ for columns.iter().map(cell) }
            </tr>
        }
    };
    let is_listed = |health: &Health| {
        reports
            .iter()
            .flat_map(|(_, report)| report.statuses.values())
            .any(|status| Health::of(*status, None) == *health)
    };
    html! {
        <div class="live-matrix" tabindex="0" role="group" aria-label="Membership matrix">
            <p data-testid="live-matrix-summary">{ summary }{ is_cut.then(|| format!(" The matrix shows {SIZE_MAX} nodes.")) }</p>
            <table class="table" data-testid="live-matrix">
                <caption class="sr-only">{ "The status of each node according to each other node" }</caption>
                <thead><tr><td></td>{ for columns.iter().map(|id| html! { <th scope="col"><span>{ id.as_str() }</span></th> }) }</tr></thead>
                <tbody>{ for reports.iter().take(SIZE_MAX).map(row) }</tbody>
            </table>
            <ul class="live-legend" aria-label="Legend">
                { for Health::ALL.into_iter().filter(is_listed).map(|health| html! { <li>{ health_label(health) }</li> }) }
            </ul>
        </div>
    }
}

/// Returns the members about whose status the responding members disagree.
fn disputed<'a>(reports: &[(&NodeId, &Report)], known: &[&'a NodeId]) -> Vec<&'a NodeId> {
    let is_disputed = |id: &&NodeId| {
        let mut statuses = reports
            .iter()
            .filter(|(_, report)| report.error.is_none())
            .map(|(_, report)| report.statuses.get(id));
        statuses.next().is_some_and(|first| statuses.any(|other| other != first))
    };
    known.iter().copied().filter(is_disputed).collect()
}

/// Says whether the responding members agree, and which members did not respond.
fn summary(reports: &[(&NodeId, &Report)], disputed: &[&NodeId]) -> String {
    let failed: Vec<&str> =
        reports.iter().filter(|(_, report)| report.error.is_some()).map(|(id, _)| id.as_str()).collect();
    let responding = counted(reports.len() - failed.len(), "node", "nodes");
    let agreement = match disputed {
        [] => format!("{responding} responded, with no disagreement."),
        _ => format!(
            "{responding} responded, and they disagree about {}.",
            listed(&disputed.iter().map(|id| id.as_str()).collect::<Vec<_>>())
        ),
    };
    if failed.is_empty() { agreement } else { format!("{agreement} {} did not respond.", listed(&failed)) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::live::fixtures::id;
    use rumormill_core::Status;

    /// Summarises the reports of `a`, `b` and so on. Each is the status of `x`, and whether the query failed.
    fn summarise(reports: &[(Option<Status>, bool)]) -> String {
        let names = ["a", "b", "c"].map(id);
        let x = id("x");
        let report = |&(status, has_failed): &(Option<Status>, bool)| Report {
            statuses: status.map(|status| (x.clone(), status)).into_iter().collect(),
            error: has_failed.then(|| "timeout".to_owned()),
            ..Report::default()
        };
        let reports: Vec<Report> = reports.iter().map(report).collect();
        let reports: Vec<_> = names.iter().zip(&reports).collect();
        summary(&reports, &disputed(&reports, &[&x]))
    }

    #[test]
    fn summary_reports_disagreement_among_responding_members() {
        let [alive, down, unknown] =
            [Some(Status::Alive), Some(Status::Down), None].map(|status| (status, false));
        assert_eq!(summarise(&[alive, alive]), "2 nodes responded, with no disagreement.");
        assert_eq!(summarise(&[alive, alive, down]), "3 nodes responded, and they disagree about x.");
        assert_eq!(summarise(&[alive, unknown]), "2 nodes responded, and they disagree about x.");
        assert_eq!(
            summarise(&[down, (Some(Status::Alive), true)]),
            "1 node responded, with no disagreement. b did not respond."
        );
    }
}
