//! Checks the heap memory that a store allocates for each key, and that `Store::memory` estimates it.
//!
//! This is a separate binary with a single test, because the allocator counts all allocations in the process.
//! It counts requested bytes, whereas the estimate also covers the rounding to an allocator's size classes.

#![cfg(target_pointer_width = "64")]

use peak_alloc::PeakAlloc;
use rumormill_core::state::StateExtras;
use rumormill_core::store::{Key, Limits};
use rumormill_core::{Generation, Instant, NodeId, State, Store, Value, Writer};

#[global_allocator]
static MEMORY: PeakAlloc = PeakAlloc;

const KEYS: usize = 20_000;
const NOW: Instant = Instant::from_micros(1_000_000);

/// Returns a store without a cache of recent rumors, whose size does not depend on the number of keys.
fn store(name: &str) -> Store {
    let writer = Writer { node: NodeId::new(name).expect("a valid name"), generation: Generation(1) };
    let mut store = Store::with_limits(writer, Limits { heard: 0, ..Limits::default() });
    store.collect_tombstones_above(0);
    store
}

/// Asserts that dropping `store` frees at most `bytes_per_key` for each key, and that the estimate exceeds the
/// freed memory by at most a fifth.
#[track_caller]
fn assert_size(store: Store, bytes_per_key: usize, case: &str) {
    let keys = store.len();
    let estimate = store.memory();
    let before = MEMORY.current_usage();
    drop(store);
    let allocated = before - MEMORY.current_usage();
    let report = format!("{case}: {} bytes per key, estimated {}", allocated / keys, estimate / keys);
    println!("{report}");
    assert!(allocated <= keys * bytes_per_key, "{report}");
    assert!((allocated..=allocated + allocated / 5).contains(&estimate), "{report}");
}

/// Returns a new store with the same contents as `source`.
fn replicate(source: &Store) -> Store {
    let mut replica = store("replica");
    loop {
        let batch = source.delta(&replica.digest(None), NOW).expect("a response").delta;
        // Decoding gives the replica its own copy of each key and value.
        let batch = postcard::from_bytes(&postcard::to_vec(&batch).expect("encode")).expect("decode");
        if replica.merge(batch, None, NOW).expect("a valid delta").more.is_none() {
            assert_eq!(replica.version(), source.version());
            return replica;
        }
    }
}

#[test]
#[ignore = "second tier"]
fn store_allocates_few_bytes_per_key() {
    // A stride of 1 writes the keys in ascending order, and a prime scatters them.
    for (key_bytes, stride, bytes_per_key) in [(16, 1, 168), (16, 7_919, 168), (40, 7_919, 232)] {
        let case = format!("keys of {key_bytes} bytes, stride {stride}");
        let key = |n: usize| Key::new(&format!("{:0key_bytes$}", n * stride % KEYS)).expect("a valid key");
        let set = |store: &mut Store, n: usize| {
            store
                .set(&key(n), Value::text(&format!("{n:032}")).expect("short"), None, NOW)
                .expect("a register");
            // Contact with a peer discards the fingerprints of the local writes.
            store.on_heard(false, NOW);
        };
        let filled = || {
            let mut store = store("writer");
            (0..KEYS).for_each(|n| set(&mut store, n));
            store
        };
        let writer = filled();
        assert_size(replicate(&writer), bytes_per_key, &format!("{case}, replica"));
        assert_size(writer, bytes_per_key, &case);

        let mut store = filled();
        for n in 0..KEYS {
            if n % 4 == 0 {
                set(&mut store, n);
            } else {
                store.delete(&key(n), NOW);
                store.expire(NOW);
            }
        }
        assert_eq!((store.len(), store.tombstone_count()), (KEYS / 4, 0));
        assert_size(store, bytes_per_key, &format!("{case}, after overwrites and deletes"));
    }
}
