//! The conditions of one point of an experiment, and the scenario that they describe.
//!
//! - All members know each other. The cluster first runs until its links are established and its rounds have started.
//! - A random node makes the warm-up writes and the measured write.
//! - With `random`, all nodes start each round at the same time. The write happens one microsecond before a round,
//!   which counts as round 1. The other strategies run as in production, and the write happens at a random time.

use super::spread::{Spread, Write, follow};
use crate::latency::{Latency, Variation};
use crate::scenario::{Act, Network, PPM, Scenario, ScenarioError};
use rumormill_core::config::FirstRound;
use rumormill_core::rng::Rng;
use rumormill_core::{Duration, LimiterConfig, Mode, Strategy, Tuning, hash};
use serde::{Deserialize, Serialize};

/// Number of gossip intervals in which the cluster adapts to zones or distances.
const ADAPTATION_INTERVALS: u64 = 30;

/// How long the partition of [`Fault::Partition`] lasts after the write.
const PARTITION_TIME: Duration = Duration::from_secs(4);

/// The cluster, the network and the faults of a run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Conditions {
    /// Number of nodes. Defaults to 100.
    pub nodes: u32,
    /// Dissemination strategy. This and the next five settings have the engine's defaults.
    pub strategy: Strategy,
    /// Whether an exchange of the strategy `random` pushes writes, pulls them, or both.
    pub mode: Mode,
    /// Number of peers that each node contacts per round.
    pub fanout: u32,
    /// Number of children per node in the broadcast tree.
    pub arity: u32,
    /// Time between gossip rounds.
    pub interval_us: Duration,
    /// The rate limiter of each node.
    pub limiter: LimiterConfig,
    /// Fraction of the messages that are lost, in parts per million.
    pub loss_ppm: u32,
    /// Median one-way latency. Defaults to 10 ms, which models machines in one region.
    pub latency_us: Duration,
    /// How the latency varies. By default it is constant.
    pub variation: Variation,
    /// Fraction of the nodes that halt silently at the time of the write, in parts per million. It is rounded up to whole nodes,
    /// and never includes the writer.
    pub failed_ppm: u32,
    /// See [`Scenario::interest`].
    pub interest: u32,
    /// Number of writes before the measured one.
    pub warm_up: u32,
    /// A further fault.
    pub fault: Fault,
    /// The range from which each pair of nodes gets its latency, if any.
    pub distances: Option<(Duration, Duration)>,
    /// The sizes of the zones and the latency between them, if there are zones.
    pub zones: Option<(Vec<u32>, Duration)>,
}

/// A typical fault, for comparing strategies.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Fault {
    /// No fault.
    None,
    /// This fraction of the messages is lost, in parts per million. It applies to those that [`Conditions::loss_ppm`] spares.
    Loss(u32),
    /// A tenth of the processes is killed at the time of the write. Their machines refuse connections.
    Crashes,
    /// The network is split in half from the write until four seconds later.
    Partition,
}

impl Default for Conditions {
    fn default() -> Self {
        let tuning = Tuning::default();
        Self {
            nodes: 100,
            strategy: tuning.strategy,
            mode: tuning.mode,
            fanout: tuning.fanout,
            arity: tuning.arity,
            interval_us: tuning.interval_us,
            limiter: tuning.limiter,
            loss_ppm: 0,
            latency_us: Duration::from_millis(10),
            variation: Variation::Fixed,
            failed_ppm: 0,
            interest: 0,
            warm_up: 0,
            fault: Fault::None,
            distances: None,
            zones: None,
        }
    }
}

impl Conditions {
    /// Simulates one run.
    pub fn run(&self, seed: u64) -> Result<Spread, ScenarioError> {
        let (scenario, write) = self.scenario(seed)?;
        follow(scenario, &write)
    }

