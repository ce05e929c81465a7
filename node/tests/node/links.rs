use crate::support::{Client, holds, metric, node, request, until};
use bytes::Bytes;
use futures_util::StreamExt;
use futures_util::future::join_all;
use rumormill_core::wire::{
    FRAME_BYTES_MAX, Frame, Hello, Message as WireMessage, REQUIRED_FEATURES, StatusReport, VERSION, encode,
    encode_hello,
};
use rumormill_core::{Codec, Generation, Incarnation, NodeId, State, Status, Store, Tuning};
use rumormill_node::NodeHandle;
use rumormill_testkit::cluster::cluster_name;
use serde_json::json;
use std::time::Duration;
use tokio::io::AsyncWriteExt;
use tokio::time::sleep;
use tokio_tungstenite::tungstenite::{Error, Message};

async fn start() -> NodeHandle {
    node("target").start().await.expect("the node starts")
}

fn hello() -> Hello {
    Hello {
        version: VERSION,
        cluster: cluster_name().to_owned(),
        oldest: VERSION,
        features: REQUIRED_FEATURES,
        node: NodeId::new("stranger").expect("a valid name"),
        incarnation: Incarnation(1),
        generation: Generation(1),
        address: None,
        to: None,
    }
}

fn handshake_message() -> Message {
    Message::Binary(encode_hello(&hello(), Codec::Postcard))
}

/// Sends `messages` on a new link. Checks the close code, the close reason and the metric, and that the node
/// still works afterwards.
async fn check(messages: Vec<Message>, code: u16, label: &str, reason: &str) {
    let node = start().await;
    let mut client = Client::gossip(&node, Codec::Postcard).await;
    for message in messages {
        client.send(message).await;
    }
    let (closed, why) = client.closed().await;
    assert_eq!(closed, code, "{why}");
    assert!(why.contains(reason), "{why}");
    let name = format!("rumormill_links_closed_total{{code=\"{label}\"}}");
    assert_eq!(metric(&node, &name).await, 1);
    node.set("still", "here").await.expect("the node is still running");
    let mut next = Client::gossip(&node, Codec::Postcard).await;
    next.send(handshake_message()).await;
    assert!(matches!(next.next().await, Message::Binary(_)), "a new link still gets a handshake");
}

#[tokio::test]
async fn status_warns_of_a_member_before_0_8_until_it_is_upgraded() {
    let node = start().await;
    let connect = async |name: &str, generation: u64, product: &str| {
        let headers = [("user-agent", product)];
        let client = Client::try_connect(&node, "/gossip", Codec::Postcard.subprotocol(), &headers).await;
        let mut client = client.expect("the node accepts the link");
        let hello = Hello {
            node: NodeId::new(name).expect("a valid name"),
            generation: Generation(generation),
            incarnation: Generation(generation).first_incarnation(),
            ..hello()
        };
        client.send(Message::Binary(encode_hello(&hello, Codec::Postcard))).await;
        holds(&node, &hello.node, Status::Alive).await;
        client
    };
    let warnings = async || node.status().await.expect("a status").warnings;

    let _supported = connect("supported", 1, "rumormill/0.8.0").await;
    let _later = connect("later", 1, "rumormill/0.10.0").await;
    let _unknown = connect("unknown", 1, "proxy/0.7.0").await;
    let outdated = connect("outdated", 1, "rumormill/0.7.0").await;
    let [warning] = &warnings().await[..] else { panic!("expected one warning") };
    assert!(warning.ends_with("support: outdated; upgrade them to 0.8.0 first"), "{warning}");

    drop(outdated);
    let _upgraded = connect("outdated", 2, "rumormill/0.8.0").await;
    until("the warning to end", async || warnings().await.is_empty().then_some(())).await;
}

#[tokio::test]
async fn garbage_handshake_closes_link() {
    check(vec![Message::binary(vec![255; 100])], 4400, "malformed", "not a Rumormill handshake").await;
}

#[tokio::test]
async fn empty_handshake_closes_link() {
    check(vec![Message::binary(Bytes::new())], 4400, "malformed", "not a Rumormill handshake").await;
}

#[tokio::test]
async fn truncated_handshake_closes_link() {
    let whole = encode_hello(&hello(), Codec::Postcard);
    check(vec![Message::Binary(whole.slice(..4))], 4400, "malformed", "not a Rumormill handshake").await;
}

#[tokio::test]
async fn unsupported_version_closes_link() {
    let other = encode_hello(&Hello { version: 1, ..hello() }, Codec::Postcard);
    check(vec![Message::Binary(other)], 4426, "version", "version 1 is too old here").await;
}

