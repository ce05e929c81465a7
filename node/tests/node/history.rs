//! The history and rollback on clusters of real nodes.

use crate::support::{all_equal, all_read, check_problem, node, request, simulated, until};
use rumormill_node::NodeHandle;
use rumormill_node::history::{HistoryError, KeyRollback, PrefixRollback, VersionState};
use rumormill_node::testing::Cluster;
use rumormill_testkit::testing::is_nightly;
use serde_json::json;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::time::sleep;

fn directory(test: &str) -> PathBuf {
    let path = Path::new(env!("CARGO_TARGET_TMPDIR")).join("history").join(test);
    let _ = fs::remove_dir_all(&path);
    path
}

/// Starts a node with a data directory below `directory`.
async fn start(name: &str, directory: &Path, seed: Option<&NodeHandle>) -> NodeHandle {
    let builder = node(name).data_dir(directory.join(name));
    let node = seed.into_iter().fold(builder, |builder, seed| builder.join(seed.url())).start().await;
    node.expect("the node starts")
}

async fn start_all<const N: usize>(names: [&str; N], directory: &Path) -> Vec<NodeHandle> {
    let mut nodes = Vec::new();
    for name in names {
        nodes.push(start(name, directory, nodes.first()).await);
    }
    for node in &nodes {
        node.synced().await.expect("the node is running");
    }
    nodes
}

/// Returns the JSON text and the state of each version, newest first.
async fn versions(node: &NodeHandle, key: &str) -> Vec<(String, VersionState)> {
    let versions = node.history(key, 100).await.expect("the node is running").versions;
    versions
        .into_iter()
        .map(|version| (version.value.map_or("deleted".into(), |value| value.0.get().into()), version.state))
        .collect()
}

async fn rollback_to_now(node: &NodeHandle, prefix: &str) -> PrefixRollback {
    let mut request = PrefixRollback::default();
    request.prefix = prefix.into();
    request.to_us = node.status().await.expect("status").at_us;
    request
}

#[tokio::test(start_paused = true)]
async fn value_that_lost_a_conflict_is_listed_and_can_be_restored() {
    let cluster = simulated(2, |builder| builder).await;
    let nodes = cluster.nodes();
    nodes[0].set("k", "base").await.expect("set");
    all_read(&nodes, "k", &json!("base")).await;
    cluster.partition(&[0], &[1]);
    nodes[0].set("k", "left").await.expect("set");
    sleep(Duration::from_secs(1)).await;
    nodes[1].set("k", "right").await.expect("set");
    cluster.heal();
    all_equal(&nodes).await;
    let expected =
        [("right", VersionState::Current), ("left", VersionState::Lost), ("base", VersionState::Replaced)];
    let expected = expected.map(|(value, state)| (json!(value).to_string(), state));
    for node in &nodes {
        assert_eq!(versions(node, "k").await, expected, "{}", node.id());
    }
    let lost = nodes[1].history("k", 2).await.expect("history").versions.remove(1);
    assert_eq!(lost.node.as_ref(), Some(nodes[0].id()));
    let mut request = KeyRollback::default();
    request.version = Some(lost.id);
    nodes[1].rollback("k", request).await.expect("the rollback succeeds");
    all_read(&nodes, "k", &json!("left")).await;
    let states: Vec<_> = versions(&nodes[0], "k").await.into_iter().map(|(_, state)| state).collect();
    assert_eq!(
        states,
        [VersionState::Current, VersionState::Replaced, VersionState::Lost, VersionState::Replaced]
    );
}

