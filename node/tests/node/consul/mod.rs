//! Tests of the Consul-compatible API with a raw HTTP client. The tests with real clients are in `tests/e2e/tests/consul`.

/// Tokens, host names, origins, TLS and readiness.
mod access;
/// The index, wake-ups and the limit on blocked requests.
mod blocking;
/// Requests of Vault, Nomad and HAProxy.
mod captured;
/// Nodes, services and health.
mod catalog;
/// The parameter `filter`.
mod filter;
/// The endpoint `kv`.
mod keys;
/// Unsupported features and invalid requests.
mod rejections;
/// Registration, TTL checks and maintenance.
mod registration;
/// Network checks, separately registered checks, and checks of a whole node.
mod checks;
/// Checks that the node cannot run.
mod rejected_checks;
/// Tokens that are limited to key prefixes.
mod scopes;
/// The settings of the binary.
mod settings;

use crate::support::{LIMIT, Response, node, request, until};
use rumormill_node::consul::ConsulServer;
use rumormill_node::{NodeBuilder, NodeHandle};
use serde_json::Value;
use std::net::SocketAddr;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::task::JoinHandle;
use tokio::time::timeout;

/// A node that serves the Consul API.
#[derive(Clone)]
struct Agent {
    node: NodeHandle,
    address: SocketAddr,
    /// The token that each request presents, if it is not empty.
    token: String,
}

impl Agent {
    /// Starts a node and waits until it is ready.
    async fn start(builder: NodeBuilder) -> Self {
        let agent = Self::launch(builder, |server| server).await;
        agent.node.ready().await.expect("the node is running");
        agent
    }

    async fn launch(builder: NodeBuilder, configure: fn(ConsulServer) -> ConsulServer) -> Self {
        let server = configure(ConsulServer::bind("127.0.0.1:0").await.expect("a free port"));
        let address = server.local_addr();
        let node = builder.start_with_consul(server).await.expect("the node starts");
        Self { node, address, token: String::new() }
    }

    /// Starts another node in this node's cluster.
    async fn peer(&self, name: &str) -> Self {
        Self::start(node(name).join(self.node.url())).await
    }

    fn with_token(&self, token: &str) -> Self {
        Self { token: token.to_owned(), ..self.clone() }
    }

    /// Sends a request for a path below `/v1/`.
    async fn send(&self, method: &str, path: &str, headers: &[(&str, &str)], body: &[u8]) -> Response {
        let mut head = format!("{method} /v1/{path} HTTP/1.1\r\nconnection: close\r\n");
        if !headers.iter().any(|(name, _)| *name == "host") {
            head += &format!("host: {}\r\n", self.address);
        }
        for (name, value) in headers {
            head += &format!("{name}: {value}\r\n");
        }
        if !self.token.is_empty() {
            head += &format!("x-consul-token: {}\r\n", self.token);
        }
        head += &format!("content-length: {}\r\n\r\n", body.len());
        let mut stream = TcpStream::connect(self.address).await.expect("the node listens");
        let mut received = Vec::new();
        let exchange = async {
            // The node may respond and close before it has read an oversized body.
            let _ = stream.write_all(&[head.as_bytes(), body].concat()).await;
            let _ = stream.read_to_end(&mut received).await;
        };
        timeout(2 * LIMIT, exchange).await.expect("the node responds in time");
        parse(&received)
    }

    async fn get(&self, path: &str) -> Response {
        self.send("GET", path, &[], b"").await
    }

    /// Returns the body of a successful read.
    async fn json(&self, path: &str) -> Value {
        let response = self.get(path).await;
        assert_eq!(response.status, 200, "{path}: {response:?}");
        assert_eq!(response.headers["content-type"], "application/json");
        response.json()
    }

    /// Returns the body of a successful write.
    async fn write(&self, method: &str, path: &str, body: impl AsRef<[u8]>) -> String {
        let response = self.send(method, path, &[], body.as_ref()).await;
        assert_eq!(response.status, 200, "{method} {path}: {response:?}");
        response.body
    }

