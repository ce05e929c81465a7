//! Live's timeline, which moves all views through this tab's history and back to the present.
//! [`super::model::history`] stores the past states, and [`super::model::time`] determines the
//! displayed time.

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

/// The selectable timeline lengths in hours, with their labels. The empty value shows only this
/// tab's history.
const SPANS: [(&str, &str); 4] = [("", "Minutes"), ("1", "1 hour"), ("6", "6 hours"), ("24", "24 hours")];

const GO_ON: StepButton = ("Go on from here, behind the present", IconName::Play, "p", "go-on");

/// The past moment that is being displayed.
#[derive(Debug)]
pub(super) struct Past {
    /// Time of the moment, in microseconds on the observed node's clock.
    pub at_us: u64,
    /// The model as it was at that time.
    pub model: Model,
}

impl Live {
    /// Returns the displayed model: the past one that the user selected, or else the current one.
    pub(super) fn shown_model(&self) -> &Model {
        self.past.as_ref().map_or(self.session.model(), |past| &past.model)
    }

    pub(super) fn turn(&mut self, turn: Turn) {
        let now_us = self.now_us();
        let shown_us = self.past.as_ref().map_or(now_us, |past| past.at_us);
        let time = match turn {
            Turn::Follow => Time::Following,
            Turn::PauseOrFollow if self.time == Time::Following => {
                // Take a snapshot now, so that pausing freezes the current state rather than one from up to a
                // second ago.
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

    /// Sets the playback state, and loads the model for its time. Returns `true` if the displayed
    /// moment changed.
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
            // The history is empty, so only the present can be displayed.
            None => (self.time, self.past) = (Time::Following, None),
        }
        true
    }

    /// Describes the playback state, and how far the displayed time is behind the present.
    pub(super) fn behind_words(&self) -> AttrValue {
        let now_us = self.present_us();
        let at_us = self.time.at_us(now_us).unwrap_or(now_us);
        let behind = age(now_us.saturating_sub(at_us) / 1_000);
        let doing = if matches!(self.time, Time::Still(_)) { "Paused" } else { "Going on" };
        format!("{doing}, {behind} behind").into()
    }

    /// Returns the current time on the observed node's clock, or the time of its last update
    /// while disconnected.
    fn now_us(&self) -> u64 {
        let view = self.session.model().view.borrow();
        if view.is_current() { view.node_clock_us(clock_ms()) } else { view.told_at().0 }
    }

    /// Returns the time from which the displayed delay is measured. Unlike `now_us`, it keeps advancing for a
    /// paused view while disconnected.
    fn present_us(&self) -> u64 {
        match self.time {
            Time::Still(_) => self.session.model().view.borrow().node_clock_us(clock_ms()),
            _ => self.now_us(),
        }
    }

    /// Returns the number of events since the displayed time, or `None` in live mode.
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

    /// Renders the curve of members in sync, with the marks and the slider on top.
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
