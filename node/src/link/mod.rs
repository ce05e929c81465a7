//! One link as a task: frames in, frames out, and the close with its code and
//! reason both ways. Dialled and accepted links are the same here; dialling is
//! in `dial`. What frames mean, and whether a link should exist, is the
//! engine's business.

mod dial;
mod socket;

pub(crate) use dial::{Dialled, Undialled, dial};
pub(crate) use socket::socket_config;

use crate::faults::Wire;
use crate::trust::{Bond, ended};
use bytes::Bytes;
use futures_util::{FutureExt, Sink, SinkExt, Stream};
use rumormill_core::engine::LinkFailure;
use rumormill_core::transport::CONTROL_FRAMES_MAX;
use rumormill_core::wire::{FRAME_BYTES_MAX, Refusal};
use rumormill_core::{CloseCode, Codec, LinkId};
use std::borrow::Cow;
use std::future::poll_fn;
use std::net::SocketAddr;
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

/// Most frames that wait to be written to one link: what the engine hands out
/// before it closes a link as stalled.
pub const LINK_QUEUE_MAX: usize = CONTROL_FRAMES_MAX;

/// How long a link that is being closed may take to write what is left and to
/// see the other end close. A guess: several round trips on any network.
pub const CLOSE_TIMEOUT: Duration = Duration::from_secs(2);

