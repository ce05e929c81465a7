//! The time bar: the chart of write propagation, the buttons for the run's alternative histories, and
//! the speed control.

use crate::browser::element;
use crate::draw::hover::Hover;
use crate::format::{delay, group, hops, zone};
use crate::protocol::Spread;
use crate::ui::time_bar::{PlayButton, Step, StepButton, StepControl, TimeBar, slider, time_marker};
use crate::ui::{Button, ButtonKind, IconName};
use crate::viewer::model::action::ViewAction;
use crate::viewer::model::pace::{SPEED_MAX, SPEED_MIN, speed_words};
use crate::viewer::model::state::Viewer;
use crate::viewer::model::time_scale::{STEP_US, forks, value_text};
use crate::viewer::panel::recording_timeline::{incident_marks, on_wheel, zoom_controls};
use crate::viewer::picture::overlay::Overlay;
use yew::prelude::*;

const TO_END: StepButton =
    StepButton { label: "Go to the end", icon: IconName::Last, shortcut: "G", testid: "to-end" };
const FORK: StepButton =
    StepButton { label: "Fork the run at this time", icon: IconName::Fork, shortcut: "f", testid: "fork" };

/// The parts of the time bar that the source provides.
#[derive(Debug)]
pub struct TimeBarSlots {
    /// Describes the chart at a horizontal position from 0 to 1.
    pub chart_values: Callback<f64, String>,
    pub branches: Html,
    /// Forks the run, if the source supports that.
    pub on_fork: Option<Callback<()>>,
}

/// Renders the time bar. If the simulation cannot keep up, `achieved_speed_ratio` is the actual playback speed as a
/// fraction of the requested speed.
pub fn time_bar(
    view: &Viewer,
    chart: &NodeRef,
    overlay: &Overlay,
    slots: TimeBarSlots,
    achieved_speed_ratio: Option<f64>,
    on: &Callback<ViewAction>,
) -> Html {
    let theory = overlay.theory.as_ref().map(|theory| theory.summary.as_str());
    let (state, label, icon) = if view.playback.playing {
        ("playing", "Pause", IconName::Pause)
    } else {
        ("paused", "Play", IconName::Play)
    };
    let mut more_steps = vec![StepControl {
        button: TO_END,
        is_enabled: view.latest.now_us < view.latest.end_us,
        onclick: on.reform(|()| ViewAction::ToEnd),
    }];
    if let Some(on_fork) = slots.on_fork {
        more_steps.push(StepControl { button: FORK, is_enabled: true, onclick: on_fork });
    }
    let have = if view.is_recording() { "known to have" } else { "have" };
    let coverage = html! {
        <p class="covered num"><i class="key key-fresh"></i>{ have }{ " the write: " }<b data-testid="covered">{ coverage(&view.latest.spread) }</b>
            if view.is_recording() && view.latest.spread.up < view.nodes() { { " (running nodes)" } }
            if let Some(theory) = theory {
                <span title={theory.to_owned()}><i class="key key-theory"></i>{ "theory" }</span>
            }
        </p>
    };
    let zone = view.epoch_us().map(|_| html! { <small class="muted">{ " " }{ zone() }</small> });
    let zoom = if view.is_recording() {
        zoom_controls(view.range(), view.scale_us(), on)
    } else {
        fit_button(view, on)
    };
    TimeBar {
        prefix: "",
        state,
        scale: Html::from_iter([chart_with_slider(view, chart, theory, slots.chart_values, on), slots.branches]),
        play: PlayButton { label, icon, kind: ButtonKind::Primary },
        on_play: on.reform(|()| ViewAction::PlayPause),
        clock: html! { <><span class="sr-only">{ "Time " }</span>{ view.time(view.latest.now_us) }{ zone }</> },
        shows_steps: view.display.shows_step_buttons,
        on_show_steps: on.reform(|()| ViewAction::Steps),
        can_go_back: view.latest.now_us > 0,
        can_go_on: true,
        on_step: on.reform(|step| match step {
            Step::Start => ViewAction::Seek(0),
            Step::BackRound => ViewAction::BackRound,
            Step::BackEvent => ViewAction::BackEvent,
            Step::Event => ViewAction::StepEvent,
            Step::Round => ViewAction::StepRound,
        }),
        more_steps,
        controls: Html::from_iter([
            zoom,
            coverage,
            speed(view.playback.speed, if view.playback.playing { achieved_speed_ratio } else { None }, on),
        ]),
    }
    .html()
}

fn fit_button(view: &Viewer, on: &Callback<ViewAction>) -> Html {
    html! {
        <Button label="Fit the chart to the selected write" icon={IconName::ZoomIn} icon_only=true kind={ButtonKind::Quiet}
            pressed={Some(view.display.fits_write)} testid="fit-write" onclick={on.reform(|()| ViewAction::FitWrite)} />
    }
}

/// Renders the chart, with the time slider and the marks drawn over it.
fn chart_with_slider(
    view: &Viewer,
    chart: &NodeRef,
    theory: Option<&str>,
    values: Callback<f64, String>,
    on: &Callback<ViewAction>,
) -> Html {
    let shown_us = view.playback.seek_us.or(view.playback.target_us).unwrap_or(view.latest.now_us);
    let range = view.range();
    let theory = theory.map(|theory| format!(" Theory: {theory}.")).unwrap_or_default();
    let label =
        format!("Nodes known to have the latest write over time: {}.{theory}", coverage(&view.latest.spread));
    let spoken = if view.epoch_us().is_some() {
        view.time(shown_us)
    } else {
        value_text(shown_us, view.latest.end_us)
    };
    let step_us =
        if range.span_us < view.scale_us() { (range.span_us / 1_000).clamp(1, STEP_US) } else { STEP_US };
    let on_seek = on.reform(move |offset_us| ViewAction::Seek(range.start_us + offset_us));
    let forks = forks(&view.latest.branches, view.latest.branch, range);
    let can_leave_range = view.is_recording() || view.display.fits_write;
    let is_visible = !can_leave_range || range.contains(shown_us);
    html! {
        <Hover class={if is_visible { "course" } else { "course without-thumb" }} text={values}
            on_wheel={view.recording().map(|_| on.reform(on_wheel))}>
            <canvas class="course-canvas" ref={chart} role="img" aria-label={label} data-testid="chart"></canvas>
            { slider("scrubber", shown_us.saturating_sub(range.start_us), range.span_us, step_us, spoken, on_seek) }
            <span class="course-marks" aria-hidden="true">
                { for forks.into_iter().map(|at| time_marker("mark-fork", at, None)) }
                { view.recording().map(|recorded| incident_marks(&recorded.incidents, range)) }
            </span>
        </Hover>
    }
}

/// Describes the propagation of the latest write.
fn coverage(spread: &Spread) -> String {
    match (spread.since_us, spread.complete_us) {
        (None, _) => "no writes".to_owned(),
        (Some(since), Some(complete)) => {
            let took = delay(complete.saturating_sub(since));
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

fn speed(speed: f64, achieved_speed_ratio: Option<f64>, on: &Callback<ViewAction>) -> Html {
    let words = speed_words(speed);
    let oninput =
        on.reform(move |event: InputEvent| ViewAction::Speed(element::number(&event).unwrap_or(speed)));
    let behind = achieved_speed_ratio.map(|part| format!("actual: {:.0}%", part * 100.0));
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
            assert_eq!(coverage(&spread), expected);
        };
        check(500_000, 5, "all, after 0.500 s over 5 hops");
        check(312, 1, "all, after 312 µs over 1 hop");
        check(0, 1, "all, immediately over 1 hop");
        check(0, 0, "all, immediately");
    }
}
