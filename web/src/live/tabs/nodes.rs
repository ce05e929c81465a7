//! The Nodes tab: tables of the members and of the leaves, with one search and one filter.

use super::leaves::{self, use_leaf_pages};
use crate::format::{age, counted, natural_order};
use crate::live::graph::symbols::{Fill, labelled};
use crate::live::model::labels;
use crate::live::model::nodes_tab::members::{Health, MemberRow, SyncStatus};
use crate::live::model::overview_tab::fleet::{Condition, leaf_rows};
use crate::live::model::search::Search;
use crate::live::msg::{Modal, Msg};
use crate::live::panel::cells::{self, node_link, note};
use crate::live::screen::{Screen, ScreenProps};
use crate::live::tabs::filters::{search_field, status_filter};
use crate::ui::{Button, Panel, RowField, Tone};
use rumormill_core::sort::sort_by;
use std::cmp::Ordering;
use yew::prelude::*;

/// The columns of the CSV export. Scripts read the export, so add new fields at the end.
pub(crate) const MEMBER_FIELDS: &[RowField<MemberRow>] = &[
    Field::new("member", |row| Some(row.id.to_string())),
    Field::new("health", |row| Some(row.health.as_str().to_owned())),
    Field::new("address", |row| row.address.clone()),
    Field::new("incarnation", |row| Some(row.incarnation.to_string())),
    Field::new("linked", |row| Some(row.is_linked.to_string())),
    Field::new("unanswered_ms", |row| Some(row.unanswered_ms?.to_string())),
    Field::new("knows", |row| Some(row.sync.label())),
    Field::new("holds_active", |row| Some(row.peers?.active.to_string())),
    Field::new("holds_known", |row| Some(row.peers?.known.to_string())),
    Field::new("report_age_ms", |row| Some(row.report_age_ms?.to_string())),
    Field::new("version", |row| Some(row.version.clone())),
    Field::new("uptime_ms", |row| Some(row.uptime_ms?.to_string())),
    Field::new("zone", |row| Some(row.zone.clone())),
    Field::new("tags", |row| Some(row.tags.clone())),
];

type Field = RowField<MemberRow>;

