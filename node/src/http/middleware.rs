//! The steps that apply to every request on the node's port: the route's policy, the connection limit, the request
//! timeout, metrics, and the CORS and security headers.

use super::guard::{AccessDecision, AccessGuard, DenialReason};
use super::policy::{RoutePolicy, ScopeRule};
use super::problem::{BODY_BYTES_MAX, Failure, over_budget_error, problem};
use super::refusal_page::refusal_page;
use super::requests::RequestMetrics;
use super::routes::{API_BASE, RouteTable};
use crate::client;
use crate::handle::NodeHandle;
use crate::read::admit_response;
use crate::runtime::gate::SyncRequirement;
use axum::extract::{DefaultBodyLimit, FromRequestParts, RawPathParams, Request, State};
use axum::http::request::Parts;
use axum::http::{HeaderMap, StatusCode, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use rumormill_replica::http::auth::access::{AccessRules, ClientKind};
use rumormill_replica::http::auth::admission::Admission;
use rumormill_replica::http::auth::authentication::{AdmittedClient, Authenticator};
use rumormill_replica::http::auth::authorization::{AffectedKeys, AllowedClients, Permissions};
use rumormill_replica::http::auth::refusal::Refusal;
use rumormill_replica::http::headers::{add_common_headers, allow_origin, is_preflight, preflight_response};
use rumormill_replica::http::problem::connection_limit_response;
use rumormill_replica::http::remote::RemoteAddr;
use rumormill_replica::http::server::request_body::RequestBody;
use rumormill_replica::trust::Invalidated;
use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::task::Poll;
use std::time::{Duration, Instant};
use tokio::time::timeout;

/// Time limit from the start of a request until its response starts, including reading the request body. It
/// must exceed the time that the slowest handlers wait for other nodes.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(15);

/// The state that the requests of a listener share.
#[derive(Debug)]
pub(super) struct Middleware {
    pub(super) routes: Arc<RouteTable>,
    pub(super) access: AccessRules,
    pub(super) authenticator: Authenticator,
    pub(super) node: NodeHandle,
    pub(super) request_metrics: RequestMetrics,
}

/// Handles a request that has been routed.
pub(super) async fn handle(State(state): State<Arc<Middleware>>, request: Request, next: Next) -> Response {
    let started = Instant::now();
    let method = request.method().clone();
    let uri = request.uri().clone();
    let remote = request.extensions().get::<RemoteAddr>().map(|remote| remote.0);

    let (mut head, body) = request.into_parts();
    let policy = state.routes.policy(&head);
    let decision = state.decide_access(&mut head, policy).await;
    // A separate layer for each of these would add allocations to every request.
    head.extensions.insert(state.authenticator.clone());
    let mut request = Request::from_parts(head, body);
    DefaultBodyLimit::max(BODY_BYTES_MAX).apply(&mut request);
    let mut response = match decision {
        Ok(decision) => state.respond_to_caller(decision, request, next).await,
        Err(refusal) => state.respond_to_refused(refusal, policy, request, next).await,
    };
    add_common_headers(&mut response);
    state.request_metrics.record(remote, &method, &uri, response.status(), started.elapsed());
    response
}

impl Middleware {
    async fn decide_access(
        &self,
        request: &mut Parts,
        policy: RoutePolicy,
    ) -> Result<AccessDecision, Refusal> {
        let key;
        let reach = match policy.scope {
            ScopeRule::Filtered => AffectedKeys::Filtered,
            ScopeRule::Refused => AffectedKeys::Unlimited,
            ScopeRule::PathKey => {
                key = path_key(request).await;
                key.as_deref().map_or(AffectedKeys::Unlimited, AffectedKeys::Key)
            }
        };
        let sync = if is_preflight(&request.method, &request.headers) {
            SyncRequirement::Nothing
        } else {
            policy.sync
        };
        let guard =
            AccessGuard { access: &self.access, authenticator: &self.authenticator, node: &self.node };
        guard.admit(request, policy.clients, reach, sync).await
    }

    /// Responds to a client that has been identified.
    async fn respond_to_caller(&self, decision: AccessDecision, request: Request, next: Next) -> Response {
        let AccessDecision { client, denial } = decision;
        let is_browser = matches!(client.client_kind, ClientKind::Page(_));
        let mut response = if is_browser && is_preflight(request.method(), request.headers()) {
            preflight_response(request.headers())
        } else {
            self.serve(client.permissions, denial, request, next).await
        };
        AdmittedClient::add_headers(client.client_kind, client.server_key_proof, &mut response);
        response
    }

    /// Responds to a client whose credential, origin or host name was rejected.
    async fn respond_to_refused(
        &self,
        refusal: Refusal,
        policy: RoutePolicy,
        request: Request,
        next: Next,
    ) -> Response {
        let origin = request.headers().get(header::ORIGIN).cloned();
        if refusal == Refusal::Key || policy.clients != AllowedClients::Any {
            self.access.log_refusal(&refusal, request.extensions(), self.node.id());
        }
        let mut response = if policy.clients == AllowedClients::Any {
            self.serve(Permissions::NOTHING, None, request, next).await
        } else if let Some(page) = refusal_page(&refusal, &request) {
            page
        } else {
            self.reject(refusal.clone().into())
        };
        // A browser client may read why its credential was rejected.
        if refusal.is_credential_error()
            && let Some(origin) = origin
        {
            allow_origin(&mut response, origin);
        }
        response
    }

    /// Runs the route's handler, unless there is a reason to reject the request.
    async fn serve(
        &self,
        permissions: Permissions,
        denial: Option<DenialReason>,
        request: Request,
        next: Next,
    ) -> Response {
        if let Some(DenialReason::Forbidden(failure)) = denial {
            return self.reject(failure);
        }
        if let Some(failure) = wrong_node_error(request.headers(), &self.node) {
            return self.reject(failure);
        }
        if let Some(DenialReason::Unavailable(error)) = denial {
            return self.reject(error.into());
        }
        if permissions.credential.is_some() && !Admission::of(request.extensions()).admit(&permissions) {
            return connection_limit_response();
        }
        let credential = permissions.credential.clone();
        let is_api_read = request.method().is_safe() && request.uri().path().starts_with(API_BASE);
        let response = match run_handler(permissions, request, next).await {
            Ok(response) => response,
            Err(reason) => return self.reject(reason.into()),
        };
        if !is_api_read {
            return response;
        }
        let admitted = admit_response(response, credential.as_ref(), &self.node).await;
        admitted.unwrap_or_else(|error| self.reject(over_budget_error(error)))
    }

    fn reject(&self, failure: Failure) -> Response {
        failure.with_cluster(self.authenticator.cluster()).into_response()
    }
}

/// Runs the route's handler. Fails if the credential becomes invalid during a read, or before the body of a write has
/// arrived. A write that has started is never cancelled.
///
/// The connection's task waits for the invalidation and then polls this future, so a request needs no watcher of its own.
async fn run_handler(
    permissions: Permissions,
    mut request: Request,
    next: Next,
) -> Result<Response, Invalidated> {
    let admission = Admission::of(request.extensions()).clone();
    let has_credential = permissions.credential.is_some();
    let is_read = request.method().is_safe();
    request.extensions_mut().insert(permissions);
    let body = request.extensions().get::<RequestBody>().cloned();
    let has_arrived = || body.as_ref().is_none_or(RequestBody::is_complete);
    let check_credential = || {
        let is_started_write = !is_read && has_arrived();
        if has_credential && !is_started_write { admission.check_credential() } else { Ok(()) }
    };
    let mut handler = pin!(timeout(REQUEST_TIMEOUT, next.run(request)));
    let outcome = poll_fn(|cx| match check_credential() {
        Ok(()) => handler.as_mut().poll(cx).map(Ok),
        Err(reason) => Poll::Ready(Err(reason)),
    });
    let response = outcome.await?.unwrap_or_else(|_| timeout_response(has_arrived()));
    if is_read {
        check_credential()?;
    }
    Ok(response)
}

/// Returns the route's path parameter. The handler receives the same decoded parameter, so the two cannot disagree
/// about the key.
async fn path_key(request: &mut Parts) -> Option<String> {
    let parameters = RawPathParams::from_request_parts(request, &()).await.ok()?;
    let (_, key) = parameters.iter().next()?;
    Some(key.to_owned())
}

/// Responds to a request that has timed out. If its body was incomplete, the status is 408, which clients may retry.
/// Otherwise it is 504, because the operation may have taken effect.
fn timeout_response(has_body_arrived: bool) -> Response {
    let (status, what) = match has_body_arrived {
        false => (StatusCode::REQUEST_TIMEOUT, "timed out receiving the request"),
        true => (
            StatusCode::GATEWAY_TIMEOUT,
            "the request timed out but may still take effect; check before you retry",
        ),
    };
    let detail = format!("{what} (more than {} s)", REQUEST_TIMEOUT.as_secs());
    problem(status, "too-slow", "Request timed out", detail).into_response()
}

/// Returns an error if the request names another node, for example one that previously had this address.
fn wrong_node_error(headers: &HeaderMap, node: &NodeHandle) -> Option<Failure> {
    let meant = headers.get(client::NODE)?;
    let own = node.id();
    let detail = format!("this is '{own}', not '{}'", String::from_utf8_lossy(meant.as_bytes()));
    let is_other = meant.as_bytes() != own.as_str().as_bytes();
    is_other.then(|| problem(StatusCode::MISDIRECTED_REQUEST, "misdirected", "Misdirected request", detail))
}
