//! Health checks that are registered through the native API, and a server for them to check.

use crate::commands::data_directory;
use crate::support::{LIMIT, Response, all_read, check_problem, cluster, node, request, until};
use futures_util::FutureExt;
use rumormill_node::{Health, InstanceView, NodeBuilder, NodeHandle};
use serde_json::{Value, json};
use std::io::{BufRead, BufReader, Write};
use std::net::{SocketAddr, TcpListener};
use std::sync::{Arc, Mutex};
use std::thread;
use tokio::io::AsyncReadExt;
use tokio::time::timeout;

/// An HTTP server that records its requests. Each response has a different body.
pub(crate) struct Site {
    pub(crate) address: SocketAddr,
    state: Arc<Mutex<SiteState>>,
}

struct SiteState {
    status: u16,
    requests: Vec<String>,
}

impl Site {
    pub(crate) fn start(status: u16) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").expect("bind a port");
        let state = Arc::new(Mutex::new(SiteState { status, requests: Vec::new() }));
        let site = Self { address: listener.local_addr().expect("the port is bound"), state: state.clone() };
        thread::spawn(move || {
            for mut stream in listener.incoming().flatten() {
                let lines = BufReader::new(&stream).lines().map_while(Result::ok);
                let head: Vec<String> = lines.take_while(|line| !line.is_empty()).collect();
                let mut state = state.lock().expect("no thread has panicked");
                state.requests.push(head.join("\n"));
                let response = format!(
                    "HTTP/1.1 {} X\r\nLocation: /moved\r\n\r\nbody {}",
                    state.status,
                    state.requests.len()
                );
                // The client may have disconnected.
                let _ = stream.write_all(response.as_bytes());
            }
        });
        site
    }

    pub(crate) fn url(&self) -> String {
        format!("http://{}/health", self.address)
    }

    pub(crate) fn set_status(&self, status: u16) {
        self.state.lock().expect("no thread has panicked").status = status;
    }

    /// Returns the head of the request on each connection so far.
    pub(crate) fn requests(&self) -> Vec<String> {
        self.state.lock().expect("no thread has panicked").requests.clone()
    }
}

pub(crate) fn node_with_check_network(network: &str) -> NodeBuilder {
    node("a").check_network(network.parse().expect("a valid network"))
}

async fn post(node: &NodeHandle, path: &str, body: Value) -> Response {
    request(node, "POST", &format!("/api/v1/{path}"), &[], &body.to_string()).await
}

async fn register(node: &NodeHandle, body: Value) {
    let response = post(node, "services", body).await;
    assert_eq!(response.status, 200, "{}", response.body);
}

/// Waits until the instance `web` has the given health and its reason contains `reason`.
async fn wait_for_health(node: &NodeHandle, health: Health, reason: &str) -> InstanceView {
    until(&format!("web to be {health}: {reason}"), async || {
        let catalog = node.catalog().await.expect("the node is running");
        let web = catalog.instances.iter().find(|instance| instance.id == "web")?;
        (web.health == health && web.reason.contains(reason)).then(|| web.clone())
    })
    .await
}

#[tokio::test]
async fn instance_has_the_worst_result_of_its_checks() {
    let site = Site::start(200);
    let node = node_with_check_network("client").start().await.expect("start");
    let checks = json!([{ "http": site.url(), "interval_ms": 1_000 }, { "tcp": site.address }, { "id": "beat", "ttl_ms": 3_600_000 }]);
    let web = json!({ "name": "web", "checks": checks });
    register(&node, web.clone()).await;
    wait_for_health(&node, Health::Down, "no heartbeat yet").await;
    assert_eq!(post(&node, "heartbeat", json!({ "check": "beat", "health": "up" })).await.status, 204);
    wait_for_health(&node, Health::Up, "HTTP 200").await;
    assert_eq!(post(&node, "services", web).await.json()["services"][0]["health"], "up");

    for (status, health) in [(429, Health::Degraded), (302, Health::Down), (503, Health::Down)] {
        site.set_status(status);
        let web = wait_for_health(&node, health, &format!("HTTP {status}")).await;
        assert!(!json!(web).to_string().contains("body"), "{web:?}");
    }
    assert!(site.requests().concat().contains("/moved"));
    let forged = post(&node, "heartbeat", json!({ "check": "service:web:1", "health": "up" })).await;
    check_problem(&forged, 404, "no-such-check", "service:web:1");

    register(&node, json!({ "name": "web" })).await;
    assert_eq!(wait_for_health(&node, Health::Up, "").await.checks, []);
}

#[tokio::test]
async fn invalid_check_is_rejected() {
    let node = node_with_check_network("client").start().await.expect("start");
    let address = node.local_addr();
    for (check, part) in [
        (json!({}), "exactly one"),
        (json!({ "command": "true" }), "unknown field"),
        (json!({ "tcp": address, "ttl_ms": 1 }), "exactly one"),
        (json!({ "tcp": address, "interval_ms": 999 }), "at least 1000"),
        (json!({ "tcp": address, "failures": 0 }), "at least 1"),
        (json!({ "tcp": address, "server_name": "a" }), "require 'http'"),
        (json!({ "http": format!("http://{address}/{}", "a".repeat(9_000)) }), "at most 8192 bytes"),
        (json!({ "ttl_ms": 1, "failures": 2 }), "require 'http' or 'tcp'"),
        (json!({ "ttl_ms": 0 }), "TTL must be"),
        (json!({ "ttl_ms": 1, "id": "" }), "check ID"),
    ] {
        let response = post(&node, "services", json!({ "name": "web", "checks": [check] })).await;
        assert_eq!(response.status, 422, "{part}");
        assert!(response.body.contains(part), "{}", response.body);
    }
    assert_eq!(node.local_instances().await, Ok(Vec::new()));
}

