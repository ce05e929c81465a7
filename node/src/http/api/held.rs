//! The routes for restores, and for the nodes that a cluster holds back after one.

#![allow(unused_qualifications, reason = "the utoipa macro generates qualified paths")]

use crate::handle::NodeHandle;
use crate::http::policy::{RoutePolicy, ScopeRule};
use crate::http::problem::{self, Failure, PathParams, QueryString, problem};
use crate::http::routes::{Routes, endpoint};
use crate::http::scope::AttributedHandle;
use crate::read::ScopedReader;
use crate::runtime::gate::SyncRequirement;
use axum::Json;
use axum::extract::State;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use rumormill_agent::keys::write::{Condition, ValidatedChange};
use rumormill_agent::request::{BeginRestore, DecideError, DecideHeld, DismissHold, FinishRestore};
use rumormill_api::held::{DecisionBody, HeldView, ReplacedValues};
use rumormill_api::restores::{AppendBody, Lineage, RestoreSource, RestoreStart};
use rumormill_api::stopped::Stopped;
use rumormill_api::{Role, SetChanged};
use serde::Deserialize;
use tokio::task::spawn_blocking;
use utoipa::IntoParams;

pub(in crate::http) fn routes() -> Routes {
    let admin = RoutePolicy::new(Role::Admin, ScopeRule::Refused, SyncRequirement::Revocations);
    Routes::new()
        .api_route(
            endpoint!(begin_restore),
            RoutePolicy::new(Role::Write, ScopeRule::Filtered, SyncRequirement::Ready),
        )
        .api_route(
            endpoint!(append_values),
            RoutePolicy::new(Role::Write, ScopeRule::PathKey, SyncRequirement::Ready),
        )
        .api_route(
            endpoint!(lineage),
            RoutePolicy::new(Role::Read, ScopeRule::Filtered, SyncRequirement::Revocations),
        )
        .api_route(
            endpoint!(finish_restore),
            RoutePolicy::new(Role::Write, ScopeRule::Refused, SyncRequirement::Ready),
        )
        .api_route(
            endpoint!(held),
            RoutePolicy::new(Role::Read, ScopeRule::Refused, SyncRequirement::Revocations),
        )
        .api_route(endpoint!(decide_held), admin)
        .api_route(endpoint!(dismiss_hold), admin)
        .api_route(
            endpoint!(replaced_values),
            RoutePolicy::new(Role::Read, ScopeRule::Refused, SyncRequirement::Revocations),
        )
        .api_route(endpoint!(discarded_copy), admin)
}

/// Announces a restore from a backup.
///
/// Send it before the first write. The cluster then holds back nodes whose data is older than the cluster itself.
/// With a scoped token, the request succeeds without that effect.
#[utoipa::path(post, path = "/restores", tag = "store", responses(
    (status = 200, description = "The restore can begin. The field `began_epoch` is true if this request has begun an epoch", body = Object),
))]
async fn begin_restore(reader: ScopedReader) -> Result<Json<RestoreStart>, Failure> {
    let request = BeginRestore { is_scoped: reader.scope().is_limited() };
    let mut start = RestoreStart::default();
    start.began_epoch = reader.node().request(request).await?;
    Ok(Json(start))
}

/// Returns the IDs by which a backup names this cluster, and those of the clusters from which it was restored.
#[utoipa::path(get, path = "/lineage", tag = "store", responses(
    (status = 200, description = "The IDs", body = Lineage),
))]
async fn lineage(State(node): State<NodeHandle>) -> Result<Json<Lineage>, Failure> {
    Ok(Json(node.call_agent(|agent, _| agent.cluster_lineage()).await?))
}

/// Records that this cluster was restored from a backup of the cluster with these IDs.
///
/// Send it after the last write of a restore.
#[utoipa::path(post, path = "/lineage", tag = "store", request_body = RestoreSource, responses(
    (status = 200, description = "The IDs, including the new ones", body = Lineage),
))]
async fn finish_restore(
    State(node): State<NodeHandle>,
    problem::Body(source): problem::Body<RestoreSource>,
) -> Result<Json<Lineage>, Failure> {
    node.request(FinishRestore { source: source.cluster }).await?;
    lineage(State(node)).await
}

