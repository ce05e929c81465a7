//! Service instances through the library, the HTTP API and the CLI, and Prometheus service discovery.

use crate::commands::{self, Process, data_directory, fails, free_ports, output, succeeds, text};
use crate::support::{Client, LIMIT, check_problem, cluster, node, request, simulated, until};
use rumormill_api::{InstanceList, OBSERVE_SUBPROTOCOL, PeerQuery};
use rumormill_node::cluster::select;
use rumormill_node::{Health, Instance, InstanceError, NodeHandle, Service, TtlCheck, Weights};
use serde_json::{Value, json};
use std::sync::Arc;
use tokio::time::timeout;

fn shop(port: u16) -> Instance {
    Instance::new(Service { port: Some(port), ..Service::new("shop") }).with_id(&format!("shop:{port}"))
}

async fn post(node: &NodeHandle, body: Value) -> crate::support::Response {
    request(node, "POST", "/api/v1/services", &[], &body.to_string()).await
}

async fn selected_ports(node: &NodeHandle) -> Vec<u16> {
    select("shop", &node.catalog().await.expect("running"))
        .iter()
        .filter_map(|instance| instance.port)
        .collect()
}

#[tokio::test]
async fn lookup_selects_by_name_label_tag_and_health() {
    let nodes = cluster(1, |builder| builder).await;
    let node = &nodes[0];
    for body in [
        json!({ "name": "db", "id": "a", "health": "down" }),
        json!({ "name": "shop", "id": "b", "labels": ["blue"], "tags": { "version": "1" } }),
        json!({ "name": "shop", "id": "c", "labels": ["green"], "tags": { "version": "2" }, "health": "degraded" }),
        json!({ "name": "shop", "id": "d", "labels": ["blue", "green"] }),
    ] {
        assert_eq!(post(node, body).await.status, 200);
    }
    node.set_maintenance("d", Some("upgrade")).await.expect("start maintenance");
    let lookup =
        async |query: &str| request(node, "GET", &format!("/api/v1/services?{query}"), &[], "").await;
    for (query, expected) in [
        ("", "abcd"),
        ("name=SHOP", "bcd"),
        ("name=", ""),
        ("label=blue", "bd"),
        ("label=blue&label=green", "d"),
        ("tag=version", "bc"),
        ("tag=version=2", "c"),
        ("select=healthiest", "ab"),
        ("name=shop&label=green&select=healthiest", "c"),
        ("label=blue&label=green&select=healthiest", ""),
        ("misspelt=shop", "abcd"),
    ] {
        let list: InstanceList = serde_json::from_value(lookup(query).await.json()).expect("a list");
        let ids: String = list.instances.into_iter().map(|instance| instance.id).collect();
        assert_eq!(ids, expected, "{query}");
        assert_eq!(list.warnings.len(), usize::from(query.contains("misspelt")), "{query}");
    }
    for query in ["select=best", "name=a&name=b", &"tag=a&".repeat(65)] {
        assert_eq!(lookup(query).await.status, 400, "{query}");
    }
}

#[tokio::test]
async fn minimal_heartbeat_response_has_warnings_but_no_instances() {
    let nodes = cluster(1, |builder| builder).await;
    let body = json!({ "name": "shop", "address": "shop.example", "ttl_ms": 60_000 }).to_string();
    let headers = [("prefer", "wait=1, return=minimal")];
    let response = request(&nodes[0], "POST", "/api/v1/services", &headers, &body).await;
    let list: InstanceList = serde_json::from_value(response.json()).expect("a list");
    assert_eq!(list.instances, []);
    assert_eq!(list.warnings.len(), 1);
    assert_eq!(nodes[0].catalog().await.expect("running").instances.len(), 1);
}

#[tokio::test(start_paused = true)]
async fn selection_follows_health_and_never_falls_back_to_maintenance() {
    let cluster = simulated(2, |builder| builder).await;
    let nodes = cluster.nodes();
    let selects = async |ports: &[u16]| {
        until(&format!("{ports:?}"), async || (selected_ports(&nodes[1]).await == ports).then_some(())).await;
    };
    for port in [1, 2] {
        nodes[0].register(shop(port)).await.expect("register");
    }
    selects(&[1, 2]).await;
    nodes[0].set_health("shop:1", Health::Down, "HTTP 503").await.expect("set health");
    selects(&[2]).await;
    nodes[0].set_maintenance("shop:2", Some("upgrade")).await.expect("start maintenance");
    selects(&[1]).await;
    let held = &nodes[1].catalog().await.expect("running").instances[1];
    assert_eq!(
        (held.health, held.reason.as_str(), held.own_health()),
        (Health::Down, "upgrade", (Health::Up, ""))
    );
    assert_eq!(nodes[1].catalog().await.expect("running").instances.len(), 2);
    let unknown = Err(InstanceError::Unknown("shop".into()));
    assert_eq!(nodes[0].set_health("shop", Health::Up, "").await, unknown);
    assert_eq!(nodes[0].set_maintenance("shop", None).await, unknown);
}

