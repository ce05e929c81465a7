//! A mock node for the `/observe` endpoint. Tests use it for message rates and faults that a real
//! node cannot produce.

use futures_util::{SinkExt, StreamExt};
use rumormill_api::{
    EntryView, MemberView, OBSERVE_SUBPROTOCOL, Reply, Request, ServerMessage, StatusView, Totals,
};
use rumormill_core::{
    Event, Generation, Incarnation, Instant, Kind, NodeId, Status, TraceEvent, TraceRecord,
};
use rumormill_testkit::testing::free_ports;
use std::{
    collections::BTreeMap,
    net::SocketAddr,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};
use tokio::{
    io::{AsyncBufReadExt, AsyncWriteExt, BufReader},
    net::{TcpListener, TcpStream},
    task::JoinHandle,
    time::{MissedTickBehavior, interval},
};
use tokio_tungstenite::{
    WebSocketStream, accept_hdr_async,
    tungstenite::{
        Message,
        handshake::server::{Request as Upgrade, Response},
        http::HeaderValue,
    },
};

/// The initial time of the mock's clock, in seconds.
pub(super) const FIRST_SECOND: u64 = 1_000;

/// The mock's behaviour after it has sent the initial snapshot.
#[derive(Clone, Debug)]
pub(super) struct Behaviour {
    /// The cluster name.
    pub(super) cluster: &'static str,
    /// The interval between updates.
    pub(super) every: Duration,
    /// Number of trace records per update.
    pub(super) records: u64,
    /// Number of records per update that are reported as dropped.
    pub(super) dropped: u64,
    /// Advance of the mock's clock per update, in microseconds.
    pub(super) step_us: u64,
    /// The reason with which every write is rejected.
    pub(super) rejection: Option<&'static str>,
    /// Whether to omit the browser client credential, as a node does for the `read` role.
    pub(super) is_read_only: bool,
    /// A frame that is sent after the snapshot, in place of all updates.
    pub(super) frame: Option<Message>,
}

impl Default for Behaviour {
    fn default() -> Self {
        Self {
            cluster: "mock",
            every: Duration::from_millis(500),
            records: 0,
            dropped: 0,
            step_us: 500_000,
            rejection: None,
            is_read_only: false,
            frame: None,
        }
    }
}

/// A mock node. Dropping it closes its listener and all connections.
#[derive(Debug)]
pub(super) struct MockNode {
    address: SocketAddr,
    updates_sent: Arc<AtomicU64>,
    task: JoinHandle<()>,
}

impl MockNode {
    /// Starts a mock on a free port.
    pub(super) async fn start(behaviour: Behaviour) -> Self {
        Self::start_at(free_ports(1).parse().expect("a valid address"), behaviour).await
    }

    /// Starts a mock on the given address.
    pub(super) async fn start_at(address: SocketAddr, behaviour: Behaviour) -> Self {
        let listener = TcpListener::bind(address).await.expect("failed to bind");
        let address = listener.local_addr().expect("a bound listener has an address");
        let updates_sent = Arc::new(AtomicU64::new(0));
        let count = Arc::clone(&updates_sent);
        let task = tokio::spawn(async move {
            let mut observers = tokio::task::JoinSet::new();
            while let Ok((stream, _)) = listener.accept().await {
                observers.spawn(serve(stream, behaviour.clone(), Arc::clone(&count)));
            }
        });
        Self { address, updates_sent, task }
    }

    pub(super) fn address(&self) -> SocketAddr {
        self.address
    }

    /// Returns the number of updates that were sent to all clients.
    pub(super) fn updates_sent(&self) -> u64 {
        self.updates_sent.load(Ordering::Relaxed)
    }
}

