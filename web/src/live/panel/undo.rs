//! The dialogs that preview and confirm the rollback of one change, of a prefix, or of a running rollout.

use crate::format::{counted, when};
use crate::live::api::{Api, parse, segment, use_get};
use crate::live::model::keys_tab::changes::{Undo, abort_warning, aborted_keys, replaced};
use crate::live::model::sources::rollouts::unconfirmed_abort_warning;
use crate::live::model::values::shown_key;
use crate::live::msg::Msg;
use crate::live::panel::cells::{note, some_of};
use crate::live::panel::confirm::{ConfirmDialog, Done};
use crate::live::panel::diff;
use crate::live::screen::Screen;
use rumormill_api::history::{KeyHistory, RollbackChange, RollbackView};
use rumormill_api::inventory::MachineState;
use serde_json::{Value, json};
use std::rc::Rc;
use yew::prelude::*;

/// Maximum number of keys whose diff a preview shows, and of further keys that it names.
const DIFFS_MAX: usize = 20;
const NAMED_MAX: usize = 500;

pub(in crate::live) fn undo_dialog(screen: &Rc<Screen>, undo: &Undo) -> Html {
    let screen = Rc::clone(screen);
    match undo.clone() {
        Undo::Change { key, id } => html! { <UndoChange {screen} name={key} {id} /> },
        Undo::Prefix { prefix, to_us } => html! { <UndoPrefix {screen} {prefix} {to_us} /> },
    }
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
pub(in crate::live) struct VersionProps {
    pub screen: Rc<Screen>,
    /// The key.
    pub name: String,
    /// The ID of the version.
    pub id: String,
}

/// Loads the versions of a key. The error is a message for the user, also while the request is pending.
#[hook]
pub(in crate::live) fn use_versions(screen: &Screen, key: &str) -> Rc<Result<KeyHistory, String>> {
    let route = format!("history/keys/{}?limit=1000", segment(key));
    let history = use_get(screen.history_api(), route, screen.store_revision);
    history.unwrap_or_else(|| Rc::new(Err("Loading…".to_owned())))
}

#[component]
fn UndoChange(VersionProps { screen, name, id }: &VersionProps) -> Html {
    let history = use_versions(screen, name);
    let question = format!("Undo this change of {}?", shown_key(name));
    let versions = match &*history {
        Ok(history) => &history.versions,
        Err(why) => return dialog(screen, question, note(why), None, ""),
    };
    let target = match replaced(versions, id) {
        Ok(target) => target,
        Err(why) => return dialog(screen, question, note(why), None, ""),
    };
    let current = &versions[0];
    let key = segment(name);
    let action = match target {
        Some(target) => {
            request(screen, "POST", format!("rollback/keys/{key}"), Some(json!({ "version": target.id })))
        }
        None => request(screen, "DELETE", format!("keys/{key}"), None),
    };
    let effect = match target {
        Some(target) => {
            format!("This restores the version of {} on all nodes.", when(target.at_us, screen.now_us))
        }
        None => "The change created the key, so this deletes it on all nodes.".to_owned(),
    };
    if current.value.as_ref() == target.and_then(|target| target.value.as_ref())
        && target.is_none_or(|target| target.binary == current.binary)
    {
        let text = if screen.view().queries.rollouts.is_running(name) {
            "The change has already been undone, but a rollout of the key is running. Abort it on the Overview tab."
        } else {
            "The change has already been undone."
        };
        return dialog(screen, question, note(text), None, "");
    }
    let preview = html! {
        <>
            <p>{ effect }</p>
            if current.id != *id { <p><b>{ "The key has changed again since. Those changes are undone too." }</b></p> }
            { running_rollout_notice(screen, name) }
            { hand_edit_notice(screen, name) }
            { diff::between(screen, Some(current), target) }
        </>
    };
    dialog(screen, question, preview, action, &current.id)
}

/// Explains what the rollback of `key` to a version does to its running rollout, if it has one.
pub(in crate::live) fn running_rollout_notice(screen: &Screen, key: &str) -> Html {
    html! {
        if screen.view().queries.rollouts.is_running(key) {
            <p>
                <b>{ "This also aborts the running rollout of the key." }</b>
                { " To keep the stable value, cancel this and only abort the rollout." }
            </p>
        }
    }
}

/// Lists the hand edits that a rollback of `key` replaces, if there are any.
pub(in crate::live) fn hand_edit_notice(screen: &Screen, key: &str) -> Html {
    let mut text = String::new();
    for machine in screen.view().queries.inventory.machines(key) {
        if machine.state == MachineState::Modified {
            text += if text.is_empty() { "This replaces the hand edits of " } else { ", " };
            text += &format!("{} on {}", shown_key(&machine.path), machine.node);
        }
    }
    html! { if !text.is_empty() { <p><b>{ text }</b></p> } }
}

/// Returns the `find_warning` of a dialog that rolls back.
pub(in crate::live) fn find_abort_warning() -> Callback<String, Option<&'static str>> {
    Callback::from(|response: String| abort_warning(&response))
}

