//! Benchmarks of the most frequent operations of a node: digests, deltas, merges, tree lookups, the codecs
//! and message handling.
//!
//! Run them with `cargo bench -p rumormill-core`.

use bytes::Bytes;
use criterion::{BatchSize, Criterion, criterion_group, criterion_main};
use rumormill_core::broadcast::tree::Tree;
use rumormill_core::hash::StateHash;
use rumormill_core::state::State;
use rumormill_core::store::{Delta, Key, SyncRequest};
use rumormill_core::wire::{self, Frame, Hello, Message};
use rumormill_core::{
    Address, Codec, Duration, Engine, EngineConfig, Generation, Incarnation, Input, Instant, LinkId, Member,
    Members, Mode, NodeId, Status, Store, Value,
};
use std::hint::black_box;

/// A realistic generation number: a start time in Unix milliseconds, as native nodes use.
const EPOCH: u64 = 1_800_000_000_000;
const NOW: Instant = Instant::from_micros(EPOCH * 1_000);

/// The size of the cluster in the engine benchmarks.
const MEMBERS: usize = 100;

type StoreMessage = Message<SyncRequest, Delta>;

fn id(node: usize) -> NodeId {
    NodeId::new(&format!("node-{node:04}")).expect("a valid name")
}

fn set(store: &mut Store, key: usize, text: &str) -> Delta {
    let key = Key::new(&format!("key-{key:06}")).expect("a valid key");
    let written = store.set(&key, Value::text(text).expect("a short value"), None, NOW).expect("a register");
    written.news.expect("a write produces an update").delta
}

fn frame(message: StoreMessage, codec: Codec) -> Bytes {
    wire::encode(&Frame { number: 100_000, message }, codec)
}

/// Returns a store with `keys` keys, written in equal numbers by `writers` different nodes.
fn store(writers: usize, keys: usize) -> Store {
    let mut all = Store::new(id(9_999), Generation(EPOCH));
    for writer in 0..writers {
        let mut one = Store::new(id(writer), Generation(EPOCH));
        (writer..keys).step_by(writers).for_each(|key| drop(set(&mut one, key, "some value")));
        repair(&mut all, &mut one);
    }
    all
}

/// Runs anti-entropy repair to completion, copying missing writes from `from` to `to`.
fn repair(to: &mut Store, from: &mut Store) {
    loop {
        let theirs = from.digest(None);
        let page = from.delta(&to.digest(Some(&theirs)), NOW).expect("the digest is unambiguous");
        if to.merge(page.delta, None, NOW).expect("a valid delta").more.is_none() {
            return;
        }
    }
}

fn stores(c: &mut Criterion) {
    let mut full = store(100, 10_000);
    c.bench_function("digest: 100 writers, 10,000 keys", |b| b.iter(|| black_box(&mut full).digest(None)));

    let mut newer = full.clone();
    (0..100).for_each(|key| drop(set(&mut newer, key * 100, "another value")));
    let theirs = full.digest(None);
    c.bench_function("delta: 100 new of 10,000 keys", |b| {
        b.iter(|| black_box(&newer).delta(black_box(&theirs), NOW));
    });

    let delta = newer.delta(&theirs, NOW).expect("the digest is unambiguous").delta;
    c.bench_function("merge: 100 new into 10,000 keys", |b| {
        b.iter_batched(
            || (full.clone(), delta.clone()),
            |(mut store, delta)| {
                store.merge(delta, None, NOW).expect("a valid delta");
                store
            },
            BatchSize::LargeInput,
        );
    });
}

fn trees(c: &mut Criterion) {
    let tree = Tree { arity: 2, cycles: true };
    c.bench_function("tree: children and parents of one of 1,000", |b| {
        let mut position = 0;
        b.iter(|| {
            position = (position + 1) % 1_000;
            (tree.targets(black_box(position), 1_000), tree.parents(black_box(position), 1_000))
        });
    });
}

