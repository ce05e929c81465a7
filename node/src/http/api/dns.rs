//! The API route for the status of the node's DNS server.

#![allow(unused_qualifications, reason = "the utoipa macro generates qualified paths")]

use crate::handle::NodeHandle;
use crate::http::policy::{RoutePolicy, ScopeRule};
use crate::http::problem::{Failure, problem};
use crate::http::routes::{Routes, endpoint};
use crate::runtime::gate::SyncRequirement;
use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use rumormill_api::{DnsView, Role};

pub(in crate::http) fn routes() -> Routes {
    let policy = RoutePolicy::new(Role::Read, ScopeRule::Filtered, SyncRequirement::Revocations);
    Routes::new().api_route(endpoint!(dns), policy)
}

/// Returns the address of the node's DNS server and the names that it cannot serve.
#[utoipa::path(get, path = "/dns", tag = "cluster", responses(
    (status = 200, description = "The status of the DNS server", body = DnsView),
    (status = 404, description = "The DNS server is not enabled"),
))]
async fn dns(State(node): State<NodeHandle>) -> Result<Json<DnsView>, Failure> {
    let none = || {
        problem(
            StatusCode::NOT_FOUND,
            "no-dns",
            "DNS server not enabled",
            "enable the DNS server with the setting 'dns'",
        )
    };
    crate::dns::status(&node).await?.map(Json).ok_or_else(none)
}
