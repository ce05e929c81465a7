//! Tests of cluster key authentication. Each attack is paired with an authorised control, which shows that
//! the failure has no other cause.

/// TLS helpers that simulate an attacker.
pub(crate) mod tls;
/// Permissions and lifetimes of tokens and login codes.
mod roles;
/// Open connections whose token is revoked or expires.
mod invalidation;
/// Revocations that were saved with a wrong clock.
mod clocks;
/// Tokens that are limited to key prefixes.
pub(crate) mod scopes;
/// Authentication of browser clients.
mod badges;
/// The credentials of leaves.
mod leaves;
/// Certificates in addition to the cluster key.
pub(crate) mod certificates;

use crate::access::routes;
use crate::support::{
    Client as Socket, all_read, check_problem, cluster, count_of, holds, node, request, statuses, until,
};
use rumormill_api::{Role, SetBody};
use rumormill_core::{Codec, Status};
use rumormill_node::NodeHandle;
use rumormill_node::client::{Client, ClientError};
use rumormill_node::trust::{Key, Keys, RotateKeysError};
use rumormill_testkit::cluster::cluster_name;
use rustls::HandshakeKind;
use rustls::version::{TLS12, TLS13};
use serde_json::json;
use std::io;
use std::time::Duration;
use tls::{acceptor, connect, connector, head, header, listen, recording_proxy};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::timeout;
use tokio_tungstenite::tungstenite;

const KEY: &str = "rumormill-key";

fn keys(keys: &[&Key]) -> Keys {
    let text: String = keys.iter().map(|key| key.to_secret_text() + "\n").collect();
    text.parse().expect("keys")
}

async fn start(name: &str, key: &Key) -> NodeHandle {
    node(name).keys(key.clone()).start().await.expect("the node starts")
}

/// Returns a gossip upgrade request with additional headers.
fn upgrade(further: &str) -> String {
    format!(
        "GET /gossip HTTP/1.1\r\nhost: 127.0.0.1\r\nconnection: upgrade\r\nupgrade: websocket\r\n\
         sec-websocket-version: 13\r\nsec-websocket-key: dGhlIHNhbXBsZSBub25jZQ==\r\n\
         sec-websocket-protocol: {}\r\n{further}\r\n",
        Codec::Postcard.subprotocol()
    )
}

#[tokio::test]
async fn only_nodes_with_the_cluster_key_can_join() {
    let key = Key::random();
    let nodes = cluster(3, |builder| builder.keys(key.clone())).await;
    nodes[0].set("k", 1).await.expect("set");
    all_read(&nodes, "k", &json!(1)).await;

    for (name, other) in [("keyless", None), ("stranger", Some(Keys::from(Key::random())))] {
        let token =
            other.as_ref().map(|keys| keys.token(cluster_name(), Role::Metrics, Duration::from_secs(60)));
        let bearer = token.map_or_else(String::new, |token| format!("Bearer {token}"));
        let builder = node(name).join(nodes[0].url());
        let builder = if let Some(keys) = other { builder.keys(keys) } else { builder };
        let stranger = builder.start().await.expect("the node starts");
        until("the stranger to be refused", async || {
            let metrics = request(&stranger, "GET", "/metrics", &[("authorization", &bearer)], "").await.body;
            let line = metrics.lines().find_map(|line| line.strip_prefix("rumormill_links_broken_total "));
            line.is_some_and(|count| count != "0").then_some(())
        })
        .await;
        assert_eq!(statuses(&stranger).await.len(), 1, "{name}");
        assert!(!statuses(&nodes[0]).await.contains_key(stranger.id()), "{name}");
    }
}

#[tokio::test]
async fn nodes_that_share_any_key_connect_during_rotation() {
    let old = Key::random();
    let new = Key::random();
    let first = start("first", &old).await;
    let both =
        node("both").keys(keys(&[&old, &new])).join(first.url()).start().await.expect("the node starts");
    holds(&first, both.id(), Status::Alive).await;
    let last = node("last").keys(new).join(both.url()).start().await.expect("the node starts");
    holds(&both, last.id(), Status::Alive).await;
    // The first and last nodes share no key, but writes still reach them through the middle node.
    first.set("k", 1).await.expect("set");
    all_read(&[both, last], "k", &json!(1)).await;
}

