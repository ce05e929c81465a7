use crate::support::{LIMIT, all_equal, all_read, check_problem, cluster, node, request, simulated, until};
use futures_util::StreamExt;
use rumormill_api::{EntryView, Problem, WatchEvent};
use rumormill_core::{Kind, Status};
use rumormill_node::client::{Client, WatchItem, WatchStream};
use rumormill_node::{Change, ChangeError, Condition, NodeHandle};
use serde_json::{Value, json};
use std::time::Duration;
use tokio::time::timeout;

async fn read(node: &NodeHandle, key: &str) -> Option<EntryView> {
    node.entry(key).await.expect("the node is running")
}

#[tokio::test]
async fn all_value_kinds_replicate() {
    let nodes = cluster(2, |builder| builder).await;
    assert_eq!(nodes[0].set_add("tags", "red").await, Ok(true));
    assert_eq!(nodes[0].set_add("tags", "red").await, Ok(false));
    assert_eq!(nodes[0].set_add("tags", json!({ "deep": 1 })).await, Ok(true));
    all_read(&nodes, "tags", &json!(["red", { "deep": 1 }])).await;
    assert_eq!(nodes[1].set_remove("tags", "red").await, Ok(true));
    assert_eq!(nodes[1].set_remove("tags", "red").await, Ok(false));
    all_read(&nodes, "tags", &json!([{ "deep": 1 }])).await;

    nodes[0].set_multi_value("who", "a").await.expect("put");
    all_read(&nodes, "who", &json!(["a"])).await;
    let put = nodes[1].set_multi_value("who", "b").await.expect("put");
    assert_eq!((put.kind, put.value), (Kind::MultiValue, json!(["b"])));
    all_read(&nodes, "who", &json!(["b"])).await;

    assert_eq!(nodes[0].delete("who").await, Ok(true));
    assert_eq!(nodes[0].delete("who").await, Ok(false));
    until("the delete to arrive", async || read(&nodes[1], "who").await.is_none().then_some(())).await;
    assert_eq!(nodes[1].increment("who", 3).await, Ok(3), "the key is free for another kind");
    assert_eq!(nodes[1].delete("who").await, Ok(true));
    assert_eq!(nodes[1].increment("who", 0).await, Ok(0), "adding zero to a missing counter returns zero");
    assert_eq!(nodes[1].increment("who", 3).await, Ok(3));
    all_equal(&nodes).await;
    let entries = (read(&nodes[0], "who").await, read(&nodes[1], "who").await);
    assert_eq!(entries.0, entries.1, "equal entries have the same version on all nodes");
}

#[tokio::test]
async fn concurrent_puts_are_kept_until_overwritten() {
    let nodes = [node("m1").start().await.expect("start"), node("m2").start().await.expect("start")];
    nodes[0].set_multi_value("who", "a").await.expect("put");
    nodes[1].set_multi_value("who", "b").await.expect("put");
    nodes[0].merge_with(&nodes[1].url()).await.expect("an address");
    for node in &nodes {
        until("both values", async || {
            let values = read(node, "who").await?.value;
            (values.as_array().map(Vec::len) == Some(2)).then_some(())
        })
        .await;
    }
    nodes[0].set_multi_value("who", "both").await.expect("put");
    all_read(&nodes, "who", &json!(["both"])).await;
}

#[tokio::test(start_paused = true)]
async fn value_with_ttl_expires() {
    let cluster = simulated(2, |builder| builder).await;
    let nodes = cluster.nodes();
    let mut watch = nodes[1].watch("soft").await.expect("watch");
    let set = nodes[0].set_for("soft", 1, Duration::from_millis(300)).await.expect("set");
    assert!(set.expires_us > set.stamp_us, "{set:?}");
    let came = timeout(LIMIT, watch.next()).await.expect("in time").expect("the node is running");
    assert_eq!(came.entry.map(|entry| entry.value), Some(json!(1)));
    let went = timeout(LIMIT, watch.next()).await.expect("in time").expect("the node is running");
    assert_eq!((went.key.as_str(), went.kind, went.entry), ("soft", Kind::Register, None));
    assert_eq!(nodes[1].get("soft").await, Ok(None));
    let error = nodes[0].set_for("soft", 1, Duration::ZERO).await.expect_err("a zero TTL is invalid");
    assert_eq!(error, ChangeError::Ttl);
}

