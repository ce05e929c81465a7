//! Follows one write through a run, and measures its propagation and its cost.
//!
//! - Payload messages are the messages that can carry state: rumors and deltas.
//! - The run is *finished* when every running node has the write, or no node is [interested](Scenario::interest) in it any more,
//!   and no payload message is in flight, is pending, or can still result from an earlier exchange.
//! - Messages and bytes are counted from the write until then. Bytes exclude the headers of TCP, TLS and WebSocket.

use crate::scenario::{Act, Scenario, ScenarioError};
use crate::sim::Sim;
use crate::watch::Watch;
use rumormill_core::sort::sort;
use rumormill_core::{Cause, Duration, Instant, MessageKind, Status, Strategy};
use serde::{Deserialize, Serialize};

/// Number of gossip intervals after the last action at which an unfinished run is abandoned. It is about ten times the number
/// that 10,000 nodes need.
pub const INTERVALS_MAX: u64 = 300;

/// Replaces [`INTERVALS_MAX`] for the strategy `tree`, which repairs a missed write only if a link breaks soon afterwards.
const TREE_INTERVALS_MAX: u64 = 60;

/// Identifies a write in all runs of a scenario.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Write {
    /// Time since the start of the run.
    pub at_us: Duration,
    /// The node that makes the write.
    pub node: u32,
    /// The key that is written.
    pub key: String,
}

/// The measurements of one write in one run.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Spread {
    /// Seed of the run.
    pub seed: u64,
    /// Time of the write, in microseconds since the start of the run.
    pub written_at_us: u64,
    /// Whether the run finished. Otherwise the counts cover the time until it was abandoned.
    pub is_finished: bool,
    /// Number of nodes that were running at the end.
    pub running: u32,
    /// Number of those nodes that had the write.
    pub informed: u32,
    /// For each of the informed nodes, the microseconds until it had the write, in ascending order.
    pub arrivals_us: Vec<u64>,
    /// Time until the write's [completion](Watch::completion), or `None` if all running nodes never had it.
    pub all_informed_us: Option<u64>,
    /// That time in gossip intervals, rounded up. `None` also if the strategy is not `random`.
    pub rounds: Option<u64>,
    /// Maximum number of hops over which the write reached a node.
    pub hops_max: u32,
    /// Number of payload messages until all running nodes had the write, or `None` if they never did.
    pub messages_at_all_informed: Option<u64>,
    /// The traffic until the run finished.
    pub traffic: Traffic,
    /// Time until all running nodes had marked as down all nodes that halted at the time of the write. `None` if no node halted,
    /// or if that never happened.
    pub detection_us: Option<u64>,
}

/// The traffic of a whole cluster.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Traffic {
    /// Number of rumors and deltas.
    pub payload_messages: u64,
    /// Number of all other messages, including those that an idle cluster sends.
    pub other_messages: u64,
    /// Size of all messages.
    pub bytes: u64,
    /// Size of the messages that a write adds to an idle cluster: payload messages, the digests that requested them, and the
    /// summaries with which a repaired node offers the write to others.
    pub added_bytes: u64,
}

/// Runs `scenario`, and measures `write`. If a run does not make that write, it is unfinished and no node is informed.
pub fn follow(scenario: Scenario, write: &Write) -> Result<Spread, ScenarioError> {
    let mut sim = Sim::new(scenario)?;
    sim.keep_trace(0);
    sim.set_hashing(false);
    let mut spread =
        Spread { seed: sim.scenario().seed, written_at_us: write.at_us.as_micros(), ..Spread::default() };
    let Some(before) = run_until_write(&mut sim, write) else {
        return Ok(Spread { running: sim.up(), ..spread });
    };
    // Later writes must not displace this one.
    sim.keep_watches(u32::MAX);
    let mut detection = Detection::new(&sim);
    run_until_finished(&mut sim, before, &mut detection, &mut spread);
    spread.detection_us = detection.run_until_complete(&mut sim).map(Duration::as_micros);
    Ok(spread)
}

/// Stops immediately after the write. Returns the traffic before it, or `None` if the run does not make it.
fn run_until_write(sim: &mut Sim, write: &Write) -> Option<Traffic> {
    let at = Instant::ZERO + write.at_us;
    while sim.next_at()? < at {
        sim.step();
    }
    while sim.next_at()? == at {
        let before = Traffic::sent_so_far(sim);
        sim.step();
        if sim.latest().is_some_and(|made| made.at == at && made.node == write.node && made.key == write.key)
        {
            return Some(before);
        }
    }
    None
}

fn run_until_finished(sim: &mut Sim, before: Traffic, detection: &mut Detection, spread: &mut Spread) {
    let tuning = sim.tuning();
    let last_act = sim.scenario().acts.iter().map(|timed| timed.at_us).max().unwrap_or_default();
    let check_every = Duration::from_micros((sim.scenario().network.latency.median().as_micros() / 4).max(1));
    let mut all_informed_at = None;
    let mut check_at = sim.now();
    loop {
        if all_informed_at.is_none()
            && let Some(completion) = followed(sim).completion()
        {
            all_informed_at = Some(completion.at);
            spread.messages_at_all_informed = Some(completion.cost.payload_messages);
            spread.record_arrivals(sim);
        }
        if sim.now() >= check_at {
            spread.is_finished = is_finished(sim, all_informed_at);
            check_at = sim.now() + check_every;
        }
        if spread.is_finished || sim.next_at().is_none_or(|at| at > Instant::ZERO + last_act + patience(sim))
        {
            break;
        }
        sim.step();
        detection.update(sim);
    }
    if all_informed_at.is_none() {
        spread.record_arrivals(sim);
    }
    spread.traffic = Traffic::sent_so_far(sim).since(before);
    spread.all_informed_us = all_informed_at.map(|at| at.since(followed(sim).at).as_micros());
    if tuning.strategy == Strategy::Random {
        spread.rounds = spread.all_informed_us.map(|us| us.div_ceil(tuning.interval_us.as_micros()));
    }
}

