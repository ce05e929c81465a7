//! API routes for staged rollouts and their consumers.

#![allow(unused_qualifications, reason = "the utoipa macro generates qualified paths")]

use crate::handle::NodeHandle;
use crate::handle::consumers::PollError;
use crate::http::policy::{RoutePolicy, ScopeRule};
use crate::http::problem::{Body, Failure, PathParams, QueryString, problem, unmapped_error};
use crate::http::routes::{Routes, endpoint};
use crate::http::scope::AttributedHandle;
use crate::read::{ReadInterrupted, ScopedReader};
use crate::rollouts::RolloutError;
use crate::runtime::gate::SyncRequirement;
use axum::extract::State;
use axum::http::StatusCode;
use axum::{Extension, Json};
use rumormill_agent::fleet::{ConsumerDeclaration, ConsumerId};
use rumormill_agent::request::StartRollout;
use rumormill_api::Role;
use rumormill_api::rollouts::{
    ConsumerBody, ConsumerView, RolloutList, RolloutRequest, RolloutStart, RolloutView,
};
use rumormill_replica::http::auth::authorization::Permissions;
use serde::Deserialize;
use utoipa::IntoParams;

pub(in crate::http) fn routes() -> Routes {
    let filtered = RoutePolicy::new(Role::Read, ScopeRule::Filtered, SyncRequirement::Ready);
    // A client that may start or abort a rollout could overwrite its key anyway.
    let write = RoutePolicy::new(Role::Write, ScopeRule::PathKey, SyncRequirement::Ready);
    Routes::new()
        .api_route(endpoint!(list_rollouts), filtered)
        .api_route(
            endpoint!(read_rollout),
            RoutePolicy::new(Role::Read, ScopeRule::PathKey, SyncRequirement::Ready),
        )
        .api_route(endpoint!(start_rollout), write)
        .api_route(endpoint!(abort_rollout), write)
        .api_route(endpoint!(poll_consumer), filtered)
        .api_route(endpoint!(remove_consumer), filtered)
}

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
struct AbortQuery {
    /// Abort only the rollout with this ID.
    id: Option<String>,
}

#[warn(clippy::wildcard_enum_match_arm)]
impl From<RolloutError> for Failure {
    fn from(error: RolloutError) -> Self {
        let detail = error.to_string();
        let (status, kind, title) = match error {
            RolloutError::Change(error) => return error.into(),
            RolloutError::Invalid(_) => (StatusCode::BAD_REQUEST, "invalid-rollout", "Invalid rollout"),
            RolloutError::Refused(_) => (StatusCode::CONFLICT, "rollout-refused", "Rollout refused"),
            RolloutError::Obstacles(_) => {
                (StatusCode::CONFLICT, "rollout-obstacles", "Participants are not ready")
            }
            RolloutError::PlanChanged => (StatusCode::CONFLICT, "plan-changed", "The plan has changed"),
            RolloutError::NotFound => (StatusCode::NOT_FOUND, "no-rollout", "No such rollout"),
            RolloutError::Ended(_) => (StatusCode::CONFLICT, "rollout-ended", "The rollout has ended"),
            _ => return unmapped_error(detail),
        };
        problem(status, kind, title, detail)
    }
}

impl From<PollError> for Failure {
    fn from(error: PollError) -> Self {
        match error {
            PollError::Stopped(stopped) => stopped.into(),
            PollError::Full(full) => {
                problem(StatusCode::CONFLICT, "too-many-consumers", "Too many consumers", full.to_string())
            }
        }
    }
}

/// Returns `data` unless the client's credential has become invalid during the request.
pub(in crate::http) fn respond_if_still_authorized<T>(
    reader: &ScopedReader,
    data: T,
) -> Result<Json<T>, Failure> {
    reader.check_credential().map_err(ReadInterrupted::from)?;
    Ok(Json(data))
}

/// Lists the latest rollout of each key.
#[utoipa::path(get, path = "/rollouts", tag = "store", responses(
    (status = 200, description = "The rollouts in the token's scope", body = RolloutList),
))]
async fn list_rollouts(reader: ScopedReader) -> Result<Json<RolloutList>, Failure> {
    respond_if_still_authorized(&reader, reader.node().rollouts_within(reader.scope().clone()).await?)
}

