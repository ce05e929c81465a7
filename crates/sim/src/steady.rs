//! The steady-state experiment. It measures the cost, hop count and latency of broadcasts in a cluster that
//! has been running for a while. Writes are made sequentially, at one node or at random nodes. The first
//! writes are a warm-up and are not measured.
//!
//! The metrics follow Leitão, Pereira and Rodrigues, "Epidemic Broadcast Trees", 2007, §4.1:
//! - *Relative message redundancy* is m / (n − 1) − 1, where m is the number of payload messages (rumors and
//!   deltas) sent between a write and the next, and n is the number of nodes that the write reached. It is 0
//!   if every node receives the write exactly once.
//! - *Last delivery hop* is the maximum number of hops over which the write reached a node.
//! - Other messages sent in the same period are counted by kind. Anti-entropy repair runs as configured, and
//!   a fanout of 0 disables it.

use crate::latency::Latency;
use crate::scenario::{Act, Network, Scenario, ScenarioError};
use crate::sim::Sim;
use rumormill_core::engine::TrafficCounters;
use rumormill_core::rng::Rng;
use rumormill_core::{Duration, MessageKind, Strategy, Tuning, hash};
use serde::{Deserialize, Serialize};

/// Selects the nodes that make the writes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Senders {
    /// A single node makes all writes.
    #[default]
    One,
    /// Each write is made at a random node.
    Random,
}

/// Parameters of the steady-state experiment.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct SteadyConfig {
    /// Number of nodes. Defaults to 100.
    pub nodes: u32,
    /// Gossip settings. Defaults to the Plumtree strategy with otherwise default settings.
    pub tuning: Tuning,
    /// The nodes that make the writes. Defaults to a single node.
    pub senders: Senders,
    /// Network conditions. Defaults to a latency of 10 ms and no loss.
    pub network: Network,
    /// Number of unmeasured warm-up writes. Defaults to 10.
    pub warm_up: u32,
    /// Number of measured writes. Defaults to 20.
    pub broadcasts: u32,
    /// Time between writes, in microseconds. Defaults to 1 s, so that broadcasts do not overlap.
    pub gap_us: Duration,
    /// Seed for all random decisions.
    pub seed: u64,
}

impl Default for SteadyConfig {
    fn default() -> Self {
        Self {
            nodes: 100,
            tuning: Tuning { strategy: Strategy::Plumtree, ..Tuning::default() },
            senders: Senders::One,
            network: Network { latency: Latency::Fixed(Duration::from_millis(10)), ..Network::default() },
            warm_up: 10,
            broadcasts: 20,
            gap_us: Duration::from_secs(1),
            seed: 1,
        }
    }
}

/// Results of the steady-state experiment. Values are means over the measured broadcasts unless stated
/// otherwise.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct SteadyResult {
    /// Number of nodes.
    pub nodes: u32,
    /// Dissemination strategy.
    pub strategy: Strategy,
    /// The nodes that made the writes.
    pub senders: Senders,
    /// Random seed that produced this result.
    pub seed: u64,
    /// Smallest fraction of nodes (0 to 1) that a broadcast reached before the next one started.
    pub reached_min: f64,
    /// Relative message redundancy: the payload messages per receiving node, minus one. 0 means that no node
    /// received a duplicate.
    pub redundancy: f64,
    /// The number of hops after which a broadcast reached its last node.
    pub last_hop: f64,
    /// Maximum number of hops over all broadcasts.
    pub hops_max: u32,
    /// Milliseconds until the last node received the write.
    pub last_ms: f64,
    /// Mean number of rumors and deltas sent per broadcast.
    pub payload_messages: f64,
    /// Mean number of Plumtree announcements per broadcast. An announcement identifies a write without
    /// carrying it.
    pub announcements: f64,
    /// Mean number of Plumtree graft messages per broadcast. A graft adds a link to the broadcast tree.
    pub grafts: f64,
    /// Mean number of Plumtree prune messages per broadcast. A prune removes a link from the broadcast tree.
    pub prunes: f64,
    /// Bytes of payload messages, announcements, grafts, prunes and digests per broadcast, excluding
    /// transport overhead.
    pub bytes: f64,
}

/// Runs the experiment once. Returns an error if the parameters do not form a valid scenario.
pub fn run(config: &SteadyConfig) -> Result<SteadyResult, ScenarioError> {
    let mut sim = Sim::new(config.to_scenario())?;
    sim.keep_trace(0);
    sim.set_hashing(false);
    let mut rng = Rng::new(hash::part("steady", &[config.seed]));
    run_until_links_established(&mut sim);
    let one = rng.below(config.nodes.into()) as u32;
    let mut measured = Vec::new();
    let mut before = TrafficByKind::default();
    for turn in 0..config.warm_up + config.broadcasts {
        if turn == config.warm_up {
            before = TrafficByKind::sent_so_far(&sim);
        }
        let node = match config.senders {
            Senders::One => one,
            Senders::Random => rng.below(config.nodes.into()) as u32,
        };
        let reach = measure_broadcast(&mut sim, node, config.gap_us);
        if turn >= config.warm_up {
            measured.push(reach);
        }
    }
    Ok(config.summarize_broadcasts(&measured, TrafficByKind::sent_so_far(&sim).since(&before)))
}

