//! The controls for choosing a node, by address or from the member list, and the page that is shown until a
//! node responds.

use crate::browser::element;
use crate::format::natural_order;
use crate::live::component::{ADDRESS_ID, Live};
use crate::live::dial::connection::Phase;
use crate::live::model::labels::short;
use crate::live::model::state::View;
use crate::live::msg::Msg;
use crate::live::panel::command::ShellCommand;
use crate::live::simulated::demo_address;
use crate::ui::{Button, ButtonKind, Choice, IconName, Select, close};
use rumormill_core::{NodeId, sort::sort_by};
use yew::prelude::*;

/// The option value for "Other address" in the node selector.
const OTHER: &str = "…";

pub(in crate::live) fn address_form(live: &Live, on: &Callback<Msg>) -> Html {
    let connection = live.session.connection();
    let typed = &live.address_input.text;
    let error = &live.address_input.error;
    let is_current = connection.address().is_some_and(|address| address.label() == *typed);
    let is_settled = is_current && (connection.is_live() || connection.challenge().is_some());
    let onsubmit = on.reform(|event: SubmitEvent| {
        event.prevent_default();
        Msg::Connect
    });
    let oninput = on.reform(|event: InputEvent| Msg::Typed(element::value(&event)));
    html! {
        <form class="connect" {onsubmit} novalidate=true aria-label="Connection">
            <div class="connect-field">
                <label class="connect-label" for={ADDRESS_ID}>{ "Node address" }</label>
                <input class="input mono" id={ADDRESS_ID} data-testid="live-address" type="text" inputmode="url"
                    list="live-recents" autocomplete="off" autocapitalize="off" spellcheck="false"
                    placeholder="127.0.0.1:7700" value={typed.clone()} {oninput}
                    aria-invalid={error.as_ref().map(|_| "true")} aria-describedby={error.as_ref().map(|_| "live-address-error")} />
                <datalist id="live-recents" data-testid="live-recents">
                    { for live.recents.iter().map(|label| html! { <option key={label.clone()} value={label.clone()} /> }) }
                </datalist>
            </div>
            <Button label="Connect" icon={IconName::Link} submits=true testid="live-connect"
                kind={if is_settled { ButtonKind::Plain } else { ButtonKind::Primary }} />
            if *connection.phase() != Phase::Idle {
                <Button label="Disconnect" testid="live-disconnect" onclick={on.reform(|()| Msg::Disconnect)} />
            }
            if connection.is_live() {
                { close("Cancel", "live-stay".into(), on.reform(|()| Msg::EditAddress(false))) }
            }
            if let Some(error) = error {
                <p class="field-error connect-error" id="live-address-error" role="alert" data-testid="live-address-error">{ error }</p>
            }
        </form>
    }
}

/// Renders the selector for the connected node. It lists `members` with their addresses, and an option to enter
/// another address.
pub(in crate::live) fn node_selector(
    mut members: Vec<(NodeId, String)>,
    view: &View,
    on: &Callback<Msg>,
) -> Html {
    sort_by(&mut members, |(a, _), (b, _)| natural_order(a.as_str(), b.as_str()));
    let current = if view.is_current() { view.node() } else { None };
    let label = |id: &NodeId| {
        let is_active = view.members.get(id).is_some_and(|member| member.view.status.is_active());
        if is_active { short(id) } else { format!("{} (unreachable)", short(id)) }
    };
    let mut options: Vec<Choice> =
        members.iter().map(|(id, _)| Choice::new(id.to_string(), label(id))).collect();
    options.push(Choice::new(OTHER, "Other address…"));
    let onchange = on.reform(move |name: String| match members.iter().find(|(id, _)| id.as_str() == name) {
        Some((_, address)) => Msg::ConnectTo(address.clone()),
        None => Msg::EditAddress(true),
    });
    let value = current.map(|id| AttrValue::from(id.to_string()));
    let fallback_label = value.clone().unwrap_or(AttrValue::Static("none"));
    html! {
        <div class="live-node-selector">
            <label for="live-node">{ "Connected to" }</label>
            <Select testid="live-node" id="live-node" value={value.unwrap_or_default()} {options} {fallback_label} {onchange} />
        </div>
    }
}

/// Renders the card that is shown until the first snapshot arrives. Above the sign-in form, it has only the address.
pub(in crate::live) fn welcome(live: &Live, on: &Callback<Msg>) -> Html {
    let connection = live.session.connection();
    let is_alone = connection.challenge().is_none();
    let is_connecting = *connection.phase() != Phase::Idle && connection.failure().is_none();
    html! {
        <div class="panel live-card">
            if is_alone {
                <h2>{ if is_connecting { "Connecting…" } else { "Connect to a cluster" } }</h2>
                <p class="muted">{ "Enter the address of any node, or paste a dashboard link." }</p>
            }
            { address_form(live, on) }
            if is_alone {
                <p>{ "To try Rumormill, start five nodes on this machine:" }</p>
                <ShellCommand testid="live-hint-demo" text="rumormill demo --scenario shop" />
                <p class="muted">
                    { "Or " }<a href={demo_address()}>{ "run the same demo in this tab" }</a>{ "." }
                </p>
            }
        </div>
    }
}
