//! Opens an outbound gossip link, and turns each failure into a message for the operator.

use super::socket::{socket_config, to_link_failure};
use crate::clock::{Clock, ClockOffset};
use crate::net::address::{self, GOSSIP_PATH, OutOfReach, pin_to_ip, split_pinned_ip};
use crate::net::connector::{ConnectError, Connector, Route, Server, Transport};
use crate::net::faults::NetworkPath;
use crate::net::progress::ReadProgress;
use crate::net::user_agent::{USER_AGENT, peer_version};
use crate::trust::{self, Credential, KEY, KeyProofs, NoKey, Stream};
use hyper::{StatusCode, Uri, header};
use rumormill_api::Problem;
use rumormill_core::engine::LinkFailure;
use rumormill_core::{Address, Codec};
use rustls::AlertDescription;
use std::io;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, timeout_at};
use tokio_tungstenite::tungstenite::Error;
use tokio_tungstenite::tungstenite::client::IntoClientRequest;
use tokio_tungstenite::tungstenite::error::ProtocolError;
use tokio_tungstenite::tungstenite::handshake::client::{Request, Response};
use tokio_tungstenite::{WebSocketStream, client_async_with_config};

/// Time limit for connecting and for the handshake. It does not include name resolution.
pub(crate) const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

const TERMINATED_BY_PROXY: &str = "a proxy terminates TLS in front of the peer, which invalidates the proof of the cluster key; make the proxy \
     forward TCP, or start the peer with --tunnel and join it with https:// and --outbound-only";

/// An established WebSocket with a negotiated gossip subprotocol.
pub struct OutboundConnection {
    pub socket: WebSocketStream<Stream>,
    pub codec: Codec,
    pub progress: ReadProgress,
    /// The cluster key that authenticated the link, if any.
    pub credential: Option<Credential>,
    /// `None` if the peer did not report its time.
    pub clock_offset: Option<ClockOffset>,
    /// `None` if the peer did not report its version.
    pub peer_version: Option<String>,
}

