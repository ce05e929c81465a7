//! The controls for writes and faults that the Lab adds to the viewer's inspector and node table.

use crate::browser::element;
use crate::lab::model::action::{Action, Form};
use crate::lab::model::faults::{FAULTS, Fault};
use crate::lab::model::keys::OTHER_ID;
use crate::protocol::NodeState;
use crate::ui::{Button, ButtonKind, IconName};
use yew::prelude::*;

/// Renders the inspector's controls for a node in `state`.
pub(crate) fn node_actions(state: NodeState, has_zones: bool, form: &Form, on: &Callback<Action>) -> Html {
    html! {
        <>
            <div class="buttons">
                { buttons(state, form, on, |fault| fault.icon.is_some()) }
                if has_zones {
                    <Button label="Isolate zone" icon={IconName::Cut} testid="zone-cut-off" title="Partition the node's zone from all others"
                        onclick={on.reform(|()| Action::CutZone)} />
                }
            </div>
            if state.is_up() {
                { write_form(form, on) }
                { more_actions(state, form, on) }
            }
        </>
    }
}

/// Renders the fault buttons in a row of the node table.
pub(crate) fn row_actions(node: u32, state: NodeState, on: &Callback<Action>) -> Html {
    let faults = FAULTS.iter().filter(|fault| fault.icon.is_some() && (fault.applies)(state));
    let buttons = faults.map(|fault| {
        html! {
            <Button label={fault.label} icon={fault.icon} icon_only=true testid={format!("{}-{node}", fault.name)}
                onclick={on.reform(move |()| Action::Fault(fault, Some(node)))} />
        }
    });
    buttons.collect()
}

/// Renders the form for writing a key or incrementing a counter on the selected node.
fn write_form(form: &Form, on: &Callback<Action>) -> Html {
    let submit = on.reform(|event: SubmitEvent| {
        event.prevent_default();
        Action::Write
    });
    let key = on.reform(|event: InputEvent| Action::Key(element::value(&event)));
    let value = on.reform(|event: InputEvent| Action::Value(element::value(&event)));
    let counter = on.reform(|event: InputEvent| Action::Counter(element::value(&event)));
    html! {
        <form class="write-form" onsubmit={submit}>
            <label class="sr-only" for="write-key">{ "Key" }</label>
            <input class="input" id="write-key" data-testid="write-key" value={form.key.clone()} oninput={key}
                autocomplete="off" spellcheck="false" />
            <span aria-hidden="true">{ "=" }</span>
            <label class="sr-only" for="write-value">{ "Value" }</label>
            <input class="input" id="write-value" data-testid="write-value" value={form.value.clone()}
                oninput={value} autocomplete="off" spellcheck="false" />
            <Button label="Write" icon={IconName::Write} shortcut="w" testid="write" submits=true />
            <label class="sr-only" for="counter-key">{ "Counter" }</label>
            <input class="input counter-key" id="counter-key" data-testid="counter-key"
                value={form.counter.clone()} oninput={counter} autocomplete="off" spellcheck="false" />
            <Button label="Increment" icon={IconName::Plus} shortcut="i" testid="increment"
                onclick={on.reform(|()| Action::Increment)} />
        </form>
    }
}

/// Renders a button for each fault that matches `is_wanted` and applies in `state`.
fn buttons(state: NodeState, form: &Form, on: &Callback<Action>, is_wanted: fn(&Fault) -> bool) -> Html {
    let button = |fault: &'static Fault| {
        let kind =
            if form.pending_link_fault == Some(fault) { ButtonKind::Primary } else { ButtonKind::Plain };
        html! {
            <Button label={fault.label} icon={fault.icon} testid={fault.name} shortcut={fault.key} title={fault.description} {kind}
                onclick={on.reform(move |()| Action::Fault(fault, None))} />
        }
    };
    FAULTS.iter().filter(|fault| is_wanted(fault) && (fault.applies)(state)).map(button).collect()
}

/// Renders the collapsed list of less common faults.
fn more_actions(state: NodeState, form: &Form, on: &Callback<Action>) -> Html {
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
                <input class="input other-node" id={OTHER_ID} value={form.other_node.clone()}
                    oninput={other} autocomplete="off" data-testid="other-node" />
                if form.pending_link_fault.is_some() {
                    <span class="muted" role="status" data-testid="other-asked">{ "Type its name and press Enter." }</span>
                }
            </div>
            { buttons(state, form, on, Fault::is_of_link) }
        </form>
    }
}