#[tokio::test]
async fn wrong_cluster_name_closes_link() {
    let other = encode_hello(&Hello { cluster: "elsewhere".to_owned(), ..hello() }, Codec::Postcard);
    check(vec![Message::Binary(other)], 4403, "cluster", "not 'elsewhere'").await;
}

#[tokio::test]
async fn name_conflict_closes_link() {
    // The older node keeps a contested name, so this generation must be later than the node's.
    let own = Hello {
        node: NodeId::new("target").expect("a valid name"),
        generation: Generation(1 << 42),
        incarnation: Incarnation(1 << 42),
        ..hello()
    };
    check(vec![Message::Binary(encode_hello(&own, Codec::Postcard))], 4409, "name-taken", "--name").await;
}

#[tokio::test]
async fn implausible_incarnation_closes_link() {
    let other = encode_hello(&Hello { incarnation: Incarnation(u64::MAX), ..hello() }, Codec::Postcard);
    check(vec![Message::Binary(other)], 4400, "malformed", "clock").await;
}

#[tokio::test]
async fn garbage_after_handshake_closes_link() {
    check(vec![handshake_message(), Message::binary(vec![7, 99, 99])], 4400, "malformed", "in a message")
        .await;
}

#[tokio::test]
async fn truncated_frame_closes_link() {
    let report = WireMessage::<(), ()>::Report(StatusReport { tokens: Some(1), ..StatusReport::default() });
    let whole = encode(&Frame { number: 1, message: report }, Codec::Postcard);
    let cut = Message::Binary(whole.slice(..whole.len() - 3));
    check(vec![handshake_message(), cut], 4400, "malformed", "in a message").await;
}

#[tokio::test]
async fn frame_just_over_limit_closes_link() {
    let frame = Message::binary(vec![0; FRAME_BYTES_MAX + 1]);
    check(vec![handshake_message(), frame], 4413, "too-large", "8388608").await;
}

#[tokio::test]
async fn frame_far_over_limit_closes_link() {
    let frame = Message::binary(vec![0; 8 * FRAME_BYTES_MAX]);
    let node = start().await;
    let mut client = Client::gossip(&node, Codec::Postcard).await;
    client.send(handshake_message()).await;
    // The node stops reading, so the send may never complete.
    let (mut sink, mut stream) = client.0.split();
    let writing = tokio::spawn(async move { futures_util::SinkExt::send(&mut sink, frame).await });
    let closed = until("the node to have closed the link", async || {
        (metric(&node, "rumormill_links_closed_total{code=\"too-large\"}").await == 1).then_some(())
    });
    closed.await;
    let mut code = None;
    while let Some(Ok(message)) = stream.next().await {
        if let Message::Close(frame) = message {
            code = frame.map(|frame| u16::from(frame.code));
        }
    }
    assert_eq!(code, Some(4413));
    writing.abort();
    node.set("still", "here").await.expect("the node is still running");
}

#[tokio::test]
async fn text_frame_closes_binary_link() {
    check(vec![Message::text("{}")], 4400, "malformed", "rumormill.v1 is binary").await;
}

#[tokio::test]
async fn invalid_websocket_frame_closes_link() {
    let node = start().await;
    let mut client = Client::gossip(&node, Codec::Postcard).await;
    // An unmasked frame with a reserved opcode.
    client.0.get_mut().write_all(&[0x8b, 0x02, 1, 2]).await.expect("the node reads");
    let (code, why) = client.closed().await;
    assert_eq!(code, 4400, "{why}");
    assert_eq!(metric(&node, "rumormill_links_closed_total{code=\"malformed\"}").await, 1);
}

#[tokio::test]
async fn handshake_timeout_closes_link() {
    let node = start().await;
    let mut client = Client::gossip(&node, Codec::Postcard).await;
    let (code, why) = client.closed().await;
    assert_eq!((code, why.as_str()), (4408, "the handshake timed out"));
    assert_eq!(metric(&node, "rumormill_links_closed_total{code=\"timeout\"}").await, 1);
}

/// The idle clients exceed the link limit and reconnect whenever they are closed.
#[tokio::test]
async fn idle_links_do_not_block_joining_nodes() {
    let node = start().await;
    let room = 2 * u64::from(Tuning::default().links_max);
    let stranger = async || {
        loop {
            let protocol = Codec::Postcard.subprotocol();
            if let Ok(mut client) = Client::try_connect(&node, "/gossip", protocol, &[]).await {
                while let Some(Ok(_)) = client.0.next().await {}
            }
            sleep(Duration::from_millis(100)).await;
        }
    };
    let joining = async {
        until("the idle clients to reach the link limit", async || {
            (metric(&node, "rumormill_links").await >= room).then_some(())
        })
        .await;
        let late = crate::support::node("late").join(node.url()).start().await.expect("the node starts");
        holds(&late, node.id(), Status::Alive).await;
        holds(&node, late.id(), Status::Alive).await;
    };
    tokio::select! {
        () = joining => {}
        _ = join_all((0..room + 8).map(|_| stranger())) => {}
    }
}

