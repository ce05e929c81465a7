//! The Services tab: the services grouped by name, and the instances of one service.

use super::key_list::search_field;
use super::overview::sample_offer;
use crate::format::{counted, untimed};
use crate::live::model::labels;
use crate::live::model::link::Tab;
use crate::live::model::services::{self, Service};
use crate::live::panel::cells::{self, node_link, note, service_link, some_of};
use crate::live::screen::{Screen, ScreenProps};
use crate::ui::Panel;
use rumormill_api::InstanceView;
use rumormill_core::Health;
use yew::prelude::*;

/// Maximum number of rows in a table. The search finds the others.
const ROWS_MAX: usize = 300;

/// Maximum number of nodes, and of failing instances, that are named in a service's row.
const NAMED_MAX: usize = 3;

#[component]
pub(in crate::live) fn ServicesTab(ScreenProps { screen }: &ScreenProps) -> Html {
    let search = use_state(String::new);
    let (view, text, set_search) = (screen.view(), search.trim().to_lowercase(), search.setter());
    let is_found = |instance: &&InstanceView| {
        let fields = [instance.name.as_str(), &instance.id, instance.node.as_str(), &instance.reason];
        text.is_empty()
            || fields
                .into_iter()
                .chain([tags(instance).as_str()])
                .any(|field| field.to_lowercase().contains(&text))
    };
    let field = |label| search_field(label, &search, Callback::from(move |text| set_search.set(text)));
    let mut services = services::grouped(
        view.instances().iter().filter(|it| screen.link.service.as_ref().is_none_or(|name| it.name == *name)),
    );
    if let Some(name) = &screen.link.service {
        let instances: Vec<_> =
            services.iter().flat_map(|service| &service.instances).copied().filter(is_found).collect();
        return html! {
            <>
                <header class="live-heading" data-testid="live-service-heading">
                    <a href={screen.link.to(Tab::Services).href()} data-testid="live-back">{ "Services" }</a>
                    <h2>{ name }</h2>{ services.first().map(|service| cells::counts(service.counts)) }
                </header>
                <Panel title={counted(instances.len(), "instance", "instances")} testid="live-instances" actions={field("Search instances")}>
                    if !instances.is_empty() { { instance_table(screen, &instances) } }
                </Panel>
            </>
        };
    }
    services.retain(|service| service.instances.iter().any(is_found));
    let rows = services.iter().take(ROWS_MAX).map(|service| service_row(screen, service)).collect();
    html! {
        <>
            { sample_offer(screen) }
            <Panel title={counted(services.len(), "service", "services")} testid="live-services" actions={field("Search services")}>
                if view.instances().is_empty() {
                    { note("No services are registered. Add them to a node’s configuration file, or use the command rumormill service.") }
                } else if !services.is_empty() {
                    { cells::table("Services, the least healthy first", "live-service-table", &["Service", "Health", "Nodes", "Failing instances"], rows) }
                }
                { limit_note(services.len()) }
            </Panel>
        </>
    }
}

fn service_row(screen: &Screen, service: &Service<'_>) -> Html {
    let mut nodes: Vec<_> = service.instances.iter().map(|instance| &instance.node).collect();
    rumormill_core::sort::sort_by(&mut nodes, |a, b| crate::format::natural_order(a.as_str(), b.as_str()));
    nodes.dedup();
    let failing: Vec<_> = service.instances.iter().filter(|instance| instance.health != Health::Up).collect();
    // Instances that fail on one node for the same reason share a line.
    let groups = || failing.chunk_by(|a, b| a.node == b.node && a.reason == b.reason);
    let unnamed: usize = groups().skip(NAMED_MAX).map(<[_]>::len).sum();
    let failure = |group: &[&&InstanceView]| {
        let (instance, count) =
            (group[0], (group.len() > 1).then(|| format!(" ({} instances)", group.len())));
        let why =
            if instance.reason.is_empty() { instance.health.as_str() } else { untimed(&instance.reason) };
        html! { <p>{ node_link(screen, &instance.node) }{ count }{ ": " }{ why }</p> }
    };
    html! {
        <tr key={service.name} data-testid="live-service-row" data-service={service.name.to_owned()}>
            <td class="live-event">{ service_link(screen, service.name) }</td>
            <td>{ cells::counts(service.counts) }</td>
            <td>{ some_of(nodes.iter().map(|node| node_link(screen, node)), 2 * NAMED_MAX) }</td>
            <td class="live-detail">
                { for groups().take(NAMED_MAX).map(failure) }
                { (unnamed > 0).then(|| format!("and {unnamed} more")) }
            </td>
        </tr>
    }
}

pub(super) fn instance_table(screen: &Screen, instances: &[&InstanceView]) -> Html {
    let row = |instance: &&InstanceView| {
        let host = instance.address.as_deref().map(|host| {
            if host.contains(':') && !host.starts_with('[') { format!("[{host}]") } else { host.to_owned() }
        });
        let port = instance.port.map(|port| format!(":{port}"));
        html! {
            <tr key={format!("{} {}", instance.node, instance.id)} data-testid="live-instance">
                <td class="live-event">{ service_link(screen, &instance.name) }{ (instance.id != instance.name).then(|| format!(" ({})", instance.id)) }</td>
                <td>{ cells::instance_health(instance.health) }</td>
                <td>{ node_link(screen, &instance.node) }</td>
                <td class="mono">{ host }{ port }</td>
                <td>{ tags(instance) }</td>
                <td class="live-detail">{ &instance.reason }</td>
            </tr>
        }
    };
    let columns = ["Instance", "Health", "Node", "Address", "Tags", "Check output"];
    html! {
        <>
            { cells::table("Instances, the failing ones first", "live-instance-table", &columns, instances.iter().take(ROWS_MAX).map(row).collect()) }
            { limit_note(instances.len()) }
        </>
    }
}

/// Formats an instance's labels and tags.
fn tags(instance: &InstanceView) -> String {
    let tags = Some(labels::tags(&instance.tags)).filter(|tags| !tags.is_empty());
    instance.labels.iter().flatten().cloned().chain(tags).collect::<Vec<_>>().join(", ")
}

fn limit_note(count: usize) -> Html {
    html! { if count > ROWS_MAX { { note(format!("Showing the first {ROWS_MAX}. Search to find the others.")) } } }
}
