//! The services of all members, whatever needs attention first. It shows what the observed node says.

use crate::live::model::words::tags;
use crate::live::session::Model;
use crate::ui::{Badge, Column, Empty, Panel, Tone, one_line, use_list};
use rumormill_api::ServiceView;
use rumormill_core::{Health, sort::sort_by};
use yew::prelude::*;

#[derive(Clone, Debug, PartialEq, Properties)]
pub(in crate::live) struct HealthProps {
    pub model: Model,
    /// Counts the changes of what others say.
    pub revision: u64,
    pub back: Html,
}

#[component]
pub(in crate::live) fn HealthPanel(props: &HealthProps) -> Html {
    let list = use_list("live-services");
    let view = props.model.view.borrow();
    let body = match view.around.services.as_deref().map(Vec::as_slice) {
        None => html! { <p class="muted">{ "Not told yet." }</p> },
        Some([]) => html! {
            <Empty title="No services">
                <p>{ "Publish one: " }<code>{ "rumormill service add shop --port 8080" }</code></p>
            </Empty>
        },
        Some(services) => {
            let columns =
                ["Service", "Status", "Node", "Address", "Why, and tags"].map(Column::text).to_vec();
            let is_found = |it: &&ServiceView| {
                list.finds(&[
                    &it.name,
                    it.node.as_str(),
                    it.health.as_str(),
                    &place(it),
                    &it.reason,
                    &tags(&it.tags),
                ])
            };
            list.table(
                "Services, those that need attention first",
                columns,
                sorted(services).into_iter().filter(is_found),
                row,
            )
        }
    };
    let count = view.around.services.as_ref().map_or(0, |services| services.len());
    let actions = html! { <>{ list.search(count, "Only services that mention") }{ props.back.clone() }</> };
    html! { <Panel title="Services" testid="live-health" class="live-services" scrolls=true {actions}>{ body }</Panel> }
}

fn place(service: &ServiceView) -> String {
    let port = service.port.map_or_else(String::new, |port| format!(":{port}"));
    service.address.as_ref().map_or_else(String::new, |host| format!("{host}{port}"))
}

fn row(service: &ServiceView) -> Html {
    let (tone, word) = match service.health {
        Health::Up => (Tone::Good, "up"),
        Health::Degraded => (Tone::Warn, "degraded"),
        Health::Down => (Tone::Bad, "down"),
    };
    html! {
        <tr data-testid="live-service" data-health={word}>
            <td class="mono">{ one_line(&service.name) }</td>
            <td><Badge text={word} {tone} /></td>
            <td>{ one_line(service.node.as_str()) }</td>
            <td class="mono">{ one_line(&place(service)) }</td>
            <td><bdi>{ &service.reason }</bdi>{ " " }<bdi class="sub">{ tags(&service.tags) }</bdi></td>
        </tr>
    }
}

/// Down, then degraded, then up; each by name and node.
fn sorted(services: &[ServiceView]) -> Vec<&ServiceView> {
    let rank = |health: Health| match health {
        Health::Down => 0,
        Health::Degraded => 1,
        Health::Up => 2,
    };
    let mut sorted: Vec<_> = services.iter().collect();
    sort_by(&mut sorted, |a, b| (rank(a.health), &a.name).cmp(&(rank(b.health), &b.name)));
    sorted
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::live::fixtures::id;

    #[test]
    fn what_needs_attention_stands_first() {
        let service = |node: &str, health| ServiceView {
            node: id(node),
            name: "web".to_owned(),
            health,
            reason: String::new(),
            address: None,
            port: None,
            tags: Default::default(),
            ttl_ms: None,
        };
        let services = [
            service("a", Health::Up),
            service("b", Health::Degraded),
            service("c", Health::Down),
            service("d", Health::Down),
        ];
        let order: Vec<_> = sorted(&services).iter().map(|service| service.node.as_str()).collect();
        assert_eq!(order, ["c", "d", "b", "a"]);
    }
}
