//! Shares the access rules, TLS and connection limits of the native API with an adapter on another port.

#![cfg_attr(not(feature = "consul"), allow(dead_code, reason = "only the Consul adapter has its own port"))]

use super::app::NodeApp;
use super::guard::{AccessGuard, DenialReason};
use super::problem::Failure;
use crate::handle::{NodeHandle, ShutdownGuard};
use crate::runtime::gate::SyncRequirement;
use crate::write::ChangeError;
use axum::Router;
use axum::http::StatusCode;
use axum::http::request::Parts;
use axum::middleware::map_response;
use axum::response::{IntoResponse, Response};
use prometheus::Registry;
use rumormill_api::Role;
use rumormill_replica::http::auth::access::AccessRules;
use rumormill_replica::http::auth::admission::{Admission, ConnectionLimits};
use rumormill_replica::http::auth::authentication::{Authenticator, KeySource};
use rumormill_replica::http::auth::authorization::AllowedClients;
use rumormill_replica::http::auth::refusal::Refusal;
use rumormill_replica::http::headers::add_security_headers;
use rumormill_replica::http::server;
use rumormill_replica::os::sockets::ExclusiveListener;

pub(crate) use rumormill_replica::http::auth::authorization::{AffectedKeys, Permissions};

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
        let guard = AccessGuard { access: &self.access, authenticator: &self.authenticator, node };
        let decision = guard.admit(request, AllowedClients::Role(role), reach, need).await;
        let decision = decision.map_err(|refusal| {
            self.access.log_refusal_once(&refusal, node.id());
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
            add_security_headers(response.headers_mut());
            response
        }));
        // Nodes and the CLI do not use an adapter's port, so tokens may use all connections.
        let limits = ConnectionLimits { connections, token_connections: connections };
        server::serve_with_limits(
            limits,
            listener,
            NodeApp::from(router),
            self.keys.clone(),
            node.shutdown_requested(),
        )
        .await;
    }
}

/// Returns how many of `wanted` connections the open file limit allows on one port.
pub(crate) fn connection_limit(wanted: usize) -> usize {
    server::connection_limit(wanted)
}

/// Returns the status with which the native API rejects a write.
pub(crate) fn status_of(error: ChangeError) -> StatusCode {
    Failure::from(error).into_response().status()
}
