//! Shares the access rules, TLS and connection limits of the native API with an adapter on another port.

#![cfg_attr(not(feature = "consul"), allow(dead_code, reason = "only the Consul adapter has its own port"))]

use super::auth::access::AccessRules;
use super::auth::admission::{Admission, ConnectionLimits};
use super::auth::authentication::{Authenticator, KeySource};
use super::auth::guard::{AccessGuard, DenialReason};
use super::auth::refusal::Refusal;
use super::page;
use super::policy::AllowedClients;
use super::problem::Failure;
use super::server;
use crate::handle::{NodeHandle, ShutdownGuard};
use crate::os::sockets::ExclusiveListener;
use crate::runtime::gate::SyncRequirement;
use crate::write::ChangeError;
use axum::Router;
use axum::http::StatusCode;
use axum::http::request::Parts;
use axum::middleware::map_response;
use axum::response::{IntoResponse, Response};
use prometheus::Registry;
use rumormill_api::Role;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use tokio::net::{TcpSocket, lookup_host};

pub(crate) use super::auth::authorization::{AffectedKeys, Permissions};

/// The parts of a node's HTTP server that an adapter shares.
#[derive(Debug)]
pub(crate) struct HttpFrontend {
    pub(crate) access: AccessRules,
    pub(crate) authenticator: Authenticator,
    pub(crate) keys: Option<KeySource>,
    /// Metrics that the node appends to `/metrics`.
    pub(crate) metrics: Registry,
    pub(crate) _shutdown_guard: ShutdownGuard,
}

/// The reason that a request was not admitted.
#[derive(Debug)]
pub(crate) enum Rejection {
    /// The `Host` header is invalid.
    Malformed(String),
    /// The client's credential, origin or host name does not allow the request.
    Denied(String),
    /// The node is not ready, or has stopped.
    Unavailable(ChangeError),
    /// The listener has reached its connection limit.
    Full,
}

impl HttpFrontend {
    /// Admits a request that requires `role` for `reach`, and waits for the first sync as `need` requires.
    pub(crate) async fn admit(
        &self,
        node: &NodeHandle,
        request: &Parts,
        role: Role,
        reach: AffectedKeys<'_>,
        need: SyncRequirement,
    ) -> Result<Permissions, Rejection> {
        let guard =
            AccessGuard { access: &self.access, authenticator: &self.authenticator, node: Some(node) };
        let decision = guard.admit(request, AllowedClients::Role(role), reach, need).await;
        let decision = decision.map_err(|refusal| {
            self.access.log_refusal_once(&refusal, Some(node.id()));
            match refusal {
                Refusal::Host => Rejection::Malformed(refusal.to_string()),
                _ => Rejection::Denied(refusal.to_string()),
            }
        })?;
        let permissions = match decision.denial {
            Some(DenialReason::Forbidden(failure)) => return Err(Rejection::Denied(failure.detail())),
            Some(DenialReason::Unavailable(error)) => return Err(Rejection::Unavailable(error)),
            None => decision.client.permissions,
        };
        if !Admission::of(&request.extensions).admit(&permissions) {
            return Err(Rejection::Full);
        }
        Ok(permissions)
    }

    /// Serves `router` with up to `connections` admitted connections, until the node stops.
    pub(crate) async fn serve(
        &self,
        node: &NodeHandle,
        listener: ExclusiveListener,
        router: Router,
        connections: usize,
    ) {
        let router = router.layer(map_response(async |mut response: Response| {
            page::add_security_headers(response.headers_mut());
            response
        }));
        // Nodes and the CLI do not use an adapter's port, so tokens may use all connections.
        let limits = ConnectionLimits { connections, token_connections: connections };
        server::serve_with_limits(limits, listener, router, self.keys.clone(), node.shutdown_requested())
            .await;
    }
}

/// Binds the address. IPv4 is preferred, because that is where clients look for `localhost`.
pub(crate) async fn bind(listen: &str) -> io::Result<ExclusiveListener> {
    let mut places: Vec<SocketAddr> = lookup_host(listen).await?.collect();
    places.sort_by_key(SocketAddr::is_ipv6);
    if TcpSocket::new_v6().is_err() {
        places = places.into_iter().map(without_ipv6_wildcard).collect();
    }
    ExclusiveListener::bind(places)
}

/// Replaces `[::]` with `0.0.0.0`, so that it also means all addresses on a system without IPv6.
fn without_ipv6_wildcard(mut address: SocketAddr) -> SocketAddr {
    if address.ip().is_unspecified() {
        address.set_ip(Ipv4Addr::UNSPECIFIED.into());
    }
    address
}

/// Returns how many of `wanted` connections the open file limit allows on one port.
pub(crate) fn connection_limit(wanted: usize) -> usize {
    server::connection_limit(wanted)
}

/// Returns the status with which the native API rejects a write.
pub(crate) fn status_of(error: ChangeError) -> StatusCode {
    Failure::from(error).into_response().status()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_wildcard_falls_back_to_ipv4() {
        for (given, expected) in
            [("[::]:1", "0.0.0.0:1"), ("[::1]:1", "[::1]:1"), ("127.0.0.1:1", "127.0.0.1:1")]
        {
            let address = given.parse().expect("a socket address");
            assert_eq!(without_ipv6_wildcard(address).to_string(), expected);
        }
    }
}
