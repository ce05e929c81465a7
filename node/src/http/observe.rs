//! `/observe`: the WebSocket that the dashboard uses.
//!
//! The node sends a snapshot, followed by updates and trace records at most ten times per second. It replies
//! to requests in between. A slow observer receives the latest state with a delay, and is sent the number of
//! trace records that it missed.

use super::authentication::Authenticator;
use super::authorization::Permissions;
use super::fragments::send_in_fragments;
use super::keys::entry_of;
use super::pending_queries::{PendingQueries, QueryResult};
use super::policy::{Policy, ScopeRule};
use super::problem::{Failure, problem};
use super::quota::{Permit, Quota};
use super::routes::Routes;
use super::upgrade::{Socket, close, upgrade};
use super::{peers, trace};
use crate::handle::NodeHandle;
use crate::net::address::{OBSERVE_PATH, is_loopback};
use crate::observability::events::Start;
use crate::observability::subscription::Subscription;
use crate::read::{Interrupted, Reader, Scan};
use crate::runtime::convert;
use crate::runtime::gate::SyncRequirement;
use crate::runtime::store_driver::status;
use crate::write::{ChangeError, Condition, ValidatedChange, to_store_value};
use axum::Extension;
use axum::extract::State;
use axum::http::StatusCode;
use axum::response::Response;
use bytes::Bytes;
use futures_util::{FutureExt, SinkExt, StreamExt};
use rumormill_api::exact::{Command, EntryView, Reply, ServerMessage, TimedRequest};
use rumormill_api::{ArrivalRequest, FactList, Gone, MemberView, OBSERVE_SUBPROTOCOL, Role, StatusView};
use rumormill_core::store::VALUE_BYTES_MAX;
use rumormill_core::{Address, CloseCode, NodeId, TraceRecord};
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, LazyLock};
use std::time::Duration;
use tokio::sync::broadcast::{self, error::TryRecvError};
use tokio::time::{Instant, MissedTickBehavior, interval, timeout};
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::tungstenite::protocol::WebSocketConfig;
use tokio_tungstenite::tungstenite::protocol::frame::Utf8Bytes;
use tracing::{debug, info};

/// Maximum number of concurrent observers per process, without the reserve for tokens that have few of them.
pub const OBSERVERS_MAX: usize = 64;

/// Maximum size of an observer's request in bytes. It fits the largest value with escaping.
pub const REQUEST_BYTES_MAX: usize = 8 * VALUE_BYTES_MAX;

/// Minimum interval between updates.
const TICK: Duration = Duration::from_millis(100);

/// Maximum interval between updates.
const HEARTBEAT: Duration = Duration::from_secs(1);

/// Maximum number of concurrent queries from one observer to other members.
const QUERIES_MAX: usize = 64;

/// Interval between WebSocket pings. Browsers respond to them automatically.
const PING_INTERVAL: Duration = Duration::from_secs(15);

/// Time limit for an observer to respond to a ping (three ping intervals). It is then disconnected to free
/// its slot.
const SILENCE_MAX: Duration = Duration::from_secs(45);

/// Maximum number of members for which an observer gets a failover token.
const PASSES_MAX: usize = 64;

/// Maximum number of trace records in one message.
const TRACE_BATCH_MAX: usize = 512;

/// Time limit for a write to an observer that is not reading. The observer is then disconnected.
const WRITE_TIMEOUT: Duration = Duration::from_secs(20);

const BUFFER_BYTES: usize = 16 * 1024;

const SUBPROTOCOLS: &[&str] = &[OBSERVE_SUBPROTOCOL];

static SLOTS: LazyLock<Arc<Quota>> = LazyLock::new(|| Quota::new(OBSERVERS_MAX));

pub(super) fn routes() -> Routes {
    Routes::new().get(
        OBSERVE_PATH,
        observe,
        Policy::new(Role::Read, ScopeRule::Filtered, SyncRequirement::Revocations),
    )
}

