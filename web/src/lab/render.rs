//! Renders the Lab: the viewer, with the controls of the simulation in its slots.

use super::component::{Lab, Msg};
use super::model::action::Action;
use super::model::guide::guide;
use super::model::state::Simulation;
use super::panel::help::HELP;
use super::panel::home_panel::HomePanel;
use super::panel::node_actions::{node_actions, row_actions};
use super::panel::run_controls::{branches, link_note, preset_selector, start_confirmation, zones};
use super::panel::settings_panel::SettingsPanel;
use super::panel::sweep::Sweep;
use crate::format::nodes;
use crate::viewer::model::action::Side;
use crate::viewer::panel::time_bar::TimeBarSlots;
use crate::viewer::picture::chart::Chart;
use crate::viewer::render::{Labels, PAUSED_HINT, PictureSlots, SideSlots, Slots};
use yew::prelude::*;

const LABELS: Labels = Labels {
    testid: "lab",
    badge: "SIM",
    share_button: "Share",
    share_tooltip: "Share a link to this run, or export it",
    failure_title: "Simulation failed",
    failure_advice: Some("The browser may have run out of memory. Try fewer nodes."),
    help: HELP,
};

impl Lab {
    pub(super) fn render(&self, ctx: &Context<Self>) -> Html {
        let sim = &self.sim;
        let on = &ctx.link().callback(Msg::Action);
        let notices = sim.memory_warning().map(|warning| start_confirmation(warning, on)).unwrap_or_default();
        let slots = Slots {
            summary: summary(sim),
            banner: banner(sim, on),
            notices,
            picture: picture(sim, on),
            side: side(sim, ctx, on),
            time_bar: TimeBarSlots {
                chart_values: chart_values(ctx),
                branches: branches(sim, on),
                on_fork: Some(on.reform(|()| Action::Fork)),
            },
            dialog: self.share_dialog(ctx),
        };
        self.driver.render(&sim.viewer, &self.overlay(), &LABELS, slots)
    }
}

fn banner(sim: &Simulation, on: &Callback<Action>) -> Html {
    html! {
        <>
            if !sim.viewer.is_held && let Some(note) = &sim.link_note {
                { link_note(note, sim.viewer.playback.seeking_link, on) }
            }
            if let Some(result) = sim.origin.result.as_ref().filter(|_| !sim.settings.changed) {
                <p class="lab-model" data-testid="lab-result">{ result }</p>
            }
            if let Some(description) = &sim.origin.model_description {
                <p class="lab-model" data-testid="lab-model">
                    <b>{ "This is a model, not a prediction. " }</b>{ description }
                </p>
            }
        </>
    }
}

fn picture(sim: &Simulation, on: &Callback<Action>) -> PictureSlots {
    let on_fault = on.clone();
    PictureSlots {
        title: preset_selector(sim, on),
        hint: hint(sim),
        zones: zones(sim, on),
        row_actions: Some(Callback::from(move |(node, state)| row_actions(node, state, &on_fault))),
    }
}

fn side(sim: &Simulation, ctx: &Context<Lab>, on: &Callback<Action>) -> SideSlots {
    let setup = sim.settings.setup.clone();
    let errors = sim.settings.errors.clone();
    let wants_new_run = sim.wants_new_run();
    let home = match sim.viewer.display.side {
        Side::Settings => html! {
            <SettingsPanel {setup} {errors} {wants_new_run} slow_motion={sim.viewer.playback.slow_motion} on={on.clone()} />
        },
        _ => html! {
            <HomePanel {setup} {errors} {wants_new_run} preset={sim.origin.preset} own_name={sim.origin.own_name.clone()}
                is_cut={sim.viewer.latest.spread.has_cuts()} service={sim.viewer.latest.service.clone()} on={on.clone()} />
        },
    };
    let node_actions = match sim.viewer.state_of_selected() {
        Some(state) => node_actions(state, sim.viewer.zone_count() > 1, &sim.form, on),
        None => Html::default(),
    };
    let statistics = html! {
        <Sweep script={sim.script_to_sweep()} write={sim.write_to_sweep()} playing={sim.viewer.playback.playing} on_band={ctx.link().callback(Msg::Band)}
            on_open={on.reform(Action::Open)} />
    };
    SideSlots { home, node_actions, on_drop: Some(on.reform(|()| Action::DropNext)), statistics }
}

fn chart_values(ctx: &Context<Lab>) -> Callback<f64, String> {
    let link = ctx.link().clone();
    Callback::from(move |position| {
        let Some(lab) = link.get_component() else { return String::new() };
        let overlay = lab.overlay();
        Chart::of(&lab.sim.viewer, overlay.theory.as_deref(), overlay.band.as_deref()).values_at(position)
    })
}

fn summary(sim: &Simulation) -> String {
    let Some(scenario) = sim.viewer.scenario() else { return "No run".to_owned() };
    let tuning = &scenario.tuning;
    format!(
        "{} · {} · {}% loss · seed {}",
        tuning.strategy,
        nodes(scenario.nodes),
        f64::from(scenario.network.loss_ppm) / 10_000.0,
        scenario.seed
    )
}

/// Returns the hint shown on the cluster diagram: how to start playback, the state of the simulated service,
/// or what to try next in the default preset.
fn hint(sim: &Simulation) -> Option<String> {
    if sim.viewer.is_held {
        return None;
    }
    if sim.viewer.is_fresh() && sim.viewer.playback.is_idle() {
        return Some(PAUSED_HINT.to_owned());
    }
    if let Some(service) = &sim.viewer.latest.service {
        let rollout = service.rollout_status.as_deref().unwrap_or_default();
        return Some(format!(
            "{} of {} machines broken. {rollout}",
            service.broken.len(),
            sim.viewer.nodes()
        ));
    }
    sim.hops_hint().or_else(|| guide(sim))
}
