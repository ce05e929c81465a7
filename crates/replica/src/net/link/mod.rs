//! Runs each gossip link as a task that sends and receives WebSocket frames, including the close code and
//! reason.
//!
//! Inbound and outbound links use the same code, and `dial` opens the outbound ones. The engine interprets
//! the frames and decides which links should exist.

mod dial;
mod fragments;
mod socket;
mod tail_probe;
mod writer;

#[cfg(feature = "testing")]
pub(crate) use dial::CONNECT_TIMEOUT;
pub use dial::{DialError, Dialler, OutboundConnection, Rejection, dial};
pub use socket::socket_config;
pub use writer::QueuedFrame;

use super::faults::NetworkPath;
use super::progress::ReadProgress;
use crate::clock::ClockOffset;
use crate::trust::{Credential, invalidated};
use bytes::Bytes;
use fragments::Fragmenter;
use futures_util::future::BoxFuture;
use futures_util::{FutureExt, SinkExt, Stream};
use rumormill_core::engine::LinkFailure;
use rumormill_core::transport::CONTROL_FRAMES_MAX;
use rumormill_core::wire::{CloseReason, FRAME_BYTES_MAX};
use rumormill_core::{Address, CloseCode, Codec, LinkId};
use std::borrow::Cow;
use std::future::poll_fn;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::error::{CapacityError, ProtocolError};
use tokio_tungstenite::tungstenite::protocol::CloseFrame;
use tokio_tungstenite::tungstenite::protocol::frame::Utf8Bytes;
use tokio_tungstenite::tungstenite::{Error, Message};
use writer::FrameWriter;

/// Maximum number of frames in a link's send queue. It equals the number of frames that the engine emits
/// before it closes a link as stalled.
pub(crate) const LINK_QUEUE_MAX: usize = CONTROL_FRAMES_MAX;

/// Time limit for a closing link to flush its queue and for the peer to close its end. It allows several
/// round trips on any network.
pub(crate) const CLOSE_TIMEOUT: Duration = Duration::from_secs(2);

/// An event that a link task reports to the driver.
#[derive(Debug)]
pub enum LinkEvent {
    /// An outbound link is established. See [`OutboundConnection::clock_offset`].
    Up { link: LinkId, codec: Codec, clock_offset: Option<ClockOffset>, peer_version: Option<String> },
    /// A frame was received.
    Received { link: LinkId, frame: Bytes },
    /// A frame is arriving slowly.
    Progress { link: LinkId },
    /// The peer violated the transport protocol.
    Broke { link: LinkId, refusal: CloseReason },
    /// The given number of frames were written to the socket.
    Sent { link: LinkId, frames: u16 },
    /// The peer closed the link with a Rumormill close code.
    Closed { link: LinkId, refusal: CloseReason },
    /// The link failed or was closed without a request from this node.
    Down {
        link: LinkId,
        failure: Option<LinkFailure>,
        reason: Cow<'static, str>,
        rejection: Option<Rejection>,
    },
}

/// The driver's handle to a link task.
#[derive(Debug)]
pub struct LinkCommands {
    /// The send queue.
    pub outgoing_frames: mpsc::Sender<QueuedFrame>,
    /// Requests that the task flush the queue and close the link.
    pub close_request: oneshot::Sender<CloseReason>,
}

/// The receiving side of [`LinkCommands`].
#[derive(Debug)]
pub struct LinkInbox {
    pub outgoing_frames: mpsc::Receiver<QueuedFrame>,
    pub close_request: oneshot::Receiver<CloseReason>,
}

/// The channels between a driver and the task of one of its links.
#[derive(Debug)]
pub struct LinkEnd {
    pub link: LinkId,
    pub inbox: LinkInbox,
    pub reports: mpsc::Sender<LinkEvent>,
}

/// Returns the task of a link to an address. It replaces `dial` and `run_link` in a test cluster.
pub type LinkOpener = Box<dyn Fn(Address, LinkEnd) -> BoxFuture<'static, ()> + Send>;

impl LinkInbox {
    /// Resolves when a close is requested or the driver has stopped. It consumes the request, so use it only
    /// before the link is established.
    pub async fn closed(&mut self) {
        // Both outcomes end the link.
        let _ = (&mut self.close_request).await;
    }
}

pub(crate) fn command_channels() -> (LinkCommands, LinkInbox) {
    let (frames, frames_end) = mpsc::channel(LINK_QUEUE_MAX);
    let (close, close_end) = oneshot::channel();
    (
        LinkCommands { outgoing_frames: frames, close_request: close },
        LinkInbox { outgoing_frames: frames_end, close_request: close_end },
    )
}

