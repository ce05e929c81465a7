//! Replicates a counter among 16 engines, and compares random gossip, the tree and a small token bucket.
//!
//! Run it with `cargo run -p rumormill-core --example strategies`. All times are simulated, so every run prints the same.

use rumormill_core::engine::Notice;
use rumormill_core::{
    Address, Codec, Comparison, DecodeError, Duration, Engine, EngineConfig, Generation, Input, Instant,
    InvalidDelta, LimiterConfig, LinkId, Merged, NodeId, Output, Part, State, Strategy, Tuning, Version,
    VersionVector, WriteId, Writer, hash,
};
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::mem;

const NODE_COUNT: usize = 16;

/// The delay of every message, and the step of the clock.
const LATENCY: Duration = Duration::from_millis(5);

/// A counter that only grows. It is a version vector: each writer counts its own increments, and a merge takes the maximums.
struct Counter {
    writer: Writer,
    counts: VersionVector,
}

impl Counter {
    fn new(writer: Writer) -> Self {
        Self { writer, counts: VersionVector::default() }
    }

    fn increment(&mut self) -> Merged<VersionVector> {
        let mut delta = VersionVector::default();
        delta.raise(&self.writer, self.counts.increment(&self.writer));
        Merged { news: Some(to_part(delta)), ..Merged::default() }
    }
}

fn to_part(delta: VersionVector) -> Part<VersionVector> {
    let writes =
        delta.iter().map(|(writer, count)| WriteId(hash::part(&writer.to_string(), &[count]))).collect();
    Part { delta, writes }
}

impl State for Counter {
    type Digest = VersionVector;
    type Delta = VersionVector;

    fn version(&self) -> Version {
        Version { hash: self.counts.hash(), writes: self.counts.total() }
    }

    fn digest(&mut self, _theirs: Option<&VersionVector>) -> VersionVector {
        self.counts.clone()
    }

    fn compare(&self, theirs: &VersionVector) -> Comparison {
        self.counts.compare(theirs)
    }

    fn delta(&self, _theirs: &VersionVector, _now: Instant) -> Option<Part<VersionVector>> {
        Some(to_part(self.counts.clone()))
    }

    fn merge(
        &mut self,
        delta: VersionVector,
        only: Option<&Writer>,
        _now: Instant,
    ) -> Result<Merged<VersionVector>, InvalidDelta> {
        // This counter accepts nothing from browser clients.
        if only.is_some() || self.counts.covers(&delta) {
            return Ok(Merged::default());
        }
        self.counts.merge(&delta);
        // The engine forwards exactly this.
        Ok(Merged { news: Some(to_part(delta)), ..Merged::default() })
    }

    fn join(waiting: &mut VersionVector, _waited: Duration, more: Option<VersionVector>) {
        waiting.merge(&more.unwrap_or_default());
    }

    fn marshal(&self) -> Vec<u8> {
        postcard::to_vec(&self.counts).expect("encoding to memory does not fail")
    }

    fn unmarshal(bytes: &[u8], writer: Writer) -> Result<Self, DecodeError> {
        Ok(Self { writer, counts: postcard::from_bytes(bytes).map_err(|_| DecodeError)? })
    }
}

/// The transport. It turns each engine's outputs into the inputs of another.
struct Network {
    engines: Vec<Engine<Counter>>,
    /// The other end of each link. An end is a node and its own ID for the link.
    other_ends: BTreeMap<(usize, LinkId), (usize, LinkId)>,
    /// The inputs that arrive in the next step, each with its node.
    in_flight: Vec<(usize, Input)>,
    now: Instant,
}

impl Network {
    fn new(tuning: Tuning) -> Self {
        let now = Instant::from_micros(1_000_000);
        let start = |node: usize| {
            let id = NodeId::new(&format!("n{node:02}")).expect("a valid name");
            let mut config = EngineConfig::new("example", id.clone());
            config.address = Some(address_of(node));
            config.join = vec![address_of(0)];
            config.tuning = tuning;
            // Each start of a node needs a larger generation.
            config.generation = Generation(now.as_micros() / 1_000);
            let counter = Counter::new(Writer { node: id, generation: config.generation });
            Engine::new(config, counter, node as u64, now).expect("valid settings")
        };
        Self {
            engines: (0..NODE_COUNT).map(start).collect(),
            other_ends: BTreeMap::new(),
            in_flight: Vec::new(),
            now,
        }
    }

