//! Time in Live's hands: the page's own past on a bar that ends now, to be looked at again in every view, and the way back
//! to the present. What was when is known by [`super::model::history`], which moment is shown by [`super::model::time`].

use super::course::{self, curve, words};
use super::model::history::{Mark, Step};
use super::model::state::View;
use super::model::time::{STEP_MS, Slider, Time, Turn, percent, span_us};
use super::model::words::{time_of_day, zone};
use super::panel::day::DayBar;
use super::place::{Live, Msg};
use super::session::{Model, clock_ms};
use crate::format::age;
use crate::{
    browser::element,
    ui::{Button, ButtonKind, IconName, Select},
};
use rumormill_core::Instant;
use yew::prelude::*;

/// How far the bar can go back, in hours; without any, as far as this page has watched.
const SPANS: [(&str, &str); 4] = [("", "Minutes"), ("1", "1 hour"), ("6", "6 hours"), ("24", "24 hours")];

/// A moment of the past that is shown.
#[derive(Debug)]
pub(super) struct Past {
    /// When, on the observed node's clock.
    pub at_us: u64,
    /// What was known then.
    pub model: Model,
}

impl Live {
    /// What is shown: the present, or what was known at the moment that the user looks at.
    pub(super) fn shown_model(&self) -> &Model {
        self.past.as_ref().map_or(self.session.model(), |past| &past.model)
    }

    pub(super) fn turn(&mut self, turn: Turn) {
        let now_us = self.now_us();
        let shown_us = self.past.as_ref().map_or(now_us, |past| past.at_us);
        let time = match turn {
            Turn::Follow => Time::Following,
            Turn::PauseOrFollow if self.time == Time::Following => {
                // What is seen stands still, not what was a second ago.
                self.session.keep_moment();
                Time::Still(now_us)
            }
            Turn::PauseOrFollow => Time::Following,
            Turn::GoOn => Time::going_on(shown_us, now_us),
            Turn::Seek(at_us) => {
                if self.time == Time::Following {
                    self.session.keep_moment();
                }
                Time::Still(at_us)
            }
            Turn::Step(step) => match self.session.history().step(shown_us, step) {
                Some(at_us) => Time::Still(at_us),
                None => self.time,
            },
        };
        self.set_time(time);
    }

    /// Shows the moment that time has come to. True if that is another one.
    pub(super) fn set_time(&mut self, time: Time) -> bool {
        self.time = time;
        let Some(at_us) = time.at_us(self.now_us()) else { return self.past.take().is_some() };
        if self.past.as_ref().is_some_and(|past| past.at_us == at_us) {
            return false;
        }
        match self.session.history().at(at_us) {
            Some((view, now_ms)) => {
                self.past = Some(Past { at_us, model: Model::of(view, now_ms, at_us) });
            }
            // Nothing is kept: there is only the present.
            None => (self.time, self.past) = (Time::Following, None),
        }
        true
    }

    /// How far behind the present what is shown is, in words.
    pub(super) fn behind_words(&self) -> AttrValue {
        let now_us = self.now_us();
        let at_us = self.time.at_us(now_us).unwrap_or(now_us);
        let behind = age(now_us.saturating_sub(at_us) / 1_000);
        let doing = if matches!(self.time, Time::Still(_)) { "Paused" } else { "Going on" };
        format!("{doing}, {behind} behind").into()
    }

    /// The present by the observed node's clock: once it is silent, when it last spoke.
    fn now_us(&self) -> u64 {
        let view = self.session.model().view.borrow();
        if view.is_current() { view.node_clock_us(clock_ms()) } else { view.told_at().0 }
    }

    /// How many events came in since the moment that is shown.
    pub(super) fn events_behind(&self, view: &View) -> Option<u64> {
        let past = self.past.as_ref()?;
        Some(view.feed.count().saturating_sub(past.model.view.borrow().feed.count()))
    }