/// Restores data that only concurrent writes can produce.
///
/// The values are added even if the key has another kind, or if its set is full. A counter is added only if the key has none.
/// Repeating the request changes nothing.
#[utoipa::path(post, path = "/restores/{*key}", tag = "store", request_body = AppendBody, params(
    ("key" = String, Path, description = "The key, percent-encoded"),
), responses(
    (status = 200, description = "Whether the key has changed", body = SetChanged),
    (status = 507, description = "The store is full"),
))]
async fn append_values(
    AttributedHandle(node): AttributedHandle,
    PathParams(key): PathParams,
    problem::Body(body): problem::Body<AppendBody>,
) -> Result<Json<SetChanged>, Failure> {
    let change = ValidatedChange::append(body.kind, &body.values, body.offset).map_err(|error| {
        problem(StatusCode::UNPROCESSABLE_ENTITY, "invalid-body", "Invalid request body", error.to_string())
    })?;
    let (changed, _) = node.change_client_key(&key, change, Condition::Always).await?;
    Ok(Json(SetChanged { name: key, changed }))
}

/// Lists the nodes that are held back after a restore.
#[utoipa::path(get, path = "/held", tag = "cluster", responses(
    (status = 200, description = "The held nodes and the current decision", body = HeldView),
))]
async fn held(State(node): State<NodeHandle>) -> Result<Json<HeldView>, Failure> {
    Ok(Json(node.call_agent(|agent, _| agent.held_view()).await?))
}

/// Decides what happens to the data of all held nodes, including those that return later.
#[utoipa::path(put, path = "/held", tag = "cluster", request_body = DecisionBody, responses(
    (status = 200, description = "The decision is recorded. Each node acts on it when it next connects", body = HeldView),
    (status = 409, description = "The cluster has not been restored, or this node is itself held back"),
))]
async fn decide_held(
    State(node): State<NodeHandle>,
    problem::Body(body): problem::Body<DecisionBody>,
) -> Result<Json<HeldView>, Failure> {
    Ok(Json(node.request(DecideHeld { decision: body.decision }).await?))
}

/// Declares, on a held node, that the other side's restore was a mistake.
///
/// The members of this node's cluster end their hold. They still exchange no data with the other side, until that decides.
#[utoipa::path(delete, path = "/held", tag = "cluster", responses(
    (status = 200, description = "The node is no longer held back", body = HeldView),
    (status = 409, description = "The node is not held back"),
))]
async fn dismiss_hold(State(node): State<NodeHandle>) -> Result<Json<HeldView>, Failure> {
    Ok(Json(node.request(DismissHold).await?))
}

impl From<DecideError> for Failure {
    fn from(error: DecideError) -> Self {
        let (kind, title) = match error {
            DecideError::Held(_) => ("held", "The node is held back"),
            DecideError::NotRestored => ("not-restored", "No restore"),
            DecideError::NotHeld => ("not-held", "The node is not held back"),
            DecideError::Change(error) => return error.into(),
        };
        problem(StatusCode::CONFLICT, kind, title, error.to_string())
    }
}

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
struct PageQuery {
    /// The `next` field of the previous page.
    #[serde(default)]
    #[param(required = false)]
    after: String,
}

/// Lists the registers in which the rebuilt cluster's value has replaced that of a merged node.
///
/// A key is listed until it is written again or purged.
#[utoipa::path(get, path = "/held/replaced", tag = "cluster", params(PageQuery), responses(
    (status = 200, description = "One page of the keys", body = ReplacedValues),
))]
async fn replaced_values(
    State(node): State<NodeHandle>,
    QueryString(PageQuery { after }): QueryString<PageQuery>,
) -> Result<Json<ReplacedValues>, Failure> {
    Ok(Json(node.call_agent(move |agent, _| agent.replaced_values(&after)).await?))
}

/// Returns this node's data from before its latest discard or merge, if it has no data directory.
#[utoipa::path(get, path = "/held/copy", tag = "cluster", responses(
    (status = 200, description = "The data, in the format of a backup", body = String, content_type = "application/jsonl"),
    (status = 404, description = "The node has no copy in memory"),
))]
async fn discarded_copy(State(node): State<NodeHandle>) -> Result<Response, Failure> {
    let Some(copy) = node.call_agent(|agent, _| agent.old_data_copy()).await? else {
        let detail = "this node has no discarded data in memory, and none from before a merge; a node with a data directory writes it to discarded-TIME.jsonl or merged-TIME.jsonl there";
        return Err(problem(StatusCode::NOT_FOUND, "no-copy", "No copy", detail));
    };
    let backup = spawn_blocking(move || copy.to_backup()).await.map_err(|_| Stopped)?;
    Ok(([(header::CONTENT_TYPE, "application/jsonl")], backup).into_response())
}
