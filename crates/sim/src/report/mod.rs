//! Measures a run: how long its writes took, when its failures were detected, and its traffic. Measuring does not affect the
//! run, and a result that the run did not reach is reported as missing.

mod failures;
mod traffic;
mod writes;

pub use crate::sim::FailureKind;
pub use failures::{FailureReport, FalseDeaths};
pub use traffic::{TrafficReport, ZoneTraffic};
pub use writes::WriteReport;

use crate::sim::{Observation, Sim};
use failures::FailureMeter;
use rumormill_core::{Duration, Instant};
use serde::Serialize;
use traffic::TrafficMeter;
use writes::WriteMeter;

/// The measurements of a run.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Report {
    /// Simulated duration of the run.
    pub duration_us: Duration,
    /// The writes of the scenario that changed a store, in order.
    pub writes: Vec<WriteReport>,
    /// The failures, in order.
    pub failures: Vec<FailureReport>,
    /// Number of further failures that were not measured, because the list was full.
    pub omitted_failures: u64,
    /// The members that were wrongly marked as down.
    pub false_deaths: FalseDeaths,
    /// The messages that the nodes sent.
    pub traffic: TrafficReport,
}

/// Advances a simulation, and measures it after each event.
#[derive(Debug)]
pub(crate) struct Meter {
    writes: WriteMeter,
    failures: FailureMeter,
    traffic: TrafficMeter,
}

impl Meter {
    /// Starts to measure a simulation that has handled no event yet.
    pub(crate) fn new(sim: &mut Sim) -> Self {
        sim.keep_observations();
        Self {
            writes: WriteMeter::new(sim.nodes()),
            failures: FailureMeter::default(),
            traffic: TrafficMeter::new(sim.nodes()),
        }
    }

    /// Does the same as [`Sim::run_until`].
    pub(crate) fn run_until(&mut self, sim: &mut Sim, at: Instant, events_max: u32) -> u32 {
        // The caller may have applied an action.
        self.update(sim);
        let mut event_count = 0;
        while event_count < events_max && sim.run_until(at, 1) == 1 {
            self.update(sim);
            event_count += 1;
        }
        event_count
    }

    pub(crate) fn finish(mut self, sim: &mut Sim) -> Report {
        self.update(sim);
        let (failures, omitted_failures, false_deaths) = self.failures.finish(sim);
        Report {
            duration_us: sim.now().since(Instant::ZERO),
            writes: self.writes.finish(),
            failures,
            omitted_failures,
            false_deaths,
            traffic: self.traffic.finish(sim),
        }
    }

    fn update(&mut self, sim: &mut Sim) {
        while let Some(observation) = sim.take_observation() {
            self.handle(observation, sim);
        }
    }

    fn handle(&mut self, observation: Observation, sim: &Sim) {
        match observation {
            Observation::Sent { from, to, bytes } => self.traffic.on_sent(from, to, bytes, sim),
            Observation::Wrote { node, key, id } => self.writes.on_write(node, key, id, sim),
            Observation::ReceivedWrites { node } => self.writes.on_received(node, sim),
            Observation::Member { observer, member, status, was } => {
                self.failures.on_status(observer, member, status, was, sim)
            }
            Observation::Started { node } => {
                self.writes.on_started(node, sim);
                self.failures.end_failure_of(node, sim);
                self.traffic.on_running_count_changed(sim);
            }
            Observation::Stopped { node } => {
                self.writes.on_stopped(node, sim.now());
                self.failures.end_failure_of(node, sim);
                self.failures.check_failures_waiting_for(node, sim);
                self.traffic.on_running_count_changed(sim);
            }
            Observation::Failed { kind, nodes } => self.failures.on_failure(kind, nodes, sim),
            Observation::Resumed { node } => self.failures.end_failure_of(node, sim),
            Observation::Healed => self.failures.on_healed(sim),
        }
    }
}