async fn observe(
    State(node): State<NodeHandle>,
    Extension(authenticator): Extension<Authenticator>,
    request: axum::extract::Request,
) -> Result<Response, Failure> {
    let upgrade = upgrade(request, "the observer endpoint for dashboards", SUBPROTOCOLS)?;
    let permissions = upgrade.permissions();
    let Some(permit) = SLOTS.acquire(permissions.token_id()) else {
        let detail = format!("the limit of {OBSERVERS_MAX} observers is reached; close one and retry");
        return Err(problem(StatusCode::SERVICE_UNAVAILABLE, "busy", "Too many observers", detail));
    };
    let remote = upgrade.remote();
    let badge = permissions.can_join().then(|| authenticator.issue_badge());
    let config = WebSocketConfig::default()
        .read_buffer_size(BUFFER_BYTES)
        .write_buffer_size(BUFFER_BYTES)
        .max_message_size(Some(REQUEST_BYTES_MAX))
        .max_frame_size(Some(REQUEST_BYTES_MAX));
    Ok(upgrade.open(config, async move |socket| {
        info!(node = %node.id(), %remote, "an observer connected");
        let end = serve(node.clone(), socket, authenticator, permissions, badge, permit).await;
        info!(node = %node.id(), %remote, because = end.as_str(), "an observer disconnected");
    }))
}

/// The reason that an observer's connection ended.
#[derive(Debug, Clone, Copy)]
enum CloseReason {
    Gone,
    Slow,
    Silent,
    NodeStops,
    BadRequest,
    Invalidated,
}

impl From<Interrupted> for CloseReason {
    fn from(error: Interrupted) -> Self {
        match error {
            Interrupted::Stopped(_) => Self::NodeStops,
            Interrupted::Invalidated(_) => Self::Invalidated,
            Interrupted::Overrun => Self::Slow,
        }
    }
}

impl CloseReason {
    fn as_str(self) -> &'static str {
        match self {
            Self::Gone => "the observer closed the connection",
            Self::Slow => "the observer stopped reading",
            Self::Silent => "the observer did not respond to pings",
            Self::NodeStops => "the node is stopping",
            Self::BadRequest => "the observer sent an invalid request",
            Self::Invalidated => "the key or token is no longer valid",
        }
    }
}

async fn serve(
    node: NodeHandle,
    socket: Socket,
    authenticator: Authenticator,
    permissions: Permissions,
    badge: Option<String>,
    permit: Permit,
) -> CloseReason {
    let mut observer = match Observer::start(node, socket, authenticator, permissions).await {
        Ok(observer) => observer,
        Err(error) => return error.into(),
    };
    let end = match observer.run(badge).await {
        Ok(never) => match never {},
        Err(end) => end,
    };
    let mut socket = observer.socket;
    if let CloseReason::NodeStops = end {
        let node = observer.node.id().clone();
        let reason = "the node is stopping".to_owned();
        let goodbye = socket.feed(encode(&ServerMessage::Goodbye { node, reason }));
        // The observer may already have disconnected.
        let _ = timeout(crate::net::link::CLOSE_TIMEOUT, goodbye).await;
    }
    let code = if let CloseReason::BadRequest = end { CloseCode::Malformed } else { CloseCode::GoingAway };
    close(&mut socket, code, end.as_str()).await;
    drop(permit);
    end
}

enum Never {}

struct Observer {
    node: NodeHandle,
    reader: Reader,
    socket: Socket,
    authenticator: Authenticator,
    permissions: Permissions,
    subscription: Arc<Subscription>,
    trace: broadcast::Receiver<TraceRecord>,
    /// The number of the store's facts that precede those still to be sent.
    fact_count: u64,
    /// The member list as last sent to the observer.
    members: BTreeMap<NodeId, MemberView>,
    /// Whether a member has appeared or changed since failover tokens were last sent.
    has_member_changes: bool,
    /// The members for which the observer has a failover token.
    members_with_token: BTreeSet<NodeId>,
    updated_at: Instant,
    /// The time of the oldest unanswered ping.
    unanswered_ping_at: Option<Instant>,
    queries: PendingQueries,
}

