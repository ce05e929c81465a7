//! The Web Worker logic that plays a recording. It handles the read-only commands that the Lab's UI sends to
//! a simulation worker, and does not depend on browser APIs.

use crate::protocol::{self, Command, Report};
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
        protocol::respond(bytes, |command| self.execute(command))
    }

    pub fn execute(&mut self, command: Command) -> Report {
        match command {
            Command::Open { run, name, bytes } => self.open(run, name, &bytes),
            command => self.look(command),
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

    fn look(&mut self, command: Command) -> Report {
        let started_ms = (self.clock)();
        let Some(recording) = &mut self.recording else { return Report::Idle };
        let look = match command {
            Command::Record => return Report::Record(Box::new(recording.record())),
            Command::Advance { to_us, look } => {
                recording.advance(to_us);
                look
            }
            Command::Step { look } => {
                recording.step();
                look
            }
            Command::StepBack { look } => {
                recording.step_back();
                look
            }
            Command::Seek { to_us, look } => {
                recording.seek(to_us);
                look
            }
            Command::ReportOptions(look)
            | Command::Fork { look }
            | Command::Switch { look, .. }
            | Command::Do { look, .. } => look,
            _ => return Report::Idle,
        };
        let mut frame = recording.frame(&look);
        frame.took_us = (((self.clock)() - started_ms) * 1_000.0) as u32;
        Report::Frame(Box::new(frame))
    }
}
