//! The default side panel. It shows the current preset's description, the actions that need no selected node,
//! and the most common settings.

use crate::experiments::model::questions;
use crate::lab::model::action::{Action, QuickAction};
use crate::lab::model::presets;
use crate::lab::panel::service_panel::{service_buttons, service_changes};
use crate::protocol::service::ServiceFrame;
use crate::route::{Route, Section};
use crate::setup::{Errors, Field, Setup};
use crate::ui::settings::Form;
use crate::ui::{Button, ButtonKind, IconName, Notice, Panel, Tone};
use crate::viewer::model::action::Side;
use crate::viewer::panel::navigation::{panel_link, panel_links};
use yew::prelude::*;

#[derive(Clone, Debug, PartialEq, Properties)]
pub struct HomePanelProps {
    pub setup: Setup,
    pub errors: Errors,
    /// The name of the preset (a predefined simulation) from which the current settings were loaded.
    pub preset: &'static str,
    /// The panel's title if the simulation does not come from a preset.
    pub own_name: String,
    /// Whether the user has changed the node count or random seed, which takes effect only in a new
    /// simulation.
    pub wants_new_run: bool,
    /// Whether the network has a partition or a blocked path that the user can heal.
    pub is_cut: bool,
    pub service: Option<ServiceFrame>,
    pub on: Callback<Action>,
}

#[component]
pub fn HomePanel(props: &HomePanelProps) -> Html {
    let on = &props.on;
    let on_view = on.reform(Action::View);
    let preset = presets::find(props.preset);
    let attempt = |label: &'static str, icon, testid: &'static str, title: &'static str, quick_action| {
        html! { <Button {label} {icon} {testid} {title} onclick={on.reform(move |()| Action::Try(quick_action))} /> }
    };
    let form = Form { prefix: "", setup: &props.setup, on: on.reform(Action::Edit) };
    html! {
        <Panel title={preset.map_or_else(|| props.own_name.clone(), |preset| preset.title.to_owned())} testid="home" scrolls=true class="lab-home">
            <div class="stack">
                if let Some(preset) = &preset {
                    <p class="preset-text" data-testid="preset-text">
                        if preset.setup != props.setup && !preset.script.is_empty() { <b>{ "You have changed this preset's settings. With the original ones: " }</b> }
                        { preset.text }
                    </p>
                }
                if let Some(section) = presets::section_of(props.preset) {
                    <a class="way" href={Route::to(Section::Learn, &format!("section={section}")).to_string()} data-testid="preset-learn">{ "Read about this idea in Learn" }</a>
                }
                { props.service.as_ref().map(service_changes) }
                <div class="trials">
                    if props.service.is_some() {
                        { service_buttons(on) }
                    } else {
                        { attempt("Write a value", IconName::Write, "try-write", "Write a new value on a running node", QuickAction::Write) }
                    }
                    { attempt("Crash a node", IconName::Crash, "try-crash", "Stop a node without notifying its peers", QuickAction::Crash) }
                    if props.is_cut {
                        { attempt("Heal network", IconName::Link, "try-heal", "Remove all partitions and blocked paths", QuickAction::Heal) }
                    } else {
                        { attempt("Partition network", IconName::Cut, "try-cut", "Split the network in half, without dividing a zone", QuickAction::Cut) }
                    }
                </div>
                { form.row(&[Field::Nodes, Field::Loss]) }
                if props.wants_new_run && props.errors.is_empty() {
                    <Notice tone={Tone::Busy} title="New run required" testid="setup-pending">
                        <p>{ "The node count, the seed and the interest cannot change during a run." }</p>
                        <Button label="New run" icon={IconName::Restart} kind={ButtonKind::Primary} testid="home-new-run"
                            onclick={on.reform(|()| Action::NewRun)} />
                    </Notice>
                }
                { form.strategy() }
                <nav class="ways" aria-label="More">
                    <a class="way" href={Route::to(Section::Experiments, &questions::strategies_for(&props.setup).unwrap_or("question=strategy".to_owned())).to_string()} data-testid="to-compare">
                        { "Compare strategies" }
                    </a>
                    { panel_link("More settings", "open-settings", Side::Settings, &on_view) }
                    { panel_links(&on_view) }
                </nav>
            </div>
        </Panel>
    }
}