impl Drop for MockNode {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// Serves one connection. Disconnects are ignored.
async fn serve(stream: TcpStream, behaviour: Behaviour, updates_sent: Arc<AtomicU64>) {
    let mut stream = BufReader::new(stream);
    if stream.fill_buf().await.is_ok_and(|request| request.starts_with(b"GET /api/")) {
        let _ = respond_with_empty_list(stream).await;
        return;
    }
    let choose = |_: &Upgrade, mut response: Response| {
        let protocol = HeaderValue::from_static(OBSERVE_SUBPROTOCOL);
        response.headers_mut().insert("sec-websocket-protocol", protocol);
        Ok(response)
    };
    if let Ok(socket) = accept_hdr_async(stream, choose).await {
        let _ = send_updates(socket, behaviour, updates_sent).await;
    }
}

/// Responds to a request for rollouts, deployments or the history, because the browser would log a failed request.
async fn respond_with_empty_list(mut stream: BufReader<TcpStream>) -> std::io::Result<()> {
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") && stream.read_line(&mut head).await? > 0 {}
    let body = match head.split(['/', '?', ' ']).nth(4) {
        Some("rollouts") => r#"{"rollouts": [], "omitted": 0}"#,
        Some("deployments") => r#"{"deployments": []}"#,
        _ => r#"{"enabled": false, "since_us": 0, "changes": [], "versions": []}"#,
    };
    let headers = "access-control-allow-origin: *\r\nconnection: close";
    let response = format!("HTTP/1.1 200 OK\r\n{headers}\r\ncontent-length: {}\r\n\r\n{body}", body.len());
    stream.write_all(response.as_bytes()).await
}

async fn send_updates(
    mut socket: WebSocketStream<BufReader<TcpStream>>,
    behaviour: Behaviour,
    updates_sent: Arc<AtomicU64>,
) -> Result<(), tokio_tungstenite::tungstenite::Error> {
    // All connections share one clock, so that it does not restart when the page reconnects.
    let clock_us = || FIRST_SECOND * 1_000_000 + updates_sent.load(Ordering::Relaxed) * behaviour.step_us;
    let at_us = clock_us();
    let status = Box::new(figures(&behaviour, 0));
    let members = vec![member("mock", true), member("other", false)];
    let badge = (!behaviour.is_read_only).then(|| "tab.proof".to_owned());
    let snapshot = ServerMessage::Snapshot { at_us, status, members, entries: vec![entry(0)], badge };
    socket.send(text(&snapshot)).await?;
    if let Some(frame) = behaviour.frame {
        socket.send(frame).await?;
        while let Some(Ok(_)) = socket.next().await {}
        return Ok(());
    }
    let mut beats = interval(behaviour.every);
    beats.set_missed_tick_behavior(MissedTickBehavior::Burst);
    let mut count = 0;
    loop {
        tokio::select! {
            _ = beats.tick() => {
                count += 1;
                let at_us = clock_us() + behaviour.step_us;
                let status = Box::new(figures(&behaviour, count));
                // A change between the two clicks of a delete would disable the confirmation.
                let entries = if count % 5 == 0 && behaviour.rejection.is_none() { vec![entry(count)] } else { Vec::new() };
                let update = ServerMessage::Update { at_us, status, members: Vec::new(), entries, gone: Vec::new() };
                socket.feed(text(&update)).await?;
                if behaviour.records > 0 {
                    let records = (0..behaviour.records).map(|number| record(at_us, number)).collect();
                    socket.feed(text(&ServerMessage::Trace { facts: None, records, dropped: behaviour.dropped })).await?;
                }
                socket.flush().await?;
                updates_sent.fetch_add(1, Ordering::Relaxed);
            }
            received = socket.next() => match received {
                Some(Ok(Message::Text(request))) => {
                    let Ok(Request { id, .. }) = serde_json::from_str::<Request>(&request) else { continue };
                    let why = behaviour.rejection.unwrap_or("the mock node has no data");
                    socket.send(text(&ServerMessage::Answer { id, reply: Reply::Refused(why.to_owned()) })).await?;
                }
                Some(Ok(_)) => {}
                Some(Err(_)) | None => return Ok(()),
            },
        }
    }
}

fn text(notice: &ServerMessage) -> Message {
    Message::text(serde_json::to_string(notice).expect("notices are serialisable"))
}

fn id(name: &str) -> NodeId {
    NodeId::new(name).expect("a valid name")
}

fn figures(behaviour: &Behaviour, count: u64) -> StatusView {
    let mut totals = Totals::default();
    totals.rounds = count;
    totals.sent_messages = 7 * count;
    totals.sent_bytes = 300 * count;
    let mut view = StatusView::new(id("mock"), behaviour.cluster.to_owned(), Generation(1));
    view.incarnation = Incarnation(1);
    view.status = Status::Alive;
    view.sync = serde_json::from_str(r#"{"state": "synced", "ready": true}"#).ok();
    view.address = Some("ws://127.0.0.1:1/gossip".to_owned());
    view.version = env!("CARGO_PKG_VERSION").to_owned();
    view.pid = 1;
    view.uptime_ms = 1_000;
    view.at_us = 1;
    view.members = BTreeMap::from([(Status::Alive, 2)]);
    view.store.keys = 1;
    view.store.bytes = 9;
    view.store.version = count / 5;
    view.store.hash = format!("{:016x}", count / 5);
    view.totals = totals;
    view
}

fn member(name: &str, is_self: bool) -> MemberView {
    let mut view = MemberView::new(id(name), Status::Alive, Generation(1), Incarnation(1));
    view.is_self = is_self;
    view.linked = !is_self;
    view
}

fn entry(count: u64) -> EntryView {
    let mut view = EntryView::new("kept".to_owned(), Kind::Register, count.into());
    view.author = Some(id("mock"));
    view.stamp_us = Some(1);
    view
}

fn record(at_us: u64, number: u64) -> TraceRecord {
    let event = match number % 2 {
        0 => Event::LinkUp { peer: id("other"), dialed: true },
        _ => Event::Round { number },
    };
    TraceRecord {
        at: Instant::from_micros(at_us + number),
        node: Some(id("mock")),
        event: TraceEvent::Node(event),
    }
}
