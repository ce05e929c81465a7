//! Sends a large WebSocket message as several frames. The library copies each frame into a buffer that never shrinks.

use super::upgrade::Socket;
use bytes::Bytes;
use futures_util::SinkExt;
use tokio::task::yield_now;
use tokio_tungstenite::tungstenite::protocol::frame::Frame;
use tokio_tungstenite::tungstenite::protocol::frame::coding::{Data, OpCode};
use tokio_tungstenite::tungstenite::{Error, Message};

pub const FRAGMENT_BYTES_MAX: usize = 64 * 1_024;

/// Sends a message and flushes the socket.
pub async fn send_in_fragments(socket: &mut Socket, message: Message) -> Result<(), Error> {
    match message {
        Message::Text(text) if text.len() > FRAGMENT_BYTES_MAX => {
            let bytes = Bytes::from(text);
            let fragments: Vec<Bytes> =
                bytes.chunks(FRAGMENT_BYTES_MAX).map(|chunk| bytes.slice_ref(chunk)).collect();
            send_chunks(socket, fragments.into_iter()).await
        }
        _ => socket.send(message).await,
    }
}

/// Sends the concatenated chunks as one text message, and lets other tasks run between them.
pub async fn send_chunks<T: Into<Bytes>>(
    socket: &mut Socket,
    chunks: impl Iterator<Item = T>,
) -> Result<(), Error> {
    let mut chunks = chunks.peekable();
    let mut kind = Data::Text;
    while let Some(chunk) = chunks.next() {
        let is_last = chunks.peek().is_none();
        socket.send(Message::Frame(Frame::message(chunk, OpCode::Data(kind), is_last))).await?;
        kind = Data::Continue;
        yield_now().await;
    }
    Ok(())
}