#[tokio::test(start_paused = true)]
#[ignore = "second tier"]
async fn deleted_prefix_is_restored_from_another_node_after_all_nodes_restart() {
    let key_count = if is_nightly() { 10_000 } else { 1_500 };
    let cluster = Cluster::builder().persistent(true).start(3).await;
    let nodes = cluster.nodes();
    for number in 0..key_count {
        nodes[0].set(&format!("app/{number}"), number).await.expect("set");
    }
    nodes[0].set("apple", 1).await.expect("set");
    cluster.converged().await;
    let request = rollback_to_now(&nodes[0], "app/").await;
    sleep(Duration::from_millis(1)).await;
    for entry in nodes[0].keys("app/").await.expect("keys") {
        nodes[0].delete(&entry.key).await.expect("delete");
    }
    nodes[0].set("app/new", 1).await.expect("set");
    nodes[0].set("apple", 2).await.expect("set");
    all_equal(&nodes).await;
    for node in nodes {
        node.shutdown_checked().await.expect("the data is saved");
    }

    for index in 0..3 {
        cluster.restart(index).await;
    }
    cluster.converged().await;
    let nodes = cluster.nodes();
    let done = nodes[2].rollback_prefix(request).await.expect("the rollback succeeds");
    assert_eq!((done.applied, done.changes.len(), done.skipped.len()), (true, key_count + 1, 0));
    all_equal(&nodes).await;
    let restored = nodes[0].keys("app/").await.expect("keys");
    assert_eq!(restored.len(), key_count);
    assert!(restored.iter().all(|entry| entry.key == format!("app/{}", entry.value)));
    assert_eq!(nodes[0].get("apple").await, Ok(Some(2.into())));
}

#[tokio::test]
async fn purge_reaches_a_node_that_returns_and_removes_the_value_from_its_file() {
    let directory = directory("purge");
    let is_on_disk = |name: &str| {
        let bytes = fs::read(directory.join(name).join("history.log")).expect("the history file exists");
        bytes.windows(7).any(|bytes| bytes == b"hunter2")
    };
    let nodes = start_all(["a", "b"], &directory).await;
    for value in ["hunter2", "other"] {
        nodes[0].set("password", value).await.expect("set");
        all_read(&nodes, "password", &json!(value)).await;
    }
    nodes[1].shutdown_now().await;
    assert!(is_on_disk("b"));
    assert_eq!(nodes[0].purge_history("password").await.expect("the purge succeeds").purged, 1);
    assert!(!is_on_disk("a"));

    let returned = start("b", &directory, Some(&nodes[0])).await;
    until("the purge to reach the file", async || (!is_on_disk("b")).then_some(())).await;
    assert_eq!(versions(&returned, "password").await, [("\"other\"".to_owned(), VersionState::Current)]);
}

#[tokio::test]
async fn damaged_history_file_does_not_affect_the_store() {
    let directory = directory("damaged");
    let node = start("a", &directory, None).await;
    node.set("k", 1).await.expect("set");
    let request = rollback_to_now(&node, "").await;
    node.set("k", 2).await.expect("set");
    node.shutdown_now().await;
    fs::write(directory.join("a/history.log"), "not a history").expect("write the file");
    let node = start("a", &directory, None).await;
    assert_eq!(versions(&node, "k").await, [("2".to_owned(), VersionState::Current)]);
    assert!(matches!(node.rollback_prefix(request).await, Err(HistoryError::TooOld { .. })));
}

