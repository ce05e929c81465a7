//! Notices that a frame is arriving slowly. TLS and WebSocket deliver only complete records and frames, so the socket
//! below them has to report its reads.

use rumormill_core::transport::PROGRESS_INTERVAL;
use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::time::Instant;

/// Observes the reads of one socket.
#[derive(Debug, Clone, Default)]
pub struct ReadProgress {
    has_new_bytes: Arc<AtomicBool>,
    /// The start of the incomplete frame, or its latest report.
    interval_started_at: Option<Instant>,
}

impl ReadProgress {
    /// Returns a wrapper of the socket that reports its reads here.
    pub fn observe(&self, socket: TcpStream) -> ObservedSocket {
        ObservedSocket { socket, has_new_bytes: self.has_new_bytes.clone() }
    }

    pub(crate) fn on_complete_frame(&mut self) {
        self.has_new_bytes.store(false, Ordering::Relaxed);
        self.interval_started_at = None;
    }

    /// Records a read that completed no frame. Returns `true` if the engine needs a report.
    pub(crate) fn on_incomplete_frame(&mut self) -> bool {
        if !self.has_new_bytes.swap(false, Ordering::Relaxed) {
            return false;
        }
        let started_at = self.interval_started_at.get_or_insert_with(Instant::now);
        let is_due = started_at.elapsed() >= Duration::from_micros(PROGRESS_INTERVAL.as_micros());
        if is_due {
            *started_at = Instant::now();
        }
        is_due
    }
}

#[derive(Debug)]
pub struct ObservedSocket {
    socket: TcpStream,
    has_new_bytes: Arc<AtomicBool>,
}

impl AsyncRead for ObservedSocket {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let result = Pin::new(&mut self.socket).poll_read(cx, buffer);
        if result.is_ready() {
            self.has_new_bytes.store(true, Ordering::Relaxed);
        }
        result
    }
}

impl AsyncWrite for ObservedSocket {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, data: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.socket).poll_write(cx, data)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        data: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.socket).poll_write_vectored(cx, data)
    }

    fn is_write_vectored(&self) -> bool {
        self.socket.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_shutdown(cx)
    }
}
