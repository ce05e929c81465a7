//! The worker that plays a recording. It does not depend on browser APIs.

use crate::protocol::{self, Command, PlaybackCommand, Report, ReportOptions, Request};
use crate::worker::recording::playback::Recording;

/// The state of the Web Worker that plays recordings.
pub struct Player {
    clock: Box<dyn Fn() -> f64>,
    recording: Option<Recording>,
}

impl std::fmt::Debug for Player {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Player").field("plays", &self.recording.is_some()).finish_non_exhaustive()
    }
}

impl Player {
    /// Creates a player without a recording. `clock` returns real time in milliseconds.
    pub fn new(clock: impl Fn() -> f64 + 'static) -> Self {
        Self { clock: Box::new(clock), recording: None }
    }

    /// Executes a serialised playback command from the UI and returns the serialised response.
    pub fn respond(&mut self, bytes: &[u8]) -> Vec<u8> {
        protocol::respond(bytes, |request| self.execute(request))
    }

    pub fn execute(&mut self, request: Request) -> Report {
        match request.command {
            Command::Open { run, name, bytes } => self.open(run, name, &bytes),
            Command::Playback(command) => self.on_playback(command, &request.options),
            Command::Simulation(_) => Report::Rejected("recordings are read-only".to_owned()),
        }
    }

    /// Opens a recording. On failure, the previous one stays open.
    fn open(&mut self, run: u32, name: String, bytes: &[u8]) -> Report {
        let opened = Recording::open(run, name.clone(), bytes);
        let opened = opened.map_err(|why| (name, why)).map(|recording| {
            let facts = Box::new(recording.summary().clone());
            self.recording = Some(recording);
            facts
        });
        Report::Opened { run, opened }
    }

    fn on_playback(&mut self, command: PlaybackCommand, options: &ReportOptions) -> Report {
        let started_ms = (self.clock)();
        let Some(recording) = &mut self.recording else { return Report::Idle };
        match command {
            PlaybackCommand::Advance { to_us } => recording.advance(to_us),
            PlaybackCommand::Step => recording.step(),
            PlaybackCommand::StepBack => recording.step_back(),
            PlaybackCommand::Seek { to_us } => recording.seek(to_us),
            PlaybackCommand::Report => {}
            PlaybackCommand::Record => return Report::Record(Box::new(recording.record())),
        }
        let mut frame = recording.frame(options);
        frame.took_us = (((self.clock)() - started_ms) * 1_000.0) as u32;
        Report::Frame(Box::new(frame))
    }
}
