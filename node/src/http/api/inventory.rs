//! API routes for the inventory of deployments.

#![allow(unused_qualifications, reason = "the utoipa macro generates qualified paths")]

use super::rollouts::respond_if_still_authorized;
use crate::http::policy::{RoutePolicy, ScopeRule};
use crate::http::problem::{Body, Failure, PathParams, QueryString, problem};
use crate::http::routes::{Routes, endpoint};
use crate::read::ScopedReader;
use crate::runtime::gate::SyncRequirement;
use axum::http::StatusCode;
use axum::{Extension, Json};
use rumormill_agent::keys::write::parse_client_key;
use rumormill_agent::request::{ForgetMachine, ReportMachine, ResumeDeployment, ResumeStall};
use rumormill_api::Role;
use rumormill_api::inventory::{DeploymentList, DeploymentView};
use rumormill_api::reports::{ReportBody, ReportResponse};
use rumormill_core::NodeId;
use rumormill_replica::http::auth::authorization::{AffectedKeys, AllowedClients, Permissions};
use serde::Deserialize;
use utoipa::IntoParams;

pub(in crate::http) fn routes() -> Routes {
    let policy = |role, scope| RoutePolicy::new(role, scope, SyncRequirement::Ready);
    let routes = super::chunks::routes();
    #[cfg(feature = "deploy")]
    let routes = routes.merge(super::deploy::routes());
    routes
        .api_route(endpoint!(list_deployments), policy(Role::Read, ScopeRule::Filtered))
        .api_route(endpoint!(read_deployment), policy(Role::Read, ScopeRule::PathKey))
        .api_route(endpoint!(forget_machine), policy(Role::Write, ScopeRule::PathKey))
        .api_route(endpoint!(lift_halt), policy(Role::Write, ScopeRule::PathKey))
        .api_route(endpoint!(resume_stall), policy(Role::Write, ScopeRule::PathKey))
        .api_route(endpoint!(report_machine), policy(Role::Read, ScopeRule::Filtered))
}

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
struct ForgetQuery {
    /// The name of the machine's node.
    #[param(value_type = String)]
    node: NodeId,
}

/// Lists the machines of each key that `sync` or `render --staged` has reported.
#[utoipa::path(get, path = "/deployments", tag = "store", responses(
    (status = 200, description = "The keys in the token's scope", body = DeploymentList),
))]
async fn list_deployments(reader: ScopedReader) -> Result<Json<DeploymentList>, Failure> {
    let scope = reader.scope().clone();
    let list = reader.node().call_agent(move |agent, _| agent.deployments(&scope)).await?;
    respond_if_still_authorized(&reader, list)
}

/// Returns the revision and the state of each machine that uses a key.
#[utoipa::path(get, path = "/deployments/{*key}", tag = "store", params(
    ("key" = String, Path, description = "The key, percent-encoded"),
), responses(
    (status = 200, description = "The inventory of the key", body = DeploymentView),
    (status = 404, description = "The key has neither a bundle nor a machine"),
))]
async fn read_deployment(
    reader: ScopedReader,
    PathParams(key): PathParams,
) -> Result<Json<DeploymentView>, Failure> {
    let view = inventory_of(&key, &reader).await?;
    if !view.is_bundle && view.machines.is_empty() {
        return Err(not_listed(format!("'{key}' has no bundle, and no machine has reported it")));
    }
    Ok(view)
}

/// Removes a machine from the inventory of a key.
///
/// A consumer that is still running reports again.
#[utoipa::path(delete, path = "/deployments/{*key}", tag = "store", params(
    ("key" = String, Path, description = "The key, percent-encoded"),
    ForgetQuery,
), responses(
    (status = 200, description = "The remaining inventory of the key", body = DeploymentView),
    (status = 404, description = "The node has not reported the key"),
))]
async fn forget_machine(
    reader: ScopedReader,
    PathParams(key): PathParams,
    QueryString(ForgetQuery { node }): QueryString<ForgetQuery>,
) -> Result<Json<DeploymentView>, Failure> {
    let request = ForgetMachine { key: key.clone(), node: node.clone() };
    if !reader.node().request(request).await? {
        return Err(not_listed(format!("{node} has not reported '{key}'")));
    }
    inventory_of(&key, &reader).await
}

/// Lifts the halt of a key's bundle, so that the remaining machines try it.
///
/// This removes the limit, so that version is never halted again. Repeating the request has no further effect. If the deployment
/// is stalled instead, the request acts as `DELETE /api/v1/stalls/{key}` does.
#[utoipa::path(delete, path = "/halts/{*key}", tag = "store", params(
    ("key" = String, Path, description = "The key, percent-encoded"),
), responses(
    (status = 200, description = "The inventory of the key", body = DeploymentView),
    (status = 409, description = "The key has no bundle, or its bundle is neither halted nor stalled"),
))]
async fn lift_halt(
    reader: ScopedReader,
    PathParams(key): PathParams,
) -> Result<Json<DeploymentView>, Failure> {
    reader.node().request(ResumeDeployment { key: key.clone() }).await?;
    inventory_of(&key, &reader).await
}

/// Continues a stalled deployment, whose limit still applies.
///
/// The request frees the places that have stalled it, or excuses the machines that are failing after their passes. It never lifts
/// a halt.
#[utoipa::path(delete, path = "/stalls/{*key}", tag = "store", params(
    ("key" = String, Path, description = "The key, percent-encoded"),
), responses(
    (status = 200, description = "The inventory of the key", body = DeploymentView),
    (status = 409, description = "The key has no bundle, its bundle is halted or is not stalled, or no place can be freed"),
))]
async fn resume_stall(
    reader: ScopedReader,
    PathParams(key): PathParams,
) -> Result<Json<DeploymentView>, Failure> {
    reader.node().request(ResumeStall { key: key.clone() }).await?;
    inventory_of(&key, &reader).await
}

/// Reports the state of a directory or a file on this node's machine.
///
/// `sync` and `render --staged` repeat this request. After 20 seconds without one, the state becomes `no-consumer`. A read token
/// needs the claim to stage values for the service.
#[utoipa::path(put, path = "/inventory", tag = "store", request_body = ReportBody, responses(
    (status = 200, description = "The key's value, and the health of the service", body = ReportResponse),
    (status = 409, description = "The node has too many reports, in total or in the token's scope"),
))]
async fn report_machine(
    reader: ScopedReader,
    Extension(permissions): Extension<Permissions>,
    Body(body): Body<ReportBody>,
) -> Result<Json<ReportResponse>, Failure> {
    permissions.check_rollout_consumer(&body.report.service)?;
    for installed in &body.report.keys {
        permissions.check(AllowedClients::Role(Role::Read), AffectedKeys::Key(&installed.key))?;
        reader.node().require_mirrored_key(&installed.key)?;
    }
    let request = ReportMachine { body, scope: reader.scope().clone() };
    respond_if_still_authorized(&reader, reader.node().request(request).await?)
}

async fn inventory_of(key: &str, reader: &ScopedReader) -> Result<Json<DeploymentView>, Failure> {
    let key = parse_client_key(key)?;
    let view = reader.node().call_agent(move |agent, _| agent.deployment(&key)).await?;
    respond_if_still_authorized(reader, view)
}

fn not_listed(detail: String) -> Failure {
    problem(StatusCode::NOT_FOUND, "no-deployment", "Not in the inventory", detail)
}
