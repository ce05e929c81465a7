//! Lists of rollouts, with their progress and the button that aborts them.

use crate::format::age;
use crate::live::api::{Api, segment, use_get};
use crate::live::model::link::Tab;
use crate::live::model::sources::rollouts::failure_summary;
use crate::live::model::values::escape_direction;
use crate::live::msg::{Modal, Msg};
use crate::live::panel::cells::{self, key_link, note, service_link};
use crate::live::panel::diff;
use crate::live::panel::waves::waves;
use crate::live::screen::Screen;
use crate::ui::{Button, Panel, Tone};
use rumormill_api::exact::Json;
use rumormill_api::rollouts::{RolloutState, RolloutView};
use yew::prelude::*;

/// Renders the rollouts that `is_wanted` selects, or nothing if there are none.
pub(super) fn panel(screen: &Screen, title: &'static str, is_wanted: &dyn Fn(&RolloutView) -> bool) -> Html {
    let rollouts = &screen.view().queries.rollouts;
    if rollouts.error.is_none() && !rollouts.all().iter().any(is_wanted) {
        return Html::default();
    }
    let omitted = rollouts.list.as_ref().map_or(0, |list| list.omitted);
    html! {
        <Panel {title} testid="live-rollouts">
            { rollouts.error.as_ref().map(|error| note(format!("Failed to load the rollouts: {error}"))) }
            { list(screen, is_wanted, usize::MAX) }
            if omitted > 0 && screen.link.tab == Tab::Events { { note(format!("{omitted} more are not shown.")) } }
        </Panel>
    }
}

/// Renders up to `limit` of the rollouts that `is_wanted` selects.
pub(super) fn list(screen: &Screen, is_wanted: &dyn Fn(&RolloutView) -> bool, limit: usize) -> Html {
    let view = screen.view();
    let wanted = view.queries.rollouts.all().iter().filter(|rollout| is_wanted(rollout));
    html! { <ul class="live-list">{ for wanted.take(limit).map(|rollout| row(screen, rollout)) }</ul> }
}

fn row(screen: &Screen, rollout: &RolloutView) -> Html {
    let is_running = rollout.state == RolloutState::Running;
    let tone = match rollout.state {
        _ if rollout.is_incident => Tone::Warn,
        RolloutState::Running => Tone::Busy,
        RolloutState::Committed => Tone::Good,
        _ => Tone::Still,
    };
    let author = if rollout.token.is_empty() {
        String::new()
    } else {
        format!(" by {}", escape_direction(&rollout.token))
    };
    let warm_up =
        rollout.warm_up_ms.map(|warm_up_ms| format!(" · warm-up {}", age(warm_up_ms))).unwrap_or_default();
    let repair = if rollout.repair { " · repair" } else { "" };
    let is_stalled = rollout.waves.iter().flatten().any(|participant| participant.is_down);
    let checks = if rollout.unchecked { " · unchecked" } else { "" };
    let view = screen.view();
    let has_failed = rollout.state == RolloutState::Failed;
    let shows_value = if has_failed {
        rollout.is_incident || screen.link.tab == Tab::Keys
    } else {
        is_running && screen.link.tab == Tab::Overview
    };
    // A purge erases the value of a failed rollout.
    let revision = if has_failed { screen.store_revision } else { 0 };
    html! {
        <li key={rollout.id.as_str()} class="live-rollout" data-testid="live-rollout" data-state={rollout.state.as_str()}>
            <div class="live-incident-head">
                <h3>{ "Rollout of " }{ key_link(screen, &rollout.key) }{ " to " }{ service_link(screen, &rollout.service) }</h3>
                { cells::chip(tone, rollout.state.as_str()) }
            </div>
            <div class="live-rollout-facts">
                <p class="muted">
                    { "Started " }{ cells::time(screen, rollout.started_us) }
                    { format!("{author}{warm_up} · soak {} · deadline {}{checks}{repair}", age(rollout.soak_ms), age(rollout.deadline_ms)) }
                </p>
                if is_running { { abort_button(screen, rollout) } }
            </div>
            if has_failed { <p><b>{ failure_summary(rollout, view.members(), view.instances()) }</b></p> }
            { failure(rollout) }
            if shows_value {
                <ValueDiff api={screen.api.clone()} bundle_api={screen.bundle_api()} name={rollout.key.clone()} id={rollout.id.clone()}
                    {revision} current={screen.view().register(&rollout.key).map(|entry| entry.value.clone())} />
            }
            if is_stalled { <p>{ "A participant is down or unreachable. The rollout waits for it, and reverts at the deadline." }</p> }
            if is_running || rollout.is_incident || screen.link.tab == Tab::Keys { { waves(rollout) } }
        </li>
    }
}

#[derive(PartialEq, Properties)]
struct ValueDiffProps {
    api: Option<Api>,
    bundle_api: Option<Api>,
    /// The key of the rollout.
    name: String,
    /// The ID of the rollout.
    id: String,
    /// The value is loaded again when this number changes.
    revision: u64,
    current: Option<Json>,
}

/// Loads the value of a running or failed rollout, which lists omit, and compares it with the key's current one.
#[component]
fn ValueDiff(ValueDiffProps { api, bundle_api, name, id, revision, current }: &ValueDiffProps) -> Html {
    let response = use_get::<RolloutView>(api.clone(), format!("rollouts/{}", segment(name)), *revision);
    let rollout = match response.as_deref() {
        Some(Ok(rollout)) if rollout.id == *id => rollout,
        _ => return Html::default(),
    };
    let diff = |value: &Json| diff::of_key(bundle_api.clone(), name, current.clone(), Some(value.clone()));
    match (&rollout.value, &rollout.failed_value) {
        (Some(staged), _) => html! { <div data-testid="live-staged-diff">{ diff(staged) }</div> },
        (None, Some(failed)) => html! {
            <div data-testid="live-failed-diff">
                <p class="live-label">{ "The value that failed, compared with the current one" }</p>{ diff(failed) }
            </div>
        },
        (None, None) if rollout.state == RolloutState::Failed => {
            note("The value that failed is no longer stored.")
        }
        (None, None) => Html::default(),
    }
}

fn failure(rollout: &RolloutView) -> Html {
    let Some(failure) = &rollout.failure else { return Html::default() };
    let label = if rollout.state == RolloutState::Committed {
        "Too late to prevent the commit"
    } else {
        "Reason at the time"
    };
    html! {
        <>
            <p>{ format!("{label}: {}", escape_direction(&failure.detail)) }</p>
            if !failure.output.is_empty() { <p class="mono live-rollout-output">{ escape_direction(&failure.output) }</p> }
        </>
    }
}

fn abort_button(screen: &Screen, rollout: &RolloutView) -> Html {
    if screen.rollout_api().is_none() {
        return Html::default();
    }
    let modal = Modal::AbortRollout { key: rollout.key.clone(), id: rollout.id.clone() };
    html! { <Button label="Abort" testid="live-rollout-abort" onclick={screen.send(move || Msg::Modal(Some(modal.clone())))} /> }
}