/// What a link's task tells the driver.
#[derive(Debug)]
pub(crate) enum LinkEvent {
    /// A dialled link can carry frames. See [`Dialled::ahead`].
    Up { link: LinkId, codec: Codec, ahead: Option<(SocketAddr, i64)> },
    /// A frame came in.
    Received { link: LinkId, frame: Bytes },
    /// The peer broke the transport's rules.
    Broke { link: LinkId, refusal: Refusal },
    /// So many frames have been written.
    Sent { link: LinkId, frames: u16 },
    /// The peer closed the link with one of Rumormill's codes.
    Closed { link: LinkId, refusal: Refusal },
    /// The link is gone, and nobody here asked for that.
    Down { link: LinkId, failure: Option<LinkFailure>, reason: Cow<'static, str>, is_refused: bool },
}

/// The driver's end of a link's task.
#[derive(Debug)]
pub(crate) struct LinkCommands {
    /// Frames to write, oldest first.
    pub(crate) frames: mpsc::Sender<Bytes>,
    /// Write what waits, then close.
    pub(crate) close: oneshot::Sender<Refusal>,
}

/// The task's end.
#[derive(Debug)]
pub(crate) struct Inbox {
    frames: mpsc::Receiver<Bytes>,
    close: oneshot::Receiver<Refusal>,
}

impl Inbox {
    /// Comes back when the link is to be closed, or the driver is gone. For a
    /// link that has not been made yet: it swallows the order.
    pub(crate) async fn closed(&mut self) {
        // Closed in order or because the driver is gone: it ends either way.
        let _ = (&mut self.close).await;
    }
}

pub(crate) fn orders() -> (LinkCommands, Inbox) {
    let (frames, frames_end) = mpsc::channel(LINK_QUEUE_MAX);
    let (close, close_end) = oneshot::channel();
    (LinkCommands { frames, close }, Inbox { frames: frames_end, close: close_end })
}

/// What ends a link from outside: a network that is cut by a test, or a key that is not in force any more.
#[derive(Debug, Default)]
pub(crate) struct Cuts {
    pub(crate) wire: Option<Wire>,
    pub(crate) bond: Option<Bond>,
}

impl Cuts {
    /// Comes back with the reason.
    async fn next(self) -> Cow<'static, str> {
        let wire = async {
            match self.wire {
                Some(mut wire) => wire.cut().await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            () = wire => "the network was cut by a test".into(),
            () = ended(self.bond) => "the key or token that opened it is not in force any more".into(),
        }
    }
}

/// Carries frames until the link ends, and tells the driver how it ended
/// unless the driver asked for it.
pub(crate) async fn run_link<T: AsyncRead + AsyncWrite + Unpin>(
    link: LinkId,
    codec: Codec,
    mut socket: WebSocketStream<T>,
    mut inbox: Inbox,
    reports: mpsc::Sender<LinkEvent>,
    cuts: Cuts,
) {
    let cut = cuts.next();
    tokio::pin!(cut);
    let mut written = 0;
    let (failure, reason) = loop {
        let step = tokio::select! {
            step = poll_fn(|cx| poll_step(cx, &mut socket, codec, &mut inbox, &mut written)) => step,
            why = &mut cut => Step::End(None, why),
        };
        let report = match step {
            Step::Received(Ok(frame)) => LinkEvent::Received { link, frame },
            Step::Received(Err(refusal)) => {
                // Nothing after this can be read; the engine decides what to tell the peer.
                if reports.send(LinkEvent::Broke { link, refusal }).await.is_ok()
                    && let Ok(refusal) = (&mut inbox.close).await
                {
                    finish(socket, codec, inbox, Some(refusal)).await;
                }
                return;
            }
            Step::Sent(frames) => LinkEvent::Sent { link, frames },
            Step::Close(refusal) => return finish(socket, codec, inbox, Some(refusal)).await,
            Step::Abandoned => return,
            Step::End(failure, reason) => break (failure, reason),
            Step::Closed(frame) => {
                if reports.send(closed_by_peer(link, frame)).await.is_ok() {
                    finish(socket, codec, inbox, None).await;
                }
                return;
            }
        };
        if reports.send(report).await.is_err() {
            return;
        }
    };
    // The driver may be gone; then nobody needs to know.
    let _ = reports.send(LinkEvent::Down { link, failure, reason, is_refused: false }).await;
}

/// The next thing that a link does.
enum Step {
    Received(Result<Bytes, Refusal>),
    Sent(u16),
    /// The driver wants the link closed.
    Close(Refusal),
    /// The driver is gone.
    Abandoned,
    /// The peer closed the link.
    Closed(Option<CloseFrame>),
    /// The connection ended.
    End(Option<LinkFailure>, Cow<'static, str>),
}

/// Reads and writes at once: a link that stops reading while it writes could
/// wait for a peer that does the same.
fn poll_step<T: AsyncRead + AsyncWrite + Unpin>(
    cx: &mut Context<'_>,
    socket: &mut WebSocketStream<T>,
    codec: Codec,
    inbox: &mut Inbox,
    written: &mut u16,
) -> Poll<Step> {
    match inbox.close.poll_unpin(cx) {
        Poll::Ready(Ok(refusal)) => return Poll::Ready(Step::Close(refusal)),
        Poll::Ready(Err(_)) => return Poll::Ready(Step::Abandoned),
        Poll::Pending => {}
    }
    loop {
        if *written > 0 {
            match Pin::new(&mut *socket).poll_flush(cx) {
                Poll::Ready(Ok(())) => return Poll::Ready(Step::Sent(std::mem::take(written))),
                Poll::Ready(Err(error)) => return Poll::Ready(end(&error)),
                Poll::Pending => break,
            }
        }
        while let Poll::Ready(Some(frame)) = inbox.frames.poll_recv(cx) {
            if let Err(error) = Pin::new(&mut *socket).start_send(message(frame, codec)) {
                return Poll::Ready(end(&error));
            }
            *written += 1;
        }
        if *written == 0 {
            break;
        }
    }
    loop {
        let Poll::Ready(read) = Pin::new(&mut *socket).poll_next(cx) else { return Poll::Pending };
        return Poll::Ready(match read {
            Some(Ok(Message::Binary(frame))) if codec == Codec::Postcard => Step::Received(Ok(frame)),
            Some(Ok(Message::Text(frame))) if codec == Codec::Json => Step::Received(Ok(frame.into())),
            Some(Ok(Message::Binary(_) | Message::Text(_))) => Step::Received(Err(wrong_type(codec))),
            Some(Ok(Message::Close(frame))) => Step::Closed(frame),
            Some(Ok(Message::Ping(_) | Message::Pong(_) | Message::Frame(_))) => continue,
            Some(Err(Error::Capacity(error))) => Step::Received(Err(too_large(&error))),
            Some(Err(Error::Protocol(ProtocolError::ResetWithoutClosingHandshake))) | None => {
                Step::End(Some(LinkFailure::Closed), NO_GOODBYE.into())
            }
            Some(Err(Error::Protocol(error))) => Step::Received(Err(broken(&error.to_string()))),
            Some(Err(Error::Utf8(_))) => Step::Received(Err(broken("text that is not UTF-8"))),
            Some(Err(error)) => end(&error),
        });
    }
}

/// Writes what is left and the close frame, then waits for the other end to
/// read it all: closing at once would make the system throw it away.
async fn finish<T: AsyncRead + AsyncWrite + Unpin>(
    mut socket: WebSocketStream<T>,
    codec: Codec,
    mut inbox: Inbox,
    refusal: Option<Refusal>,
) {
    let closing = async {
        while let Ok(frame) = inbox.frames.try_recv() {
            if refusal.is_some() {
                socket.feed(message(frame, codec)).await.ok()?;
            }
        }
        if let Some(Refusal { code, reason }) = refusal {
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
    // Whatever goes wrong while closing, the connection is dropped after this.
    let _ = timeout(CLOSE_TIMEOUT, closing).await;
}

fn message(frame: Bytes, codec: Codec) -> Message {
    match codec {
        Codec::Postcard => Message::Binary(frame),
        Codec::Json => Message::Text(Utf8Bytes::try_from(frame).expect("the JSON codec encodes to UTF-8")),
    }
}

fn wrong_type(codec: Codec) -> Refusal {
    Refusal::new(
        CloseCode::Malformed,
        match codec {
            Codec::Postcard => "a text frame, but rumormill.v1 is binary",
            Codec::Json => "a binary frame, but rumormill.v1+json is text",
        },
    )
}

fn too_large(error: &CapacityError) -> Refusal {
    let largest = match error {
        CapacityError::MessageTooLong { max_size, .. } => *max_size,
        CapacityError::TooManyHeaders => FRAME_BYTES_MAX,
    };
    Refusal::new(CloseCode::TooLarge, format!("a frame of more than {largest} bytes"))
}

fn broken(what: &str) -> Refusal {
    Refusal::new(CloseCode::Malformed, format!("not a WebSocket frame: {what}"))
}

fn closed_by_peer(link: LinkId, frame: Option<CloseFrame>) -> LinkEvent {
    let Some(CloseFrame { code, reason }) = frame else {
        let reason = "closed by the peer without a reason".into();
        return LinkEvent::Down { link, failure: Some(LinkFailure::Closed), reason, is_refused: false };
    };
    let number = u16::from(code);
    match CloseCode::from_number(number) {
        Some(code) => LinkEvent::Closed { link, refusal: Refusal::new(code, reason.as_str().to_owned()) },
        None => {
            let reason = format!("closed by the peer: {reason} ({number})").into();
            LinkEvent::Down { link, failure: None, reason, is_refused: false }
        }
    }
}

const NO_GOODBYE: &str = "the connection ended without a goodbye";

fn end(error: &Error) -> Step {
    match error {
        // So TLS tells of it, with a link to its manual.
        Error::Io(error) if error.kind() == std::io::ErrorKind::UnexpectedEof => {
            Step::End(socket::failure(error), NO_GOODBYE.into())
        }
        Error::Io(error) => {
            Step::End(socket::failure(error), format!("the connection broke: {error}").into())
        }
        Error::ConnectionClosed | Error::AlreadyClosed => {
            Step::End(Some(LinkFailure::Closed), "the connection ended".into())
        }
        error => Step::End(None, error.to_string().into()),
    }
}
