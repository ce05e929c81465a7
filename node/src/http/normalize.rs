//! Rewrites common variants of a request to their canonical form, before routing and access control.

use super::routes::RouteTable;
use axum::extract::Request;
use axum::http::{Method, Uri};
use rumormill_replica::http::headers::is_preflight;

/// Removes a trailing slash from the path, and turns a load balancer's `OPTIONS` check into a probe.
pub(super) fn normalize<B>(routes: &RouteTable, request: &mut Request<B>) {
    let original = request.uri().path();
    // A key may end in a slash.
    let mut path =
        original.strip_suffix('/').filter(|path| routes.has_route_without_key(path)).unwrap_or(original);
    // HAProxy checks with `OPTIONS` by default, and with the path `/` if none is configured.
    let is_check = request.method() == Method::OPTIONS
        && matches!(path, "/" | "/healthz" | "/readyz")
        && !is_preflight(request.method(), request.headers());
    if is_check && path == "/" {
        path = "/readyz";
    }
    if path != original
        && let Some(uri) = with_path(request.uri(), path)
    {
        *request.uri_mut() = uri;
    }
    if is_check {
        *request.method_mut() = Method::GET;
    }
}

fn with_path(uri: &Uri, path: &str) -> Option<Uri> {
    let mut parts = uri.clone().into_parts();
    let query = uri.query().map(|query| format!("?{query}")).unwrap_or_default();
    parts.path_and_query = Some(format!("{path}{query}").parse().ok()?);
    Uri::from_parts(parts).ok()
}
