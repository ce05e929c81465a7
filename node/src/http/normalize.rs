//! Rewrites common variants of a request to their canonical form, before routing and access control.

use crate::runtime::gate;
use axum::extract::Request;
use axum::http::{HeaderMap, Method, Uri, header};

/// Removes a trailing slash from the path, and turns a load balancer's `OPTIONS` check into a probe.
pub(super) async fn normalize(mut request: Request) -> Request {
    let original = request.uri().path();
    let mut path = original.strip_suffix('/').filter(|path| is_route_without_key(path)).unwrap_or(original);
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
    request
}

/// Returns `true` for a CORS preflight request.
pub(super) fn is_preflight(method: &Method, headers: &HeaderMap) -> bool {
    method == Method::OPTIONS && headers.contains_key(header::ACCESS_CONTROL_REQUEST_METHOD)
}

/// Returns `true` if `path` matches a route whose path does not end in a key. A key may end in a slash.
fn is_route_without_key(path: &str) -> bool {
    let ends_in_key =
        |route: &str| ["{key}", "counters/{name}", "sets/{name}"].iter().any(|end| route.ends_with(end));
    gate::route_paths().filter(|route| !ends_in_key(route)).any(|route| {
        let matches = |(expected, actual): (&str, &str)| {
            expected == actual || (expected.starts_with('{') && !actual.is_empty())
        };
        route.split('/').count() == path.split('/').count()
            && route.split('/').zip(path.split('/')).all(matches)
    })
}

fn with_path(uri: &Uri, path: &str) -> Option<Uri> {
    let mut parts = uri.clone().into_parts();
    let query = uri.query().map(|query| format!("?{query}")).unwrap_or_default();
    parts.path_and_query = Some(format!("{path}{query}").parse().ok()?);
    Uri::from_parts(parts).ok()
}
