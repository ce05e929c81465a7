//! Lets two engines converge without the standard library, and prints their memory use through semihosting.

#![no_std]
#![no_main]

extern crate alloc;

mod heap;

use alloc::format;
use rumormill_core::store::{Key, Store, Value};
use rumormill_core::{
    Address, Codec, Engine, EngineConfig, Generation, Input, Instant, LinkId, NodeId, Output,
};
use semihosting::{println, process};

const START: Instant = Instant::from_micros(1_000_000);
const DEADLINE: Instant = Instant::from_micros(61_000_000);
const KEYS_PER_ENGINE: usize = 10;

/// An increment that does not fit in 32 bits.
const INCREMENT: i64 = 5_000_000_000;

#[cortex_m_rt::entry]
fn main() -> ! {
    let mut engines = [engine("alpha", None, 1), engine("beta", Some("alpha"), 2)];
    let mut now = START;
    while !engines.iter().all(has_all_writes) {
        assert!(now < DEADLINE, "the engines did not converge");
        while deliver_outputs(&mut engines, now) {}
        now = engines.iter().filter_map(Engine::deadline).min().expect("a round is scheduled").max(now);
        for engine in &mut engines {
            engine.handle(Input::Timeout, now);
        }
    }
    println!("two engines converged on {} keys", engines[0].state().len());
    println!(
        "heap: {} bytes at the peak, in addition to {} bytes for the two structs",
        heap::peak_bytes(),
        size_of_val(&engines)
    );
    process::exit(0)
}

/// Returns an engine that has written its own registers and incremented a shared counter.
fn engine(name: &str, join: Option<&str>, seed: u64) -> Engine<Store> {
    let id = NodeId::new(name).expect("a valid name");
    let address = |name| Address::new(&format!("ws://{name}/gossip")).expect("a valid address");
    let mut config = EngineConfig::new("firmware", id.clone());
    config.address = Some(address(name));
    config.join = join.map(address).into_iter().collect();
    let mut engine =
        Engine::new(config, Store::new(id, Generation(1)), seed, START).expect("a valid configuration");
    for (key, value) in registers(name) {
        engine.set(&key, value, None, START).expect("the store has capacity");
    }
    engine.increment(&counter(), INCREMENT, None, START).expect("the store has capacity");
    engine
}

fn registers(name: &str) -> impl Iterator<Item = (Key, Value)> {
    (0..KEYS_PER_ENGINE).map(move |number| {
        let text = format!("{name}/{number}");
        (Key::new(&text).expect("a valid key"), Value::text(&text).expect("a short value"))
    })
}

fn counter() -> Key {
    Key::new("visits").expect("a valid key")
}

fn has_all_writes(engine: &Engine<Store>) -> bool {
    let store = engine.state();
    let mut expected = registers("alpha").chain(registers("beta"));
    store.counter(&counter()) == Some(2 * INCREMENT)
        && expected.all(|(key, value)| store.register(&key) == Some(&value))
}

/// Passes each engine's outputs to the other one. Returns `true` if there were any.
fn deliver_outputs(engines: &mut [Engine<Store>; 2], now: Instant) -> bool {
    let codec = Codec::Postcard;
    let mut has_delivered = false;
    for (sender, receiver) in [(0, 1), (1, 0)] {
        while let Some(output) = engines[sender].poll() {
            has_delivered = true;
            match output {
                Output::Dial { link, .. } => {
                    engines[sender].handle(Input::LinkUp { link, codec }, now);
                    engines[receiver].handle(Input::LinkUp { link: other_end(link), codec }, now);
                }
                Output::Send { link, frame } => {
                    engines[sender].handle(Input::Sent { link }, now);
                    engines[receiver].handle(Input::Received { link: other_end(link), frame }, now);
                }
                Output::Close { link, refusal } => {
                    engines[receiver].handle(Input::LinkClosed { link: other_end(link), refusal }, now);
                }
                _ => {}
            }
        }
    }
    has_delivered
}

fn other_end(link: LinkId) -> LinkId {
    match link {
        LinkId::Dialed(number) => LinkId::Accepted(number),
        LinkId::Accepted(number) => LinkId::Dialed(number),
    }
}