    fn step(&mut self) {
        for node in 0..NODE_COUNT {
            if self.engines[node].deadline().is_some_and(|deadline| deadline <= self.now) {
                self.engines[node].handle(Input::Timeout, self.now);
            }
            while let Some(output) = self.engines[node].poll() {
                self.perform(node, output);
            }
        }
        self.now = self.now + LATENCY;
        for (node, input) in mem::take(&mut self.in_flight) {
            self.engines[node].handle(input, self.now);
        }
    }

    fn perform(&mut self, node: usize, output: Output) {
        match output {
            Output::Dial { link, address } => {
                let peer =
                    (0..NODE_COUNT).find(|peer| address_of(*peer) == address).expect("a known address");
                let accepted = LinkId::Accepted(self.other_ends.len() as u64);
                self.other_ends.insert((node, link), (peer, accepted));
                self.other_ends.insert((peer, accepted), (node, link));
                self.in_flight.push((node, Input::LinkUp { link, codec: Codec::Postcard }));
                self.in_flight.push((peer, Input::LinkUp { link: accepted, codec: Codec::Postcard }));
            }
            Output::Send { link, frame } => {
                self.engines[node].handle(Input::Sent { link }, self.now);
                let (peer, link) = self.other_ends[&(node, link)];
                self.in_flight.push((peer, Input::Received { link, frame }));
            }
            Output::Close { link, refusal } => {
                let (peer, link) = self.other_ends[&(node, link)];
                self.in_flight.push((peer, Input::LinkClosed { link, refusal }));
            }
            Output::Notice(notice) => {
                assert!(matches!(notice, Notice::Sync(_)), "node {node} reports a problem: {notice:?}");
            }
            _ => {}
        }
    }
}

/// An address must have the form of a WebSocket URL, but only the transport interprets it.
fn address_of(node: usize) -> Address {
    Address::new(&format!("ws://n{node}/")).expect("a valid address")
}

/// Lets every node increment the counter once, and returns the time until all have the sum.
fn time_to_converge(strategy: Strategy, limiter: LimiterConfig) -> Duration {
    let mut network = Network::new(Tuning { strategy, limiter, ..Tuning::default() });
    // The cluster forms, and its buckets fill up again.
    let written_at = network.now + Duration::from_secs(30);
    while network.now < written_at {
        network.step();
    }
    for engine in &mut network.engines {
        let Ok(()) = engine.write(written_at, |counter| Ok::<_, Infallible>(((), counter.increment())));
    }
    while network.engines.iter().any(|engine| engine.state().counts.total() < NODE_COUNT as u64) {
        assert!(network.now.since(written_at) < Duration::from_secs(60), "the counter does not converge");
        network.step();
    }
    network.now.since(written_at)
}

fn compare() -> [(&'static str, Duration); 4] {
    let large_bucket = Tuning::default().limiter;
    let small_bucket = LimiterConfig::Bucket { capacity: 2, refill_per_s: 5, reserve: 0 };
    [
        ("random gossip", time_to_converge(Strategy::Random, large_bucket)),
        ("tree", time_to_converge(Strategy::Tree, large_bucket)),
        ("tree with 5 tokens per second", time_to_converge(Strategy::Tree, small_bucket)),
        ("hybrid, the default", time_to_converge(Strategy::Hybrid, large_bucket)),
    ]
}

fn main() {
    for (name, time) in compare() {
        println!("{name:30} {:5} ms", time.as_millis());
    }
}

#[test]
fn counter_obeys_the_state_laws() {
    use rumormill_core::state::assert_state_laws;

    assert_state_laws(
        Counter::new,
        |counter, _number, _now| counter.increment(),
        |counter| counter.counts.total(),
    );
}

#[test]
fn broadcast_is_faster_than_random_gossip_unless_it_is_throttled() {
    let [random, tree, throttled, hybrid] = compare().map(|(_, time)| time);
    assert!(tree * 10 < random);
    assert!(hybrid * 10 < random);
    assert!(tree * 2 < throttled);
}
