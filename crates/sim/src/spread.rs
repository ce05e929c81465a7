//! The spread experiment. It measures how a single write propagates through an otherwise idle cluster whose
//! members all know each other. The full protocol runs, and the experiment controls only the time of the
//! write.
//!
//! Method:
//! - The cluster first runs until its links are established and gossip rounds have started.
//! - `random` runs in synchronous rounds without jitter, as the theory assumes. The write happens one
//!   microsecond before a round, which counts as round 1. The other strategies run as in production, and the
//!   write happens at a random time.
//! - Payload messages are the messages that can carry state: rumors and deltas.
//! - The cluster is quiescent when every node has the write and no payload message is in flight, pending, or
//!   can still result from an earlier exchange. `tree` has no repair, so it is quiescent as soon as no
//!   payload message is in flight or pending.
//! - Byte counts cover the traffic that the write adds to an idle cluster: payload messages, the digests that
//!   requested them, and the summaries with which a repaired node offers the write to others. They exclude
//!   transport overhead and the periodic summaries, which are sent in any case.

use crate::latency::Latency;
use crate::scenario::{Act, Network, PPM, Scenario, ScenarioError};
use crate::sim::Sim;
use rumormill_core::config::FirstRound;
use rumormill_core::rng::Rng;
use rumormill_core::{Cause, Duration, Instant, MessageKind, Mode, Strategy, Tuning, hash};
use serde::{Deserialize, Serialize};

/// Number of gossip intervals after which the experiment is aborted if the write has not reached all nodes.
/// It is about ten times the number that 10,000 nodes need.
pub const INTERVALS_MAX: u64 = 300;

/// Number of gossip intervals for which the cluster runs after zones or latencies have changed, so that it
/// can adapt before the measured write.
const APART_INTERVALS: u64 = 30;

/// Parameters of the spread experiment.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct SpreadConfig {
    /// Number of nodes. Defaults to 100.
    pub nodes: u32,
    /// Dissemination strategy. Defaults to hybrid, like the engine.
    pub strategy: Strategy,
    /// Whether a gossip exchange with a random peer pushes writes, pulls them, or both. Defaults to
    /// push-pull, like the engine.
    pub mode: Mode,
    /// Number of peers that each node contacts per gossip round. Defaults to 1, like the engine.
    pub fanout: u32,
    /// Number of children per node in the broadcast tree. Defaults to 2, like the engine.
    pub arity: u32,
    /// Frame loss rate, in parts per million. Defaults to 0.
    pub loss_ppm: u32,
    /// Constant one-way latency, in microseconds. Defaults to 10 ms, which models machines in one region.
    pub latency_us: Duration,
    /// Time between gossip rounds, in microseconds. Defaults to 1 s, like the engine.
    pub interval_us: Duration,
    /// Random seed for the first repetition of the experiment. Defaults to 1.
    pub seed: u64,
    /// Number of times to repeat the experiment, with consecutive random seeds. Defaults to 1.
    pub runs: u32,
}

impl Default for SpreadConfig {
    fn default() -> Self {
        let tuning = Tuning::default();
        Self {
            nodes: 100,
            strategy: tuning.strategy,
            mode: tuning.mode,
            fanout: tuning.fanout,
            arity: tuning.arity,
            loss_ppm: 0,
            latency_us: Duration::from_millis(10),
            interval_us: tuning.interval_us,
            seed: 1,
            runs: 1,
        }
    }
}

/// Results of one run of the spread experiment.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct SpreadResult {
    /// Number of nodes.
    pub nodes: u32,
    /// Dissemination strategy.
    pub strategy: Strategy,
    /// Whether a gossip exchange with a random peer pushed writes, pulled them, or both.
    pub mode: Mode,
    /// Number of peers that each node contacted per gossip round.
    pub fanout: u32,
    /// Number of children per node in the broadcast tree.
    pub arity: u32,
    /// Frame loss rate, from 0 to 1.
    pub loss: f64,
    /// Random seed that produced this result.
    pub seed: u64,
    /// Number of nodes that had the write at the end of the run.
    pub informed: u32,
    /// Number of rounds until all nodes had the write. `None` if some node never received it, or if the
    /// strategy is not `random`.
    pub rounds: Option<u64>,
    /// Milliseconds until all nodes had the write. `None` if some node never received it.
    pub all_informed_ms: Option<f64>,
    /// Number of rumors and deltas sent until all nodes had the write. `None` if some node never received it.
    pub messages_at_all_informed: Option<u64>,
    /// Number of rumors and deltas sent until the write caused no more traffic or the experiment was aborted.
    pub messages_until_quiet: u64,
    /// Number of bytes sent because of the write, until it caused no more traffic or the experiment was
    /// aborted.
    pub bytes_until_quiet: u64,
    /// Maximum number of hops over which the write reached a node.
    pub hops_max: u32,
}

/// Returns a lazy iterator over the results of `config.runs` runs with consecutive seeds.
pub fn runs(config: &SpreadConfig) -> impl Iterator<Item = Result<SpreadResult, ScenarioError>> + use<> {
    let config = config.clone();
    (0..config.runs).map(move |turn| {
        let seed = config.seed.wrapping_add(u64::from(turn));
        run(&SpreadConfig { seed, ..config.clone() })
    })
}

/// Runs the experiment once with the configured seed. Returns an error if the parameters do not form a valid
/// scenario.
pub fn run(config: &SpreadConfig) -> Result<SpreadResult, ScenarioError> {
    run_apart(config, &[])
}