/// The part of a snapshot or an update that describes the node and the cluster.
struct Overview {
    at_us: u64,
    status: Box<StatusView>,
    members: Vec<MemberView>,
}

impl Observer {
    async fn start(
        node: NodeHandle,
        socket: Socket,
        authenticator: Authenticator,
        permissions: Permissions,
    ) -> Result<Self, Interrupted> {
        let reader = permissions.reader(&node);
        let subscription = reader.subscribe(&reader.select(""), Start::Now).await?.subscription;
        let (trace, fact_count) = node
            .call(|driver| {
                let now = driver.now();
                (driver.listener.observe(&mut driver.engine, now), driver.engine.state().fact_count())
            })
            .await?;
        Ok(Self {
            node: node.with_author(permissions.name()),
            reader: reader.clone(),
            socket,
            authenticator,
            permissions,
            subscription,
            trace,
            fact_count,
            members: BTreeMap::new(),
            has_member_changes: false,
            members_with_token: BTreeSet::new(),
            updated_at: Instant::now(),
            unanswered_ping_at: None,
            queries: PendingQueries::new(reader),
        })
    }

    async fn run(&mut self, badge: Option<String>) -> Result<Never, CloseReason> {
        if self.permissions.is_token_new
            && let Some(token) = self.permissions.token.clone()
        {
            self.send_message(&ServerMessage::Token { token, at: None }).await?;
        }
        self.send_snapshot(badge).await?;
        let mut ping = interval(PING_INTERVAL);
        let mut tick = interval(TICK);
        tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let node = self.node.clone();
        let stopping = node.stopping();
        tokio::pin!(stopping);
        loop {
            tokio::select! {
                _ = tick.tick() => {
                    self.update().await?;
                    self.send_failover_tokens().await?;
                    self.send_trace().await?;
                    self.send_facts().await?;
                }
                _ = ping.tick() => {
                    // A pong may have arrived while a long update was being sent.
                    if let Some(message) = self.socket.next().now_or_never() {
                        self.unanswered_ping_at = None;
                        self.receive(message).await?;
                    }
                    if self.unanswered_ping_at.is_some_and(|unanswered_ping_at| unanswered_ping_at.elapsed() >= SILENCE_MAX) {
                        return Err(CloseReason::Silent);
                    }
                    self.unanswered_ping_at.get_or_insert_with(Instant::now);
                    self.send(Message::Ping(Bytes::new())).await?;
                }
                message = self.socket.next() => {
                    self.unanswered_ping_at = None;
                    self.receive(message).await?;
                }
                Some(QueryResult { message, turn }) = self.queries.next() => {
                    self.send(text(message)).await?;
                    drop(turn);
                }
                () = &mut stopping => return Err(CloseReason::NodeStops),
            }
        }
    }

    async fn update(&mut self) -> Result<(), CloseReason> {
        if !self.subscription.changes().has_events && self.updated_at.elapsed() < HEARTBEAT {
            return Ok(());
        }
        self.updated_at = Instant::now();
        loop {
            let mut entries = Vec::new();
            let mut gone = Vec::new();
            let page = self.reader.page_of_changes(&self.subscription).await?;
            for event in page.items {
                match event.entry {
                    Some(entry) => entries.push(entry.base),
                    None => gone.push(Gone { key: event.key, kind: event.kind }),
                }
            }
            self.send_update(entries, gone).await?;
            if self.subscription.changes().batch.is_empty() {
                return Ok(());
            }
        }
    }

    /// Sends the first page of entries as a snapshot, and each further page as an update.
    async fn send_snapshot(&mut self, badge: Option<String>) -> Result<(), CloseReason> {
        let mut scan = Scan::new(&self.reader, self.reader.select(""));
        let entries = scan.next_page().await?;
        let Overview { at_us, status, members } = self.overview().await?;
        self.send_message(&ServerMessage::Snapshot { at_us, status, members, entries, badge }).await?;
        while !scan.is_done() {
            let entries = scan.next_page().await?;
            self.send_update(entries, Vec::new()).await?;
        }
        Ok(())
    }

