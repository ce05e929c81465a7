use super::{Agent, check_error, column, index};
use crate::support::{Response, node};
use crate::trust::scopes::{
    INSIDE, OUTSIDE_PATHS, assert_no_leak, authors, entries_outside, populate, scoped_token,
};
use rumormill_api::Role;
use rumormill_node::trust::{Key, Keys};
use rumormill_testkit::cluster::cluster_name;
use serde_json::json;
use std::time::Duration;

/// Returns clients with an unscoped and with a scoped write token, and the cluster's keys.
async fn start() -> (Agent, Agent, Keys) {
    let keys = Keys::from(Key::random());
    let agent = Agent::launch(node("a").keys(keys.clone()), |server| server.cas(true)).await;
    agent.node.ready().await.expect("the node is running");
    populate(&agent.node).await;
    let unscoped = agent.with_token(&keys.token(cluster_name(), Role::Write, Duration::from_secs(3_600)));
    (unscoped, agent.with_token(&scoped_token(&keys, Role::Write, &["app/", "web/"])), keys)
}

async fn send(agent: &Agent, method: &str, path: &str) -> Response {
    let body = if method == "PUT" { r#"{"Name": "web", "Status": "critical"}"# } else { "" };
    let response = agent.send(method, path, &[], body.as_bytes()).await;
    assert_no_leak(&response.body);
    response
}

#[tokio::test]
async fn keys_outside_the_scope_cannot_be_read_or_changed() {
    let (_, scoped, _) = start().await;
    let before = entries_outside(&scoped.node).await;
    // The last path is not UTF-8.
    for key in OUTSIDE_PATHS[..OUTSIDE_PATHS.len() - 1].iter().chain(&["", "/app", "%2Fapp"]) {
        for (method, queries) in [
            ("GET", &["", "?raw", "?index=1"][..]),
            ("PUT", &["", "?cas=0", "?recurse", "?keys"]),
            ("DELETE", &["", "?cas=1", "?recurse", "?keys"]),
        ] {
            for query in queries {
                check_error(&send(&scoped, method, &format!("kv/{key}{query}")).await, 403, "scope");
            }
        }
        for query in ["recurse", "keys", "keys&separator=/", "recurse&raw"] {
            let response = send(&scoped, "GET", &format!("kv/{key}?{query}")).await;
            let overlaps = ["", "app", "%61pp", "/app", "%2Fapp"].contains(key);
            assert_eq!(response.status, if overlaps { 200 } else { 404 }, "{key}?{query}");
        }
    }
    check_error(&send(&scoped, "PUT", "txn").await, 501, "no transactions");

    assert_eq!(column(&scoped.json("kv/?recurse").await, "/Key"), json!(INSIDE));
    assert_eq!(scoped.json("kv/?keys&separator=/").await, json!(["app/", "web/"]));
    assert_eq!(scoped.json("kv/app?keys&separator=/").await, json!(["app/"]));
    assert_eq!(scoped.json("kv/app/?keys&separator=/").await, json!(["app/a", "app/dir/"]));
    assert_eq!(scoped.put("kv/app%2Fnew?cas=0", "1").await, "true");
    assert_eq!(scoped.get("kv/app/new?raw").await.body, "1");
    assert_eq!(scoped.write("DELETE", "kv/web/a", "").await, "true");
    assert_eq!(scoped.write("DELETE", "kv/app/?recurse", "").await, "true");
    assert_eq!(scoped.json("kv/?keys").await, json!(["web/b"]));
    assert_eq!(entries_outside(&scoped.node).await, before);
}

#[tokio::test]
async fn history_names_the_token_of_a_write() {
    let (unscoped, scoped, keys) = start().await;
    scoped.put("kv/app/new", "1").await;
    scoped.write("DELETE", "kv/app/new", "").await;
    unscoped.put("kv/app/new", "2").await;
    scoped.write("DELETE", "kv/app/?recurse", "").await;
    assert_eq!(authors(&scoped.node, &keys, "app/new").await, ["deploy-bot", "", "deploy-bot", "deploy-bot"]);
}

#[tokio::test]
async fn services_can_be_read_but_not_changed() {
    let (unscoped, scoped, _) = start().await;
    unscoped.register(json!({ "Name": "web", "Check": { "TTL": "1h" } })).await;
    let before = unscoped.json("health/service/web").await;
    let reads = "catalog/datacenters catalog/nodes catalog/node/a catalog/services catalog/service/web \
                 health/service/web health/checks/web health/node/a health/state/any agent/self agent/members \
                 agent/services agent/service/web agent/checks status/leader status/peers";
    for path in reads.split(' ') {
        assert_eq!(send(&scoped, "GET", path).await.status, 200, "{path}");
    }
    let writes = "service/register service/deregister/web service/maintenance/web?enable=true check/pass/service:web \
                  check/warn/service:web check/fail/service:web check/update/service:web";
    for path in writes.split(' ') {
        check_error(&send(&scoped, "PUT", &format!("agent/{path}")).await, 403, "without a scope");
    }
    assert_eq!(unscoped.json("health/service/web").await, before);
}

#[tokio::test]
async fn blocking_queries_with_different_scopes_do_not_share_results() {
    let (unscoped, scoped, keys) = start().await;
    let other = scoped.with_token(&scoped_token(&keys, Role::Read, &["zone/"]));
    let path = "kv/?recurse";
    let known = index(&scoped.get(path).await);
    let all = unscoped.start_blocking_query(path).await;
    let own = scoped.spawn_query(path, known);
    let others = other.spawn_query(path, index(&other.get(path).await));
    unscoped.wait_until_blocked(3).await;

    unscoped.put("kv/zone/s3cret", "changed").await;
    assert!(all.await.expect("a response").body.contains("apple/s3cret"));
    assert_eq!(column(&others.await.expect("a response").json(), "/Key"), json!(["zone/s3cret"]));
    unscoped.wait_until_blocked(1).await;
    assert_eq!(index(&scoped.get(path).await), known, "the index depends only on the scope");

    unscoped.write("DELETE", "kv/web/b", "").await;
    assert_eq!(column(&own.await.expect("a response").json(), "/Key"), json!(INSIDE[..3]));
}

#[tokio::test]
async fn write_outside_the_scope_does_not_wake_a_blocking_query() {
    let (unscoped, scoped, _) = start().await;
    let known = index(&scoped.get("kv/?recurse").await);
    let query = scoped.spawn_query("kv/?recurse", known);
    unscoped.wait_until_blocked(1).await;
    unscoped.put("kv/other/k", "changed").await;
    unscoped.put("kv/web/a", "changed").await;
    query.await.expect("a response");
    assert_eq!(unscoped.metric("wakeups_total").await, 1);
}
