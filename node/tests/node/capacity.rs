//! Behaviour of a node whose store approaches or reaches a limit.

use crate::commands::{Process, rumormill, succeeds, until};
use crate::support::{Client, all_equal, check_problem, metric, node, request};
use rumormill_api::{OBSERVE_SUBPROTOCOL, Reply, ServerMessage};
use rumormill_node::{Change, ChangeError, Condition, NodeHandle};
use serde_json::json;
use std::time::Duration;

const HOUR: Duration = Duration::from_secs(3_600);

/// Starts a node that stores one value of each kind and has exceeded `store_bytes_max`.
async fn full_node() -> NodeHandle {
    let node = node("full").store_bytes_max(1_000).start().await.expect("start");
    node.set("register", "1234").await.expect("set");
    node.set_for("lease", "1234", HOUR).await.expect("set");
    node.set_multi_value("multi", "1234").await.expect("put");
    node.increment("counter", 1).await.expect("increment");
    node.set_add("set", "member").await.expect("add");
    node.set("filler", "x".repeat(2_000)).await.expect("set");
    node
}

#[tokio::test]
async fn full_store_accepts_only_writes_that_do_not_grow_it() {
    let node = full_node().await;
    let set = |value: &str, ttl| Change::Set { value: value.into(), ttl };
    let cases = [
        ("register", set("5678", None), true),
        ("register", set("56", None), true),
        ("register", set("567", None), false),
        ("lease", set("1234", Some(HOUR)), true),
        ("multi", Change::Put("5678".into()), true),
        ("multi", Change::Put("56789".into()), false),
        ("multi", Change::PutAll(vec![1.into(), 2.into()]), false),
        ("multi", Change::PutAll(vec![1.into()]), true),
        ("counter", Change::Increment(1_000_000), true),
        ("set", Change::Add("member".into()), true),
        ("set", Change::Add("other".into()), false),
        ("set", Change::Remove("member".into()), true),
        ("set", Change::Add("member".into()), false),
        ("register", Change::Delete, true),
        ("register", set("", None), false),
        ("new", Change::Put(1.into()), false),
        ("new", Change::Increment(1), false),
    ];
    for (key, change, is_accepted) in cases {
        let result = node.change(key, change.clone(), Condition::Always).await;
        let is_expected =
            if is_accepted { result.is_ok() } else { matches!(result, Err(ChangeError::Full { .. })) };
        assert!(is_expected, "{change:?} on '{key}': {result:?}");
    }
    assert_eq!(metric(&node, "rumormill_store_writes_rejected_total").await, 8);
    assert_eq!(metric(&node, "rumormill_store_bytes_max").await, 1_000);
}