    async fn send_update(&mut self, entries: Vec<EntryView>, gone: Vec<Gone>) -> Result<(), CloseReason> {
        let Overview { at_us, status, members } = self.overview().await?;
        self.send_message(&ServerMessage::Update { at_us, status, members, entries, gone }).await
    }

    /// Reads the node's status, and the members that differ from the observer's list.
    async fn overview(&mut self) -> Result<Overview, Interrupted> {
        let read = self.node.call(|driver| Overview {
            at_us: driver.engine.state().unix(driver.now()).as_micros(),
            status: Box::new(status(driver)),
            members: convert::members(&driver.engine, driver.now()),
        });
        let mut overview = read.await?;
        *overview.status = self.reader.redact(*overview.status)?;
        overview.members.retain(|member| self.members.get(&member.id) != Some(member));
        for member in &overview.members {
            let before = self.members.insert(member.id.clone(), member.clone());
            let is_active = member.status.is_active();
            let is_same = |before: MemberView| {
                before.address == member.address && before.status.is_active() == is_active
            };
            if !before.is_some_and(is_same) {
                self.members_with_token.remove(&member.id);
                self.has_member_changes = true;
            }
        }
        Ok(overview)
    }

    /// Sends failover tokens for other members to an observer that authenticated with a token, so that it can
    /// reconnect if this node stops.
    ///
    /// Only members on this machine qualify. Remote members reject tokens over plain HTTP, where an
    /// eavesdropper could read them.
    async fn send_failover_tokens(&mut self) -> Result<(), CloseReason> {
        if !self.has_member_changes {
            return Ok(());
        }
        let Some(token) = &self.permissions.token else { return Ok(()) };
        self.has_member_changes = false;
        let others = self.members.values().filter(|member| {
            let address = member.address.as_deref().and_then(|address| Address::new(address).ok());
            let is_other = member.id != *self.node.id() && !self.members_with_token.contains(&member.id);
            is_other && member.status.is_active() && address.is_some_and(|at| is_loopback(at.host()))
        });
        let passes: Vec<(NodeId, String)> = others
            .take(PASSES_MAX - self.members_with_token.len())
            .filter_map(|member| {
                Some((member.id.clone(), self.authenticator.issue_failover_token(token, &member.id)?))
            })
            .collect();
        for (id, token) in passes {
            self.members_with_token.insert(id.clone());
            self.send_message(&ServerMessage::Token { token, at: Some(id) }).await?;
        }
        Ok(())
    }

    async fn send_trace(&mut self) -> Result<(), CloseReason> {
        loop {
            let mut records = Vec::new();
            let mut dropped = 0;
            while records.len() < TRACE_BATCH_MAX {
                match self.trace.try_recv() {
                    Ok(record) => records.push(record),
                    // A drop count refers to the gap before a message's records, so each gap starts a new
                    // message.
                    Err(TryRecvError::Lagged(missed)) if records.is_empty() => dropped += missed,
                    Err(TryRecvError::Lagged(missed)) => {
                        self.send_records(records, dropped).await?;
                        records = Vec::new();
                        dropped = missed;
                    }
                    Err(TryRecvError::Empty | TryRecvError::Closed) => break,
                }
            }
            if records.is_empty() && dropped == 0 {
                return Ok(());
            }
            let is_last = records.len() < TRACE_BATCH_MAX;
            self.send_records(records, dropped).await?;
            if is_last {
                return Ok(());
            }
        }
    }

    async fn send_records(&mut self, records: Vec<TraceRecord>, dropped: u64) -> Result<(), CloseReason> {
        let records = self.reader.redact(records)?;
        if records.is_empty() && dropped == 0 {
            return Ok(());
        }
        self.send_message(&ServerMessage::Trace { records, dropped }).await
    }

