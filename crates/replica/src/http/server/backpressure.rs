//! Pauses a streamed response until the socket has accepted its earlier chunks.
//!
//! hyper buffers about 400 KB for a client that does not read. Its setting for that size also limits request
//! headers, so it cannot be lowered. Instead, [`BackpressureBody`] counts the bytes that hyper takes from a
//! body, and [`FlushTrackingSocket`] resets the count when hyper flushes the socket, which it does once its
//! own buffer is empty.

use bytes::Bytes;
use futures_util::task::AtomicWaker;
use hyper::body::{Body, Frame, SizeHint};
use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Context, Poll, ready};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// Number of unsent bytes at which a body pauses. Small events can still share a write.
const UNSENT_BYTES_MAX: usize = 16 * 1_024;

/// The bytes that a connection has taken from its response and has not sent yet.
#[derive(Debug, Default)]
pub(super) struct SendBacklog {
    bytes: AtomicUsize,
    paused_body_waker: AtomicWaker,
}

/// A response body that waits while its connection has a backlog.
pub(super) struct BackpressureBody<B> {
    pub(super) body: B,
    pub(super) backlog: Arc<SendBacklog>,
}

/// A socket that clears its connection's backlog when it is flushed.
pub(super) struct FlushTrackingSocket<S> {
    pub(super) socket: S,
    pub(super) backlog: Arc<SendBacklog>,
}

impl<B: Body<Data = Bytes> + Unpin> Body for BackpressureBody<B> {
    type Data = Bytes;
    type Error = B::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Self::Error>>> {
        // One task polls both the body and the socket, so no flush can come between these two steps.
        if self.backlog.bytes.load(Ordering::Relaxed) >= UNSENT_BYTES_MAX {
            self.backlog.paused_body_waker.register(cx.waker());
            return Poll::Pending;
        }
        let frame = ready!(Pin::new(&mut self.body).poll_frame(cx));
        if let Some(Ok(frame)) = &frame
            && let Some(data) = frame.data_ref()
        {
            self.backlog.bytes.fetch_add(data.len(), Ordering::Relaxed);
        }
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for FlushTrackingSocket<S> {
    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(Pin::new(&mut self.socket).poll_flush(cx))?;
        self.backlog.bytes.store(0, Ordering::Relaxed);
        self.backlog.paused_body_waker.wake();
        Poll::Ready(Ok(()))
    }

    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.socket).poll_write(cx, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.socket).poll_write_vectored(cx, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.socket.is_write_vectored()
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_shutdown(cx)
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for FlushTrackingSocket<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_read(cx, buffer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::{StreamExt, stream};
    use http_body_util::{Either, StreamBody};
    use hyper::server::conn::http1;
    use hyper::service::service_fn;
    use hyper_util::rt::TokioIo;
    use std::time::Duration;
    use tokio::io::{AsyncReadExt, AsyncWriteExt, duplex};

    const CHUNKS: usize = 20;

    /// Serves one response, and returns the number of chunks that were produced before the client started to read.
    async fn chunks_read_ahead(is_paced: bool) -> usize {
        let (mut client, socket) = duplex(1_024);
        let backlog = Arc::new(SendBacklog::default());
        let socket = FlushTrackingSocket { socket, backlog: backlog.clone() };
        let produced = Arc::new(AtomicUsize::new(0));
        let counter = produced.clone();
        let service = service_fn(move |_| {
            let counter = counter.clone();
            let body = StreamBody::new(stream::iter(0..CHUNKS).map(move |_| {
                counter.fetch_add(1, Ordering::Relaxed);
                io::Result::Ok(Frame::data(Bytes::from(vec![0; UNSENT_BYTES_MAX])))
            }));
            let body = if is_paced {
                Either::Left(BackpressureBody { body, backlog: backlog.clone() })
            } else {
                Either::Right(body)
            };
            std::future::ready(io::Result::Ok(hyper::Response::new(body)))
        });
        tokio::spawn(http1::Builder::new().serve_connection(TokioIo::new(socket), service));

        client.write_all(b"GET / HTTP/1.0\r\n\r\n").await.expect("the server reads");
        // The clock is paused, so the sleep ends only when the server cannot make progress.
        tokio::time::sleep(Duration::from_secs(1)).await;
        let read_ahead = produced.load(Ordering::Relaxed);
        let received = client.read_to_end(&mut Vec::new()).await.expect("the response ends");
        assert!(received > CHUNKS * UNSENT_BYTES_MAX);
        read_ahead
    }

    #[tokio::test(start_paused = true)]
    async fn unread_response_keeps_one_chunk_in_memory() {
        assert!(
            chunks_read_ahead(false).await > 10,
            "hyper no longer reads ahead, so this module is unnecessary"
        );
        assert_eq!(chunks_read_ahead(true).await, 1);
    }
}
