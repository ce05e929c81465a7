//! The connection of one observer: sends the node's state and its changes.

use super::close_reason::CloseReason;
use crate::handle::NodeHandle;
use crate::http::api::peers::MemberCache;
use crate::http::api::pending_queries::{PendingQueries, QueryResult};
use crate::http::api::trace;
use crate::http::auth::authentication::Authenticator;
use crate::http::auth::authorization::Permissions;
use crate::http::fragments::send_in_fragments;
use crate::http::quota::Permit;
use crate::http::upgrade::{Socket, close};
use crate::net::address::is_loopback;
use crate::observability::subscription::Subscription;
use crate::read::{KeyScan, ReadInterrupted, ScopedReader};
use crate::runtime::events::WatchFrom;
use crate::runtime::status::brief_status;
use crate::trust::while_valid;
use bytes::Bytes;
use futures_util::{FutureExt, SinkExt, StreamExt};
use rumormill_agent::keys::convert;
use rumormill_api::exact::{EntryView, ServerMessage};
use rumormill_api::{Gone, MemberView, StatusView};
use rumormill_core::{Address, CloseCode, NodeId, TraceRecord};
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::broadcast::{self, error::TryRecvError};
use tokio::time::{Instant, MissedTickBehavior, interval, timeout};
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::tungstenite::protocol::frame::Utf8Bytes;

/// Minimum interval between updates.
const TICK: Duration = Duration::from_millis(100);

/// Maximum interval between updates.
const HEARTBEAT: Duration = Duration::from_secs(1);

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

