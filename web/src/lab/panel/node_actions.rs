//! Buttons for node faults.

use crate::browser::element;
use crate::lab::model::action::{Action, Form};
use crate::lab::model::faults::{FAULTS, Fault};
use crate::lab::model::keys::OTHER_ID;
use crate::protocol::NodeState;
use crate::ui::{Button, ButtonKind};
use yew::prelude::*;

/// Renders a button for each fault that matches `is_wanted` and applies in `state`.
pub(in crate::lab) fn buttons(
    state: NodeState,
    form: &Form,
    on: &Callback<Action>,
    is_wanted: fn(&Fault) -> bool,
) -> Html {
    let button = |fault: &'static Fault| {
        let kind = if form.between == Some(fault) { ButtonKind::Primary } else { ButtonKind::Plain };
        html! {
            <Button label={fault.label} icon={fault.icon} testid={fault.name} shortcut={fault.key} title={fault.about} {kind}
                onclick={on.reform(move |()| Action::Fault(fault, None))} />
        }
    };
    FAULTS.iter().filter(|fault| is_wanted(fault) && (fault.applies)(state)).map(button).collect()
}

/// Renders the collapsed list of less common faults.
pub(in crate::lab) fn node_actions(state: NodeState, form: &Form, on: &Callback<Action>) -> Html {
    html! {
        <details class="node-acts" data-testid="node-acts">
            <summary>{ "More actions" }</summary>
            <div class="buttons">
                { buttons(state, form, on, |fault| fault.icon.is_none() && !fault.is_of_link()) }
                <Button label="Delete key" testid="delete-key" shortcut="d" title="Delete the key entered in the form"
                    onclick={on.reform(|()| Action::DeleteKey)} />
                <Button label="Drop next" testid="drop-next" shortcut="x" title="Discard the next in-flight message to or from this node"
                    onclick={on.reform(|()| Action::DropNext)} />
            </div>
            { with_other(state, form, on) }
        </details>
    }
}

/// Renders the buttons for faults between two nodes, and the "Other node" field that names the second node.
/// If the user chose such a fault by keyboard shortcut, submitting the field applies that fault.
fn with_other(state: NodeState, form: &Form, on: &Callback<Action>) -> Html {
    let other = on.reform(|event: InputEvent| Action::Other(element::value(&event)));
    let named = on.reform(|event: SubmitEvent| {
        event.prevent_default();
        Action::OtherNamed
    });
    html! {
        <form class="buttons" onsubmit={named}>
            <div class="with-other">
                <label for={OTHER_ID}>{ "Other node" }</label>
                <input class="input other-node" id={OTHER_ID} value={form.other.clone()}
                    oninput={other} autocomplete="off" data-testid="other-node" />
                if form.between.is_some() {
                    <span class="muted" role="status" data-testid="other-asked">{ "Type its name and press Enter." }</span>
                }
            </div>
            { buttons(state, form, on, Fault::is_of_link) }
        </form>
    }
}