    /// The bar below everything.
    pub(super) fn time_bar(&self, ctx: &Context<Self>, view: &View) -> Html {
        let link = ctx.link();
        let (now_us, history) = (self.now_us(), self.session.history());
        let first_us = history.first_us().unwrap_or(now_us);
        let shown_us = self.time.at_us(now_us).unwrap_or(now_us);
        let is_following = self.time == Time::Following;
        let (clock, state) =
            self.time.words(now_us, self.events_behind(view).unwrap_or_default(), view.is_current());
        let is_gathering = view.around.past.is_some();
        let button = |label: &'static str,
                      icon,
                      key: &'static str,
                      testid: &'static str,
                      title: &'static str,
                      turn,
                      idle| {
            html! {
                <Button {label} {icon} icon_only=true shortcut={key} {testid} {title} {idle}
                    onclick={link.callback(move |()| Msg::Turn(turn))} />
            }
        };
        let (label, icon, kind) = match is_following {
            true => ("Pause", IconName::Pause, ButtonKind::Plain),
            false => ("Back to live", IconName::Last, ButtonKind::Primary),
        };
        let at_start = shown_us <= first_us;
        html! {
            <section class="timebar live-time" aria-label="Time" data-testid="live-time" data-time={self.time.as_str()}>
                if let Some(hours) = self.hours {
                    <DayBar model={self.session.model().clone()} revision={view.revisions.around} {hours} />
                } else {
                    { self.course(ctx, now_us, first_us, &state) }
                }
                <Button {label} {icon} {kind} shortcut="Space" testid="live-follow"
                    onclick={link.callback(|()| Msg::Turn(Turn::PauseOrFollow))} />
                <p class="live-clock num" data-testid="live-clock">
                    <button type="button" class="text-button live-zone" onclick={link.callback(|_: MouseEvent| Msg::Utc)} data-testid="live-zone"
                        title={if self.is_utc { "Show your own time" } else { "Your time. Show UTC" }}>
                        <b>{ clock }</b>{ " " }{ zone() }
                    </button><span class={if is_following { "muted" } else { "is-behind" }}>{ state }</span>
                </p>
                if self.steps {
                    <div class="transport">
                        { button("As far back as is known", IconName::First, "g", "live-to-start", "As far back as this page knows",
                            Turn::Step(Step::Start), at_start) }
                        { button("Back one round", IconName::RoundBack, "[", "live-back-round", "Back one round of the node",
                            Turn::Step(Step::BackRound), at_start) }
                        { button("Back one event", IconName::StepBack, ",", "live-back-event", "Back one event",
                            Turn::Step(Step::BackEvent), at_start) }
                        { button("One event further", IconName::Step, ".", "live-event", "One event further",
                            Turn::Step(Step::Event), is_following) }
                        { button("One round further", IconName::Round, "]", "live-round", "One round further",
                            Turn::Step(Step::Round), is_following) }
                        { button("Go on from here", IconName::Play, "p", "live-go-on", "Let time pass from here, behind the present",
                            Turn::GoOn, !matches!(self.time, Time::Still(_))) }
                    </div>
                }
                <span class="spacer"></span>
                <label class="sr-only" for="live-hours">{ "The bar shows" }</label>
                <Select testid="live-hours" id="live-hours" value={self.hours.map(|hours| hours.to_string()).unwrap_or_default()}
                    options={SPANS.map(|(hours, words)| (hours.into(), words.into())).to_vec()}
                    onchange={link.callback(|hours: String| Msg::Hours(hours.parse().ok()))} />
                <Button label={if is_gathering { "Asking…" } else { "Replay" }} kind={ButtonKind::Quiet}
                    testid="live-replay" disabled={!view.is_current()} idle={is_gathering}
                    title="Play what the members themselves remember, messages included"
                    onclick={link.callback(|()| Msg::Replay)} />
                <Button label="Single steps" icon={IconName::More} icon_only=true kind={ButtonKind::Quiet} testid="live-steps"
                    pressed={Some(self.steps)} onclick={link.callback(|()| Msg::Steps)} />
            </section>
        }
    }

    /// The course of the cluster, and the slider over it.
    fn course(&self, ctx: &Context<Self>, now_us: u64, first_us: u64, state: &str) -> Html {
        let span_us = span_us(now_us.saturating_sub(first_us));
        let slider = Slider::new(first_us, now_us, span_us);
        let value_ms = slider.value_ms(self.time, now_us);
        let oninput = ctx.link().batch_callback(move |event: InputEvent| {
            let ms = element::number(&event)?;
            Some(Msg::Turn(slider.turn(ms as u64)))
        });
        let curve = curve(self.session.history().in_sync(), now_us.saturating_sub(span_us), now_us);
        let slider = html! {
            <input type="range" id="live-moment" min="0" max={slider.max_ms.to_string()}
                step={STEP_MS.to_string()} value={value_ms.to_string()} {oninput} aria-label="Moment"
                aria-valuetext={state.to_owned()} data-testid="live-scrubber" />
        };
        let start = format!("−{} min", span_us / 60_000_000);
        course::html(
            curve,
            "Members that are up and in sync over time",
            slider,
            self.marks(now_us, span_us),
            start,
        )
    }

    fn marks(&self, now_us: u64, span_us: u64) -> Html {
        let mut free_from = 0.0;
        let mark = |(at_us, mark): &(u64, Mark)| {
            let at = percent(*at_us, now_us, span_us);
            let (what, has_room) = words(mark, at, &mut free_from);
            let title = format!("{what} at {}", time_of_day(Instant::from_micros(*at_us)));
            let class = if matches!(mark, Mark::Down(_)) { "mark mark-fault" } else { "mark" };
            html! { <i {class} style={format!("left:{at:.2}%")} {title}>{ has_room.then_some(what) }</i> }
        };
        html! { <>{ for self.session.history().marks().map(mark) }</> }
    }
}
