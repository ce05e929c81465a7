//! The playback bar: a time slider over a small chart, a play button, a clock, and optional buttons that step
//! through time. Each dashboard section that uses the bar supplies its own slider and handles the steps
//! itself.

use super::{Button, ButtonKind, IconName};
use crate::browser::element;
use yew::prelude::*;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Step {
    /// Moves playback to the earliest time for which there is data.
    Start,
    BackRound,
    BackEvent,
    Event,
    Round,
}

/// The appearance of a button that moves the playback position.
#[derive(Clone, Copy, Debug)]
pub struct StepButton {
    pub label: &'static str,
    pub icon: IconName,
    pub shortcut: &'static str,
    pub testid: &'static str,
}

/// A step button with its state and action.
#[derive(Debug)]
pub struct StepControl {
    pub button: StepButton,
    pub is_enabled: bool,
    pub onclick: Callback<()>,
}

/// The appearance of the button that plays and pauses.
#[derive(Debug)]
pub struct PlayButton {
    pub label: &'static str,
    pub icon: IconName,
    pub kind: ButtonKind,
}

const STEPS: [(Step, StepButton); 5] = [
    (
        Step::Start,
        StepButton { label: "Go to the start", icon: IconName::First, shortcut: "g", testid: "to-start" },
    ),
    (
        Step::BackRound,
        StepButton {
            label: "Previous round",
            icon: IconName::RoundBack,
            shortcut: "[",
            testid: "back-round",
        },
    ),
    (
        Step::BackEvent,
        StepButton { label: "Previous event", icon: IconName::StepBack, shortcut: ",", testid: "back-event" },
    ),
    (
        Step::Event,
        StepButton { label: "Next event", icon: IconName::Step, shortcut: ".", testid: "step-event" },
    ),
    (
        Step::Round,
        StepButton { label: "Next round", icon: IconName::Round, shortcut: "]", testid: "step-round" },
    ),
];

#[derive(Debug)]
pub struct TimeBar {
    /// A prefix for the `data-testid` attributes of the playback bar's elements.
    pub prefix: &'static str,
    /// The name of the playback state, which is exposed in the DOM for tests.
    pub state: &'static str,
    /// The time [`slider`], and any other content that spans the full width of the playback
    /// bar.
    pub scale: Html,
    /// The label, icon and style of the play or pause button.
    pub play: PlayButton,
    pub on_play: Callback<()>,
    pub clock: Html,
    pub shows_steps: bool,
    pub on_show_steps: Callback<()>,
    pub can_go_back: bool,
    pub can_go_on: bool,
    pub on_step: Callback<Step>,
    /// Buttons to show after the standard buttons that step through time. Each comes with whether it is
    /// enabled and its click handler.
    pub more_steps: Vec<StepControl>,
    /// Additional controls to show at the right end of the playback bar.
    pub controls: Html,
}

impl TimeBar {
    pub fn html(self) -> Html {
        let id = |name: &str| [self.prefix, name].concat();
        let steps = STEPS.into_iter().map(|(step, button)| {
            let is_enabled =
                if matches!(step, Step::Event | Step::Round) { self.can_go_on } else { self.can_go_back };
            StepControl { button, is_enabled, onclick: self.on_step.reform(move |()| step) }
        });
        let steps = steps.chain(self.more_steps).map(|StepControl { button, is_enabled, onclick }| {
            let StepButton { label, icon, shortcut, testid } = button;
            html! { <Button {label} {icon} icon_only=true {shortcut} testid={id(testid)} idle={!is_enabled} {onclick} /> }
        });
        let PlayButton { label, icon, kind } = self.play;
        html! {
            <section class="timebar" aria-label="Timeline" data-testid={id("time")} data-time={self.state}>
                { self.scale }
                <Button {label} {icon} {kind} shortcut="Space" testid={id("play")} onclick={self.on_play} />
                <p class="clock num" data-testid={id("clock")}>{ self.clock }</p>
                if self.shows_steps {
                    <div class="transport">{ for steps }</div>
                }
                { self.controls }
                <Button label="Step controls" icon={IconName::More} icon_only=true kind={ButtonKind::Quiet} testid={id("steps")}
                    pressed={self.shows_steps} onclick={self.on_show_steps} />
            </section>
        }
    }
}

/// Renders a slider from 0 to `max`. `spoken` is the value text for screen readers.
pub fn slider(
    testid: &'static str,
    value: u64,
    max: u64,
    step: u64,
    spoken: String,
    on: Callback<u64>,
) -> Html {
    let oninput = on.reform(move |event: InputEvent| element::number(&event).map_or(value, |to| to as u64));
    html! {
        <input type="range" min="0" max={max.to_string()} step={step.to_string()} value={value.to_string()} {oninput}
            aria-label="Time" aria-valuetext={spoken} data-testid={testid} />
    }
}

pub fn time_marker(class: &'static str, percent: f64, words: Option<String>) -> Html {
    html! { <i {class} style={format!("left:{percent:.2}%")}>{ words }</i> }
}
