//! The dialog that previews and starts a rollout.

use crate::live::api::{parse, segment};
use crate::live::model::keys_tab::rollout_form::RolloutForm;
use crate::live::model::services;
use crate::live::model::values::shown_key;
use crate::live::panel::cells::note;
use crate::live::panel::diff;
use crate::live::panel::waves::waves;
use crate::live::screen::Screen;
use crate::ui::{Button, ButtonKind, Check, Choice, Dialog, Latest, SelectField, TextField, use_latest};
use rumormill_api::exact::Json;
use rumormill_api::rollouts::{Obstacle, RolloutStart};
use rumormill_core::sort::sort_by;
use std::rc::Rc;
use yew::prelude::*;

#[derive(Clone, Debug, PartialEq, Properties)]
pub(in crate::live) struct StartRolloutProps {
    pub screen: Rc<Screen>,
    /// The key.
    pub name: String,
    pub value: Json,
    /// The value that the key had when the user began to edit it.
    pub original: Option<Json>,
    /// Called when the dialog is cancelled, or the rollout has started.
    pub onclose: Callback<()>,
}

struct State {
    form: RolloutForm,
    /// The result of a dry run with the current form.
    preview: Option<RolloutStart>,
    error: Option<String>,
    is_pending: bool,
}

#[component]
pub(in crate::live) fn StartRollout(props: &StartRolloutProps) -> Html {
    let screen = &props.screen;
    let state = use_latest(|| State {
        form: RolloutForm::new(&props.name, screen.view().instances()),
        preview: None,
        error: None,
        is_pending: false,
    });
    let on_send = {
        let state = state.clone();
        let props = props.clone();
        Callback::from(move |plan| send(&state, &props, plan))
    };
    let on_preview = on_send.reform(|()| None);
    let State { form, preview, error, is_pending } = &*state.get();
    let on_open = if form.service.is_empty() { Callback::noop() } else { on_preview.clone() };
    use_effect_with((), move |()| on_open.emit(()));
    let plan = match preview {
        Some(preview) if preview.obstacles.is_empty() => Some(preview.plan.clone()),
        _ => None,
    };
    let is_blocked = plan.is_none();
    html! {
        <Dialog title={format!("Roll out {}", shown_key(&props.name))} testid="live-rollout-dialog" onclose={props.onclose.clone()}>
            { fields(&state, screen) }
            <div class="live-rollout-preview" role="status">
                if let Some(preview) = preview {
                    { preview_details(preview, props) }
                } else if let Some(error) = error {
                    <p class="field-error" data-testid="live-rollout-error">{ error }</p>
                } else {
                    { note(if *is_pending { "Checking the nodes…" } else { "Preview the waves before you start." }) }
                }
            </div>
            <div class="buttons">
                <Button label="Preview" idle={*is_pending} testid="live-rollout-preview" onclick={on_preview} />
                <Button label="Start rollout" kind={ButtonKind::Primary} disabled={is_blocked} testid="live-rollout-start"
                    onclick={on_send.reform(move |()| plan.clone())} />
            </div>
        </Dialog>
    }
}

fn fields(state: &Latest<State>, screen: &Screen) -> Html {
    let State { form, is_pending, .. } = &*state.get();
    let mut options = vec![Choice::new("", "Select…")];
    for service in services::grouped(screen.view().instances()) {
        options.push(Choice::new(service.name.to_owned(), service.name.to_owned()));
    }
    html! {
        <fieldset class="live-rollout-form" disabled={*is_pending}>
            <SelectField label="Service" id="live-rollout-service" value={form.service.clone()} {options}
                onchange={on_edit(state, |form| &mut form.service)} />
            <TextField label="Wave sizes" id="live-rollout-waves" value={form.waves.clone()}
                oninput={on_edit(state, |form| &mut form.waves)} />
            <TextField label="Soak" id="live-rollout-soak" unit="s" is_number=true value={form.soak_s.clone()}
                oninput={on_edit(state, |form| &mut form.soak_s)} />
            <TextField label="Deadline" id="live-rollout-deadline" unit="min" is_number=true value={form.deadline_minutes.clone()}
                oninput={on_edit(state, |form| &mut form.deadline_minutes)} />
            <TextField label="Warm-up (optional)" id="live-rollout-warm-up" unit="s" is_number=true value={form.warm_up_s.clone()}
                oninput={on_edit(state, |form| &mut form.warm_up_s)} />
            <TextField label="Without nodes" id="live-rollout-without" value={form.excluded_nodes.clone()}
                oninput={on_edit(state, |form| &mut form.excluded_nodes)} />
            <Check label="Allow unchecked nodes" id="live-rollout-unchecked" checked={form.allows_unchecked}
                onchange={on_edit(state, |form| &mut form.allows_unchecked)} />
            <Check label="Repair unhealthy nodes" id="live-rollout-repair" checked={form.repairs}
                onchange={on_edit(state, |form| &mut form.repairs)} />
        </fieldset>
    }
}

