//! The HTTP server on the node's port: the gossip and observer WebSockets, the API, metrics and the
//! dashboard.
//!
//! This file assembles the router. Each handler is declared with its `policy`, which `middleware` enforces.
//!
//! If the cluster has a key, `authentication` identifies the client and `authorization` checks its role.
//! Without a key, every local program has full access, and `origin` decides which web pages do.
//! Audience mode (`room`) uses a separate port, and does not relax these rules.
//!
//! Each connection limit is a `quota`, which has a reserve for other tokens. `backpressure` keeps the server from reading pages
//! ahead of the socket.

mod policy;
mod routes;
mod guard;
mod middleware;
mod api;
mod codes;
mod condition;
mod config;
mod demo;
mod authentication;
pub(crate) mod frontend;
mod fragments;
mod gossip;
mod held;
mod leaf_socket;
mod leaves;
mod history_common;
mod history;
mod revisions;
mod rollouts;
mod inventory;
mod chunks;
#[cfg(feature = "deploy")]
mod deploy;
mod authorization;
mod keys;
mod cluster;
#[cfg(feature = "dns")]
mod dns;
mod sse;
mod metrics;
mod normalize;
mod observe;
pub(crate) mod peers;
mod openapi;
mod origin;
mod access;
mod refusal;
mod refusal_page;
mod page;
mod problem;
mod prometheus;
mod readiness;
mod requests;
mod room;
mod listing;
mod pending_queries;
mod server;
mod admission;
mod backpressure;
pub(crate) mod quota;
mod service_query;
mod services;
mod trace;
mod tunnel;
mod upgrade;
mod watch;

#[doc(hidden)]
pub use demo::{DemoControls, DemoRequest};
pub use keys::PAGE_MAX;
pub use observe::{OBSERVERS_MAX, REQUEST_BYTES_MAX};
pub use origin::{HostName, InvalidOrigin, Origin};
#[doc(hidden)]
pub use page::export_dashboard;
#[doc(hidden)]
pub use refusal_page::{TUNNEL_URL, tunnel_command};
pub use room::Room;

pub(crate) use access::AccessRules;
pub(crate) use authentication::{Authenticator, KeySource};
pub(crate) use page::DashboardFiles;
pub(crate) use server::serve;
pub use server::{CONNECTIONS_MAX, STRANGERS_MAX};
#[cfg(feature = "consul")]
pub(crate) use services::requester;

use crate::handle::NodeHandle;
use crate::runtime::driver::Acceptor;
use crate::runtime::gate::SyncRequirement;
use axum::extract::Request;
use axum::handler::Handler;
use axum::http::{Method, StatusCode, Uri};
use axum::middleware::from_fn_with_state;
use axum::response::{IntoResponse, Response};
use axum::{Extension, Router};
use middleware::Middleware;
use policy::{RoutePolicy, ScopeRule};
use problem::problem;
use requests::RequestMetrics;
use routes::RouteTable;
use rumormill_api::{Protection, Role};
use rumormill_core::NodeId;
use server::App;
use std::sync::Arc;

/// Returns the router with all routes of a node.
pub(crate) fn router(
    node: NodeHandle,
    has_tunnel: bool,
    access: AccessRules,
    authenticator: Authenticator,
    page: DashboardFiles,
    adapter_metrics: ::prometheus::Registry,
    demo_controls: Option<DemoControls>,
) -> App {
    let requests = RequestMetrics::new();
    let metrics = metrics::metrics.layer((Extension(requests.clone()), Extension(adapter_metrics)));
    let (handlers, table) = openapi::with_openapi_route(api::routes)
        .get(
            "/metrics",
            metrics,
            RoutePolicy::new(Role::Metrics, ScopeRule::Refused, SyncRequirement::Nothing),
        )
        .get("/healthz", api::healthz, RoutePolicy::PROBE)
        .get("/readyz", readiness::readyz, RoutePolicy::PROBE)
        .merge(demo::routes(demo_controls))
        .merge(observe::routes())
        .merge(gossip::routes(node.0.acceptor.clone(), node.is_leaf()))
        .merge(leaf_socket::routes())
        .merge(tunnel::routes(has_tunnel))
        .into_parts();
    let table = Arc::new(table);
    let state = Middleware {
        routes: table.clone(),
        access,
        authenticator,
        node: Some(node.clone()),
        request_metrics: requests,
    };
    let routes = Some(table.clone());
    let name = node.id().clone();
    let router = handlers
        .with_state(node)
        .fallback(async move |request| fallback(page, name, &table, request).await)
        .method_not_allowed_fallback(method_not_allowed)
        .layer(from_fn_with_state(Arc::new(state), middleware::handle));
    App { router, routes }
}

/// Returns a router with only the gossip socket, for nodes without an API.
pub(crate) fn gossip_only_router(acceptor: Acceptor) -> Router {
    let nothing = || async {
        let detail = "this node serves only gossip; it has no API or dashboard";
        problem(StatusCode::NOT_FOUND, "no-such-route", "No such route", detail)
    };
    let (handlers, table) = gossip::routes(acceptor, false).into_parts();
    let authenticator = Authenticator::new(None, None, Protection::Loopback);
    let state = Middleware {
        routes: Arc::new(table),
        access: AccessRules::default(),
        authenticator,
        node: None,
        request_metrics: RequestMetrics::new(),
    };
    handlers.fallback(nothing).layer(from_fn_with_state(Arc::new(state), middleware::handle))
}

async fn fallback(page: DashboardFiles, node: NodeId, routes: &RouteTable, request: Request) -> Response {
    let path = request.uri().path();
    let is_api = path.starts_with("/api/") || path == "/api";
    if !is_api && matches!(*request.method(), Method::GET | Method::HEAD) {
        return page.serve(node, path, request.headers()).await;
    }
    let detail = format!("there is no route {path}; the routes are {}", routes.paths().join(", "));
    problem(StatusCode::NOT_FOUND, "no-such-route", "No such route", detail).into_response()
}

async fn method_not_allowed(method: Method, uri: Uri) -> Response {
    let detail = format!("{method} does not apply to {}; see the `allow` header", uri.path());
    problem(StatusCode::METHOD_NOT_ALLOWED, "method-not-allowed", "Method not allowed", detail)
        .into_response()
}
