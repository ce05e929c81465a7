//! The Lab's worker, which owns the simulation and executes commands. Its clock is injected, so it can be
//! tested natively. Recordings are handled by `replay::worker`.

use crate::protocol::{Command, Frame, Report, ReportOptions};
use crate::worker::simulation::frames;
use crate::worker::simulation::record;
use crate::worker::simulation::timeline::{Timeline, snapshot_budget};
use rumormill_sim::trace_hash_of;

/// Maximum number of simulation events handled for one `Advance` command.
const EVENTS_MAX: u32 = 50_000;

/// Maximum real time that the worker spends on one `Advance` command, in milliseconds. The limit keeps the
/// display updating regularly even for large clusters.
const TICK_MS: f64 = 12.0;

/// Maximum real time that the worker spends on one seek command, in milliseconds. It exceeds `TICK_MS`
/// because nothing is animated during a seek.
const SEEK_MS: f64 = 40.0;

pub struct SimWorker {
    clock: Box<dyn Fn() -> f64>,
    /// The memory budget for simulation snapshots, in bytes.
    room_bytes: u64,
    timeline: Option<Timeline>,
}

impl std::fmt::Debug for SimWorker {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Machine").field("runs", &self.timeline.is_some()).finish_non_exhaustive()
    }
}

impl SimWorker {
    /// Creates a worker with no simulation running. `clock` returns real time in milliseconds.
    pub fn new(clock: impl Fn() -> f64 + 'static) -> Self {
        Self { clock: Box::new(clock), room_bytes: snapshot_budget(None), timeline: None }
    }

    /// Sets the memory budget for simulation snapshots from the device's memory, if known.
    pub fn on_device(mut self, memory_bytes: Option<u64>) -> Self {
        self.room_bytes = snapshot_budget(memory_bytes);
        self
    }

    /// Executes an encoded command and returns the encoded report.
    pub fn respond(&mut self, bytes: &[u8]) -> Vec<u8> {
        crate::protocol::respond(bytes, |command| self.execute(command))
    }

    pub fn execute(&mut self, command: Command) -> Report {
        let started_ms = (self.clock)();
        match command {
            Command::TraceHash { id, name } => trace_hash(id, &name),
            Command::Start { run, scenario, script, goes_back, look } => {
                match Timeline::new(run, *scenario, script) {
                    Ok(timeline) => {
                        self.timeline = Some(timeline.with_room(if goes_back { self.room_bytes } else { 0 }));
                        self.report(&look, started_ms)
                    }
                    Err(why) => Report::NotStarted(why),
                }
            }
            Command::Advance { to_us, look } => self.with(&look, |timeline, clock| {
                timeline.advance(to_us, EVENTS_MAX, || clock() - started_ms >= TICK_MS);
            }),
            Command::Step { look } => self.with(&look, |timeline, _| timeline.step()),
            Command::StepBack { look } => self.with(&look, |timeline, _| timeline.step_back()),
            Command::Seek { to_us, look } => self.with(&look, |timeline, clock| {
                timeline.seek(to_us, || clock() - started_ms >= SEEK_MS);
            }),
            Command::Fork { look } => self.with(&look, |timeline, _| timeline.fork()),
            Command::Switch { branch, look } => self.with(&look, |timeline, clock| {
                timeline.switch(branch as usize, || clock() - started_ms >= SEEK_MS);
            }),
            Command::Do { operations, look } => {
                self.with(&look, |timeline, _| timeline.apply_all(operations))
            }
            Command::Record => match &self.timeline {
                Some(timeline) => Report::Record(Box::new(record::record(timeline))),
                None => Report::Idle,
            },
            Command::Rerun { scenario, script, to_us, with_lines } => {
                Report::Replayed(record::rerun(*scenario, &script, to_us, with_lines))
            }
            Command::Rest { look } => self.with(&look, |timeline, _| timeline.thin(0)),
            Command::ReportOptions(look) => self.report(&look, started_ms),
            Command::Open { .. } => Report::Idle,
        }
    }

    /// Calls `does` on the current simulation, if there is one, and returns a report for the UI.
    fn with(&mut self, look: &ReportOptions, does: impl FnOnce(&mut Timeline, &dyn Fn() -> f64)) -> Report {
        let started_ms = (self.clock)();
        if let Some(timeline) = &mut self.timeline {
            does(timeline, &*self.clock);
        }
        self.report(look, started_ms)
    }

    fn report(&mut self, look: &ReportOptions, started_ms: f64) -> Report {
        let Some(timeline) = &mut self.timeline else { return Report::Idle };
        let mut frame: Frame = frames::frame(timeline, look);
        frame.took_us = (((self.clock)() - started_ms) * 1_000.0) as u32;
        Report::Frame(Box::new(frame))
    }
}

fn trace_hash(id: u32, name: &str) -> Report {
    let hash = trace_hash_of(name).ok_or_else(|| format!("unknown scenario '{name}'"));
    Report::TraceHash { id, hash }
}

#[cfg(test)]
#[path = "worker_tests.rs"]
mod tests;
