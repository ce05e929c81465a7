//! Tracks the arrival of a request's body, and discards the part that its handler has not read.
//!
//! hyper closes a connection without notice if a response precedes the end of the request. A client or a proxy would then
//! lose its next request, for example after a rejected write.

use http_body_util::BodyExt;
use hyper::body::{Body, Bytes, Frame, Incoming, SizeHint};
use hyper::http::request::Parts;
use hyper::http::{HeaderValue, Request, Response, StatusCode, header};
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::time::timeout;

/// Maximum time for which a response waits for a body that is not needed.
const DISCARD_TIMEOUT: Duration = Duration::from_millis(250);

/// Maximum time for which a closing connection waits for the next part of such a body.
const LINGER_PAUSE_MAX: Duration = Duration::from_secs(2);

/// Maximum total time for which it does so. A body that a handler reads has the same limit.
const LINGER_TIME_MAX: Duration = Duration::from_secs(15);

/// A handle to the body of a request. It is attached to each request that has a body.
#[derive(Clone)]
pub struct RequestBody {
    reception: Arc<Mutex<Reception>>,
    /// Whether the client sends the body only after `100 Continue`, which the first read causes.
    awaits_permission: bool,
}

struct Reception {
    frames: Incoming,
    is_complete: bool,
}

impl RequestBody {
    /// Returns the head of a request, and a handle to its body unless that is empty.
    pub(super) fn track(request: Request<Incoming>) -> (Parts, Option<Self>) {
        let (mut head, frames) = request.into_parts();
        if frames.is_end_stream() {
            return (head, None);
        }
        let body = Self {
            reception: Arc::new(Mutex::new(Reception { frames, is_complete: false })),
            awaits_permission: head.headers.contains_key(header::EXPECT),
        };
        head.extensions.insert(body.clone());
        (head, Some(body))
    }

    pub fn is_complete(&self) -> bool {
        self.lock().is_complete
    }

    /// Discards the rest of the body. If that is not possible, makes the response announce the end of the connection.
    pub(super) async fn finish<B>(mut self, response: &mut Response<B>) {
        if self.is_complete() || response.status() == StatusCode::SWITCHING_PROTOCOLS {
            return;
        }
        if !self.awaits_permission {
            let discarding = async { while let Some(Ok(_)) = self.frame().await {} };
            let _ = timeout(DISCARD_TIMEOUT, discarding).await;
        }
        if self.is_complete() {
            return;
        }
        response.headers_mut().insert(header::CONNECTION, HeaderValue::from_static("close"));
        if !self.awaits_permission {
            tokio::spawn(timeout(LINGER_TIME_MAX, self.linger()));
        }
    }

    /// Keeps the connection open after the response while the body still arrives. Closing it earlier would reset it, and a client
    /// that reads only after it has sent its whole request would lose the response (RFC 9112, section 9.6).
    async fn linger(mut self) {
        while let Ok(Some(Ok(_))) = timeout(LINGER_PAUSE_MAX, self.frame()).await {}
    }

    fn lock(&self) -> MutexGuard<'_, Reception> {
        self.reception.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Body for RequestBody {
    type Data = Bytes;
    type Error = hyper::Error;

    fn poll_frame(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<hyper::Result<Frame<Bytes>>>> {
        let mut reception = self.lock();
        let frame = ready!(Pin::new(&mut reception.frames).poll_frame(cx));
        reception.is_complete = frame.is_none() || reception.frames.is_end_stream();
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        self.is_complete()
    }

    fn size_hint(&self) -> SizeHint {
        self.lock().frames.size_hint()
    }
}
