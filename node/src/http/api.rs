//! The JSON API under `/api/v1`: one function per route, each a thin cover
//! over the node's handle. The store's part has a file of its own (`keys`).

#![allow(unused_qualifications, reason = "the macro that reads the annotations repeats the types' paths")]

use super::codes::CODE_LIFETIME;
use super::config;
use super::door::Door;
use super::grant::Grant;
use super::keys;
use super::problem::{Asked, Body, Failure, no_such_service, problem};
use super::server::Admission;
use super::{cluster, sse};
use crate::events::{Preamble, Start};
use crate::handle::NodeHandle;
use crate::trust::{InvalidTokenId, TokenId};
use axum::extract::{Path, State};
use axum::http::{HeaderMap, StatusCode};
use axum::response::Response;
use axum::response::sse::Event;
use axum::{Extension, Json};
use futures_util::{StreamExt, stream};
use rumormill_api::{
    CodeBody, CodeView, ExtendedStatus, IncidentList, JoinBody, JoiningView, MemberList, MinuteList, Problem,
    RevokeBody, ServiceBody, ServiceList, StatusView, WatchEvent, exact,
};
use rumormill_core::{NodeId, Service, TraceRecord};
use serde::Deserialize;
use std::time::Duration;
use utoipa::IntoParams;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

pub(crate) fn router() -> OpenApiRouter<NodeHandle> {
    OpenApiRouter::new()
        .routes(routes!(status))
        .routes(routes!(members))
        .routes(routes!(forget))
        .routes(routes!(services, publish))
        .routes(routes!(withdraw))
        .merge(keys::router())
        .routes(routes!(watch))
        .merge(cluster::router())
        .merge(config::router())
        .routes(routes!(join))
        .routes(routes!(leave))
        .routes(routes!(super::readiness::accept_loss))
        .routes(routes!(trace))
        .routes(routes!(minutes))
        .routes(routes!(incidents))
        .routes(routes!(make_code))
        .routes(routes!(revoke))
}

pub(crate) async fn healthz(State(node): State<NodeHandle>) -> Result<&'static str, Failure> {
    node.tuning().await?;
    Ok("ok\n")
}

/// Shows the node as it sees itself.
#[utoipa::path(get, path = "/status", tag = "cluster", responses(
    (status = 200, description = "The node", body = StatusView),
))]
async fn status(State(node): State<NodeHandle>) -> Result<Json<ExtendedStatus>, Failure> {
    Ok(Json(node.extended_status().await?))
}

/// Lists all members that the node knows, itself included.
#[utoipa::path(get, path = "/members", tag = "cluster", responses(
    (status = 200, description = "The members, by name", body = MemberList),
))]
async fn members(State(node): State<NodeHandle>) -> Result<Json<MemberList>, Failure> {
    Ok(Json(MemberList { members: node.members().await? }))
}

/// Lets all nodes forget a member that is down and will not come back.
///
/// It counts as one that has left, and half a minute later it is in no list. If it lives after all, it comes back by itself.
#[utoipa::path(delete, path = "/members/{node}", tag = "cluster", params(
    ("node" = String, Path, description = "Its name"),
), responses(
    (status = 200, description = "The members as they are now", body = MemberList),
    (status = 404, description = "There is no such member", body = Problem),
    (status = 409, description = "It is not down", body = Problem),
))]
async fn forget(
    State(node): State<NodeHandle>,
    Path(member): Path<NodeId>,
) -> Result<Json<MemberList>, Failure> {
    node.forget(&member).await?;
    members(State(node)).await
}

/// Lists all services of all members, and how they do.
#[utoipa::path(get, path = "/services", tag = "cluster", responses(
    (status = 200, description = "The services, by node and name", body = ServiceList),
))]
async fn services(State(node): State<NodeHandle>) -> Result<Json<ServiceList>, Failure> {
    Ok(Json(ServiceList { services: node.services().await? }))
}

