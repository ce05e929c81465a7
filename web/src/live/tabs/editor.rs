//! The form that sets a key, increments a counter or adds an element to a set, and shows the outcomes of the
//! latest requests.

use crate::browser::element;
use crate::live::model::keys_tab::draft::{Draft, Operation, hint, is_like_json};
use crate::live::model::keys_tab::text_format::Format;
use crate::live::model::labels;
use crate::live::model::link::Tab;
use crate::live::model::shortcuts::KEY_FIELD_ID;
use crate::live::model::sources::requests::{Outcome, WriteRequest};
use crate::live::model::state::View;
use crate::live::model::values::{array_elements, shown_key, summary_text, value_from};
use crate::live::msg::Msg;
use crate::live::panel::cells::{self, first_line};
use crate::live::panel::code_field::LineNumbers;
use crate::live::panel::confirm::{ConfirmDialog, Done, irreversible_notice};
use crate::live::panel::diff::Diff;
use crate::live::panel::start_rollout::StartRollout;
use crate::live::screen::{Screen, ScreenProps};
use crate::live::session::clock_ms;
use crate::ui::{Button, ButtonKind, Choice, Latest, Segmented, TextField, isolate_bidi, use_latest};
use rumormill_api::Role;
use rumormill_api::exact::{Command, Json};
use std::rc::Rc;
use yew::prelude::*;

/// Number of recent requests whose outcomes can be shown. The latest one is shown, and older ones only if
/// they have no response.
const OUTCOMES_MAX: usize = 3;

#[derive(Debug, Default)]
struct State {
    draft: Draft,
    /// The error that prevented the last submission.
    error: Option<String>,
    /// The key that the draft was loaded from.
    loaded_key: Option<String>,
    /// The version and the value that the key had then.
    loaded_version: Option<String>,
    /// Whether the editor has sent a write and will select its key once it has succeeded.
    is_saving: bool,
    /// The unsaved drafts of other keys. `None` is the form for a new key.
    unsaved_drafts: Vec<UnsavedDraft>,
    /// The latest request that had completed when the selection changed. Its outcome is shown only for its own key.
    seen_request: Option<u64>,
    shows_rollout_dialog: bool,
    /// Whether the dialog that confirms the replacement of a multi-value register is open.
    shows_replace_dialog: bool,
}

/// The draft of a key that is not selected.
#[derive(Debug)]
struct UnsavedDraft {
    key: Option<String>,
    draft: Draft,
}