/// The nodes get the key lists `[old, new]`, `[new, old]` and `[new]`, one node at a time. One node is down
/// at first and returns with only the old key.
#[tokio::test]
async fn key_rotation_under_load_loses_no_node_or_write() {
    let old = Key::random();
    let new = Key::random();
    let mut nodes = cluster(10, |builder| builder.keys(old.clone())).await;
    let absent = nodes.pop().expect("there are ten");
    absent.shutdown_now().await;
    let writers = nodes.clone();
    let (stop, stopped) = tokio::sync::oneshot::channel::<()>();
    let writing = tokio::spawn(async move {
        let mut count = 0;
        while stopped.is_empty() {
            writers[count % writers.len()].set(&format!("k/{count}"), count).await.expect("set");
            count += 1;
            tokio::time::sleep(Duration::from_millis(2)).await;
        }
        count
    });
    for node in &nodes {
        node.rotate_keys(&keys(&[&old, &new])).await.expect("the node has a key");
    }
    let back = node("n10").keys(old.clone()).join(nodes[3].url()).start().await.expect("the node starts");
    holds(&nodes[0], back.id(), Status::Alive).await;
    back.rotate_keys(&keys(&[&old, &new])).await.expect("the node has a key");
    nodes.push(back);
    for keys in [keys(&[&new, &old]), keys(&[&new])] {
        for node in &nodes {
            node.rotate_keys(&keys).await.expect("the node has a key");
        }
    }
    stop.send(()).expect("it writes");
    let count = writing.await.expect("every write succeeded");
    for node in &nodes {
        let all = async || (node.keys("k/").await.expect("the node is running").len() == count).then_some(());
        until(&format!("all {count} writes at {}", node.id()), all).await;
        until("ten alive members", async || (count_of(node, Status::Alive).await == 10).then_some(())).await;
    }
}

#[tokio::test]
async fn removing_a_key_closes_its_connections() {
    let old = Key::random();
    let new = Key::random();
    let first = start("first", &old).await;
    let second = node("second").keys(old.clone()).join(first.url()).start().await.expect("the node starts");
    holds(&first, second.id(), Status::Alive).await;
    let client = Client::new(&first.url()).expect("a URL").with_keys(&old.clone().into(), cluster_name());
    let mut watch = client.watch("", None).await.expect("the client has the key");

    first.rotate_keys(&keys(&[&old, &new])).await.expect("the node has a key");
    first.set("k", 1).await.expect("set");
    assert!(matches!(watch.next().await, Ok(Some(_))), "the watch continues while its key is active");
    first.rotate_keys(&new.clone().into()).await.expect("the node has a key");
    let ended = timeout(Duration::from_secs(2), async { while let Ok(Some(_)) = watch.next().await {} });
    ended.await.expect("the watch ends with its key");
    holds(&first, second.id(), Status::Down).await;

    second.rotate_keys(&new.into()).await.expect("the node has a key");
    first.set("k", 2).await.expect("set");
    all_read(&[second], "k", &json!(2)).await;
    let keyless = node("keyless").start().await.expect("the node starts");
    assert_eq!(keyless.rotate_keys(&old.into()).await, Err(RotateKeysError::Keyless));
}

#[tokio::test]
async fn man_in_the_middle_gets_no_link_or_names() {
    let key = Key::random();
    let target = start("target", &key).await;
    let (address, captured) = recording_proxy(target.local_addr(), true).await;
    let caller =
        node("caller").keys(key.clone()).join(address.to_string()).start().await.expect("the node starts");
    until("two attempts through the proxy", async || {
        let captured = captured.lock().expect("the lock is not poisoned");
        (captured.iter().filter(|captured| captured.ends_with(b"\r\n\r\n")).count() >= 2).then_some(())
    })
    .await;
    assert_eq!((statuses(&caller).await.len(), statuses(&target).await.len()), (1, 1));
    for captured in captured.lock().expect("the lock is not poisoned").iter() {
        let captured = String::from_utf8_lossy(captured);
        assert!(captured.is_empty() || captured.starts_with("GET /gossip"), "{captured}");
        assert!(!captured.contains("caller"), "{captured}");
        assert!(!captured.contains(cluster_name()), "{captured}");
        assert!(captured.matches("\r\n\r\n").count() <= 1, "nothing follows the request: {captured}");
    }

    // Control: a TCP proxy that does not terminate TLS is harmless.
    let (address, captured) = recording_proxy(target.local_addr(), false).await;
    let caller = node("proxied").keys(key).join(address.to_string()).start().await.expect("the node starts");
    holds(&target, caller.id(), Status::Alive).await;
    assert!(captured.lock().expect("the lock is not poisoned")[0].starts_with(&[22, 3]), "it was TLS");
}

