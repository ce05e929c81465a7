//! Renders incidents, as a table and as short summaries.

use crate::live::model::incident_log::Incident;
use crate::live::model::link::{Link, Tab};
use crate::live::model::services::{self, Service};
use crate::live::panel::cells::{self, instance_link, node_link, note, service_link, some_of};
use crate::live::screen::Screen;
use crate::ui::Panel;
use rumormill_core::NodeId;
use yew::prelude::*;

/// Maximum number of rows in the table.
const ROWS_MAX: usize = 100;

/// Maximum number of affected services that are named in an incident's summary, and in its table row.
const SUMMARY_SERVICES_MAX: usize = 8;
const ROW_SERVICES_MAX: usize = 32;

/// Renders the incidents of one node, or of all nodes.
pub(super) fn table(screen: &Screen, node: Option<&NodeId>) -> Html {
    let view = screen.view();
    let log = &view.queries.incidents;
    let incidents: Vec<_> =
        log.all.iter().filter(|it| node.is_none_or(|node| it.view.node == *node)).collect();
    let services = services::grouped(view.instances());
    let row = |incident: &&Incident| {
        let (severity, event) = incident.event();
        let outcome = if incident.is_open() { "ongoing" } else { incident.outcome() };
        let duration = incident.duration(screen.now_us);
        let separator = if duration.is_empty() || outcome.is_empty() { "" } else { ", " };
        html! {
            <tr class={incident.is_open().then_some("is-open")} data-testid="live-incident">
                <td>{ cells::time(screen, incident.view.since_us) }</td>
                <td>{ cells::severity(severity) }</td>
                <td>{ node_link(screen, &incident.view.node) }</td>
                <td class="live-event">{ event }</td>
                <td>{ subject(screen, incident, &services, ROW_SERVICES_MAX) }</td>
                <td>{ format!("{duration}{separator}{outcome}") }</td>
                <td class="live-detail">
                    <p>{ reason(incident) }</p>
                    <p class="muted">{ format!("Seen by {}. ", incident.witness) }{ changes_link(screen, incident) }</p>
                </td>
            </tr>
        }
    };
    let columns = ["Time", "Severity", "Node", "Event", "Subject", "Duration", "Details"];
    html! {
        <Panel title="Incidents" testid="live-incidents">
            if incidents.is_empty() {
                { note(if log.is_loaded() { "No incidents." } else { "The node has not reported its incidents." }) }
            } else {
                { cells::table("Incidents, open ones first", "live-incident-table", &columns, incidents.iter().take(ROWS_MAX).map(row).collect()) }
            }
            if incidents.len() > ROWS_MAX { { note(format!("{} more are not shown.", incidents.len() - ROWS_MAX)) } }
        </Panel>
    }
}

/// Renders an open incident as a list item, with its start time, its cause and the affected services.
pub(super) fn summary(screen: &Screen, incident: &Incident) -> Html {
    let ((severity, event), view) = (incident.event(), &incident.view);
    let has_services =
        incident.instance().is_none() && screen.view().instances().iter().any(|it| it.node == view.node);
    let affected =
        || subject(screen, incident, &services::grouped(screen.view().instances()), SUMMARY_SERVICES_MAX);
    html! {
        <li data-testid="live-open-incident">
            <p>
                { cells::chip(cells::tone(severity, crate::ui::Tone::Still), event) }
                <span>
                    if let Some(id) = incident.instance() { { instance_link(screen, &view.node, id) }{ " on " } }
                    { node_link(screen, &view.node) }
                </span>
            </p>
            <p class="muted">{ "Since " }{ cells::time(screen, view.since_us) }{ format!(" ({}). ", incident.duration(screen.now_us)) }{ changes_link(screen, incident) }</p>
            <p>{ reason(incident) }</p>
            if has_services && view.state == "down" { <p>{ "Affects " }{ affected() }</p> }
        </li>
    }
}

/// Renders the affected instance, or up to `count` affected services of a node. Services that are not in
/// `services` come first, and the others keep their order.
fn subject(screen: &Screen, incident: &Incident, services: &[Service<'_>], count: usize) -> Html {
    let node = &incident.view.node;
    if let Some(id) = incident.instance() {
        return instance_link(screen, node, id);
    }
    let is_open = incident.is_open() && incident.view.service.is_none();
    if !is_open && incident.affected.is_empty() {
        return Html::default();
    }
    let is_affected = |service: &&Service<'_>| match is_open {
        true => service.instances.iter().any(|instance| instance.node == *node),
        false => incident.affected.iter().any(|name| name == service.name),
    };
    let lost = incident.affected.iter().filter(|name| services.iter().all(|service| service.name != *name));
    let lost = lost.map(|name| format!("{name} (no longer registered)").into());
    let links = services.iter().filter(is_affected).map(|service| service_link(screen, service.name));
    some_of(lost.chain(links).collect::<Vec<Html>>().into_iter(), count)
}

fn reason(incident: &Incident) -> String {
    match (incident.reason(), &incident.view.service) {
        ("", None) if incident.view.state != "left" && incident.event().1 != "Node restarted" => {
            "No response to probes.".to_owned()
        }
        ("", _) => String::new(),
        (error, None) => format!("Connection failed: {error}."),
        (output, Some(_)) => output.to_owned(),
    }
}

/// Renders the link to the key changes that preceded an incident, if the session may read them.
fn changes_link(screen: &Screen, incident: &Incident) -> Html {
    let link = Link { before_us: Some(incident.view.since_us), ..screen.link.to(Tab::Events) };
    html! {
        if screen.admin_api().is_some() && screen.view().has_facts() {
            <a href={link.href()} data-testid="live-changes-before">{ "Changes before" }</a>
        }
    }
}
