//! Error responses in the format `application/problem+json` (RFC 9457).

use super::headers::typed_response;
use bytes::Bytes;
use hyper::header::{self, HeaderValue};
use hyper::{Response, StatusCode};
use rumormill_api::Problem;

/// Creates an error. `kind` is the stable kebab-case identifier that clients match on.
pub fn problem(
    status: StatusCode,
    kind: &'static str,
    title: &'static str,
    detail: impl Into<String>,
) -> Box<Problem> {
    Box::new(Problem::new(format!("/problems/{kind}"), title.to_owned(), status.as_u16(), detail.into()))
}

/// Adds the cluster name to a 401 response, because a client needs it to create a token.
pub fn with_cluster(mut problem: Box<Problem>, cluster: Option<&str>) -> Box<Problem> {
    let is_unauthorized = problem.status == StatusCode::UNAUTHORIZED.as_u16();
    problem.cluster = if is_unauthorized { cluster.map(Into::into) } else { None };
    problem
}

pub fn problem_response<B: From<Bytes>>(problem: &Problem) -> Response<B> {
    let status = StatusCode::from_u16(problem.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
    let body = serde_json::to_vec(problem).expect("a problem always encodes");
    let mut response = typed_response(status, "application/problem+json", body.into());
    if status == StatusCode::SERVICE_UNAVAILABLE {
        // Another node may be able to respond immediately, but some load balancers retry only if this
        // header is set.
        response.headers_mut().insert(header::RETRY_AFTER, HeaderValue::from_static("1"));
    }
    response
}

/// Returns the response for a node at its connection limit. It closes the connection to free the slot.
pub fn connection_limit_response<B: From<Bytes>>() -> Response<B> {
    let detail = "the node has reached its connection limit; close a connection and retry";
    let mut response =
        problem_response(&problem(StatusCode::SERVICE_UNAVAILABLE, "busy", "Too many connections", detail));
    response.headers_mut().insert(header::CONNECTION, HeaderValue::from_static("close"));
    response
}