/// External conditions that end a link: an injected network partition, or a credential that becomes invalid.
#[derive(Debug, Default)]
pub struct CloseConditions {
    pub network_path: Option<NetworkPath>,
    pub credential: Option<Credential>,
}

impl CloseConditions {
    /// Resolves with the reason when one of the conditions occurs.
    async fn wait_for_any(self) -> Cow<'static, str> {
        let network_path = async {
            match self.network_path {
                Some(mut network_path) => network_path.wait_for_partition().await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            () = network_path => "disconnected by an injected network partition".into(),
            _ = invalidated(self.credential) => "the key or token of this connection is no longer valid".into(),
        }
    }
}

/// Transfers frames until the link ends. Reports the cause to the driver, unless the driver requested the
/// close.
pub(crate) async fn run_link<T: AsyncRead + AsyncWrite + Unpin>(
    link: LinkId,
    codec: Codec,
    mut socket: WebSocketStream<T>,
    mut progress: ReadProgress,
    mut inbox: LinkInbox,
    reports: mpsc::Sender<LinkEvent>,
    close_conditions: CloseConditions,
) {
    let cut = close_conditions.wait_for_any();
    tokio::pin!(cut);
    let mut writer = FrameWriter::new(codec);
    let (failure, reason) = loop {
        let step = tokio::select! {
            biased;
            why = &mut cut => LinkStep::Termination(None, why),
            step = poll_fn(|cx| poll_step(cx, &mut socket, &mut progress, codec, &mut inbox, &mut writer)) => step,
        };
        let report = match step {
            LinkStep::Received(Ok(frame)) => LinkEvent::Received { link, frame },
            LinkStep::Received(Err(refusal)) => {
                // The rest of the stream is unreadable. The engine chooses the close code.
                if reports.send(LinkEvent::Broke { link, refusal }).await.is_ok()
                    && let Ok(refusal) = (&mut inbox.close_request).await
                {
                    flush_and_close(socket, writer.fragmenter, inbox, Some(refusal)).await;
                }
                return;
            }
            LinkStep::Progress => LinkEvent::Progress { link },
            LinkStep::Sent(frames) => LinkEvent::Sent { link, frames },
            LinkStep::Close(refusal) => {
                return flush_and_close(socket, writer.fragmenter, inbox, Some(refusal)).await;
            }
            LinkStep::Abandoned => return,
            LinkStep::Termination(failure, reason) => break (failure, reason),
            LinkStep::Closed(frame) => {
                if reports.send(closed_by_peer(link, frame)).await.is_ok() {
                    flush_and_close(socket, writer.fragmenter, inbox, None).await;
                }
                return;
            }
        };
        if reports.send(report).await.is_err() {
            return;
        }
    };
    // Sending fails only if the driver has stopped.
    let _ = reports.send(LinkEvent::Down { link, failure, reason, rejection: None }).await;
}

