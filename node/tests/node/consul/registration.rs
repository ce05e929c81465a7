use super::{Agent, check_error, column};
use crate::support::node;
use rumormill_node::{Health, Instance, Service, TtlCheck};
use serde_json::{Value, json};
use std::path::Path;

/// Returns the status and output of the only check of `web`.
async fn check_result(agent: &Agent) -> Value {
    let check = agent.json("health/checks/web").await[0].take();
    json!([check["Status"], check["Output"]])
}

#[tokio::test]
async fn registration_reads_back_on_another_node_as_it_was_sent() {
    let a = Agent::start(node("a")).await;
    let b = a.peer("b").await;
    let tags =
        json!(["urlprefix-/a strip=/a", "traefik.http.routers.a.tls.domains[0].main=a.test", "b", "a"]);
    a.register(json!({
        "name": "web", "id": "host:web/1:80", "TAGS": tags, "address": "::1", "port": 80,
        "meta": { "Mixed_Case": "v" }, "weights": { "passing": 3, "warning": 2 },
        "Check": null, "Checks": [null, {}, { "TTL": "0s", "HTTP": "" }], "Kind": "", "Connect": { "Native": false },
    }))
    .await;
    b.wait_for_field("health/service/web?passing", "/Service/ID", json!(["host:web/1:80"])).await;
    let mut service = b.json("health/service/web").await[0]["Service"].take();
    service["ContentHash"] = json!(service["ModifyIndex"].to_string());
    assert_eq!(service, a.json("agent/service/host%3Aweb%2F1%3A80").await);
    assert_eq!(
        json!([service["Tags"], service["Address"], service["Port"], service["Meta"], service["Weights"]]),
        json!([tags, "::1", 80, { "Mixed_Case": "v" }, { "Passing": 3, "Warning": 2 }]),
    );
    for _ in 0..2 {
        assert_eq!(a.put("agent/service/deregister/host:web/1:80", "").await, "");
    }
    b.wait_for_field("health/service/web", "/Service/ID", json!([])).await;
}

#[tokio::test]
async fn ttl_check_starts_as_critical_and_follows_heartbeats() {
    let agent = Agent::start(node("a")).await;
    let service =
        json!({ "Name": "web", "Checks": [{ "ttl": "1h", "CheckID": "c:1", "Name": "n", "Notes": "x" }] });
    agent.register(service.clone()).await;
    let check = agent.json("agent/checks").await["c:1"].take();
    assert_eq!(
        json!([check["Status"], check["Name"], check["Notes"], check["Type"]]),
        json!(["critical", "n", "x", "ttl"])
    );
    for (verb, status) in [("fail", "critical"), ("warn", "warning"), ("pass", "passing")] {
        assert_eq!(agent.put(&format!("agent/check/{verb}/c%3A1?note=a+b"), "").await, "");
        assert_eq!(check_result(&agent).await, json!([status, "a b"]));
    }
    agent.register(service).await;
    assert_eq!(check_result(&agent).await, json!(["passing", "a b"]));

    let update = json!({ "status": "warning", "output": format!("a\nb{}", "é".repeat(4_000)) });
    agent.put("agent/check/update/c:1", update.to_string()).await;
    assert_eq!(check_result(&agent).await, json!(["warning", format!("a b{}", "é".repeat(126))]));
    for id in ["missing", "service:web"] {
        check_error(&agent.send("PUT", &format!("agent/check/pass/{id}"), &[], b"").await, 404, id);
    }
}

#[tokio::test]
async fn expired_ttl_makes_an_instance_critical_and_only_a_native_one_is_deregistered_early() {
    let agent = Agent::start(node("a")).await;
    let check =
        json!({ "ttl": 100_000_000, "status": "passing", "deregister_critical_service_after": "1ms" });
    agent.register(json!({ "Name": "web", "ID": "kept", "Check": check })).await;
    let mut check = TtlCheck::new("native");
    check.deregister_after_ms = Some(100);
    let mut native = Instance::new(Service { ttl_ms: Some(100), ..Service::new("web") });
    native.check = Some(check);
    agent.node.register(native).await.expect("a valid instance");
    agent.wait_for_field("health/checks/web", "/ServiceID", json!(["kept"])).await;
    assert_eq!(check_result(&agent).await[0], "critical");
}

