//! Tests that large results are complete, and are sent in pages of a bounded size.

use crate::connection::Server;
use crate::support::{Client as Socket, node, until};
use rumormill_api::{OBSERVE_SUBPROTOCOL, Role};
use rumormill_node::{Instance, Service};
use rumormill_testkit::cluster::cluster_name;
use serde_json::Value;
use std::time::Duration;

const HOUR: Duration = Duration::from_secs(3_600);

/// A page ends with the value that fills it, and Base64 adds a third.
const ENCODED_PAGE_BYTES_MAX: usize = 192 * 1_024;

const LARGE_VALUE_BYTES: usize = 60_000;

/// Writes `count` values, and returns their keys in order.
async fn fill(server: &Server, count: usize, value_bytes: usize) -> Vec<String> {
    let keys: Vec<String> = (0..count).map(|number| format!("app/{number:0200}")).collect();
    for key in &keys {
        server.node.set(key, "x".repeat(value_bytes)).await.expect("set");
    }
    keys
}

/// Returns the body of a response, and checks the size of its chunks.
async fn read(server: &Server, path: &str) -> Value {
    let token = server.keys.token(cluster_name(), Role::Read, HOUR);
    let mut connection = server.connect(path).await;
    let head = connection.start_get(path, &token).await;
    assert_eq!(head.status(), Some(200));
    assert_eq!(head.header("content-type"), Some("application/json"));
    let chunks = connection.chunks(&head).await;
    for chunk in &chunks {
        assert!(chunk.len() <= ENCODED_PAGE_BYTES_MAX, "{path} sent {} bytes in one piece", chunk.len());
    }
    serde_json::from_slice(&chunks.concat()).expect("JSON")
}

fn strings<'a>(list: &'a Value, pointer: &str) -> Vec<&'a str> {
    let elements = list.as_array().expect("a list").iter();
    elements.map(|element| element.pointer(pointer).and_then(Value::as_str).expect("a string")).collect()
}

#[tokio::test]
async fn listing_is_paged_and_returns_the_requested_number_of_entries() {
    for (count, value_bytes) in [(20, LARGE_VALUE_BYTES), (1_500, 1)] {
        let server = Server::start().await;
        let keys = fill(&server, count, value_bytes).await;
        for query in [String::new(), format!("limit={count}"), "limit=5000".to_owned()] {
            let listing = read(&server, &format!("/api/v1/keys?{query}")).await;
            assert_eq!(strings(&listing["keys"], "/key"), keys);
            assert_eq!(listing.get("next"), None);
        }
        let limit = count - 1;
        let listing = read(&server, &format!("/api/v1/keys?limit={limit}")).await;
        assert_eq!(strings(&listing["keys"], "/key"), keys[..limit]);
        assert_eq!(listing["next"], keys[limit - 1]);
    }
}

#[tokio::test]
async fn consul_listing_is_paged() {
    for (count, value_bytes) in [(20, LARGE_VALUE_BYTES), (1_500, 1)] {
        let server = Server::start().await;
        let keys = fill(&server, count, value_bytes).await;
        assert_eq!(strings(&read(&server, "/v1/kv/?recurse").await, "/Key"), keys);
        assert_eq!(strings(&read(&server, "/v1/kv/?keys").await, ""), keys);
        assert_eq!(strings(&read(&server, "/v1/kv/?keys&separator=/").await, ""), ["app/"]);
    }
}

/// Reads an observer's messages until they have contained `count` entries, and checks their sizes.
async fn receive_entries(socket: &mut Socket, count: usize) {
    let mut received = 0;
    while received < count {
        let message = socket.json().await;
        let Some(content) = message.get("snapshot").or(message.get("update")) else { continue };
        let bytes = content.to_string().len();
        assert!(bytes <= ENCODED_PAGE_BYTES_MAX, "a message has {bytes} bytes");
        received += content["entries"].as_array().map_or(0, Vec::len);
    }
}

#[tokio::test]
async fn observer_receives_snapshots_and_updates_in_pages() {
    let server = Server::start().await;
    fill(&server, 20, LARGE_VALUE_BYTES).await;
    let offered = format!("{OBSERVE_SUBPROTOCOL}, {}", server.keys.token(cluster_name(), Role::Read, HOUR));
    let mut socket = Socket::connect(&server.node, "/observe", &offered).await;
    receive_entries(&mut socket, 20).await;
    fill(&server, 20, LARGE_VALUE_BYTES + 1).await;
    receive_entries(&mut socket, 20).await;
}

#[tokio::test]
async fn lists_of_instances_are_paged() {
    const COUNT: usize = 50;
    let server = Server::start().await;
    for number in 0..COUNT {
        let service = Service { port: Some(80), ..Service::new("shop") };
        let mut instance = Instance::new(service).with_id(&number.to_string());
        instance.labels = Some(vec!["x".repeat(1_000); 10]);
        server.node.register(instance).await.expect("register");
    }
    assert_eq!(strings(&read(&server, "/api/v1/services").await["services"], "/id").len(), COUNT);
    assert_eq!(strings(&read(&server, "/api/v1/prometheus/targets").await, "/targets/0").len(), COUNT);
    // A catalog of this size is evaluated on another thread.
    assert_eq!(strings(&read(&server, "/v1/catalog/services").await["shop"], "").len(), 1);
}

/// Starts a node whose budgets have 4 MiB, and of which three copies of the set `large` fill three quarters.
async fn server_with_large_set() -> Server {
    let server = Server::start_from(node("a").store_memory_max(16 << 20)).await;
    for number in 0..18 {
        let element = format!("{number}{}", "x".repeat(LARGE_VALUE_BYTES));
        server.node.set_add("large", element).await.expect("add");
    }
    server.node.set("small", 1).await.expect("set");
    server
}

#[cfg(target_os = "linux")]
#[tokio::test]
async fn unread_large_responses_exhaust_only_the_budget_of_their_token() {
    const PATH: &str = "/api/v1/sets/large";
    let server = server_with_large_set().await;
    let token = server.keys.token(cluster_name(), Role::Read, HOUR);
    let mut unread = Vec::new();
    for _ in 0..3 {
        let mut connection = server.connect(PATH).await;
        assert_eq!(connection.start_get(PATH, &token).await.status(), Some(200));
        unread.push(connection);
    }
    let status = async |path: &str, token: &str| server.connect(path).await.get(path, token).await.status();
    assert_eq!(status(PATH, &token).await, Some(503));
    assert_eq!(status("/v1/kv/large", &token).await, Some(429));
    assert_eq!(status("/api/v1/keys/small", &token).await, Some(200));
    let other_token = server.keys.token(cluster_name(), Role::Read, 2 * HOUR);
    assert_eq!(status(PATH, &other_token).await, Some(200));

    drop(unread);
    until("the budget to be free", async || (status(PATH, &token).await == Some(200)).then_some(())).await;
}

#[tokio::test]
async fn listings_that_wait_for_the_memory_of_a_large_set_are_complete() {
    const PATH: &str = "/api/v1/keys";
    let server = server_with_large_set().await;
    let token = server.keys.token(cluster_name(), Role::Read, HOUR);
    let list = async |_| {
        let mut connection = server.connect(PATH).await;
        let head = connection.start_get(PATH, &token).await;
        let listing: Value = serde_json::from_slice(&connection.chunks(&head).await.concat()).expect("JSON");
        assert_eq!(strings(&listing["keys"], "/key"), ["large", "small"]);
        assert_eq!(strings(&listing["keys"][0]["value"], "").len(), 18);
    };
    futures_util::future::join_all((0..8).map(list)).await;
}