#[tokio::test]
async fn server_without_valid_proof_receives_no_frames() {
    let (listener, address) = listen().await;
    let caller = node("caller").keys(Key::random()).join(address.to_string()).start().await.expect("start");
    let acceptor = acceptor();
    let own: fn(&str) -> Option<String> = |offer| Some(offer.to_owned());
    let none: fn(&str) -> Option<String> = |_| None;
    let made_up: fn(&str) -> Option<String> = |offer| {
        let id = offer.split('.').next()?;
        Some(format!("{id}.AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA"))
    };
    for answer in [own, none, made_up] {
        let (stream, _) = listener.accept().await.expect("the node dials again");
        let mut stream = acceptor.accept(stream).await.expect("the TLS handshake succeeds");
        let asked = head(&mut stream).await.expect("a request");
        let offer = header(&asked, KEY).expect("it proves its key first");
        let accept = tungstenite::handshake::derive_accept_key(
            header(&asked, "sec-websocket-key").expect("a WebSocket").as_bytes(),
        );
        let proof = answer(offer).map_or_else(String::new, |proof| format!("{KEY}: {proof}\r\n"));
        let protocol = Codec::Postcard.subprotocol();
        let opened = format!(
            "HTTP/1.1 101 Switching Protocols\r\nconnection: upgrade\r\nupgrade: websocket\r\n\
             sec-websocket-accept: {accept}\r\nsec-websocket-protocol: {protocol}\r\n{proof}\r\n"
        );
        stream.write_all(opened.as_bytes()).await.expect("the peer reads");
        let mut frames = Vec::new();
        // The connection may end with an error. Only the received bytes matter.
        let _ = stream.read_to_end(&mut frames).await;
        assert!(frames.is_empty(), "{frames:?}");
    }
    assert_eq!(statuses(&caller).await.len(), 1);
}

#[tokio::test]
async fn replayed_proof_tls12_and_resumption_are_rejected() {
    let key = Key::random();
    let target = start("target", &key).await;
    // The attacker records the proof that a member sends to it.
    let (listener, address) = listen().await;
    let member = node("member").keys(key).join(address.to_string()).start().await.expect("the node starts");
    let (stream, _) = listener.accept().await.expect("the node dials");
    let mut stream = acceptor().accept(stream).await.expect("the TLS handshake succeeds");
    let asked = head(&mut stream).await.expect("a request");
    let recorded = header(&asked, KEY).expect("a proof").to_owned();

    let tls = connector(&TLS13);
    for proof in ["", &format!("{KEY}: {recorded}\r\n")] {
        let mut stream = connect(&tls, target.local_addr()).await.expect("the TLS handshake needs no key");
        stream.write_all(upgrade(proof).as_bytes()).await.expect("the peer reads");
        let answer = head(&mut stream).await.expect("a response");
        assert!(answer.starts_with("HTTP/1.1 40"), "{answer}");
        assert!(header(&answer, KEY).is_none(), "{answer}");
        assert_eq!(stream.get_ref().1.handshake_kind(), Some(HandshakeKind::Full), "nothing is resumed");
    }
    assert!(connect(&connector(&TLS12), target.local_addr()).await.is_err(), "TLS 1.2 is rejected");
    assert_eq!(statuses(&target).await.len(), 1);
    drop(member);
}

#[tokio::test]
async fn node_with_key_dials_tls_for_every_address_form() {
    for scheme in ["http://", "ws://", ""] {
        let (listener, address) = listen().await;
        let url = format!("{scheme}{address}");
        let caller = node("caller").keys(Key::random()).join(&url).start().await.expect("the node starts");
        let (mut stream, _) = listener.accept().await.expect("the node dials");
        let mut said = vec![0; 5];
        stream.read_exact(&mut said).await.expect("the client sends first");
        assert_eq!(said[..2], [22, 3], "{url}: a handshake of TLS");
        let length = usize::from(u16::from_be_bytes([said[3], said[4]]));
        let mut hello = vec![0; length];
        stream.read_exact(&mut hello).await.expect("all of it");
        stream
            .write_all(b"HTTP/1.1 400 Bad Request\r\ncontent-length: 0\r\n\r\n")
            .await
            .expect("the peer reads");
        let mut rest = Vec::new();
        let _ = stream.read_to_end(&mut rest).await;
        // Only a TLS alert may follow.
        assert!(rest.is_empty() || rest[0] == 21, "{url}: {rest:?}");
        caller.shutdown_now().await;
    }
}