/// Runs the simulation until all links are established and every node has had two rounds.
pub(crate) fn run_until_links_established(sim: &mut Sim) {
    let Scenario { tuning, network, .. } = sim.scenario();
    let span = (tuning.interval_us * 2).as_micros().max(network.latency.median().as_micros() * 20);
    sim.run_until(sim.now() + Duration::from_micros(span), u32::MAX);
}

/// How far a write had spread when the next write was made: the number of nodes that had it, the time of its
/// last delivery in microseconds after the write, and its maximum hop count.
#[derive(Debug, Clone, Copy)]
pub(crate) struct BroadcastReach {
    pub(crate) reached_nodes: u32,
    pub(crate) last_delivery_latency_us: u64,
    pub(crate) hops_max: u32,
}

/// Makes a write at a running node, advances the simulation by `gap`, and returns how far the write has
/// spread.
pub(crate) fn measure_broadcast(sim: &mut Sim, node: u32, gap: Duration) -> BroadcastReach {
    let value = sim.now().as_micros().into();
    let write = Act::Set { node, key: "rumor".into(), value };
    sim.apply(write).expect("the node is running and the value is valid");
    sim.run_until(sim.now() + gap, u32::MAX);
    let watch = sim.latest().expect("there was a write");
    let last = watch.iter().flatten().map(|learned| learned.at).max().unwrap_or(watch.at);
    BroadcastReach {
        reached_nodes: sim.informed(),
        last_delivery_latency_us: last.since(watch.at).as_micros(),
        hops_max: watch.hops_max(),
    }
}

impl SteadyConfig {
    fn to_scenario(&self) -> Scenario {
        Scenario {
            name: "steady".into(),
            seed: self.seed,
            nodes: self.nodes,
            tuning: self.tuning,
            network: self.network,
            ..Scenario::default()
        }
    }

    fn summarize_broadcasts(&self, measured: &[BroadcastReach], spent: TrafficByKind) -> SteadyResult {
        let per_broadcast = |sum: u64| sum as f64 / f64::from(self.broadcasts.max(1));
        let sum = |value: fn(&BroadcastReach) -> u64| measured.iter().map(value).sum::<u64>();
        let receivers = sum(|reach| u64::from(reach.reached_nodes) - 1);
        let payload = spent.total_of_kinds(&[MessageKind::Rumor, MessageKind::Delta]).messages;
        let reached_min = measured.iter().map(|reach| reach.reached_nodes).min().unwrap_or(0);
        SteadyResult {
            nodes: self.nodes,
            strategy: self.tuning.strategy,
            senders: self.senders,
            seed: self.seed,
            reached_min: f64::from(reached_min) / f64::from(self.nodes),
            redundancy: if receivers == 0 { 0.0 } else { payload as f64 / receivers as f64 - 1.0 },
            last_hop: per_broadcast(sum(|reach| reach.hops_max.into())),
            hops_max: measured.iter().map(|reach| reach.hops_max).max().unwrap_or(0),
            last_ms: per_broadcast(sum(|reach| reach.last_delivery_latency_us)) / 1_000.0,
            payload_messages: per_broadcast(payload),
            announcements: per_broadcast(spent.total_of_kinds(&[MessageKind::Announce]).messages),
            grafts: per_broadcast(spent.total_of_kinds(&[MessageKind::Graft]).messages),
            prunes: per_broadcast(spent.total_of_kinds(&[MessageKind::Prune]).messages),
            bytes: per_broadcast(spent.total_of_kinds(&WRITE_MESSAGE_KINDS).bytes),
        }
    }
}

/// The message kinds that writes add to the traffic of an idle cluster.
pub(crate) const WRITE_MESSAGE_KINDS: [MessageKind; 6] = [
    MessageKind::Rumor,
    MessageKind::Delta,
    MessageKind::Digest,
    MessageKind::Announce,
    MessageKind::Graft,
    MessageKind::Prune,
];

/// Traffic counters, indexed by message kind.
#[derive(Debug, Clone, Copy, Default)]
struct TrafficByKind([TrafficCounters; MessageKind::ALL.len()]);

impl TrafficByKind {
    fn sent_so_far(sim: &Sim) -> Self {
        Self(MessageKind::ALL.map(|kind| sim.sent_of_kind(kind)))
    }

    fn since(mut self, before: &Self) -> Self {
        for (traffic, before) in self.0.iter_mut().zip(before.0) {
            traffic.messages -= before.messages;
            traffic.bytes -= before.bytes;
        }
        self
    }

    fn total_of_kinds(&self, kinds: &[MessageKind]) -> TrafficCounters {
        let totals = kinds.iter().map(|kind| self.0[*kind as usize]);
        totals.fold(TrafficCounters::default(), |sum, traffic| TrafficCounters {
            messages: sum.messages + traffic.messages,
            bytes: sum.bytes + traffic.bytes,
        })
    }
}
