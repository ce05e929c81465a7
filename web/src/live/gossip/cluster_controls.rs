//! The controls for a user's own keys and nodes. A write and a change of settings each go through a dialog.

use crate::browser::element;
use crate::format::age;
use crate::live::model::keys_tab::draft::Draft;
use crate::live::model::labels;
use crate::live::model::link::Link;
use crate::live::model::values::value_from;
use crate::live::msg::{Modal, Msg};
use crate::live::panel::cells::{preview, write_warning};
use crate::live::panel::confirm::irreversible_notice;
use crate::live::screen::{Screen, ScreenProps};
use crate::live::session::clock_ms;
use crate::ui::{Button, ButtonKind, Dialog, TextField};
use rumormill_api::exact::Command;
use std::rc::Rc;
use yew::prelude::*;

/// The key that the dialog proposes. It is never the observed key, which an application may read.
const PROPOSED_KEY: &str = "gossip/test";

#[component]
pub(super) fn ClusterControls(ScreenProps { screen }: &ScreenProps) -> Html {
    let is_writing = use_state_eq(|| false);
    let set_writing = |value: bool| {
        let setter = is_writing.setter();
        Callback::from(move |()| setter.set(value))
    };
    let typed = use_state_eq(String::new);
    let set_typed = typed.setter();
    use_effect_with(screen.link.key.clone(), move |key| set_typed.set(key.clone().unwrap_or_default()));
    let set_typed = typed.setter();
    let oninput = Callback::from(move |event: InputEvent| set_typed.set(element::value(&event)));
    let link = screen.link.clone();
    let onchange = screen.on.reform(move |event: Event| {
        let key = element::value(&event);
        Msg::Open(Link { key: (!key.is_empty()).then_some(key), ..link.clone() })
    });
    html! {
        <>
            <div class="field">
                <label class="field-label" for="gossip-key">{ "Key" }</label>
                <input class="input" id="gossip-key" placeholder="The latest one written" value={(*typed).clone()} {oninput} {onchange}
                    autocomplete="off" spellcheck="false" data-testid="gossip-key" />
            </div>
            <div class="buttons">
                if screen.can_write {
                    <Button label="Write…" kind={ButtonKind::Primary} testid="gossip-write" onclick={set_writing(true)} />
                }
                if screen.admin_api().is_some() {
                    <Button label="Change settings…" testid="gossip-configure" onclick={screen.send(|| Msg::Modal(Some(Modal::Configure)))} />
                }
            </div>
            if *is_writing { <WriteDialog screen={Rc::clone(screen)} onclose={set_writing(false)} /> }
        </>
    }
}

#[derive(PartialEq, Properties)]
struct WriteDialogProps {
    screen: Rc<Screen>,
    onclose: Callback<()>,
}

#[component]
fn WriteDialog(WriteDialogProps { screen, onclose }: &WriteDialogProps) -> Html {
    let scope = screen.claims.prefixes.first().map_or("", String::as_str);
    let key = use_state(|| format!("{scope}{PROPOSED_KEY}"));
    let value = use_state(|| "hello".to_owned());
    let edit = |field: &UseStateHandle<String>| {
        let setter = field.setter();
        Callback::from(move |text| setter.set(text))
    };
    let view = screen.view();
    // The editor's rules decide the key and its TTL.
    let mut draft = Draft::default();
    draft.set_key((*key).clone(), &view);
    let target = draft.effective_key(&view);
    let ttl_ms = draft.left_ms(&view, clock_ms());
    let command = if draft.replaces_values(&view) {
        Command::Put { key: target.clone(), value: value_from(&value) }
    } else {
        Command::Set { key: target.clone(), value: value_from(&value) }
    };
    let link = Link { key: Some(target.clone()), ..screen.link.clone() };
    let on = screen.on.clone();
    let onclick = onclose.reform(move |()| {
        on.emit(Msg::Open(link.clone()));
        on.emit(Msg::Write((command.clone(), ttl_ms)));
    });
    let current = view.entries_of(&target).next();
    let mismatch = draft.kind_mismatch(&view);
    let (label, kind) = if current.is_some() && mismatch.is_none() {
        ("Replace", ButtonKind::Danger)
    } else {
        ("Write", ButtonKind::Primary)
    };
    html! {
        <Dialog title="Write a value to all nodes" testid="gossip-dialog" onclose={onclose.clone()}>
            <TextField label="Key" id="gossip-write-key" value={(*key).clone()} oninput={edit(&key)} />
            <TextField label="Value" id="gossip-write-value" value={(*value).clone()} oninput={edit(&value)} />
            if let Some(entry) = current {
                <p class="gossip-value">{ "The current value is " }{ preview(&target, &entry.value) }</p>
            }
            { for view.register(&target).and_then(labels::missing_history).map(irreversible_notice) }
            if let Some(ttl_ms) = ttl_ms { <p>{ format!("The new value keeps the TTL, and expires in {}.", age(ttl_ms)) }</p> }
            if let Some(mismatch) = &mismatch { <p class="field-error" role="alert">{ mismatch }</p> }
            { write_warning(screen) }
            <div class="buttons">
                <Button {label} {kind} disabled={target.is_empty() || mismatch.is_some() || !screen.can_write} testid="gossip-send" {onclick} />
                <Button label="Cancel" testid="gossip-cancel" onclick={onclose.clone()} />
            </div>
        </Dialog>
    }
}
