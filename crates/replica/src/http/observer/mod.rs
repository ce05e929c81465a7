//! `/observe`: the part of a dashboard's WebSocket that does not depend on the node's state.

mod close_reason;

pub use close_reason::CloseReason;

use super::auth::authentication::Authenticator;
use super::auth::authorization::Permissions;
use super::fragments::send_in_fragments;
use super::problem::problem;
use super::quota::{Permit, Quota};
use super::upgrade::{Socket, close, validate_upgrade};
use crate::log;
use crate::net::address::is_loopback;
use crate::net::link::CLOSE_TIMEOUT;
use bytes::Bytes;
use futures_util::{FutureExt, SinkExt, StreamExt};
use hyper::{Request, Response, StatusCode};
use rumormill_api::exact::{Reply, ServerMessage};
use rumormill_api::{MemberView, OBSERVE_SUBPROTOCOL, Problem};
use rumormill_core::store::VALUE_BYTES_MAX;
use rumormill_core::{Address, CloseCode, NodeId};
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::{Arc, LazyLock};
use std::time::Duration;
use tokio::time::{Instant, Interval, MissedTickBehavior, interval, timeout};
use tokio_tungstenite::tungstenite::protocol::WebSocketConfig;
use tokio_tungstenite::tungstenite::protocol::frame::Utf8Bytes;
use tokio_tungstenite::tungstenite::{Error, Message};
use tracing::{debug, info};

/// Maximum number of concurrent observers per process, without the reserve for tokens that have few of them.
pub const OBSERVERS_MAX: usize = 64;

/// Maximum size of an observer's request in bytes. It fits the largest value with escaping.
pub const REQUEST_BYTES_MAX: usize = 8 * VALUE_BYTES_MAX;

const BUFFER_BYTES: usize = 16 * 1024;

const SUBPROTOCOLS: &[&str] = &[OBSERVE_SUBPROTOCOL];

static SLOTS: LazyLock<Arc<Quota>> = LazyLock::new(|| Quota::new("dashboard connections", OBSERVERS_MAX));

/// Minimum interval between updates.
const TICK: Duration = Duration::from_millis(100);

/// Maximum interval between updates.
const HEARTBEAT: Duration = Duration::from_secs(1);

/// Interval between WebSocket pings. Browsers respond to them automatically.
pub const PING_INTERVAL: Duration = Duration::from_secs(15);

/// Time limit for an observer to respond to a ping (three ping intervals). It is then disconnected to free
/// its slot.
pub const SILENCE_MAX: Duration = Duration::from_secs(45);

/// Maximum number of members for which an observer gets a failover token.
const PASSES_MAX: usize = 64;

/// Time limit for a write to an observer that is not reading. The observer is then disconnected.
const WRITE_TIMEOUT: Duration = Duration::from_secs(20);

/// Maximum number of concurrent queries from one observer to other members.
pub const QUERIES_MAX: usize = 64;

/// The connection of one observer.
pub struct Session {
    pub permissions: Permissions,
    node: NodeId,
    remote: SocketAddr,
    socket: Socket,
    authenticator: Authenticator,
    /// The member list as last sent to the observer.
    sent_members: BTreeMap<NodeId, MemberView>,
    /// Whether a member has appeared or changed since failover tokens were last sent.
    has_member_changes: bool,
    /// The members for which the observer has a failover token.
    members_with_failover_token: BTreeSet<NodeId>,
    last_update_sent_at: Instant,
    /// The time of the oldest unanswered ping.
    unanswered_ping_at: Option<Instant>,
    ping: Interval,
    tick: Interval,
    _permit: Permit,
}

/// The result of [`Session::wait`], which the caller passes to [`Session::handle`].
pub enum Wakeup {
    /// The caller may send updates.
    Tick,
    Ping,
    Received(Option<Result<Message, Error>>),
}

/// Responds to a request that the caller has admitted, and runs `serve` with its session. `serve` must end when the session's
/// credential becomes invalid, and then [close](Session::close) it.
pub fn accept<A, B: Default, F: Future<Output = ()> + Send>(
    node: NodeId,
    authenticator: Authenticator,
    request: Request<A>,
    serve: impl FnOnce(Session) -> F + Send + 'static,
) -> Result<Response<B>, Box<Problem>> {
    let upgrade = validate_upgrade(request, "the observer endpoint for dashboards", SUBPROTOCOLS)?;
    let permissions = upgrade.permissions();
    let Some(permit) = SLOTS.acquire(permissions.token_id()) else {
        let detail = format!("the limit of {OBSERVERS_MAX} observers is reached; close one and retry");
        return Err(problem(StatusCode::SERVICE_UNAVAILABLE, "busy", "Too many observers", detail));
    };
    let remote = upgrade.remote();
    let config = WebSocketConfig::default()
        .read_buffer_size(BUFFER_BYTES)
        .write_buffer_size(BUFFER_BYTES)
        .max_message_size(Some(REQUEST_BYTES_MAX))
        .max_frame_size(Some(REQUEST_BYTES_MAX));
    Ok(upgrade.open(config, move |socket| {
        info!(target: log::TARGET, %node, %remote, "an observer connected");
        let mut tick = interval(TICK);
        tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
        serve(Session {
            permissions,
            node,
            remote,
            socket,
            authenticator,
            sent_members: BTreeMap::new(),
            has_member_changes: false,
            members_with_failover_token: BTreeSet::new(),
            last_update_sent_at: Instant::now(),
            unanswered_ping_at: None,
            ping: interval(PING_INTERVAL),
            tick,
            _permit: permit,
        })
    }))
}

