//! Tests of the watches over WebSocket.

use crate::connection::{Connection, Server};
use crate::support::{
    Client as Socket, check_problem, metric, node, request, skip_seconds, until, with_stopped_clock,
};
use crate::trust::scopes::{INSIDE, populate, scoped_token};
use futures_util::StreamExt;
use rumormill_api::Role;
use rumormill_core::{CloseCode, Instance};
use rumormill_node::client::Client;
use rumormill_node::{NodeHandle, Service, rlimit};
use rumormill_testkit::cluster::cluster_name;
use serde_json::{Value, json};
use std::time::Duration;
use tokio_tungstenite::tungstenite::{Error, Message};

const SUBPROTOCOL: &str = "rumormill.watch.v1";

const HOUR: Duration = Duration::from_secs(3_600);

/// A path for each kind of watch.
pub(crate) const PATHS: [&str; 3] = ["watch", "watch?last_event_id=0", "watch/services"];

async fn start() -> NodeHandle {
    node("a").start().await.expect("the node starts")
}

async fn open(node: &NodeHandle, path: &str) -> Socket {
    Socket::connect(node, &format!("/api/v1/{path}"), SUBPROTOCOL).await
}

/// Opens a watch as a browser does. The error is the status of the response.
pub(crate) async fn open_with_token(
    node: &NodeHandle,
    path: &str,
    token: &str,
) -> Result<Socket, Option<u16>> {
    let offered = format!("{SUBPROTOCOL}, {token}");
    let origin = [("origin", "https://app.example")];
    let opened = Socket::try_connect(node, &format!("/api/v1/{path}"), &offered, &origin).await;
    opened.map_err(|error| match error {
        Error::Http(response) => Some(response.status().as_u16()),
        _ => None,
    })
}

fn id(message: &Value) -> &str {
    message["id"].as_str().expect("the message has an ID")
}

async fn expect_event(socket: &mut Socket, event: &str, key: &str) -> Value {
    let message = socket.json().await;
    assert_eq!(message["event"], event, "{message}");
    assert_eq!(message["key"], key, "{message}");
    message
}

#[tokio::test]
async fn key_watch_resumes_with_the_changes_that_it_missed() {
    let node = start().await;
    let mut socket = open(&node, "watch?prefix=app/").await;
    assert_eq!(socket.json().await["event"], "start");
    node.set("app/a", 1).await.expect("set");
    let last = expect_event(&mut socket, "change", "app/a").await;
    assert_eq!(last["entry"]["value"], 1);
    drop(socket);

    node.set("other", 2).await.expect("set");
    node.set("app/b", 2).await.expect("set");
    node.delete("app/a").await.expect("delete");
    let mut socket = open(&node, &format!("watch?prefix=app/&last_event_id={}", id(&last))).await;
    expect_event(&mut socket, "change", "app/b").await;
    expect_event(&mut socket, "gone", "app/a").await;
}

#[tokio::test]
async fn snapshot_is_limited_to_the_scope_and_only_its_end_has_an_id() {
    let Server { node, keys, .. } = Server::start().await;
    let token = scoped_token(&keys, Role::Read, &["app/", "web/"]);
    let mut empty = open_with_token(&node, "watch?last_event_id=0", &token).await.expect("a watch");
    assert!(empty.json().await["id"].is_string());
    populate(&node).await;
    expect_event(&mut empty, "change", INSIDE[0]).await;

    let mut socket = open_with_token(&node, "watch?last_event_id=unknown", &token).await.expect("a watch");
    assert_eq!(socket.json().await, json!({ "event": "reset" }));
    for key in INSIDE {
        let message = expect_event(&mut socket, "change", key).await;
        assert_eq!(message["id"].is_string(), INSIDE.last() == Some(&key));
    }
    assert_eq!(open_with_token(&node, "watch?prefix=other/", &token).await.err(), Some(Some(403)));
}

#[tokio::test]
async fn both_transports_mark_binary_values_in_snapshots_and_changes() {
    let node = start().await;
    let put = async |is_binary: bool| {
        let body = json!({ "value": [0, 255], "binary": is_binary }).to_string();
        assert_eq!(request(&node, "PUT", "/api/v1/keys/k", &[], &body).await.status, 200);
    };
    put(true).await;
    let mut socket = open(&node, "watch?last_event_id=0").await;
    let mut stream = Client::new(&node.url()).expect("a URL").watch("", Some("0")).await.expect("a watch");
    socket.json().await;
    stream.next().await.expect("a reset");
    for is_binary in [true, false, true] {
        let mut event: Value = stream.next_as().await.expect("a valid event").flatten().expect("a change");
        assert_eq!(event["entry"]["binary"].as_bool(), is_binary.then_some(true));
        event["event"] = "change".into();
        assert_eq!(socket.json().await, event);
        put(!is_binary).await;
    }
}