/// Returns the latest rollout of a key.
#[utoipa::path(get, path = "/rollouts/{*key}", tag = "store", params(
    ("key" = String, Path, description = "The key, percent-encoded"),
), responses(
    (status = 200, description = "The rollout", body = RolloutView),
    (status = 404, description = "This node knows no rollout of the key"),
))]
async fn read_rollout(
    reader: ScopedReader,
    PathParams(key): PathParams,
) -> Result<Json<RolloutView>, Failure> {
    respond_if_still_authorized(&reader, reader.node().rollout(&key).await?)
}

/// Starts or previews a rollout.
///
/// The node first waits up to five seconds for each participant to report whether it is ready.
#[utoipa::path(post, path = "/rollouts/{*key}", tag = "store", request_body = RolloutRequest, params(
    ("key" = String, Path, description = "The key, percent-encoded"),
), responses(
    (status = 200, description = "The rollout has started, or the request was a dry run", body = RolloutStart),
    (status = 409, description = "The key is not eligible, a rollout is running, a participant is not ready, the node is cut off, or `plan` is outdated"),
    (status = 507, description = "The store is full"),
))]
async fn start_rollout(
    reader: ScopedReader,
    AttributedHandle(node): AttributedHandle,
    Extension(permissions): Extension<Permissions>,
    PathParams(key): PathParams,
    Body(request): Body<RolloutRequest>,
) -> Result<Json<RolloutStart>, Failure> {
    let token = permissions.token_id().cloned();
    let start = node.request(StartRollout { key, body: request, token }).await?;
    respond_if_still_authorized(&reader, start)
}

/// Aborts the running rollout of a key.
///
/// The node waits up to two seconds for another node to confirm the abort. A concurrent commit still takes effect.
#[utoipa::path(delete, path = "/rollouts/{*key}", tag = "store", params(
    ("key" = String, Path, description = "The key, percent-encoded"),
    AbortQuery,
), responses(
    (status = 200, description = "The aborted rollout", body = RolloutView),
    (status = 404, description = "This node knows no such rollout"),
    (status = 409, description = "The rollout has already ended"),
))]
async fn abort_rollout(
    AttributedHandle(node): AttributedHandle,
    PathParams(key): PathParams,
    QueryString(AbortQuery { id }): QueryString<AbortQuery>,
) -> Result<Json<RolloutView>, Failure> {
    Ok(Json(node.abort_rollout(&key, id.as_deref()).await?))
}

/// Reports the state of a consumer, and waits for a staged value.
///
/// A consumer repeats this request without a pause. The node responds when `staged` differs from `received`, and otherwise
/// within a second. It removes the consumer after ten seconds without a request, or if a request is cancelled. A read token
/// needs the claim to stage values for the service.
#[utoipa::path(put, path = "/consumers/{id}", tag = "store", request_body = ConsumerBody, params(
    ("id" = String, Path, description = "A random ID of at most 64 bytes, new for each start of the consumer"),
), responses(
    (status = 200, description = "The value that the consumer must use", body = ConsumerView),
    (status = 409, description = "The node has too many consumers"),
))]
async fn poll_consumer(
    reader: ScopedReader,
    Extension(permissions): Extension<Permissions>,
    PathParams(name): PathParams,
    Body(body): Body<ConsumerBody>,
) -> Result<Json<ConsumerView>, Failure> {
    permissions.check_rollout_consumer(&body.service)?;
    let id = ConsumerId { name, token: permissions.token_id().cloned() };
    let declaration = ConsumerDeclaration::new(id, body, reader.scope().clone()).map_err(|error| {
        problem(StatusCode::BAD_REQUEST, "invalid-consumer", "Invalid consumer", error.to_string())
    })?;
    respond_if_still_authorized(&reader, reader.node().poll_consumer(declaration).await?)
}

/// Removes a consumer that was added with the same token.
///
/// If the consumer has a staged value, its rollout fails.
#[utoipa::path(delete, path = "/consumers/{id}", tag = "store", params(
    ("id" = String, Path, description = "The ID of the consumer"),
), responses(
    (status = 204, description = "The consumer was removed or did not exist"),
))]
async fn remove_consumer(
    State(node): State<NodeHandle>,
    Extension(permissions): Extension<Permissions>,
    PathParams(name): PathParams,
) -> Result<StatusCode, Failure> {
    node.remove_consumer(ConsumerId { name, token: permissions.token_id().cloned() }).await?;
    Ok(StatusCode::NO_CONTENT)
}