/// The result of polling a link.
enum LinkStep {
    Received(Result<Bytes, CloseReason>),
    Progress,
    Sent(u16),
    /// The driver requested a close.
    Close(CloseReason),
    /// The driver has stopped.
    Abandoned,
    /// The peer closed the link.
    Closed(Option<CloseFrame>),
    /// The connection ended.
    Termination(Option<LinkFailure>, Cow<'static, str>),
}

/// Polls reading and writing together. If a link stopped reading while it wrote, two peers could deadlock.
fn poll_step<T: AsyncRead + AsyncWrite + Unpin>(
    cx: &mut Context<'_>,
    socket: &mut WebSocketStream<T>,
    progress: &mut ReadProgress,
    codec: Codec,
    inbox: &mut LinkInbox,
    writer: &mut FrameWriter,
) -> Poll<LinkStep> {
    match inbox.close_request.poll_unpin(cx) {
        Poll::Ready(Ok(refusal)) => return Poll::Ready(LinkStep::Close(refusal)),
        Poll::Ready(Err(_)) => return Poll::Ready(LinkStep::Abandoned),
        Poll::Pending => {}
    }
    match writer.poll_write(cx, socket, &mut inbox.outgoing_frames) {
        Poll::Ready(Ok(frames)) => return Poll::Ready(LinkStep::Sent(frames)),
        Poll::Ready(Err(error)) => return Poll::Ready(step_for_error(&error)),
        Poll::Pending => {}
    }
    loop {
        let Poll::Ready(read) = Pin::new(&mut *socket).poll_next(cx) else {
            return if progress.on_incomplete_frame() {
                Poll::Ready(LinkStep::Progress)
            } else {
                Poll::Pending
            };
        };
        progress.on_complete_frame();
        return Poll::Ready(match read {
            Some(Ok(Message::Binary(frame))) if codec == Codec::Postcard => LinkStep::Received(Ok(frame)),
            Some(Ok(Message::Text(frame))) if codec == Codec::Json => LinkStep::Received(Ok(frame.into())),
            Some(Ok(Message::Binary(_) | Message::Text(_))) => {
                LinkStep::Received(Err(wrong_frame_type(codec)))
            }
            Some(Ok(Message::Close(frame))) => LinkStep::Closed(frame),
            Some(Ok(Message::Ping(_) | Message::Pong(_) | Message::Frame(_))) => continue,
            Some(Err(Error::Capacity(error))) => LinkStep::Received(Err(frame_too_large(&error))),
            Some(Err(Error::Protocol(ProtocolError::ResetWithoutClosingHandshake))) | None => {
                LinkStep::Termination(Some(LinkFailure::Closed), NO_CLOSE_FRAME.into())
            }
            Some(Err(Error::Protocol(error))) => LinkStep::Received(Err(malformed_frame(&error.to_string()))),
            Some(Err(Error::Utf8(_))) => LinkStep::Received(Err(malformed_frame("text that is not UTF-8"))),
            Some(Err(error)) => step_for_error(&error),
        });
    }
}

/// Writes the queued frames and the close frame, then waits for the peer to close. Closing the socket
/// immediately could make the kernel discard unread data.
async fn flush_and_close<T: AsyncRead + AsyncWrite + Unpin>(
    mut socket: WebSocketStream<T>,
    mut fragmenter: Fragmenter,
    mut inbox: LinkInbox,
    refusal: Option<CloseReason>,
) {
    let closing = async {
        if let Some(CloseReason { code, reason }) = refusal {
            loop {
                while let Some(fragment) = fragmenter.next_fragment() {
                    socket.feed(fragment).await.ok()?;
                }
                let Ok(frame) = inbox.outgoing_frames.try_recv() else { break };
                socket.feed(fragmenter.start_frame(frame.bytes)).await.ok()?;
            }
            let reason = Utf8Bytes::from(reason.as_ref());
            let frame = CloseFrame { code: code.number().into(), reason };
            socket.feed(Message::Close(Some(frame))).await.ok()?;
        }
        socket.flush().await.ok()?;
        let connection = socket.get_mut();
        connection.shutdown().await.ok()?;
        let mut scratch = [0; 1024];
        while connection.read(&mut scratch).await.ok()? > 0 {}
        Some(())
    };
    // Errors are irrelevant, because the connection is dropped next.
    let _ = timeout(CLOSE_TIMEOUT, closing).await;
}

fn wrong_frame_type(codec: Codec) -> CloseReason {
    CloseReason::new(
        CloseCode::Malformed,
        match codec {
            Codec::Postcard => "a text frame, but rumormill.v1 is binary",
            Codec::Json => "a binary frame, but rumormill.v1+json is text",
        },
    )
}

fn frame_too_large(error: &CapacityError) -> CloseReason {
    let largest = match error {
        CapacityError::MessageTooLong { max_size, .. } => *max_size,
        CapacityError::TooManyHeaders => FRAME_BYTES_MAX,
    };
    CloseReason::new(CloseCode::TooLarge, format!("a frame of more than {largest} bytes"))
}

fn malformed_frame(what: &str) -> CloseReason {
    CloseReason::new(CloseCode::Malformed, format!("not a WebSocket frame: {what}"))
}

fn closed_by_peer(link: LinkId, frame: Option<CloseFrame>) -> LinkEvent {
    let Some(CloseFrame { code, reason }) = frame else {
        let reason = "closed by the peer without a reason".into();
        return LinkEvent::Down { link, failure: Some(LinkFailure::Closed), reason, rejection: None };
    };
    let number = u16::from(code);
    match CloseCode::from_number(number) {
        Some(code) => LinkEvent::Closed { link, refusal: CloseReason::new(code, reason.as_str().to_owned()) },
        None => {
            let reason = format!("closed by the peer: {reason} ({number})").into();
            LinkEvent::Down { link, failure: None, reason, rejection: None }
        }
    }
}

const NO_CLOSE_FRAME: &str = "the connection closed without a close frame";

fn step_for_error(error: &Error) -> LinkStep {
    match error {
        // rustls reports a missing `close_notify` this way. Its own message contains a link to its manual.
        Error::Io(error) if error.kind() == std::io::ErrorKind::UnexpectedEof => {
            LinkStep::Termination(socket::to_link_failure(error), NO_CLOSE_FRAME.into())
        }
        Error::Io(error) => LinkStep::Termination(
            socket::to_link_failure(error),
            format!("the connection failed: {error}").into(),
        ),
        Error::ConnectionClosed | Error::AlreadyClosed => {
            LinkStep::Termination(Some(LinkFailure::Closed), "the connection closed".into())
        }
        error => LinkStep::Termination(None, error.to_string().into()),
    }
}
