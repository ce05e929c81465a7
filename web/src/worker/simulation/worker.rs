//! The Lab's worker, which owns the simulation and executes commands. Its clock is injected, so it can be
//! tested natively. Recordings are handled by `worker::recording`.

use crate::protocol::{Command, Frame, PlaybackCommand, Report, ReportOptions, Request, SimCommand};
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

/// The number of nodes up to which these two limits apply. They grow with larger clusters, because each report describes all
/// nodes and would otherwise take most of the time.
const NODES_PER_LIMIT: u32 = 2_500;

pub struct SimWorker {
    clock: Box<dyn Fn() -> f64>,
    /// The memory budget for simulation snapshots, in bytes.
    budget_bytes: u64,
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
        Self { clock: Box::new(clock), budget_bytes: snapshot_budget(None), timeline: None }
    }

    /// Sets the memory budget for simulation snapshots from the device's memory, if known.
    pub fn on_device(mut self, memory_bytes: Option<u64>) -> Self {
        self.budget_bytes = snapshot_budget(memory_bytes);
        self
    }

    /// Executes an encoded command and returns the encoded report.
    pub fn respond(&mut self, bytes: &[u8]) -> Vec<u8> {
        crate::protocol::respond(bytes, |request| self.execute(request))
    }

    pub fn execute(&mut self, request: Request) -> Report {
        match request.command {
            Command::Playback(command) => self.on_playback(command, &request.options),
            Command::Simulation(command) => self.on_simulation(command, &request.options),
            Command::Open { .. } => Report::Rejected("the simulator cannot open a recording".to_owned()),
        }
    }

    fn on_playback(&mut self, command: PlaybackCommand, options: &ReportOptions) -> Report {
        let nodes = self.timeline.as_ref().map_or(1, |timeline| timeline.run.sim.nodes());
        let time_factor = f64::from(nodes.div_ceil(NODES_PER_LIMIT));
        match command {
            PlaybackCommand::Advance { to_us } => self.update(options, |timeline, elapsed_ms| {
                timeline.advance(to_us, EVENTS_MAX, || elapsed_ms() >= TICK_MS * time_factor);
            }),
            PlaybackCommand::Step => self.update(options, |timeline, _| timeline.step()),
            PlaybackCommand::StepBack => self.update(options, |timeline, _| timeline.step_back()),
            PlaybackCommand::Seek { to_us } => self.update(options, |timeline, elapsed_ms| {
                timeline.seek(to_us, || elapsed_ms() >= SEEK_MS * time_factor);
            }),
            PlaybackCommand::Report => self.update(options, |_, _| ()),
            PlaybackCommand::Record => match &self.timeline {
                Some(timeline) => Report::Record(Box::new(record::record(timeline))),
                None => Report::Idle,
            },
        }
    }

    fn on_simulation(&mut self, command: SimCommand, options: &ReportOptions) -> Report {
        match command {
            SimCommand::Start { run, scenario, script, is_seekable } => {
                let timeline = match Timeline::new(run, *scenario, script) {
                    Ok(timeline) => timeline,
                    Err(why) => return Report::Rejected(why),
                };
                self.timeline = Some(timeline.with_budget(if is_seekable { self.budget_bytes } else { 0 }));
                self.update(options, |_, _| ())
            }
            SimCommand::Fork => self.update(options, |timeline, _| timeline.fork()),
            SimCommand::Switch { branch } => self.update(options, |timeline, elapsed_ms| {
                timeline.switch(branch as usize, || elapsed_ms() >= SEEK_MS);
            }),
            SimCommand::Do { operations } => {
                self.update(options, |timeline, _| timeline.apply_all(operations))
            }
            SimCommand::SeekEvent { event } => self.update(options, |timeline, _| timeline.seek_event(event)),
            SimCommand::Rest => self.update(options, |timeline, _| timeline.evict_snapshots(0)),
            SimCommand::Measure { point, seed } => match point.measure(seed) {
                Ok(spread) => Report::Measured(Box::new(spread)),
                Err(error) => Report::Rejected(error.to_string()),
            },
            SimCommand::TraceHash { id, name } => trace_hash(id, &name),
            SimCommand::Rerun { scenario, script, to_us, with_lines } => {
                Report::Replayed(record::rerun(*scenario, &script, to_us, with_lines))
            }
        }
    }

    /// Applies `change` to the current simulation, and reports the resulting state. The second argument of
    /// `change` returns the real time spent so far, in milliseconds.
    fn update(
        &mut self,
        options: &ReportOptions,
        change: impl FnOnce(&mut Timeline, &dyn Fn() -> f64),
    ) -> Report {
        let Some(timeline) = &mut self.timeline else { return Report::Idle };
        let started_ms = (self.clock)();
        let elapsed_ms = || (self.clock)() - started_ms;
        change(timeline, &elapsed_ms);
        let mut frame: Frame = frames::frame(timeline, options);
        frame.took_us = (elapsed_ms() * 1_000.0) as u32;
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