    /// Sends the new facts in a `trace` message without records, because released observers reject unknown
    /// messages but ignore unknown fields.
    async fn send_facts(&mut self) -> Result<(), CloseReason> {
        #[derive(Serialize)]
        #[serde(rename_all = "kebab-case")]
        enum FactMessage {
            Trace { facts: FactList, records: [(); 0], dropped: u64 },
        }
        let (facts, count) = trace::facts_after(&self.reader, self.fact_count).await?;
        self.fact_count = count;
        if facts.records.is_empty() {
            return Ok(());
        }
        self.send(encode(&FactMessage::Trace { facts, records: [], dropped: 0 })).await
    }

    async fn receive(
        &mut self,
        message: Option<Result<Message, tokio_tungstenite::tungstenite::Error>>,
    ) -> Result<(), CloseReason> {
        match message {
            Some(Ok(Message::Text(text))) => match serde_json::from_str::<TimedRequest>(&text) {
                Ok(TimedRequest { id, command, ttl_ms, deadline_us }) => {
                    let role = self.permissions.role.unwrap_or(Role::Metrics);
                    let reply = match command {
                        _ if let Err(refusal) = self.permissions.check_command(&command) => {
                            Reply::Refused(refusal.detail())
                        }
                        _ if is_past_deadline(&self.node, deadline_us).await => {
                            Reply::Refused("the request arrived after its deadline".to_owned())
                        }
                        _ if ttl_ms.is_some() && !matches!(command, Command::Set { .. }) => {
                            Reply::Refused("only `set` takes `ttl_ms`".to_owned())
                        }
                        Command::Query { .. } | Command::Configure { .. }
                            if self.queries.len() >= QUERIES_MAX =>
                        {
                            too_many_queries()
                        }
                        Command::Query { at, query } => {
                            let reader = self.reader.clone();
                            self.queries
                                .spawn(id, &at, |turn| peers::query(reader, at.clone(), query, role, turn));
                            return Ok(());
                        }
                        Command::Configure { at, changes } => {
                            let reader = self.reader.clone();
                            self.queries
                                .spawn(id, &at, |_| peers::configure(reader, at.clone(), changes, role));
                            return Ok(());
                        }
                        ask => {
                            execute_write(&self.node, &self.reader, ask, ttl_ms.map(Duration::from_millis))
                                .await
                        }
                    };
                    // An observer that has the response to a write also knows the write's identity.
                    self.send_facts().await?;
                    self.send_message(&ServerMessage::Answer { id, reply }).await
                }
                Err(error) => match serde_json::from_str(&text) {
                    Ok(request) => self.query_arrival(request).await,
                    Err(_) => self.refuse(&text, &error).await,
                },
            },
            Some(Ok(Message::Binary(_)) | Err(tokio_tungstenite::tungstenite::Error::Capacity(_))) => {
                Err(CloseReason::BadRequest)
            }
            Some(Ok(Message::Ping(_) | Message::Pong(_) | Message::Frame(_))) => Ok(()),
            Some(Ok(Message::Close(_)) | Err(_)) | None => Err(CloseReason::Gone),
        }
    }

    async fn query_arrival(&mut self, request: ArrivalRequest) -> Result<(), CloseReason> {
        let id = request.id;
        if self.queries.len() >= QUERIES_MAX {
            return self.send_message(&ServerMessage::Answer { id, reply: too_many_queries() }).await;
        }
        let at = request.at.clone();
        let reader = self.reader.clone();
        self.queries.spawn(id, &at, |_| peers::query_write_arrival(reader, request));
        Ok(())
    }

    /// Replies with an error to a malformed request that has an ID, and otherwise closes the connection.
    ///
    /// Released dashboards match on the prefix "not a request", so it must not change.
    async fn refuse(&mut self, text: &str, error: &serde_json::Error) -> Result<(), CloseReason> {
        debug!(%error, "an observer sent an invalid request");
        let id = serde_json::from_str::<serde_json::Value>(text).ok().and_then(|value| value["id"].as_u64());
        match id {
            Some(id) => {
                let reply = Reply::Refused(format!("not a request: {error}"));
                self.send_message(&ServerMessage::Answer { id, reply }).await
            }
            None => Err(CloseReason::BadRequest),
        }
    }

