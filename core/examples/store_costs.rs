//! Measures the memory used per register, and the time to write to, load and repair a large store.
//!
//! Run it with `cargo run --release -p rumormill-core --example store_costs [REGISTERS]`. Memory and CPU time
//! are read from `/proc`, so it needs Linux.

use rumormill_core::state::State;
use rumormill_core::store::{Key, Limits, Store, Value};
use rumormill_core::{Generation, Instant, NodeId, Writer};

const NOW: Instant = Instant::from_micros(1_800_000_000_000_000);

fn store(name: &str) -> Store {
    Store::with_limits(writer(name, 1), Limits::default())
}

fn writer(name: &str, generation: u64) -> Writer {
    Writer { node: NodeId::new(name).expect("a valid name"), generation: Generation(generation) }
}

/// Returns a 20-byte key. Consecutive values of `n` are scattered over the key space.
fn key(n: u64) -> Key {
    Key::new(&format!("service/{:012x}", n.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 16)).expect("a valid key")
}

fn set(store: &mut Store, n: u64) {
    let value = Value::bytes(&u128::from(n).to_le_bytes()).expect("short");
    store.set(&key(n), value, None, NOW).expect("a register");
}

/// Returns the CPU time used by this process, in seconds.
fn cpu_time() -> f64 {
    let stats = std::fs::read_to_string("/proc/self/schedstat").unwrap_or_default();
    stats.split(' ').next().and_then(|ns| ns.parse::<f64>().ok()).map_or(f64::NAN, |ns| ns / 1e9)
}

/// Returns the resident set size, in bytes.
fn memory() -> f64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"));
    line.and_then(|line| line.trim().trim_end_matches(" kB").parse::<f64>().ok())
        .map_or(f64::NAN, |kb| kb * 1024.0)
}

fn main() {
    let count: u64 = std::env::args().nth(1).and_then(|text| text.parse().ok()).unwrap_or(1_000_000);
    let before = memory();
    let start = cpu_time();
    let mut full = store("a");
    (0..count).for_each(|n| set(&mut full, n));
    let per = |total: f64| total / count as f64;
    println!("{count} registers: a key of 20 bytes and a value of 16 each");
    println!("written in {:.2} s", (cpu_time() - start));
    println!("{:.0} bytes of overhead per register", per(memory() - before) - 36.0);

    let start = cpu_time();
    (0..100_000).for_each(|n| set(&mut full, n * 7_919 % count));
    println!("a write takes {:.2} us", (cpu_time() - start) * 10.0);

    let bytes = full.encode();
    let start = cpu_time();
    let loaded = Store::decode(&bytes, writer("a", 2), Limits::default()).expect("the store decodes");
    println!("{} MB saved, loaded in {:.2} s", bytes.len() / 1_000_000, (cpu_time() - start));
    assert_eq!(loaded.version(), full.version());
    drop(loaded);

    let mut replica = store("b");
    let mut pages = 0;
    let start = cpu_time();
    loop {
        pages += 1;
        let question = replica.digest(None);
        let page = full.delta(&question, NOW).expect("the request is unambiguous").delta;
        if replica.merge(page, None, NOW).expect("a valid delta").more.is_none() {
            break;
        }
    }
    println!("synced an empty replica in {pages} batches and {:.2} s", (cpu_time() - start));
    assert_eq!(replica.version(), full.version());
}
