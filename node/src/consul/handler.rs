//! Admits each request, dispatches it to its endpoint, and records the outcome.

use super::blocking::BlockingQueries;
use super::context::ConsulContext;
use super::error::Error;
use super::filter::ExpressionFilter;
use super::params::Params;
use super::query::Query;
use super::route::{AgentWrite, Route};
use super::{agent, keys, registration, unsupported};
use crate::http::frontend::{AffectedKeys, HttpFrontend};
use crate::http::requester;
use crate::http::scope::client_reader;
use crate::read::{ScopedReader, admit_response};
use crate::runtime::gate::SyncRequirement;
use axum::Json;
use axum::body::{Body, HttpBody};
use axum::extract::Request;
use axum::http::request::Parts;
use axum::http::{HeaderValue, Method, StatusCode, header};
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use http_body_util::{BodyExt, LengthLimitError, Limited};
use rumormill_api::Role;
use rumormill_replica::log::warn_once;
use rumormill_replica::trust::{Credential, while_valid};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;
use tracing::debug;

/// Maximum size of a request body. It is Consul's limit on values, so that a client that sends such a value can finish
/// sending it and then read the rejection.
const BODY_BYTES_MAX: usize = 512 * 1_024;

/// Time limit for receiving a request body, as in the native API.
const BODY_TIMEOUT: Duration = Duration::from_secs(15);

pub(super) struct Handler {
    pub(super) context: Arc<ConsulContext>,
    pub(super) frontend: HttpFrontend,
    pub(super) blocking: BlockingQueries,
}

impl Handler {
    pub(super) async fn handle(&self, request: Request) -> Response {
        let (mut head, body) = request.into_parts();
        let mut agent_body = Bytes::new();
        let outcome = self.dispatch(&mut head, body, &mut agent_body).await;
        // Log only the path, because the query string can contain a token.
        let metrics = &self.context.metrics;
        let method = &head.method;
        let path = head.uri.path();
        if let Err(Error { unsupported_feature: Some(feature), text, .. }) = &outcome {
            metrics.unsupported_requests.with_label_values(&[feature]).inc();
            warn_once!("consul", feature, feature, %method, path, "rejected a Consul API request: {text}");
        }
        if let Err(error) = &outcome
            && matches!(
                Route::parse(path),
                Ok(Route::AgentWrite(AgentWrite::Register | AgentWrite::RegisterCheck))
            )
        {
            metrics.rejected_registrations.inc();
            registration::log_rejection(&agent_body, error);
        }
        let mut response = outcome.into_response();
        response.headers_mut().insert(header::CACHE_CONTROL, HeaderValue::from_static("no-cache"));
        metrics.requests.with_label_values(&[response.status().as_str()]).inc();
        debug!(%method, path, code = response.status().as_u16(), "handled a Consul API request");
        response
    }

