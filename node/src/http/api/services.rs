//! API routes that list, register and deregister service instances.

#![allow(unused_qualifications, reason = "the utoipa macro generates qualified paths")]

use super::service_query::ServiceQuery;
use crate::checks::policy::requester_at;
use crate::checks::request::{CheckError, CheckRegistrant};
use crate::handle::NodeHandle;
use crate::http::policy::{RoutePolicy, ScopeRule};
use crate::http::problem::{
    Body, Failure, PathParams, QueryString, no_such_service, problem, unmapped_error,
};
use crate::http::routes::{Routes, endpoint};
use crate::runtime::disk::FlushError;
use crate::runtime::gate::SyncRequirement;
use crate::services::{InstanceError, PublishError};
use axum::extract::State;
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderValue, StatusCode};
use axum::response::Response;
use rumormill_agent::request::{Heartbeat, Register};
use rumormill_agent::services::Registration;
use rumormill_agent::services::network_checks::CheckRequester;
use rumormill_api::{HeartbeatBody, InstanceBody, InstanceList, Problem, Role};
use rumormill_core::{Instance, service_name};
use rumormill_replica::http::remote::{RemoteAddr, Tunnelled};
use std::sync::Arc;

/// Maximum number of instance IDs that an error message suggests.
const SUGGESTED_MAX: usize = 8;

pub(in crate::http) fn routes() -> Routes {
    Routes::new()
        .api_route(
            endpoint!(services),
            RoutePolicy::new(Role::Read, ScopeRule::Filtered, SyncRequirement::Ready),
        )
        .api_route(
            endpoint!(publish),
            RoutePolicy::new(Role::Write, ScopeRule::Refused, SyncRequirement::Revocations),
        )
        .api_route(
            endpoint!(heartbeat),
            RoutePolicy::new(Role::Write, ScopeRule::Refused, SyncRequirement::Revocations),
        )
        .api_route(
            endpoint!(withdraw),
            RoutePolicy::new(Role::Write, ScopeRule::Refused, SyncRequirement::Revocations),
        )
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
    let warning = query
        .unknown_parameter
        .as_ref()
        .map(|name| format!("the parameter '{name}' was ignored; use name, label, tag or select"));
    Ok(query.respond(node.catalog().await?, warning.as_slice()))
}

/// Registers a service instance on this node, or replaces the one with the same ID.
#[utoipa::path(post, path = "/services", tag = "cluster", request_body = InstanceBody, params(
    ("Prefer" = Option<String>, Header, description = "With `return=minimal`, the response lists no instances"),
), responses(
    (status = 200, description = "All instances, and any warnings about the registration", body = InstanceList),
    (status = 400, description = "The body is malformed, or the node's setting `check_networks` does not allow a check", body = Problem),
    (status = 409, description = "The node's configuration declares this instance, or `persist` is set and the node has no data directory", body = Problem),
    (status = 507, description = "The instance is registered, but is not on disk yet", body = Problem),
))]
async fn publish(
    State(node): State<NodeHandle>,
    head: Parts,
    Body(body): Body<InstanceBody>,
) -> Result<Response, Failure> {
    let registrant = CheckRegistrant { policy: &node.0.check_policy, requester: requester(&head) };
    let checks = registrant.parse_native_checks(body.id.as_ref().unwrap_or(&body.name), &body.checks)?;
    let persists_by_default = body.persist.is_none() && body.ttl_ms.is_none() && node.disk().is_ok();
    let mut instance = Instance::from(body);
    instance.persist |= persists_by_default;
    node.check_unreserved(&instance.id)?;
    if instance.persist && node.disk().is_err() {
        let detail =
            "this node has no data directory; start it with --data-dir to keep instances across restarts";
        return Err(problem(StatusCode::CONFLICT, "no-disk", "No data directory", detail));
    }
    let registration = Registration { instance, checks, keeps_omitted_checks: false };
    let warnings = node.request(Register { registration }).await?.warnings;
    respond_to_change(&node, &head.headers, &warnings).await
}

/// Deregisters a service instance from this node.
#[utoipa::path(delete, path = "/services/{*name}", tag = "cluster", params(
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
    PathParams(id): PathParams,
    headers: HeaderMap,
) -> Result<Response, Failure> {
    node.check_unreserved(&id)?;
    if node.deregister(&id).await? {
        return respond_to_change(&node, &headers, &[]).await;
    }
    let instances = node.local_instances().await?;
    let named = instances.into_iter().filter(|instance| service_name::is_same(&instance.service.name, &id));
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

/// Sets the result of a TTL check on this node, and restarts its TTL.
#[utoipa::path(post, path = "/heartbeat", tag = "cluster", request_body = HeartbeatBody, responses(
    (status = 204, description = "The check has the new result"),
    (status = 404, description = "This node has no such TTL check", body = Problem),
    (status = 409, description = "The node's configuration declares the check's instance", body = Problem),
))]
async fn heartbeat(
    State(node): State<NodeHandle>,
    Body(body): Body<HeartbeatBody>,
) -> Result<StatusCode, Failure> {
    node.request(Heartbeat { check_id: body.check, health: body.health, output: body.reason }).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Identifies the sender of a request, for the word `client` in `check_networks`.
pub(crate) fn requester(head: &Parts) -> CheckRequester {
    let is_from_proxy =
        |name: &str| matches!(name, "forwarded" | "via" | "x-real-ip") || name.starts_with("x-forwarded-");
    let is_forwarded = head.extensions.get::<Tunnelled>().is_some()
        || head.headers.keys().any(|name| is_from_proxy(name.as_str()));
    match head.extensions.get() {
        Some(RemoteAddr(address)) if !is_forwarded => requester_at(address.ip()),
        _ => CheckRequester::Forwarded,
    }
}

impl From<CheckError> for Failure {
    fn from(error: CheckError) -> Self {
        let detail = error.to_string();
        match error {
            CheckError::Invalid(_) => {
                problem(StatusCode::UNPROCESSABLE_ENTITY, "invalid-check", "Invalid check", detail)
            }
            CheckError::Forbidden { .. } => {
                problem(StatusCode::BAD_REQUEST, "check-not-allowed", "Check is not allowed", detail)
            }
        }
    }
}

#[warn(clippy::wildcard_enum_match_arm)]
impl From<InstanceError> for Failure {
    fn from(error: InstanceError) -> Self {
        match error {
            InstanceError::Invalid(error) => PublishError::Invalid(error).into(),
            InstanceError::Unknown(id) => no_such_service(&id),
            InstanceError::UnknownCheck(_) => {
                problem(StatusCode::NOT_FOUND, "no-such-check", "No such check", error.to_string())
            }
            InstanceError::Declared(_) => {
                let title = "Service is declared in the configuration";
                problem(StatusCode::CONFLICT, "declared-service", title, error.to_string())
            }
            InstanceError::Disk(why) => FlushError::Refused(why).into(),
            InstanceError::Stopped(error) => error.into(),
            _ => unmapped_error(error.to_string()),
        }
    }
}
