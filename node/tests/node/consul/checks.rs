use super::{Agent, check_error, column, index};
use crate::checks::{Site, node_with_check_network};
use crate::commands::data_directory;
use crate::support::{node, until};
use rumormill_node::cluster::select;
use rumormill_node::{Health, Service};
use serde_json::{Value, json};
use std::time::Duration;
use tokio::time::sleep;

async fn register_check(agent: &Agent, check: Value) {
    agent.put("agent/check/register", check.to_string()).await;
}

async fn check_ids(agent: &Agent) -> Value {
    column(&agent.json("health/checks/web").await, "/CheckID")
}

#[tokio::test]
async fn each_check_is_listed_on_another_node() {
    let site = Site::start(200);
    let a = Agent::start(node_with_check_network("client")).await;
    let b = a.peer("b").await;
    let checks = json!([{ "TCP": site.address, "Interval": "1s" }, { "TTL": "1h", "Status": "warning" }]);
    a.register(
        json!({ "Name": "web", "Check": { "HTTP": site.url(), "Interval": "1ms" }, "Checks": checks }),
    )
    .await;
    b.wait_for_field("health/checks/web", "/Status", json!(["passing", "passing", "warning"])).await;
    b.wait_for_field("health/checks/web", "/Type", json!(["http", "tcp", "ttl"])).await;
    assert_eq!(check_ids(&b).await, json!(["service:web:1", "service:web:2", "service:web:3"]));
    site.set_status(500);
    b.wait_for_field("health/checks/web", "/Status", json!(["critical", "passing", "warning"])).await;
    assert_eq!(index(&a.get("health/service/web").await), index(&b.get("health/service/web").await));
}

#[tokio::test]
async fn http_check_sends_its_secrets_but_does_not_publish_them() {
    let site = Site::start(200);
    let agent = Agent::start(node_with_check_network("client")).await;
    let url = format!("http://user:secret%21@{}/health?key=secret", site.address);
    let headers = json!({ "Host": ["shop.test"], "X-Key": ["secret", "2"] });
    agent.register(json!({ "Name": "web", "Check": { "HTTP": url, "Method": "HEAD", "Header": headers, "Interval": "1s" } })).await;
    agent.wait_for_field("health/checks/web", "/Status", json!(["passing"])).await;
    let request = site.requests().remove(0);
    assert!(request.starts_with("HEAD /health?key=secret HTTP/1.1\nhost: shop.test\n"), "{request}");
    assert!(request.ends_with("authorization: Basic dXNlcjpzZWNyZXQh\nx-key: secret\nx-key: 2"), "{request}");
    let checks = agent.get("agent/checks").await.body;
    assert!(checks.contains(&site.url()), "{checks}");
    assert!(!checks.contains("secret"), "{checks}");
}

#[tokio::test]
async fn registration_keeps_omitted_checks_unless_it_replaces_them() {
    let agent = Agent::start(node("a")).await;
    let native = Service { ttl_ms: Some(3_600_000), ..Service::new("web") };
    agent.node.publish(native.with_health(Health::Down, "")).await.expect("a valid service");
    register_check(&agent, json!({ "Name": "sealed", "ServiceID": "web", "TTL": "1h" })).await;
    agent.register(json!({ "Name": "web", "Tags": ["new"] })).await;
    assert_eq!(check_ids(&agent).await, json!(["service:web", "sealed"]));
    agent.wait_for_field("health/checks/web", "/Status", json!(["critical", "critical"])).await;

    agent.put("agent/check/deregister/service:web", "").await;
    assert_eq!(check_ids(&agent).await, json!(["sealed"]));
    let web = json!({ "Name": "web", "Check": { "CheckID": "new", "TTL": "1h" } });
    agent.put("agent/service/register?replace-existing-checks=true", web.to_string()).await;
    assert_eq!(check_ids(&agent).await, json!(["new"]));
}

#[tokio::test]
async fn node_check_applies_to_every_instance() {
    let a = Agent::start(node("a")).await;
    let b = a.peer("b").await;
    let blocked = b.start_blocking_query("health/state/critical").await;
    register_check(&a, json!({ "Name": "disk", "TTL": "1h" })).await;
    assert_eq!(column(&blocked.await.expect("a response").json(), "/CheckID"), json!(["disk"]));

    a.node.publish(Service::new("web")).await.expect("a valid service");
    b.wait_for_field("health/node/a", "/Status", json!(["passing", "critical", "passing"])).await;
    assert_eq!(b.json("health/service/web?passing").await, json!([]));
    assert_eq!(b.node.catalog().await.expect("running").instances[0].health, Health::Down);
    a.put("agent/check/pass/disk", "").await;
    b.wait_for_field("health/service/web?passing", "/Service/ID", json!(["web"])).await;
    a.put("agent/check/deregister/disk", "").await;
    b.wait_for_field("health/node/a", "/CheckID", json!(["serfHealth", "service:web"])).await;
}

#[tokio::test]
async fn node_maintenance_excludes_even_declared_instances() {
    let agent = Agent::start(node("a")).await;
    agent.node.reserve_services(["web".to_owned()]);
    agent.put("agent/maintenance?enable=true&reason=kernel", "").await;
    agent.node.publish(Service::new("web")).await.expect("a valid service");
    agent.wait_for_field("health/state/critical", "/CheckID", json!(["_node_maintenance"])).await;
    assert_eq!(agent.json("agent/checks").await["_node_maintenance"]["Notes"], "kernel");
    assert_eq!(select("web", &agent.node.catalog().await.expect("running")), []);
    agent.put("agent/maintenance?enable=false", "").await;
    assert_eq!(select("web", &agent.node.catalog().await.expect("running")).len(), 1);

    let check = br#"{"Name": "c", "ServiceID": "web", "TTL": "1h"}"#;
    for path in ["agent/check/register", "agent/check/deregister/service:web"] {
        check_error(&agent.send("PUT", path, &[], check).await, 409, "configuration");
    }
}

