//! The dialogs that preview and confirm the rollback of one key, of a prefix, or of a running rollout.
//!
//! The node supplies each preview as a dry run, and rejects the rollback if it would no longer make those changes.

use crate::format::{counted, when};
use crate::live::api::{parse, segment};
use crate::live::model::keys_tab::changes::{Undo, abort_warning, aborted_keys};
use crate::live::model::labels;
use crate::live::model::sources::rollouts::unconfirmed_abort_warning;
use crate::live::model::values::shown_key;
use crate::live::msg::Msg;
use crate::live::panel::cells::{note, some_of};
use crate::live::panel::confirm::{ConfirmDialog, Done, irreversible_notice};
use crate::live::panel::diff;
use crate::live::screen::Screen;
use rumormill_api::history::{RollbackChange, RollbackView};
use rumormill_api::inventory::MachineState;
use serde_json::{Value, json};
use std::rc::Rc;
use yew::prelude::*;

/// Maximum number of keys whose diff a preview shows, and of further keys that it names.
const DIFFS_MAX: usize = 20;
const NAMED_MAX: usize = 500;

pub(in crate::live) fn undo_dialog(screen: &Rc<Screen>, undo: &Undo) -> Html {
    html! { <UndoDialog screen={Rc::clone(screen)} undo={undo.clone()} /> }
}

/// Renders the dialog that aborts a rollout. It outlives the rollout's row, so that it can show a warning.
pub(in crate::live) fn abort_dialog(screen: &Screen, key: &str, id: &str) -> Html {
    // The ID prevents the abort of a later rollout, which the user has not seen.
    let route = format!("rollouts/{}?id={}", segment(key), segment(id));
    let api = screen.rollout_api().cloned();
    let action = Callback::from(move |done: Done| match &api {
        Some(api) => api.send("DELETE", &route, None, done),
        None => done.emit(Err("an abort needs a connection".to_owned())),
    });
    let find_warning = Callback::from(|response: String| unconfirmed_abort_warning(&response));
    html! {
        <ConfirmDialog label="Abort" question={format!("Abort the rollout of {}?", shown_key(key))} testid="live-confirm"
            {action} {find_warning} onclose={screen.send(|| Msg::Modal(None))}>
            <p>{ "The nodes return to the stable value, unless the rollout commits first." }</p>
        </ConfirmDialog>
    }
}

#[derive(Clone, Debug, PartialEq, Properties)]
struct UndoProps {
    screen: Rc<Screen>,
    undo: Undo,
}

#[component]
fn UndoDialog(UndoProps { screen, undo }: &UndoProps) -> Html {
    let plan = use_state(|| Err::<RollbackView, _>("Loading…".to_owned()));
    let set_plan = plan.setter();
    let dry_run = request(screen, undo, "dry_run", json!(true));
    use_effect_with(undo.clone(), move |_| match dry_run {
        Some(dry_run) => dry_run.emit(Callback::from(move |body| {
            set_plan.set(parse(body).map_err(|why| format!("Cannot roll back: {why}")))
        })),
        None => set_plan.set(Err("A rollback needs a connection.".to_owned())),
    });
    let (body, action) = match &*plan {
        Err(why) => (note(why), None),
        Ok(plan) => {
            let has_effect = match undo {
                Undo::Prefix { .. } => !plan.changes.is_empty() || !aborted_keys(plan).is_empty(),
                _ => !plan.changes.is_empty(),
            };
            let action = if has_effect { request(screen, undo, "plan", json!(plan.plan)) } else { None };
            (preview(screen, undo, plan), action)
        }
    };
    let label = if matches!(undo, Undo::Restore { .. }) { "Restore this version" } else { "Undo" };
    let guard = match undo {
        Undo::Change { key, .. } | Undo::Restore { key, .. } => {
            screen.view().register(key).map(|entry| entry.version.clone())
        }
        Undo::Prefix { .. } => None,
    };
    let is_blocked = action.is_none();
    let find_warning = Callback::from(|response: String| abort_warning(&response));
    html! {
        <ConfirmDialog {label} question={question(screen, undo)} testid="live-confirm" guard={guard.unwrap_or_default()} {is_blocked} {find_warning}
            action={action.unwrap_or_default()} onclose={screen.send(|| Msg::Modal(None))}>{ body }</ConfirmDialog>
    }
}

fn question(screen: &Screen, undo: &Undo) -> String {
    match undo {
        Undo::Change { key, .. } => format!("Undo this change of {}?", shown_key(key)),
        Undo::Restore { key, at_us, .. } => {
            format!("Restore {} to its version of {}?", shown_key(key), when(*at_us, screen.now_us))
        }
        Undo::Prefix { prefix, to_us } => {
            format!("Undo all changes under {} since {}?", shown_key(prefix), when(*to_us, screen.now_us))
        }
    }
}

