//! The state of a simulation at one point in time. The `timeline` module handles its history and seeking.

use crate::protocol::operation::{groups_after, to_acts};
use crate::protocol::{Operation, Sample, WRITES_MAX};
use crate::worker::simulation::missing_write::LossLog;
use crate::worker::simulation::service_log::ServiceLog;
use rumormill_core::Instant;
use rumormill_sim::{NodeView, Scenario, Sim, Totals};

/// Maximum number of trace records buffered until the UI next requests event log lines.
pub(super) const RECORDS_MAX: u32 = 8_000;

/// The number of delivered or lost messages that the simulator retains for display. It covers about ten
/// seconds of traffic between thirty nodes.
const LANDED_MAX: u32 = 2_000;

/// Maximum number of chart samples that the simulator buffers. It takes one each time a node receives the
/// latest write. The buffer is large enough for all the samples from one batch of simulation events.
const STEPS_MAX: u32 = 4_096;

/// Minimum simulated time between chart samples, in microseconds.
const SAMPLE_MIN_US: u64 = 20;

/// A position in a simulation run. Time alone is ambiguous, because several events can share a timestamp.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Moment {
    /// Simulated microseconds since the run started.
    pub(super) us: u64,
    /// The number of events handled since the run started.
    pub(super) events: u64,
}

/// The state of a simulation at one point in time: the simulator itself, and the additional data that the Lab
/// tracks.
#[derive(Clone, Debug)]
pub(super) struct Run {
    pub(super) sim: Sim,
    /// For each node, the side of the network partition that it is on; empty without a partition.
    pub(super) groups: Vec<u8>,
    /// Whether each node has left gracefully.
    pub(super) left: Vec<bool>,
    /// The number of logged operations that have been applied so far, which is also the index of the next
    /// one.
    pub(super) applied_count: usize,
    sample_every_us: u64,
    pub(super) next_sample_us: u64,
    /// The messages that were recently lost, used to explain why a node lacks a write.
    pub(super) loss_log: LossLog,
    /// The effects of changes on the simulated service, once it has been deployed.
    pub(super) service_log: Option<ServiceLog>,
}

impl Run {
    pub(super) fn new(scenario: Scenario) -> Result<Self, String> {
        let nodes = scenario.nodes as usize;
        let sample_every_us = sample_every_us(&scenario);
        let mut sim = Sim::new(scenario).map_err(|error| error.to_string())?;
        sim.keep_trace(RECORDS_MAX);
        sim.set_hashing(false);
        sim.keep_watches(WRITES_MAX);
        sim.keep_landed(LANDED_MAX);
        sim.keep_steps(STEPS_MAX);
        Ok(Self {
            sim,
            groups: Vec::new(),
            left: vec![false; nodes],
            applied_count: 0,
            sample_every_us,
            next_sample_us: 0,
            loss_log: LossLog::default(),
            service_log: None,
        })
    }

    pub(super) fn now_us(&self) -> u64 {
        self.sim.now().as_micros()
    }

    /// Returns the simulated time from which the list of delivered or lost messages is complete. This is 0
    /// until the list is full and its oldest messages are discarded.
    pub(super) fn messages_complete_from_us(&self) -> u64 {
        let mut landed = self.sim.landed();
        let is_full = landed.len() >= LANDED_MAX as usize;
        match landed.next() {
            Some(oldest) if is_full => oldest.arrives_at.as_micros(),
            _ => 0,
        }
    }

    pub(super) fn moment(&self) -> Moment {
        Moment { us: self.now_us(), events: self.sim.totals().events }
    }

    /// Returns `true` if all events at the current time have been handled.
    pub(super) fn is_between_times(&self) -> bool {
        self.sim.next_at().is_none_or(|next| next > self.sim.now())
    }

    /// Advances the simulation to the time `us`, handling at most `events_max` events. Returns the number
    /// handled.
    pub(super) fn run_until(&mut self, us: u64, events_max: u32) -> u32 {
        let until = Instant::from_micros(us);
        match &mut self.service_log {
            Some(log) => log.run_until(&mut self.sim, until, events_max),
            None => self.sim.run_until(until, events_max),
        }
    }