#[tokio::test]
async fn agent_health_is_reflected_in_the_http_status() {
    let agent = Agent::start(node("a")).await;
    agent.register(json!({ "Name": "web", "ID": "w", "Check": { "TTL": "1h" } })).await;
    for (change, status, word) in [
        ("check/fail/service:w", 503, "critical"),
        ("check/warn/service:w", 429, "warning"),
        ("check/pass/service:w", 200, "passing"),
        ("maintenance?enable=true", 503, "maintenance"),
        ("service/deregister/w", 404, "critical"),
    ] {
        agent.put(&format!("agent/{change}"), "").await;
        let by_id = agent.get("agent/health/service/id/w").await;
        assert_eq!(by_id.status, status, "{change}");
        assert_eq!(by_id.json()["AggregatedStatus"], word);
        let by_name = agent.get("agent/health/service/name/web?format=text").await;
        assert_eq!(by_name.status, status, "{change}");
        assert_eq!(by_name.body, word);
    }
}

#[tokio::test]
async fn new_output_alone_is_visible_only_on_the_agent() {
    let agent = Agent::start(node("a")).await;
    agent.register(json!({ "Name": "web", "Check": { "TTL": "1h" } })).await;
    agent.put("agent/check/pass/service:web?note=1", "").await;
    let before = index(&agent.get("health/service/web").await);
    agent.put("agent/check/pass/service:web?note=2", "").await;
    assert_eq!(index(&agent.get("health/service/web").await), before);
    assert_eq!(agent.json("agent/checks").await["service:web"]["Output"], "2");
}

#[tokio::test]
async fn checks_addresses_and_maintenance_survive_a_restart() {
    let site = Site::start(200);
    let builder = node_with_check_network("client").data_dir(data_directory("consul-checks"));
    let agent = Agent::start(builder.clone()).await;
    let addresses = json!({ "grpc": { "Address": "grpc://127.0.0.1:9000", "Port": 9000 } });
    let checks = json!([{ "HTTP": site.url(), "Interval": "1s" }, { "TTL": "1h", "Status": "warning" }]);
    agent.register(json!({ "Name": "web", "TaggedAddresses": addresses, "EnableTagOverride": true, "Checks": checks })).await;
    agent.put("agent/maintenance?enable=true", "").await;
    register_check(&agent, json!({ "Name": "short", "TTL": "1s", "Status": "passing" })).await;
    agent.node.shutdown_now().await;
    sleep(Duration::from_secs(1)).await;

    let agent = Agent::start(builder).await;
    assert_eq!(agent.json("agent/checks").await["short"]["Status"], "critical");
    let peer = agent.peer("b").await;
    peer.wait_for_field("health/checks/web", "/Status", json!(["passing", "warning"])).await;
    peer.wait_for_field("health/state/critical", "/CheckID", json!(["short", "_node_maintenance"])).await;
    peer.wait_for_field("catalog/service/web", "/ServiceTaggedAddresses", json!([addresses])).await;
    peer.wait_for_field("health/service/web", "/Service/EnableTagOverride", json!([true])).await;
}

#[tokio::test]
async fn heartbeats_are_saved_in_the_background_and_at_shutdown() {
    let directory = data_directory("consul-heartbeats");
    let read = || std::fs::read(directory.join("instances.json")).expect("read the file");
    let agent = Agent::start(node("a").data_dir(&directory)).await;
    agent.register(json!({ "Name": "web", "Check": { "TTL": "1h", "Status": "passing" } })).await;
    let registered = read();
    agent.put("agent/check/pass/service:web", "").await;
    until("the heartbeat to be saved", async || (read() != registered).then_some(())).await;
    let renewed = read();
    agent.put("agent/check/pass/service:web", "").await;
    agent.node.shutdown_now().await;
    assert_ne!(read(), renewed);
}

#[tokio::test]
async fn reported_failure_is_on_disk_before_the_response() {
    let directory = data_directory("consul-failure");
    let agent = Agent::start(node("a").data_dir(&directory)).await;
    agent.register(json!({ "Name": "web", "Check": { "TTL": "1h", "Status": "passing" } })).await;
    agent.put("agent/check/fail/service:web?note=overheated", "").await;
    let saved = std::fs::read_to_string(directory.join("instances.json")).expect("read the file");
    assert!(saved.contains("overheated"), "{saved}");
}

#[tokio::test]
async fn redirects_are_followed_five_times_unless_they_are_disabled() {
    let agent = Agent::start(node_with_check_network("client")).await;
    for (is_disabled, output, request_count) in
        [(false, "more than 5 redirects", 6), (true, "not followed", 1)]
    {
        let site = Site::start(302);
        let url = format!("http://0.0.0.0:{}/a é", site.address.port());
        register_check(
            &agent,
            json!({ "Name": "c", "HTTP": url, "DisableRedirects": is_disabled, "Interval": "1h" }),
        )
        .await;
        until(output, async || agent.get("agent/checks").await.body.contains(output).then_some(())).await;
        let requests = site.requests();
        assert_eq!(requests.len(), request_count);
        assert!(requests[0].starts_with("GET /a%20%C3%A9 "), "{requests:?}");
        assert!(requests[0].contains("accept: */*"), "{requests:?}");
    }
}
