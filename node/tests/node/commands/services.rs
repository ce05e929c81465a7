use super::fixture::Fixture;
use super::{signal, until};
use crate::support::{node, request};
use rumormill_node::cluster::instances;
use rustix::process::Signal;
use serde_json::{Value, json};

/// Waits until the service's only instance has the given health and its reason contains `reason`. Returns its
/// record.
pub(super) fn becomes(fixture: &Fixture, name: &str, health: &str, reason: &str) -> Value {
    until(&format!("{name} to be {health}: {reason}"), || {
        let record = fixture.node.request(&["service", "list", name])["services"].get(0)?.clone();
        (record["health"] == health && record["reason"].as_str()?.contains(reason)).then_some(record)
    })
}

#[test]
fn http_and_tcp_checks_track_server_health() {
    let server = Fixture::new("checked", "");
    let (url, address) = (&server.node.url, server.node.listen());
    let services = json!({ "services": [
        { "name": "web", "port": 80, "tags": ["V=2"], "check": { "http": format!("{url}/healthz"), "interval_ms": 100 } },
        { "name": "locked", "check": { "http": format!("{url}/metrics"), "interval_ms": 100 } },
        { "name": "db", "check": { "tcp": address, "interval_ms": 100 } },
    ]});
    let fixture = Fixture::new("checker", &services.to_string());
    let web = becomes(&fixture, "web", "up", "Z: HTTP 200");
    assert_eq!((&web["port"], &web["tags"]), (&json!(80), &json!({ "V": "2" })));
    becomes(&fixture, "locked", "down", "HTTP 401");
    becomes(&fixture, "db", "up", "connected");
    drop(server);
    becomes(&fixture, "web", "down", "refused");
    becomes(&fixture, "db", "down", "refused");
}

#[test]
fn command_check_honours_failure_threshold_and_timeout() {
    let fixture = Fixture::new(
        "check-command",
        r#"services:
  - name: job
    check: {command: [sh, -c, "echo >>runs; n=$(($(wc -l <runs))); echo run $n.; [ $n = 1 -o $n = 3 ]"], interval_ms: 100, timeout_ms: 30000, failures: 3}
  - name: slow
    check: {command: "sh -c 'sleep 60 & echo $! >>pids; wait'", interval_ms: 500, timeout_ms: 200}
"#,
    );
    let record = becomes(&fixture, "job", "down", "exit status: 1: run 6.");
    fixture.wait_for_text("runs", &"\n".repeat(9));
    assert_eq!(becomes(&fixture, "job", "down", ""), record, "the same result is not published again");
    becomes(&fixture, "slow", "down", "no result within 200 ms");
    super::children::wait_for_exit(&fixture);
}

#[test]
fn declared_services_change_only_through_configuration() {
    let fixture = Fixture::new("declared", "services: [{name: old}]");
    becomes(&fixture, "old", "up", "");
    fixture.fails("rumormill service add old --port 1", 1, "configuration");
    fixture.fails("rumormill service remove old", 1, "configuration");
    let listed = fixture.run("rumormill service add a/b --port 81 --tag v=2 --health degraded --reason cold");
    assert!(listed.ends_with("a/b      declared  degraded  127.0.0.1  81    v=2   cold\n"), "{listed}");
    fixture.write("node.yaml", "services: [{name: new, check: {command: no-such-program}}]");
    signal(Signal::HUP, fixture.node.running.0.id());
    becomes(&fixture, "new", "down", "cannot start 'no-such-program'");
    fixture.fails("rumormill service remove old", 3, "old");
    assert!(!fixture.run("rumormill service remove a/b").contains("a/b"));
}

#[tokio::test]
async fn api_rejects_health_check_definitions() {
    let node = node("unchecked").start().await.expect("start");
    let service = json!({ "name": "a", "check": { "command": "true" } });
    for (method, path, body) in
        [("PATCH", "/api/v1/config", json!({ "services": [service] })), ("POST", "/api/v1/services", service)]
    {
        assert_eq!(request(&node, method, path, &[], &body.to_string()).await.status, 422, "{path}");
    }
    assert_eq!(node.services().await, Ok(Vec::new()));
}

#[tokio::test]
async fn api_accepts_any_address_but_discovery_skips_invalid_hosts() {
    let node = node("any-address").start().await.expect("start");
    for (name, address, port, health) in
        [("shop", "127.0.0.1:1; server 127.0.0.1", 80, "up"), ("Shop", "[::1]", 0, "degraded")]
    {
        let body = json!({ "name": name, "address": address, "port": port, "health": health });
        assert_eq!(request(&node, "POST", "/api/v1/services", &[], &body.to_string()).await.status, 200);
    }
    let cluster =
        node.watch_cluster().await.expect("node is running").next().await.expect("initial cluster view");
    let used = instances("shop", &cluster);
    assert_eq!(Vec::from_iter(used.iter().map(|it| (it.address.as_deref(), it.port))), [(Some("::1"), None)]);
}

#[test]
fn invalid_host_port_or_name_is_rejected() {
    let fixture = Fixture::new("no-host", "");
    let refused = |arguments: &str, service: Value, part: &str| {
        fixture.fails(&format!("rumormill service add {arguments}"), 2, part);
        fixture.write("bad.yaml", &json!({ "services": [service] }).to_string());
        fixture.fails("rumormill run --config bad.yaml --print-config", 2, part);
    };
    for address in ["127.0.0.1:80", "http://x", "", "a b;", "[::1", "[a]", "a..b", "10.0.0.256"] {
        refused(&format!("a --address '{address}'"), json!({ "name": "a", "address": address }), "host name");
    }
    refused("a --port 0", json!({ "name": "a", "port": 0 }), "port");
    refused("..", json!({ "name": ".." }), "'.' or '..'");
    assert_eq!(
        fixture.node.request(&["service", "add", "a", "--address", "[::1]"])["services"][0]["address"],
        "::1"
    );
}

#[test]
fn owners_fails_while_node_is_joining() {
    let silent = std::net::TcpListener::bind("127.0.0.1:0").expect("a port");
    let fixture =
        Fixture::new("no-owner", &format!("join: ['http://{}']", silent.local_addr().expect("bound")));
    fixture.fails("rumormill owners x", 1, "the node is starting (no peer found yet)");
}