#[tokio::test(start_paused = true)]
async fn conditional_write_checks_current_version() {
    let cluster = simulated(1, |builder| builder).await;
    let node = cluster.node(0);
    let set = |condition| node.set_if("k", 1, condition);
    assert!(matches!(
        set(Condition::Present).await,
        Err(ChangeError::PreconditionFailed { current: None, .. })
    ));
    let first = set(Condition::Absent).await.expect("nothing was there");
    match set(Condition::Absent).await {
        Err(ChangeError::PreconditionFailed { current, .. }) => assert_eq!(current.as_deref(), Some(&first)),
        other => panic!("{other:?}"),
    }
    let second = set(Condition::OneOf(vec![first.version.clone()])).await.expect("the version is current");
    assert_ne!(first.version, second.version, "the same value, but another write");
    assert!(set(Condition::OneOf(vec![first.version])).await.is_err());
    let stale = Condition::OneOf(vec!["0".repeat(16)]);
    assert!(node.change("k", Change::Delete, stale).await.is_err());
    let now = Condition::OneOf(vec![second.version]);
    assert!(node.change("k", Change::Delete, now).await.is_ok_and(|written| written.changed));
}

#[tokio::test]
async fn full_store_accepts_only_deletes() {
    let node = node("full").store_bytes_max(100).start().await.expect("the node starts");
    let put = async |key: &str| {
        request(
            &node,
            "PUT",
            &format!("/api/v1/keys/{key}"),
            &[],
            &json!({ "value": "x".repeat(200) }).to_string(),
        )
        .await
    };
    assert_eq!(put("a").await.status, 200);
    check_problem(&put("b").await, 507, "full", "store_bytes_max");
    assert!(matches!(node.increment("c", 1).await, Err(ChangeError::Full { bytes: 201.. })));
    assert_eq!(node.delete("a").await, Ok(true));
    assert_eq!(put("b").await.status, 200);
}

#[tokio::test]
async fn member_events_report_join_and_leave() {
    let here = node("here").start().await.expect("start");
    let there = node("there").start().await.expect("start");
    let mut events = here.member_events().await.expect("follow");
    there.join(&here.url()).await.expect("an address");
    let mut statuses = Vec::new();
    while statuses.last() != Some(&Status::Alive) {
        let event = timeout(LIMIT, events.next()).await.expect("in time").expect("the node is running");
        if event.id == *there.id() {
            assert_eq!(event.was, statuses.last().copied());
            statuses.push(event.status);
        }
    }
    there.leave().await.expect("leave");
    let gone =
        events.filter(|event| std::future::ready(event.id == *there.id() && event.status == Status::Left));
    let gone = timeout(LIMIT, Box::pin(gone).next()).await.expect("in time").expect("the node is running");
    assert!(gone.was.is_some_and(|was| was != Status::Left), "{gone:?}");
}