    /// Serves a request. The body of a write under `agent/` is left in `agent_body`, for the log.
    async fn dispatch(
        &self,
        head: &mut Parts,
        body: Body,
        agent_body: &mut Bytes,
    ) -> Result<Response, Error> {
        let context = &*self.context;
        let route = Route::parse(head.uri.path());
        let params = Params::parse(&head.uri)?;
        copy_token_to_authorization(head, &params)?;
        let role = if head.method.is_safe() { Role::Read } else { Role::Write };
        let need =
            route.as_ref().map_or(SyncRequirement::Nothing, |route| route.sync_requirement(&head.method));
        // A request without an endpoint only receives the explanation.
        let reach =
            route.as_ref().map_or(AffectedKeys::Filtered, |route| route.affected_keys(&head.method, &params));
        let permissions = self.frontend.admit(&context.node, head, role, reach, need).await?;
        let route = route?;
        if !route.allowed_methods().split(", ").any(|method| method == head.method) {
            return Err(Error::wrong_method(route.allowed_methods()));
        }
        unsupported::check_datacenter_and_namespace(&params, &context.datacenter)?;
        unsupported::check_namespace_headers(&head.headers)?;
        let selection = ExpressionFilter::parse(&route, &params)?;
        let node = &context.node.with_author(permissions.token_name());
        let reader = &client_reader(&permissions, node);
        let credential = reader.credential();
        Ok(match route {
            Route::Key(name) if head.method == Method::PUT => Json(
                keys::put_key(context, node, &name, &params, &receive_body(body, credential).await?).await?,
            )
            .into_response(),
            Route::Key(name) if head.method == Method::DELETE => {
                Json(keys::delete(context, node, &name, &params).await?).into_response()
            }
            Route::Key(name) => {
                self.read(Query::Keys(keys::KvRead::parse(name, &params, reader)?), &params, reader).await?
            }
            Route::Cluster(view) => {
                self.read(Query::of_cluster(view, selection, &params)?, &params, reader).await?
            }
            Route::Agent(view) => {
                let read = agent::handle_read(&self.context, view, selection, params, head.headers.clone());
                let response = while_valid(credential, Box::pin(read)).await??;
                admit_response(response, credential, node).await?
            }
            Route::Leader => Json(agent::leader_address(node).unwrap_or_default()).into_response(),
            Route::Peers => Json(agent::leader_address(node).as_slice()).into_response(),
            Route::AgentWrite(change) => {
                *agent_body = receive_body(body, credential).await?;
                registration::apply_agent_write(node, change, &params, agent_body, requester(head))
                    .await?
                    .into_response()
            }
        })
    }

    /// Responds to a read, unless the credential becomes invalid while the request is blocked.
    async fn read(&self, query: Query, params: &Params, reader: &ScopedReader) -> Result<Response, Error> {
        let response = while_valid(reader.credential(), self.blocking.read(query, params, reader)).await??;
        Ok(admit_response(response, reader.credential(), reader.node()).await?)
    }
}

/// Copies a token from the places where Consul's clients send it to the `Authorization` header, where the node's
/// authentication expects it. `X-Consul-Token` takes precedence over a bearer token, and that over the parameter.
fn copy_token_to_authorization(head: &mut Parts, params: &Params) -> Result<(), Error> {
    let authorization = head.headers.get(header::AUTHORIZATION).and_then(|value| value.as_bytes().get(..7));
    let has_bearer = authorization.is_some_and(|scheme| scheme.eq_ignore_ascii_case(b"bearer "));
    let in_header =
        head.headers.get("x-consul-token").map(HeaderValue::as_bytes).filter(|token| !token.is_empty());
    let in_query = if has_bearer { None } else { params.get("token").map(str::as_bytes) };
    if let Some(token) = in_header.or(in_query) {
        let bearer = HeaderValue::from_bytes(&[b"Bearer ", token].concat());
        let bearer = bearer.map_err(|_| Error::denied("the token contains control characters"))?;
        head.headers.insert(header::AUTHORIZATION, bearer);
    }
    Ok(())
}

/// Receives a request body. Fails if the credential becomes invalid first.
async fn receive_body(body: Body, credential: Option<&Credential>) -> Result<Bytes, Error> {
    let too_large = || {
        let text = format!("the request body must not exceed {BODY_BYTES_MAX} bytes");
        Error::new(StatusCode::PAYLOAD_TOO_LARGE, text)
    };
    if HttpBody::size_hint(&body).lower() > BODY_BYTES_MAX as u64 {
        return Err(too_large());
    }
    let receiving = timeout(BODY_TIMEOUT, Limited::new(body, BODY_BYTES_MAX).collect());
    match while_valid(credential, receiving).await? {
        Ok(Ok(body)) => Ok(body.to_bytes()),
        Ok(Err(error)) if error.is::<LengthLimitError>() => Err(too_large()),
        Ok(Err(error)) => Err(Error::invalid(format!("failed to receive the request body: {error}"))),
        Err(_) => Err(Error::new(StatusCode::REQUEST_TIMEOUT, "timed out receiving the request body")),
    }
}
