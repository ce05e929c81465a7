//! The HTTP server on the node's port: the gossip and observer WebSockets, the API, metrics and the
//! dashboard.
//!
//! This file assembles the router. `server` accepts connections, `auth` decides which requests are served, and `api` has the
//! handlers. Each handler is declared with its `policy`, which `server::middleware` enforces.
//!
//! With a cluster key, `auth::authentication` identifies the client and `auth::authorization` checks its role.
//! Without one, every local program has full access, and `auth::origin` decides which web pages do.
//! Audience mode (`room`) uses a separate port, and does not relax these rules.
//!
//! Each connection limit is a `quota`, which has a reserve for other tokens.

mod auth;
mod policy;
mod routes;
pub(crate) mod api;
pub(crate) mod frontend;
mod content_type;
mod fragments;
mod gossip;
mod leaf_socket;
mod observe;
mod page;
mod problem;
mod requests;
mod room;
mod server;
pub(crate) mod quota;
mod upgrade;

#[doc(hidden)]
pub use api::demo::{DemoControls, DemoRequest};
pub use api::keys::PAGE_MAX;
pub use auth::origin::{HostName, InvalidOrigin, Origin};
#[doc(hidden)]
pub use auth::refusal_page::{TUNNEL_URL, tunnel_command};
pub use observe::{OBSERVERS_MAX, REQUEST_BYTES_MAX};
#[doc(hidden)]
pub use page::export_dashboard;
pub use room::Room;

#[cfg(feature = "consul")]
pub(crate) use api::services::requester;
pub(crate) use auth::access::AccessRules;
pub(crate) use auth::authentication::{Authenticator, KeySource};
pub(crate) use page::DashboardFiles;
pub(crate) use server::serve;
pub use server::{CONNECTIONS_MAX, STRANGERS_MAX};

use crate::handle::NodeHandle;
use crate::runtime::driver::Acceptor;
use crate::runtime::gate::SyncRequirement;
use axum::extract::Request;
use axum::handler::Handler;
use axum::http::{Method, StatusCode, Uri};
use axum::middleware::from_fn_with_state;
use axum::response::{IntoResponse, Response};
use axum::{Extension, Router};
use policy::{RoutePolicy, ScopeRule};
use problem::problem;
use requests::RequestMetrics;
use routes::RouteTable;
use rumormill_api::{Protection, Role};
use rumormill_core::NodeId;
use server::App;
use server::middleware::Middleware;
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
    let metrics = api::metrics::metrics.layer((Extension(requests.clone()), Extension(adapter_metrics)));
    let (handlers, table) = api::openapi::with_openapi_route(api::routes)
        .get(
            "/metrics",
            metrics,
            RoutePolicy::new(Role::Metrics, ScopeRule::Refused, SyncRequirement::Nothing),
        )
        .get("/healthz", api::healthz, RoutePolicy::PROBE)
        .get("/readyz", api::readiness::readyz, RoutePolicy::PROBE)
        .merge(api::demo::routes(demo_controls))
        .merge(api::peers::routes())
        .merge(observe::routes())
        .merge(gossip::routes(node.0.acceptor.clone(), node.is_leaf()))
        .merge(leaf_socket::routes())
        .merge(server::tunnel::routes(has_tunnel))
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
        .layer(from_fn_with_state(Arc::new(state), server::middleware::handle));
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
    handlers.fallback(nothing).layer(from_fn_with_state(Arc::new(state), server::middleware::handle))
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
