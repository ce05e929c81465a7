//! Calls `grpc.health.v1.Health/Check` on an open connection. Its messages have one field each, so they are encoded here.

use bytes::Bytes;
use h2::client::SendRequest;
use hyper::{HeaderMap, Request, StatusCode, Uri, header};
use rumormill_replica::trust::Stream;

/// Maximum size of the headers and of the body of a response. A valid body has seven bytes.
const RESPONSE_BYTES_MAX: u32 = 16 * 1_024;

/// The protobuf keys of field 1, as a string and as an enum.
const SERVICE_FIELD: u8 = 0x0a;
const STATUS_FIELD: u8 = 0x08;

/// The reason that a server does not count as serving. It contains no text from the server.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum NotServing {
    #[error("the HTTP/2 connection failed; check that this is a gRPC port, and whether it uses TLS")]
    Connection,
    #[error("HTTP {0} instead of a gRPC response")]
    Http(u16),
    #[error("the gRPC server does not know the service")]
    UnknownService,
    #[error("the gRPC server has no health service")]
    Unimplemented,
    #[error("the gRPC call failed with status {0}")]
    Call(u8),
    #[error("gRPC {0}")]
    Status(&'static str),
    #[error("the gRPC response is malformed")]
    Malformed,
}

impl From<h2::Error> for NotServing {
    fn from(_: h2::Error) -> Self {
        Self::Connection
    }
}

pub(super) async fn check(url: Uri, service: &str, stream: Stream) -> Result<(), NotServing> {
    let mut builder = h2::client::Builder::new();
    builder.enable_push(false).max_header_list_size(RESPONSE_BYTES_MAX);
    let (sender, connection) = builder.handshake(stream).await?;
    // The connection closes when the call has ended. Its errors surface through the call.
    tokio::join!(call(sender, url, service), connection).0
}

async fn call(sender: SendRequest<Bytes>, url: Uri, service: &str) -> Result<(), NotServing> {
    let request =
        Request::post(url).header(header::CONTENT_TYPE, "application/grpc").header(header::TE, "trailers");
    let mut sender = sender.ready().await?;
    let (response, mut upload) =
        sender.send_request(request.body(()).expect("the headers are valid"), false)?;
    upload.send_data(encode_request(service).into(), true)?;
    let (head, mut download) = response.await?.into_parts();
    if head.status != StatusCode::OK {
        return Err(NotServing::Http(head.status.as_u16()));
    }
    let mut body = Vec::new();
    while let Some(chunk) = download.data().await {
        body.extend(chunk?);
        if body.len() > RESPONSE_BYTES_MAX as usize {
            return Err(NotServing::Malformed);
        }
    }
    // A call that fails immediately has its status in the headers.
    check_call_status(&download.trailers().await?.unwrap_or(head.headers))?;
    decode_response(&body)
}

fn encode_request(service: &str) -> Vec<u8> {
    let mut message = vec![SERVICE_FIELD];
    let mut length = service.len();
    while length >= 0x80 {
        message.push(length as u8 | 0x80);
        length >>= 7;
    }
    message.push(length as u8);
    message.extend(service.as_bytes());
    // Each message follows a compression flag and its length.
    [&[0][..], &(message.len() as u32).to_be_bytes(), &message].concat()
}

fn check_call_status(headers: &HeaderMap) -> Result<(), NotServing> {
    match headers.get("grpc-status").and_then(|status| status.to_str().ok()?.parse().ok()) {
        Some(0) => Ok(()),
        Some(5) => Err(NotServing::UnknownService),
        Some(12) => Err(NotServing::Unimplemented),
        Some(status) => Err(NotServing::Call(status)),
        None => Err(NotServing::Malformed),
    }
}

fn decode_response(body: &[u8]) -> Result<(), NotServing> {
    match body {
        [0, 0, 0, 0, 2, STATUS_FIELD, 1] => Ok(()),
        [0, 0, 0, 0, 2, STATUS_FIELD, 2] => Err(NotServing::Status("NOT_SERVING")),
        [0, 0, 0, 0, 2, STATUS_FIELD, _] | [0, 0, 0, 0, 0] => Err(NotServing::Status("UNKNOWN")),
        _ => Err(NotServing::Malformed),
    }
}
