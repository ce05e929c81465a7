//! Guarantees that all clients rely on, tested with plain requests to node processes.

use crate::LIMIT;
use crate::node::Node;
use crate::until;
use serde_json::{Value, json};
use std::time::Instant;

pub(crate) fn restarted_node_never_returns_an_incomplete_list() {
    let other = Node::start("list-other", json!({}));
    other.consul.register(&json!({ "Name": "web", "ID": "registered" }));
    // The check takes longer than the node needs to become ready.
    let declared = json!({ "name": "web", "check": { "command": ["sleep", "0.5"] } });
    let mut node = other.peer("list-restarted", json!({ "services": [declared] }));
    for round in 0..6 {
        if round % 2 == 0 {
            node.stop()
        } else {
            node.program.running.kill()
        }
        node.respawn();
        // Poll without a pause, to get the earliest response that the node gives.
        let started = Instant::now();
        let first = loop {
            if let Some(body) = node.consul.get("/v1/health/service/web?passing") {
                break serde_json::from_str::<Vec<Value>>(&body).expect("a list");
            }
            assert!(started.elapsed() < LIMIT, "timed out waiting for the node");
        };
        let ids: Vec<&Value> = first.iter().map(|entry| &entry["Service"]["ID"]).collect();
        assert_eq!(ids, ["registered", "web"], "after restart {round}");
    }
}

pub(crate) fn unrelated_writes_and_unchanged_heartbeats_end_no_query() {
    let writer = Node::start("quiet-writer", json!({}));
    writer.consul.register(&json!({ "Name": "web", "Check": { "TTL": "1h", "Status": "passing" } }));
    let reader = writer.peer("quiet-reader", json!({}));
    let paths = ["kv/app?stale", "kv/app/?recurse", "health/service/web?passing", "health/state/any?stale"];
    let queries = paths.map(|path| reader.consul.start_blocking_query(&format!("/v1/{path}")));
    reader.wait_until_blocked(queries.len());
    for number in 1..=1_000 {
        writer.consul.put("/v1/agent/check/pass/service:web", "");
        writer.consul.put(&format!("/v1/kv/apple/{number}"), "x");
    }
    until("the last write to arrive", || reader.consul.get("/v1/kv/apple/1000"));
    assert_eq!(reader.blocked_queries(), queries.len());
}
