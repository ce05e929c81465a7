//! A byte stream inside a standard WebSocket, which passes through proxies that terminate TLS.
//!
//! The stream carries the same TLS connection and key proof as a direct connection. A proxy can therefore delay or drop
//! the traffic, but cannot read or change it.

use super::user_agent::USER_AGENT;
use crate::trust::Stream;
use bytes::Bytes;
use futures_util::{SinkExt, StreamExt};
use hyper::header::{self, HeaderName, HeaderValue};
use hyper::{HeaderMap, StatusCode};
use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio_tungstenite::tungstenite::client::IntoClientRequest;
use tokio_tungstenite::tungstenite::error::ProtocolError;
use tokio_tungstenite::tungstenite::protocol::WebSocketConfig;
use tokio_tungstenite::tungstenite::{Error, Message};
use tokio_tungstenite::{WebSocketStream, client_async_with_config};

pub const SUBPROTOCOL: &str = "rumormill.tunnel.v1";

/// The response header with which a node reports whether its tunnel is `on` or `off`. It distinguishes the node's
/// responses from those of a proxy.
pub const TUNNEL_STATE: HeaderName = HeaderName::from_static("rumormill-tunnel");

/// Maximum size of a message. It has room for a TLS record.
const MESSAGE_BYTES_MAX: usize = 32 * 1_024;

const BUFFER_BYTES: usize = 4 * 1_024;

#[derive(Debug, thiserror::Error)]
pub enum TunnelError {
    #[error("the node's tunnel is off; start that node with --tunnel")]
    Disabled,
    #[error(
        "a proxy does not forward WebSocket upgrades; configure it to use HTTP/1.1 and to pass the Upgrade and Connection headers"
    )]
    NoUpgrade,
    #[error("the reverse proxy cannot reach a node (HTTP {0})")]
    BadGateway(StatusCode),
    #[error(
        "the server responded with HTTP {0} instead of a WebSocket upgrade; check that it forwards /tunnel to a node"
    )]
    Unexpected(StatusCode),
    #[error("the WebSocket handshake of the tunnel failed ({0})")]
    Handshake(Box<Error>),
}

/// Returns the WebSocket settings for both ends of a tunnel.
pub fn socket_config() -> WebSocketConfig {
    WebSocketConfig::default()
        .read_buffer_size(BUFFER_BYTES)
        .write_buffer_size(BUFFER_BYTES)
        // This also limits the pongs for a client that does not read.
        .max_write_buffer_size(4 * MESSAGE_BYTES_MAX)
        .max_message_size(Some(MESSAGE_BYTES_MAX))
        .max_frame_size(Some(MESSAGE_BYTES_MAX))
}

/// Opens a tunnel on a connection to the server of `url`.
pub(super) async fn open(stream: Stream, url: &str) -> Result<Stream, TunnelError> {
    let mut request = url.into_client_request().map_err(|error| TunnelError::Handshake(error.into()))?;
    request.headers_mut().insert(header::SEC_WEBSOCKET_PROTOCOL, HeaderValue::from_static(SUBPROTOCOL));
    request.headers_mut().insert(header::USER_AGENT, USER_AGENT);
    match client_async_with_config(request, stream, Some(socket_config())).await {
        Ok((socket, _)) => Ok(into_stream(socket)),
        Err(Error::Http(response)) => Err(classify_response(response.status(), response.headers())),
        Err(error) => Err(TunnelError::Handshake(error.into())),
    }
}

fn classify_response(status: StatusCode, headers: &HeaderMap) -> TunnelError {
    let has_state = |value: &str| headers.get_all(TUNNEL_STATE).iter().any(|found| found == value);
    if has_state("off") {
        TunnelError::Disabled
    } else if has_state("on") {
        TunnelError::NoUpgrade
    } else if status.is_server_error() {
        TunnelError::BadGateway(status)
    } else {
        TunnelError::Unexpected(status)
    }
}

/// Returns the stream that the binary messages of a WebSocket carry.
pub fn into_stream<T: AsyncRead + AsyncWrite + Send + Unpin + 'static>(socket: WebSocketStream<T>) -> Stream {
    Box::new(Tunnel { socket, unread: Bytes::new() })
}

struct Tunnel<T> {
    socket: WebSocketStream<T>,
    unread: Bytes,
}

impl<T: AsyncRead + AsyncWrite + Unpin> AsyncRead for Tunnel<T> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        while self.unread.is_empty() {
            match ready!(self.socket.poll_next_unpin(cx)).transpose().map_err(to_io_error)? {
                Some(Message::Binary(bytes)) => self.unread = bytes,
                Some(Message::Close(_)) | None => return Poll::Ready(Ok(())),
                Some(Message::Text(_)) => return Poll::Ready(Err(io::ErrorKind::InvalidData.into())),
                Some(Message::Ping(_) | Message::Pong(_) | Message::Frame(_)) => {}
            }
        }
        let count = self.unread.len().min(buffer.remaining());
        buffer.put_slice(&self.unread.split_to(count));
        Poll::Ready(Ok(()))
    }
}

impl<T: AsyncRead + AsyncWrite + Unpin> AsyncWrite for Tunnel<T> {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, data: &[u8]) -> Poll<io::Result<usize>> {
        ready!(self.socket.poll_ready_unpin(cx)).map_err(to_io_error)?;
        let count = data.len().min(MESSAGE_BYTES_MAX);
        self.socket
            .start_send_unpin(Message::Binary(Bytes::copy_from_slice(&data[..count])))
            .map_err(to_io_error)?;
        Poll::Ready(Ok(count))
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.socket.poll_flush_unpin(cx).map_err(to_io_error)
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        // A WebSocket cannot be closed in one direction. The TLS connection inside signals the end of its data.
        self.poll_flush(cx)
    }
}

fn to_io_error(error: Error) -> io::Error {
    match error {
        Error::Io(error) => error,
        Error::Protocol(ProtocolError::ResetWithoutClosingHandshake) => io::ErrorKind::UnexpectedEof.into(),
        error => io::Error::other(error),
    }
}
