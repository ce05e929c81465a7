//! Time in Live's hands: the page's own past on a bar that ends now, to be looked at again in every view, and the way back
//! to the present. What was when is known by [`super::model::history`], which moment is shown by [`super::model::time`].

use super::component::Live;
use super::course::{self, curve, words};
use super::model::history::Mark;
use super::model::state::View;
use super::model::time::{STEP_MS, Slider, Time, Turn, percent, span_us};
use super::msg::Msg;
use super::panel::day::DayBar;
use super::session::{Model, clock_ms};
use crate::format::{age, zone};
use crate::ui::time_bar::{StepButton, TimeBar, mark, slider};
use crate::ui::{Button, ButtonKind, IconName, Select};
use yew::prelude::*;

/// How far the bar can go back, in hours; without any, as far as this page has watched.
const SPANS: [(&str, &str); 4] = [("", "Minutes"), ("1", "1 hour"), ("6", "6 hours"), ("24", "24 hours")];

const GO_ON: StepButton = ("Go on from here, behind the present", IconName::Play, "p", "go-on");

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
        let now_us = self.present_us();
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

    /// What a moment is said to be behind: one that stands still ages also while the node is silent.
    fn present_us(&self) -> u64 {
        match self.time {
            Time::Still(_) => self.session.model().view.borrow().node_clock_us(clock_ms()),
            _ => self.now_us(),
        }
    }

    /// How many events came in since the moment that is shown.
    pub(super) fn events_behind(&self, view: &View) -> Option<u64> {
        let past = self.past.as_ref()?;
        Some(view.feed.count().saturating_sub(past.model.view.borrow().feed.count()))
    }

    pub(super) fn time_bar(&self, ctx: &Context<Self>, view: &View) -> Html {
        let link = ctx.link();
        let (now_us, history) = (self.now_us(), self.session.history());
        let first_us = history.first_us().unwrap_or(now_us);
        let shown_us = self.time.at_us(now_us).unwrap_or(now_us);
        let is_following = self.time == Time::Following;
        let (clock, state) = self.time.words(
            self.present_us(),
            self.events_behind(view).unwrap_or_default(),
            view.is_current(),
        );
        let is_gathering = view.around.past.is_some();
        let on_turn = link.callback(Msg::Turn);
        let scale = match self.hours {
            Some(hours) => {
                html! { <DayBar model={self.session.model().clone()} revision={view.revisions.around} {hours} /> }
            }
            None => self.course(&on_turn, now_us, first_us, &state),
        };
        let clock = html! {
            <>
                <button type="button" class="text-button live-zone" onclick={link.callback(|_: MouseEvent| Msg::Utc)} data-testid="live-zone"
                    title={if self.is_utc { "Show your own time" } else { "Your time. Show UTC" }}>
                    <b>{ clock }</b>{ " " }{ zone() }
                </button><span class={if is_following { "muted" } else { "is-behind" }}>{ state }</span>
            </>
        };
        let controls = html! {
            <>
                <label class="sr-only" for="live-hours">{ "The bar shows" }</label>
                <Select testid="live-hours" id="live-hours" value={self.hours.map(|hours| hours.to_string()).unwrap_or_default()}
                    options={SPANS.map(|(hours, words)| (hours.into(), words.into())).to_vec()}
                    onchange={link.callback(|hours: String| Msg::Hours(hours.parse().ok()))} />
                <Button label={if is_gathering { "Asking…" } else { "Replay" }} kind={ButtonKind::Quiet}
                    testid="live-replay" disabled={!view.is_current()} idle={is_gathering}
                    title="Play what the members themselves remember, messages included"
                    onclick={link.callback(|()| Msg::Replay)} />
            </>
        };
        TimeBar {
            prefix: "live-",
            state: self.time.as_str(),
            scale,
            play: match is_following {
                true => ("Pause", IconName::Pause, ButtonKind::Plain),
                false => ("Back to live", IconName::Last, ButtonKind::Primary),
            },
            on_play: on_turn.reform(|()| Turn::PauseOrFollow),
            clock,
            shows_steps: self.steps,
            on_show_steps: link.callback(|()| Msg::Steps),
            can_go_back: shown_us > first_us,
            can_go_on: !is_following,
            on_step: on_turn.reform(Turn::Step),
            more_steps: vec![(GO_ON, matches!(self.time, Time::Still(_)), on_turn.reform(|()| Turn::GoOn))],
            controls,
        }
        .html()
    }

    /// The course of the cluster, and the slider over it.
    fn course(&self, on_turn: &Callback<Turn>, now_us: u64, first_us: u64, state: &str) -> Html {
        let (history, span_us) = (self.session.history(), span_us(now_us.saturating_sub(first_us)));
        let range = Slider::new(first_us, now_us, span_us);
        let (value_ms, on_seek) =
            (range.value_ms(self.time, now_us), on_turn.reform(move |ms| range.turn(ms)));
        let slider = slider("live-scrubber", value_ms, range.max_ms, STEP_MS, state.to_owned(), on_seek);
        let mut free_from = 0.0;
        let marks = history.marks().map(|(at_us, what)| {
            let at = percent(*at_us, now_us, span_us);
            let (words, has_room) = words(what, at, &mut free_from);
            let class = if matches!(what, Mark::Wrote(_)) { "mark" } else { "mark mark-fault" };
            mark(class, at, has_room.then_some(words))
        });
        let curve = curve(history.in_sync(), now_us.saturating_sub(span_us), now_us);
        let start = format!("−{} min", span_us / 60_000_000);
        course::html(curve, "Members that are up and in sync over time", slider, marks.collect(), start)
    }
}