#[tokio::test]
async fn full_store_accepts_renewals_over_http_and_the_dashboard_socket() {
    let node = full_node().await;
    let body = r#"{"value": "1234", "ttl_ms": 60000}"#;
    assert_eq!(request(&node, "PUT", "/api/v1/keys/lease", &[], body).await.status, 200);
    assert_eq!(request(&node, "POST", "/api/v1/counters/counter", &[], r#"{"by": 1}"#).await.status, 200);
    check_problem(
        &request(&node, "PUT", "/api/v1/keys/new", &[], body).await,
        507,
        "full",
        "store_bytes_max",
    );

    let mut socket = Client::connect(&node, "/observe", OBSERVE_SUBPROTOCOL).await;
    for (key, is_accepted) in [("register", true), ("new", false)] {
        let request = json!({ "id": 1, "command": { "set": { "key": key, "value": "5678" } } });
        socket.text(&request.to_string()).await;
        let reply = loop {
            let message: ServerMessage =
                serde_json::from_value(socket.json().await).expect("a server message");
            if let ServerMessage::Answer { reply, .. } = message {
                break reply;
            }
        };
        assert_eq!(matches!(reply, Reply::Done(_)), is_accepted, "{key}: {reply:?}");
    }
}

#[tokio::test]
async fn full_store_accepts_increments_of_a_counter_created_on_another_node() {
    let first = full_node().await;
    let second = node("second").store_bytes_max(1_000).join(first.url()).start().await.expect("start");
    all_equal(&[first, second.clone()]).await;
    assert_eq!(second.increment("counter", 1).await, Ok(2));
}

#[test]
fn full_store_accepts_a_revocation() {
    let node = Process::start("full", "127.0.0.1:0", &["--store-bytes-max", "10"]);
    node.request(&["set", "filler", "more than ten bytes"]);
    let token = succeeds(&["token", "--role", "write"]);
    node.request(&["revoke", token.trim()]);
    until("the token to be rejected", || {
        let get = rumormill(&["get", "filler", "--url", &node.url, "--token", token.trim()]).output();
        String::from_utf8_lossy(&get.expect("run").stderr).contains("revoked").then_some(())
    });
}

#[test]
fn nearly_full_store_is_reported_in_the_log_and_in_status() {
    let node = Process::start("filling", "127.0.0.1:0", &["--store-bytes-max", "1000"]);
    // The key, its two-byte suffix and the value's quotes take five bytes.
    let fill_to = |bytes: usize| {
        node.request(&["set", "k", &"x".repeat(bytes - 5)]);
        (node.request(&["status"])["capacity"]["level"].clone(), succeeds(&["status", "--url", &node.url]))
    };
    let (level, table) = fill_to(799);
    assert_eq!(level, "ok");
    assert!(table.contains("79% used"), "{table}");
    assert!(!table.contains("FULL"), "{table}");
    for bytes in [800, 790, 900] {
        let (level, table) = fill_to(bytes);
        assert_eq!((level == "nearly_full", table.contains("NEARLY FULL")), (bytes >= 800, bytes >= 800));
    }
    let (level, table) = fill_to(1_000);
    assert_eq!(level, "full");
    assert!(table.contains("FULL"), "{table}");
    assert!(table.contains("store_bytes_max"), "{table}");
    assert_eq!(fill_to(100).0, "ok");
    until("the recovery to be logged", || node.logged("the store has free capacity again"));
    assert_eq!(node.times_logged("the store is nearly full"), 1);
    assert_eq!(node.times_logged("the store is full"), 1);
}

/// Measuring resident memory requires `/proc`.
#[cfg(target_os = "linux")]
mod memory {
    use super::*;
    use crate::keep_alive::Connection;
    use serde_json::Value;
    use std::ops::Range;

    /// Sends one pipelined request for each key number. Returns the status codes and bodies.
    fn send_all(connection: &mut Connection, method: &str, numbers: Range<usize>) -> Vec<(u16, String)> {
        let body = if method == "PUT" { r#"{"value":1}"# } else { "" };
        let paths: Vec<String> = numbers.map(|number| format!("keys/job-{number:07}")).collect();
        connection.send_all(method, &paths, body)
    }

    /// Sends one request and returns the status code.
    fn send(connection: &mut Connection, method: &str, number: usize) -> u16 {
        send_all(connection, method, number..number + 1)[0].0
    }

    /// Returns the resident heap and stack memory of a node, in bytes.
    fn anonymous_memory(node: &Process) -> u64 {
        let status = std::fs::read_to_string(format!("/proc/{}/status", node.running.0.id())).expect("read");
        let line = status.lines().find_map(|line| line.strip_prefix("RssAnon:")).expect("RssAnon");
        line.trim().trim_end_matches(" kB").parse::<u64>().expect("a number") * 1024
    }

    #[test]
    #[ignore = "second tier"]
    fn memory_limit_stops_a_client_that_writes_tiny_keys() {
        const LIMIT: u64 = 2 << 20;
        // The caches of recent rumors, changes and trace records, whose size does not depend on the limit.
        const CACHES: u64 = 5 << 20;
        // The history has a limit of its own, and would take as much memory as everything else.
        const FLAGS: [&str; 3] = ["--insecure", "--history-bytes-max", "0"];
        let limit = LIMIT.to_string();
        let first =
            Process::start("a", "127.0.0.1:0", &[&FLAGS[..], &["--store-memory-max", &limit]].concat());
        let mut command = rumormill(&[]);
        command.env("RUMORMILL_STORE_MEMORY_MAX", &limit);
        let second =
            Process::start_by(command, "b", "127.0.0.1:0", &[&FLAGS[..], &["--join", &first.url]].concat());
        let status = |node: &Process| -> Value { node.request(&["status", "--insecure"]) };
        let nodes = [&first, &second].map(|node| (node, anonymous_memory(node)));

        let mut connection = Connection::open(&first);
        let responses = (0..200).flat_map(|batch| {
            // A peer that falls far behind needs buffers for the repair, which the allocator keeps.
            if batch % 5 == 0 {
                until("the peer to catch up", || {
                    (status(&second)["store"]["keys"] == batch * 100).then_some(())
                });
            }
            send_all(&mut connection, "PUT", batch * 100..(batch + 1) * 100)
        });
        let (keys, (code, body)) =
            responses.enumerate().find(|(_, (code, _))| *code != 200).expect("a rejected write");
        assert_eq!(code, 507, "{code}: {body}");
        assert!(body.contains("store_memory_max"), "{code}: {body}");
        until("all keys to be replicated", || (status(&second)["store"]["keys"] == keys).then_some(()));
        for (node, before) in nodes {
            let growth = anonymous_memory(node) - before;
            assert!((LIMIT / 2..LIMIT + CACHES).contains(&growth), "{keys} keys took {growth} bytes");
            let capacity = &status(node)["capacity"];
            assert_eq!((&capacity["level"], &capacity["memory_max"]), (&json!("full"), &json!(LIMIT)));
        }
        assert_eq!(send(&mut Connection::open(&second), "PUT", keys), 507, "the peer is full too");

        let mut connection = Connection::open(&first);
        assert_eq!(send(&mut connection, "PUT", 0), 200, "an overwrite needs no memory");
        assert_eq!(send(&mut connection, "DELETE", 0), 200);
        assert_eq!(send(&mut connection, "PUT", keys), 200, "a delete makes room immediately");
    }
}
