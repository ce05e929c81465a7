//! API routes that list, register and deregister service instances.

#![allow(unused_qualifications, reason = "the utoipa macro generates qualified paths")]

use super::policy::{Policy, ScopeRule};
use super::problem::{Body, Failure, Named, QueryString, no_such_service, problem};
use super::routes::Routes;
use super::service_query::ServiceQuery;
use crate::handle::NodeHandle;
use crate::runtime::disk::FlushError;
use crate::runtime::gate::Need;
use crate::services::{InstanceError, PublishError};
use axum::extract::State;
use axum::http::{HeaderMap, HeaderValue, StatusCode};
use axum::response::Response;
use rumormill_api::{InstanceBody, InstanceList, Problem, Role};
use rumormill_core::Instance;
use std::sync::Arc;
use utoipa_axum::routes;

/// Maximum number of instance IDs that an error message suggests.
const SUGGESTED_MAX: usize = 8;

pub(super) fn routes() -> Routes {
    Routes::new()
        .api(routes!(services), Policy::new(Role::Read, ScopeRule::Filtered, Need::Revocations))
        .api(routes!(publish), Policy::new(Role::Write, ScopeRule::Refused, Need::Revocations))
        .api(routes!(withdraw), Policy::new(Role::Write, ScopeRule::Refused, Need::Revocations))
}

/// Lists the service instances of all members, with their health.
#[utoipa::path(get, path = "/services", tag = "cluster", params(
    ("name" = Option<String>, Query, description = "List only this service. The name is case-insensitive"),
    ("label" = Option<Vec<String>>, Query, description = "List only the instances that have all of these labels"),
    ("tag" = Option<Vec<String>>, Query, description = "List only the instances that have all of these tags, each given as `NAME` or `NAME=VALUE`"),
    ("select" = Option<String>, Query, pattern = "^healthiest$", description = "With `healthiest`, list only the instances that should receive requests, as DNS does"),
), responses(
    (status = 200, description = "The instances, ordered by node, service name and ID", body = InstanceList),
))]
async fn services(
    State(node): State<NodeHandle>,
    QueryString(pairs): QueryString<Vec<(String, String)>>,
) -> Result<Response, Failure> {
    let query = ServiceQuery::parse(pairs)?;
    if !query.selects_all() {
        // A node that is still syncing would report a service as absent.
        node.pass_gate().await?;
    }
    let warning = query
        .unknown
        .as_ref()
        .map(|name| format!("the parameter '{name}' was ignored; use name, label, tag or select"));
    Ok(query.respond(node.catalog().await?, warning.as_slice()))
}

/// Registers a service instance on this node, or replaces the one with the same ID.
#[utoipa::path(post, path = "/services", tag = "cluster", request_body = InstanceBody, params(
    ("Prefer" = Option<String>, Header, description = "With `return=minimal`, the response lists no instances"),
), responses(
    (status = 200, description = "All instances, and any warnings about the registration", body = InstanceList),
    (status = 409, description = "The node's configuration declares this instance, or `persist` is set and the node has no data directory", body = Problem),
    (status = 507, description = "The instance is registered, but is not on disk yet", body = Problem),
))]
async fn publish(
    State(node): State<NodeHandle>,
    headers: HeaderMap,
    Body(body): Body<InstanceBody>,
) -> Result<Response, Failure> {
    let instance = Instance::from(body);
    node.check_unreserved(&instance.id)?;
    if instance.persist && node.disk().is_err() {
        let detail =
            "this node has no data directory; start it with --data-dir to keep instances across restarts";
        return Err(problem(StatusCode::CONFLICT, "no-disk", "No data directory", detail));
    }
    let warnings = node.register(instance).await?.warnings;
    respond_to_change(&node, &headers, &warnings).await
}

/// Deregisters a service instance from this node.
#[utoipa::path(delete, path = "/services/{name}", tag = "cluster", params(
    ("name" = String, Path, description = "The instance's ID, percent-encoded. It defaults to the service's name"),
    ("Prefer" = Option<String>, Header, description = "With `return=minimal`, the response lists no instances"),
), responses(
    (status = 200, description = "The remaining instances", body = InstanceList),
    (status = 404, description = "This node has no such instance", body = Problem),
    (status = 409, description = "The node's configuration declares this instance", body = Problem),
    (status = 507, description = "The instance is deregistered, but is still on disk", body = Problem),
))]
async fn withdraw(
    State(node): State<NodeHandle>,
    Named(id): Named,
    headers: HeaderMap,
) -> Result<Response, Failure> {
    node.check_unreserved(&id)?;
    if node.deregister(&id).await? {
        return respond_to_change(&node, &headers, &[]).await;
    }
    let named = node.local_instances().await?.into_iter().filter(|instance| instance.service.name == id);
    let ids: Vec<String> = named.map(|instance| instance.id).take(SUGGESTED_MAX).collect();
    if ids.is_empty() {
        return Err(no_such_service(&id));
    }
    let detail =
        format!("no instance has the ID '{id}'; remove each instance by its ID, such as {}", ids.join(", "));
    Err(problem(StatusCode::NOT_FOUND, "no-such-service", "No such service", detail))
}

/// Responds with all instances, or with none if the client prefers a minimal response (RFC 7240).
async fn respond_to_change(
    node: &NodeHandle,
    headers: &HeaderMap,
    warnings: &[String],
) -> Result<Response, Failure> {
    const MINIMAL: &str = "return=minimal";
    let lines = headers.get_all("prefer").iter().filter_map(|line| line.to_str().ok());
    let is_minimal = lines
        .flat_map(|line| line.split([',', ';']))
        .any(|preference| preference.replace([' ', '"'], "").eq_ignore_ascii_case(MINIMAL));
    if !is_minimal {
        return Ok(ServiceQuery::default().respond(node.catalog().await?, warnings));
    }
    let mut response = ServiceQuery::default().respond(Arc::default(), warnings);
    response.headers_mut().insert("preference-applied", HeaderValue::from_static(MINIMAL));
    Ok(response)
}

impl From<InstanceError> for Failure {
    fn from(error: InstanceError) -> Self {
        match error {
            InstanceError::Invalid(error) => PublishError::Invalid(error).into(),
            InstanceError::Unknown(id) => no_such_service(&id),
            InstanceError::Declared(_) => {
                let title = "Service is declared in the configuration";
                problem(StatusCode::CONFLICT, "declared-service", title, error.to_string())
            }
            InstanceError::Disk(why) => FlushError::Refused(why).into(),
            InstanceError::Stopped(error) => error.into(),
        }
    }
}