impl Session {
    /// Sends the token for which the observer has exchanged a login code, if it has done so.
    pub async fn send_new_token(&mut self) -> Result<(), CloseReason> {
        if self.permissions.is_token_new
            && let Some(token) = self.permissions.token.clone()
        {
            self.send_message(&ServerMessage::Token { token, at: None }).await?;
        }
        Ok(())
    }

    /// Waits for a timer or a message. This is cancel safe.
    pub async fn wait(&mut self) -> Wakeup {
        tokio::select! {
            _ = self.tick.tick() => Wakeup::Tick,
            _ = self.ping.tick() => Wakeup::Ping,
            message = self.socket.next() => Wakeup::Received(message),
        }
    }

    /// Keeps the connection alive, and returns the text of a request if one has arrived.
    pub async fn handle(&mut self, wakeup: Wakeup) -> Result<Option<Utf8Bytes>, CloseReason> {
        match wakeup {
            Wakeup::Tick => Ok(None),
            Wakeup::Received(message) => self.on_message(message),
            Wakeup::Ping => {
                // A pong may have arrived while a long update was being sent.
                let request = match self.socket.next().now_or_never() {
                    Some(message) => self.on_message(message)?,
                    None => None,
                };
                if self.unanswered_ping_at.get_or_insert_with(Instant::now).elapsed() >= SILENCE_MAX {
                    return Err(CloseReason::Silent);
                }
                self.send(Message::Ping(Bytes::new())).await?;
                Ok(request)
            }
        }
    }

    fn on_message(
        &mut self,
        message: Option<Result<Message, Error>>,
    ) -> Result<Option<Utf8Bytes>, CloseReason> {
        self.unanswered_ping_at = None;
        match message {
            Some(Ok(Message::Text(text))) => Ok(Some(text)),
            Some(Ok(Message::Binary(_)) | Err(Error::Capacity(_))) => Err(CloseReason::BadRequest),
            Some(Ok(Message::Ping(_) | Message::Pong(_) | Message::Frame(_))) => Ok(None),
            Some(Ok(Message::Close(_)) | Err(_)) | None => Err(CloseReason::Gone),
        }
    }

    /// Returns `true` if the caller must send an update now, because it has changes or as a heartbeat.
    pub fn begin_update(&mut self, has_changes: bool) -> bool {
        let is_due = has_changes || self.last_update_sent_at.elapsed() >= HEARTBEAT;
        if is_due {
            self.last_update_sent_at = Instant::now();
        }
        is_due
    }

    /// Removes the members that the observer already knows. The caller must send the others.
    pub fn retain_changed_members(&mut self, members: &mut Vec<MemberView>) {
        members.retain(|member| self.sent_members.get(&member.id) != Some(member));
        for member in members.iter() {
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
    }

    /// Sends failover tokens for other members to an observer that authenticated with a token, so that it can
    /// reconnect if this node stops.
    ///
    /// Only members on this machine qualify. Remote members reject tokens over plain HTTP, where an
    /// eavesdropper could read them.
    pub async fn send_failover_tokens(&mut self) -> Result<(), CloseReason> {
        if !self.has_member_changes {
            return Ok(());
        }
        let Some(token) = &self.permissions.token else { return Ok(()) };
        self.has_member_changes = false;
        let others = self.sent_members.values().filter(|member| {
            let address = member.address.as_deref().and_then(|address| Address::new(address).ok());
            let is_other = member.id != self.node && !self.members_with_failover_token.contains(&member.id);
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

    /// Replies with an error to a malformed request that has an ID, and otherwise closes the connection.
    pub async fn reject_malformed_request(
        &mut self,
        text: &str,
        error: &serde_json::Error,
    ) -> Result<(), CloseReason> {
        debug!(target: log::TARGET, %error, "an observer sent an invalid request");
        let id = serde_json::from_str::<serde_json::Value>(text).ok().and_then(|value| value["id"].as_u64());
        match id {
            Some(id) => {
                let reply = Reply::Refused(format!("not a request: {error}"));
                self.send_message(&ServerMessage::Answer { id, reply }).await
            }
            None => Err(CloseReason::BadRequest),
        }
    }

    pub async fn send_message(&mut self, message: &ServerMessage) -> Result<(), CloseReason> {
        self.send(encode(message)).await
    }

    pub async fn send(&mut self, message: Message) -> Result<(), CloseReason> {
        match timeout(WRITE_TIMEOUT, send_in_fragments(&mut self.socket, message)).await {
            Ok(Ok(())) => Ok(()),
            Ok(Err(_)) => Err(CloseReason::Gone),
            Err(_) => Err(CloseReason::Slow),
        }
    }

    pub async fn close(mut self, reason: CloseReason) {
        if let CloseReason::NodeStops = reason {
            let goodbye =
                ServerMessage::Goodbye { node: self.node.clone(), reason: reason.as_str().to_owned() };
            // The observer may already have disconnected.
            let _ = timeout(CLOSE_TIMEOUT, self.socket.feed(encode(&goodbye))).await;
        }
        let code =
            if let CloseReason::BadRequest = reason { CloseCode::Malformed } else { CloseCode::GoingAway };
        close(&mut self.socket, code, reason.as_str()).await;
        info!(target: log::TARGET, node = %self.node, remote = %self.remote, because = reason.as_str(), "an observer disconnected");
    }
}

pub fn too_many_queries() -> Reply {
    Reply::Refused(format!("{QUERIES_MAX} queries to other members are already in progress; retry later"))
}

fn encode(message: &ServerMessage) -> Message {
    text_message(serde_json::to_vec(message).expect("a server message always encodes").into())
}

pub fn text_message(json: Bytes) -> Message {
    Message::Text(Utf8Bytes::try_from(json).expect("JSON is UTF-8"))
}
