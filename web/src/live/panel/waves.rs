//! Renders the waves of a rollout, with the state of each participant.

use crate::live::model::sources::rollouts::participant_label;
use crate::live::panel::cells::chip;
use crate::ui::Tone;
use rumormill_api::rollouts::{ParticipantState, ParticipantView, RolloutState, RolloutView};
use yew::prelude::*;

pub(in crate::live) fn waves(rollout: &RolloutView) -> Html {
    let rows = (1..).zip(&rollout.waves).map(|(number, wave)| {
        html! {
            <li data-testid="live-wave">
                <span class="muted">{ format!("Wave {number}") }</span>
                <p>{ for wave.iter().map(|node| participant(node, rollout)) }</p>
            </li>
        }
    });
    html! { <ul class="live-waves" tabindex="0" aria-label="Waves">{ for rows }</ul> }
}

fn participant(participant: &ParticipantView, rollout: &RolloutView) -> Html {
    let is_preview = rollout.id.is_empty();
    if is_preview {
        return chip(Tone::Still, participant.node.clone());
    }
    let label = format!("{} {}", participant.node, participant_label(participant.state, rollout.state));
    if participant.is_down {
        return chip(Tone::Bad, format!("{label}, now down"));
    }
    let tone = match participant.state {
        ParticipantState::Started if rollout.state == RolloutState::Running => Tone::Busy,
        ParticipantState::Passed => Tone::Good,
        ParticipantState::Failed => Tone::Bad,
        _ => Tone::Still,
    };
    chip(tone, label)
}
