//! The node table, a text alternative to the cluster diagram.

use crate::draw::nodes::WriteState;
use crate::lab::model::action::Action;
use crate::lab::model::faults::FAULTS;
use crate::lab::model::state::View;
use crate::lab::panel::node_state::{belief_cell, state_shape};
use crate::protocol::Row;
use crate::ui::{Button, Column, RowField, Table};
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

pub fn node_table(view: &View, on: &Callback<Action>) -> Html {
    let detail = view.detail.as_ref().filter(|detail| view.beliefs && Some(detail.node) == view.selected);
    let believer = detail.and_then(|detail| Some((&detail.id, &detail.inside.as_ref()?.beliefs)));
    let turn = |to: u32| on.reform(move |()| Action::Page(to));
    let mut columns = vec![Column::text("Node")];
    columns.extend(believer.map(|(name, _)| Column::text(format!("As seen by {name}"))));
    columns.extend(NODE_FIELDS.iter().filter_map(RowField::column));
    columns.extend((view.replay.is_none()).then(|| Column::text("Actions")));
    html! {
        <div class="node-table">
            if view.pages() > 1 {
                <div class="pager">
                    <Button label="Previous" testid="page-before" disabled={view.page == 0}
                        onclick={turn(view.page.saturating_sub(1))} />
                    <span class="muted num" data-testid="page">
                        if let (Some(first), Some(last)) = (view.rows.first(), view.rows.last()) {
                            { format!("Nodes {} to {}", first.id, last.id) }
                        }
                    </span>
                    <Button label="Next" testid="page-next" disabled={view.page + 1 >= view.pages()}
                        onclick={turn(view.page + 1)} />
                </div>
            }
            if view.replay.is_some() {
                <p class="field-hint">{ "Counts cover only recorded events: changed keys, including deleted ones, and traced messages." }</p>
            }
            <div class="table-frame" tabindex="0" role="region" aria-label="All nodes">
                <Table caption="All nodes" testid="node-table" {columns}>
                    { for view.rows.iter().map(|row| {
                        let selected = view.selected == Some(row.node);
                        let believed = believer.map(|(_, beliefs)| beliefs.get(row.node as usize).copied().flatten());
                        html! {
                            <NodeRow key={row.node} row={row.clone()} {selected} {believed} recorded={view.replay.is_some()} on={on.clone()} />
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
    believed: Option<Option<Status>>,
    recorded: bool,
    on: Callback<Action>,
}

#[component]
fn NodeRow(props: &NodeRowProps) -> Html {
    let row = &props.row;
    let node = row.node;
    let up = row.state.is_up();
    let faults = FAULTS.iter().filter(|fault| fault.icon.is_some() && (fault.applies)(row.state));
    html! {
        <tr aria-selected={if props.selected { "true" } else { "false" }} class={(row.write == WriteState::Has && up).then_some("row-fresh")}
            data-testid={format!("row-{node}")}>
            <td class="row-name">
                <button type="button" class="button button-quiet" title="Inspect" data-testid={format!("select-{node}")}
                    onclick={props.on.reform(move |_: MouseEvent| Action::Select(Some(node)))}>{ row.id.as_str() }</button>
            </td>
            if let Some(believed) = props.believed {
                <td data-testid={format!("believed-{node}")}>{ belief_cell(believed) }</td>
            }
            { for NODE_FIELDS.iter().filter_map(|field| field.cell(row)) }
            if !props.recorded {
                <td class="row-acts">{ for faults.map(|fault| html! {
                    <Button label={fault.label} icon={fault.icon} icon_only=true testid={format!("{}-{node}", fault.name)}
                        onclick={props.on.reform(move |()| Action::Fault(fault, Some(node)))} />
                }) }</td>
            }
        </tr>
    }
}
