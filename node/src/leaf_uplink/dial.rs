//! Opens a leaf's connection to a hub, directly or through its tunnel.

use super::file::LeafFile;
use super::socket::{LEAF_PATH, REFUSAL, receive_frame, send_frame, socket_config};
use crate::trust::leaf::LeafCredential;
use bytes::Bytes;
use hyper::header::{self, HeaderValue};
use hyper::{StatusCode, Uri};
use rumormill_agent::fleet::leaf_protocol::{HUB_MESSAGE_BYTES_MAX, SUBPROTOCOL};
use rumormill_replica::net::connector::{ConnectError, Connector, Server};
use rumormill_replica::net::user_agent::USER_AGENT;
use rumormill_replica::trust::tls::Tls;
use rumormill_replica::trust::{Stream, is_plaintext_peer};
use std::time::Duration;
use std::{fmt, io};
use tokio::time::timeout;
use tokio_tungstenite::tungstenite::Error;
use tokio_tungstenite::tungstenite::client::IntoClientRequest;
use tokio_tungstenite::tungstenite::handshake::client::Response;
use tokio_tungstenite::{WebSocketStream, client_async_with_config};

/// It allows for the round trips of a proxy, a tunnel and two TLS handshakes.
const DIAL_TIMEOUT: Duration = Duration::from_secs(10);

/// Maximum length of a server's explanation in the log. The server has proved nothing yet.
const DETAIL_CHARS_MAX: usize = 300;

/// A connection to a hub that has the fleet key, and has admitted the leaf.
pub struct HubConnection(WebSocketStream<Stream>);

/// The reason that a dial has failed.
#[derive(Debug, thiserror::Error)]
#[error(transparent)]
pub struct HubDialError(#[from] Cause);

#[derive(Debug, thiserror::Error)]
enum Cause {
    #[error(transparent)]
    Connect(#[from] ConnectError),
    #[error("no response within {} s", DIAL_TIMEOUT.as_secs())]
    Timeout,
    #[error(
        "the server does not use TLS, so it has no cluster key or is an HTTP proxy; for a proxy, use its https:// URL"
    )]
    Plaintext,
    #[error("the TLS handshake failed ({0})")]
    Tls(io::Error),
    #[error("{0}")]
    Refused(String),
    #[error("the server responded with HTTP {0}; check that it is a hub for leaves")]
    NotAHub(StatusCode),
    #[error("the server has not proved that it has the fleet key")]
    Unproved,
    #[error("the WebSocket handshake failed ({0})")]
    Handshake(Box<Error>),
}

impl fmt::Debug for HubConnection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("HubConnection").finish_non_exhaustive()
    }
}

impl HubConnection {
    /// Sends one encoded message.
    ///
    /// # Errors
    /// Fails if the connection has ended.
    pub async fn send(&mut self, frame: Bytes) -> Result<(), Error> {
        send_frame(&mut self.0, frame).await
    }

    /// Returns the next encoded message. This method is cancel safe.
    ///
    /// # Errors
    /// Fails if the connection has ended.
    pub async fn receive(&mut self) -> Result<Bytes, Error> {
        receive_frame(&mut self.0).await
    }
}

/// Connects to the hub at this position of the file's list.
///
/// # Errors
/// Fails if the hub is unreachable, lacks the fleet key, or refuses the leaf.
pub async fn dial_hub(
    file: &LeafFile,
    hub: usize,
    connector: &Connector,
) -> Result<HubConnection, HubDialError> {
    let (_, address) = &file.hubs[hub];
    let url: Uri = address.as_str().parse().expect("the address is from a valid URL");
    let server = Server::of(&url).expect("the address has a host");
    let connected = timeout(DIAL_TIMEOUT, connect(server, &file.credential, connector)).await;
    Ok(connected.unwrap_or(Err(Cause::Timeout))?)
}

async fn connect(
    server: Server,
    credential: &LeafCredential,
    connector: &Connector,
) -> Result<HubConnection, Cause> {
    let url = format!("ws://{}{LEAF_PATH}", server.authority());
    let route = connector.route(server, None).await?;
    let transport = connector.connect(&route, true).await?;
    let secured = Tls::default().connect(transport.stream).await;
    let (stream, binding) = secured
        .map_err(|error| if is_plaintext_peer(&error) { Cause::Plaintext } else { Cause::Tls(error) })?;

    let mut request = url.into_client_request().map_err(|error| Cause::Handshake(error.into()))?;
    request.headers_mut().insert(header::SEC_WEBSOCKET_PROTOCOL, HeaderValue::from_static(SUBPROTOCOL));
    request.headers_mut().insert(header::USER_AGENT, USER_AGENT);
    request.headers_mut().extend(credential.request_headers(&binding));
    let stream: Stream = Box::new(stream);
    match client_async_with_config(request, stream, Some(socket_config(HUB_MESSAGE_BYTES_MAX))).await {
        Ok((socket, response)) if credential.is_proved_by_hub(response.headers(), &binding) => {
            Ok(HubConnection(socket))
        }
        Ok(_) => Err(Cause::Unproved),
        Err(Error::Http(response)) => Err(explain_refusal(&response)),
        Err(error) => Err(Cause::Handshake(error.into())),
    }
}

fn explain_refusal(response: &Response) -> Cause {
    let reason = response.headers().get(REFUSAL).and_then(|reason| reason.to_str().ok());
    match reason {
        Some(reason) => Cause::Refused(reason.chars().take(DETAIL_CHARS_MAX).collect()),
        None => Cause::NotAHub(response.status()),
    }
}
