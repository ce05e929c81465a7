//! `/gossip`: the WebSocket endpoint for peers.
//!
//! The handler passes the socket to the driver, and the engine decides whether to keep the link. If a CA is
//! configured, a node must present a certificate that the CA signed. A browser client must present a badge.

use super::auth::authentication::Authenticator;
use super::upgrade::{close, validate_upgrade};
use crate::clock;
use crate::driver::{AcceptedConnection, Acceptor};
use crate::http::problem::problem;
use crate::net::link::socket_config;
use crate::net::user_agent::peer_version;
use crate::trust::tls::ChannelBinding;
use hyper::http::{StatusCode, header};
use hyper::{Request, Response};
use rumormill_api::Problem;
use rumormill_core::{CloseCode, Codec};

/// The close reason for a browser client without a valid badge. It must fit in a close frame (123 bytes).
const NO_BADGE: &str =
    "a browser client needs a badge: offer the one from the first message of /observe as a subprotocol";

/// Responds to a request that the caller has admitted. The link uses one of `codecs`.
pub fn accept<A, B: Default>(
    acceptor: Acceptor,
    authenticator: &Authenticator,
    codecs: &[Codec],
    request: Request<A>,
) -> Result<Response<B>, Box<Problem>> {
    let is_page = request.headers().contains_key(header::ORIGIN);
    let peer_version = peer_version(request.headers().get(header::USER_AGENT));
    let binding = request.extensions().get::<ChannelBinding>().cloned();
    let subprotocols: Vec<&str> = codecs.iter().map(|codec| codec.subprotocol()).collect();
    let upgrade = validate_upgrade(request, "the gossip endpoint for Rumormill nodes", &subprotocols)?;
    if acceptor.is_closed() {
        let detail = "this node has stopped gossiping";
        return Err(problem(StatusCode::SERVICE_UNAVAILABLE, "stopped", "The node is stopping", detail));
    }
    let codec = codecs[upgrade.protocol_index];
    let remote = upgrade.remote();
    let progress = upgrade.connection_state();
    let credential = upgrade.credential();
    let has_key = upgrade.permissions().has_cluster_key;
    // Browsers always send `Origin`, and nodes never do.
    let is_browser_client = is_page || !has_key;
    if !is_browser_client && binding.is_some_and(|binding| !binding.is_peer_certified()) {
        let detail = "this cluster requires a certificate signed by its CA in addition to the key; issue one for \
             this node and pass it with --tls-cert and --tls-key";
        return Err(problem(StatusCode::FORBIDDEN, "no-certificate", "Certificate required", detail));
    }
    let browser_peer =
        if is_browser_client { authenticator.browser_client_name(upgrade.offered_protocols()) } else { None };
    let mut answer = upgrade.open(socket_config(is_browser_client), async move |mut socket| {
        if is_browser_client && browser_peer.is_none() {
            // A browser exposes a close reason to the page, but not the body of a failed handshake.
            return close(&mut socket, CloseCode::NameTaken, NO_BADGE).await;
        }
        acceptor
            .accept(AcceptedConnection {
                socket,
                codec,
                progress,
                remote_addr: remote,
                credential,
                browser_peer,
                peer_version,
            })
            .await;
    });
    clock::add_clock_header(answer.headers_mut());
    Ok(answer)
}
