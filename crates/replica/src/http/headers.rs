//! Reads and writes the headers that all routes share, including those of CORS.

use crate::net::user_agent::USER_AGENT;
use bytes::Bytes;
use hyper::header::{self, HeaderName, HeaderValue};
use hyper::{HeaderMap, Method, Response, StatusCode};

/// The response headers that cross-origin pages may read.
const EXPOSED: HeaderValue = HeaderValue::from_static("etag, retry-after, rumormill-acks");

/// How long a browser may cache a CORS preflight response, in seconds. Each request is still checked.
const PREFLIGHT_AGE_S: HeaderValue = HeaderValue::from_static("600");

pub fn allow_origin<B>(response: &mut Response<B>, origin: HeaderValue) {
    let headers = response.headers_mut();
    headers.insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, origin);
    headers.insert(header::ACCESS_CONTROL_EXPOSE_HEADERS, EXPOSED);
}

pub fn add_common_headers<B>(response: &mut Response<B>) {
    let status = response.status();
    let headers = response.headers_mut();
    if status == StatusCode::UNAUTHORIZED {
        headers.insert(header::WWW_AUTHENTICATE, HeaderValue::from_static("Bearer realm=\"rumormill\""));
    }
    if status == StatusCode::UPGRADE_REQUIRED {
        headers.insert(header::UPGRADE, HeaderValue::from_static("websocket"));
        headers.insert(header::SEC_WEBSOCKET_VERSION, HeaderValue::from_static("13"));
    }
    // Responses reflect current state, so disable heuristic caching.
    headers.entry(header::CACHE_CONTROL).or_insert(HeaderValue::from_static("no-cache"));
    headers.insert(header::SERVER, USER_AGENT);
    add_security_headers(headers);
    headers.append(header::VARY, HeaderValue::from_static("origin"));
}

/// Responds to a CORS preflight. An allowed origin may use any method and header.
pub fn preflight_response<B: Default>(request: &HeaderMap) -> Response<B> {
    let mut response = empty_response(StatusCode::NO_CONTENT);
    for (requested, allowed) in [
        (header::ACCESS_CONTROL_REQUEST_METHOD, header::ACCESS_CONTROL_ALLOW_METHODS),
        (header::ACCESS_CONTROL_REQUEST_HEADERS, header::ACCESS_CONTROL_ALLOW_HEADERS),
    ] {
        if let Some(requested) = request.get(requested) {
            response.headers_mut().insert(allowed, requested.clone());
        }
    }
    response.headers_mut().insert(header::ACCESS_CONTROL_MAX_AGE, PREFLIGHT_AGE_S);
    response
}

/// Returns `true` for a CORS preflight request.
pub fn is_preflight(method: &Method, headers: &HeaderMap) -> bool {
    method == Method::OPTIONS && headers.contains_key(header::ACCESS_CONTROL_REQUEST_METHOD)
}

/// Adds headers that forbid framing and MIME sniffing.
pub fn add_security_headers(headers: &mut HeaderMap) {
    headers.insert(
        header::CONTENT_SECURITY_POLICY,
        const { HeaderValue::from_static("frame-ancestors 'none'") },
    );
    // Fallback for browsers that do not support `frame-ancestors`.
    headers.insert(header::X_FRAME_OPTIONS, const { HeaderValue::from_static("DENY") });
    headers.insert(header::X_CONTENT_TYPE_OPTIONS, const { HeaderValue::from_static("nosniff") });
}

pub fn escape_html(text: &str) -> String {
    text.replace('&', "&amp;").replace('"', "&quot;").replace('<', "&lt;")
}

pub(crate) fn empty_response<B: Default>(status: StatusCode) -> Response<B> {
    let mut response = Response::default();
    *response.status_mut() = status;
    response
}

pub(crate) fn typed_response<B: From<Bytes>>(
    status: StatusCode,
    content_type: &'static str,
    body: Bytes,
) -> Response<B> {
    let mut response = Response::new(body.into());
    *response.status_mut() = status;
    response.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static(content_type));
    response
}

/// Returns the items of a comma-separated header.
pub(crate) fn header_items(headers: &HeaderMap, name: HeaderName) -> impl Iterator<Item = &str> {
    let values = headers.get_all(name).into_iter().filter_map(|value| value.to_str().ok());
    values.flat_map(|value| value.split(',')).map(str::trim).filter(|token| !token.is_empty())
}
