//! The controls that choose the preset, the zones and the branch, and the notices for a large cluster and a shared link.

use crate::browser::element;
use crate::format::{counted, group};
use crate::lab::model::action::Action;
use crate::lab::model::presets;
use crate::lab::model::state::{LinkNote, Simulation};
use crate::protocol::Branch;
use crate::ui::{Button, ButtonKind, Choice, IconName, Notice, Select, Tone};
use crate::viewer::model::time_scale::branch_label;
use yew::prelude::*;

/// Renders the preset selector.
pub(crate) fn preset_selector(sim: &Simulation, on: &Callback<Action>) -> Html {
    let own = sim.origin.preset.is_empty().then(|| Choice::new("", sim.origin.own_name.clone()));
    let common_count = presets::BASIC_COUNT + usize::from(own.is_some());
    let presets = presets::all().iter().map(|preset| {
        let changed =
            if sim.settings.changed && preset.name == sim.origin.preset { " (modified)" } else { "" };
        Choice::new(preset.name, format!("{}{changed}", preset.title))
    });
    html! {
        <div class="picture-source">
            <label class="sr-only" for="preset">{ "Preset" }</label>
            <Select testid="preset" id="preset" value={sim.origin.preset} options={own.into_iter().chain(presets).collect::<Vec<_>>()}
                {common_count} onchange={on.reform(Action::Preset)} />
            <Button label="Restart run" icon={IconName::Restart} icon_only=true kind={ButtonKind::Quiet} testid="start-over"
                title="Restart the run and discard your actions. Those of the preset or link are replayed"
                onclick={on.reform(|()| Action::StartOver)} />
        </div>
    }
}

/// Renders the selector for the number of zones, and the field for the latency between them.
pub(crate) fn zones(sim: &Simulation, on: &Callback<Action>) -> Html {
    let count = sim.viewer.zone_count();
    let options =
        [1, 2, 3, 4].map(|count| Choice::new(count.to_string(), counted(count, "zone", "zones"))).to_vec();
    html! {
        <>
            <label class="sr-only" for="zones">{ "Zones" }</label>
            <Select testid="zones" id="zones" value={count.to_string()} {options}
                onchange={on.reform(|count: String| Action::ZoneCount(count.parse().unwrap_or(1)))} />
            if count > 1 {
                <label class="zone-latency">
                    <span class="sr-only">{ "Latency between zones: " }</span>
                    <input class="input" data-testid="zone-latency" inputmode="decimal" autocomplete="off"
                        value={sim.zone_latency_text()}
                        oninput={on.reform(|event: InputEvent| Action::ZoneLatency(element::value(&event)))}
                        onchange={on.reform(|_: Event| Action::ApplyZoneLatency)} />
                    <span class="muted">{ "ms apart" }</span>
                </label>
            }
        </>
    }
}

/// Renders a button for each of the run's alternative histories.
pub(crate) fn branches(sim: &Simulation, on: &Callback<Action>) -> Html {
    let button = |(at, branch): (u32, &Branch)| {
        html! {
            <Button label={branch_label(branch)} kind={ButtonKind::Quiet} pressed={Some(at == sim.viewer.latest.branch)}
                testid={format!("branch-{at}")} onclick={on.reform(move |()| Action::Branch(at))} />
        }
    };
    html! {
        if sim.viewer.latest.branches.len() > 1 {
            <div class="branches" role="group" aria-label="Branches" data-testid="branches">
                { for (0..).zip(&sim.viewer.latest.branches).map(button) }
            </div>
        }
    }
}

pub(crate) fn start_confirmation(warning: String, on: &Callback<Action>) -> Html {
    html! {
        <Notice tone={Tone::Warn} title="Large cluster" testid="large-run">
            <p>{ warning }</p>
            <Button label="Start" kind={ButtonKind::Primary} testid="large-run-start" onclick={on.reform(|()| Action::ConfirmStart)} />
        </Notice>
    }
}

pub(crate) fn link_note(note: &LinkNote, is_seeking_link: bool, on: &Callback<Action>) -> Html {
    let (tone, title, words) = match note {
        LinkNote::Opened(_) if is_seeking_link => {
            (Tone::Still, "Shared run", "Seeking to the shared time…".to_owned())
        }
        LinkNote::Opened(acts) => {
            let acts = match acts {
                0 => "no actions".to_owned(),
                1 => "1 action".to_owned(),
                more => format!("{} actions", group(*more as u64)),
            };
            let words = format!(
                "Restored the run at the shared time, with {acts}. Press Play to continue, or g to go \
                 to the start."
            );
            (Tone::Still, "Shared run", words)
        }
        LinkNote::Partly(lost) => (Tone::Warn, "Incomplete link", lost.clone()),
        LinkNote::Refused(why) => (Tone::Bad, "Failed to open the link", why.clone()),
    };
    let first = matches!(note, LinkNote::Refused(_)).then(presets::initial);
    html! {
        <Notice {tone} {title} testid="link-note" onclose={on.reform(|()| Action::DismissLink)}>
            <p>{ words }</p>
            if let Some(preset) = first {
                <Button label={format!("Open “{}”", preset.title)} testid="link-preset"
                    onclick={on.reform(move |()| Action::Preset(preset.name.to_owned()))} />
            }
        </Notice>
    }
}