/// Like [`run`], but first applies the topology in `stand`: [`Act::Zones`], [`Act::Distances`], or both.
pub fn run_apart(config: &SpreadConfig, stand: &[Act]) -> Result<SpreadResult, ScenarioError> {
    let mut sim = Sim::new(config.to_scenario())?;
    for act in stand {
        act.check(config.nodes)?;
        sim.apply(act.clone()).expect("a topology action cannot fail");
        // Let the nodes adapt to the new topology.
        sim.run_until(sim.now() + config.interval_us * APART_INTERVALS, u32::MAX);
    }
    sim.keep_trace(0);
    sim.set_hashing(false);
    let mut rng = Rng::new(hash::part("spread", &[config.seed]));
    sim.run_until(sim.now() + config.draw_delay_before_write(&mut rng), u32::MAX);

    let node = rng.below(u64::from(config.nodes)) as u32;
    let before = WriteTraffic::sent_so_far(&sim);
    let change = Act::Set { node, key: "rumor".into(), value: true.into() };
    sim.apply(change).expect("no node crashes in this experiment, and the value is valid");
    let changed_at = sim.now();

    let check_every = Duration::from_micros((config.latency_us.as_micros() / 4).max(1));
    let over = changed_at + config.interval_us * INTERVALS_MAX;
    let mut check_at = changed_at;
    // Once all nodes have the write: the time at which that happened, and the number of rumors and deltas
    // sent until then.
    let mut all_informed: Option<(Instant, u64)> = None;
    loop {
        if all_informed.is_none() && sim.informed() == config.nodes {
            all_informed =
                Some((sim.now(), WriteTraffic::sent_so_far(&sim).payload_messages - before.payload_messages));
        }
        if sim.now() >= check_at {
            if config.has_write_traffic_ended(&sim, all_informed.map(|(at, _)| at)) {
                break;
            }
            check_at = sim.now() + check_every;
        }
        if sim.next_at().is_none_or(|at| at > over) {
            break;
        }
        sim.step();
    }

    let spent = WriteTraffic::sent_so_far(&sim);
    let took = all_informed.map(|(at, _)| at.since(changed_at).as_micros());
    let in_rounds = if config.strategy == Strategy::Random { took } else { None };
    Ok(SpreadResult {
        nodes: config.nodes,
        strategy: config.strategy,
        mode: config.mode,
        fanout: config.fanout,
        arity: config.arity,
        loss: f64::from(config.loss_ppm) / f64::from(PPM),
        seed: config.seed,
        informed: sim.informed(),
        rounds: in_rounds.map(|took| took.div_ceil(config.interval_us.as_micros())),
        all_informed_ms: took.map(|took| took as f64 / 1_000.0),
        messages_at_all_informed: all_informed.map(|(_, messages)| messages),
        messages_until_quiet: spent.payload_messages - before.payload_messages,
        bytes_until_quiet: spent.bytes - before.bytes,
        hops_max: sim.latest().map_or(0, |watch| watch.hops_max()),
    })
}

impl SpreadConfig {
    fn to_scenario(&self) -> Scenario {
        let synchronous = self.strategy == Strategy::Random;
        let defaults = Tuning::default();
        let tuning = Tuning {
            strategy: self.strategy,
            mode: self.mode,
            fanout: self.fanout,
            arity: self.arity,
            interval_us: self.interval_us,
            jitter_percent: if synchronous { 0 } else { defaults.jitter_percent },
            // Scale the probe timeout with the gossip interval, but never below its default.
            probe_us: defaults.probe_us.max(self.interval_us),
            link_idle_us: defaults.link_idle_us.max(self.interval_us * 10),
            ..defaults
        };
        Scenario {
            name: "spread".into(),
            seed: self.seed,
            nodes: self.nodes,
            tuning,
            first_round: if synchronous { FirstRound::After(self.interval_us) } else { FirstRound::Random },
            network: Network {
                latency: Latency::Fixed(self.latency_us),
                loss_ppm: self.loss_ppm,
                ..Network::default()
            },
            ..Scenario::default()
        }
    }

    /// Returns how long the cluster runs before the measured write. This allows for at least two gossip
    /// rounds, and for all handshakes to complete.
    fn draw_delay_before_write(&self, rng: &mut Rng) -> Duration {
        let interval = self.interval_us.as_micros();
        let settled = (2 * interval).max(20 * self.latency_us.as_micros()).next_multiple_of(interval);
        let offset = match self.strategy {
            Strategy::Random => interval - 1,
            Strategy::Tree | Strategy::Hybrid | Strategy::Plumtree => rng.below(interval),
        };
        Duration::from_micros(settled + offset)
    }

    fn has_write_traffic_ended(&self, sim: &Sim, all_informed: Option<Instant>) -> bool {
        if sim.has_pending_data() {
            return false;
        }
        let Some(all_informed) = all_informed else { return self.strategy == Strategy::Tree };
        // A summary or digest sent before convergence may describe a node that lacked the write, and can
        // still trigger a delta.
        !sim.in_flight().any(|frame| {
            matches!(frame.kind, MessageKind::Summary | MessageKind::Digest) && frame.sent_at <= all_informed
        })
    }
}

/// The cumulative traffic that the experiment attributes to writes: the number of rumors and deltas, and the
/// size in bytes of all messages that writes cause.
#[derive(Debug, Clone, Copy)]
struct WriteTraffic {
    payload_messages: u64,
    bytes: u64,
}

impl WriteTraffic {
    fn sent_so_far(sim: &Sim) -> Self {
        let kinds = [MessageKind::Rumor, MessageKind::Delta, MessageKind::Digest];
        let caused: u64 = kinds.into_iter().map(|kind| sim.sent_of_kind(kind).bytes).sum();
        let offered = sim.sent(MessageKind::Summary, Cause::Tree).bytes;
        Self { payload_messages: sim.totals().payload_messages, bytes: caused + offered }
    }
}