#[tokio::test]
async fn catalog_is_shared_until_an_instance_or_a_member_changes() {
    let node = node("shared").start().await.expect("start");
    node.register(shop(1)).await.expect("register");
    let mut changes = node.catalog_changes().await.expect("running");
    let before = node.catalog().await.expect("running");
    node.set("key", 1).await.expect("set");
    node.set_health("shop:1", Health::Up, "").await.expect("heartbeat");
    assert!(Arc::ptr_eq(&before, &node.catalog().await.expect("running")));
    assert_eq!(futures_util::FutureExt::now_or_never(changes.next()), None);

    node.set_health("shop:1", Health::Degraded, "").await.expect("set health");
    assert_eq!(timeout(LIMIT, changes.next()).await, Ok(Some(())));
    assert_eq!(node.catalog().await.expect("running").instances[0].health, Health::Degraded);
    node.set_tags([("zone".into(), "a".into())].into()).await.expect("set tags");
    assert_eq!(timeout(LIMIT, changes.next()).await, Ok(Some(())));
    assert_eq!(node.catalog().await.expect("running").members[0].tags["zone"], "a");
    node.shutdown_now().await;
    assert_eq!(timeout(LIMIT, changes.next()).await, Ok(None));
}

#[tokio::test]
async fn persistent_instances_are_restored_before_the_first_call() {
    let directory = data_directory("instances-library");
    let start = async || node("saved").data_dir(&directory).start().await.expect("start");
    let first = start().await;
    let mut saved = shop(1);
    saved.persist = true;
    saved.labels = Some(vec!["b".into(), "a".into()]);
    saved.weights = Some(Weights::new(3, 1));
    saved.check = Some(TtlCheck::new("ttl"));
    saved.service.ttl_ms = Some(600_000);
    first.register(shop(2)).await.expect("register");
    first.flush().await.expect("flush");
    assert!(!directory.join("instances.json").exists(), "nothing is persistent yet");
    first.register(saved.clone()).await.expect("register");
    first.set_maintenance("shop:1", Some("upgrade")).await.expect("start maintenance");
    first.set_health("shop:1", Health::Degraded, "cold").await.expect("set health");
    first.shutdown_now().await;

    let second = start().await;
    saved.maintenance = Some("upgrade".into());
    saved.service = saved.service.with_health(Health::Degraded, "cold");
    assert_eq!(second.local_instances().await, Ok(vec![saved.clone()]));
    assert_eq!(second.local_instance_by_check("ttl").await, Ok(Some(saved)));
    assert_eq!(second.keys("").await, Ok(Vec::new()));
    second.shutdown_now().await;

    std::fs::write(directory.join("instances.json"), "{\"format\":1,\"inst").expect("write");
    let third = start().await;
    assert_eq!(third.local_instances().await, Ok(Vec::new()));
    assert!(directory.join("instances.json.damaged").exists());
}

#[tokio::test]
async fn failed_write_of_instances_is_reported_and_retried() {
    let directory = data_directory("instances-refused");
    let node = node("refused").data_dir(&directory).start().await.expect("start");
    let obstacle = directory.join("instances.json.new");
    std::fs::create_dir(&obstacle).expect("create a directory");
    check_problem(
        &post(&node, json!({"name": "shop", "persist": true})).await,
        507,
        "disk-refuses",
        "instances.json",
    );
    std::fs::remove_dir(&obstacle).expect("remove the directory");
    until("the file to be written", async || directory.join("instances.json").exists().then_some(())).await;
}

