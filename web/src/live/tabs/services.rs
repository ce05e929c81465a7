//! The Services tab: the services grouped by name, and the instances of one service.

use super::demo::Demo;
use super::filters::{search_field, status_filter};
use super::leaves;
use super::overview::sample_offer;
use crate::format::counted;
use crate::live::model::labels;
use crate::live::model::link::Tab;
use crate::live::model::search::Search;
use crate::live::model::services::{self, Service};
use crate::live::panel::cells::{self, node_link, note, service_link, tone};
use crate::live::screen::{Screen, ScreenProps};
use crate::ui::{Panel, Tone};
use rumormill_api::InstanceView;
use rumormill_api::causes::untimed;
use rumormill_api::causes::{Group, Symptom};
use rumormill_core::Health;
use rumormill_core::ordered::Set;
use rumormill_core::service_name;
use yew::prelude::*;

/// Maximum number of rows in a table. The search finds the others.
const ROWS_MAX: usize = 300;

/// Maximum number of different failures that are named in a service's row.
const NAMED_MAX: usize = 3;

#[component]
pub(in crate::live) fn ServicesTab(ScreenProps { screen }: &ScreenProps) -> Html {
    let search = Search::new(&screen.link.search);
    let view = screen.view();
    let is_found = |instance: &&InstanceView| {
        let tags = tags(instance).join(" ");
        let fields = [instance.name.as_str(), &instance.id, instance.node.as_str(), &instance.reason, &tags];
        (screen.link.status.is_empty() || screen.link.status == state(instance)) && search.matches(fields)
    };
    let mut options = vec![("", "Any status")];
    options.extend(["down", "degraded", "maintenance", "passing"].map(|state| (state, state)));
    let field = |label| html! { <>{ search_field(label, &screen.link, &screen.on) }{ status_filter(screen, &options) }</> };
    let mut services = services::grouped(view.instances().iter().filter(|instance| {
        screen.link.service.as_ref().is_none_or(|name| service_name::is_same(&instance.name, name))
    }));
    if let Some(name) = &screen.link.service {
        let instances: Vec<_> =
            services.iter().flat_map(|service| &service.instances).copied().filter(is_found).collect();
        return html! {
            <>
                <header class="live-heading" data-testid="live-service-heading">
                    <a href={screen.link.to(Tab::Services).href()} data-testid="live-back">{ "Services" }</a>
                    <h2>{ name }</h2>{ services.first().map(|service| cells::counts(service.counts, service.counts.severity())) }
                </header>
                <Panel title={counted(instances.len(), "instance", "instances")} testid="live-instances" actions={field("Search instances")}>
                    if !instances.is_empty() { { instance_table(screen, &instances) } }
                </Panel>
                <Demo screen={screen.clone()} />
            </>
        };
    }
    if view.instances().is_empty() && !view.queries.inventory.leaf_services.is_empty() {
        return leaves::services(screen, ROWS_MAX);
    }
    services.retain(|service| service.instances.iter().any(is_found));
    let rows = services.iter().take(ROWS_MAX).map(|service| service_row(screen, service)).collect();
    html! {
        <>
            { sample_offer(screen) }
            <Panel title={counted(services.len(), "service", "services")} testid="live-services" actions={field("Search services")}>
                if view.instances().is_empty() {
                    { note(view.absence("No services are registered. Add them to a node’s configuration file, or use the command rumormill service.")) }
                } else if !services.is_empty() {
                    { cells::table("Services, the least healthy first", "live-service-table", &["Service", "Health", "Failing instances", "Nodes"], rows) }
                }
                { limit_note(services.len()) }
            </Panel>
            { leaves::services(screen, ROWS_MAX) }
        </>
    }
}

