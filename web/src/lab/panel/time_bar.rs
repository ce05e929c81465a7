//! The Lab's time bar: the chart of write propagation, the buttons for the run's alternative histories, and
//! the speed control.

use crate::browser::element;
use crate::draw::hover::Hover;
use crate::format::{after, group, hops, zone};
use crate::lab::model::action::Action;
use crate::lab::model::pace::{SPEED_MAX, SPEED_MIN, speed_words};
use crate::lab::model::state::View;
use crate::lab::model::time_scale::{STEP_US, branch_label, forks, value_text};
use crate::lab::panel::recording_timeline::{incident_marks, on_wheel, zoom_controls};
use crate::protocol::{Branch, Spread};
use crate::ui::time_bar::{Step, StepButton, TimeBar, mark, slider};
use crate::ui::{Button, ButtonKind, IconName};
use yew::prelude::*;

const TO_END: StepButton = ("Go to the end", IconName::Last, "G", "to-end");
const FORK: StepButton = ("Fork the run at this time", IconName::Fork, "f", "fork");

/// Renders the time bar. If the simulation cannot keep up, `shortfall` is the actual playback speed as a
/// fraction of the requested speed. `values` describes the chart at a horizontal position from 0 to 1.
pub fn time_bar(
    view: &View,
    chart: &NodeRef,
    theory: Option<&str>,
    values: Callback<f64, String>,
    shortfall: Option<f64>,
    on: &Callback<Action>,
) -> Html {
    let (state, label, icon) =
        if view.playing { ("playing", "Pause", IconName::Pause) } else { ("paused", "Play", IconName::Play) };
    let mut more_steps = vec![(TO_END, view.now_us < view.end_us, on.reform(|()| Action::ToEnd))];
    more_steps.extend(view.replay.is_none().then(|| (FORK, true, on.reform(|()| Action::Fork))));
    let have = if view.replay.is_some() { "known to have" } else { "have" };
    let covered = html! {
        <p class="covered num"><i class="key key-fresh"></i>{ have }{ " the write: " }<b data-testid="covered">{ covered(&view.spread) }</b>
            if view.replay.is_some() && view.spread.up < view.nodes() { { " (running nodes)" } }
            if let Some(theory) = theory {
                <span title={theory.to_owned()}><i class="key key-theory"></i>{ "theory" }</span>
            }
        </p>
    };
    let zone = view.epoch_us().map(|_| html! { <small class="muted">{ " " }{ zone() }</small> });
    let zoom = view.replay.as_ref().map(|_| zoom_controls(view.range(), view.scale_us(), on));
    // While the story is open, its own button is the main action.
    let kind = if view.story_step().is_some() { ButtonKind::Plain } else { ButtonKind::Primary };
    TimeBar {
        prefix: "",
        state,
        scale: Html::from_iter([course(view, chart, theory, values, on), branches(view, on)]),
        play: (label, icon, kind),
        on_play: on.reform(|()| Action::PlayPause),
        clock: html! { <><span class="sr-only">{ "Time " }</span>{ view.time(view.now_us) }{ zone }</> },
        shows_steps: view.steps,
        on_show_steps: on.reform(|()| Action::Steps),
        can_go_back: view.now_us > 0,
        can_go_on: true,
        on_step: on.reform(|step| match step {
            Step::Start => Action::Seek(0),
            Step::BackRound => Action::BackRound,
            Step::BackEvent => Action::BackEvent,
            Step::Event => Action::StepEvent,
            Step::Round => Action::StepRound,
        }),
        more_steps,
        controls: Html::from_iter([
            zoom.unwrap_or_default(),
            covered,
            speed(view.speed, shortfall.filter(|_| view.playing), on),
        ]),
    }
    .html()
}