/// Returns the rollback's request with one more field, or `None` without a connection.
fn request(screen: &Screen, undo: &Undo, field: &str, value: Value) -> Option<Callback<Done>> {
    let key_route = |key: &str| format!("rollback/keys/{}", segment(key));
    let (route, mut body) = match undo {
        Undo::Change { key, id } => (key_route(key), json!({ "version": id, "before": true })),
        Undo::Restore { key, id, .. } => (key_route(key), json!({ "version": id })),
        Undo::Prefix { prefix, to_us } => {
            ("rollback".to_owned(), json!({ "prefix": prefix, "to_us": to_us }))
        }
    };
    body[field] = value;
    let api = screen.history_api()?;
    Some(Callback::from(move |done| api.send("POST", &route, Some(body.clone()), done)))
}

fn preview(screen: &Screen, undo: &Undo, plan: &RollbackView) -> Html {
    let (Undo::Change { id, .. } | Undo::Restore { id, .. }) = undo else {
        return prefix_preview(screen, plan);
    };
    let is_undo = matches!(undo, Undo::Change { .. });
    let has_rollout = !aborted_keys(plan).is_empty();
    let Some(change) = plan.changes.first() else {
        let text =
            if is_undo { "The change has already been undone." } else { "The key already has this value." };
        return html! {
            <>{ note(text) } if has_rollout { { note("A rollout of the key is running. Abort it on the Overview tab.") } }</>
        };
    };
    let effect = match &change.version {
        Some(version) => {
            format!("This writes version {version} again, which makes these changes on all nodes:")
        }
        None => "The change created the key, so this deletes it on all nodes.".to_owned(),
    };
    let has_later_change =
        is_undo && change.replaced.as_ref().is_some_and(|replaced| replaced.version != *id);
    html! {
        <>
            <p>{ effect }</p>
            if has_later_change { <p><b>{ "The key has changed again since. Those changes are undone too." }</b></p> }
            if has_rollout {
                <p>
                    <b>{ "This also aborts the running rollout of the key." }</b>
                    { " To keep the stable value, cancel this and only abort the rollout." }
                </p>
            }
            { change_preview(screen, change) }
        </>
    }
}

/// Renders the differences between the key's present value and the restored one.
fn change_preview(screen: &Screen, change: &RollbackChange) -> Html {
    let replaced = change.replaced.as_ref();
    let old = replaced.map(|replaced| replaced.value.clone());
    html! {
        <>
            { hand_edit_notice(screen, &change.key) }
            if has_ttl(change) { { irreversible_notice(labels::TTL_WITHOUT_HISTORY) } }
            if replaced.is_some_and(|replaced| replaced.binary) { <p class="muted">{ "The old value is binary." }</p> }
            if change.binary { <p class="muted">{ "The new value is binary." }</p> }
            { diff::of_key(screen.bundle_api(), &change.key, old, change.value.clone()) }
        </>
    }
}

fn has_ttl(change: &RollbackChange) -> bool {
    change.replaced.as_ref().is_some_and(|replaced| replaced.has_ttl)
}

/// Lists the hand edits that a rollback of `key` replaces, if there are any.
fn hand_edit_notice(screen: &Screen, key: &str) -> Html {
    let mut text = String::new();
    for machine in screen.view().queries.inventory.machines(key) {
        if machine.state == MachineState::Modified {
            text += if text.is_empty() { "This replaces the hand edits of " } else { ", " };
            text += &format!("{} on {}", shown_key(&machine.path), machine.node);
        }
    }
    html! { if !text.is_empty() { <p><b>{ text }</b></p> } }
}

fn prefix_preview(screen: &Screen, plan: &RollbackView) -> Html {
    let deleted = plan.changes.iter().filter(|change| change.deleted).count();
    let effect = format!(
        "This restores {} and deletes {} on all nodes. It undoes all later changes under the prefix, by any token.",
        counted(plan.changes.len() - deleted, "key", "keys"),
        counted(deleted, "key", "keys")
    );
    let item = |change: &RollbackChange| {
        html! { <li><p class="mono">{ shown_key(&change.key) }</p>{ change_preview(screen, change) }</li> }
    };
    let others = plan.changes.iter().skip(DIFFS_MAX).map(|change| shown_key(&change.key).into());
    let aborted = aborted_keys(plan);
    let skipped = plan.skipped.iter().map(|key| format!("{} ({})", shown_key(&key.key), key.reason).into());
    html! {
        <>
            <p>{ effect }</p>
            if !aborted.is_empty() {
                <p><b>{ "It aborts the running rollouts of " }{ some_of(aborted.iter().map(|key| shown_key(key).into()), NAMED_MAX) }</b></p>
            }
            if plan.changes.iter().skip(DIFFS_MAX).any(has_ttl) {
                { irreversible_notice("Some of the further keys have a value with a TTL, which no history keeps.") }
            }
            if !plan.skipped.is_empty() { <p>{ "These keys cannot be restored: " }{ some_of(skipped, DIFFS_MAX) }</p> }
            <ul class="live-list live-plan">
                { for plan.changes.iter().take(DIFFS_MAX).map(item) }
                if plan.changes.len() > DIFFS_MAX { <li>{ "Also " }{ some_of(others, NAMED_MAX) }</li> }
            </ul>
        </>
    }
}