#[tokio::test]
async fn service_watch_sends_the_selection_when_it_differs_from_the_last_one() {
    let node = start().await;
    let register = async |body: Value| {
        assert_eq!(request(&node, "POST", "/api/v1/services", &[], &body.to_string()).await.status, 200);
    };
    let path = "watch/services?name=shop&select=healthiest";
    let mut socket = open(&node, path).await;
    assert_eq!(socket.json().await["services"], json!([]));
    register(json!({ "name": "shop", "id": "first" })).await;
    let first = socket.json().await;
    assert_eq!(first["event"], "change");
    assert_eq!(first["services"][0]["id"], "first");

    let resuming_path = format!("{path}&last_event_id={}", id(&first));
    let mut resumed = open(&node, &resuming_path).await;
    let mut unfiltered = open(&node, "watch/services").await;
    register(json!({ "name": "other" })).await;
    register(json!({ "name": "shop", "id": "second", "health": "degraded" })).await;
    unfiltered.json_where(|message| message["services"].get(2).cloned()).await;
    register(json!({ "name": "shop", "id": "first", "health": "down" })).await;

    let second = socket.json().await;
    assert_eq!(second["services"][0]["id"], "second");
    assert_eq!(second["services"].get(1), None);
    assert_eq!(resumed.json().await, second);
    assert_eq!(open(&node, &resuming_path).await.json().await, second);
}

#[tokio::test]
async fn long_list_of_instances_arrives_as_one_message() {
    let node = start().await;
    for number in 0..400 {
        let service = Service { reason: "é".repeat(100), ..Service::new(&format!("shop-{number}")) };
        node.register(Instance::from(service)).await.expect("a valid instance");
    }
    let message = open(&node, "watch/services").await.json().await;
    assert_eq!(message["services"].as_array().map(Vec::len), Some(400));
}

#[tokio::test]
async fn service_watch_explains_an_invalid_request() {
    let node = start().await;
    let misspelt = request(&node, "GET", "/api/v1/watch/services?nmae=shop", &[], "").await;
    check_problem(&misspelt, 400, "invalid-query", "'nmae'");
    let plain = request(&node, "GET", "/api/v1/watch/services", &[], "").await;
    check_problem(&plain, 426, "upgrade-required", SUBPROTOCOL);
}

#[tokio::test]
async fn watch_requires_a_read_token_or_an_allowed_origin() {
    let server = Server::start().await;
    let metrics_token = server.keys.token(cluster_name(), Role::Metrics, HOUR);
    let keyless = start().await;
    for path in PATHS {
        assert_eq!(open_with_token(&server.node, path, "none").await.err(), Some(Some(401)));
        assert_eq!(open_with_token(&server.node, path, &metrics_token).await.err(), Some(Some(403)));
        assert_eq!(open_with_token(&keyless, path, "none").await.err(), Some(Some(403)));
        open(&keyless, path).await;
    }
}

#[tokio::test]
async fn sockets_share_the_watch_limit_until_they_close() {
    rlimit::raise_limit();
    let server = Server::start().await;
    let token = server.keys.token(cluster_name(), Role::Read, HOUR);
    let mut sockets = Vec::new();
    for path in PATHS.iter().cycle().take(384) {
        sockets.push(open_with_token(&server.node, path, &token).await.expect("a watch"));
    }
    assert_eq!(open_with_token(&server.node, "watch", &token).await.err(), Some(Some(503)));
    assert_eq!(server.connect("/").await.start_get("/api/v1/watch", &token).await.status(), Some(503));
    let other = server.keys.token(cluster_name(), Role::Read, HOUR);
    open_with_token(&server.node, "watch", &other).await.expect("the reserve admits another token");
    sockets.pop();
    until("a free slot", async || open_with_token(&server.node, "watch", &token).await.ok()).await;
}