#[tokio::test]
async fn only_public_routes_work_without_credentials() {
    let key = Key::random();
    let target = start("target", &key).await;
    target.set("secret", "s3cret").await.expect("set");
    let tls = connector(&TLS13);
    let before = target.entry("secret").await.expect("the node is running");
    let described = routes(&target).await;
    for (method, path, body) in
        described.iter().map(|(method, path, body)| (method.as_str(), path.as_str(), *body))
    {
        let mut stream = connect(&tls, target.local_addr()).await.expect("the TLS handshake succeeds");
        let length = body.len();
        let text = format!(
            "{method} {path} HTTP/1.1\r\nhost: 127.0.0.1\r\ncontent-type: application/json\r\n\
             content-length: {length}\r\n\r\n{body}"
        );
        stream.write_all(text.as_bytes()).await.expect("the peer reads");
        let answer = head(&mut stream).await.expect("a response");
        // The dashboard's files are public, but the data is not.
        let is_open = method == "GET" && ["/", "/index.html", "/api/v1/openapi.json"].contains(&path);
        let is_refused =
            ["401", "403"].iter().any(|status| answer.starts_with(&format!("HTTP/1.1 {status} ")));
        assert_eq!(is_refused, !is_open, "{method} {path} over TLS: {answer}");
        // A plaintext request from another machine.
        let elsewhere = [("host", "10.0.0.1:7700")];
        let answer = request(&target, method, path, &elsewhere, body).await;
        check_problem(&answer, 403, "no-key", "--key-file");
    }
    assert_eq!(target.entry("secret").await.expect("the node is running"), before);
    for headers in [[("host", "10.0.0.1:7700")], [("host", "127.0.0.1")]] {
        assert_eq!(request(&target, "GET", "/healthz", &headers, "").await.status, 200);
    }

    // Local requests need a token too.
    check_problem(
        &request(&target, "GET", "/api/v1/keys/secret", &[], "").await,
        401,
        "no-token",
        "rumormill token",
    );
    let gossip = Socket::try_connect(&target, "/gossip", Codec::Postcard.subprotocol(), &[]).await;
    assert!(matches!(gossip, Err(tungstenite::Error::Http(answer)) if answer.status() == 401));
}

#[tokio::test]
async fn client_sends_no_data_to_server_without_the_key() {
    let key = Key::random();
    let target = start("target", &key).await;
    let body = SetBody::new("s3cret");
    let client = |url: &str, key: &Key| {
        Client::new(url).expect("a URL").with_keys(&key.clone().into(), cluster_name())
    };
    let set = async |client: Client| {
        client.send::<serde_json::Value>(hyper::Method::PUT, "keys/password", Some(&body)).await
    };
    set(client(&target.url(), &key)).await.expect("the client has the key");
    assert_eq!(target.get("password").await, Ok(Some("s3cret".into())));

    let refused = set(client(&target.url(), &Key::random())).await;
    assert!(matches!(refused, Err(ClientError::Untrusted { .. })), "{refused:?}");
    let plain = node("plain").start().await.expect("the node starts");
    let refused = set(client(&plain.url(), &key)).await.expect_err("it has no key").to_string();
    assert!(refused.contains("does not use TLS"), "{refused}");
    assert!(refused.contains("--insecure"), "{refused}");
    assert_eq!(plain.get("password").await, Ok(None));

    // An impostor that took over the port while the node was down, and reflects the proof.
    let (listener, address) = listen().await;
    let impostor = tokio::spawn(async move {
        let (stream, _) = listener.accept().await?;
        let mut stream = acceptor().accept(stream).await?;
        let asked = head(&mut stream).await.expect("a request");
        let proof = header(&asked, KEY).expect("a proof").to_owned();
        let well = format!("HTTP/1.1 200 OK\r\n{KEY}: {proof}\r\ncontent-length: 3\r\n\r\nok\n");
        stream.write_all(well.as_bytes()).await?;
        let mut rest = Vec::new();
        let _ = stream.read_to_end(&mut rest).await;
        Ok::<_, io::Error>((asked, rest))
    });
    let refused = set(client(&address.to_string(), &key)).await;
    assert!(matches!(refused, Err(ClientError::Untrusted { .. })), "{refused:?}");
    let (asked, rest) = impostor.await.expect("no panic").expect("it was asked");
    assert!(asked.starts_with("GET /healthz "), "{asked}{rest:?}");
    assert!(!asked.contains("password"), "{asked}{rest:?}");
    assert!(rest.is_empty(), "{asked}{rest:?}");
}
