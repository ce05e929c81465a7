//! Sends the request of an HTTP check on an open connection. Redirects are never followed.

use http_body_util::BodyExt;
use hyper::client::conn::http1;
use hyper::{Request, StatusCode};
use hyper_util::rt::TokioIo;
use rumormill_core::membership::metadata::TEXT_BYTES_MAX;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite};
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
        .handshake(TokioIo::new(stream))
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
        Ok(Response { status: response.status(), body_start })
    };
    // The connection closes when the response is dropped. Connection errors surface through the response.
    tokio::join!(exchange, connection).0
}
