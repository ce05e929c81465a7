//! The JSON API under `/api/v1`. Each route is a thin wrapper around the node's handle. The routes for the
//! store are in `keys`, and those for service instances in `services`.

#![allow(unused_qualifications, reason = "the utoipa macro generates qualified paths")]

pub(super) mod chunks;
pub(super) mod cluster;
pub(super) mod condition;
pub(super) mod config;
pub(super) mod demo;
#[cfg(feature = "deploy")]
pub(super) mod deploy;
#[cfg(feature = "dns")]
pub(super) mod dns;
pub(super) mod held;
pub(super) mod history;
pub(super) mod history_common;
pub(super) mod inventory;
pub(super) mod keys;
pub(super) mod leaves;
pub(super) mod listing;
pub(super) mod metrics;
pub(super) mod openapi;
pub(crate) mod peers;
pub(super) mod pending_queries;
pub(super) mod prometheus;
pub(super) mod readiness;
pub(super) mod revisions;
pub(super) mod rollouts;
pub(super) mod service_query;
pub(super) mod services;
pub(super) mod sse;
pub(super) mod trace;
pub(super) mod watch;

use super::policy::{RoutePolicy, ScopeRule};
use super::problem::{Body, Failure, PathParams, QueryString, parse_member_name, problem};
use super::routes::{Routes, endpoint};
use super::scope::AttributedHandle;
use rumormill_replica::http::auth::authentication::Authenticator;
use rumormill_replica::http::auth::authorization::AllowedClients;
use rumormill_replica::http::auth::codes::CODE_LIFETIME;

use crate::handle::{LeaveOutcome, NodeHandle};
use crate::read::ScopedReader;
use crate::runtime::gate::SyncRequirement;
use axum::extract::State;
use axum::http::StatusCode;
use axum::{Extension, Json};
use rumormill_agent::keys::convert;
use rumormill_api::{
    CodeBody, CodeView, IncidentList, JoinBody, JoiningView, MemberList, MinuteList, Problem, RevokeBody,
    Role, StatusView,
};
use rumormill_replica::trust::{Claims, InvalidTokenId, TokenId};
use serde::Deserialize;
use std::time::Duration;
use utoipa::IntoParams;

pub(super) fn routes() -> Routes {
    // A token must not be able to issue a login code, because the resulting session could outlive the token.
    let key_holders = RoutePolicy {
        clients: AllowedClients::KeyHolders,
        scope: ScopeRule::Refused,
        sync: SyncRequirement::Revocations,
    };
    Routes::new()
        .api_route(
            endpoint!(status),
            RoutePolicy::new(Role::Read, ScopeRule::Filtered, SyncRequirement::Nothing),
        )
        .api_route(
            endpoint!(members),
            RoutePolicy::new(Role::Read, ScopeRule::Filtered, SyncRequirement::Revocations),
        )
        .api_route(
            endpoint!(forget),
            RoutePolicy::new(Role::Admin, ScopeRule::Refused, SyncRequirement::Ready),
        )
        .api_route(
            endpoint!(leave_member),
            RoutePolicy::new(Role::Admin, ScopeRule::Refused, SyncRequirement::Revocations),
        )
        .merge(services::routes())
        .merge(prometheus::routes())
        .merge(keys::routes())
        .merge(history::routes())
        .merge(rollouts::routes())
        .merge(inventory::routes())
        .merge(watch::routes())
        .merge(cluster::routes())
        .merge(config::routes())
        .api_route(
            endpoint!(join),
            RoutePolicy::new(Role::Admin, ScopeRule::Refused, SyncRequirement::Revocations),
        )
        .api_route(
            endpoint!(leave),
            RoutePolicy::new(Role::Admin, ScopeRule::Refused, SyncRequirement::Revocations),
        )
        .merge(readiness::routes())
        .merge(held::routes())
        .merge(leaves::routes())
        .merge(trace::routes())
        .api_route(
            endpoint!(minutes),
            RoutePolicy::new(Role::Read, ScopeRule::Filtered, SyncRequirement::Revocations),
        )
        .api_route(
            endpoint!(incidents),
            RoutePolicy::new(Role::Read, ScopeRule::Filtered, SyncRequirement::Revocations),
        )
        .api_route(endpoint!(make_code), key_holders)
        .api_route(
            endpoint!(revoke),
            RoutePolicy::new(Role::Admin, ScopeRule::Refused, SyncRequirement::Revocations),
        )
}