#[component]
pub(super) fn Editor(ScreenProps { screen }: &ScreenProps) -> Html {
    let state = use_latest(State::default);
    {
        let state = state.clone();
        let screen = Rc::clone(screen);
        use_effect(move || follow_selection(&state, &screen));
    }
    let edit = |edit: fn(&mut Draft, String, &View)| {
        let state = state.clone();
        let model = screen.model.clone();
        Callback::from(move |text| {
            state.change(|state| {
                edit(&mut state.draft, text, &model.borrow());
                state.draft.is_edited = true;
                state.error = None;
            });
        })
    };
    let on_input = |change| edit(change).reform(|event: InputEvent| element::value(&event));
    let on_operation = edit(|draft, name, view| {
        let (operation, content) = match name.as_str() {
            "counter" => (Operation::Increment, "1"),
            "set" => (Operation::Insert, ""),
            _ => (Operation::Set, ""),
        };
        draft.operation = operation;
        draft.content = content.to_owned();
        draft.ttl_s = None;
        draft.format = Format::Detect;
        draft.set_key(draft.key.clone(), view);
    });
    let on_format = {
        let state = state.clone();
        Callback::from(move |name: AttrValue| {
            let switch = if name == "json" { Draft::switch_to_json } else { Draft::switch_to_text };
            state.change(|state| switch(&mut state.draft));
        })
    };
    let onsubmit = {
        let state = state.clone();
        let screen = Rc::clone(screen);
        Callback::from(move |event: SubmitEvent| {
            event.prevent_default();
            if !screen.can_write {
                return;
            }
            let replaces_values = state.get().draft.replaces_values(&screen.view());
            if replaces_values {
                state.change(|state| {
                    state.shows_replace_dialog = true;
                    // Another client's write must not replace the value that the dialog previews.
                    state.draft.is_edited = true;
                });
            } else {
                submit(&state, &screen);
            }
        })
    };
    let State { draft, error, seen_request, .. } = &*state.get();
    let view = screen.view();
    let is_multiline = draft.operation == Operation::Set;
    let onkeydown =
        Callback::from(move |event: KeyboardEvent| element::submit_by_enter(&event, is_multiline));
    let is_new = screen.link.key.as_ref().is_none_or(|key| view.entries_of(key).next().is_none());
    let sets_new_key = is_new && draft.is_edited && draft.operation == Operation::Set;
    let replaced = if sets_new_key { view.register(&draft.effective_key(&view)) } else { None };
    let on_discard = {
        let state = state.clone();
        Callback::from(move |()| {
            state.change(|state| {
                state.draft.is_edited = false;
                state.loaded_version = Some(String::new());
            })
        })
    };
    let (kind, label, verb) = match draft.operation {
        Operation::Set if replaced.is_some() => ("register", "Value", "Overwrite"),
        Operation::Set => ("register", "Value", "Save"),
        Operation::Increment => ("counter", "Amount", "Increment"),
        Operation::Insert => ("set", "Element", "Add"),
    };
    let left_s = draft.left_ms(&view, clock_ms()).map(|ms| ms.div_ceil(1_000).to_string());
    // After a validation error, the previous request's outcome would look like success.
    let is_listed = |(at, request): &(usize, &WriteRequest)| {
        let is_relevant =
            screen.link.key.as_deref() == Some(request.command.key()) || *seen_request != Some(request.id);
        (*at == 0 && error.is_none() && is_relevant && !request.is_superseded)
            || matches!(request.outcome, Outcome::Pending | Outcome::Unknown)
    };
    let outcomes = view.requests.iter().take(OUTCOMES_MAX).enumerate().filter(is_listed);
    let form = html! {
        <form class="live-editor" {onsubmit} {onkeydown} novalidate=true aria-label="Write">
            { cells::write_warning(screen) }
            <div class="live-editor-row" hidden={!is_new}>
                <div class="field">
                    <label class="field-label" for={KEY_FIELD_ID}>{ "Key" }</label>
                    <input class="input mono" type="text" id={KEY_FIELD_ID} placeholder="config/color" value={draft.key.clone()} oninput={on_input(Draft::set_key)}
                        autocomplete="off" autocapitalize="off" spellcheck="false" data-testid="live-key" />
                </div>
                <Segmented label="Type" shows_label=true name="live-type" value={kind} onchange={on_operation.reform(|name: AttrValue| name.to_string())}
                    choices={vec![Choice::new("register", "Register"), Choice::new("counter", "Counter"), Choice::new("set", "Set")]} />
            </div>
            <div class="field">
                <div class="live-code-head">
                    <label class="field-label" for="live-content">{ label }</label>
                    if is_multiline { { format_switch(draft, on_format) } }
                </div>
                <div class={classes!("live-code", "mono", is_multiline.then_some("is-multiline"))}><div>
                    <LineNumbers text={draft.content.clone()} />
                    <textarea id="live-content" value={draft.content.clone()} oninput={on_input(|draft, text, _| draft.content = text)}
                        dir={if is_like_json(&draft.content) { "ltr" } else { "auto" }} readonly={screen.claims.role < Role::Write}
                        autocomplete="off" autocapitalize="off" spellcheck="false" data-testid="live-content" aria-describedby="live-write-help" />
                </div></div>
            </div>
            <div class="live-editor-actions">
                if is_multiline && !draft.is_multi_value(&view) {
                    <TextField label="TTL (optional)" id="live-ttl" unit="s" is_number=true value={draft.ttl_s.clone().or(left_s).unwrap_or_default()}
                        oninput={edit(|draft, text, _| draft.ttl_s = Some(text))} />
                }
                <Button label={verb} kind={ButtonKind::Primary} submits=true disabled={!screen.can_write} testid="live-write-send"
                    title={is_multiline.then_some("Save (Ctrl+Enter)")} />
                if !is_new { { rollout_button(&state, screen) } }
                if draft.is_edited && !is_new && is_multiline {
                    <Button label="Discard changes" kind={ButtonKind::Quiet} testid="live-discard" onclick={on_discard} />
                }
                if let Some(error) = error {
                    <p class="field-error" id="live-write-help" role="alert" data-testid="live-write-error">{ error }</p>
                } else {
                    <p class="field-hint" id="live-write-help">
                        { match screen.can_write {
                            true if let Some(entry) = replaced => format!("This key exists, with the value {}", first_line(&summary_text(&entry.key, &entry.value))),
                            true => hint(draft, &view),
                            false if screen.claims.role < Role::Write => "Writing needs the role write or admin.".to_owned(),
                            false => "Writing needs a connection.".to_owned(),
                        } }
                    </p>
                }
            </div>
            { unsaved_changes(draft) }
            <div role="status"><ul class="outcomes">{ for outcomes.map(|(_, request)| outcome(request, &view)) }</ul></div>
        </form>
    };
    // Inside the form, Enter in a field of the dialog would save the value on all nodes.
    html! { <>{ form }{ rollout_dialog(&state, screen) }{ replace_dialog(&state, screen) }</> }
}