/// Says which service the asked node offers, and how it does.
#[utoipa::path(post, path = "/services", tag = "cluster", request_body = ServiceBody, responses(
    (status = 200, description = "The services, by node and name", body = ServiceList),
    (status = 409, description = "The node's configuration declares this service", body = Problem),
))]
async fn publish(
    State(node): State<NodeHandle>,
    Body(body): Body<ServiceBody>,
) -> Result<Json<ServiceList>, Failure> {
    let ServiceBody { name, health, reason, address, port, tags, ttl_ms } = body;
    check_unreserved(&name, &node)?;
    node.publish(Service { name, health, reason, address, port, tags, ttl_ms }).await?;
    services(State(node)).await
}

/// Withdraws a service of the asked node.
#[utoipa::path(delete, path = "/services/{name}", tag = "cluster", params(
    ("name" = String, Path, description = "What it is called"),
), responses(
    (status = 200, description = "The services that are left, by node and name", body = ServiceList),
    (status = 404, description = "The asked node offers no such service", body = Problem),
    (status = 409, description = "The node's configuration declares this service", body = Problem),
))]
async fn withdraw(
    State(node): State<NodeHandle>,
    Path(name): Path<String>,
) -> Result<Json<ServiceList>, Failure> {
    check_unreserved(&name, &node)?;
    if !node.withdraw(&name).await? {
        return Err(no_such_service(&name));
    }
    services(State(node)).await
}

fn check_unreserved(name: &String, node: &NodeHandle) -> Result<(), Failure> {
    if !node.0.reserved.borrow().contains(name) {
        return Ok(());
    }
    let detail = format!("'{name}' is declared in the node's configuration; change it there");
    Err(problem(StatusCode::CONFLICT, "declared-service", "A declared service", detail))
}

/// Lists the times in which members were not alive and services not up, as the asked node saw them.
#[utoipa::path(get, path = "/incidents", tag = "cluster", responses(
    (status = 200, description = "The latest 256 incidents, oldest first", body = IncidentList),
))]
async fn incidents(State(node): State<NodeHandle>) -> Result<Json<IncidentList>, Failure> {
    Ok(Json(node.call(|driver| driver.listener.incidents.list()).await?))
}

/// Shows what the node did in each minute of the last day.
#[utoipa::path(get, path = "/minutes", tag = "cluster", responses(
    (status = 200, description = "The minutes, oldest first", body = MinuteList),
))]
async fn minutes(State(node): State<NodeHandle>) -> Result<Json<MinuteList>, Failure> {
    Ok(Json(MinuteList { minutes: node.call(|driver| driver.listener.minutes.all()).await? }))
}

/// Makes a code that opens the dashboard of this node once. It takes the cluster's key.
#[utoipa::path(post, path = "/codes", tag = "access", request_body = CodeBody, responses(
    (status = 200, description = "The code: the dashboard's address ends with `#code=` and it", body = CodeView),
))]
async fn make_code(Extension(door): Extension<Door>, Body(body): Body<CodeBody>) -> Json<CodeView> {
    let lifetime = body.ttl_ms.map_or(CODE_LIFETIME, Duration::from_millis);
    Json(CodeView { code: door.code(body.role, lifetime) })
}

/// Makes a token worth nothing, here at once and elsewhere as that spreads.
#[utoipa::path(post, path = "/revocations", tag = "access", request_body = RevokeBody, responses(
    (status = 200, description = "Which token that was", body = RevokeBody),
))]
async fn revoke(
    State(node): State<NodeHandle>,
    Body(body): Body<RevokeBody>,
) -> Result<Json<RevokeBody>, Failure> {
    let token: TokenId = body.token.parse().map_err(|why: InvalidTokenId| {
        // The text may be a secret, so it is not repeated.
        problem(StatusCode::UNPROCESSABLE_ENTITY, "invalid-token", "Not a token", format!("the text {why}"))
    })?;
    node.revoke(&token).await?;
    // Or the token would be good again after a power cut.
    if node.disk().is_ok() {
        node.flush().await?;
    }
    Ok(Json(RevokeBody { token: token.to_string() }))
}

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
struct WatchQuery {
    /// Only keys that start with this.
    #[serde(default)]
    #[param(required = false)]
    prefix: String,
    /// As the header `Last-Event-ID`, for those who cannot send one; the header goes before.
    last_event_id: Option<String>,
}