#[tokio::test]
async fn dropped_connection_counts_as_broken_link() {
    let node = start().await;
    let mut client = Client::gossip(&node, Codec::Postcard).await;
    client.send(handshake_message()).await;
    client.next().await;
    drop(client);
    until("the node to notice", async || {
        (metric(&node, "rumormill_links_broken_total").await == 1).then_some(())
    })
    .await;
    assert_eq!(metric(&node, "rumormill_links_closed_total{code=\"malformed\"}").await, 0);
}

#[tokio::test]
async fn upgrade_requires_a_supported_subprotocol() {
    let node = start().await;
    for (path, protocol, spoken) in [
        ("/gossip", "", "rumormill.v1+json"),
        ("/gossip", "mqtt", "rumormill.v1+json"),
        ("/gossip", "rumormill.v2", "rumormill.v1+json"),
        ("/observe", "rumormill.v1", "rumormill.observe.v1"),
    ] {
        match Client::try_connect(&node, path, protocol, &[]).await {
            Err(Error::Http(response)) => {
                assert_eq!(response.status(), 400, "{path} {protocol}");
                let body = response.body().as_deref().unwrap_or_default();
                assert!(String::from_utf8_lossy(body).contains(spoken), "{path} {protocol}: {body:?}");
            }
            Err(other) => panic!("{path} {protocol}: {other}"),
            Ok(_) => panic!("{path} opened with {protocol}"),
        }
    }
    let preferred = Client::connect(&node, "/gossip", "rumormill.v9, rumormill.v1+json, rumormill.v1").await;
    drop(preferred);
}

#[tokio::test]
async fn plain_request_to_socket_path_is_rejected() {
    let node = start().await;
    for path in ["/gossip", "/observe"] {
        let answer = request(&node, "GET", path, &[], "").await;
        assert_eq!(answer.status, 426, "{answer:?}");
        assert!(answer.json()["detail"].as_str().is_some_and(|detail| detail.contains("WebSocket")));
        assert_eq!(request(&node, "POST", path, &[], "").await.status, 405);
    }
}

/// Any language with WebSocket and JSON support can join a cluster.
#[tokio::test]
async fn raw_json_client_can_join_and_sync() {
    let node = start().await;
    node.set("colour", "blue").await.expect("set");
    let mut client = Client::gossip(&node, Codec::Json).await;
    let hello = json!({ "version": VERSION, "oldest": VERSION, "features": REQUIRED_FEATURES, "cluster": cluster_name(), "node": "by-hand", "generation": 7, "incarnation": 7, "address": null });
    client.text(&hello.to_string()).await;
    let theirs = client.json().await;
    assert_eq!((&theirs["node"], &theirs["cluster"]), (&json!("target"), &json!(cluster_name())));

    client.text(r#"{"number": 1, "message": "survey"}"#).await;
    let report = client.json_where(|frame| frame["message"].get("report").cloned()).await;
    assert_eq!((&report["version"], &report["active"]), (&json!(1), &json!(2)));

    let summary = json!({ "summary": { "store": 0, "members": 0, "mode": "pull" } });
    client.text(&json!({ "number": 2, "message": summary }).to_string()).await;
    let digest = client.json_where(|frame| frame["message"].get("digest").cloned()).await;
    assert_eq!(digest["mode"], "pull");

    // An empty digest requests the whole store.
    let nothing = Store::new(NodeId::new("by-hand").expect("valid"), Generation(7)).digest(None);
    let asked = json!({ "digest": { "digest": nothing, "mode": "push" } });
    client.text(&json!({ "number": 3, "message": asked }).to_string()).await;
    let delta = client.json_where(|frame| frame["message"].get("delta").cloned()).await;
    assert!(delta.to_string().contains(r#""blue""#), "{delta}");

    let listed = crate::support::statuses(&node).await;
    assert_eq!(listed.get(&NodeId::new("by-hand").expect("valid")), Some(&Status::Alive));
    client.text("{\"number\": 4}").await;
    let (code, why) = client.closed().await;
    assert_eq!(code, 4400, "{why}");
}
