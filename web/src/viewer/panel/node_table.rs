//! The node table, a text alternative to the cluster diagram.

use crate::draw::nodes::WriteState;
use crate::protocol::{NodeState, Row};
use crate::ui::{Button, Column, RowField, Table};
use crate::viewer::model::action::ViewAction;
use crate::viewer::model::state::Viewer;
use crate::viewer::panel::node_state::{belief_cell, state_shape};
use rumormill_core::Status;
use yew::prelude::*;

/// The columns of the node table and of its CSV export. Add new columns at the end, because users' scripts
/// read the export.
pub const NODE_FIELDS: &[RowField<Row>] = &[
    Field::new("node", |row| Some(row.id.to_string())),
    Field::new("state", |row| Some(row.state.as_str().to_owned())).shown("State", |row| {
        html! { <span class="state-cell">{ state_shape(row.state, row.write) }{ row.state.as_str() }</span> }
    }),
    Field::new("has_latest_write", |row| {
        (row.write != WriteState::Unknown).then(|| (row.write == WriteState::Has).to_string())
    })
    .shown("Write", |row| match row.write {
        WriteState::Has if row.state.is_up() => "received".into(),
        WriteState::Unknown => "unknown".into(),
        _ => "–".into(),
    }),
    Field::new("keys", |row| row.has_internals.then(|| row.keys.to_string())).count("Keys"),
    Field::new("members_active", |row| row.has_internals.then(|| row.active.to_string()))
        .count("Active members"),
    Field::new("links", |row| row.has_internals.then(|| row.links.to_string())).count("Links"),
    Field::new("sent", |row| row.has_internals.then(|| row.sent.to_string())).count("Sent"),
    Field::new("throttled", |row| row.has_internals.then(|| row.throttled.to_string())).count("Throttled"),
    Field::new("suspected_by", |row| Some(row.suspected_by.to_string())).count("Suspected by"),
];

type Field = RowField<Row>;

/// Renders the buttons for the node with this index and state.
pub type RowActions = Callback<(u32, NodeState), Html>;

pub fn node_table(view: &Viewer, actions: Option<&RowActions>, on: &Callback<ViewAction>) -> Html {
    let detail = view
        .latest
        .detail
        .as_ref()
        .filter(|detail| view.display.member_statuses && Some(detail.node) == view.selection.node);
    let believer = detail.and_then(|detail| Some((&detail.id, &detail.internals.as_ref()?.member_statuses)));
    let on_page = |to: u32| on.reform(move |()| ViewAction::Page(to));
    let mut columns = vec![Column::text("Node")];
    columns.extend(believer.map(|(name, _)| Column::text(format!("As seen by {name}"))));
    columns.extend(NODE_FIELDS.iter().filter_map(RowField::column));
    if actions.is_some() {
        columns.push(Column::text("Actions"));
    }
    html! {
        <div class="node-table">
            if view.pages() > 1 {
                <div class="pager">
                    <Button label="Previous" testid="page-before" disabled={view.display.page == 0}
                        onclick={on_page(view.display.page.saturating_sub(1))} />
                    <span class="muted num" data-testid="page">
                        if let (Some(first), Some(last)) = (view.latest.rows.first(), view.latest.rows.last()) {
                            { format!("Nodes {} to {}", first.id, last.id) }
                        }
                    </span>
                    <Button label="Next" testid="page-next" disabled={view.display.page + 1 >= view.pages()}
                        onclick={on_page(view.display.page + 1)} />
                </div>
            }
            if view.is_recording() {
                <p class="field-hint">{ "Counts cover only recorded events: changed keys, including deleted ones, and traced messages." }</p>
            }
            <div class="table-frame" tabindex="0" role="region" aria-label="All nodes">
                <Table caption="All nodes" testid="node-table" {columns}>
                    { for view.latest.rows.iter().map(|row| {
                        let selected = view.selection.node == Some(row.node);
                        let observed_status = believer.map(|(_, member_statuses)| member_statuses.get(row.node as usize).copied().flatten());
                        html! {
                            <NodeRow key={row.node} row={row.clone()} {selected} {observed_status} actions={actions.cloned()} on={on.clone()} />
                        }
                    }) }
                </Table>
            </div>
        </div>
    }
}

#[derive(Clone, Debug, PartialEq, Properties)]
struct NodeRowProps {
    row: Row,
    selected: bool,
    /// This node's status in the selected node's member list. The outer `Option` is `None` if that column is
    /// hidden, and the inner one if the member is unknown.
    observed_status: Option<Option<Status>>,
    actions: Option<RowActions>,
    on: Callback<ViewAction>,
}

#[component]
fn NodeRow(props: &NodeRowProps) -> Html {
    let row = &props.row;
    let node = row.node;
    let up = row.state.is_up();
    html! {
        <tr aria-selected={if props.selected { "true" } else { "false" }} class={(row.write == WriteState::Has && up).then_some("row-fresh")}
            data-testid={format!("row-{node}")}>
            <td class="row-name">
                <button type="button" class="button button-quiet" title="Inspect" data-testid={format!("select-{node}")}
                    onclick={props.on.reform(move |_: MouseEvent| ViewAction::Select(Some(node)))}>{ row.id.as_str() }</button>
            </td>
            if let Some(observed_status) = props.observed_status {
                <td data-testid={format!("observed_status-{node}")}>{ belief_cell(observed_status) }</td>
            }
            { for NODE_FIELDS.iter().filter_map(|field| field.cell(row)) }
            if let Some(actions) = &props.actions {
                <td class="row-acts">{ actions.emit((node, row.state)) }</td>
            }
        </tr>
    }
}
