//! Requests the samples of other members, so that a dashboard needs to reach only one replica.

use super::source::Source;
use crate::http::problem::problem;
use crate::net::connector::{Connector, Server};
use crate::net::user_agent::USER_AGENT;
use crate::trust::{self, KEY, KeyHandshake, NoKey};
use bytes::Bytes;
use http_body_util::{BodyExt, Empty, Limited};
use hyper::client::conn::http1;
use hyper::header::{self, HeaderName};
use hyper::http::request::Parts;
use hyper::{Request, StatusCode};
use hyper_util::rt::TokioIo;
use rumormill_api::Problem;
use rumormill_api::sample::{self, Sample, SampleRequest};
use rumormill_core::NodeId;
use std::error::Error;

/// The header that contains a [`SampleRequest`] in JSON.
const REQUEST: HeaderName = HeaderName::from_static("rumormill-sample");

/// Maximum size of a sample. One with the longest names has less than 10 kB.
const SAMPLE_BYTES_MAX: usize = 64 * 1_024;

pub(super) type SampleError = Box<dyn Error + Send + Sync>;

/// An open connection to a member.
pub(super) struct Connection {
    sender: http1::SendRequest<Empty<Bytes>>,
    handshake: KeyHandshake,
    host: String,
}

impl Connection {
    pub(super) async fn open(source: &dyn Source, member: &NodeId) -> Result<Self, SampleError> {
        let (address, proofs) = source.route_to(member.clone()).await?;
        let server = address.and_then(|address| Server::of(&address.as_str().parse().ok()?));
        let server = server.ok_or_else(|| format!("{member} is not a member with an address"))?;
        let host = server.host_header();
        let connector = Connector::default();
        let transport = connector.connect(&connector.route(server, None).await?, proofs.is_some()).await?;
        let (stream, handshake) = trust::begin(transport.stream, proofs.as_ref()).await?;
        let (sender, connection) = http1::handshake(TokioIo::new(stream)).await?;
        // Connection errors are reported through the response.
        tokio::spawn(async move { connection.await.ok() });
        Ok(Self { sender, handshake, host })
    }

    /// The request contains no secret, so it need not wait for the member's proof of the key.
    pub(super) async fn sample(&mut self, request: &SampleRequest) -> Result<Sample, SampleError> {
        let request = SampleRequest { key: None, ..request.clone() };
        let mut request = Request::get(sample::PATH)
            .header(header::HOST, &self.host)
            .header(header::USER_AGENT, USER_AGENT)
            .header(REQUEST, serde_json::to_vec(&request)?)
            .body(Empty::new())?;
        request.headers_mut().extend(self.handshake.client_proof_header().map(|proof| (KEY, proof)));
        self.sender.ready().await?;
        let (head, body) = self.sender.send_request(request).await?.into_parts();
        self.handshake
            .verify_server_proof(&head.headers)
            .map_err(|NoKey| "it has none of this cluster's keys")?;
        let body = Limited::new(body, SAMPLE_BYTES_MAX).collect().await?.to_bytes();
        if head.status.is_success() {
            Ok(serde_json::from_slice(&body)?)
        } else {
            Err(serde_json::from_slice::<Problem>(&body)?.detail.into())
        }
    }
}

/// Returns the cursor in another member's request for a sample of `node`.
pub(super) fn parse_request(request: &Parts, node: &NodeId) -> Result<sample::Cursor, Box<Problem>> {
    let json = request.headers.get(REQUEST).map_or(&[][..], |value| value.as_bytes());
    let request: SampleRequest = serde_json::from_slice(json).map_err(|error| {
        problem(StatusCode::BAD_REQUEST, "invalid-query", "Invalid query", error.to_string())
    })?;
    if request.member != *node {
        let detail = format!("this is '{node}', not '{}'", request.member);
        return Err(problem(StatusCode::MISDIRECTED_REQUEST, "misdirected", "Misdirected request", detail));
    }
    Ok(request.after.unwrap_or_default())
}
