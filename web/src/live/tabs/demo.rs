//! The commands that look up a service of the shop demo.

use crate::live::api::use_get;
use crate::live::panel::cells::note;
use crate::live::panel::command::ShellCommand;
use crate::live::screen::{Screen, ScreenProps};
use crate::live::shop::is_shop;
use rumormill_api::demo::{DemoView, Endpoints};
use rumormill_core::service_name;
use yew::prelude::*;

/// Renders the addresses of the selected service. Renders nothing unless the node belongs to the demo.
#[component]
pub(super) fn Demo(ScreenProps { screen }: &ScreenProps) -> Html {
    let api = if is_shop(screen) { screen.api.clone() } else { None };
    let response = use_get::<DemoView>(api, "demo".to_owned(), 0);
    match (response.as_deref(), &screen.link.service) {
        (Some(Ok(demo)), Some(service)) => addresses(screen, demo, service),
        _ => Html::default(),
    }
}

fn addresses(screen: &Screen, demo: &DemoView, service: &str) -> Html {
    // The name comes from the URL, and only a registered one is safe in a command.
    let view = screen.view();
    let Some(instance) =
        view.instances().iter().find(|instance| service_name::is_same(&instance.name, service))
    else {
        return Html::default();
    };
    let name = &instance.name;
    let Some(Endpoints { consul_url, dns_port }) = &demo.endpoints else {
        let text = "Native nodes also publish this service through DNS and the Consul API. To try that, run:";
        return section(
            [note(text), command("rumormill demo --scenario shop".to_owned())].into_iter().collect(),
        );
    };
    let has_key = screen.api.as_ref().is_some_and(|api| api.token.is_some());
    let header = if has_key { r#"-H "X-Consul-Token: $(rumormill token)" "# } else { "" };
    let parts = [
        note("Clients find this service through the connected node’s DNS server or its Consul API."),
        command(format!("dig @127.0.0.1 -p {dns_port} {name}.service.rumormill SRV")),
        command(format!("curl {header}{consul_url}/v1/health/service/{name}")),
    ];
    section(parts.into_iter().collect())
}

fn command(text: String) -> Html {
    html! { <ShellCommand {text} testid="demo-command" /> }
}

fn section(content: Html) -> Html {
    html! { <section class="panel live-demo" aria-label="Demo" data-testid="live-demo">{ content }</section> }
}
