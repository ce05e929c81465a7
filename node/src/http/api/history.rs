//! API routes for the history of registers, and for rollback.

#![allow(unused_qualifications, reason = "the utoipa macro generates qualified paths")]

use super::history_common::{HistoryQuery, history_failure, validate_limit};
use crate::handle::NodeHandle;
use crate::http::policy::{RoutePolicy, ScopeRule};
use crate::http::problem::{Body, Failure, PathParams, QueryString, problem};
use crate::http::routes::{Routes, endpoint};
use crate::http::scope::AttributedHandle;
use crate::runtime::gate::SyncRequirement;
use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use rumormill_api::Role;
use rumormill_api::history::{
    ChangeCounts, ChangeList, Diagnosis, KeyHistory, KeyRollback, PrefixPurgeView, PrefixRollback, PurgeView,
    RollbackView,
};
use rumormill_core::Service;
use serde::Deserialize;
use utoipa::IntoParams;

pub(in crate::http) fn routes() -> Routes {
    // Even reads require the admin role, because the history contains deleted values.
    let policy = RoutePolicy::new(Role::Admin, ScopeRule::Refused, SyncRequirement::Ready);
    Routes::new()
        .api_route(endpoint!(key_history), policy)
        .api_route(endpoint!(purge_history), policy)
        .api_route(endpoint!(recent_changes), policy)
        .api_route(endpoint!(purge_prefix), policy)
        .api_route(endpoint!(count_changes), policy)
        .api_route(endpoint!(diagnose), policy)
        .api_route(endpoint!(rollback_key), policy)
        .api_route(endpoint!(rollback_prefix), policy)
        .merge(super::revisions::routes())
}

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
struct ChangesQuery {
    /// List only the keys that start with this prefix.
    #[serde(default)]
    #[param(required = false)]
    prefix: String,
    /// List only the versions that were written before this time, in microseconds since the Unix epoch.
    before_us: Option<u64>,
    /// Maximum number of versions. The default is 100.
    #[param(minimum = 1, maximum = 1_000)]
    limit: Option<u32>,
}

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
struct PurgeQuery {
    /// Purge the keys that start with this prefix. It must not be empty.
    prefix: String,
}

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
struct DiagnosisQuery {
    /// Name of the failing service.
    service: String,
}

/// Lists the versions of a register that this node has seen.
///
/// The history is bounded, and anti-entropy repair skips overwritten versions, so it is not a complete audit log.
#[utoipa::path(get, path = "/history/keys/{*key}", tag = "store", params(
    ("key" = String, Path, description = "The key, percent-encoded"),
    HistoryQuery,
), responses(
    (status = 200, description = "The versions, newest first", body = KeyHistory),
))]
async fn key_history(
    State(node): State<NodeHandle>,
    PathParams(key): PathParams,
    QueryString(HistoryQuery { limit }): QueryString<HistoryQuery>,
) -> Result<Json<KeyHistory>, Failure> {
    node.history(&key, validate_limit(limit)?).await.map(Json).map_err(history_failure)
}

/// Purges the earlier versions of a register on all nodes.
///
/// The purge also reaches nodes that return later. The current value stays, and is not kept when it is replaced.
#[utoipa::path(delete, path = "/history/keys/{*key}", tag = "store", params(
    ("key" = String, Path, description = "The key, percent-encoded"),
), responses(
    (status = 200, description = "This node has purged the versions", body = PurgeView),
    (status = 507, description = "The purge is in effect, but the disk write failed"),
))]
async fn purge_history(
    State(node): State<NodeHandle>,
    PathParams(key): PathParams,
) -> Result<Json<PurgeView>, Failure> {
    node.purge_history(&key).await.map(Json).map_err(history_failure)
}