/// A column's title, order and cell.
type Column = (&'static str, fn(&MemberRow, &MemberRow) -> Ordering, fn(&Screen, &MemberRow) -> Html);

const COLUMNS: [Column; 10] = [
    ("Node", |a, b| natural_order(a.id.as_str(), b.id.as_str()), |screen, row| node_link(screen, &row.id)),
    ("Status", |a, b| (a.health, !a.needs_attention()).cmp(&(b.health, !b.needs_attention())), status),
    (
        "Services",
        |a, b| b.instances.failing().cmp(&a.instances.failing()),
        |screen, row| cells::counts(row.instances, screen.summary.node_severity(&row.id)),
    ),
    ("Sync", |a, b| a.sync.cmp(&b.sync), |_, row| sync(row)),
    ("Revision", |a, b| a.installed.revisions.cmp(&b.installed.revisions), |_, row| revisions(row)),
    ("Version", |a, b| natural_order(&a.version, &b.version), |_, row| or_dash(&row.version)),
    (
        "Uptime",
        |a, b| a.uptime_ms.cmp(&b.uptime_ms),
        |_, row| or_dash(&row.uptime_ms.map(age).unwrap_or_default()),
    ),
    ("Zone", |a, b| natural_order(&a.zone, &b.zone), |_, row| or_dash(&row.zone)),
    ("Tags", |a, b| a.tags.cmp(&b.tags), tags),
    ("Address", |a, b| natural_order(a.host(), b.host()), |_, row| row.host_and_hubs().into()),
];

/// The index of the column by which the table is sorted initially.
const STATUS: usize = 1;

/// The filter value for the nodes that need attention.
const ATTENTION: &str = "attention";

/// Maximum number of rows. The search finds the others.
const ROWS_MAX: usize = 500;

#[component]
pub(in crate::live) fn NodesTab(ScreenProps { screen }: &ScreenProps) -> Html {
    let search = Search::new(&screen.link.search);
    let filter = &screen.link.status;
    // The column, and whether its order is reversed.
    let order = use_state(|| (STATUS, false));
    let (sorted, is_reversed) = *order;
    let passes_filter = |health: Health, needs_attention: bool| {
        filter.is_empty() || *filter == health.as_str() || (*filter == ATTENTION && needs_attention)
    };
    let is_wanted = |row: &&MemberRow| {
        let fields = [row.id.as_str(), row.host(), &row.version, &row.tags];
        passes_filter(row.health, row.needs_attention()) && search.matches(fields)
    };
    let mut rows: Vec<&MemberRow> = screen.rows.iter().filter(is_wanted).collect();
    if !filter.is_empty() {
        rows.extend(screen.closed_tabs.iter().filter(is_wanted));
    }
    sort_by(&mut rows, |a, b| if is_reversed { COLUMNS[sorted].1(b, a) } else { COLUMNS[sorted].1(a, b) });
    let pages = use_leaf_pages(screen);
    let view = screen.view();
    let mut leaves = leaf_rows(&view, &pages.leaves());
    leaves.retain(|leaf| {
        let health = if leaf.condition() == Condition::Absent { Health::Down } else { Health::Alive };
        passes_filter(health, leaf.needs_attention()) && search.matches(leaves::search_fields(leaf))
    });
    let has_zones = screen.rows.iter().any(|row| !row.zone.is_empty());
    let has_tags = screen.rows.iter().any(|row| !row.tags.is_empty());
    let has_revisions = screen.rows.iter().any(|row| !row.installed.revisions.is_empty());
    let columns = COLUMNS.iter().enumerate().filter(|(_, (title, ..))| match *title {
        "Zone" => has_zones,
        "Tags" => has_tags,
        "Revision" => has_revisions,
        _ => true,
    });
    let heading = |(at, (title, ..)): (usize, &Column)| {
        let order = order.setter();
        let onclick = Callback::from(move |_| order.set((at, at == sorted && !is_reversed)));
        html! {
            <th scope="col" aria-sort={(at == sorted).then_some(if is_reversed { "descending" } else { "ascending" })}>
                <button type="button" class="text-button" {onclick} data-testid={format!("live-sort-{}", title.to_lowercase())}>{ *title }</button>
            </th>
        }
    };
    let row = |row: &&MemberRow| {
        html! {
            <tr key={row.id.as_str()} data-testid="live-member" data-member={row.id.to_string()} data-health={row.health.as_str()}>
                { for columns.clone().map(|(_, (.., cell))| html! { <td>{ cell(screen, row) }</td> }) }
            </tr>
        }
    };
    let states = Health::ALL.map(|health| (health.as_str(), health.as_str()));
    let options = [("", "Any status"), (ATTENTION, "needs attention")].into_iter().chain(states);
    let actions = html! {
        <>
            { search_field("Search nodes", &screen.link, &screen.on) }
            { status_filter(screen, &options.collect::<Vec<_>>()) }
            if screen.admin_api().is_some() {
                <Button label="Configure" testid="live-configure-open" onclick={screen.send(|| Msg::Modal(Some(Modal::Configure)))} />
            }
        </>
    };
    html! {
        <Panel title={counted(rows.len() + leaves.len(), "node", "nodes")} testid="live-nodes" {actions}>
            <div class="live-node-table" hidden={rows.is_empty() && !leaves.is_empty()}>
                <table class="table" data-testid="live-members-table">
                    <caption class="sr-only">{ "Nodes" }</caption>
                    <thead><tr>{ for columns.clone().map(heading) }</tr></thead>
                    <tbody>{ for rows.iter().take(ROWS_MAX).map(row) }</tbody>
                </table>
            </div>
            if !leaves.is_empty() { { leaves::table(screen, &leaves[..leaves.len().min(ROWS_MAX)]) } }
            { pages.limit_note() }
            if rows.len().max(leaves.len()) > ROWS_MAX { { note(format!("Showing the first {ROWS_MAX}. Search to find the others.")) } }
        </Panel>
    }
}

pub(super) fn status(screen: &Screen, row: &MemberRow) -> Html {
    let is_in_maintenance = screen.view().queries.maintenance.iter().any(|entry| entry.node == row.id);
    html! {
        <>
            { labelled(row.health, Fill::by_health(row, &screen.summary), row.health.as_str()) }
            if is_in_maintenance { { cells::chip(Tone::Still, "maintenance") } }
            { row.warning.clone().map(|warning| cells::chip(Tone::Warn, warning)) }
            { row.installed.drift.map(|state| cells::chip(Tone::Warn, state.as_str())) }
        </>
    }
}

fn sync(row: &MemberRow) -> Html {
    match row.sync {
        _ if !row.health.is_up() => "–".into(),
        sync if sync < SyncStatus::Unknown => cells::chip(Tone::Warn, sync.label()),
        sync => sync.label().into(),
    }
}

fn revisions(row: &MemberRow) -> Html {
    if row.installed.revisions.is_empty() {
        "–".into()
    } else {
        cells::tags(row.installed.revisions.clone())
    }
}

fn tags(screen: &Screen, row: &MemberRow) -> Html {
    match screen.view().members.get(&row.id) {
        Some(member) if !row.tags.is_empty() => cells::tags(labels::tags(&member.view.tags)),
        _ => "–".into(),
    }
}

fn or_dash(text: &str) -> Html {
    if text.is_empty() { "–" } else { text }.into()
}