#[derive(Clone, Debug, PartialEq, Properties)]
struct PrefixProps {
    screen: Rc<Screen>,
    prefix: String,
    to_us: u64,
}

#[component]
fn UndoPrefix(PrefixProps { screen, prefix, to_us }: &PrefixProps) -> Html {
    let plan = use_state(|| Err::<RollbackView, _>("Loading…".to_owned()));
    let set_plan = plan.setter();
    let dry_run = json!({ "prefix": prefix, "to_us": to_us, "dry_run": true });
    let dry_run = request(screen, "POST", "rollback".to_owned(), Some(dry_run));
    use_effect_with((), move |()| match dry_run {
        Some(dry_run) => dry_run.emit(Callback::from(move |body| {
            set_plan.set(parse(body).map_err(|why| format!("Cannot undo the changes: {why}")))
        })),
        None => set_plan.set(Err("A rollback needs a connection.".to_owned())),
    });
    let question =
        format!("Undo all changes under {} since {}?", shown_key(prefix), when(*to_us, screen.now_us));
    let plan = match &*plan {
        Ok(plan) => plan,
        Err(why) => return dialog(screen, question, note(why), None, ""),
    };
    if plan.aborted.is_none() && screen.view().queries.rollouts.is_running_under(prefix) {
        let why = "A rollout under the prefix is running, and a rollback on a node of 0.3.0 does not abort it. Abort it first.";
        return dialog(screen, question, note(why), None, "");
    }
    // The node rejects the request if it would no longer make the changes in the preview.
    let body = json!({ "prefix": prefix, "to_us": to_us, "plan": plan.plan });
    let action = if plan.changes.is_empty() && aborted_keys(plan).is_empty() {
        None
    } else {
        request(screen, "POST", "rollback".to_owned(), Some(body))
    };
    dialog(screen, question, preview(screen, plan), action, "")
}

fn preview(screen: &Screen, plan: &RollbackView) -> Html {
    let deleted = plan.changes.iter().filter(|change| change.deleted).count();
    let effect = format!(
        "This restores {} and deletes {} on all nodes. It undoes all later changes under the prefix, by any token.",
        counted(plan.changes.len() - deleted, "key", "keys"),
        counted(deleted, "key", "keys")
    );
    let item = |change: &RollbackChange| {
        let old = screen.view().register(&change.key).map(|entry| entry.value.clone());
        let diff = diff::of_key(screen.bundle_api(), &change.key, old, change.value.clone());
        html! { <li><p class="mono">{ shown_key(&change.key) }</p>{ hand_edit_notice(screen, &change.key) }{ diff }</li> }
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
            if !plan.skipped.is_empty() { <p>{ "These keys cannot be restored: " }{ some_of(skipped, DIFFS_MAX) }</p> }
            <ul class="live-list live-plan">
                { for plan.changes.iter().take(DIFFS_MAX).map(item) }
                if plan.changes.len() > DIFFS_MAX { <li>{ "Also " }{ some_of(others, NAMED_MAX) }</li> }
            </ul>
        </>
    }
}

fn request(
    screen: &Screen,
    method: &'static str,
    route: String,
    body: Option<Value>,
) -> Option<Callback<Done>> {
    let api: Api = screen.history_api()?;
    Some(Callback::from(move |done| api.send(method, &route, body.clone(), done)))
}

/// Renders the dialog. Without an action, it cannot be confirmed.
fn dialog(
    screen: &Screen,
    question: String,
    body: Html,
    action: Option<Callback<Done>>,
    guard: &str,
) -> Html {
    let is_blocked = action.is_none();
    html! {
        <ConfirmDialog label="Undo" {question} testid="live-confirm" guard={guard.to_owned()} {is_blocked} find_warning={find_abort_warning()}
            action={action.unwrap_or_default()} onclose={screen.send(|| Msg::Modal(None))}>{ body }</ConfirmDialog>
    }
}