    async fn put(&self, path: &str, body: impl AsRef<[u8]>) -> String {
        self.write("PUT", path, body).await
    }

    async fn register(&self, service: Value) {
        assert_eq!(self.put("agent/service/register", service.to_string()).await, "");
    }

    /// Waits until a field has the expected value in every element of a list.
    async fn wait_for_field(&self, path: &str, field: &str, expected: Value) {
        let is_listed = async || (column(&self.json(path).await, field) == expected).then_some(());
        until(&format!("{field} in {path} to be {expected}"), is_listed).await;
    }

    /// Sends a blocking query in the background.
    fn spawn_query(&self, path: &str, index: u64) -> JoinHandle<Response> {
        let agent = self.clone();
        let path = with_parameter(path, &format!("index={index}"));
        tokio::spawn(async move { agent.get(&path).await })
    }

    /// Sends a query with the current index, and waits until it is blocked.
    async fn start_blocking_query(&self, path: &str) -> JoinHandle<Response> {
        let before = self.metric("blocked_queries").await;
        let query = self.spawn_query(path, index(&self.get(path).await));
        self.wait_until_blocked(before + 1).await;
        query
    }

    /// Waits until exactly `count` requests are blocked.
    async fn wait_until_blocked(&self, count: u64) {
        let is_reached = async || (self.metric("blocked_queries").await == count).then_some(());
        until(&format!("{count} blocked queries"), is_reached).await;
    }

    /// Returns a metric of the adapter. `name` includes any labels.
    async fn metric(&self, name: &str) -> u64 {
        let bearer = format!("Bearer {}", self.token);
        let page = request(&self.node, "GET", "/metrics", &[("authorization", &bearer)], "").await.body;
        let prefix = format!("rumormill_consul_{name} ");
        let value = page.lines().find_map(|line| line.strip_prefix(&prefix));
        value.unwrap_or_else(|| panic!("no metric {name} in\n{page}")).parse().expect("a count")
    }
}

fn parse(received: &[u8]) -> Response {
    let end = received.windows(4).position(|bytes| bytes == b"\r\n\r\n").expect("an HTTP response");
    let head = String::from_utf8_lossy(&received[..end]);
    let bytes = received[end + 4..].to_vec();
    let headers = head.lines().filter_map(|line| line.split_once(": "));
    Response {
        status: head.split(' ').nth(1).and_then(|status| status.parse().ok()).expect("a status"),
        headers: headers.map(|(name, value)| (name.to_owned(), value.to_owned())).collect(),
        body: String::from_utf8_lossy(&bytes).into_owned(),
        bytes,
    }
}

fn with_parameter(path: &str, parameter: &str) -> String {
    format!("{path}{}{parameter}", if path.contains('?') { '&' } else { '?' })
}

#[track_caller]
fn index(response: &Response) -> u64 {
    let header = response.headers.get("x-consul-index");
    header.unwrap_or_else(|| panic!("no index in {response:?}")).parse().expect("a number")
}

/// Returns one field of every element of a list. `field` is a JSON pointer.
fn column(list: &Value, field: &str) -> Value {
    let elements = list.as_array().expect("a list").iter();
    elements.map(|element| element.pointer(field).cloned().unwrap_or_default()).collect()
}

/// Asserts that a response is an error with one line of text that contains `part`.
#[track_caller]
fn check_error(response: &Response, status: u16, part: &str) {
    assert_eq!(response.status, status, "expected '{part}', but got {}", response.body);
    assert_eq!(response.headers["content-type"], "text/plain; charset=utf-8");
    assert!(response.body.contains(part), "'{part}' in {}", response.body);
    assert!(!response.body.contains('\n'), "'{part}' in {}", response.body);
    assert_eq!(response.body.starts_with("Permission denied"), status == 403, "{}", response.body);
}
