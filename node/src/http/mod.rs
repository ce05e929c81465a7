//! The HTTP server on the node's port: the gossip and observer WebSockets, the API, metrics and the
//! dashboard.
//!
//! This file contains the router and the middleware that applies to all routes. The handlers and the accept
//! loop are in submodules.
//!
//! If the cluster has a key, `authentication` identifies the client and `authorization` checks its role.
//! Without a key, every local program has full access, and `origin` decides which web pages do.

mod api;
mod codes;
mod condition;
mod config;
mod authentication;
pub(crate) mod frontend;
mod gossip;
mod history;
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
mod page;
mod problem;
mod prometheus;
mod readiness;
mod requests;
mod room;
mod scoped;
mod server;
mod services;
mod trace;
mod upgrade;

pub use keys::PAGE_MAX;
pub use observe::{OBSERVERS_MAX, REQUEST_BYTES_MAX};
pub use origin::{HostName, InvalidOrigin, Origin};
pub use room::Room;

pub(crate) use authentication::{Authenticator, KeySource};
pub(crate) use origin::Access;
pub(crate) use page::Page;
pub(crate) use server::serve;
pub use server::{CONNECTIONS_MAX, STRANGERS_MAX};

use crate::client;
use crate::handle::NodeHandle;
use crate::runtime::driver::Acceptor;
use crate::runtime::gate::{self, Need};
use crate::trust::KEY;
use authentication::Caller;
use authorization::Permissions;
use axum::body::{Body, HttpBody};
use axum::extract::{DefaultBodyLimit, Request, State};
use axum::http::{Extensions, HeaderMap, HeaderValue, Method, StatusCode, Uri, header};
use axum::middleware::{Next, from_fn_with_state, map_request};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use axum::{Extension, Router};
use futures_util::{StreamExt, stream};
use normalize::is_preflight;
use origin::ClientKind;
use problem::{BODY_BYTES_MAX, Failure, full, problem};
use requests::{Remote, Requests};
use rumormill_api::Protection;
use rumormill_core::NodeId;
use server::Admission;
use std::future::Future;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use tokio::time::timeout;

/// Time limit from the start of a request until its response starts, including reading the request body. It
/// must exceed the time that the slowest handlers wait for other nodes.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(15);

/// The response headers that cross-origin pages may read.
const EXPOSED: HeaderValue = HeaderValue::from_static("etag, retry-after, rumormill-acks");

/// How long a browser may cache a CORS preflight response, in seconds. Each request is still checked.
const PREFLIGHT_AGE_S: HeaderValue = HeaderValue::from_static("600");

/// Returns the router with all routes of a node.
pub(crate) fn router(
    node: NodeHandle,
    acceptor: Acceptor,
    access: Access,
    authenticator: Authenticator,
    page: Page,
) -> Router {
    let requests = Requests::new();
    let guard = Guard {
        access: Arc::new(access),
        authenticator: authenticator.clone(),
        node: Some(node.clone()),
        requests: requests.clone(),
    };
    let name = node.id().clone();
    let routes = Router::new()
        .merge(openapi::described(api::router))
        .route("/metrics", get(metrics::metrics))
        .route("/healthz", get(api::healthz))
        .route("/readyz", get(readiness::readyz))
        .merge(observe::router())
        .with_state(node)
        .merge(gossip::router(acceptor))
        .fallback(async move |request| fallback(page, name, request).await)
        .method_not_allowed_fallback(method_not_allowed)
        .layer(DefaultBodyLimit::max(BODY_BYTES_MAX))
        .layer(Extension(authenticator))
        .layer(Extension(requests))
        .layer(from_fn_with_state(guard, middleware));
    // A router's own layers run after routing, so the rewriting needs an outer router.
    Router::new().fallback_service(routes).layer(map_request(normalize::normalize))
}

/// Returns a router with only the gossip socket, for nodes without an API.
pub(crate) fn bare_router(acceptor: Acceptor) -> Router {
    let nothing = || async {
        let detail = "this node serves only gossip; it has no API or dashboard";
        problem(StatusCode::NOT_FOUND, "no-such-route", "No such route", detail)
    };
    let authenticator = Authenticator::new(None, None, Protection::Loopback);
    let guard = Guard {
        access: Arc::default(),
        authenticator: authenticator.clone(),
        node: None,
        requests: Requests::new(),
    };
    gossip::router(acceptor)
        .fallback(nothing)
        .layer(Extension(authenticator))
        .layer(from_fn_with_state(guard, middleware))
}

