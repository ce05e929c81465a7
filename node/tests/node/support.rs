//! Test helpers: nodes with short intervals, polling with a timeout, and raw HTTP and WebSocket clients.

use futures_util::{SinkExt, StreamExt};
use rumormill_api::Problem;
use rumormill_core::{Codec, Duration, NodeId, Status, Tuning};
use rumormill_node::testing::Cluster;
use rumormill_node::{Node, NodeBuilder, NodeHandle};
use rumormill_testkit::cluster::cluster_name;
use serde_json::Value;
use std::collections::BTreeMap;
use std::time;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::{Instant, sleep, timeout};
use tokio_tungstenite::tungstenite::client::IntoClientRequest;
use tokio_tungstenite::tungstenite::{self, Message};
use tokio_tungstenite::{WebSocketStream, client_async};

pub(crate) use rumormill_testkit::testing::LIMIT;

/// Polling interval for conditions.
const PAUSE: time::Duration = time::Duration::from_millis(10);

/// Returns a tuning with ten rounds per second, so that failures are detected quickly.
pub(crate) fn quick() -> Tuning {
    Tuning {
        interval_us: Duration::from_millis(100),
        probe_us: Duration::from_millis(400),
        ..Tuning::default()
    }
}

/// Returns the settings of a node that is insecure unless it gets keys.
pub(crate) fn node(name: &str) -> NodeBuilder {
    node_with_default_key(name).insecure()
}

pub(crate) fn node_with_default_key(name: &str) -> NodeBuilder {
    plain_node().name(name).tuning(quick())
}

/// Returns the default settings, but with a free port and the current test's cluster.
pub(crate) fn plain_node() -> NodeBuilder {
    Node::builder().cluster(cluster_name()).listen("127.0.0.1:0")
}

/// Starts nodes named n01, n02, … with the first as their seed, and waits until all of them know each other.
pub(crate) async fn cluster(count: usize, build: impl Fn(NodeBuilder) -> NodeBuilder) -> Vec<NodeHandle> {
    let mut nodes: Vec<NodeHandle> = Vec::new();
    for at in 1..=count {
        let mut builder = build(node(&format!("n{at:02}")));
        if let Some(first) = nodes.first() {
            builder = builder.join(first.url());
        }
        nodes.push(builder.start().await.expect("the node starts"));
    }
    for node in &nodes {
        let known = async || (count_of(node, Status::Alive).await == count).then_some(());
        let what = format!("{} to know {count} alive members", node.id());
        until(&what, known).await;
    }
    nodes
}

/// Like [`cluster`], on a simulated network. The test must pause the clock.
pub(crate) async fn simulated(
    count: usize,
    build: impl Fn(NodeBuilder) -> NodeBuilder + Send + Sync + 'static,
) -> Cluster {
    let configure =
        move |index, builder: NodeBuilder| build(builder.name(format!("n{:02}", index + 1)).tuning(quick()));
    Cluster::builder().configure(configure).start(count).await
}

/// Polls `condition` until it returns a value. Panics after [`LIMIT`].
pub(crate) async fn until<T>(what: &str, condition: impl AsyncFn() -> Option<T>) -> T {
    let end = Instant::now() + LIMIT;
    loop {
        if let Some(result) = condition().await {
            return result;
        }
        assert!(Instant::now() < end, "timed out waiting for {what}");
        sleep(PAUSE).await;
    }
}

/// Waits until `key` has the expected value on every node.
pub(crate) async fn all_read(nodes: &[NodeHandle], key: &str, expected: &Value) {
    for node in nodes {
        until(&format!("{key} = {expected} on {}", node.id()), async || {
            (node.get(key).await.expect("the node is running").as_ref() == Some(expected)).then_some(())
        })
        .await;
    }
}

/// Waits until all stores have converged.
pub(crate) async fn all_equal(nodes: &[NodeHandle]) {
    until("all stores to converge", async || {
        let mut hashes = Vec::new();
        for node in nodes {
            hashes.push(node.status().await.expect("the node is running").store.hash);
        }
        hashes.windows(2).all(|pair| pair[0] == pair[1]).then_some(())
    })
    .await;
}

