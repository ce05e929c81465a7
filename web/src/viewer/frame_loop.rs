//! The animation loop, which advances playback in the worker, receives the worker's reports and paints.

use super::driver::Driver;
use super::model::apply_frame::FrameSink;
use super::model::pace::slow_motion_speed;
use super::model::state::Viewer;
use super::picture::canvases::PaintOptions;
use super::picture::overlay::Overlay;
use crate::browser::math::pow;
use crate::browser::time::now_ms;
use crate::protocol::{self, Frame, PlaybackCommand, Report, Request};

impl Driver {
    /// Decodes a report. If it is invalid, records the error and returns `None`.
    pub fn receive(&mut self, bytes: &[u8]) -> Option<Report> {
        self.work_started_ms.set(now_ms());
        self.pending = self.pending.saturating_sub(1);
        match protocol::decode(bytes) {
            Ok(report) => Some(report),
            Err(why) => {
                self.error = Some(format!("failed to decode the worker's report: {why}"));
                None
            }
        }
    }

    /// Applies a received frame to `state`, and keeps it for painting. Returns `true` if the HTML must be
    /// rendered again.
    pub fn show_frame(&mut self, mut frame: Frame, state: &mut dyn FrameSink) -> bool {
        let viewer = state.viewer();
        if frame.run != viewer.run {
            return false;
        }
        if self.requested_us > 0 && viewer.playback.playing {
            let passed_us = frame.now_us.saturating_sub(viewer.latest.now_us);
            self.pace.note_reached((passed_us as f64 / self.requested_us as f64).min(1.0));
        }
        self.meter.tick(f64::from(frame.took_us) / 1_000.0);
        self.lacks_text = frame.text.is_none();
        let lanes = viewer.frame_options().view;
        let has_changed = state.on_frame(&mut frame);
        // Applying this report may have changed which nodes the sequence diagram shows. If so, the report
        // describes the wrong nodes, and another report is needed.
        self.lacks_text |= state.viewer().frame_options().view != lanes;
        self.frame = frame;
        self.meter.work(now_ms() - self.work_started_ms.get());
        // Render immediately when a step or seek completes, because no further report follows while paused.
        has_changed || state.viewer().playback.is_idle()
    }

    /// Sends the next playback command to the worker and paints the canvases.
    pub(super) fn on_animation_frame(&mut self, viewer: &mut Viewer, overlay: &Overlay, at_ms: f64) {
        let started_ms = now_ms();
        self.pace.frame(at_ms, self.speed(viewer));
        if !viewer.is_held {
            self.send_seek(viewer);
            if self.is_idle()
                && let Some(request) = self.next_request(viewer, at_ms)
            {
                self.send_request(&request);
            }
        }
        let options = self.paint_options(viewer, overlay);
        self.canvases.paint(viewer, &self.frame, &options);
        viewer.display.stride = self.canvases.figure.layout.stride();
        self.meter.work(now_ms() - started_ms);
        self.meter.frame(at_ms);
    }

    pub(super) fn paint_options<'a>(&self, viewer: &Viewer, overlay: &'a Overlay) -> PaintOptions<'a> {
        PaintOptions {
            shown_us: self.pace.shown_us(viewer.latest.now_us, self.frame.next_us),
            is_dark: self.is_dark,
            reduced_motion: self.reduced_motion,
            theory: overlay.theory.as_deref(),
            band: overlay.band.as_deref(),
            revision: self.revision,
        }
    }

    /// Returns the playback speed as a multiple of real time, or `None` while paused.
    fn speed(&self, viewer: &Viewer) -> Option<f64> {
        if !viewer.playback.playing {
            return None;
        }
        let speed = pow(10.0, viewer.playback.speed);
        Some(if viewer.playback.slow_motion { slow_motion(speed, &self.frame) } else { speed })
    }

    fn next_request(&mut self, viewer: &Viewer, at_ms: f64) -> Option<Request> {
        if self.lacks_text && viewer.playback.is_idle() {
            // Panels and tables are refreshed less often than the animation, so they may still show an earlier
            // time when playback stops.
            self.lacks_text = false;
            return Some(Request::new(PlaybackCommand::Report, viewer.report_options()));
        }
        let to_us = match viewer.playback.target_us {
            Some(target_us) => target_us,
            None => self.pace.take(viewer.latest.now_us)?,
        };
        let options =
            if self.pace.wants_text(at_ms) { viewer.report_options() } else { viewer.frame_options() };
        if viewer.playback.is_skipping() {
            self.requested_us = 0;
            return Some(Request::new(PlaybackCommand::Seek { to_us }, options));
        }
        self.requested_us = to_us.saturating_sub(viewer.latest.now_us);
        Some(Request::new(PlaybackCommand::Advance { to_us }, options))
    }
}

/// Limits the playback `speed` so that the user can see in-flight messages that carry writes.
fn slow_motion(speed: f64, frame: &Frame) -> f64 {
    let in_transit = frame.flights.iter().filter(|flight| {
        flight.payload && flight.sent_us.saturating_add(u64::from(flight.transit_us)) > frame.now_us
    });
    let shortest_us = in_transit.map(|flight| flight.transit_us).min();
    shortest_us.map_or(speed, |transit_us| slow_motion_speed(speed, transit_us))
}