/// Follows changes, as server-sent events.
///
/// At first comes an id alone, from which the watcher can go on. Each `change` and each `gone` (deleted, or its time is over) is a `WatchEvent`. With `Last-Event-ID`, what was
/// missed comes first, each key's newest state only. Where the node cannot tell what was missed (the id is another
/// node's or too old; `0` is always such an id), a `reset` comes, then all that is there: whatever else the watcher
/// knew is gone.
#[utoipa::path(get, path = "/watch", tag = "store", params(
    WatchQuery,
    ("Last-Event-ID" = Option<String>, Header, description = "The id of the last event that was seen"),
), responses(
    (status = 200, description = "Events, until the node stops", body = WatchEvent, content_type = "text/event-stream"),
))]
async fn watch(
    State(node): State<NodeHandle>,
    headers: HeaderMap,
    Extension(grant): Extension<Grant>,
    Extension(admission): Extension<Admission>,
    Asked(WatchQuery { prefix, last_event_id }): Asked<WatchQuery>,
) -> Result<Response, Failure> {
    let header = headers.get("last-event-id").map(|id| String::from_utf8_lossy(id.as_bytes()).into_owned());
    let start = header.or(last_event_id).map_or(Start::Now, Start::After);
    if matches!(start, Start::After(_)) {
        node.pass_gate().await?;
    }
    let (told, events) = node.watch_from(&prefix, start).await?;
    let reset = || Event::default().event("reset").data("{}");
    let first = match told {
        Preamble::Nothing => None,
        Preamble::Place(place) => Some(Event::default().id(place)),
        // Whoever has read only this may not go on after it, unless nothing follows.
        Preamble::Everything { place, is_empty: true } => Some(reset().id(place)),
        Preamble::Everything { .. } => Some(reset()),
    };
    Ok(sse::respond(stream::iter(first).chain(events.told().map(line)), grant, &admission))
}

fn line(event: exact::WatchEvent) -> Event {
    let text = serde_json::to_string(&event).expect("a watch event always encodes");
    let line = Event::default().event(if event.entry.is_some() { "change" } else { "gone" }).data(text);
    match event.id {
        Some(id) => line.id(id),
        None => line,
    }
}

/// Makes the node join the cluster of another.
///
/// It waits for somebody to answer there, for 5 s at most.
#[utoipa::path(post, path = "/join", tag = "cluster", request_body = JoinBody, responses(
    (status = 200, description = "Somebody has answered there", body = JoiningView),
    (status = 202, description = "Nobody has answered yet, and the node goes on asking", body = JoiningView),
    (status = 502, description = "The address names a host that is not known", body = Problem),
))]
async fn join(
    State(node): State<NodeHandle>,
    Body(JoinBody { url }): Body<JoinBody>,
) -> Result<(StatusCode, Json<JoiningView>), Failure> {
    let found = node.join(&url).await?;
    let status = if found.is_some() { StatusCode::OK } else { StatusCode::ACCEPTED };
    Ok((status, Json(JoiningView { found })))
}

/// Makes the node say goodbye to its cluster.
///
/// It answers when that is said. A node that was started by `rumormill run` ends then.
#[utoipa::path(post, path = "/leave", tag = "cluster", responses(
    (status = 200, description = "The node, after it has left", body = StatusView),
))]
async fn leave(State(node): State<NodeHandle>) -> Result<Json<ExtendedStatus>, Failure> {
    node.leave().await?;
    status(State(node)).await
}

/// Which part of the trace is asked for.
#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
struct TraceQuery {
    /// Only what happened after this, in microseconds of the node's clock.
    after_us: Option<u64>,
}

/// Shows what happened lately, oldest first.
///
/// Messages are part of it while somebody observes, for ten seconds after this was asked for, or while the log level is `debug`.
#[utoipa::path(get, path = "/trace", tag = "cluster", params(TraceQuery), responses(
    (status = 200, description = "Trace records, as observers and simulations have them", body = Vec<Object>),
))]
async fn trace(
    State(node): State<NodeHandle>,
    Asked(TraceQuery { after_us }): Asked<TraceQuery>,
) -> Result<Json<Vec<TraceRecord>>, Failure> {
    let mut records = node.trace().await?;
    records.retain(|record| after_us.is_none_or(|after_us| record.at.as_micros() > after_us));
    Ok(Json(records))
}