pub(crate) async fn statuses(node: &NodeHandle) -> BTreeMap<NodeId, Status> {
    let members = node.members().await.expect("the node is running");
    members.into_iter().map(|member| (member.id, member.status)).collect()
}

pub(crate) async fn count_of(node: &NodeHandle, status: Status) -> usize {
    statuses(node).await.values().filter(|held| **held == status).count()
}

/// Waits until `node` lists `member` with the given status.
pub(crate) async fn holds(node: &NodeHandle, member: &NodeId, status: Status) {
    until(&format!("{} to list {member} as {status}", node.id()), async || {
        (statuses(node).await.get(member) == Some(&status)).then_some(())
    })
    .await;
}

/// Returns the value of a metric. `name` includes any labels.
pub(crate) async fn metric(node: &NodeHandle, name: &str) -> u64 {
    let answer = request(node, "GET", "/metrics", &[], "").await;
    let line = answer.body.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
    line.unwrap_or_else(|| panic!("no metric {name} in\n{}", answer.body)).parse().expect("a count")
}

/// A complete HTTP response.
#[derive(Debug)]
pub(crate) struct Response {
    pub(crate) status: u16,
    pub(crate) headers: BTreeMap<String, String>,
    pub(crate) body: String,
    pub(crate) bytes: Vec<u8>,
}

impl Response {
    pub(crate) fn json(&self) -> Value {
        serde_json::from_str(&self.body).unwrap_or_else(|error| panic!("{error}: {}", self.body))
    }
}

#[track_caller]
pub(crate) fn check_problem(answer: &Response, status: u16, kind: &str, detail: &str) {
    assert_eq!(answer.status, status, "{answer:?}");
    assert_eq!(answer.headers["content-type"], "application/problem+json");
    let problem: Problem = serde_json::from_str(&answer.body).expect("a problem");
    assert_eq!((problem.status, problem.kind.as_str()), (status, format!("/problems/{kind}").as_str()));
    assert!(problem.detail.contains(detail), "{}", problem.detail);
}

/// Sends an HTTP request as raw text, which allows malformed requests.
pub(crate) async fn request(
    node: &NodeHandle,
    method: &str,
    path: &str,
    headers: &[(&str, &str)],
    body: &str,
) -> Response {
    let mut stream = TcpStream::connect(node.local_addr()).await.expect("the node listens");
    let mut request = format!("{method} {path} HTTP/1.1\r\nconnection: close\r\n");
    if !headers.iter().any(|(name, _)| *name == "host") {
        request.push_str(&format!("host: {}\r\n", node.local_addr()));
    }
    if !headers.iter().any(|(name, _)| *name == "content-type") && !body.is_empty() {
        request.push_str("content-type: application/json\r\n");
    }
    for (name, value) in headers {
        request.push_str(&format!("{name}: {value}\r\n"));
    }
    request.push_str(&format!("content-length: {}\r\n\r\n{body}", body.len()));
    let mut answer = Vec::new();
    let exchange = async {
        // The node may respond and close before it has read an oversized body.
        let _ = stream.write_all(request.as_bytes()).await;
        let _ = stream.read_to_end(&mut answer).await;
    };
    timeout(LIMIT, exchange).await.expect("the node responds in time");
    let end = answer.windows(4).position(|bytes| bytes == b"\r\n\r\n").expect("an HTTP response");
    let head = String::from_utf8(answer[..end].to_vec()).expect("headers are text");
    let bytes = answer[end + 4..].to_vec();
    let mut lines = head.lines();
    let status = lines.next().and_then(|line| line.split(' ').nth(1)).expect("a status line");
    let status = status.parse().expect("a status");
    let mut headers = BTreeMap::<String, String>::new();
    for (name, value) in lines.filter_map(|line| line.split_once(": ")) {
        // Repeated headers are joined into a list.
        let listed = headers.entry(name.to_lowercase()).or_default();
        *listed = if listed.is_empty() { value.to_owned() } else { format!("{listed}, {value}") };
    }
    Response { status, headers, body: String::from_utf8_lossy(&bytes).into_owned(), bytes }
}