#[tokio::test]
async fn clients_that_never_read_share_a_budget_and_a_library_watch_loses_nothing() {
    const CLIENTS: usize = 32;
    // The smallest budget holds about 21,000 changes, which is 10 backlogs of this length.
    const KEYS: usize = 2_000;
    let builder = node("a").store_memory_max(16 << 20);
    let node = builder.start().await.expect("the node starts");
    let mut sockets = Vec::new();
    for _ in 0..CLIENTS {
        sockets.push(open(&node, "watch").await);
    }
    let fill_buffers = async || {
        for number in 0..20 {
            node.set(&format!("large/{number}"), "x".repeat(60_000)).await.expect("set");
        }
        (metric(&node, "rumormill_followers_behind").await >= 20).then_some(())
    };
    // Only the budget may disconnect clients, and not the time limit for a blocked write.
    until("the sockets' buffers to fill", async || with_stopped_clock(fill_buffers()).await).await;
    let mut library = node.watch("small/").await.expect("a watch");
    with_stopped_clock(async {
        for number in 0..KEYS {
            node.set(&format!("small/{number}"), 1).await.expect("set");
        }
    })
    .await;
    until("the slowest clients to be dropped", async || {
        (metric(&node, "rumormill_followers").await <= 11).then_some(())
    })
    .await;
    assert!(metric(&node, "rumormill_followers").await > 1, "the clients that fit stay connected");
    for number in 0..KEYS {
        assert_eq!(library.next().await.expect("an event").key, format!("small/{number}"));
    }
}

#[tokio::test]
async fn only_a_client_that_ignores_pings_is_disconnected() {
    let node = start().await;
    let unresponsive = open(&node, "watch").await;
    let mut responsive = open(&node, "watch").await;
    responsive.json().await;
    for _ in 0..5 {
        skip_seconds(16).await;
        let frame = responsive.0.next().await;
        assert!(matches!(frame, Some(Ok(Message::Ping(_)))), "{frame:?}");
    }
    let received = Connection(unresponsive.0.into_inner()).read_until_closed().await;
    assert!(received.expect("the connection closes").ends_with("did not respond to pings"));
}

#[tokio::test]
async fn close_frame_gives_the_reason() {
    let node = start().await;
    for text in ["subscribe".to_owned(), "x".repeat(1_025)] {
        let mut socket = open(&node, "watch").await;
        socket.text(&text).await;
        assert_eq!(
            socket.closed().await,
            (CloseCode::Malformed.number(), "a watch accepts no messages".to_owned())
        );
    }
    let mut socket = open(&node, "watch").await;
    let ((code, _), ()) = tokio::join!(socket.closed(), node.shutdown());
    assert_eq!(code, CloseCode::GoingAway.number());
}

#[tokio::test]
async fn idle_watch_sends_the_requested_heartbeats() {
    let node = start().await;
    for path in ["watch", "watch/services"] {
        let mut socket = open(&node, &format!("{path}?heartbeat_ms=1000")).await;
        socket.json_where(|message| (*message == json!({ "event": "heartbeat" })).then_some(())).await;
        let invalid = request(&node, "GET", &format!("/api/v1/{path}?heartbeat_ms=5"), &[], "").await;
        check_problem(&invalid, 400, "invalid-query", "from 1000");
    }
    let client = Client::new(&node.url()).expect("a URL");
    let mut stream = client.subscribe("watch?heartbeat_ms=1000", None).await.expect("a watch");
    assert_eq!(stream.next_as().await.expect("an event"), Some(Some(json!({}))));
}

#[tokio::test]
async fn expired_token_ends_a_watch_with_a_close_frame() {
    let server = Server::start().await;
    let token = server.keys.token(cluster_name(), Role::Read, Duration::from_secs(4));
    let mut socket = open_with_token(&server.node, "watch", &token).await.expect("a watch");
    let (_, reason) = socket.closed().await;
    assert!(reason.contains("expired"), "{reason}");
}

#[tokio::test]
async fn subprotocol_token_wins_over_a_foreign_bearer_and_is_never_repeated() {
    let server = Server::start().await;
    let token = server.keys.token(cluster_name(), Role::Read, HOUR);
    let foreign = [("authorization", "Bearer issued-by-a-proxy")];
    let connect =
        async |offered: &str| Socket::try_connect(&server.node, "/api/v1/watch", offered, &foreign).await;
    assert!(connect(&format!("{SUBPROTOCOL}, {token}")).await.is_ok());
    let Err(Error::Http(response)) = connect(&token).await else { panic!("the handshake succeeded") };
    let body = String::from_utf8_lossy(response.body().as_deref().unwrap_or_default());
    assert!(body.contains("offered: (hidden)"), "{body}");
}