/// Purges the earlier versions of all registers under a prefix on all nodes.
#[utoipa::path(delete, path = "/history/changes", tag = "store", params(PurgeQuery), responses(
    (status = 200, description = "This node has purged the versions", body = PrefixPurgeView),
    (status = 507, description = "The purge is in effect, but the disk write failed"),
))]
async fn purge_prefix(
    State(node): State<NodeHandle>,
    QueryString(PurgeQuery { prefix }): QueryString<PurgeQuery>,
) -> Result<Json<PrefixPurgeView>, Failure> {
    node.purge_history_prefix(&prefix).await.map(Json).map_err(history_failure)
}

/// Lists the recent versions of all registers.
#[utoipa::path(get, path = "/history/changes", tag = "store", params(ChangesQuery), responses(
    (status = 200, description = "The versions, newest first", body = ChangeList),
))]
async fn recent_changes(
    State(node): State<NodeHandle>,
    QueryString(ChangesQuery { prefix, before_us, limit }): QueryString<ChangesQuery>,
) -> Result<Json<ChangeList>, Failure> {
    Ok(Json(node.recent_changes(&prefix, before_us, validate_limit(limit)?).await?))
}

/// Counts the versions of all registers in each minute of the last hour.
#[utoipa::path(get, path = "/history/minutes", tag = "store", responses(
    (status = 200, description = "The counts, oldest first", body = ChangeCounts),
))]
async fn count_changes(State(node): State<NodeHandle>) -> Result<Json<ChangeCounts>, Failure> {
    Ok(Json(node.call_agent(|agent, now| agent.count_changes(now)).await?))
}

/// Lists the rollouts and changes that may explain the current failures of a service.
///
/// A change is listed only if its key belongs to the service, and the service became worse within 15 minutes of it.
#[utoipa::path(get, path = "/history/diagnosis", tag = "store", params(DiagnosisQuery), responses(
    (status = 200, description = "The possible causes. The lists are empty if no instance fails on a running node", body = Diagnosis),
))]
async fn diagnose(
    State(node): State<NodeHandle>,
    QueryString(DiagnosisQuery { service }): QueryString<DiagnosisQuery>,
) -> Result<Json<Diagnosis>, Failure> {
    if let Err(error) = Service::new(&service).check() {
        return Err(problem(StatusCode::BAD_REQUEST, "invalid-query", "Invalid query", error.to_string()));
    }
    Ok(Json(node.call_agent(move |agent, now| agent.diagnose(&service, now)).await?))
}

/// Writes an earlier version of a register as a new write.
///
/// A running rollout of the key is aborted. Without a `version`, the key then keeps its stable value. A bundle
/// without a `version` goes one step further back each time, and skips withdrawn files.
#[utoipa::path(post, path = "/rollback/keys/{*key}", tag = "store", request_body = KeyRollback, params(
    ("key" = String, Path, description = "The key, percent-encoded"),
), responses(
    (status = 200, description = "The change, unless the key already has that value", body = RollbackView),
    (status = 404, description = "This node does not have the version"),
    (status = 409, description = "The history is disabled or has a gap, the previous value had a TTL, the key has another kind, or its latest change is a failed or aborted rollout"),
    (status = 507, description = "The store is full"),
))]
async fn rollback_key(
    AttributedHandle(node): AttributedHandle,
    PathParams(key): PathParams,
    Body(request): Body<KeyRollback>,
) -> Result<Json<RollbackView>, Failure> {
    node.rollback(&key, request).await.map(Json).map_err(history_failure)
}

/// Restores the registers under a prefix to the values that this node returned at an earlier time.
///
/// Deleted keys return, and keys that were created since are deleted. The writes are not atomic. Running rollouts under
/// the prefix are aborted.
#[utoipa::path(post, path = "/rollback", tag = "store", request_body = PrefixRollback, responses(
    (status = 200, description = "The changes, and the keys that cannot be restored", body = RollbackView),
    (status = 409, description = "The history is disabled or incomplete, the node was behind, `plan` is outdated, or a later write failed"),
    (status = 507, description = "The store is full"),
))]
async fn rollback_prefix(
    AttributedHandle(node): AttributedHandle,
    Body(request): Body<PrefixRollback>,
) -> Result<Json<RollbackView>, Failure> {
    node.rollback_prefix(request).await.map(Json).map_err(history_failure)
}