#[tokio::test]
async fn natively_registered_ttl_accepts_heartbeats() {
    let agent = Agent::start(node("a")).await;
    let web = Service { ttl_ms: Some(3_600_000), ..Service::new("web") };
    agent.node.publish(web).await.expect("a valid service");
    agent.put("agent/check/warn/service:web?note=slow", "").await;
    assert_eq!(check_result(&agent).await, json!(["warning", "slow"]));
}

#[tokio::test]
async fn maintenance_holds_an_instance_down_until_it_is_disabled() {
    let agent = Agent::start(node("a")).await;
    let service = json!({ "Name": "web", "Check": { "TTL": "1h", "Status": "passing" } });
    agent.register(service.clone()).await;
    agent.put("agent/service/maintenance/web?enable=true&reason=upgrade", "").await;
    agent.register(service).await;
    agent.put("agent/check/pass/service:web", "").await;
    let checks = agent.json("health/checks/web").await;
    assert_eq!(column(&checks, "/CheckID"), json!(["service:web", "_service_maintenance:web"]));
    assert_eq!(
        (column(&checks, "/Status"), &checks[1]["Notes"]),
        (json!(["passing", "critical"]), &json!("upgrade"))
    );
    assert_eq!(agent.json("health/service/web?passing").await, json!([]));
    assert_eq!(agent.node.catalog().await.expect("the node is running").instances[0].health, Health::Down);

    agent.put("agent/service/maintenance/web?enable=False", "").await;
    assert_eq!(column(&agent.json("health/service/web?passing").await, "/Service/ID"), json!(["web"]));
    check_error(&agent.send("PUT", "agent/service/maintenance/db?enable=true", &[], b"").await, 404, "db");
}

#[tokio::test]
async fn declared_service_cannot_be_changed() {
    let agent = Agent::start(node("a")).await;
    let web = Service { ttl_ms: Some(3_600_000), ..Service::new("web") };
    agent.node.publish(web).await.expect("a valid service");
    agent.node.reserve_services(["web".to_owned()]);
    let before = agent.json("health/service/web").await;
    for path in [
        "service/register",
        "service/deregister/web",
        "service/maintenance/web?enable=1",
        "check/fail/service:web",
    ] {
        let response =
            agent.send("PUT", &format!("agent/{path}"), &[], br#"{"Name": "web", "Port": 1}"#).await;
        check_error(&response, 409, "configuration");
    }
    assert_eq!(agent.json("health/service/web").await, before);
}

#[tokio::test]
async fn instances_survive_a_restart_with_a_data_directory() {
    let directory = Path::new(env!("CARGO_TARGET_TMPDIR")).join("consul-registrations");
    let _ = std::fs::remove_dir_all(&directory);
    let agent = Agent::start(node("a").data_dir(&directory)).await;
    for port in [81, 82, 83] {
        let check = json!({ "TTL": "1h", "Status": "passing" });
        agent
            .register(json!({ "Name": "web", "ID": format!("web-{port}"), "Port": port, "Check": check }))
            .await;
    }
    agent.put("agent/service/deregister/web-83", "").await;
    agent.put("kv/k", [0xff, 0]).await;
    let before = [agent.get("health/service/web?passing").await, agent.get("kv/k").await];
    assert_eq!(column(&before[0].json(), "/Service/Port"), json!([81, 82]));
    agent.node.shutdown_now().await;

    let agent = Agent::start(node("a").data_dir(&directory)).await;
    let after = [agent.get("health/service/web?passing").await, agent.get("kv/k").await];
    let summary = |response: crate::support::Response| (super::index(&response), response.body);
    assert_eq!(after.map(summary), before.map(summary));
}