/// Renders the chart, with the time slider and the marks drawn over it.
fn course(
    view: &View,
    chart: &NodeRef,
    theory: Option<&str>,
    values: Callback<f64, String>,
    on: &Callback<Action>,
) -> Html {
    let (shown_us, range) = (view.seek_us.or(view.goal_us).unwrap_or(view.now_us), view.range());
    let theory = theory.map(|theory| format!(" Theory: {theory}.")).unwrap_or_default();
    let label = format!("Nodes known to have the latest write over time: {}.{theory}", covered(&view.spread));
    let spoken =
        if view.epoch_us().is_some() { view.time(shown_us) } else { value_text(shown_us, view.end_us) };
    let step_us =
        if range.span_us < view.scale_us() { (range.span_us / 1_000).clamp(1, STEP_US) } else { STEP_US };
    let on_seek = on.reform(move |offset_us| Action::Seek(range.start_us + offset_us));
    let forks = forks(&view.branches, view.branch, range.span_us);
    let is_visible = view.replay.is_none() || range.contains(shown_us);
    html! {
        <Hover class={if is_visible { "course" } else { "course without-thumb" }} text={values}
            on_wheel={view.replay.as_ref().map(|_| on.reform(on_wheel))}>
            <canvas class="course-canvas" ref={chart} role="img" aria-label={label} data-testid="chart"></canvas>
            { slider("scrubber", shown_us.saturating_sub(range.start_us), range.span_us, step_us, spoken, on_seek) }
            <span class="course-marks" aria-hidden="true">
                { for forks.into_iter().map(|at| mark("mark-fork", at, None)) }
                { view.replay.as_ref().map(|recorded| incident_marks(&recorded.incidents, range)) }
            </span>
        </Hover>
    }
}

/// Describes the propagation of the latest write.
fn covered(spread: &Spread) -> String {
    match (spread.since_us, spread.complete_us) {
        (None, _) => "no writes".to_owned(),
        (Some(since), Some(complete)) => {
            let took = after(complete.saturating_sub(since));
            if spread.hops == 0 {
                format!("all, {took}")
            } else {
                format!("all, {took} over {}", hops(spread.hops))
            }
        }
        (Some(_), None) => {
            format!("{} of {}", group(u64::from(spread.informed)), group(u64::from(spread.up)))
        }
    }
}

fn branches(view: &View, on: &Callback<Action>) -> Html {
    let button = |(at, branch): (u32, &Branch)| {
        html! {
            <Button label={branch_label(branch)} kind={ButtonKind::Quiet} pressed={Some(at == view.branch)}
                testid={format!("branch-{at}")} onclick={on.reform(move |()| Action::Branch(at))} />
        }
    };
    html! {
        if view.branches.len() > 1 {
            <div class="branches" role="group" aria-label="Branches" data-testid="branches">
                { for (0..).zip(&view.branches).map(button) }
            </div>
        }
    }
}

fn speed(speed: f64, shortfall: Option<f64>, on: &Callback<Action>) -> Html {
    let words = speed_words(speed);
    let oninput = on.reform(move |event: InputEvent| Action::Speed(element::number(&event).unwrap_or(speed)));
    let behind = shortfall.map(|part| format!("actual: {:.0}%", part * 100.0));
    html! {
        <div class="speed">
            <label for="speed">{ "Speed" }</label>
            <input type="range" id="speed" min={SPEED_MIN.to_string()} max={SPEED_MAX.to_string()} step="0.1"
                value={speed.to_string()} {oninput} aria-valuetext={words.clone()} data-testid="speed" />
            <output for="speed" class="num" data-testid="speed-words">{ words }</output>
            if let Some(behind) = behind {
                <span class="muted behind">{ behind }</span>
            }
        </div>
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn propagation_time_is_shown_at_any_scale() {
        let check = |took_us: u64, hops, expected: &str| {
            let complete_us = Some(5 + took_us);
            let spread = Spread { since_us: Some(5), complete_us, hops, ..Spread::default() };
            assert_eq!(covered(&spread), expected);
        };
        check(500_000, 5, "all, after 0.500 s over 5 hops");
        check(312, 1, "all, after 312 µs over 1 hop");
        check(0, 1, "all, immediately over 1 hop");
        check(0, 0, "all, immediately");
    }
}