fn rollout_button(state: &Latest<State>, screen: &Screen) -> Html {
    if screen.rollout_api().is_none() || !state.get().draft.can_roll_out(&screen.view()) {
        return Html::default();
    }
    let state = state.clone();
    let model = screen.model.clone();
    let onclick = Callback::from(move |()| {
        state.change(|state| {
            state.error = state.draft.rollout_error(&model.borrow());
            state.shows_rollout_dialog = state.error.is_none();
            // Another client's write must not replace the value that the dialog previews.
            state.draft.is_edited = true;
        });
    });
    html! { <Button label="Roll out" title="Apply the value in waves, and revert it if a node fails" testid="live-roll-out" {onclick} /> }
}

fn rollout_dialog(state: &Latest<State>, screen: &Rc<Screen>) -> Html {
    let State { draft, shows_rollout_dialog, .. } = &*state.get();
    if !shows_rollout_dialog || screen.link.tab != Tab::Keys {
        return Html::default();
    }
    let state = state.clone();
    let onclose = Callback::from(move |()| state.change(|state| state.shows_rollout_dialog = false));
    html! {
        <StartRollout screen={Rc::clone(screen)} name={draft.key.clone()} value={draft.value()} original={draft.original.clone()} {onclose} />
    }
}

fn replace_dialog(state: &Latest<State>, screen: &Rc<Screen>) -> Html {
    let State { draft, shows_replace_dialog, .. } = &*state.get();
    if !shows_replace_dialog || screen.link.tab != Tab::Keys {
        return Html::default();
    }
    let key = draft.effective_key(&screen.view());
    // The entry is a list of its values.
    let old = screen.view().register(&key).map(|entry| entry.value.clone());
    let (old, new) = match old.as_ref().map(array_elements).as_deref() {
        Some([only]) => (Some(only.clone()), draft.value()),
        _ => (old, value_from(&format!("[{}]", draft.value().0))),
    };
    let action = {
        let state = state.clone();
        let screen = Rc::clone(screen);
        Callback::from(move |done: Done| {
            submit(&state, &screen);
            done.emit(Ok(String::new()));
        })
    };
    let state = state.clone();
    let onclose = Callback::from(move |()| state.change(|state| state.shows_replace_dialog = false));
    html! {
        <ConfirmDialog label="Replace" question={format!("Replace all values of {}?", shown_key(&key))} testid="live-confirm" {action} {onclose}>
            { irreversible_notice(labels::MULTI_VALUE_WITHOUT_HISTORY) }
            <Diff {old} new={Some(new)} />
        </ConfirmDialog>
    }
}

fn format_switch(draft: &Draft, onchange: Callback<AttrValue>) -> Html {
    if !draft.can_be_text() {
        return html! { <span class="live-tag">{ "JSON" }</span> };
    }
    let value = if draft.format.is_json(&draft.content) { "json" } else { "text" };
    let choices = vec![Choice::new("text", "Text"), Choice::new("json", "JSON")];
    html! { <Segmented label="Format" name="live-format" {value} {choices} {onchange} /> }
}

/// Renders the diff of an edited value with several lines.
fn unsaved_changes(draft: &Draft) -> Html {
    html! {
        if draft.is_edited && draft.original.is_some() && draft.content.contains('\n') {
            <p class="live-label">{ "Unsaved changes" }</p>
            <Diff old={draft.original.clone()} new={Some(draft.value())} testid="live-draft-diff" />
        }
    }
}

fn submit(state: &Latest<State>, screen: &Screen) {
    let mut write = None;
    state.change(|state| {
        let view = screen.view();
        let draft = &mut state.draft;
        match draft.ttl_ms(&view, clock_ms()).and_then(|ttl_ms| Ok((draft.command(&view)?, ttl_ms))) {
            Ok(valid) => {
                write = Some(valid);
                state.error = None;
                state.is_saving = true;
            }
            Err(error) => state.error = Some(error),
        }
    });
    write.into_iter().for_each(|write| screen.on.emit(Msg::Write(write)));
}

