//! Sends the request of an HTTP check on an open connection.

use http_body_util::BodyExt;
use hyper::client::conn::http1;
use hyper::{Request, StatusCode, header};
use hyper_util::rt::TokioIo;
use rumormill_core::membership::metadata::TEXT_BYTES_MAX;
use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, Waker, ready};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::timeout;

/// Maximum number of response headers. hyper's default of 100 would count some working servers as down.
const HEADERS_MAX: usize = 1_000;

/// Maximum time spent reading a response body, half of the shortest check timeout.
const BODY_WAIT: Duration = Duration::from_millis(50);

/// Number of bytes after which a response body is no longer read.
const BODY_BYTES_MAX: usize = 256 * 1024;

pub(super) struct Response {
    pub(super) status: StatusCode,
    pub(super) body_start: Vec<u8>,
    pub(super) location: Option<String>,
}

pub(super) async fn send(
    request: Request<String>,
    stream: impl AsyncRead + AsyncWrite + Unpin,
) -> hyper::Result<Response> {
    let (mut sender, connection) = http1::Builder::new()
        // Only the status matters, so irregular headers are tolerated.
        .allow_obsolete_multiline_headers_in_responses(true)
        .allow_spaces_after_header_name_in_responses(true)
        .ignore_invalid_headers_in_responses(true)
        .max_headers(HEADERS_MAX)
        .handshake(TokioIo::new(WriteFirst { stream, has_written: false, reader: None }))
        .await?;
    let exchange = async move {
        let mut response = sender.send_request(request).await?;
        let mut body_start = Vec::new();
        // Drain the body, because servers log an error if the client disconnects early.
        let drain = async {
            let mut bytes = 0;
            while bytes < BODY_BYTES_MAX
                && let Some(Ok(frame)) = response.frame().await
            {
                let data = frame.into_data().unwrap_or_default();
                bytes += data.len();
                body_start.extend(data.iter().take(TEXT_BYTES_MAX - body_start.len()));
            }
        };
        let _ = timeout(BODY_WAIT, drain).await;
        let location = response
            .headers()
            .get(header::LOCATION)
            .map(|value| String::from_utf8_lossy(value.as_bytes()).into_owned());
        Ok(Response { status: response.status(), body_start, location })
    };
    // The connection closes when the response is dropped. Connection errors surface through the response.
    tokio::join!(exchange, connection).0
}

/// A stream that delays reads until its first write. Simple servers respond as soon as they accept a connection, and
/// hyper rejects a response that precedes its request.
struct WriteFirst<S> {
    stream: S,
    has_written: bool,
    reader: Option<Waker>,
}

impl<S: AsyncRead + Unpin> AsyncRead for WriteFirst<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if !self.has_written {
            self.reader = Some(context.waker().clone());
            return Poll::Pending;
        }
        Pin::new(&mut self.stream).poll_read(context, buffer)
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for WriteFirst<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let written = ready!(Pin::new(&mut self.stream).poll_write(context, bytes));
        self.has_written = true;
        if let Some(reader) = self.reader.take() {
            reader.wake();
        }
        Poll::Ready(written)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::{AsyncWriteExt, duplex};

    /// Sends a request to a server that has already sent `early` and closed its side of the connection.
    async fn send_after(early: &str) -> hyper::Result<Response> {
        let (client, mut server) = duplex(1_024);
        server.write_all(early.as_bytes()).await.expect("the buffer has space");
        server.shutdown().await.expect("the stream is open");
        send(Request::new(String::new()), client).await
    }

    #[tokio::test]
    async fn response_that_precedes_the_request_is_accepted() {
        for status in [200, 503] {
            let early = format!("HTTP/1.0 {status} Status\r\n\r\nbody");
            let response = send_after(&early).await.expect("the response is valid");
            assert_eq!(response.status, status);
        }
    }

    #[tokio::test]
    async fn early_close_or_other_protocol_fails() {
        for early in ["", "SSH-2.0-OpenSSH\r\n"] {
            assert!(send_after(early).await.is_err(), "{early:?}");
        }
    }
}
