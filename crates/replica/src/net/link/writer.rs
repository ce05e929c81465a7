//! The sending half of a link.

use super::fragments::Fragmenter;
use super::tail_probe::TailProbe;
use bytes::Bytes;
use futures_util::SinkExt;
use rumormill_core::Codec;
use std::mem;
use std::task::{Context, Poll, ready};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::mpsc;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::{Error, Message};

/// A frame in a link's send queue.
#[derive(Debug)]
pub struct QueuedFrame {
    pub bytes: Bytes,
    /// See [`Engine::has_urgent_frame`](rumormill_core::Engine::has_urgent_frame).
    pub is_urgent: bool,
}

pub(super) struct FrameWriter {
    pub(super) fragmenter: Fragmenter,
    /// The number of frames that have been taken from the queue, and have not been reported as written.
    unreported_frames: u16,
    /// Whether one of those frames is urgent.
    has_urgent_frame: bool,
    has_unflushed_pong: bool,
    tail_probe: TailProbe,
}

impl FrameWriter {
    pub(super) fn new(codec: Codec) -> Self {
        Self {
            fragmenter: Fragmenter::new(codec),
            unreported_frames: 0,
            has_urgent_frame: false,
            has_unflushed_pong: false,
            tail_probe: TailProbe::default(),
        }
    }

    /// Writes queued frames, and returns their number once they are flushed.
    pub(super) fn poll_write<T: AsyncRead + AsyncWrite + Unpin>(
        &mut self,
        cx: &mut Context<'_>,
        socket: &mut WebSocketStream<T>,
        queue: &mut mpsc::Receiver<QueuedFrame>,
    ) -> Poll<Result<u16, Error>> {
        loop {
            if self.has_unflushed_pong {
                ready!(socket.poll_flush_unpin(cx))?;
                self.has_unflushed_pong = false;
            }
            if self.unreported_frames > 0 {
                ready!(socket.poll_flush_unpin(cx))?;
                if let Some(fragment) = self.fragmenter.next_fragment() {
                    socket.start_send_unpin(fragment)?;
                    continue;
                }
                if mem::take(&mut self.has_urgent_frame) {
                    self.tail_probe.on_urgent_frame();
                }
                return Poll::Ready(Ok(mem::take(&mut self.unreported_frames)));
            }
            while self.fragmenter.is_frame_complete()
                && let Poll::Ready(Some(frame)) = queue.poll_recv(cx)
            {
                socket.start_send_unpin(self.fragmenter.start_frame(frame.bytes))?;
                self.unreported_frames += 1;
                self.has_urgent_frame |= frame.is_urgent;
            }
            if self.unreported_frames == 0 {
                ready!(self.tail_probe.poll_due(cx));
                socket.start_send_unpin(Message::Pong(Bytes::new()))?;
                self.has_unflushed_pong = true;
            }
        }
    }
}
