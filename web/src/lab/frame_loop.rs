//! The Lab's animation loop, which advances the simulation in the worker, applies the worker's reports and
//! paints.

use super::component::Lab;
use super::model::pace::slow_motion_speed;
use super::model::state::View;
use super::picture::canvases::PaintOptions;
use super::picture::theory_line;
use crate::browser::math::pow;
use crate::browser::time::now_ms;
use crate::protocol::{self, Command, Frame, Report};
use std::rc::Rc;
use yew::prelude::*;

impl Lab {
    /// Handles an animation frame: sends the next playback command to the worker and paints the canvases.
    /// Returns `true` if the HTML must be rendered again.
    pub(super) fn on_frame(&mut self, ctx: &Context<Self>, at_ms: f64) -> bool {
        let started_ms = now_ms();
        if let Some(command) = self.next_command(at_ms) {
            self.send(vec![command]);
        }
        let view = Rc::clone(&self.view);
        let mut canvas_set = std::mem::take(&mut self.canvas_set);
        canvas_set.paint(&view.borrow(), &self.frame, &self.paint_options(ctx, &view.borrow()));
        view.borrow_mut().stride = canvas_set.figure.layout.stride();
        self.canvas_set = canvas_set;
        self.meter.work(now_ms() - started_ms);
        self.meter.frame(at_ms);
        false
    }

    pub(super) fn paint_options(&self, ctx: &Context<Self>, view: &View) -> PaintOptions<'_> {
        PaintOptions {
            shown_us: self.pace.shown_us(view.now_us, self.frame.next_us),
            is_dark: ctx.props().is_dark,
            still: self.still,
            theory: self.theory.as_deref(),
            band: self.band.as_deref(),
            revision: self.revision,
        }
    }

    fn next_command(&mut self, at_ms: f64) -> Option<Command> {
        let view = Rc::clone(&self.view);
        let speed = view.borrow().playing.then(|| pow(10.0, view.borrow().speed));
        let speed = speed
            .map(|speed| if view.borrow().slow_motion { slow_motion(speed, &self.frame) } else { speed });
        self.pace.frame(at_ms, speed);
        if self.waiting > 0 || self.seek() {
            return None;
        }
        let view = view.borrow();
        if self.lacks_text && !view.playing && view.goal_us.is_none() {
            // Playback has stopped. Panels and tables are refreshed less often than the animation, so they
            // may still show an earlier time. Request their data now.
            self.lacks_text = false;
            return Some(Command::ReportOptions(view.look()));
        }
        let to_us = match view.goal_us {
            Some(goal_us) => goal_us,
            None => self.pace.take(view.now_us)?,
        };
        let text = self.pace.wants_text(at_ms);
        self.requested_us = to_us.saturating_sub(view.now_us);
        let look = if text { view.look() } else { view.frame_options() };
        Some(Command::Advance { to_us, look })
    }

    pub(super) fn on_report(&mut self, ctx: &Context<Self>, bytes: &[u8]) -> bool {
        let started_ms = now_ms();
        self.waiting = self.waiting.saturating_sub(1);
        let mut needs_render = match protocol::decode(bytes) {
            Ok(Report::Frame(frame)) => self.on_run(*frame),
            Ok(Report::NotStarted(why)) => {
                self.view.borrow_mut().refused = Some(why);
                true
            }
            Ok(Report::Opened { run, opened: Ok(facts) }) => {
                self.pace.restart();
                let commands = self.view.borrow_mut().take_opened(run, *facts);
                self.send(commands);
                true
            }
            Ok(Report::Opened { opened: Err(why), .. }) => {
                self.view.borrow_mut().not_opened = Some(why);
                true
            }
            Ok(Report::Record(record)) => {
                self.on_record(ctx, *record);
                true
            }
            Ok(Report::Idle | Report::Replayed(_)) => false,
            Ok(Report::TraceHash { id, hash }) => {
                if let Some(hook) = &self.hook {
                    hook.answer(id, hash);
                }
                false
            }
            Err(why) => {
                self.failed = Some(format!("failed to decode the worker's report: {why}"));
                true
            }
        };
        let story = (self.waiting == 0).then(|| self.view.borrow_mut().advance_story()).flatten();
        if let Some(commands) = story {
            self.send(commands);
            needs_render = true;
        }
        // The user may have moved the time slider while the worker was busy, so send any pending seek.
        if self.waiting == 0 {
            self.seek();
        }
        self.meter.work(now_ms() - started_ms);
        needs_render
    }

    fn on_run(&mut self, mut frame: Frame) -> bool {
        let mut view = self.view.borrow_mut();
        if frame.run != view.run {
            return false;
        }
        if self.requested_us > 0 && view.playing {
            let passed_us = frame.now_us.saturating_sub(view.now_us);
            self.pace.note_reached((passed_us as f64 / self.requested_us as f64).min(1.0));
        }
        self.meter.tick(f64::from(frame.took_us) / 1_000.0);
        let was = (view.spread.up, view.spread.has_cuts(), view.run);
        self.lacks_text = frame.text.is_none();
        let lanes = view.frame_options().view;
        let mut needs_render = view.take(&mut frame);
        // Applying this report may have changed which nodes the sequence diagram shows. If so, the report
        // describes the wrong nodes, and another report is needed.
        self.lacks_text |= view.frame_options().view != lanes;
        // Render immediately when a step or seek completes, because no further report follows while paused.
        needs_render |= view.goal_us.is_none() && !view.playing;
        if (view.spread.up, view.spread.has_cuts(), view.run) != was || needs_render {
            // Compute the chart's predicted propagation curve from the settings that were in effect at the
            // time of the latest write.
            let set = view.set_at(view.spread.since_us.unwrap_or(view.now_us));
            let line = |(tuning, network)| {
                theory_line::line(view.spread.up, &tuning, &network, view.spread.has_cuts())
            };
            // Predict no propagation curve for a recording, because recordings do not contain the gossip
            // settings that the prediction needs.
            self.theory = set.filter(|_| view.replay.is_none()).and_then(line).map(Rc::new);
        }
        self.frame = frame;
        if needs_render {
            self.revision += 1;
        }
        needs_render
    }
}

/// Limits the playback `speed` so that the user can see in-flight messages that carry writes.
fn slow_motion(speed: f64, frame: &Frame) -> f64 {
    let in_transit = frame.flights.iter().filter(|flight| {
        flight.payload && flight.sent_us.saturating_add(u64::from(flight.travels_us)) > frame.now_us
    });
    let shortest_us = in_transit.map(|flight| flight.travels_us).min();
    shortest_us.map_or(speed, |travels_us| slow_motion_speed(speed, travels_us))
}