pub(crate) async fn healthz(State(node): State<NodeHandle>) -> Result<&'static str, Failure> {
    node.tuning().await?;
    Ok("ok\n")
}

/// Returns the node's status.
#[utoipa::path(get, path = "/status", tag = "cluster", responses(
    (status = 200, description = "The node's status", body = StatusView),
))]
async fn status(reader: ScopedReader) -> Result<Json<StatusView>, Failure> {
    Ok(Json(reader.status().await?))
}

/// Lists all known members, including this node.
#[utoipa::path(get, path = "/members", tag = "cluster", responses(
    (status = 200, description = "The members, ordered by name", body = MemberList),
))]
async fn members(State(node): State<NodeHandle>) -> Result<Json<MemberList>, Failure> {
    Ok(Json(node.call_agent(|agent, now| convert::member_list(agent.engine(), now)).await?))
}

/// Removes a member that is permanently down from all nodes.
///
/// The member is treated as having left, and disappears from the member lists after 30 s. If it is in fact
/// still running, it rejoins automatically.
#[utoipa::path(delete, path = "/members/{node}", tag = "cluster", params(
    ("node" = String, Path, description = "The member's name"),
), responses(
    (status = 200, description = "The updated member list", body = MemberList),
    (status = 404, description = "There is no such member", body = Problem),
    (status = 409, description = "The member is not down", body = Problem),
))]
async fn forget(
    State(node): State<NodeHandle>,
    PathParams(member): PathParams,
) -> Result<Json<MemberList>, Failure> {
    node.forget(&parse_member_name(&member)?).await?;
    members(State(node)).await
}

/// Makes a member leave the cluster gracefully.
///
/// This node forwards the request to the member, where it has the same effect as `POST leave`.
#[utoipa::path(post, path = "/members/{node}/leave", tag = "cluster", params(
    ("node" = String, Path, description = "The member's name"),
    LeaveQuery,
), responses(
    (status = 200, description = "The member's status after it has left", body = StatusView),
    (status = 502, description = "The member is unknown, cannot be reached, or rejected the request", body = Problem),
))]
async fn leave_member(
    State(node): State<NodeHandle>,
    PathParams(member): PathParams,
    QueryString(query): QueryString<LeaveQuery>,
) -> Result<Json<StatusView>, Failure> {
    let member = parse_member_name(&member)?;
    if member == *node.id() {
        return leave(State(node), QueryString(query)).await;
    }
    let left = peers::request_leave(&node, &member, query.force).await;
    left.map(Json).map_err(|error| {
        problem(StatusCode::BAD_GATEWAY, "member-failed", "Member request failed", error.to_string())
    })
}

/// Lists the periods in which this node saw a member not alive, a service not up, drift or a halted deployment.
#[utoipa::path(get, path = "/incidents", tag = "cluster", responses(
    (status = 200, description = "The latest 256 incidents, oldest first, and those of deployments", body = IncidentList),
))]
async fn incidents(reader: ScopedReader) -> Result<Json<IncidentList>, Failure> {
    let incidents = reader.node().call_agent(|agent, _| agent.incidents()).await?;
    Ok(Json(reader.redact(incidents)?))
}

/// Returns the node's per-minute statistics for the last 24 hours.
#[utoipa::path(get, path = "/minutes", tag = "cluster", responses(
    (status = 200, description = "One record per minute, oldest first", body = MinuteList),
))]
async fn minutes(reader: ScopedReader) -> Result<Json<MinuteList>, Failure> {
    Ok(Json(reader.minute_stats().await?))
}

/// Issues a one-time login code for this node's dashboard. Requires the cluster key.
#[utoipa::path(post, path = "/codes", tag = "access", request_body = CodeBody, responses(
    (status = 200, description = "The code. Append `#code=` and the code to the dashboard's URL", body = CodeView),
))]
async fn make_code(
    Extension(authenticator): Extension<Authenticator>,
    Body(body): Body<CodeBody>,
) -> Result<Json<CodeView>, Failure> {
    let mut claims = Claims::new(body.role);
    if let Some(name) = &body.name {
        claims = claims.named(name).map_err(|error| {
            problem(
                StatusCode::UNPROCESSABLE_ENTITY,
                "invalid-body",
                "Invalid request body",
                error.to_string(),
            )
        })?;
    }
    let lifetime = body.ttl_ms.map_or(CODE_LIFETIME, Duration::from_millis);
    Ok(Json(CodeView { code: authenticator.issue_login_code(claims, lifetime) }))
}

