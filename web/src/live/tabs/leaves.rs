//! Renders the leaves in the Nodes tab, and the health of their services.

use crate::format::age;
use crate::live::api::{segment, use_get};
use crate::live::model::link::{Link, Tab};
use crate::live::model::overview_tab::fleet::{Condition, LeafRow};
use crate::live::model::services::Counts;
use crate::live::model::values::shown_key;
use crate::live::panel::cells::{self, chip, node_link, note};
use crate::live::screen::Screen;
use crate::ui::{Panel, Tone};
use rumormill_api::inventory::{LeafService, MachineView};
use rumormill_api::leaves::{LeafList, LeafView};
use std::rc::Rc;
use yew::prelude::*;

/// Minimum time between two requests for a page, in microseconds.
const POLL_US: u64 = 2_000_000;

/// The first page of the leaves and, if there are more, the page that starts at the searched name.
pub(super) struct LeafPages(Vec<Rc<Result<LeafList, String>>>);

impl LeafPages {
    pub(super) fn leaves(&self) -> Vec<&LeafView> {
        self.0.iter().flat_map(|page| page.iter()).flat_map(|page| &page.leaves).collect()
    }

    /// Explains why the table may lack leaves.
    pub(super) fn limit_note(&self) -> Option<Html> {
        if let Some(error) = self.0.iter().find_map(|page| page.as_ref().as_ref().err()) {
            return Some(note(format!("Failed to list the leaves: {error}")));
        }
        self.has_more()
            .then(|| note("The cluster has more leaves. Search for the start of a name to find one."))
    }

    fn has_more(&self) -> bool {
        self.0.iter().flat_map(|page| page.iter()).any(|page| page.next.is_some())
    }
}

#[hook]
pub(super) fn use_leaf_pages(screen: &Screen) -> LeafPages {
    let api = screen.leaves_api();
    let revision = screen.now_us / POLL_US;
    let first = use_get::<LeafList>(api.clone(), "leaves".to_owned(), revision);
    let mut pages = LeafPages(Vec::from_iter(first));
    let name = screen.link.search.trim();
    let api = if pages.has_more() && !name.is_empty() { api } else { None };
    let searched = use_get::<LeafList>(api, format!("leaves?after={}", segment(name)), revision);
    pages.0.extend(searched);
    pages
}

pub(super) fn search_fields<'a>(row: &LeafRow<'a>) -> Vec<&'a str> {
    let mut fields = vec![row.name];
    for machine in &row.machines {
        fields.push(&machine.service);
        fields.extend(machine.revision.as_deref());
    }
    if let Some(leaf) = row.listed {
        fields.extend(leaf.hub.as_ref().map(|hub| hub.as_str()));
        fields.extend(leaf.grant.prefixes.iter().map(String::as_str));
    }
    fields
}

/// Renders a link that searches the Nodes tab for `text`.
pub(super) fn search_link(screen: &Screen, text: &str) -> Html {
    let link = Link { search: text.to_owned(), ..screen.link.to(Tab::Nodes) };
    html! { <a href={link.href()}>{ shown_key(text) }</a> }
}

/// Renders up to `limit` services of leaves with the failing ones first, or nothing if there are none.
pub(super) fn services(screen: &Screen, limit: usize) -> Html {
    let services = &screen.view().queries.inventory.leaf_services;
    let (failing, others): (Vec<_>, Vec<_>) =
        services.iter().partition(|service| service.down + service.degraded > 0);
    let item = |service: &LeafService| {
        let mut counts = Counts::default();
        counts.add_leaves(service);
        html! { <li>{ search_link(screen, &service.name) }{ cells::counts(counts, counts.severity()) }</li> }
    };
    html! {
        if !services.is_empty() {
            <Panel title="Services on online leaves" testid="live-leaf-services">
                <ul class="live-list live-pairs">{ for failing.into_iter().chain(others).take(limit).map(item) }</ul>
            </Panel>
        }
    }
}

pub(super) fn table(screen: &Screen, rows: &[LeafRow<'_>]) -> Html {
    let columns = ["Leaf", "Status", "Deployments", "Hub", "Prefixes", "Last change"];
    cells::table(
        "Leaves, with problems first",
        "live-leaves",
        &columns,
        rows.iter().map(|row| table_row(screen, row)).collect(),
    )
}

fn table_row(screen: &Screen, row: &LeafRow<'_>) -> Html {
    let condition = row.condition();
    let (tone, status) = match condition {
        Condition::Failing => (Tone::Bad, "failing"),
        Condition::Warning => (Tone::Warn, "degraded"),
        Condition::Absent => (Tone::Still, "offline"),
        Condition::Unknown => (Tone::Still, "online, health unknown"),
        Condition::Maintenance => (Tone::Still, "maintenance"),
        Condition::Healthy => (Tone::Good, "healthy"),
    };
    let deployment = |machine: &&MachineView| {
        let tone = if machine.is_drift || !machine.warnings.is_empty() { Tone::Warn } else { Tone::Still };
        html! { <p title={machine.describe()}>{ cells::tags(Vec::from_iter(machine.revision.clone())) }{ chip(tone, machine.state.as_str()) }</p> }
    };
    let reported_us = row.machines.first().and_then(|machine| machine.reported_us);
    let changed = match row.listed.map_or(reported_us, |leaf| leaf.changed_us) {
        Some(at_us) => format!("{} ago", age(screen.now_us.saturating_sub(at_us) / 1_000)),
        None => "never connected".to_owned(),
    };
    html! {
        <tr key={row.name} data-testid="live-leaf">
            <td class="live-event"><b>{ shown_key(row.name) }</b></td>
            <td>{ chip(tone, status) }</td>
            <td>{ for row.machines.iter().map(deployment) }</td>
            <td>{ row.listed.and_then(|leaf| leaf.hub.as_ref()).map(|hub| node_link(screen, hub)) }</td>
            <td>{ row.listed.map(|leaf| cells::tags(leaf.grant.prefixes.clone())) }</td>
            <td class="muted">{ changed }</td>
        </tr>
    }
}
