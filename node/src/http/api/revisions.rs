//! API routes for the history of a bundle, and for its rollback.

#![allow(unused_qualifications, reason = "the utoipa macro generates qualified paths")]

use super::history_common::{HistoryQuery, history_failure, validate_limit};
use super::rollouts::respond_if_still_authorized;
use crate::http::policy::{RoutePolicy, ScopeRule};
use crate::http::problem::{Body, Failure, PathParams, QueryString, problem};
use crate::http::routes::{Routes, endpoint};
use crate::http::scope::AttributedHandle;
use crate::read::ScopedReader;
use crate::runtime::gate::SyncRequirement;
use axum::Json;
use axum::http::StatusCode;
use rumormill_agent::RevisionError;
use rumormill_agent::keys::write::parse_client_key;
use rumormill_agent::request::RollBackBundle;
use rumormill_api::revisions::{BundleRollback, BundleRollbackView, RevisionList};
use rumormill_replica::http::auth::authorization::AllowedClients;

pub(in crate::http) fn routes() -> Routes {
    // The write role is not enough, because old bundles can contain old secrets.
    let policy = RoutePolicy {
        clients: AllowedClients::RollbackClaim,
        scope: ScopeRule::PathKey,
        sync: SyncRequirement::Ready,
    };
    Routes::new().api_route(endpoint!(list_revisions), policy).api_route(endpoint!(rollback_bundle), policy)
}

impl From<RevisionError> for Failure {
    fn from(error: RevisionError) -> Self {
        let detail = error.to_string();
        let (status, kind, title) = match error {
            RevisionError::History(error) => return history_failure(error),
            RevisionError::NoBundle { .. } | RevisionError::NoSuchRevision { .. } => {
                (StatusCode::NOT_FOUND, "no-such-version", "No such version")
            }
            RevisionError::Ambiguous { .. } => {
                (StatusCode::CONFLICT, "ambiguous-revision", "Ambiguous revision")
            }
            RevisionError::RolloutStopped { .. } | RevisionError::Repaired { .. } => {
                (StatusCode::CONFLICT, "rollout-ended", "The rollout has ended")
            }
            RevisionError::PlanChanged => (StatusCode::CONFLICT, "plan-changed", "Keys have changed"),
        };
        problem(status, kind, title, detail)
    }
}

/// Lists the revisions of a bundle that this node has seen.
///
/// The client needs the admin role, or a write token with the rollback claim.
#[utoipa::path(get, path = "/revisions/{*key}", tag = "store", params(
    ("key" = String, Path, description = "The key, percent-encoded"),
    HistoryQuery,
), responses(
    (status = 200, description = "The writes of the key, newest first", body = RevisionList),
    (status = 404, description = "This node has no bundle of the key in its history"),
    (status = 409, description = "The history is disabled"),
))]
async fn list_revisions(
    reader: ScopedReader,
    PathParams(key): PathParams,
    QueryString(HistoryQuery { limit }): QueryString<HistoryQuery>,
) -> Result<Json<RevisionList>, Failure> {
    let key = parse_client_key(&key)?;
    let limit = validate_limit(limit)?;
    let list = reader.node().call_agent(move |agent, now| agent.revisions(&key, limit, now)).await??;
    respond_if_still_authorized(&reader, list)
}

/// Restores an earlier bundle of a key, or previews that.
///
/// Each rollback goes one step further back, and skips withdrawn files. A running rollout of the key is aborted. The client needs
/// the admin role, or a write token with the rollback claim.
#[utoipa::path(post, path = "/rollback/bundles/{*key}", tag = "store", request_body = BundleRollback, params(
    ("key" = String, Path, description = "The key, percent-encoded"),
), responses(
    (status = 200, description = "The change that the node made, or would make", body = BundleRollbackView),
    (status = 404, description = "There is no earlier revision, or this node does not have the requested one"),
    (status = 409, description = "The node cannot know the previous revision, `to` is ambiguous, the latest deployment has failed or was a repair, or `plan` is outdated"),
    (status = 507, description = "The store is full"),
))]
async fn rollback_bundle(
    reader: ScopedReader,
    AttributedHandle(node): AttributedHandle,
    PathParams(key): PathParams,
    Body(request): Body<BundleRollback>,
) -> Result<Json<BundleRollbackView>, Failure> {
    respond_if_still_authorized(&reader, node.request(RollBackBundle { key, request }).await?)
}
