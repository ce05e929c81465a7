//! The viewer's reducer, which turns actions into state changes and worker commands.

use super::action::{Side, ViewAction};
use super::pace::{SPEED_MAX, SPEED_MIN};
use super::state::Viewer;
use crate::protocol::{Command, MessageRef, PlaybackCommand, SimCommand};

impl Viewer {
    pub fn dispatch(&mut self, action: ViewAction) -> Vec<Command> {
        self.dismiss_error();
        match action {
            ViewAction::PlayPause if !self.has_run() => {}
            ViewAction::PlayPause if self.playback.playing => self.playback.pause(),
            // A seek in progress continues, and playback starts at its target.
            ViewAction::PlayPause => self.playback.playing = true,
            ViewAction::Pause => self.playback.pause(),
            ViewAction::StepEvent => {
                self.playback.pause();
                return vec![PlaybackCommand::Step.into()];
            }
            ViewAction::BackEvent => {
                self.playback.pause();
                return vec![PlaybackCommand::StepBack.into()];
            }
            ViewAction::StepRound => {
                self.playback.pause();
                self.playback.target_us = Some(self.latest.now_us + self.interval_us());
            }
            ViewAction::BackRound => self.seek(self.latest.now_us.saturating_sub(self.interval_us())),
            ViewAction::Seek(to_us) => self.seek(to_us),
            ViewAction::ToEnd => self.seek(self.latest.end_us),
            ViewAction::Zoom(zoom) => {
                self.playback.zoom = Some(self.range().zoomed(zoom, self.latest.now_us, self.scale_us()));
            }
            ViewAction::FitWrite => self.display.fits_write = !self.display.fits_write,
            ViewAction::SlowMotion(slow_motion) => self.playback.slow_motion = slow_motion,
            ViewAction::Speed(speed) => self.playback.speed = speed.clamp(SPEED_MIN, SPEED_MAX),
            ViewAction::Select(node) => return self.select(node),
            ViewAction::SelectBy(steps) => return self.select_by(steps),
            ViewAction::SelectByRows(rows) => return self.select_by(rows * i64::from(self.display.stride)),
            ViewAction::ViewKind(view_kind) => {
                self.display.view_kind = view_kind;
                self.display.view_kind_is_own = true;
                return self.request_report();
            }
            ViewAction::ViewQuery(view_query) => return self.apply_query(view_query),
            ViewAction::Window(window_us) => {
                self.display.window_us = window_us;
                return self.request_report();
            }
            ViewAction::ByWrite(write) => {
                self.selection.write = write;
                return self.request_report();
            }
            ViewAction::MessageOf(id, number) => {
                let from = (0..self.nodes()).find(|&node| self.name(node).as_ref() == Some(&id));
                return self.dispatch(ViewAction::Message(from.map(|from| MessageRef::Number(from, number))));
            }
            ViewAction::Message(message) => {
                self.selection.message = message;
                self.selection.message_line = None;
                if message.is_some() {
                    self.display.side = Side::Chosen;
                } else if self.selection.node.is_none() {
                    self.display.side = Side::Home;
                }
                return self.request_report();
            }
            ViewAction::Side(side) => self.display.side = side,
            ViewAction::Back => return self.back(),
            ViewAction::Steps => self.display.shows_step_buttons = !self.display.shows_step_buttons,
            ViewAction::Beliefs(member_statuses) => self.display.member_statuses = member_statuses,
            ViewAction::Filter(edit) => self.display.filter.edit(edit),
            ViewAction::OnlySelected(only) => {
                self.display.filter.node = match self.selection.node {
                    Some(node) if only => self.name(node),
                    _ => None,
                };
            }
            ViewAction::Page(page) => {
                self.display.page = page.min(self.pages().saturating_sub(1));
                return self.request_report();
            }
            ViewAction::Dismiss => self.rejection = None,
            ViewAction::Help(open) => self.display.help = open,
            ViewAction::Meter => self.display.meter = !self.display.meter,
        }
        Vec::new()
    }

    /// Dismisses the error of the previous action. An error that prevented the run from starting stays.
    pub fn dismiss_error(&mut self) {
        if self.latest.run == self.run {
            self.rejection = None;
        }
    }

    /// Starts playing a new run, skipping ahead to the simulated time `from_us`.
    pub fn play_from(&mut self, from_us: u64) {
        self.playback.playing = self.has_run();
        self.playback.target_us = (from_us > 0).then_some(from_us);
    }

    pub(crate) fn seek(&mut self, to_us: u64) {
        self.playback.pause();
        self.playback.seek_us = self.has_run().then_some(to_us);
    }

    /// Returns the command for the pending seek, if any. The target is also stored in `target_us`, because the
    /// worker may need further commands to reach it.
    pub fn take_seek(&mut self) -> Option<Command> {
        if let Some(to_us) = self.playback.seek_us.take() {
            self.playback.target_us = Some(to_us);
            return Some(PlaybackCommand::Seek { to_us }.into());
        }
        if self.playback.target_us.is_some() {
            return None;
        }
        let event = self.playback.seek_event.take()?;
        Some(SimCommand::SeekEvent { event }.into())
    }

    pub(crate) fn request_report(&self) -> Vec<Command> {
        vec![PlaybackCommand::Report.into()]
    }
}