/// The state of the access control middleware.
#[derive(Debug, Clone)]
struct Guard {
    access: Arc<Access>,
    authenticator: Authenticator,
    /// `None` for a node that serves only gossip.
    node: Option<NodeHandle>,
    requests: Requests,
}

/// Applies access control, the request timeout, metrics, and the CORS and security headers to every request.
async fn middleware(
    State(Guard { access, authenticator, node, requests }): State<Guard>,
    request: Request,
    next: Next,
) -> Response {
    let begun = Instant::now();
    let (mut head, body) = request.into_parts();
    let (method, uri) = (head.method.clone(), head.uri.clone());
    let origin = head.headers.get(header::ORIGIN).cloned();
    let remote = head.extensions.get::<Remote>().map(|remote| remote.0);
    let nodes = async || match &node {
        Some(node) => origin::nodes(node).await,
        None => Vec::new(),
    };
    // Read before the token is checked: a token that passes while the gate is closed must be checked again.
    let syncing = node.as_ref().filter(|node| !node.is_gate_open());
    let mut caller = authenticator.admit(&access, &head, nodes).await;
    let mut not_ready = None;
    if let (Some(node), Ok(Caller { permissions, .. })) = (syncing, &caller)
        && permissions.check_request(&mut head).await.is_ok()
    {
        let has_token = permissions.token.is_some() && !permissions.is_new;
        let waits = match gate::route_need(method.as_str(), uri.path()) {
            Need::Nothing => false,
            Need::Revocations | Need::Depends => has_token,
            Need::Ready | Need::Synced => true,
        };
        if waits && !is_preflight(&method, &head.headers) {
            not_ready = node.pass_gate().await.err().map(Failure::from);
            if has_token {
                caller = authenticator.admit(&access, &head, nodes).await;
            }
        }
    }
    // Load balancers and orchestrators call the probes under arbitrary host names. The responses contain
    // nothing sensitive.
    let is_probe = matches!(head.uri.path(), "/healthz" | "/readyz");
    let mut response = match &caller {
        Err(refusal) if !is_probe => {
            access.log(refusal, node.as_ref().map(NodeHandle::id));
            Failure::from(refusal.clone()).with_cluster(authenticator.cluster()).into_response()
        }
        Ok(Caller { client_kind: ClientKind::Page(_), .. }) if is_preflight(&head.method, &head.headers) => {
            preflight(&head.headers)
        }
        caller => {
            let permissions =
                caller.as_ref().map_or(Permissions::NOTHING, |caller| caller.permissions.clone());
            let refusal = permissions.check_request(&mut head).await.err();
            match refusal.or_else(|| wrong_node(&head.headers, node.as_ref())).or(not_ready) {
                Some(refusal) => refusal.with_cluster(authenticator.cluster()).into_response(),
                None if permissions.credential.is_some()
                    && !admit_connection(&head.extensions, permissions.has_key) =>
                {
                    full()
                }
                None => {
                    // Handlers use the permissions to end streams and sockets when the credential becomes invalid.
                    head.extensions.insert(permissions);
                    let (body, arrival) = arrival(body);
                    with_timeout(next.run(Request::from_parts(head, body)), &arrival).await
                }
            }
        }
    };
    let response_status = response.status();
    requests.note(remote, &method, &uri, response_status, begun.elapsed());
    let headers = response.headers_mut();
    if response_status == StatusCode::UNAUTHORIZED {
        headers.insert(header::WWW_AUTHENTICATE, HeaderValue::from_static("Bearer realm=\"rumormill\""));
    }
    if response_status == StatusCode::UPGRADE_REQUIRED {
        headers.insert(header::UPGRADE, HeaderValue::from_static("websocket"));
        headers.insert(header::SEC_WEBSOCKET_VERSION, HeaderValue::from_static("13"));
    }
    // Responses reflect current state, so disable heuristic caching.
    headers.entry(header::CACHE_CONTROL).or_insert(HeaderValue::from_static("no-cache"));
    let (client_kind, proof) = match caller {
        Ok(caller) => (Some(caller.client_kind), caller.proof),
        // Let a page read why its credential was rejected.
        Err(refusal) => (origin.filter(|_| refusal.is_of_credential()).map(ClientKind::Page), None),
    };
    headers.extend(proof.map(|proof| (KEY, proof)));
    let server = HeaderValue::from_static(concat!("rumormill/", env!("CARGO_PKG_VERSION")));
    headers.insert(header::SERVER, server);
    page::protect(headers);
    headers.append(header::VARY, HeaderValue::from_static("origin"));
    if let Some(ClientKind::Page(origin)) = client_kind {
        headers.insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, origin);
        headers.insert(header::ACCESS_CONTROL_EXPOSE_HEADERS, EXPOSED);
    }
    response
}

