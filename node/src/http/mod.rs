//! The HTTP server on the node's port: the gossip and observer WebSockets, the API, metrics and the
//! dashboard.
//!
//! This file assembles the router, and `api` has the handlers. Each handler is declared with its `policy`, which `middleware` enforces
//! through the `guard`. `rumormill_replica::http` accepts the connections, and identifies their clients.
//!
//! With a cluster key, a client needs that key or a token with a role. Without one, every local program has full access, and
//! the node's origins decide which web pages do. Audience mode (`room`) uses a separate port, and does not relax these rules.

mod policy;
mod routes;
pub(crate) mod api;
pub(crate) mod frontend;
pub(crate) mod scope;
mod app;
mod gossip;
mod guard;
mod leaf_socket;
mod middleware;
mod normalize;
mod observe;
mod problem;
mod refusal_page;
mod requests;
mod room;
mod tunnel;

#[doc(hidden)]
pub use api::demo::{DemoControls, DemoRequest};
pub use api::keys::PAGE_MAX;
#[doc(hidden)]
pub use refusal_page::{TUNNEL_URL, tunnel_command};
pub use room::Room;
pub use rumormill_replica::http::auth::origin::{HostName, InvalidOrigin, Origin};
pub use rumormill_replica::http::observer::{OBSERVERS_MAX, REQUEST_BYTES_MAX};
#[doc(hidden)]
pub use rumormill_replica::http::page::export_dashboard;
pub use rumormill_replica::http::server::{CONNECTIONS_MAX, STRANGERS_MAX};

#[cfg(feature = "consul")]
pub(crate) use api::services::requester;

use crate::handle::NodeHandle;
use crate::runtime::gate::SyncRequirement;
use app::NodeApp;
use axum::Extension;
use axum::extract::Request;
use axum::handler::Handler;
use axum::http::{Method, StatusCode, Uri};
use axum::middleware::from_fn_with_state;
use axum::response::{IntoResponse, Response};
use middleware::Middleware;
use policy::{RoutePolicy, ScopeRule};
use problem::problem;
use requests::RequestMetrics;
use routes::RouteTable;
use rumormill_api::Role;
use rumormill_core::NodeId;
use rumormill_replica::http::auth::access::AccessRules;
use rumormill_replica::http::auth::authentication::Authenticator;
use rumormill_replica::http::page::DashboardFiles;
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
) -> NodeApp {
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
        .merge(tunnel::routes(has_tunnel))
        .into_parts();
    let table = Arc::new(table);
    let state = Middleware {
        routes: table.clone(),
        access,
        authenticator,
        node: node.clone(),
        request_metrics: requests,
    };
    let routes = Some(table.clone());
    let name = node.id().clone();
    let router = handlers
        .with_state(node)
        .fallback(async move |request| fallback(page, name, &table, request).await)
        .method_not_allowed_fallback(method_not_allowed)
        .layer(from_fn_with_state(Arc::new(state), middleware::handle));
    NodeApp { router, routes }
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
