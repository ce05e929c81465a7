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

/// A button that steps playback forwards or backwards, given as its label, icon, keyboard shortcut and
/// `data-testid`.
pub type StepButton = (&'static str, IconName, &'static str, &'static str);

const STEPS: [(Step, StepButton); 5] = [
    (Step::Start, ("Go to the start", IconName::First, "g", "to-start")),
    (Step::BackRound, ("Previous round", IconName::RoundBack, "[", "back-round")),
    (Step::BackEvent, ("Previous event", IconName::StepBack, ",", "back-event")),
    (Step::Event, ("Next event", IconName::Step, ".", "step-event")),
    (Step::Round, ("Next round", IconName::Round, "]", "step-round")),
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
    pub play: (&'static str, IconName, ButtonKind),
    pub on_play: Callback<()>,
    pub clock: Html,
    pub shows_steps: bool,
    pub on_show_steps: Callback<()>,
    pub can_go_back: bool,
    pub can_go_on: bool,
    pub on_step: Callback<Step>,
    /// Buttons to show after the standard buttons that step through time. Each comes with whether it is
    /// enabled and its click handler.
    pub more_steps: Vec<(StepButton, bool, Callback<()>)>,
    /// Additional controls to show at the right end of the playback bar.
    pub controls: Html,
}

impl TimeBar {
    pub fn html(self) -> Html {
        let id = |name: &str| [self.prefix, name].concat();
        let steps = STEPS.into_iter().map(|(step, button)| {
            let is_possible =
                if matches!(step, Step::Event | Step::Round) { self.can_go_on } else { self.can_go_back };
            (button, is_possible, self.on_step.reform(move |()| step))
        });
        let steps = steps.chain(self.more_steps).map(|((label, icon, shortcut, name), is_possible, onclick)| {
            html! { <Button {label} {icon} icon_only=true {shortcut} testid={id(name)} idle={!is_possible} {onclick} /> }
        });
        let (label, icon, kind) = self.play;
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

pub fn mark(class: &'static str, percent: f64, words: Option<String>) -> Html {
    html! { <i {class} style={format!("left:{percent:.2}%")}>{ words }</i> }
}