fn followed(sim: &Sim) -> &Watch {
    sim.watches().next().expect("the followed write is the oldest tracked one")
}

/// Returns how long a run continues after its last action.
fn patience(sim: &Sim) -> Duration {
    let tuning = sim.tuning();
    tuning.interval_us * if tuning.strategy == Strategy::Tree { TREE_INTERVALS_MAX } else { INTERVALS_MAX }
}

fn is_finished(sim: &Sim, all_informed_at: Option<Instant>) -> bool {
    if sim.scenario().interest > 0 {
        let has_later_acts = sim.scenario().acts.iter().any(|timed| Instant::ZERO + timed.at_us > sim.now());
        return !has_later_acts && sim.has_rumor_died_out();
    }
    let Some(all_informed_at) = all_informed_at else { return false };
    // A summary or digest from before that time may describe a node that lacked the write, and can still trigger a delta.
    let may_trigger_delta = sim.in_flight().any(|frame| {
        matches!(frame.kind, MessageKind::Summary | MessageKind::Digest) && frame.sent_at <= all_informed_at
    });
    !may_trigger_delta && !sim.has_pending_data()
}

impl Spread {
    /// Returns the fraction of the running nodes that never received the write.
    pub fn residue(&self) -> f64 {
        f64::from(self.running - self.informed) / f64::from(self.running.max(1))
    }

    /// Returns the payload messages for each node that received the write, minus one (Leitão, Pereira and Rodrigues, "Epidemic
    /// Broadcast Trees", 2007, §4.1). Returns `None` if no node received it.
    pub fn redundancy(&self) -> Option<f64> {
        (self.informed > 1).then(|| self.traffic.payload_messages as f64 / f64::from(self.informed - 1) - 1.0)
    }

    fn record_arrivals(&mut self, sim: &Sim) {
        let watch = followed(sim);
        self.running = sim.up();
        self.informed = watch.informed();
        self.hops_max = watch.hops_max();
        self.arrivals_us =
            watch.iter().flatten().map(|delivery| delivery.at.since(watch.at).as_micros()).collect();
        sort(&mut self.arrivals_us);
    }
}

impl Traffic {
    fn sent_so_far(sim: &Sim) -> Self {
        let kinds = [MessageKind::Rumor, MessageKind::Delta, MessageKind::Digest];
        let caused: u64 = kinds.into_iter().map(|kind| sim.sent_of_kind(kind).bytes).sum();
        let offered = sim.sent(MessageKind::Summary, Cause::Tree).bytes;
        let totals = sim.totals();
        Self {
            payload_messages: totals.payload_messages,
            other_messages: totals.messages - totals.payload_messages,
            bytes: totals.bytes,
            added_bytes: caused + offered,
        }
    }

    fn since(self, before: Self) -> Self {
        Self {
            payload_messages: self.payload_messages - before.payload_messages,
            other_messages: self.other_messages - before.other_messages,
            bytes: self.bytes - before.bytes,
            added_bytes: self.added_bytes - before.added_bytes,
        }
    }
}

/// Waits until every running node has marked every halted node as down.
///
/// It examines one pair of nodes until that pair is done, so an update is cheap. A halted node cannot refute its death.
struct Detection {
    halted: Vec<u32>,
    halted_at: Instant,
    /// The pair to examine next: an observer, and an index into `halted`.
    observer: u32,
    next_halted: usize,
    completed_at: Option<Instant>,
}

impl Detection {
    fn new(sim: &Sim) -> Self {
        let halted = sim.scenario().acts.iter().filter_map(|timed| match timed.act {
            Act::Halt { node } if Instant::ZERO + timed.at_us == sim.now() => Some(node),
            _ => None,
        });
        Self {
            halted: halted.collect(),
            halted_at: sim.now(),
            observer: 0,
            next_halted: 0,
            completed_at: None,
        }
    }

    fn update(&mut self, sim: &Sim) {
        if self.halted.is_empty() || self.completed_at.is_some() {
            return;
        }
        while self.observer < sim.nodes() {
            if let Some(engine) = sim.node(self.observer).engine {
                while let Some(&node) = self.halted.get(self.next_halted) {
                    if engine.members().status(sim.node(node).id) != Some(Status::Down) {
                        return;
                    }
                    self.next_halted += 1;
                }
            }
            self.observer += 1;
            self.next_halted = 0;
        }
        self.completed_at = Some(sim.now());
    }

    fn run_until_complete(&mut self, sim: &mut Sim) -> Option<Duration> {
        let tuning = sim.tuning();
        let ends_at = self.halted_at + tuning.probe_us.max(tuning.interval_us) * INTERVALS_MAX;
        while !self.halted.is_empty() && self.completed_at.is_none() && sim.next_at()? <= ends_at {
            sim.step();
            self.update(sim);
        }
        self.completed_at.map(|at| at.since(self.halted_at))
    }
}