#[tokio::test]
async fn address_outside_check_networks_receives_no_connection() {
    let site = Site::start(200);
    let node = node_with_check_network("127.0.0.2").start().await.expect("start");
    let web = |host: &str| json!({ "name": "web", "checks": [{ "tcp": format!("{host}:{}", site.address.port()) }] });
    for host in ["127.0.0.1", "[::ffff:127.0.0.1]"] {
        check_problem(&post(&node, "services", web(host)).await, 400, "check-not-allowed", "check_networks");
    }
    register(&node, web("localhost")).await;
    wait_for_health(&node, Health::Down, "check_networks").await;
    assert_eq!(site.requests().len(), 0);
}

#[tokio::test]
async fn word_client_does_not_apply_to_a_forwarded_request() {
    let site = Site::start(200);
    let body = json!({ "name": "web", "checks": [{ "http": site.url() }] }).to_string();
    for (network, status) in [("client", 400), ("127.0.0.0/8", 200)] {
        let node =
            node_with_check_network(network).host("proxy.test").insecure().start().await.expect("start");
        for name in ["Forwarded", "X-Forwarded-For", "X-Forwarded-Proto", "X-Real-IP", "Via"] {
            let response = request(&node, "POST", "/api/v1/services", &[(name, "127.0.0.1")], &body).await;
            assert_eq!(response.status, status, "{name}: {}", response.body);
            assert_eq!(response.body.contains("a proxy forwarded"), status == 400);
        }
    }
}

#[tokio::test]
async fn saved_check_runs_only_while_the_current_setting_allows_it() {
    let site = Site::start(200);
    let directory = data_directory("checks-policy");
    let first = node_with_check_network("client").data_dir(&directory).start().await.expect("start");
    let check = json!({ "http": site.url(), "interval_ms": 3_600_000, "timeout_ms": 60_000 });
    register(&first, json!({ "name": "web", "persist": true, "checks": [check] })).await;
    wait_for_health(&first, Health::Up, "HTTP 200").await;
    first.shutdown_now().await;

    for (builder, health, reason, requests) in [
        (node("a"), Health::Down, "set check_networks", 1),
        (node_with_check_network("127.0.0.2"), Health::Down, "not in the node's setting", 1),
        (node_with_check_network("client"), Health::Up, "HTTP 200", 2),
    ] {
        let node = builder.data_dir(&directory).start().await.expect("start");
        wait_for_health(&node, health, reason).await;
        assert_eq!(site.requests().len(), requests);
        node.shutdown_now().await;
    }
}

#[tokio::test]
async fn hanging_checks_delay_neither_gossip_nor_other_checks() {
    let nodes = cluster(2, |builder| builder.check_network("client".parse().expect("a valid network"))).await;
    let silent = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("bind a port");
    let url = format!("http://{}", silent.local_addr().expect("the port is bound"));
    let check = json!({ "http": url, "interval_ms": 1_000, "timeout_ms": 3_600_000 });
    register(&nodes[0], json!({ "name": "hanging", "checks": vec![check; 32] })).await;
    let mut connections = Vec::new();
    for _ in 0..32 {
        let accepted = timeout(LIMIT, silent.accept()).await.expect("the checks run concurrently");
        connections.push(accepted.expect("a connection").0);
    }

    let site = Site::start(200);
    register(&nodes[0], json!({ "name": "web", "checks": [{ "http": site.url(), "interval_ms": 1_000 }] }))
        .await;
    wait_for_health(&nodes[1], Health::Up, "HTTP 200").await;
    site.set_status(500);
    wait_for_health(&nodes[1], Health::Down, "HTTP 500").await;
    nodes[0].set("key", 1).await.expect("set");
    all_read(&nodes, "key", &json!(1)).await;
    assert!(silent.accept().now_or_never().is_none(), "runs of one check do not overlap");

    assert_eq!(nodes[0].deregister("hanging").await, Ok(true));
    for mut connection in connections {
        let closed = timeout(LIMIT, connection.read_to_end(&mut Vec::new())).await;
        assert!(closed.is_ok(), "deregistration closes the connections");
    }
}

#[tokio::test]
async fn unreadable_instances_file_stops_the_start_and_is_kept() {
    let directory = data_directory("checks-unreadable");
    // Unlike a file without permissions, a directory also fails for root.
    let path = directory.join("instances.json");
    std::fs::create_dir_all(&path).expect("create a directory");
    let error = node("a").data_dir(&directory).start().await.expect_err("the file is unreadable");
    assert!(error.to_string().contains("instances.json"), "{error}");
    assert!(path.exists());
}
