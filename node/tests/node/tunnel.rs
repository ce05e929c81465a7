use crate::connection::Server;
use crate::support::{Client as Socket, check_problem, node, request, until};
use futures_util::{SinkExt, StreamExt};
use rumormill_api::InstanceBody;
use rumormill_node::client::Client;
use rumormill_node::trust::{Key, Keys};
use rumormill_node::{NodeHandle, StartError};
use rumormill_testkit::cluster::cluster_name;
use serde_json::json;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;
use tokio_tungstenite::tungstenite::Message;

async fn open_tunnel(node: &NodeHandle) -> Socket {
    Socket::connect(node, "/tunnel", "rumormill.tunnel.v1").await
}

/// Forwards one connection through the node's tunnel, and returns the URL at which it accepts that connection.
async fn forward_through_tunnel(node: &NodeHandle) -> String {
    let Socket(mut tunnel) = open_tunnel(node).await;
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let url = format!("http://{}", listener.local_addr().expect("an address"));
    tokio::spawn(async move {
        let (mut socket, _) = listener.accept().await.expect("a client");
        let mut buffer = [0; 4_096];
        loop {
            tokio::select! {
                Ok(count @ 1..) = socket.read(&mut buffer) => tunnel.send(buffer[..count].into()).await.ok()?,
                Some(Ok(message)) = tunnel.next() => socket.write_all(&message.into_data()).await.ok()?,
                else => return Some(()),
            }
        }
    });
    url
}

#[tokio::test]
async fn tunnel_is_off_by_default_and_needs_a_key() {
    let server = Server::start().await;
    check_problem(&request(&server.node, "GET", "/tunnel", &[], "").await, 404, "no-tunnel", "--tunnel");
    assert!(matches!(node("b").tunnel(true).start().await, Err(StartError::TunnelWithoutKey)));
}

#[tokio::test]
async fn tunnel_accepts_no_plain_http() {
    let server = Server::start_from(node("a").tunnel(true)).await;
    let mut tunnel = open_tunnel(&server.node).await;
    tunnel.send(Message::binary("GET /healthz HTTP/1.1\r\nhost: localhost\r\n\r\n")).await;
    let response = tunnel.0.next().await;
    assert!(!matches!(response, Some(Ok(_))), "{response:?}");
}

#[tokio::test]
async fn client_of_the_tunnel_is_not_local() {
    let server =
        Server::start_from(node("a").tunnel(true).check_network("client".parse().expect("valid"))).await;
    let body = json!({ "name": "shop", "checks": [{ "tcp": server.node.local_addr().to_string() }] });
    let body: InstanceBody = serde_json::from_value(body).expect("a valid registration");
    let client = |url: &str| Client::new(url).expect("a URL").with_keys(&server.keys, cluster_name());
    let error =
        client(&forward_through_tunnel(&server.node).await).register(&body).await.expect_err("a refusal");
    assert!(error.to_string().contains("check_networks"), "{error}");
    client(&server.node.url()).register(&body).await.expect("a local client can check a loopback address");
}

#[tokio::test]
async fn status_names_the_error_of_each_seed_and_the_version_of_each_site() {
    let hub = Server::start().await;
    let foreign = node("foreign").keys(Keys::from(Key::random())).start().await.expect("the node starts");
    let site = node("site").outbound_only(true).keys(hub.keys.clone());
    let site = site.join(hub.node.url()).join(foreign.url()).start().await.expect("the node starts");
    let status = async |node: &NodeHandle| node.status().await.expect("a status");
    let failed = until("the error", async || status(&site).await.dial_errors.pop()).await;
    assert_eq!(failed.address, foreign.address().as_str());
    assert!(failed.error.contains("no key matched"), "{failed:?}");
    let reported = until("the site", async || status(&hub.node).await.outbound_peers.pop()).await;
    assert_eq!(reported.node, "site");
    assert_eq!(reported.version, env!("CARGO_PKG_VERSION"));
}