    /// Applies an operation now, or returns the reason for rejecting it.
    pub(super) fn perform(&mut self, operation: &Operation) -> Result<(), String> {
        // The simulator would reject it too, but only after a change to its state that no export contains.
        if matches!(operation, Operation::RollOut { .. }) && self.service_log.is_none() {
            return Err("a rollout needs the simulated service".to_owned());
        }
        let groups = groups_after(operation, &self.groups, self.sim.nodes())?;
        for act in to_acts(operation, &groups) {
            self.sim.apply(act).map_err(|error| error.to_string())?;
        }
        self.groups = groups;
        if let Some(log) = &mut self.service_log {
            log.record(operation);
        }
        match *operation {
            Operation::DeployService => self.service_log = Some(ServiceLog::default()),
            Operation::Leave(node) => self.left[node as usize] = true,
            Operation::Restart(node)
            | Operation::RestartWithData(node)
            | Operation::Crash(node)
            | Operation::Halt(node) => {
                self.left[node as usize] = false;
            }
            _ => {}
        }
        Ok(())
    }

    /// Takes a chart sample and schedules the next one.
    pub(super) fn sample(&mut self) -> Sample {
        let at_us = self.now_us();
        let every_us = self.sample_step_us(at_us);
        self.next_sample_us = (at_us / every_us + 1) * every_us;
        self.current_sample()
    }

    /// Returns a chart sample of the current state, without changing when the next regular sample is due.
    pub(super) fn current_sample(&self) -> Sample {
        point(self.sim.now(), self.sim.informed(), self.sim.up(), &self.sim.totals())
    }

    /// Drains the chart samples that were taken each time a node received the latest write. Each comes with
    /// the time and event count at which it was taken.
    pub(super) fn take_steps(&mut self) -> impl Iterator<Item = (Moment, Sample)> + use<> {
        self.sim.take_steps().into_iter().map(|step| {
            let moment = Moment { us: step.at.as_micros(), events: step.totals.events };
            (moment, point(step.at, step.informed, step.up, &step.totals))
        })
    }

    /// Returns the simulated time until the next chart sample. While a write spreads, the interval is
    /// proportional to the write's age, so that the chart can show propagation that takes less than a
    /// millisecond.
    fn sample_step_us(&self, at_us: u64) -> u64 {
        let spreads = self.sim.informed() > 0 && self.sim.informed() < self.sim.up();
        let latest = if spreads { self.sim.latest() } else { None };
        let age_us = latest.map(|watch| at_us.saturating_sub(watch.at.as_micros()));
        age_us.map_or(self.sample_every_us, |age_us| (age_us / 32).clamp(SAMPLE_MIN_US, self.sample_every_us))
    }

    /// Estimates the size in bytes of a snapshot of this run, excluding nodes whose memory is shared with
    /// `beside`. It counts nodes, store entries, links and messages. The constants are rounded measurements, for the
    /// narrower pointers of wasm32.
    pub(super) fn weight_bytes(&self, beside: Option<&Self>) -> u64 {
        let links = |view: NodeView<'_>| view.engine.map_or(0, |engine| u64::from(engine.link_count()));
        let entries = |view: NodeView<'_>| view.engine.map_or(0, |engine| engine.state().len() as u64);
        let node = |view: NodeView<'_>| 3_500 + 1_500 * entries(view) + 800 * links(view);
        let own: u64 = match beside {
            Some(beside) => self.sim.unshared(&beside.sim).map(node).sum(),
            None => self.sim.iter().map(node).sum(),
        };
        // Each snapshot has its own copy of the simulated network.
        let network: u64 = self.sim.iter().map(|view| 800 + 100 * links(view)).sum();
        own + network + self.sim.landed_bytes()
    }
}

fn point(at: Instant, informed: u32, up: u32, totals: &Totals) -> Sample {
    Sample {
        at_us: at.as_micros(),
        informed,
        up,
        messages: totals.messages,
        payload: totals.payload_messages,
        bytes: totals.bytes,
        payload_delivered: totals.payload_arrived,
    }
}

/// Returns a chart sampling interval that is short compared with both the latency and the gossip interval.
fn sample_every_us(scenario: &Scenario) -> u64 {
    let latency_us = scenario.network.latency.median().as_micros();
    let interval_us = scenario.tuning.interval_us.as_micros();
    (latency_us.min(interval_us) / 4).clamp(1_000, 100_000)
}