#[test]
fn persist_flag_keeps_an_instance_after_a_kill() {
    let directory = data_directory("instances-killed").display().to_string();
    let listen = free_ports(1);
    let peer = Process::start("peer", "127.0.0.1:0", &[]);
    let start = || Process::start("killed", &listen, &["--data-dir", &directory, "--join", &peer.url]);
    let ids = |node: &Process| -> Vec<Value> {
        let list = node.request(&["service", "list"]);
        list["services"].as_array().expect("a list").iter().map(|instance| instance["id"].clone()).collect()
    };
    let mut node = start();
    node.request(&["service", "add", "shop", "--id", "removed", "--persist"]);
    node.request(&["service", "add", "shop", "--id", "temporary", "--no-persist"]);
    node.request(&["service", "add", "shop", "--id", "kept", "--persist"]);
    node.request(&["service", "remove", "removed"]);
    node.running.kill();
    let node = start();
    assert_eq!(ids(&node), ["kept"]);
    commands::until("the peer to list the restored instance", || (ids(&peer) == ["kept"]).then_some(()));
    assert_eq!(succeeds(&["backup", "--url", &node.url]), "");
    fails(&["service", "add", "shop", "--persist", "--url", &peer.url], 1, &["--data-dir"]);
}

#[tokio::test]
async fn replacing_another_service_or_dropping_persistence_causes_a_warning() {
    let node = node("replaced").start().await.expect("start");
    let register = async |name: &str, persist: bool| {
        let mut instance = Instance::new(Service::new(name)).with_id("one");
        instance.persist = persist;
        node.register(instance).await.expect("a valid instance").warnings.concat()
    };
    assert_eq!(register("shop", true).await, "");
    assert!(register("shop", false).await.contains("the field `persist`"));
    assert!(register("mail", false).await.contains("of the service 'shop'"));
    assert_eq!(register("mail", true).await, "");
}

#[test]
fn cli_warns_of_replaced_ports_and_host_names() {
    let node = Process::start("warned", "127.0.0.1:0", &[]);
    let run = |arguments: &str| {
        let output = output(&Vec::from_iter(arguments.split(' ').chain(["--url", &node.url])));
        assert!(output.status.success(), "{output:?}");
        (text(&output.stdout), text(&output.stderr))
    };
    assert_eq!(run("service add shop --port 1").1, "");
    assert_eq!(run("service add shop --port 1 --health down").1, "");
    let warning = run("service add shop --port 2").1;
    assert!(warning.starts_with("warning: "), "{warning}");
    assert!(warning.contains("port 1"), "{warning}");
    assert!(warning.contains("--id"), "{warning}");
    let (table, warning) = run("service add shop --port 3 --id host:shop/3");
    assert!(warning.is_empty(), "{table}");
    assert_eq!(table.lines().count(), 3, "{table}");
    assert!(table.contains("host:shop/3"), "{table}");
    assert!(run("service add db --address pg.example.com").1.contains("use an IP address"));
    assert_eq!(run("service add db --address 192.0.2.1").1, "");
    assert_eq!(run("service remove shop").0.lines().count(), 2);
    fails(&["service", "remove", "shop", "--url", &node.url], 3, &["host:shop/3"]);
    run("service add shop --id other");
    let remaining = run("service remove host:shop/3").0;
    assert!(remaining.contains("other"), "{remaining}");
    assert!(!remaining.contains("db"), "{remaining}");
}

#[tokio::test]
async fn api_returns_labels_in_order() {
    let node = node("labelled").start().await.expect("start");
    let labels = json!(["urlprefix-/", "traefik.http.routers.app.tls.domains[0].main=a", "urlprefix-/"]);
    post(&node, json!({"name": "shop", "health": null})).await;
    let list = post(&node, json!({"name": "shop", "id": "b", "labels": labels})).await.json();
    assert_eq!((&list["services"][0]["labels"], &list["services"][1]["id"]), (&labels, &json!("shop")));

    let mut observer = Client::connect(&node, "/observe", OBSERVE_SUBPROTOCOL).await;
    let command: rumormill_api::Command =
        rumormill_api::Command::Query { at: node.id().clone(), query: PeerQuery::Services };
    observer.text(&json!(rumormill_api::Request::new(1, command)).to_string()).await;
    let reply = observer
        .json_where(|message| message.to_string().contains("\"services\"").then(|| message.to_string()));
    assert_eq!(reply.await.matches("\"name\":\"shop\"").count(), 2);
}

