use super::fixture::Fixture;
#[cfg(unix)]
use super::signal;
use super::{Process, until};
use crate::support::{node, request};
use rumormill_node::cluster::select;
#[cfg(unix)]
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
    let url = &server.node.url;
    let address = server.node.listen();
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
#[cfg(unix)]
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
#[cfg(unix)]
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
    assert_eq!(node.catalog().await.expect("the node is running").instances, []);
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
        node.watch_catalog().await.expect("node is running").next().await.expect("initial cluster view");
    let used = select("shop", &cluster);
    assert_eq!(
        Vec::from_iter(used.iter().map(|instance| (instance.address.as_deref(), instance.port))),
        [(Some("::1"), None)]
    );
}

#[test]
#[cfg(unix)]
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
#[cfg(unix)]
fn owners_fails_while_node_is_joining() {
    let silent = std::net::TcpListener::bind("127.0.0.1:0").expect("a port");
    let fixture =
        Fixture::new("no-owner", &format!("join: ['http://{}']", silent.local_addr().expect("bound")));
    fixture.fails("rumormill owners x", 1, "the node is waiting (it has never synchronised");
}

#[test]
#[cfg(unix)]
fn declared_instances_have_their_own_checks_and_reload_separately() {
    let instance = |id: &str, port: u16| {
        let script = format!("echo >>runs-{id}; [ {id} != b ]");
        let check =
            json!({ "command": ["sh", "-c", script], "interval_ms": 86_400_000, "timeout_ms": 60_000 });
        json!({ "name": "shop", "id": id, "port": port, "labels": [format!("Host(`{id}`)")], "check": check })
    };
    let services = json!({ "services": [instance("a", 81), instance("b", 82), instance("c", 83)] });
    let fixture = Fixture::new("declared-instances", &services.to_string());
    let list = "{% for it in service('shop') %}{{ it.id }}:{{ it.port }}{{ it.labels }} {% endfor %}";
    fixture.write("t", &format!("{list}of {{{{ services() | join(attribute='id') }}}}"));
    let _render = fixture.spawn("exec rumormill render t file");
    fixture.holds("file", r#"a:81["Host(`a`)"] c:83["Host(`c`)"] of abc"#);
    fixture.fails("rumormill service remove c", 1, "configuration");
    fixture.run("rumormill service add shop --port 80");

    fixture.write("node.yaml", &json!({ "services": [instance("a", 81), instance("c", 84)] }).to_string());
    signal(Signal::HUP, fixture.node.running.0.id());
    fixture.holds("file", r#"a:81["Host(`a`)"] c:84["Host(`c`)"] shop:80[] of acshop"#);
    assert_eq!([fixture.read("runs-a"), fixture.read("runs-c")], ["\n", "\n\n"]);
}

#[test]
#[cfg(unix)]
fn template_falls_back_to_all_unhealthy_instances_of_a_node() {
    let fixture = Fixture::new("unhealthy-instances", "");
    fixture.run("for id in a b; do rumormill service add shop --id $id --health down; done");
    fixture.write("t", "{{ service('shop') | join(attribute='id') }}");
    assert_eq!(fixture.run("rumormill render t -"), "ab");
}

#[test]
fn host_name_as_a_declared_address_causes_a_warning() {
    let services = "services: [{name: db, address: pg.example}, {name: shop, address: 10.0.0.9}]";
    let fixture = Fixture::new("host-name-warning", services);
    becomes(&fixture, "shop", "up", "");
    until("the warning", || fixture.node.logged("pg.example"));
    assert_eq!(fixture.node.logged("10.0.0.9"), None);
}

#[test]
fn service_list_ignores_the_case_of_names() {
    let node = Process::start("spellings", "127.0.0.1:0", &[]);
    for name in ["shop", "Shop", "other"] {
        node.request(&["service", "add", name]);
    }
    let listed = node.request(&["service", "list", "SHOP"]);
    assert_eq!(listed["services"].as_array().map(Vec::len), Some(2), "{listed}");
}

#[test]
#[cfg(unix)]
fn instance_without_a_ttl_survives_a_restart_by_default() {
    let mut fixture = Fixture::new("saved-by-default", "data_dir: data");
    fixture.run("rumormill service add saved; rumormill service add asked --ttl 1h --persist");
    fixture.run("rumormill service add timed --ttl 1h; rumormill service add unsaved --no-persist");
    fixture.restart_node();
    assert_eq!(fixture.run("rumormill service list | tail -n +2 | cut -d ' ' -f 1"), "asked\nsaved\n");
}