    /// Returns the scenario of one run, and the write that is measured.
    pub fn scenario(&self, seed: u64) -> Result<(Scenario, Write), ScenarioError> {
        let mut scenario = self.cluster(seed);
        scenario.check()?;
        let mut rng = Rng::new(hash::part("spread", &[seed]));
        let interval = self.interval_us.as_micros();
        let offset = if self.strategy == Strategy::Random { interval - 1 } else { rng.below(interval) };
        let node = rng.below(self.nodes.into()) as u32;

        let mut at_us = Duration::ZERO;
        for act in self.topology() {
            scenario.schedule(at_us, act);
            at_us = at_us + self.interval_us * ADAPTATION_INTERVALS;
        }
        // Two rounds, and enough time for a handshake or a broadcast.
        let pause = (2 * interval).max(20 * self.latency_us.as_micros()).next_multiple_of(interval);
        at_us = at_us + Duration::from_micros(pause + offset);
        for turn in 0..self.warm_up {
            scenario.schedule(at_us, Act::Set { node, key: format!("warm-up/{turn}"), value: true.into() });
            at_us = at_us + Duration::from_micros(pause);
        }
        if self.warm_up > 0 && self.strategy == Strategy::Random {
            // About twice the rounds that push needs, so that the warm-up writes no longer cause messages.
            at_us = at_us + self.interval_us * u64::from(3 * self.nodes.ilog2() + 6);
        }
        self.schedule_faults(&mut scenario, at_us, node, &mut rng);
        let write = Write { at_us, node, key: "rumor".into() };
        scenario.schedule(at_us, Act::Set { node, key: write.key.clone(), value: true.into() });
        scenario.check()?;
        Ok((scenario, write))
    }

    /// Returns the fraction of the messages that are lost, in parts per million.
    pub fn effective_loss_ppm(&self) -> u32 {
        let Fault::Loss(further_ppm) = self.fault else { return self.loss_ppm };
        let spared_ppm = u64::from(PPM.saturating_sub(self.loss_ppm));
        self.loss_ppm + (spared_ppm * u64::from(further_ppm) / u64::from(PPM)) as u32
    }

    /// Returns `true` if messages are lost, or nodes or links fail.
    pub fn has_faults(&self) -> bool {
        self.effective_loss_ppm() > 0
            || self.failed_ppm > 0
            || matches!(self.fault, Fault::Crashes | Fault::Partition)
    }

    fn cluster(&self, seed: u64) -> Scenario {
        let is_in_step = self.strategy == Strategy::Random;
        let defaults = Tuning::default();
        let tuning = Tuning {
            strategy: self.strategy,
            mode: self.mode,
            fanout: self.fanout,
            arity: self.arity,
            interval_us: self.interval_us,
            limiter: self.limiter,
            jitter_percent: if is_in_step { 0 } else { defaults.jitter_percent },
            // Scale the probe timeout with the gossip interval, but never below its default.
            probe_us: defaults.probe_us.max(self.interval_us),
            link_idle_us: defaults.link_idle_us.max(self.interval_us * 10),
            ..defaults
        };
        Scenario {
            name: "spread".into(),
            seed,
            nodes: self.nodes,
            tuning,
            interest: self.interest,
            first_round: if is_in_step { FirstRound::After(self.interval_us) } else { FirstRound::Random },
            network: Network {
                latency: self.variation.around(self.latency_us),
                loss_ppm: self.effective_loss_ppm(),
                ..Network::default()
            },
            ..Scenario::default()
        }
    }

    fn topology(&self) -> impl Iterator<Item = Act> {
        let distances = self.distances.map(|(min_us, max_us)| Act::Distances { min_us, max_us });
        let zones = self.zones.clone().map(|(sizes, us)| Act::Zones { sizes, latency: Latency::Fixed(us) });
        distances.into_iter().chain(zones)
    }

    /// Schedules the faults for the time of the write, before any node can notice them.
    fn schedule_faults(&self, scenario: &mut Scenario, at_us: Duration, writer: u32, rng: &mut Rng) {
        let others = self.nodes - 1;
        let halts = (u64::from(self.nodes) * u64::from(self.failed_ppm)).div_ceil(PPM.into()) as u32;
        let crashes = if self.fault == Fault::Crashes { self.nodes.div_ceil(10) } else { 0 };
        for (turn, other) in (0..).zip(rng.sample(others, (halts + crashes).min(others))) {
            let node = other + u32::from(other >= writer);
            scenario.schedule(at_us, if turn < halts { Act::Halt { node } } else { Act::Crash { node } });
        }
        if self.fault == Fault::Partition && others > 0 {
            let half = self.nodes / 2;
            let groups = vec![(0..half).collect(), (half..self.nodes).collect()];
            scenario.schedule(at_us, Act::Partition { groups });
            scenario.schedule(at_us + PARTITION_TIME, Act::Heal);
        }
    }
}
