//! The member table, which contains all the data of the diagram and lists members that need attention first.
//! [`crate::live::model::knowledge`] computes the rows.

use crate::draw::nodes::WriteState;
use crate::format::age;
use crate::live::model::knowledge::{self, Knowledge, MemberRow};
use crate::live::picture::legend::{has_mark, health_mark};
use crate::live::session::Model;
use crate::ui::{Column, Panel, RowField, one_line, use_list};
use rumormill_core::NodeId;
use yew::prelude::*;

/// The columns of the member table and its CSV export. Scripts read the export, so add new fields at the end.
pub(crate) const MEMBER_FIELDS: &[RowField<MemberRow>] = &[
    Field::new("member", |row| Some(row.id.to_string())),
    Field::new("health", |row| Some(row.health.as_str().to_owned()))
        .shown("State", |row| health_mark(row.health)),
    Field::new("address", |row| row.address.clone()).shown(
        "Address",
        |row| html! { <span class="mono" title={row.address.clone()}>{ place(row) }</span> },
    ),
    Field::new("incarnation", |row| Some(row.incarnation.to_string())),
    Field::new("linked", |row| Some(row.is_linked.to_string())).shown("Link", |row| contact(row).into()),
    Field::new("unanswered_ms", |row| Some(row.unanswered_ms?.to_string())),
    Field::new("knows", |row| Some(row.knowledge.words())).shown("Knows", knows),
    Field::new("holds_active", |row| Some(row.sees?.0.to_string()))
        .shown("Sees active", |row| sees(row).into()),
    Field::new("holds_known", |row| Some(row.sees?.1.to_string())),
    Field::new("report_age_ms", |row| Some(row.report_age_ms?.to_string()))
        .shown("Last report", |row| row.report_age_ms.map_or("–".to_owned(), |ms| age(ms) + " ago").into()),
];

type Field = RowField<MemberRow>;

#[derive(Clone, Debug, PartialEq, Properties)]
pub(in crate::live) struct MembersProps {
    pub model: Model,
    /// The revision counters of the members and of the query results, which trigger re-rendering.
    pub revision: (u64, u64),
    /// The displayed time in milliseconds on the browser's clock, used to compute ages.
    pub now_ms: u64,
    pub selected: Option<NodeId>,
    /// Called when the user selects a member or clears the selection.
    pub on_select: Callback<Option<NodeId>>,
    /// The back button, if the table is shown as a separate panel.
    #[prop_or_default]
    pub back: Option<Html>,
}

#[component]
pub(in crate::live) fn MembersTable(props: &MembersProps) -> Html {
    let list = use_list("live-members-table");
    let view = props.model.view.borrow();
    let rows = knowledge::rows(&view, props.now_ms);
    let mut columns = vec![Column::text("Member")];
    columns.extend(MEMBER_FIELDS.iter().filter_map(RowField::column));
    let found = rows.iter().filter(|row| list.finds(&[row.id.as_str(), &place(row), row.health.as_str()]));
    let table =
        list.table("Members, those that need attention first", columns, found, |row| row_html(row, props));
    let search = list.search(rows.len(), "Only members that mention");
    match props.back.clone() {
        Some(back) => html! {
            <Panel title="Members" testid="live-member-list" class="live-member-list" scrolls=true actions={html! { <>{ search }{ back }</> }}>
                if let Some(sought) = &view.around.sought {
                    <p class="field-hint">{ sought.words(&view) }</p>
                }
                { table }
            </Panel>
        },
        None => html! { <>{ search }{ table }</> },
    }
}

fn row_html(row: &MemberRow, props: &MembersProps) -> Html {
    let is_selected = props.selected.as_ref() == Some(&row.id);
    let chosen = (!is_selected).then(|| row.id.clone());
    let onclick = props.on_select.reform(move |_: MouseEvent| chosen.clone());
    html! {
        <tr key={row.id.to_string()} class="member-row" aria-selected={is_selected.then_some("true")} data-testid="live-member"
            data-member={row.id.to_string()} data-health={row.health.as_str()}>
            <td>
                <button type="button" class="link-button" {onclick} aria-pressed={is_selected.to_string()}
                    data-testid={format!("live-member-{}", row.id)}>{ one_line(row.id.as_str()) }</button>
            </td>
            { for MEMBER_FIELDS.iter().filter_map(|field| field.cell(row)) }
        </tr>
    }
}

fn knows(row: &MemberRow) -> Html {
    if !row.health.is_active() {
        return "–".into();
    }
    // Do not show an in-sync member as missing the key: in that case the key has no value on the observed
    // node either.
    let agrees = row.knowledge.agrees();
    html! {
        <>
            if let Some(has) = row.has.filter(|has| *has != WriteState::Lacks || !agrees) {
                <span data-testid="live-has" data-has={has_word(has)}>{ has_mark(has) }</span>{ ", " }
            }
            <span class={knowledge_class(row.knowledge)}>{ row.knowledge.words() }</span>
        </>
    }
}

/// Describes the state of the link between the observed node and the member.
pub(in crate::live) fn contact(row: &MemberRow) -> String {
    match row.unanswered_ms {
        _ if row.is_self => "this view".to_owned(),
        Some(unanswered_ms) => format!("silent for {}", age(unanswered_ms)),
        None if row.is_linked && row.health.is_active() => "linked".to_owned(),
        None if row.is_linked => "link still open".to_owned(),
        None => "not linked".to_owned(),
    }
}

/// Returns the member's address without the usual `ws://` prefix and `/gossip` suffix.
pub(in crate::live) fn place(row: &MemberRow) -> String {
    let address = row.address.as_deref().unwrap_or("no address");
    address.strip_prefix("ws://").unwrap_or(address).trim_end_matches("/gossip").to_owned()
}

/// Formats the number of active members and the total number of members in this member's list.
pub(in crate::live) fn sees(row: &MemberRow) -> String {
    row.sees.map_or_else(|| "–".to_owned(), |(active, known)| format!("{active} of {known}"))
}

/// Returns the value of the `data-has` attribute, which tests read.
fn has_word(has: WriteState) -> &'static str {
    match has {
        WriteState::Has => "yes",
        WriteState::Lacks => "no",
        WriteState::Unknown => "unknown",
    }
}

/// Returns the CSS class that colours a member's sync state. The text conveys the same information.
pub(in crate::live) fn knowledge_class(knowledge: Knowledge) -> &'static str {
    match knowledge {
        Knowledge::InSync => "knows-all",
        Knowledge::Behind(_) | Knowledge::Ahead(_) | Knowledge::Differs | Knowledge::ReadsOtherwise => {
            "knows-other"
        }
        Knowledge::Itself | Knowledge::Unknown | Knowledge::Outdated => "muted",
    }
}