/// Returns a callback that sets a field, and discards the outdated preview.
fn on_edit<T: 'static>(state: &Latest<State>, field: fn(&mut RolloutForm) -> &mut T) -> Callback<T> {
    let state = state.clone();
    Callback::from(move |value| {
        state.change(|state| {
            *field(&mut state.form) = value;
            state.preview = None;
            state.error = None;
        });
    })
}

fn preview_details(preview: &RolloutStart, props: &StartRolloutProps) -> Html {
    let mut sorted: Vec<&Obstacle> = preview.obstacles.iter().collect();
    sort_by(&mut sorted, |a, b| a.cause.cmp(&b.cause));
    let obstacles = sorted.chunk_by(|a, b| a.cause == b.cause).map(obstacle_group);
    html! {
        <>
            { for obstacles }
            { warnings(preview) }
            if preview.stable_binary {
                <b>{ "The current value is binary, and the new one is JSON." }</b>
            } else if preview.stable != props.original {
                <b>{ "The key has changed since you began editing." }</b>
            }
            { diff::of_key(props.screen.bundle_api(), &props.name, preview.stable.clone(), Some(props.value.clone())) }
            { waves(&preview.rollout) }
        </>
    }
}

fn warnings(preview: &RolloutStart) -> Html {
    let paragraph =
        |detail: &str| html! { <p data-testid="live-rollout-warning"><b>{ "Warning: " }</b>{ detail }</p> };
    preview.warnings.iter().flatten().map(|warning| paragraph(&warning.detail)).collect()
}

/// Explains the first of several obstacles with one cause, and names the nodes of the others.
fn obstacle_group(obstacles: &[&Obstacle]) -> Html {
    let mut text = obstacles[0].detail.clone();
    let others: Vec<&str> = obstacles[1..].iter().map(|obstacle| obstacle.node.as_str()).collect();
    if !others.is_empty() {
        text += &format!(". The same applies to {}.", others.join(", "));
    }
    html! { <p class="field-error" data-testid="live-rollout-obstacle">{ text }</p> }
}

/// Requests a dry run, or starts the rollout if `plan` is the plan of a dry run.
fn send(state: &Latest<State>, props: &StartRolloutProps, plan: Option<String>) {
    let body = state.get().form.request_body(&props.value, plan);
    state.change(|state| {
        state.preview = None;
        state.error = None;
        state.is_pending = true;
    });
    let state = state.clone();
    let onclose = props.onclose.clone();
    let done = Callback::from(move |response| {
        state.change(|state| state.is_pending = false);
        match parse::<RolloutStart>(response) {
            Ok(start) if start.started => onclose.emit(()),
            Ok(preview) => state.change(|state| state.preview = Some(preview)),
            Err(error) => state.change(|state| state.error = Some(error)),
        }
    });
    match (props.screen.rollout_api(), body) {
        (Some(api), Ok(body)) => {
            api.send_text("POST", &format!("rollouts/{}", segment(&props.name)), Some(body), done)
        }
        (None, _) => done.emit(Err("A rollout needs a connection.".to_owned())),
        (_, Err(error)) => done.emit(Err(error.to_owned())),
    }
}
