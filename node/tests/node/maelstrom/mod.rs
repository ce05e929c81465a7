//! Tests `rumormill maelstrom` under the conditions of the Gossip Glomers challenges: 25 nodes, 100 ms
//! latency, 100 operations per second of which half are reads, and partitions. Only the nightly run has all 25 nodes.
//!
//! Message counts and latencies of real processes depend on machine load, so a unit test of the driver checks
//! those in virtual time.

mod bench;

use crate::support::LIMIT;
use bench::Bench;
use rumormill_testkit::testing::is_nightly;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::time::{Duration, Instant};

const PAUSE: Duration = Duration::from_millis(10);

/// Sends 100 broadcasts and reads per second to random nodes, and returns the messages that were written.
fn load(bench: &mut Bench, seconds: u64, mut each_second: impl FnMut(&mut Bench, u64)) -> BTreeSet<u64> {
    let begun = Instant::now();
    let mut random = 1;
    let mut requests = Vec::new();
    for operation in 0..seconds * 100 {
        if operation % 100 == 0 {
            each_second(bench, operation / 100);
        }
        let at = next_random(&mut random) as usize % bench.len();
        let writes = next_random(&mut random).is_multiple_of(2);
        let body =
            if writes { json!({"type": "broadcast", "message": operation}) } else { json!({"type": "read"}) };
        requests.push((bench.request(at, body), writes.then_some(operation)));
        bench.deliver_until(begun + PAUSE * (operation as u32 + 1));
    }
    for (number, message) in &requests {
        let body = bench.response(*number);
        assert_eq!(body["type"], if message.is_some() { "broadcast_ok" } else { "read_ok" }, "{body}");
    }
    requests.into_iter().filter_map(|(_, message)| message).collect()
}

/// A deterministic pseudo-random generator.
fn next_random(state: &mut u64) -> u64 {
    *state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
    *state >> 33
}

fn messages(body: &Value) -> BTreeSet<u64> {
    let list = body["messages"].as_array().unwrap_or_else(|| panic!("a list of messages: {body}"));
    list.iter().map(|message| message.as_u64().expect("a number that was written")).collect()
}

/// Waits until a read on each node satisfies `is_right`.
fn all_read(bench: &mut Bench, is_right: impl Fn(&Value) -> bool) {
    let end = Instant::now() + LIMIT;
    for at in 0..bench.len() {
        loop {
            let read = bench.call(at, json!({"type": "read"}));
            if is_right(&read) {
                break;
            }
            assert!(Instant::now() < end, "n{at} did not converge: {read}");
            bench.deliver_until(Instant::now() + PAUSE);
        }
    }
}

fn topology(bench: &mut Bench) {
    for at in 0..bench.len() {
        let answer = bench.call(at, json!({"type": "topology", "topology": {"n0": ["n1"]}}));
        assert_eq!(answer["type"], "topology_ok");
    }
    // Maelstrom sets up clients and faults before the first operation, which gives the nodes time to connect.
    bench.deliver_until(Instant::now() + Duration::from_secs(1));
}

#[test]
fn broadcast_reaches_all_nodes_despite_partitions() {
    let node_count = if is_nightly() { 25 } else { 7 };
    let mut bench = Bench::start(node_count, &[]);
    topology(&mut bench);
    let written = load(&mut bench, 16, |bench, second| match second {
        2 => bench.partition(|at| at % 2),
        8 => bench.heal(),
        10 => bench.partition(|at| usize::from(at < node_count / 3)),
        14 => bench.heal(),
        _ => {}
    });
    all_read(&mut bench, |read| messages(read) == written);
}

#[test]
fn counter_converges_despite_partitions() {
    let mut bench = Bench::start(3, &[]);
    assert_eq!(bench.call(0, json!({"type": "read"}))["value"], 0, "before anything was added");
    let mut sum = 0;
    for turn in 0..400 {
        match turn {
            50 | 250 => bench.partition(|at| usize::from(at == turn / 200)),
            150 | 350 => bench.heal(),
            _ => {}
        }
        let delta = [1, 5, -2][turn % 3];
        let answer = bench.call(turn % 3, json!({"type": "add", "delta": delta}));
        assert_eq!(answer["type"], "add_ok", "{answer}");
        sum += delta;
        bench.deliver_until(Instant::now() + PAUSE);
    }
    all_read(&mut bench, |read| read["value"] == sum);
}

#[test]
fn grow_only_set_converges() {
    let mut bench = Bench::start(5, &["--workload", "g-set"]);
    assert_eq!(bench.call(3, json!({"type": "read"}))["value"], json!([]), "before anything was added");
    bench.partition(|at| usize::from(at < 2));
    for turn in 0..100 {
        if turn == 60 {
            bench.heal();
        }
        let answer = bench.call(turn % 5, json!({"type": "add", "element": turn}));
        assert_eq!(answer["type"], "add_ok", "{answer}");
    }
    let all: BTreeSet<u64> = (0..100).collect();
    all_read(&mut bench, |read| {
        let list = read["value"].as_array().into_iter().flatten();
        list.filter_map(Value::as_u64).collect::<BTreeSet<u64>>() == all
    });
}

#[test]
fn echo_and_unique_ids_are_local_and_invalid_requests_fail() {
    let mut bench = Bench::start(3, &[]);
    let echo = bench.call(1, json!({"type": "echo", "echo": {"deep": [1, null]}}));
    assert_eq!(echo["echo"], json!({"deep": [1, null]}));
    bench.partition(|at| at);
    let mut ids = BTreeSet::new();
    for turn in 0..300 {
        let answer = bench.call(turn % 3, json!({"type": "generate"}));
        assert!(ids.insert(answer["id"].as_str().expect("an id").to_owned()), "{answer}");
    }
    let refused = |bench: &mut Bench, body: Value, code: u64, part: &str| {
        let answer = bench.call(0, body);
        assert_eq!((&answer["type"], &answer["code"]), (&json!("error"), &json!(code)), "{answer}");
        assert!(answer["text"].as_str().expect("a text").contains(part), "{answer}");
    };
    refused(&mut bench, json!({"type": "txn", "txn": []}), 10, "unsupported operation");
    refused(&mut bench, json!({"type": "add"}), 12, "an element (for a set) or a delta");
    refused(&mut bench, json!({"type": "add", "delta": "1"}), 12, "");
    refused(&mut bench, json!({"type": "broadcast", "message": "x".repeat(1 << 20)}), 12, "bytes");
    refused(
        &mut bench,
        json!({"type": "init", "node_id": "n7", "node_ids": []}),
        22,
        "already initialised as n0",
    );
}
