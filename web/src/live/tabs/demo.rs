//! The parts of Live that only the shop demo has: its actions, and the addresses of a service.

use crate::live::api::{segment, use_get};
use crate::live::panel::cells::note;
use crate::live::panel::command::ShellCommand;
use crate::live::screen::{Screen, ScreenProps};
use crate::ui::{Button, ButtonKind, use_latest};
use rumormill_api::demo::{ActionView, DemoView, Endpoints, TAG};
use rumormill_core::service_name;
use yew::prelude::*;

#[derive(Default)]
struct State {
    /// The position of the latest action.
    selected: Option<usize>,
    is_pending: bool,
    error: Option<String>,
}

/// Renders the addresses of the selected service, or else the actions. Renders nothing unless the node belongs to the demo.
#[component]
pub(super) fn Demo(ScreenProps { screen }: &ScreenProps) -> Html {
    let api = if is_demo(screen) { screen.api.clone() } else { None };
    let response = use_get::<DemoView>(api, "demo".to_owned(), 0);
    let state = use_latest(State::default);
    let Some(Ok(demo)) = response.as_deref() else { return Html::default() };
    if let Some(service) = &screen.link.service {
        return addresses(screen, demo, service);
    }
    let Some(api) = screen.admin_api() else { return Html::default() };

    let State { selected, is_pending, error } = &*state.get();
    let button = |(index, action): (usize, &ActionView)| {
        let state = state.clone();
        let api = api.clone();
        let route = format!("demo/{}", segment(&action.id));
        let onclick = Callback::from(move |()| {
            state.change(|state| *state = State { selected: Some(index), is_pending: true, error: None });
            let state = state.clone();
            let done = Callback::from(move |response: Result<String, String>| {
                state.change(|state| {
                    *state = State { selected: Some(index), is_pending: false, error: response.err() }
                });
            });
            api.send("POST", &route, None, done);
        });
        let kind = if selected.is_none() && index == 0 { ButtonKind::Primary } else { ButtonKind::Plain };
        html! { <Button label={action.label.clone()} {kind} idle={*is_pending} testid={format!("demo-{}", action.id)} {onclick} /> }
    };
    let action = selected.and_then(|index| demo.actions.get(index));
    let status = match (error, action) {
        (Some(error), _) => format!("The action failed: {error}"),
        _ if *is_pending => "Working…".to_owned(),
        (_, Some(action)) => action.hint.clone(),
        (_, None) if demo.endpoints.is_none() => {
            "Five simulated machines run the real node logic in this tab, and serve a shop from the key shop/config. Break it, and then repair it.".to_owned()
        }
        (_, None) => {
            "Five machines serve a shop from the key shop/config. Break it, and then repair it.".to_owned()
        }
    };
    section(html! {
        <>
            <div class="buttons">{ for demo.actions.iter().enumerate().map(button) }</div>
            <p role="status">{ status }</p>
            { action.and_then(|action| action.command.clone()).map(command) }
        </>
    })
}

pub(super) fn is_demo(screen: &Screen) -> bool {
    screen.view().members().any(|member| member.is_self && member.tags.contains_key(TAG))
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
