//! Sends a large WebSocket message as several frames. The library copies each frame into a buffer that never shrinks.

use super::upgrade::Socket;
use bytes::Bytes;
use futures_util::SinkExt;
use tokio_tungstenite::tungstenite::protocol::frame::Frame;
use tokio_tungstenite::tungstenite::protocol::frame::coding::{Data, OpCode};
use tokio_tungstenite::tungstenite::{Error, Message};

pub(super) const FRAGMENT_BYTES_MAX: usize = 64 * 1_024;

/// Sends a message and flushes the socket.
pub(super) async fn send_in_fragments(socket: &mut Socket, message: Message) -> Result<(), Error> {
    let Message::Text(text) = message else { return socket.send(message).await };
    let mut rest = Bytes::from(text);
    let mut kind = Data::Text;
    loop {
        let fragment = rest.split_to(rest.len().min(FRAGMENT_BYTES_MAX));
        let is_last = rest.is_empty();
        socket.send(Message::Frame(Frame::message(fragment, OpCode::Data(kind), is_last))).await?;
        if is_last {
            return Ok(());
        }
        kind = Data::Continue;
    }
}
