//! The server side of the WebSocket handshake (RFC 6455, section 4.2), including subprotocol negotiation and
//! helpful errors for plain HTTP requests. It is independent of the protocol that runs on the socket.

use super::auth::authorization::Permissions;
use super::headers::{empty_response, header_items};
use super::remote::RemoteAddr;
use crate::http::problem::problem;
use crate::log;
use crate::net::link::CLOSE_TIMEOUT;
use crate::trust::Credential;
use futures_util::StreamExt;
use hyper::http::{HeaderMap, HeaderName, HeaderValue, StatusCode, header};
use hyper::upgrade::Upgraded;
use hyper::{Request, Response};
use hyper_util::rt::TokioIo;
use rumormill_api::Problem;
use rumormill_core::CloseCode;
use std::future::Future;
use std::net::SocketAddr;
use tokio::time::timeout;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::handshake::derive_accept_key;
use tokio_tungstenite::tungstenite::protocol::{CloseFrame, Role, WebSocketConfig};
use tracing::debug;

/// Maximum length of an offered subprotocol that an error repeats. All credentials are longer.
const PROTOCOL_NAME_BYTES_MAX: usize = 24;

pub type Socket = WebSocketStream<TokioIo<Upgraded>>;

/// A valid upgrade request that offers a supported subprotocol.
#[derive(Debug)]
pub struct WebSocketUpgrade {
    request: Request<()>,
    accept_key: String,
    /// The index of the selected subprotocol.
    pub protocol_index: usize,
    protocol: &'static str,
}

/// Returns `true` if a request asks for an upgrade to WebSocket.
pub fn is_upgrade_requested(headers: &HeaderMap) -> bool {
    header_contains(headers, header::CONNECTION, "upgrade")
        && header_contains(headers, header::UPGRADE, "websocket")
}

/// Validates an upgrade request. `what` describes the endpoint in the error for a plain HTTP request.
pub fn validate_upgrade<B>(
    request: Request<B>,
    what: &str,
    supported: &[&'static str],
) -> Result<WebSocketUpgrade, Box<Problem>> {
    let headers = request.headers();
    if !is_upgrade_requested(headers) {
        let detail = format!(
            "{} is {what}: connect with a WebSocket client and one of the subprotocols {}",
            request.uri().path(),
            supported.join(", ")
        );
        return Err(problem(
            StatusCode::UPGRADE_REQUIRED,
            "upgrade-required",
            "WebSocket upgrade required",
            detail,
        ));
    }
    let bad = |detail: String| {
        problem(StatusCode::BAD_REQUEST, "bad-upgrade", "Invalid WebSocket handshake", detail)
    };
    if headers.get(header::SEC_WEBSOCKET_VERSION).is_none_or(|version| version != "13") {
        let detail = "only WebSocket version 13 is supported";
        return Err(problem(
            StatusCode::UPGRADE_REQUIRED,
            "bad-upgrade",
            "Invalid WebSocket handshake",
            detail,
        ));
    }
    let Some(key) = headers.get(header::SEC_WEBSOCKET_KEY) else {
        return Err(bad("the header sec-websocket-key is missing".to_owned()));
    };
    let accept = derive_accept_key(key.as_bytes());
    let offered: Vec<&str> = header_items(headers, header::SEC_WEBSOCKET_PROTOCOL).collect();
    let chosen = offered.iter().find_map(|offer| supported.iter().position(|supported| supported == offer));
    let Some(chosen) = chosen else {
        let names: Vec<&str> = offered
            .iter()
            .map(|offer| if offer.len() <= PROTOCOL_NAME_BYTES_MAX { offer } else { "(hidden)" })
            .collect();
        let offered = if names.is_empty() { "none".to_owned() } else { names.join(", ") };
        let supported = supported.join(", ");
        return Err(bad(format!(
            "no supported subprotocol was offered; supported: {supported}; offered: {offered}"
        )));
    };
    Ok(WebSocketUpgrade {
        accept_key: accept,
        protocol_index: chosen,
        protocol: supported[chosen],
        request: request.map(drop),
    })
}

impl WebSocketUpgrade {
    /// Returns the client's address.
    pub fn remote(&self) -> SocketAddr {
        self.connection_state::<RemoteAddr>().0
    }

    /// Returns a value that the server attaches to every upgrade request.
    pub fn connection_state<T: Clone + Send + Sync + 'static>(&self) -> T {
        self.request.extensions().get().cloned().expect("the server adds it to every upgrade request")
    }

    /// Returns the offered subprotocols. The list can also contain credentials, because browsers cannot set
    /// other headers on a WebSocket.
    pub(crate) fn offered_protocols(&self) -> impl Iterator<Item = &str> {
        header_items(self.request.headers(), header::SEC_WEBSOCKET_PROTOCOL)
    }

    /// Returns the credential that authenticated the request, if any.
    pub fn credential(&self) -> Option<Credential> {
        self.permissions().credential
    }

    /// Returns the client's permissions.
    pub fn permissions(&self) -> Permissions {
        self.request.extensions().get().cloned().unwrap_or(Permissions::NOTHING)
    }

    /// Returns the handshake response, and spawns a task that passes the upgraded socket to `talk`, which must close it
    /// when the [credential](Self::credential) becomes invalid.
    pub fn open<B: Default, F>(
        self,
        config: WebSocketConfig,
        talk: impl FnOnce(Socket) -> F + Send + 'static,
    ) -> Response<B>
    where
        F: Future<Output = ()> + Send,
    {
        let upgrading = hyper::upgrade::on(self.request);
        tokio::spawn(async move {
            match upgrading.await {
                Ok(raw) => {
                    let socket =
                        WebSocketStream::from_raw_socket(TokioIo::new(raw), Role::Server, Some(config));
                    talk(socket.await).await;
                }
                Err(error) => debug!(target: log::TARGET, %error, "a WebSocket upgrade failed"),
            }
        });
        let accept = HeaderValue::from_str(&self.accept_key).expect("base64 is valid in a header");
        let headers = [
            (header::CONNECTION, HeaderValue::from_static("upgrade")),
            (header::UPGRADE, HeaderValue::from_static("websocket")),
            (header::SEC_WEBSOCKET_ACCEPT, accept),
            (header::SEC_WEBSOCKET_PROTOCOL, HeaderValue::from_static(self.protocol)),
        ];
        let mut response = empty_response(StatusCode::SWITCHING_PROTOCOLS);
        response.headers_mut().extend(headers);
        response
    }
}

/// Closes a socket with a code and reason. Errors are ignored, because the peer may already have
/// disconnected.
pub async fn close(socket: &mut Socket, code: CloseCode, reason: &str) {
    let closing = async {
        let frame = CloseFrame { code: code.number().into(), reason: reason.into() };
        socket.close(Some(frame)).await.ok();
        while let Some(Ok(_)) = socket.next().await {}
    };
    let _ = timeout(CLOSE_TIMEOUT, closing).await;
}

fn header_contains(headers: &HeaderMap, name: HeaderName, wanted: &str) -> bool {
    header_items(headers, name).any(|token| token.eq_ignore_ascii_case(wanted))
}
