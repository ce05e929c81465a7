//! Rewrites common variants of a request to their canonical form, before routing and access control.

use crate::http::routes::RouteTable;
use axum::extract::Request;
use axum::http::{HeaderMap, Method, Uri, header};

/// Removes a trailing slash from the path, and turns a load balancer's `OPTIONS` check into a probe.
pub(in crate::http) fn normalize<B>(routes: &RouteTable, request: &mut Request<B>) {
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

/// Returns `true` for a CORS preflight request.
pub(in crate::http) fn is_preflight(method: &Method, headers: &HeaderMap) -> bool {
    method == Method::OPTIONS && headers.contains_key(header::ACCESS_CONTROL_REQUEST_METHOD)
}

fn with_path(uri: &Uri, path: &str) -> Option<Uri> {
    let mut parts = uri.clone().into_parts();
    let query = uri.query().map(|query| format!("?{query}")).unwrap_or_default();
    parts.path_and_query = Some(format!("{path}{query}").parse().ok()?);
    Uri::from_parts(parts).ok()
}