/// Loads the selected key, or its unsaved draft, when the selection changes. Reloads it when its value changes, unless
/// the user has unsaved input. Selects a key that the editor has just written.
fn follow_selection(state: &Latest<State>, screen: &Screen) {
    let view = screen.view();
    let key = &screen.link.key;
    if screen.link.tab != Tab::Keys {
        return;
    }
    let latest = view.requests.iter().next().filter(|request| state.get().is_saving && !request.is_pending());
    if let Some(request) = latest {
        let written = if request.is_done() { Some(request.command.key().to_owned()) } else { None };
        // Keep any input that the user typed while the write was pending.
        let is_saved = |draft: &Draft| match &request.command {
            Command::Set { value, .. } | Command::Put { value, .. } => *value == draft.value(),
            _ => true,
        };
        state.change(|state| {
            state.is_saving = false;
            state.draft.is_edited = written.is_none() || !is_saved(&state.draft);
        });
        drop(view);
        if let Some(written) = written.filter(|written| Some(written) != key.as_ref()) {
            screen.on.emit(Msg::Open(screen.link.to_key(&written)));
        }
        return;
    }
    let entry = key.as_ref().and_then(|key| view.entries_of(key).next());
    let version = entry.map(|entry| entry.version.clone() + entry.value.0.get());
    // The input is kept during a rollout, so that the user can correct it after a failure. The commit saves it.
    let is_unsaved = |draft: &Draft| draft.is_edited && !entry.is_some_and(|entry| draft.is_stored_in(entry));
    let is_outdated = |state: &State| {
        state.loaded_key != *key || (state.loaded_version != version && !is_unsaved(&state.draft))
    };
    if is_outdated(&state.get()) {
        let mut draft = entry.map(|entry| Draft::editing(entry, screen.now_us)).unwrap_or_default();
        draft.set_key(key.clone().unwrap_or_default(), &view);
        let completed = view.requests.iter().next().filter(|request| !request.is_pending());
        state.change(|state| {
            let previous = std::mem::replace(&mut state.draft, draft);
            if state.loaded_key != *key {
                if previous.is_edited && !state.is_saving {
                    state.unsaved_drafts.push(UnsavedDraft { key: state.loaded_key.take(), draft: previous });
                }
                if let Some(at) = state.unsaved_drafts.iter().position(|unsaved| unsaved.key == *key) {
                    state.draft = state.unsaved_drafts.swap_remove(at).draft;
                }
                state.is_saving = false;
                state.shows_rollout_dialog = false;
                state.shows_replace_dialog = false;
                state.seen_request = completed.map(|request| request.id);
            }
            state.error = None;
            state.loaded_key.clone_from(key);
            state.loaded_version = version;
        });
    }
}

fn outcome(request: &WriteRequest, view: &View) -> Html {
    let key = isolate_bidi(&shown_key(request.command.key()));
    let value = |value: &Json| cells::value(value, &first_line(&summary_text(request.command.key(), value)));
    let what = match &request.command {
        Command::Set { value: new, .. } | Command::Put { value: new, .. } => {
            html! { <>{ key }{ " = " }{ value(new) }</> }
        }
        Command::Add { element, .. } => html! { <>{ "add " }{ value(element) }{ " to " }{ key }</> },
        Command::Remove { element, .. } => html! { <>{ "remove " }{ value(element) }{ " from " }{ key }</> },
        Command::Increment { by, .. } => html! { <>{ "increment " }{ key }{ format!(" by {by}") }</> },
        _ => html! { <>{ "delete " }{ key }</> },
    };
    let (state, result) = match &request.outcome {
        Outcome::Pending => ("pending", "Pending".to_owned()),
        Outcome::Done { took_ms, .. } | Outcome::NoValue { changed: true, took_ms } => {
            ("done", format!("Done in {took_ms} ms"))
        }
        Outcome::NoValue { changed: false, .. } => ("done", "Nothing to change".to_owned()),
        Outcome::Rejected(reason) => ("rejected", format!("Rejected: {reason}")),
        Outcome::Unknown => {
            let is_applied = matches!(&request.command, Command::Set { key, value } if view.register(key).is_some_and(|now| now.value == *value));
            let result = if is_applied {
                "the key now has this value"
            } else {
                "the write may or may not have been applied"
            };
            ("unknown", format!("Connection lost before the response; {result}"))
        }
    };
    cells::outcome("live-outcome", what, state, result.into())
}