#[tokio::test]
async fn invalid_or_declared_instance_is_rejected_and_changes_nothing() {
    let node = node("guarded").start().await.expect("start");
    node.register(shop(1)).await.expect("register");
    node.reserve_services(["shop:1".to_owned()]);
    check_problem(
        &post(&node, json!({"name": "db", "id": "shop:1"})).await,
        409,
        "declared-service",
        "shop:1",
    );
    let removal = request(&node, "DELETE", "/api/v1/services/shop%3A1", &[], "").await;
    check_problem(&removal, 409, "declared-service", "configuration");
    check_problem(&post(&node, json!({"name": "a", "id": ""})).await, 422, "invalid-service", "ID");
    check_problem(
        &post(&node, json!({"name": "a", "labels": ["\n"]})).await,
        422,
        "invalid-service",
        "labels",
    );
    check_problem(&post(&node, json!({"name": "a", "persist": true})).await, 409, "no-disk", "--data-dir");
    for path in ["/api/v1/services/%FF", "/api/v1/members/%FF", "/api/v1/members/a%20b"] {
        check_problem(&request(&node, "DELETE", path, &[], "").await, 400, "invalid-path", "");
    }
    assert_eq!(node.local_instances().await, Ok(vec![shop(1)]));
}

#[tokio::test]
async fn prometheus_targets_include_instances_that_are_down() {
    let node = node("scraped").start().await.expect("start");
    let targets = async |query: &str| {
        request(&node, "GET", &format!("/api/v1/prometheus/targets{query}"), &[], "").await
    };
    assert_eq!(targets("").await.json(), json!([]));
    node.set_tags([("zone".into(), "eu".into())].into()).await.expect("set tags");
    for body in [
        json!({"name": "db", "port": 5432}),
        json!({"name": "no-port"}),
        json!({"name": "no-host", "port": 1, "address": "a b"}),
        json!({"name": "shop", "id": "s:1", "address": "[::1]", "port": 80, "health": "down", "tags": {"a.b/c": "d"}, "labels": ["x", "y"]}),
    ] {
        assert_eq!(post(&node, body).await.status, 200);
    }
    let all = targets("").await.json();
    assert_eq!((all.as_array().map(Vec::len), &all[0]["targets"]), (Some(2), &json!(["127.0.0.1:5432"])));
    let labels = json!({
        "__meta_rumormill_service": "shop",
        "__meta_rumormill_id": "s:1",
        "__meta_rumormill_node": "scraped",
        "__meta_rumormill_health": "down",
        "__meta_rumormill_labels": ",x,y,",
        "__meta_rumormill_tag_a_b_c": "d",
        "__meta_rumormill_node_tag_zone": "eu",
    });
    assert_eq!(targets("?service=Shop").await.json(), json!([{"targets": ["[::1]:80"], "labels": labels}]));
    check_problem(&targets("?name=shop").await, 400, "invalid-query", "name");
}

#[tokio::test]
async fn prometheus_targets_are_unavailable_until_the_node_is_ready() {
    // A seed that accepts connections but never responds keeps the node in its first sync.
    let seed = std::net::TcpListener::bind("127.0.0.1:0").expect("bind");
    let url = format!("http://{}", seed.local_addr().expect("an address"));
    let node = node("starting").join(&url).start().await.expect("start");
    check_problem(&request(&node, "GET", "/api/v1/prometheus/targets", &[], "").await, 503, "not-ready", "");
}

#[tokio::test]
async fn node_that_requires_a_seed_reports_nothing_as_absent_until_it_has_joined() {
    let waiting = node("waiting").require_seed(true).start().await.expect("the node starts");
    let status = async |method, path, body| request(&waiting, method, path, &[], body).await.status;
    let statuses = tokio::join!(
        status("GET", "/api/v1/keys/colour", ""),
        status("GET", "/api/v1/services", ""),
        status("PUT", "/api/v1/keys/local", r#"{"value":1}"#),
        status("GET", "/api/v1/members", ""),
        status("DELETE", "/api/v1/members/seed", ""),
        async { assert!(waiting.set("local", 1).await.is_ok()) },
    );
    assert_eq!(statuses, (503, 503, 200, 200, 503, ()));

    let seed = node("seed").start().await.expect("the node starts");
    seed.set("colour", "blue").await.expect("set");
    waiting.join(&seed.url()).await.expect("join");
    timeout(LIMIT, waiting.ready()).await.expect("the node syncs").expect("running");
    assert_eq!(status("GET", "/api/v1/keys/colour", "").await, 200);
}

#[tokio::test]
async fn replacement_that_drops_the_checks_gets_a_warning() {
    let nodes = cluster(1, |builder| builder).await;
    let checks = json!([{ "ttl_ms": 60_000 }, { "ttl_ms": 90_000 }]);
    assert_eq!(post(&nodes[0], json!({ "name": "shop", "checks": checks })).await.status, 200);
    let response = post(&nodes[0], json!({ "name": "shop" })).await;
    assert!(response.body.contains("no longer has health checks"), "{}", response.body);
}
