//! The side panel with the less common simulation settings.

use crate::browser::time::random_u32;
use crate::lab::model::action::Action;
use crate::setup::{Edit, Errors, Field, Setup};
use crate::ui::settings::{Form, fieldset};
use crate::ui::{Button, ButtonKind, Check, Choice, IconName, Notice, Panel, SelectField, Tone};
use crate::viewer::model::action::ViewAction;
use crate::viewer::panel::navigation::back;
use rumormill_sim::latency::Variation;
use yew::prelude::*;

#[derive(Clone, Debug, PartialEq, Properties)]
pub struct SettingsPanelProps {
    pub setup: Setup,
    pub errors: Errors,
    /// Whether playback slows down while updates are in flight.
    pub slow_motion: bool,
    /// Whether the user has changed the node count or random seed, which takes effect only in a new
    /// simulation.
    pub wants_new_run: bool,
    pub on: Callback<Action>,
}

#[component]
pub fn SettingsPanel(props: &SettingsPanelProps) -> Html {
    let on = &props.on;
    let on_view = on.reform(Action::View);
    let form = Form { prefix: "", setup: &props.setup, on: on.reform(Action::Edit) };
    let runs = html! {
        <div class="buttons run-buttons">
            <Button label="New run" icon={IconName::Restart} testid="new-run"
                kind={if props.wants_new_run { ButtonKind::Primary } else { ButtonKind::Plain }}
                title="Start a new, paused run with these settings" disabled={!props.errors.is_empty()}
                onclick={on.reform(|()| Action::NewRun)} />
            <Button label="New seed" icon={IconName::Dice} testid="new-seed"
                title="Start a new run with a different random seed" disabled={props.errors.keys().any(|f| *f != Field::Seed)}
                onclick={on.reform(|()| Action::NewSeed(random_u32() % 1_000_000))} />
        </div>
    };
    let latency = html! {
        <div class="pair">
            { form.number(Field::Latency) }
            <SelectField label="Jitter" id="variation" value={props.setup.variation.as_str()}
                options={vec![Choice::new("fixed", "none"), Choice::new("even", "uniform, ±50%"),
                    Choice::new("long-tail", "long tail")]}
                onchange={form.on.reform(|word: String| Edit::Variation(Variation::named(&word).unwrap_or(Variation::Even)))} />
        </div>
    };
    let slow_motion = html! {
        <Check label="Slow motion while writes are in flight" id="legible" checked={props.slow_motion} onchange={on_view.reform(ViewAction::SlowMotion)} />
    };
    html! {
        <Panel title="More settings" testid="settings" scrolls=true class="lab-settings" actions={back(&on_view)}>
            <div class="stack">
                { fieldset("Random seed", [form.number(Field::Seed), runs]) }
                if !props.errors.is_empty() {
                    <Notice tone={Tone::Bad} title="Invalid settings" testid="setup-refused">
                        { "The cluster still uses the last valid settings." }
                    </Notice>
                }
                { form.gossip_and_limiter(&props.setup.optional_fields()) }
                { fieldset("Network", [latency, slow_motion]) }
            </div>
        </Panel>
    }
}
