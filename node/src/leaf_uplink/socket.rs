//! The WebSocket between a leaf and its hub.

use bytes::Bytes;
use futures_util::{SinkExt, StreamExt};
use hyper::header::HeaderName;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::protocol::WebSocketConfig;
use tokio_tungstenite::tungstenite::protocol::frame::Frame;
use tokio_tungstenite::tungstenite::protocol::frame::coding::{Data, OpCode};
use tokio_tungstenite::tungstenite::{Error, Message};

pub(crate) const LEAF_PATH: &str = "/leaf";

/// The header with the reason for a refusal. A WebSocket client may not receive the body of a failed handshake.
pub(crate) const REFUSAL: HeaderName = HeaderName::from_static("rumormill-leaf-refusal");

/// The buffers of a socket never shrink, so small fragments limit the memory that a hub keeps for each leaf.
const FRAGMENT_BYTES: usize = 4 << 10;

pub(crate) fn socket_config(received_bytes_max: usize) -> WebSocketConfig {
    WebSocketConfig::default()
        .read_buffer_size(1 << 10)
        .write_buffer_size(0)
        .max_write_buffer_size(4 * FRAGMENT_BYTES)
        .max_message_size(Some(received_bytes_max))
        .max_frame_size(Some(received_bytes_max))
}

/// Sends one message, which may be empty.
pub(crate) async fn send_frame<S: AsyncRead + AsyncWrite + Unpin>(
    socket: &mut WebSocketStream<S>,
    mut frame: Bytes,
) -> Result<(), Error> {
    let mut kind = Data::Binary;
    loop {
        let fragment = frame.split_to(frame.len().min(FRAGMENT_BYTES));
        socket.send(Message::Frame(Frame::message(fragment, OpCode::Data(kind), frame.is_empty()))).await?;
        if frame.is_empty() {
            return Ok(());
        }
        kind = Data::Continue;
    }
}

/// Returns the next message. Any other kind ends the connection, because no rate limit would apply to pings.
pub(crate) async fn receive_frame<S: AsyncRead + AsyncWrite + Unpin>(
    socket: &mut WebSocketStream<S>,
) -> Result<Bytes, Error> {
    match socket.next().await.transpose()? {
        Some(Message::Binary(frame)) => Ok(frame),
        _ => Err(Error::ConnectionClosed),
    }
}
