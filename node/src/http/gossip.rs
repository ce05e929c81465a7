//! The route of `/gossip`, the WebSocket endpoint for peers.

use super::policy::{RoutePolicy, ScopeRule};
use super::problem::Failure;
use super::routes::Routes;
use crate::handle::JoinError;
use crate::handle::NodeHandle;
use crate::runtime::gate::SyncRequirement;
use axum::Extension;
use axum::extract::Request;
use axum::response::Response;
use rumormill_core::Codec;
use rumormill_replica::driver::Acceptor;
use rumormill_replica::http::auth::authentication::Authenticator;
use rumormill_replica::http::auth::authorization::AllowedClients;
use rumormill_replica::http::gossip;
use rumormill_replica::net::address::GOSSIP_PATH;

pub(super) fn routes(acceptor: Acceptor, is_leaf: bool) -> Routes<NodeHandle> {
    // Members receive all keys.
    let policy = RoutePolicy {
        clients: AllowedClients::Members,
        scope: ScopeRule::Refused,
        sync: SyncRequirement::Revocations,
    };
    let handler = async move |Extension(authenticator): Extension<Authenticator>, request: Request| {
        accept(acceptor, is_leaf, &authenticator, request)
    };
    Routes::new().get(GOSSIP_PATH, handler, policy)
}

/// Responds to a request that the caller has admitted.
pub(super) fn accept(
    acceptor: Acceptor,
    is_leaf: bool,
    authenticator: &Authenticator,
    request: Request,
) -> Result<Response, Failure> {
    // A peer would copy the mirror, and could write to it.
    if is_leaf {
        return Err(JoinError::Leaf.into());
    }
    Ok(gossip::accept(acceptor, authenticator, &Codec::ALL, request)?)
}