/// A WebSocket client that sends arbitrary messages.
pub(crate) struct Client(pub(crate) WebSocketStream<TcpStream>);

impl Client {
    /// Connects to `path` with a subprotocol.
    pub(crate) async fn connect(node: &NodeHandle, path: &str, protocol: &str) -> Self {
        Self::try_connect(node, path, protocol, &[]).await.expect("the node opens the socket")
    }

    pub(crate) async fn gossip(node: &NodeHandle, codec: Codec) -> Self {
        Self::connect(node, "/gossip", codec.subprotocol()).await
    }

    pub(crate) async fn try_connect(
        node: &NodeHandle,
        path: &str,
        protocol: &str,
        headers: &[(&'static str, &str)],
    ) -> Result<Self, tungstenite::Error> {
        let stream = TcpStream::connect(node.local_addr()).await.expect("the node listens");
        let url = format!("ws://{}{path}", node.local_addr());
        let mut request = url.into_client_request().expect("a valid URL");
        for (name, value) in headers.iter().chain([("sec-websocket-protocol", protocol)].iter()) {
            if !value.is_empty() {
                request.headers_mut().insert(*name, value.parse().expect("a valid header"));
            }
        }
        client_async(request, stream).await.map(|(socket, _)| Self(socket))
    }

    pub(crate) async fn send(&mut self, message: Message) {
        self.0.send(message).await.expect("the node reads");
    }

    pub(crate) async fn text(&mut self, text: &str) {
        self.send(Message::text(text)).await;
    }

    /// Returns the next message that is not a ping or a pong.
    pub(crate) async fn next(&mut self) -> Message {
        loop {
            let message = timeout(LIMIT, self.0.next()).await.expect("the node sends a message in time");
            match message.expect("the socket is open").expect("the frame is valid") {
                Message::Ping(_) | Message::Pong(_) => {}
                message => return message,
            }
        }
    }

    /// Returns the next message as JSON.
    pub(crate) async fn json(&mut self) -> Value {
        match self.next().await {
            Message::Text(text) => serde_json::from_str(&text).expect("JSON"),
            other => panic!("not text: {other:?}"),
        }
    }

    /// Skips JSON messages until `pick` returns a value.
    pub(crate) async fn json_where<T>(&mut self, pick: impl Fn(&Value) -> Option<T>) -> T {
        let search = async {
            loop {
                if let Some(found) = pick(&self.json().await) {
                    return found;
                }
            }
        };
        timeout(LIMIT, search).await.expect("the message comes in time")
    }

    /// Reads until the node closes the socket, and returns the close code and reason.
    pub(crate) async fn closed(&mut self) -> (u16, String) {
        loop {
            if let Message::Close(frame) = self.next().await {
                let frame = frame.expect("the close frame has a reason");
                return (frame.code.into(), frame.reason.as_str().to_owned());
            }
        }
    }
}

/// Advances tokio's clock, which drives the HTTP timeouts of a node in this process, but not its engine.
pub(crate) async fn skip_seconds(seconds: u64) {
    tokio::time::pause();
    tokio::time::advance(time::Duration::from_secs(seconds)).await;
    tokio::time::resume();
}

/// Runs `work`, which must not sleep, while tokio's clock stands still. However slow the machine is, no HTTP timeout expires meanwhile.
pub(crate) async fn with_stopped_clock<T>(work: impl Future<Output = T>) -> T {
    // Tokio advances a paused clock whenever it is idle, unless a blocking task is running.
    let (_unfinished, finished) = std::sync::mpsc::channel::<()>();
    tokio::task::spawn_blocking(move || finished.recv_timeout(LIMIT));
    tokio::time::pause();
    let result = work.await;
    tokio::time::resume();
    result
}
