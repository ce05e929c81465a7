//! Through which node the user looks: an address that is typed, or one of the members. It passes on what was said and
//! judges nothing.

use crate::live::model::words::short;
use crate::{
    browser::element,
    ui::{Button, ButtonKind, IconName, Select},
};
use rumormill_core::NodeId;
use yew::prelude::*;

/// The `id` of the field for the address.
pub(in crate::live) const ADDRESS_ID: &str = "live-address";

/// Props of [`ConnectBar`].
#[derive(Clone, Debug, PartialEq, Properties)]
pub(in crate::live) struct ConnectBarProps {
    /// What the address field holds.
    pub typed: String,
    /// What is wrong with it.
    pub error: Option<AttrValue>,
    /// Addresses that were connected to lately.
    pub recents: Vec<String>,
    /// Is a connection wanted?
    pub is_wanted: bool,
    /// Does the field name the node to which there is a connection?
    pub is_present: bool,
    /// The field changed.
    pub on_typed: Callback<String>,
    /// Connect to what the field holds.
    pub on_connect: Callback<()>,
    /// End the connection.
    pub on_disconnect: Callback<()>,
    /// No other node is wanted after all.
    pub on_close: Callback<()>,
}

/// The row.
#[component]
pub(in crate::live) fn ConnectBar(props: &ConnectBarProps) -> Html {
    let onsubmit = props.on_connect.reform(|event: SubmitEvent| event.prevent_default());
    let oninput = props.on_typed.reform(|event: InputEvent| element::value(&event));
    let is_wrong = props.error.is_some();
    html! {
        <form class="connect" {onsubmit} novalidate=true aria-label="Connection">
            <div class="connect-field">
                <label class="connect-label" for="live-address">{ "Node" }</label>
                <input class="input mono" id={ADDRESS_ID} data-testid="live-address" type="text" inputmode="url"
                    list="live-recents" autocomplete="off" autocapitalize="off" spellcheck="false"
                    placeholder="127.0.0.1:7700" value={props.typed.clone()} {oninput}
                    aria-invalid={is_wrong.then_some("true")}
                    aria-describedby={is_wrong.then_some("live-address-error")} />
                <datalist id="live-recents" data-testid="live-recents">
                    { for props.recents.iter().map(|label| html! { <option key={label.clone()} value={label.clone()} /> }) }
                </datalist>
            </div>
            <Button label="Connect" icon={IconName::Link} submits=true testid="live-connect"
                kind={if props.is_present { ButtonKind::Plain } else { ButtonKind::Primary }} />
            if props.is_present {
                <Button label="Stay here" icon={IconName::Close} icon_only=true kind={ButtonKind::Quiet} testid="live-stay"
                    onclick={props.on_close.clone()} />
            }
            if props.is_wanted {
                <Button label="Disconnect" kind={ButtonKind::Plain} testid="live-disconnect"
                    onclick={props.on_disconnect.clone()} />
            }
            if let Some(error) = &props.error {
                <p class="field-error connect-error" id="live-address-error" role="alert"
                    data-testid="live-address-error">{ error }</p>
            }
        </form>
    }
}

/// What stands in the list for an address that no member has.
const OTHER: &str = "…";

/// The choice of the node whose view is shown: among the members that can be looked through, or another address.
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