/// Admits the connection of an authenticated client. Returns `false` if the connection limit is reached.
fn admit_connection(extensions: &Extensions, has_key: bool) -> bool {
    extensions.get::<Admission>().is_none_or(|admission| admission.admit(has_key))
}

/// Waits for the response with a timeout. If the request body was incomplete, the status is 408, which
/// clients may retry. Otherwise it is 504, because the operation may have taken effect.
async fn with_timeout(answer: impl Future<Output = Response>, arrival: &AtomicBool) -> Response {
    timeout(REQUEST_TIMEOUT, answer).await.unwrap_or_else(|_| {
        let (status, what) = match arrival.load(Ordering::Relaxed) {
            false => (StatusCode::REQUEST_TIMEOUT, "timed out receiving the request"),
            true => (
                StatusCode::GATEWAY_TIMEOUT,
                "the request timed out but may still take effect; check before you retry",
            ),
        };
        let detail = format!("{what} (more than {} s)", REQUEST_TIMEOUT.as_secs());
        problem(status, "too-slow", "Request timed out", detail).into_response()
    })
}

/// Wraps a request body, and returns a flag that is set once the body has been received completely.
fn arrival(body: Body) -> (Body, Arc<AtomicBool>) {
    let is_complete = Arc::new(AtomicBool::new(body.is_end_stream()));
    if body.is_end_stream() {
        return (body, is_complete);
    }
    let noted = is_complete.clone();
    let rest = stream::unfold(body.into_data_stream(), move |mut body| {
        let noted = noted.clone();
        async move {
            let next = body.next().await;
            noted.store(next.is_none() || body.is_end_stream(), Ordering::Relaxed);
            next.map(|data| (data, body))
        }
    });
    (Body::from_stream(rest), is_complete)
}

/// Returns an error if the request names another node, for example one that previously had this address.
fn wrong_node(headers: &HeaderMap, node: Option<&NodeHandle>) -> Option<Failure> {
    let (meant, own) = (headers.get(client::NODE)?, node?.id());
    let detail = format!("this is '{own}', not '{}'", String::from_utf8_lossy(meant.as_bytes()));
    let is_other = meant.as_bytes() != own.as_str().as_bytes();
    is_other.then(|| problem(StatusCode::MISDIRECTED_REQUEST, "misdirected", "Misdirected request", detail))
}

/// Responds to a CORS preflight. An allowed origin may use any method and header.
fn preflight(request: &HeaderMap) -> Response {
    let mut response = StatusCode::NO_CONTENT.into_response();
    for (asked, allowed) in [
        (header::ACCESS_CONTROL_REQUEST_METHOD, header::ACCESS_CONTROL_ALLOW_METHODS),
        (header::ACCESS_CONTROL_REQUEST_HEADERS, header::ACCESS_CONTROL_ALLOW_HEADERS),
    ] {
        if let Some(asked) = request.get(asked) {
            response.headers_mut().insert(allowed, asked.clone());
        }
    }
    response.headers_mut().insert(header::ACCESS_CONTROL_MAX_AGE, PREFLIGHT_AGE_S);
    response
}

async fn fallback(page: Page, node: NodeId, request: Request) -> Response {
    let path = request.uri().path();
    if path.starts_with("/api/") || path == "/api" {
        return no_such_route(request.uri());
    }
    match *request.method() {
        Method::GET | Method::HEAD => page.serve(node, path, request.headers()).await,
        _ => no_such_route(request.uri()),
    }
}

fn no_such_route(uri: &Uri) -> Response {
    let detail = format!(
        "there is no route {}; the API routes are /api/v1/status, members, keys, keys/KEY, counters/NAME, \
         sets/NAME, services, watch, history, rollback, config, join, leave, trace, minutes, incidents and \
         openapi.json; other routes are /metrics, /healthz, /readyz, and the WebSockets /gossip and /observe",
        uri.path()
    );
    problem(StatusCode::NOT_FOUND, "no-such-route", "No such route", detail).into_response()
}

async fn method_not_allowed(method: Method, uri: Uri) -> Response {
    let detail = format!("{method} does not apply to {}; see the `allow` header", uri.path());
    problem(StatusCode::METHOD_NOT_ALLOWED, "method-not-allowed", "Method not allowed", detail)
        .into_response()
}