fn service_row(screen: &Screen, service: &Service<'_>) -> Html {
    let nodes: Set<_> = service.instances.iter().map(|instance| &instance.node).collect();
    let mut failing = service.instances.clone();
    failing.retain(|instance| instance.health != Health::Up);
    rumormill_core::sort::sort_by(&mut failing, |a, b| untimed(&a.reason).cmp(untimed(&b.reason)));
    // Instances that fail for the same reason share a line.
    let groups = || failing.chunk_by(|a, b| state(a) == state(b) && untimed(&a.reason) == untimed(&b.reason));
    let unnamed: usize = groups().skip(NAMED_MAX).map(<[_]>::len).sum();
    let failure = |group: &[&InstanceView]| {
        let first = group[0];
        let is_one_node = group.iter().all(|instance| instance.node == first.node);
        html! {
            <p>
                { format!("{} {}{}", group.len(), if first.maintenance.is_some() { "in " } else { "" }, state(first)) }
                if is_one_node { { " on " }{ node_link(screen, &first.node) } }
                if !first.reason.is_empty() { { ": " }{ untimed(&first.reason) } }
            </p>
        }
    };
    html! {
        <tr key={service.name} data-testid="live-service-row" data-service={service.name.to_owned()}>
            <td class="live-event">{ service_link(screen, service.name) }</td>
            <td>{ cells::counts(service.counts, service.counts.severity()) }</td>
            <td class="live-detail">
                { for groups().take(NAMED_MAX).map(failure) }
                { (unnamed > 0).then(|| format!("and {unnamed} more")) }
            </td>
            <td class="muted live-event">{ counted(nodes.len(), "node", "nodes") }</td>
        </tr>
    }
}

pub(super) fn instance_table(screen: &Screen, instances: &[&InstanceView]) -> Html {
    let row = |instance: &&InstanceView| {
        let host = instance.address.as_deref().map(|host| {
            if host.contains(':') && !host.starts_with('[') { format!("[{host}]") } else { host.to_owned() }
        });
        let port = instance.port.map(|port| format!(":{port}"));
        let incident = incident_of(screen, instance);
        let tone = match incident {
            _ if instance.health == Health::Up => Tone::Good,
            Some((group, _)) => tone(group.severity, Tone::Still),
            None => Tone::Warn,
        };
        let since =
            incident.and_then(|(_, symptom)| symptom.since_us).map(|since_us| cells::time(screen, since_us));
        html! {
            <tr key={format!("{} {}", instance.node, instance.id)} data-testid="live-instance">
                <td class="live-event">{ service_link(screen, &instance.name) }{ (instance.id != instance.name).then(|| format!(" ({})", instance.id)) }</td>
                <td>{ cells::chip(tone, state(instance)) }</td>
                <td>{ since }</td>
                <td>{ node_link(screen, &instance.node) }</td>
                <td class="mono">{ host }{ port }</td>
                <td>{ cells::tags(tags(instance)) }</td>
                <td class="live-detail">{ untimed(&instance.reason) }</td>
            </tr>
        }
    };
    let columns = ["Instance", "Health", "Since", "Node", "Address", "Tags", "Check output"];
    html! {
        <>
            { cells::table("Instances, the failing ones first", "live-instance-table", &columns, instances.iter().take(ROWS_MAX).map(row).collect()) }
            { limit_note(instances.len()) }
        </>
    }
}

/// Formats an instance's labels and tags.
fn tags(instance: &InstanceView) -> Vec<String> {
    instance.labels.iter().flatten().cloned().chain(labels::tags(&instance.tags)).collect()
}

fn state(instance: &InstanceView) -> &'static str {
    match instance.health {
        _ if instance.maintenance.is_some() => "maintenance",
        Health::Up => "passing",
        health => health.as_str(),
    }
}

/// Returns the open incident that explains why an instance is not passing: its own, or else that of its node.
fn incident_of<'a>(screen: &'a Screen, instance: &InstanceView) -> Option<(&'a Group, &'a Symptom)> {
    if instance.health == Health::Up {
        return None;
    }
    let find = |id: Option<&String>| {
        screen.summary.open().find_map(|group| {
            let mut on_node = group.symptoms.iter().filter(|symptom| symptom.node == instance.node);
            Some((group, on_node.find(|symptom| symptom.instance.as_ref() == id)?))
        })
    };
    find(Some(&instance.id)).or_else(|| find(None))
}

fn limit_note(count: usize) -> Html {
    html! { if count > ROWS_MAX { { note(format!("Showing the first {ROWS_MAX}. Search to find the others.")) } } }
}