#[tokio::test]
async fn rollback_preserves_binary_values_and_exact_numbers() {
    let node = node("a").start().await.expect("the node starts");
    let exact = r#"{"id":123456789012345678901234567890}"#;
    for (body, expected) in [
        (format!(r#"{{"value":{exact}}}"#), exact),
        (r#"{"value":[0,255],"binary":true}"#.to_owned(), r#""binary":true"#),
        (r#"{"value":null}"#.to_owned(), r#""value":null"#),
    ] {
        request(&node, "PUT", "/api/v1/keys/k", &[], &body).await;
        node.set("k", "bad").await.expect("set");
        let history = request(&node, "GET", "/api/v1/history/keys/k?limit=2", &[], "").await;
        assert!(history.body.contains(expected), "{}", history.body);
        assert_eq!(request(&node, "POST", "/api/v1/rollback/keys/k", &[], "{}").await.status, 200);
        let read = request(&node, "GET", "/api/v1/keys/k", &[], "").await;
        assert!(read.body.contains(expected), "{}", read.body);
    }
    let unknown = request(&node, "POST", "/api/v1/rollback/keys/k", &[], r#"{"version":"0"}"#).await;
    check_problem(&unknown, 404, "no-such-version", "no version 0 of 'k'");
}

#[tokio::test]
async fn recent_changes_are_paged_from_newest_to_oldest() {
    let node = node("a").start().await.expect("the node starts");
    for (key, value) in [("app/a", 1), ("other", 1), ("app/a", 2), ("app/b", 3)] {
        node.set(key, value).await.expect("set");
    }
    node.delete("app/b").await.expect("delete");
    let mut listed = Vec::new();
    let mut path = Some(String::new());
    while let Some(before) = path {
        let page = format!("/api/v1/history/changes?prefix=app/&limit=3{before}");
        let page = request(&node, "GET", &page, &[], "").await.json();
        let changes = page["changes"].as_array().expect("a list").iter();
        listed.extend(
            changes.map(|version| {
                json!([version["key"], version["value"], version["created"], version["state"]])
            }),
        );
        path = page["next_before_us"].as_u64().map(|at_us| format!("&before_us={at_us}"));
    }
    let expected = json!([
        ["app/b", null, false, "current"],
        ["app/b", 3, true, "replaced"],
        ["app/a", 2, false, "current"],
        ["app/a", 1, true, "replaced"],
    ]);
    assert_eq!(json!(listed), expected);
}

#[tokio::test(start_paused = true)]
async fn dry_run_changes_nothing_and_its_plan_detects_later_writes() {
    let cluster = simulated(1, |builder| builder).await;
    let node = cluster.node(0);
    node.set("k", 1).await.expect("set");
    let mut request = rollback_to_now(&node, "").await;
    sleep(Duration::from_millis(1)).await;
    node.set("k", 2).await.expect("set");
    request.dry_run = true;
    let planned = node.rollback_prefix(request.clone()).await.expect("the dry run succeeds");
    assert_eq!((planned.applied, planned.changes.len(), node.get("k").await), (false, 1, Ok(Some(2.into()))));
    node.set("k", 3).await.expect("set");
    request.dry_run = false;
    request.plan = Some(planned.plan);
    assert_eq!(node.rollback_prefix(request).await, Err(HistoryError::PlanChanged));
}

#[tokio::test]
async fn disabled_history_is_reported() {
    let node = node("a").history_bytes_max(0).start().await.expect("the node starts");
    node.set("k", 1).await.expect("set");
    for path in ["/api/v1/history/keys/k", "/api/v1/history/changes"] {
        assert_eq!(request(&node, "GET", path, &[], "").await.json()["enabled"], false);
    }
    let refused = request(&node, "POST", "/api/v1/rollback", &[], r#"{"prefix":"","to_us":1}"#).await;
    check_problem(&refused, 409, "history-disabled", "history_bytes_max");
}

#[tokio::test]
async fn refusal_names_a_usable_time_in_its_fields() {
    let node = node("a").start().await.expect("the node starts");
    let rollback = async |to_us: &serde_json::Value| {
        let body = json!({ "prefix": "", "to_us": to_us }).to_string();
        request(&node, "POST", "/api/v1/rollback", &[], &body).await
    };
    let refused = rollback(&json!(1)).await;
    check_problem(&refused, 409, "history-too-short", "nearest usable time");
    assert_eq!(rollback(&refused.json()["later_us"]).await.status, 200);
}

#[tokio::test]
async fn purge_of_an_empty_or_impossible_prefix_is_rejected() {
    let node = node("a").start().await.expect("the node starts");
    for (query, detail) in [("", "prefix"), ("?prefix=", "every key"), ("?prefix=/app/", "leading slash")] {
        let refused = request(&node, "DELETE", &format!("/api/v1/history/changes{query}"), &[], "").await;
        check_problem(&refused, 400, "invalid-query", detail);
    }
}
