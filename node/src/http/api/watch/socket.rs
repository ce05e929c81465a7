//! The WebSocket transport of watches. Browsers can authenticate a WebSocket through its subprotocols, and do not
//! count it towards their limit of six HTTP connections to a host.
//!
//! Only the node sends messages. It flushes each page before it reads the next, so a slow client costs one page.

use super::heartbeat::Heartbeats;
use crate::client::KEEP_ALIVE_INTERVAL;
use crate::handle::NodeHandle;
use crate::http::problem::Failure;
use crate::read::ReadInterrupted;
use axum::extract::Request;
use axum::response::Response;
use bytes::Bytes;
use futures_util::{SinkExt, StreamExt};
use rumormill_core::CloseCode;
use rumormill_replica::http::auth::admission::Admission;
use rumormill_replica::http::fragments::{FRAGMENT_BYTES_MAX, send_chunks, send_in_fragments};
use rumormill_replica::http::problem::connection_limit_response;
use rumormill_replica::http::upgrade::{Socket, close, validate_upgrade};
use rumormill_replica::trust::invalidated;
use std::convert::Infallible;
use std::pin::pin;
use tokio::time::{Instant, sleep_until};
use tokio_tungstenite::tungstenite::protocol::WebSocketConfig;
use tokio_tungstenite::tungstenite::{Error, Message};
use tracing::debug;

const SUBPROTOCOLS: &[&str] = &["rumormill.watch.v1"];

/// Maximum size of a frame from the client, which needs only control frames of up to 125 bytes.
const INCOMING_BYTES_MAX: usize = 1_024;

const WRITE_BUFFER_BYTES: usize = 16 * 1_024;

/// Number of consecutive pings that a client may leave without a response.
const PENDING_PINGS_MAX: u32 = 3;

/// The producer of a watch's messages.
pub(super) trait Source: Send + 'static {
    /// Sends messages until the watch ends.
    fn send_to(self, socket: &mut WatchSocket) -> impl Future<Output = Result<Infallible, Closed>> + Send;
}

/// The reason that a watch ended.
#[derive(Debug, thiserror::Error)]
pub(super) enum Closed {
    #[error("the connection was closed")]
    Disconnected,
    #[error("the client reads too slowly")]
    Slow,
    #[error("the client did not respond to pings")]
    Unresponsive,
    #[error("a watch accepts no messages")]
    UnexpectedMessage,
    #[error("the node is stopping")]
    Stopping,
    #[error(transparent)]
    Interrupted(#[from] ReadInterrupted),
}

/// Responds to an upgrade request, and then sends the messages of `source`.
pub(super) fn respond(
    source: impl Source,
    heartbeats: Heartbeats,
    request: Request,
    admission: Admission,
    node: NodeHandle,
) -> Result<Response, Failure> {
    let upgrade = validate_upgrade(request, "a watch", SUBPROTOCOLS)?;
    if !admission.admit_watcher(&upgrade.permissions()) {
        return Ok(connection_limit_response());
    }
    let remote = upgrade.remote();
    let credential = upgrade.credential();
    let config = WebSocketConfig::default()
        .read_buffer_size(INCOMING_BYTES_MAX)
        .write_buffer_size(WRITE_BUFFER_BYTES)
        .max_message_size(Some(INCOMING_BYTES_MAX))
        .max_frame_size(Some(INCOMING_BYTES_MAX));
    Ok(upgrade.open(config, async move |socket| {
        let mut watch = WatchSocket {
            socket,
            next_ping_at: Instant::now() + KEEP_ALIVE_INTERVAL,
            unanswered_pings: 0,
            heartbeats,
            _admission: admission,
        };
        let reason = tokio::select! {
            biased;
            reason = invalidated(credential) => Closed::Interrupted(reason.into()),
            Err(reason) = source.send_to(&mut watch) => reason,
            () = node.shutdown_requested() => Closed::Stopping,
        };
        debug!(%remote, %reason, "a watch ended");
        let code = match reason {
            Closed::UnexpectedMessage => CloseCode::Malformed,
            _ => CloseCode::GoingAway,
        };
        close(&mut watch.socket, code, &reason.to_string()).await;
    }))
}

/// The open WebSocket of a watch.
pub(super) struct WatchSocket {
    socket: Socket,
    next_ping_at: Instant,
    /// The number of pings since the client's last pong.
    unanswered_pings: u32,
    heartbeats: Heartbeats,
    /// Keeps the socket counted as a connection and as a watch.
    _admission: Admission,
}

impl WatchSocket {
    /// Sends messages, and waits until the operating system has accepted them. The server's write timeout applies.
    pub(super) async fn send(&mut self, messages: Vec<Message>) -> Result<(), Closed> {
        for message in messages {
            let sent = if message.len() > FRAGMENT_BYTES_MAX {
                send_in_fragments(&mut self.socket, message).await
            } else {
                self.socket.feed(message).await
            };
            sent.map_err(|_| Closed::Disconnected)?;
        }
        self.flush().await
    }

    /// Sends the concatenated chunks as one text message, without keeping all of them in memory.
    pub(super) async fn send_chunks(&mut self, chunks: impl Iterator<Item = Vec<u8>>) -> Result<(), Closed> {
        send_chunks(&mut self.socket, chunks).await.map_err(|_| Closed::Disconnected)
    }

    /// Handles pings and incoming frames until `next` resolves.
    pub(super) async fn wait_for<T>(&mut self, next: impl Future<Output = T>) -> Result<T, Closed> {
        let mut next = pin!(next);
        loop {
            tokio::select! {
                frame = self.socket.next() => self.on_frame(frame).await?,
                () = sleep_until(self.next_ping_at) => self.ping().await?,
                _ = self.heartbeats.next() => self.send(vec![Message::text(r#"{"event":"heartbeat"}"#)]).await?,
                value = &mut next => return Ok(value),
            }
        }
    }

    async fn on_frame(&mut self, frame: Option<Result<Message, Error>>) -> Result<(), Closed> {
        match frame {
            // The library has queued a pong. Without a flush, a client that never reads could grow that queue.
            Some(Ok(Message::Ping(_))) => self.flush().await,
            Some(Ok(Message::Pong(_))) => {
                self.unanswered_pings = 0;
                Ok(())
            }
            Some(Ok(Message::Text(_) | Message::Binary(_)) | Err(Error::Capacity(_))) => {
                Err(Closed::UnexpectedMessage)
            }
            _ => Err(Closed::Disconnected),
        }
    }

    async fn ping(&mut self) -> Result<(), Closed> {
        if self.unanswered_pings == PENDING_PINGS_MAX {
            return Err(Closed::Unresponsive);
        }
        self.unanswered_pings += 1;
        self.next_ping_at = Instant::now() + KEEP_ALIVE_INTERVAL;
        self.send(vec![Message::Ping(Bytes::new())]).await
    }

    async fn flush(&mut self) -> Result<(), Closed> {
        self.socket.flush().await.map_err(|_| Closed::Disconnected)
    }
}