/// A failed dial, with a message for the operator and, for network errors, a classification for the engine.
#[derive(Debug)]
pub struct DialError {
    pub failure: Option<LinkFailure>,
    pub reason: String,
    /// Set if the peer responded and rejected the link. Retrying does not fix such a failure.
    pub rejection: Option<Rejection>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Rejection {
    /// The nodes have different cluster keys, cluster names or certificate authorities.
    Credentials,
    Other,
}

impl From<String> for DialError {
    fn from(reason: String) -> Self {
        Self { failure: None, reason, rejection: None }
    }
}

/// The reason that a connection cannot become a link.
#[derive(Debug, thiserror::Error)]
enum HandshakeError {
    #[error("{0}; set --advertise")]
    OutOfReach(OutOfReach),
    #[error(transparent)]
    InvalidRequest(Box<Error>),
    #[error("the peer supports WebSocket but no Rumormill subprotocol")]
    NoSubprotocol,
}

impl From<HandshakeError> for DialError {
    fn from(error: HandshakeError) -> Self {
        error.to_string().into()
    }
}

/// The settings with which a node opens links.
pub struct Dialler {
    pub connector: Connector,
    pub own_address: Option<Address>,
    pub proofs: Option<Arc<KeyProofs>>,
    pub clock: Clock,
    pub segment_bytes_max: Option<u16>,
}

/// Opens a link to `address`.
pub async fn dial(
    address: &Address,
    dialler: &Dialler,
    network_path: Option<&NetworkPath>,
) -> Result<OutboundConnection, DialError> {
    if network_path.is_some_and(NetworkPath::is_partitioned) {
        return Err("blocked by an injected network partition".to_owned().into());
    }
    let (url, pinned_ip) = split_pinned_ip(address.as_str());
    let mut uri: Uri = url.parse().map_err(|error| format!("not a URL: {error}"))?;
    let server = Server::of(&uri).ok_or_else(|| "the URL has no host".to_owned())?;
    if server.is_https {
        if dialler.own_address.is_some() || dialler.proofs.is_none() {
            return Err("only an outbound-only node with a cluster key can dial wss://".to_owned().into());
        }
        uri = format!("ws://{}{GOSSIP_PATH}", server.authority())
            .parse()
            .expect("the authority is from a valid URL");
    }
    let mut route = dialler.connector.route(server, pinned_ip).await.map_err(|error| error.to_string())?;
    route.segment_bytes_max = dialler.segment_bytes_max;
    // A proxy and a tunnel double the number of round trips.
    let limit = if route.is_direct() { CONNECT_TIMEOUT } else { 2 * CONNECT_TIMEOUT };
    let deadline = Instant::now() + limit;
    let timed_out = |failure| {
        let via = route.proxy.as_ref().map(|proxy| format!(" through the proxy {proxy}")).unwrap_or_default();
        let reason = format!("no response{via} within {} s", limit.as_secs());
        DialError { failure: Some(failure), ..reason.into() }
    };
    let transport = timeout_at(deadline, connect(&route, dialler))
        .await
        .map_err(|_| timed_out(LinkFailure::NoAnswer))??;
    let link = timeout_at(deadline, shake_hands(transport, address, &uri, dialler)).await;
    link.map_err(|_| timed_out(LinkFailure::HandshakeStalled))?
}

async fn connect(route: &Route, dialler: &Dialler) -> Result<Transport, DialError> {
    let connected = dialler.connector.connect(route, dialler.proofs.is_some()).await;
    connected.map_err(|error| match error {
        // The refusal of a proxy is no evidence that the node has crashed.
        ConnectError::Network(error) if route.is_direct() => {
            DialError { failure: to_link_failure(&error), ..describe_error(&error).into() }
        }
        error => DialError {
            rejection: error.is_persistent().then_some(Rejection::Other),
            ..error.to_string().into()
        },
    })
}

async fn shake_hands(
    transport: Transport,
    address: &Address,
    uri: &Uri,
    dialler: &Dialler,
) -> Result<OutboundConnection, DialError> {
    let Transport { stream, first_hop: remote, progress } = transport;
    let Dialler { own_address, proofs, clock, .. } = dialler;
    check_reachable_from_peer(own_address.as_ref(), address, remote.ip())?;
    let (stream, introduction) = trust::begin(stream, proofs.as_ref()).await.map_err(|error| DialError {
        rejection: trust::as_tls_error(&error).map(|_| Rejection::Credentials),
        ..describe_error(&error).into()
    })?;
    let mut request = handshake_request(uri)?;
    let offer = introduction.client_proof_header();
    let has_key = offer.is_some();
    request.headers_mut().extend(offer.map(|offer| (KEY, offer)));
    let requested_at = clock.now();
    let opened = client_async_with_config(request, stream, Some(socket_config(false))).await;
    let (socket, response) = opened.map_err(|error| DialError {
        rejection: classify_rejection(&error),
        ..describe_rejection(error, has_key).into()
    })?;
    let clock_offset = clock
        .estimate_peer_ahead_us(response.headers(), requested_at)
        .map(|ahead_us| ClockOffset { remote, peer_ahead_us: ahead_us });
    let no_key = |NoKey| DialError {
        rejection: Some(Rejection::Credentials),
        ..DialError::from("the peer has none of this cluster's keys".to_owned())
    };
    let credential = introduction.verify_server_proof(response.headers()).map_err(no_key)?;
    let codec = negotiated_codec(&response)?;
    let peer_version = peer_version(response.headers().get(header::SERVER));
    Ok(OutboundConnection { socket, codec, progress, credential, clock_offset, peer_version })
}

/// Checks that the peer at `remote` can reach this node's advertised address. The check at startup is not
/// enough, because the peer's name may not have resolved then.
fn check_reachable_from_peer(
    own: Option<&Address>,
    address: &Address,
    remote: IpAddr,
) -> Result<(), HandshakeError> {
    match (own, pin_to_ip(address, remote)) {
        (Some(own), Some(there)) => {
            address::check_reachable_from_seeds(own, &[there]).map_err(HandshakeError::OutOfReach)
        }
        _ => Ok(()),
    }
}

fn handshake_request(uri: &Uri) -> Result<Request, HandshakeError> {
    let mut request =
        uri.clone().into_client_request().map_err(|error| HandshakeError::InvalidRequest(Box::new(error)))?;
    let offered = Codec::ALL.map(Codec::subprotocol).join(", ");
    let offered = offered.parse().expect("subprotocol names are valid in headers");
    request.headers_mut().insert(header::SEC_WEBSOCKET_PROTOCOL, offered);
    request.headers_mut().insert(header::USER_AGENT, USER_AGENT);
    Ok(request)
}

fn negotiated_codec(response: &Response) -> Result<Codec, HandshakeError> {
    let chosen = response.headers().get(header::SEC_WEBSOCKET_PROTOCOL);
    let chosen = chosen.and_then(|value| value.to_str().ok());
    Codec::ALL
        .into_iter()
        .find(|codec| Some(codec.subprotocol()) == chosen)
        .ok_or(HandshakeError::NoSubprotocol)
}

fn classify_rejection(error: &Error) -> Option<Rejection> {
    match error {
        // In TLS 1.3, the rejection of a client's certificate arrives after the handshake.
        Error::Io(error) => trust::as_tls_error(error).map(|_| Rejection::Credentials),
        Error::Protocol(ProtocolError::HandshakeIncomplete) => None,
        Error::Http(response)
            if matches!(response.status(), StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN) =>
        {
            Some(Rejection::Credentials)
        }
        _ => Some(Rejection::Other),
    }
}

fn describe_rejection(error: Error, has_key: bool) -> String {
    match error {
Error::Http(response) if has_key && has_passed_http_proxy(&response) => TERMINATED_BY_PROXY.to_owned(),
        // A response with a key proof means that the peer accepted this node's key, so the certificate is at
        // fault.
        Error::Http(response)
            if response.status() == StatusCode::FORBIDDEN && response.headers().contains_key(KEY) =>
        {
            "the peer requires a certificate in addition to the cluster key; use one signed by the \
             cluster's CA (--tls-cert, --tls-key)"
                .to_owned()
        }
        Error::Http(response)
            if [StatusCode::UNAUTHORIZED, StatusCode::FORBIDDEN].contains(&response.status()) =>
        {
            if has_key && response.status() == StatusCode::UNAUTHORIZED {
                "the peer was started without a key; restart it with this cluster's key file (--key-file)"
            } else if has_key {
                "no key matched on the peer, so its cluster name or its cluster key differs from this node's; to find \
                 out which, run `rumormill members --url PEER` with this node's --cluster and --key-file. If the key \
                 has been rotated, update this node's key file"
            } else {
                "the peer requires a cluster key; start this node with the same key file (--key-file)"
            }
            .to_owned()
        }
        Error::Http(response) if response.status() == StatusCode::SERVICE_UNAVAILABLE => {
            "the peer is at its connection limit (HTTP 503)".to_owned()
        }
        Error::Http(response) => {
            format!(
                "the peer responded with HTTP {} instead of a WebSocket upgrade; is it a Rumormill node?",
                response.status()
            )
        }
        Error::Protocol(error) => {
            format!("the WebSocket handshake failed ({error}); is it a Rumormill node?")
        }
        Error::Io(error) => describe_error(&error),
        error => error.to_string(),
    }
}

/// Returns `true` if the response is not from a node, or if that node received the request without its TLS connection.
fn has_passed_http_proxy(response: &Response) -> bool {
    let server = response.headers().get(header::SERVER);
    let is_other_server = server.is_some_and(|server| !server.as_bytes().starts_with(b"rumormill/"));
    let problem = serde_json::from_slice::<Problem>(response.body().as_deref().unwrap_or_default());
    let lacks_proof = problem.is_ok_and(|problem| problem.kind == "/problems/no-token");
    !response.headers().contains_key(KEY) && (is_other_server || lacks_proof)
}

fn describe_error(error: &io::Error) -> String {
    if trust::is_plaintext_peer(error) {
        return "the peer does not use TLS, so it has no cluster key or is behind an HTTP proxy; start it with this \
             cluster's key file (--key-file), or use the proxy's https:// URL"
            .to_owned();
    }
    // Every node supports TLS 1.3, and none requires a server name.
    if matches!(
        trust::as_tls_error(error),
        Some(rustls::Error::AlertReceived(
            AlertDescription::ProtocolVersion | AlertDescription::UnrecognisedName
        ))
    ) {
        return TERMINATED_BY_PROXY.to_owned();
    }
    if trust::is_untrusted_certificate(error) {
        return "the peer's certificate is not signed by this node's CA (--tls-ca); issue the peer a \
             certificate from that CA"
            .to_owned();
    }
    match error.kind() {
        io::ErrorKind::ConnectionRefused => {
            "connection refused; is a node running there, with a `listen` that includes this address?"
                .to_owned()
        }
        io::ErrorKind::ConnectionReset | io::ErrorKind::UnexpectedEof => {
            "the connection closed during the handshake; is it a Rumormill node?".to_owned()
        }
        _ => error.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Covers a seed whose name did not resolve when the join was requested.
    #[test]
    fn loopback_node_does_not_join_name_that_resolves_to_remote_host() {
        let address = |text| Address::new(text).expect("a URL");
        let own = address("ws://127.0.0.1:7701/gossip");
        let name = address("ws://seed.test:7700/gossip");
        let reached =
            |remote: &str| check_reachable_from_peer(Some(&own), &name, remote.parse().expect("a number"));
        reached("127.0.0.1").expect("a local peer can reach a loopback address");
        // A documentation address (RFC 5737), which is never local.
        let why =
            reached("192.0.2.1").expect_err("a remote peer cannot reach a loopback address").to_string();
        assert!(why.contains("cannot reach this one at ws://127.0.0.1:7701"), "{why}");
        assert!(why.contains("--advertise"), "{why}");
    }
}