pub(super) async fn serve_observer(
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
    let credential = observer.permissions.credential.clone();
    let end = match while_valid(credential.as_ref(), observer.run(badge)).await {
        Ok(Err(end)) => end,
        Err(_) => CloseReason::Invalidated,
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

pub(super) struct Observer {
    pub(super) node: NodeHandle,
    pub(super) reader: ScopedReader,
    socket: Socket,
    authenticator: Authenticator,
    pub(super) permissions: Permissions,
    subscription: Arc<Subscription>,
    trace: broadcast::Receiver<TraceRecord>,
    /// The number of the store's facts that precede those still to be sent.
    sent_fact_count: u64,
    /// The member list as last sent to the observer.
    sent_members: BTreeMap<NodeId, MemberView>,
    /// Whether a member has appeared or changed since failover tokens were last sent.
    has_member_changes: bool,
    /// The members for which the observer has a failover token.
    members_with_failover_token: BTreeSet<NodeId>,
    last_update_sent_at: Instant,
    /// The time of the oldest unanswered ping.
    unanswered_ping_at: Option<Instant>,
    pub(super) queries: PendingQueries,
    pub(super) member_cache: MemberCache,
}

/// The part of a snapshot or an update that describes the node and the cluster.
struct ClusterOverview {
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
    ) -> Result<Self, ReadInterrupted> {
        let reader = permissions.reader(&node);
        let subscription = reader.subscribe(&reader.select(""), WatchFrom::Now).await?.subscription;
        let (trace, fact_count) = node
            .call_driver(|driver| {
                let now = driver.now();
                (
                    driver.logic.events.subscribe_to_trace(driver.logic.agent.engine_mut(now), now),
                    driver.engine().state().fact_count(),
                )
            })
            .await?;
        Ok(Self {
            node: node.with_author(permissions.token_name()),
            reader: reader.clone(),
            socket,
            authenticator,
            permissions,
            subscription,
            trace,
            sent_fact_count: fact_count,
            sent_members: BTreeMap::new(),
            has_member_changes: false,
            members_with_failover_token: BTreeSet::new(),
            last_update_sent_at: Instant::now(),
            unanswered_ping_at: None,
            queries: PendingQueries::new(reader),
            member_cache: MemberCache::default(),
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
        let stopping = node.shutdown_requested();
        tokio::pin!(stopping);
        loop {
            tokio::select! {
                _ = tick.tick() => {
                    self.send_pending_updates().await?;
                    self.send_failover_tokens().await?;
                    self.send_trace().await?;
                    self.send_facts().await?;
                }
                _ = ping.tick() => {
                    // A pong may have arrived while a long update was being sent.
                    if let Some(message) = self.socket.next().now_or_never() {
                        self.unanswered_ping_at = None;
                        self.handle_message(message).await?;
                    }
                    if self.unanswered_ping_at.is_some_and(|unanswered_ping_at| unanswered_ping_at.elapsed() >= SILENCE_MAX) {
                        return Err(CloseReason::Silent);
                    }
                    self.unanswered_ping_at.get_or_insert_with(Instant::now);
                    self.send(Message::Ping(Bytes::new())).await?;
                }
                message = self.socket.next() => {
                    self.unanswered_ping_at = None;
                    self.handle_message(message).await?;
                }
                Some(QueryResult { encoded_reply, reply_slot }) = self.queries.next() => {
                    self.send(text_message(encoded_reply)).await?;
                    drop(reply_slot);
                }
                () = &mut stopping => return Err(CloseReason::NodeStops),
            }
        }
    }

    async fn send_pending_updates(&mut self) -> Result<(), CloseReason> {
        if !self.subscription.changes().has_events && self.last_update_sent_at.elapsed() < HEARTBEAT {
            return Ok(());
        }
        self.last_update_sent_at = Instant::now();
        loop {
            let mut entries = Vec::new();
            let mut gone = Vec::new();
            let page = self.reader.page_of_changes(&self.subscription).await?;
            for event in page.items {
                match event.entry {
                    Some(entry) => entries.push(entry),
                    None => gone.push(Gone { key: event.key, kind: event.kind }),
                }
            }
            self.send_update(entries, gone).await?;
            if self.subscription.changes().batch_being_sent.is_empty() {
                return Ok(());
            }
        }
    }

    /// Sends the first page of entries as a snapshot, and each further page as an update.
    async fn send_snapshot(&mut self, badge: Option<String>) -> Result<(), CloseReason> {
        // The dashboard must open on a leaf that has yet to reach a hub.
        let mut scan = KeyScan::new(&self.reader, self.reader.select("").watched()).allow_unmirrored();
        let entries = scan.next_page().await?;
        let ClusterOverview { at_us, status, members } = self.read_overview().await?;
        self.send_message(&ServerMessage::Snapshot { at_us, status, members, entries, badge }).await?;
        while !scan.is_done() {
            let entries = scan.next_page().await?;
            self.send_update(entries, Vec::new()).await?;
        }
        Ok(())
    }

    async fn send_update(&mut self, entries: Vec<EntryView>, gone: Vec<Gone>) -> Result<(), CloseReason> {
        let ClusterOverview { at_us, status, members } = self.read_overview().await?;
        self.send_message(&ServerMessage::Update { at_us, status, members, entries, gone }).await
    }

    /// Reads the node's status, and the members that differ from the observer's list.
    async fn read_overview(&mut self) -> Result<ClusterOverview, ReadInterrupted> {
        let read = self.node.call_driver(|driver| ClusterOverview {
            at_us: driver.engine().state().unix(driver.now()).as_micros(),
            status: Box::new(brief_status(driver)),
            members: convert::members(driver.engine(), driver.now()),
        });
        let mut overview = read.await?;
        *overview.status = self.reader.redact(*overview.status)?;
        overview.members.retain(|member| self.sent_members.get(&member.id) != Some(member));
        for member in &overview.members {
            let before = self.sent_members.insert(member.id.clone(), member.clone());
            let is_active = member.status.is_active();
            let is_same = |before: MemberView| {
                before.address == member.address && before.status.is_active() == is_active
            };
            if !before.is_some_and(is_same) {
                self.members_with_failover_token.remove(&member.id);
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
        let others = self.sent_members.values().filter(|member| {
            let address = member.address.as_deref().and_then(|address| Address::new(address).ok());
            let is_other =
                member.id != *self.node.id() && !self.members_with_failover_token.contains(&member.id);
            is_other && member.status.is_active() && address.is_some_and(|at| is_loopback(at.host()))
        });
        let passes: Vec<(NodeId, String)> = others
            .take(PASSES_MAX - self.members_with_failover_token.len())
            .filter_map(|member| {
                Some((member.id.clone(), self.authenticator.issue_failover_token(token, &member.id)?))
            })
            .collect();
        for (id, token) in passes {
            self.members_with_failover_token.insert(id.clone());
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
        self.send_message(&ServerMessage::Trace { facts: None, records, dropped }).await
    }

    pub(super) async fn send_facts(&mut self) -> Result<(), CloseReason> {
        let (facts, count) = trace::facts_after(&self.reader, self.sent_fact_count).await?;
        self.sent_fact_count = count;
        if facts.records.is_empty() {
            return Ok(());
        }
        self.send(encode(&ServerMessage::Trace { facts: Some(facts), records: Vec::new(), dropped: 0 })).await
    }

    pub(super) async fn send_message(&mut self, notice: &ServerMessage) -> Result<(), CloseReason> {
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

fn encode(notice: &impl Serialize) -> Message {
    text_message(serde_json::to_vec(notice).expect("a server message always encodes").into())
}

fn text_message(json: Bytes) -> Message {
    Message::Text(Utf8Bytes::try_from(json).expect("JSON is UTF-8"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Node;
    use crate::net::address::OBSERVE_PATH;
    use rumormill_api::OBSERVE_SUBPROTOCOL;
    use tokio::io::AsyncReadExt;
    use tokio::net::TcpStream;
    use tokio_tungstenite::client_async;
    use tokio_tungstenite::tungstenite::client::IntoClientRequest;

    #[tokio::test]
    async fn unresponsive_observer_is_disconnected() {
        let node = Node::test_builder().insecure().start().await.expect("the node starts");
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