#[derive(Debug, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct RevokeQuery {
    /// Report the effect on rollouts.
    #[serde(default)]
    #[param(required = false)]
    rollouts: bool,
}

/// Revokes a token. The revocation takes effect on this node immediately, and on other nodes as it is
/// replicated.
///
/// The running rollouts that the token has started are aborted.
#[utoipa::path(post, path = "/revocations", tag = "access", request_body = RevokeBody, params(RevokeQuery), responses(
    (status = 200, description = "The ID of the revoked token", body = RevokeBody),
))]
async fn revoke(
    AttributedHandle(node): AttributedHandle,
    QueryString(query): QueryString<RevokeQuery>,
    Body(body): Body<RevokeBody>,
) -> Result<Json<RevokeBody>, Failure> {
    let token: TokenId = body.token.parse().map_err(|why: InvalidTokenId| {
        // The input may be a secret, so the error does not include it.
        problem(
            StatusCode::UNPROCESSABLE_ENTITY,
            "invalid-token",
            "Invalid token",
            format!("the value {why}"),
        )
    })?;
    let mut response = RevokeBody::new(token.to_string());
    if query.rollouts {
        response.rollouts = Some(node.revoke_and_report(&token).await?);
    } else {
        node.revoke(&token).await?;
    }
    Ok(Json(response))
}

#[derive(Debug, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct JoinQuery {
    /// Merge the two clusters, even if both have data.
    #[serde(default)]
    #[param(required = false)]
    merge: bool,
}

/// Joins the cluster of another node.
///
/// Waits up to 5 s for that node to respond.
#[utoipa::path(post, path = "/join", tag = "cluster", request_body = JoinBody, params(JoinQuery), responses(
    (status = 200, description = "The other node responded", body = JoiningView),
    (status = 202, description = "There is no response yet, and the node keeps retrying", body = JoiningView),
    (status = 409, description = "The other node belongs to another cluster and both clusters have data, or it is this node, or it cannot reach this node", body = Problem),
    (status = 502, description = "The host name could not be resolved", body = Problem),
))]
async fn join(
    State(node): State<NodeHandle>,
    QueryString(query): QueryString<JoinQuery>,
    Body(JoinBody { url }): Body<JoinBody>,
) -> Result<(StatusCode, Json<JoiningView>), Failure> {
    let found = if query.merge { node.merge_with(&url).await? } else { node.join(&url).await? };
    let status = if found.is_some() { StatusCode::OK } else { StatusCode::ACCEPTED };
    Ok((status, Json(JoiningView { found })))
}

#[derive(Debug, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct LeaveQuery {
    /// Leave even if the node has keys that neither another member nor its disk has.
    #[serde(default)]
    #[param(required = false)]
    force: bool,
}

/// Leaves the cluster gracefully.
///
/// Responds when the node has left. A node that was started with `rumormill run` then exits.
#[utoipa::path(post, path = "/leave", tag = "cluster", params(LeaveQuery), responses(
    (status = 200, description = "The node's status after it has left", body = StatusView),
    (status = 409, description = "The node stays, because it has keys that neither another member nor its disk has", body = Problem),
))]
async fn leave(
    State(node): State<NodeHandle>,
    QueryString(query): QueryString<LeaveQuery>,
) -> Result<Json<StatusView>, Failure> {
    match node.leave_and_report(query.force).await? {
        LeaveOutcome::Left(status) => Ok(Json(*status)),
        LeaveOutcome::Stayed { unreplicated_keys } => {
            let detail = format!(
                "{} stays, because {unreplicated_keys} of its keys are neither on another member nor on its disk; connect it to a \
                 member and retry, or lose those keys with `rumormill leave --force`",
                node.id()
            );
            Err(problem(StatusCode::CONFLICT, "unreplicated-keys", "Keys would be lost", detail))
        }
    }
}
