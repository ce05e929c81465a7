//! The controls for choosing the observed node, by address or from the member list. They forward the user's
//! input without validating it.

use crate::live::component::Live;
use crate::live::model::words::short;
use crate::live::msg::Msg;
use crate::live::panel::status::is_wanted;
use crate::{
    browser::element,
    ui::{Button, ButtonKind, IconName, Select, close},
};
use rumormill_core::NodeId;
use yew::prelude::*;

/// The HTML `id` of the address field.
pub(in crate::live) const ADDRESS_ID: &str = "live-address";

pub(in crate::live) fn connect_bar(live: &Live, on: &Callback<Msg>) -> Html {
    let connection = live.session.connection();
    let is_present =
        connection.is_live() && connection.address().is_some_and(|address| address.label() == live.typed);
    let onsubmit = on.reform(|event: SubmitEvent| {
        event.prevent_default();
        Msg::Connect
    });
    let oninput = on.reform(|event: InputEvent| Msg::Typed(element::value(&event)));
    let is_wrong = live.error.is_some();
    html! {
        <form class="connect" {onsubmit} novalidate=true aria-label="Connection">
            <div class="connect-field">
                <label class="connect-label" for="live-address">{ "Node" }</label>
                <input class="input mono" id={ADDRESS_ID} data-testid="live-address" type="text" inputmode="url"
                    list="live-recents" autocomplete="off" autocapitalize="off" spellcheck="false"
                    placeholder="127.0.0.1:7700" value={live.typed.clone()} {oninput}
                    aria-invalid={is_wrong.then_some("true")}
                    aria-describedby={is_wrong.then_some("live-address-error")} />
                <datalist id="live-recents" data-testid="live-recents">
                    { for live.recents.iter().map(|label| html! { <option key={label.clone()} value={label.clone()} /> }) }
                </datalist>
            </div>
            <Button label="Connect" icon={IconName::Link} submits=true testid="live-connect"
                kind={if is_present { ButtonKind::Plain } else { ButtonKind::Primary }} />
            if is_present {
                { close("Stay here", "live-stay".into(), on.reform(|()| Msg::Here)) }
            }
            if is_wanted(connection.phase()) {
                <Button label="Disconnect" kind={ButtonKind::Plain} testid="live-disconnect"
                    onclick={on.reform(|()| Msg::Disconnect)} />
            }
            if let Some(error) = &live.error {
                <p class="field-error connect-error" id="live-address-error" role="alert"
                    data-testid="live-address-error">{ error }</p>
            }
        </form>
    }
}

/// The option value for "Another address" in the node selector.
const OTHER: &str = "…";

/// Renders the selector for the observed node, which lists the reachable members and an option to enter
/// another address.
pub(in crate::live) fn seen_from(
    members: Vec<(NodeId, AttrValue)>,
    seen_through: Option<&NodeId>,
    on_connect_to: Callback<String>,
    on_other: Callback<()>,
) -> Html {
    let mut options: Vec<(AttrValue, AttrValue)> =
        members.iter().map(|(id, _)| (id.to_string().into(), short(id).into())).collect();
    options.push((OTHER.into(), "Another address".into()));
    let onchange =
        Callback::from(move |name: String| match members.iter().find(|(id, _)| id.as_str() == name) {
            Some((_, address)) => on_connect_to.emit(address.to_string()),
            None => on_other.emit(()),
        });
    let value = seen_through.map(|id| AttrValue::from(id.to_string()));
    let otherwise = value.clone().unwrap_or(AttrValue::Static("choose a member"));
    html! {
        <div class="picture-source live-from">
            <label for="live-through">{ "Seen from" }</label>
            <Select testid="live-through" id="live-through" value={value.unwrap_or_default()} {options} {otherwise} {onchange} />
        </div>
    }
}
