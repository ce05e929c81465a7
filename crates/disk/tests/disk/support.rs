//! Shared test helpers.

use rumormill_core::store::{Key, Limits, Value};
use rumormill_core::{Address, Generation, Instant, NodeId, Store, Writer};
use rumormill_disk::{Disk, Medium, OpenError, Opened};
use std::env;

pub(crate) const NOW: Instant = Instant::from_micros(1_000_000);

pub(crate) fn writer(node: &str, life: u64) -> Writer {
    Writer { node: NodeId::new(node).expect("a valid name"), generation: Generation(life) }
}

pub(crate) fn open<M: Medium>(medium: M, node: &str, life: u64) -> Result<Opened<M>, OpenError> {
    Disk::open(medium, "test", writer(node, life), Limits::default())
}

pub(crate) fn set(store: &mut Store, name: &str, value: u64) {
    let key = Key::new(name).expect("a valid key");
    store.set(&key, Value::json(&value.into()).expect("short"), None, NOW).expect("a register");
}

pub(crate) fn read(store: &Store, name: &str) -> Option<u64> {
    store.register(&Key::new(name).expect("a valid key"))?.to_json().as_u64()
}

pub(crate) fn address(name: &str) -> Address {
    Address::new(&format!("ws://{name}/gossip")).expect("a valid address")
}

/// Returns the seeds to test, which are `0..usual` by default. Set the environment variable `DISKS`, for
/// example to 5000, to test more seeds.
pub(crate) fn seeds(usual: u64) -> std::ops::Range<u64> {
    0..env::var("DISKS").ok().and_then(|text| text.parse().ok()).unwrap_or(usual)
}