    async fn send_message(&mut self, notice: &ServerMessage) -> Result<(), CloseReason> {
        self.send(encode(notice)).await
    }

    async fn send(&mut self, message: Message) -> Result<(), CloseReason> {
        match timeout(WRITE_TIMEOUT, send_in_fragments(&mut self.socket, message)).await {
            Ok(Ok(())) => Ok(()),
            Ok(Err(_)) => Err(CloseReason::Gone),
            Err(_) => Err(CloseReason::Slow),
        }
    }
}

fn too_many_queries() -> Reply {
    Reply::Refused(format!("{QUERIES_MAX} queries to other members are already in progress; retry later"))
}

/// Returns `true` if the deadline has passed on the clock that the node reports to observers.
async fn is_past_deadline(node: &NodeHandle, deadline_us: Option<u64>) -> bool {
    let Some(deadline_us) = deadline_us else { return false };
    let now = node.call(|driver| driver.engine.state().unix(driver.now())).await;
    now.is_ok_and(|now| now.as_micros() > deadline_us)
}

/// Executes an observer's write command.
async fn execute_write(node: &NodeHandle, reader: &Reader, ask: Command, ttl: Option<Duration>) -> Reply {
    let key = ask.key();
    let kind = ask.kind();
    let written = async { node.change_checked(key, validate_command(&ask, ttl)?, Condition::Always).await };
    let changed = match written.await {
        Ok((changed, _)) => changed,
        Err(why) => return Reply::Refused(why.to_string()),
    };
    let entry = match kind {
        Some(kind) => entry_of(reader, key, kind).await.ok(),
        None => None,
    };
    entry.map_or(Reply::Gone { changed }, Reply::Done)
}

fn validate_command(ask: &Command, ttl: Option<Duration>) -> Result<ValidatedChange, ChangeError> {
    Ok(match ask {
        Command::Set { value, .. } => ValidatedChange::set(to_store_value(value)?, ttl)?,
        Command::Put { value, .. } => ValidatedChange::Put(to_store_value(value)?),
        Command::Add { element, .. } => ValidatedChange::Add(to_store_value(element)?),
        Command::Remove { element, .. } => ValidatedChange::Remove(to_store_value(element)?),
        Command::Delete { .. } => ValidatedChange::Delete,
        Command::Increment { by, .. } => ValidatedChange::Increment(*by),
        Command::Query { .. } | Command::Configure { .. } => {
            unreachable!("the caller handles these commands")
        }
    })
}

fn encode(notice: &impl Serialize) -> Message {
    text(serde_json::to_vec(notice).expect("a server message always encodes").into())
}

fn text(json: Bytes) -> Message {
    Message::Text(Utf8Bytes::try_from(json).expect("JSON is UTF-8"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Node;
    use tokio::io::AsyncReadExt;
    use tokio::net::TcpStream;
    use tokio_tungstenite::client_async;
    use tokio_tungstenite::tungstenite::client::IntoClientRequest;

    #[tokio::test]
    async fn unresponsive_observer_is_disconnected() {
        let node = Node::builder().listen("127.0.0.1:0").start().await.expect("the node starts");
        let mut request =
            format!("ws://{}{OBSERVE_PATH}", node.local_addr()).into_client_request().expect("a URL");
        let spoken = OBSERVE_SUBPROTOCOL.parse().expect("a header's value");
        request.headers_mut().insert("sec-websocket-protocol", spoken);
        let stream = TcpStream::connect(node.local_addr()).await.expect("the node listens");
        let (mut socket, _) = client_async(request, stream).await.expect("the handshake succeeds");
        socket.next().await.expect("a snapshot").expect("a message");
        tokio::time::pause();
        // The client does not read, so it sends no pongs.
        tokio::time::sleep(SILENCE_MAX + 2 * PING_INTERVAL).await;
        let mut received = Vec::new();
        socket.into_inner().read_to_end(&mut received).await.expect("the node closes the connection");
        assert!(
            received.ends_with(CloseReason::Silent.as_str().as_bytes()),
            "{}",
            String::from_utf8_lossy(&received)
        );
    }
}
