//! The routes for restores, and for the nodes that a cluster holds back after one.

#![allow(unused_qualifications, reason = "the utoipa macro generates qualified paths")]

use super::policy::{RoutePolicy, ScopeRule};
use super::problem::{self, Failure, problem};
use super::routes::{Routes, endpoint};
use crate::handle::NodeHandle;
use crate::runtime::gate::SyncRequirement;
use axum::Json;
use axum::extract::State;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use rumormill_agent::Stopped;
use rumormill_agent::request::{BeginRestore, DecideError, DecideHeld};
use rumormill_api::Role;
use rumormill_api::held::{DecisionBody, HeldView};
use serde_json::{Value, json};
use tokio::task::spawn_blocking;

pub(super) fn routes() -> Routes {
    let admin = RoutePolicy::new(Role::Admin, ScopeRule::Refused, SyncRequirement::Revocations);
    Routes::new()
        .api_route(
            endpoint!(begin_restore),
            RoutePolicy::new(Role::Write, ScopeRule::Filtered, SyncRequirement::Ready),
        )
        .api_route(
            endpoint!(held),
            RoutePolicy::new(Role::Read, ScopeRule::Refused, SyncRequirement::Revocations),
        )
        .api_route(endpoint!(decide_held), admin)
        .api_route(endpoint!(discarded_copy), admin)
}

/// Announces a restore from a backup.
///
/// Send it before the first write. The cluster then holds back nodes whose data is older than the cluster itself.
#[utoipa::path(post, path = "/restores", tag = "store", responses(
    (status = 200, description = "The restore can begin. The body is an empty object", body = Object),
))]
async fn begin_restore(State(node): State<NodeHandle>) -> Result<Json<Value>, Failure> {
    node.request(BeginRestore).await?;
    Ok(Json(json!({})))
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
    let decided = node.request(DecideHeld { decision: body.decision }).await;
    decided.map(Json).map_err(|error| match error {
        DecideError::Held(_) => {
            problem(StatusCode::CONFLICT, "held", "The node is held back", error.to_string())
        }
        DecideError::NotRestored => {
            problem(StatusCode::CONFLICT, "not-restored", "No restore", error.to_string())
        }
        DecideError::Change(error) => error.into(),
    })
}

/// Returns the data that this node has discarded, if it has no data directory.
#[utoipa::path(get, path = "/held/copy", tag = "cluster", responses(
    (status = 200, description = "The data, in the format of a backup", body = String, content_type = "application/jsonl"),
    (status = 404, description = "The node has no copy in memory"),
))]
async fn discarded_copy(State(node): State<NodeHandle>) -> Result<Response, Failure> {
    let Some(copy) = node.call_agent(|agent, _| agent.discarded_copy()).await? else {
        let detail = "this node has no discarded data in memory; a node with a data directory writes it to discarded-TIME.jsonl there";
        return Err(problem(StatusCode::NOT_FOUND, "no-copy", "No copy", detail));
    };
    let backup = spawn_blocking(move || copy.to_backup()).await.map_err(|_| Stopped)?;
    Ok(([(header::CONTENT_TYPE, "application/jsonl")], backup).into_response())
}