#[tokio::test]
async fn api_supports_sets_multi_values_ttls_and_deletes() {
    let node = node("kinds").start().await.expect("start");
    let request = async |method: &str, path: &str, body: &str| request(&node, method, path, &[], body).await;
    let changed = request("POST", "/api/v1/sets/tags", r#"{"add": "red"}"#).await;
    assert_eq!(changed.json(), json!({ "name": "tags", "changed": true }), "{changed:?}");
    assert_eq!(request("POST", "/api/v1/sets/tags", r#"{"add": "red"}"#).await.json()["changed"], false);
    assert_eq!(request("POST", "/api/v1/sets/tags", r#"{"add": null}"#).await.json()["changed"], true);
    assert_eq!(
        request("GET", "/api/v1/sets/tags", "").await.json(),
        json!({ "name": "tags", "elements": ["red", null] })
    );
    assert_eq!(request("POST", "/api/v1/sets/tags", r#"{"remove": "red"}"#).await.json()["changed"], true);
    check_problem(&request("GET", "/api/v1/sets/none", "").await, 404, "no-such-key", "'none'");
    check_problem(&request("GET", "/api/v1/counters/tags", "").await, 409, "wrong-kind", "'tags' is a set");
    for body in ["{}", r#"{"add": 1, "remove": 2}"#, r#"{"toggle": 1}"#] {
        check_problem(&request("POST", "/api/v1/sets/tags", body).await, 422, "invalid-body", "");
    }

    let put = request("PUT", "/api/v1/keys/who", r#"{"value": "a", "kind": "multi-value"}"#).await;
    assert_eq!((&put.json()["kind"], &put.json()["value"]), (&json!("multi-value"), &json!(["a"])));
    let both = r#"{"value": "a", "kind": "multi-value", "ttl_ms": 1}"#;
    check_problem(&request("PUT", "/api/v1/keys/who", both).await, 422, "invalid-body", "ttl_ms");
    let soft = request("PUT", "/api/v1/keys/soft", r#"{"value": 1, "ttl_ms": 60000}"#).await.json();
    let lives_us = soft["expires_us"].as_u64().zip(soft["stamp_us"].as_u64()).map(|(end, start)| end - start);
    assert!(lives_us.is_some_and(|us| (59_000_000..=60_000_000).contains(&us)), "{soft}");
    for ttl in ["0", "31536000001"] {
        let body = format!(r#"{{"value": 1, "ttl_ms": {ttl}}}"#);
        check_problem(&request("PUT", "/api/v1/keys/soft", &body).await, 422, "out-of-range", "365 days");
    }

    for (deleted, status) in [(true, 404), (false, 404)] {
        let answer = request("DELETE", "/api/v1/keys/tags", "").await;
        assert_eq!(answer.json(), json!({ "key": "tags", "deleted": deleted }));
        assert_eq!(request("GET", "/api/v1/keys/tags", "").await.status, status);
    }
}

#[tokio::test]
async fn api_supports_conditional_requests() {
    let node = node("conditions").start().await.expect("start");
    let put = async |name, value| {
        request(&node, "PUT", "/api/v1/keys/k", &[(name, value)], r#"{"value": 1}"#).await
    };
    check_problem(&put("if-match", "*").await, 412, "precondition-failed", "does not exist");
    let first = put("if-none-match", "*").await;
    assert_eq!(first.status, 200, "{first:?}");
    let tag = first.headers["etag"].clone();
    assert_eq!(tag, format!("\"{}\"", first.json()["version"].as_str().expect("a version")));
    let refused = put("if-none-match", "*").await;
    check_problem(&refused, 412, "precondition-failed", "version");
    let problem: Problem = serde_json::from_str(&refused.body).expect("a problem");
    assert_eq!(serde_json::to_value(problem.current).expect("JSON"), first.json());
    assert_eq!(put("if-match", &tag).await.status, 200);
    check_problem(&put("if-match", &tag).await, 412, "precondition-failed", "read it again");
    for (name, value) in [("if-match", "k"), ("if-none-match", "1")] {
        check_problem(&put(name, value).await, 400, "invalid-header", "");
    }
    let both = [("if-match", "*"), ("if-none-match", "*")];
    let answer = request(&node, "PUT", "/api/v1/keys/k", &both, r#"{"value": 1}"#).await;
    check_problem(&answer, 400, "invalid-header", "contradict");

    let read = request(&node, "GET", "/api/v1/keys/k", &[], "").await;
    let again =
        request(&node, "GET", "/api/v1/keys/k", &[("if-none-match", &read.headers["etag"])], "").await;
    assert_eq!((again.status, again.body.as_str()), (304, ""));
    let stale = request(&node, "DELETE", "/api/v1/keys/k", &[("if-match", &tag)], "").await;
    check_problem(&stale, 412, "precondition-failed", "read it again");
    let gone = request(&node, "DELETE", "/api/v1/keys/k", &[("if-match", &read.headers["etag"])], "").await;
    assert_eq!(gone.json()["deleted"], true);
}

#[tokio::test]
async fn key_listing_is_paginated() {
    let node = node("pages").start().await.expect("start");
    for key in ["a", "p/1", "p/2", "p/3", "p/4", "p/5", "q"] {
        node.set(key, key).await.expect("set");
    }
    let mut seen = Vec::new();
    let mut path = "/api/v1/keys?prefix=p/&limit=2".to_owned();
    loop {
        let page = request(&node, "GET", &path, &[], "").await.json();
        let keys = page["keys"].as_array().expect("a list").clone();
        assert!(keys.len() <= 2, "{page}");
        seen.extend(keys.iter().map(|entry| entry["key"].as_str().expect("a key").to_owned()));
        let Some(next) = page["next"].as_str() else { break };
        path = format!("/api/v1/keys?prefix=p/&limit=2&after={}", next.replace('/', "%2F"));
    }
    assert_eq!(seen, ["p/1", "p/2", "p/3", "p/4", "p/5"]);
    let all = request(&node, "GET", "/api/v1/keys?limit=7", &[], "").await.json();
    assert_eq!((all["keys"].as_array().map(Vec::len), all.get("next")), (Some(7), None));
    // A page starts at the prefix or after `after`, whichever is later. Neither has to be a valid key.
    let long = "p".repeat(300);
    for (query, expected) in [
        ("prefix=p/&after=a".to_owned(), 5),
        ("prefix=p/&after=q".to_owned(), 0),
        ("prefix=p/&after=p/3%0A".to_owned(), 2),
        (format!("prefix={long}"), 0),
        (format!("after={long}"), 1),
        ("prefix=".to_owned(), 7),
    ] {
        let page = request(&node, "GET", &format!("/api/v1/keys?{query}"), &[], "").await.json();
        assert_eq!(page["keys"].as_array().map(Vec::len), Some(expected), "{query}: {page}");
    }
    for limit in ["0", "10001", "-1", "many"] {
        let answer = request(&node, "GET", &format!("/api/v1/keys?limit={limit}"), &[], "").await;
        check_problem(&answer, 400, "invalid-query", "");
    }
}

async fn next(changes: &mut WatchStream) -> WatchItem {
    timeout(LIMIT, changes.next()).await.expect("in time").expect("readable").expect("open")
}

async fn next_event(changes: &mut WatchStream) -> WatchEvent {
    match next(changes).await {
        WatchItem::Event(event) => *event,
        WatchItem::Reset => panic!("a reset"),
    }
}

#[tokio::test]
async fn watch_streams_changes() {
    let nodes = cluster(2, |builder| builder).await;
    let client = Client::new(&nodes[1].url()).expect("a node's URL");
    let mut changes = client.watch("app/", None).await.expect("watch");
    nodes[0].set("other", 1).await.expect("set");
    nodes[0].set("app/x", json!({ "deep": [1] })).await.expect("set");
    let change = next_event(&mut changes).await;
    assert_eq!(change.from.as_ref(), Some(nodes[0].id()));
    assert_eq!((change.key.as_str(), change.entry.expect("there").value), ("app/x", json!({ "deep": [1] })));
    nodes[1].increment("app/n", 2).await.expect("increment");
    let change = next_event(&mut changes).await;
    assert_eq!((change.key.as_str(), change.from), ("app/n", None));
    nodes[0].delete("app/x").await.expect("delete");
    let change = next_event(&mut changes).await;
    assert_eq!((change.key.as_str(), change.kind, change.entry), ("app/x", Kind::Register, None));
    nodes[1].shutdown_now().await;
    let end = timeout(LIMIT, changes.next()).await.expect("in time");
    assert!(end.is_ok_and(|change| change.is_none()), "the stream ends with the node");
}

#[tokio::test]
async fn watch_resumes_from_event_id() {
    let node = node("resumed").start().await.expect("start");
    let client = Client::new(&node.url()).expect("a node's URL");
    let mut changes = client.watch("a/", None).await.expect("watch");
    node.set("a/1", 1).await.expect("set");
    let seen = next_event(&mut changes).await.id.expect("an event ID");
    drop(changes);
    node.set("a/1", 2).await.expect("set");
    node.set("b", 1).await.expect("set");
    node.set("a/2", 1).await.expect("set");
    node.set("a/1", 3).await.expect("set");
    node.delete("a/2").await.expect("delete");

    let mut changes = client.watch("a/", Some(&seen)).await.expect("watch");
    let missed = [next_event(&mut changes).await, next_event(&mut changes).await];
    let read =
        |event: &WatchEvent| (event.key.clone(), event.entry.as_ref().map(|entry| entry.value.clone()));
    assert_eq!(missed.each_ref().map(read), [("a/1".to_owned(), Some(json!(3))), ("a/2".to_owned(), None)]);
    let last = missed[1].id.clone().expect("an event ID");
    node.set("a/3", 1).await.expect("set");
    assert_eq!(next_event(&mut changes).await.key, "a/3", "live after that");

    // Resuming from the last replayed event delivers a later write.
    node.set("a/4", 1).await.expect("set");
    let mut changes = client.watch("a/4", Some(&last)).await.expect("watch");
    assert_eq!(next_event(&mut changes).await.key, "a/4");
}

#[tokio::test]
async fn watch_with_stale_event_id_gets_reset_and_snapshot() {
    let node = node("reset").start().await.expect("start");
    let client = Client::new(&node.url()).expect("a node's URL");
    let mut changes = client.watch("", Some("0")).await.expect("watch");
    assert_eq!(next(&mut changes).await, WatchItem::Reset, "an empty node sends only a reset");
    node.set("k", 0).await.expect("set");
    let seen = next_event(&mut changes).await.id.expect("an event ID");
    for count in 0..=rumormill_node::events::CHANGES_MAX {
        node.set("k", count).await.expect("set");
    }
    node.set("l", "l").await.expect("set");
    for id in [seen.as_str(), "0", "0000000000000000-3", "no-id", ""] {
        let mut changes = client.watch("", Some(id)).await.expect("watch");
        assert_eq!(next(&mut changes).await, WatchItem::Reset, "{id:?}");
        let all = [next_event(&mut changes).await, next_event(&mut changes).await];
        assert_eq!(all.each_ref().map(|event| event.key.as_str()), ["k", "l"]);
        assert_eq!(all[0].id, None, "an incomplete snapshot cannot be resumed");
        let mut after = client.watch("", all[1].id.as_deref()).await.expect("watch");
        node.set("l", id).await.expect("set");
        let change = next_event(&mut after).await;
        assert_eq!(change.entry.expect("there").value, json!(id));
    }
}

#[tokio::test]
async fn openapi_document_describes_every_outcome_of_a_write() {
    let node = node("outcomes").start().await.expect("start");
    let document = request(&node, "GET", "/api/v1/openapi.json", &[], "").await.json();
    let writes = [
        ("keys/{key}", "put"),
        ("keys/{key}", "delete"),
        ("counters/{name}", "post"),
        ("sets/{name}", "post"),
    ];
    for (path, method) in writes {
        let responses = &document["paths"][format!("/api/v1/{path}")][method]["responses"];
        assert!(responses["202"]["content"].is_object(), "{method} {path}");
        assert_eq!(responses["202"]["content"], responses["200"]["content"], "{method} {path}");
        for status in ["408", "409", "504", "507"] {
            assert!(responses[status]["content"]["application/problem+json"].is_object(), "{path} {status}");
        }
    }
}

#[tokio::test]
async fn openapi_document_is_complete_and_consistent() {
    let node = node("described").start().await.expect("start");
    let document = request(&node, "GET", "/api/v1/openapi.json", &[], "").await.json();
    let version = document["openapi"].as_str().expect("a version");
    assert!(version.starts_with("3."), "{version}");
    let paths = document["paths"].as_object().expect("paths");
    for path in [
        "status",
        "members",
        "keys",
        "keys/{key}",
        "counters/{name}",
        "sets/{name}",
        "watch",
        "config",
        "join",
    ] {
        assert!(paths.contains_key(&format!("/api/v1/{path}")), "{path} in {:?}", paths.keys());
    }
    let mut operations = 0;
    for (path, item) in paths {
        for (method, operation) in item.as_object().expect("operations") {
            operations += 1;
            let responses = operation["responses"].as_object().expect("responses");
            for (status, response) in responses.iter().filter(|(status, _)| status.as_str() >= "400") {
                let schema = &response["content"]["application/problem+json"]["schema"]["$ref"];
                assert_eq!(schema, "#/components/schemas/Problem", "{method} {path} {status}");
            }
        }
    }
    assert!(operations >= 16, "{operations}");
    references(&document, &document);
}

/// Asserts that every `$ref` resolves.
fn references(document: &Value, part: &Value) {
    if let Some(reference) = part["$ref"].as_str() {
        assert!(document.pointer(reference.trim_start_matches('#')).is_some(), "{reference}");
    }
    match part {
        Value::Object(fields) => fields.values().for_each(|field| references(document, field)),
        Value::Array(items) => items.iter().for_each(|item| references(document, item)),
        _ => {}
    }
}

/// A client behind a load balancer may read from one node and write to another (lxc/incus PR 3969).
#[tokio::test]
async fn entry_with_ttl_has_same_version_on_all_nodes() {
    let nodes = cluster(2, |builder| builder).await;
    let written = nodes[0].set_for("lock", 1, Duration::from_secs(600)).await.expect("set");
    all_read(&nodes, "lock", &json!(1)).await;
    let read = nodes[1].entry("lock").await.expect("the node is running").expect("it exists");
    assert_eq!(read.version, written.version);
    nodes[1]
        .set_if("lock", 2, Condition::OneOf(vec![written.version]))
        .await
        .expect("the version is current");
}

/// A compressing proxy makes ETags weak (hapijs/hapi #3956). See RFC 9110, sections 13.1.1 and 13.1.2.
#[tokio::test]
async fn conditional_headers_follow_rfc_9110() {
    let node = node("conditional").start().await.expect("start");
    let version = node.set("k", 1).await.expect("set").version;
    let reads = async |tags: &str| {
        request(&node, "GET", "/api/v1/keys/k", &[("if-none-match", tags)], "").await.status
    };
    for (tags, status) in [
        (format!("\"{version}\""), 304),
        (format!("W/\"{version}\""), 304),
        (format!("\"x\", \"{version}\""), 304),
        ("*".to_owned(), 304),
        ("\"x\", W/\"y\"".to_owned(), 200),
        (version.clone(), 400),
    ] {
        assert_eq!(reads(&tags).await, status, "{tags}");
    }
    let tag = format!("\"{version}\"");
    for (wanted, known, status) in [
        (tag.as_str(), "\"x\"", 200),
        (&tag, &tag, 304),
        ("*", "\"x\"", 200),
        ("\"x\"", &tag, 412),
        ("\"x\"", "\"y\"", 412),
    ] {
        let headers = [("if-match", wanted), ("if-none-match", known)];
        let read = request(&node, "GET", "/api/v1/keys/k", &headers, "").await;
        assert_eq!(read.status, status, "{wanted} {known}");
    }
    let writes = async |header: &str, tags: &str| {
        request(&node, "PUT", "/api/v1/keys/k", &[(header, tags)], r#"{"value": 1}"#).await
    };
    let weak = writes("if-match", &format!("W/\"{version}\"")).await;
    check_problem(&weak, 412, "weak-tag", "a proxy");
    assert_eq!(writes("if-none-match", &format!("\"{version}\"")).await.status, 412);
    assert_eq!(writes("if-none-match", "\"x\"").await.status, 200);
    let version = node.entry("k").await.expect("the node is running").expect("it exists").version;
    assert_eq!(writes("if-match", &format!("\"x\", \"{version}\"")).await.status, 200);
    for (path, body) in [("counters/c", r#"{"by": 1}"#), ("sets/s", r#"{"add": 1}"#)] {
        let path = format!("/api/v1/{path}");
        assert_eq!(request(&node, "POST", &path, &[("if-match", "*")], body).await.status, 412, "{path}");
        assert_eq!(
            request(&node, "POST", &path, &[("if-none-match", "*")], body).await.status,
            200,
            "{path}"
        );
    }
}

/// Without the header, nginx buffers several kilobytes of events (nginx/nginx #1505).
#[tokio::test]
async fn watch_sends_initial_event_id_and_disables_proxy_buffering() {
    let node = node("streaming").start().await.expect("start");
    let mut stream = tokio::net::TcpStream::connect(node.local_addr()).await.expect("the node listens");
    let request = "GET /api/v1/watch HTTP/1.1\r\nhost: localhost\r\n\r\n";
    tokio::io::AsyncWriteExt::write_all(&mut stream, request.as_bytes()).await.expect("the peer reads");
    let mut received = String::new();
    while !received.contains("\nid: ") || !received.ends_with("\n\n\r\n") {
        let mut bytes = [0; 1_024];
        let read = tokio::io::AsyncReadExt::read(&mut stream, &mut bytes);
        let read = timeout(LIMIT, read).await.expect("in time").expect("it is open");
        assert!(read > 0, "{received}");
        received.push_str(&String::from_utf8_lossy(&bytes[..read]));
    }
    assert!(received.contains("x-accel-buffering: no\r\n"), "{received}");
    let id = received.split("\nid: ").nth(1).and_then(|rest| rest.lines().next()).expect("an id").to_owned();
    node.set("missed", 1).await.expect("set");
    let client = Client::new(&node.url()).expect("a node's URL");
    let mut changes = client.watch("", Some(&id)).await.expect("watch");
    assert_eq!(next_event(&mut changes).await.key, "missed");
}