fn codecs(c: &mut Criterion) {
    let mut store = store(1, 0);
    let delta = set(&mut store, 1, "some value");
    for codec in Codec::ALL {
        let name = match codec {
            Codec::Postcard => "postcard",
            Codec::Json => "JSON",
        };
        let value = Frame { number: 100_000, message: StoreMessage::Rumor { delta: delta.clone() } };
        c.bench_function(&format!("codec: encode a rumor, {name}"), |b| {
            b.iter(|| wire::encode(black_box(&value), codec));
        });
        let bytes = wire::encode(&value, codec);
        c.bench_function(&format!("codec: decode a rumor, {name}"), |b| {
            b.iter(|| {
                wire::decode_frame::<SyncRequest, Delta>(black_box(&bytes), codec).expect("a valid frame")
            });
        });
    }
}

/// Returns an engine that is linked to every other node in a cluster of [`MEMBERS`], and its link to node 50.
fn engine() -> (Engine<Store>, LinkId) {
    let address = |node: usize| Address::new(&format!("ws://host-{node}/gossip")).expect("a valid address");
    let mut members = Members::default();
    for node in 1..MEMBERS {
        members.merge(Member::new(id(node), Generation(1), Status::Alive, Some(address(node))));
    }
    let mut config = EngineConfig::new("bench", id(0));
    config.address = Some(address(0));
    let store = Store::new(id(0), Generation(EPOCH));
    let mut engine = Engine::with_members(config, store, members, 1, NOW).expect("a valid configuration");
    for node in 1..MEMBERS {
        let link = LinkId::Accepted(node as u64);
        engine.handle(Input::LinkUp { link, codec: Codec::Postcard }, NOW);
        let hello = Hello {
            version: wire::VERSION,
            cluster: "bench".to_owned(),
            oldest: wire::VERSION_OLDEST,
            features: wire::REQUIRED_FEATURES,
            node: id(node),
            incarnation: Incarnation(1),
            generation: Generation(1),
            address: Some(address(node)),
            to: None,
        };
        step(&mut engine, link, wire::encode_hello(&hello, Codec::Postcard), NOW);
        assert!(engine.linked_peers().contains(&id(node)), "the link is up");
    }
    (engine, LinkId::Accepted(50))
}

/// Passes a frame to the engine, drains its outputs and acknowledges its sends. Returns the number of
/// outputs.
fn step(engine: &mut Engine<Store>, link: LinkId, frame: Bytes, now: Instant) -> u32 {
    engine.handle(Input::Received { link, frame }, now);
    let mut outputs = 0;
    let mut sent = Vec::new();
    while let Some(output) = engine.poll() {
        outputs += 1;
        if let rumormill_core::Output::Send { link, .. } = output {
            sent.push(link);
        }
    }
    for link in sent {
        engine.handle(Input::Sent { link }, now);
    }
    outputs
}

fn engines(c: &mut Criterion) {
    let (mut quiet, link) = engine();
    let store = Some(quiet.state().version().hash);
    let members = quiet.members().hash();
    let summary = frame(Message::Summary { store, members, mode: Mode::PushPull }, Codec::Postcard);
    c.bench_function("engine: answer a summary, nothing differs", |b| {
        b.iter(|| step(&mut quiet, link, summary.clone(), NOW));
    });
    let other =
        frame(Message::Summary { store: Some(StateHash(1)), members, mode: Mode::PushPull }, Codec::Postcard);
    c.bench_function("engine: answer a summary, states differ", |b| {
        b.iter(|| step(&mut quiet, link, other.clone(), NOW));
    });

    let (mut engine, link) = engine();
    let mut writer = Store::new(id(50), Generation(EPOCH));
    let mut now = NOW;
    c.bench_function("engine: receive and forward a rumor of one write", |b| {
        b.iter_batched(
            || frame(Message::Rumor { delta: set(&mut writer, 1, "some value") }, Codec::Postcard),
            |frame| {
                // Advance time so that the rate limiter refills. Otherwise the rumor would be queued instead
                // of forwarded.
                now = now + Duration::from_secs(1);
                step(&mut engine, link, frame, now)
            },
            BatchSize::PerIteration,
        );
    });
}

criterion_group!(benches, stores, trees, codecs, engines);
criterion_main!(benches);
