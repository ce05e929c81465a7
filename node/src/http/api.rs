//! The JSON API under `/api/v1`. Each route is a thin wrapper around the node's handle. The routes for the
//! store are in `keys`, and those for service instances in `services`.

#![allow(unused_qualifications, reason = "the utoipa macro generates qualified paths")]

use super::admission::Admission;
use super::authentication::Authenticator;
use super::authorization::{Attributed, Permissions, select};
use super::codes::CODE_LIFETIME;
use super::config;
use super::keys;
use super::policy::{Clients, Policy, ScopeRule};
use super::problem::{Body, Failure, Named, QueryString, problem};
use super::routes::Routes;
use super::{cluster, peers, sse};
use crate::handle::NodeHandle;
use crate::observability::events::{Preamble, Start};
use crate::read::{Feed, Reader};
use crate::runtime::gate::Need;
use crate::trust::{InvalidTokenId, TokenId};
use axum::extract::State;
use axum::http::{HeaderMap, StatusCode};
use axum::response::Response;
use axum::response::sse::Event;
use axum::{Extension, Json};
use futures_util::{StreamExt, stream};
use rumormill_api::{
    CodeBody, CodeView, ExtendedIncidentList, ExtendedStatus, IncidentList, JoinBody, JoiningView,
    MemberList, MinuteList, Problem, RevokeBody, Role, StatusView, WatchEvent, exact,
};
use rumormill_core::NodeId;
use serde::Deserialize;
use std::time::Duration;
use utoipa::IntoParams;
use utoipa_axum::routes;

pub(super) fn routes() -> Routes {
    // A token must not be able to issue a login code, because the resulting session could outlive the token.
    let key_holders =
        Policy { clients: Clients::KeyHolders, scope: ScopeRule::Refused, sync: Need::Revocations };
    Routes::new()
        .api(routes!(status), Policy::new(Role::Read, ScopeRule::Filtered, Need::Nothing))
        .api(routes!(members), Policy::new(Role::Read, ScopeRule::Filtered, Need::Revocations))
        .api(routes!(forget), Policy::new(Role::Admin, ScopeRule::Refused, Need::Revocations))
        .api(routes!(leave_member), Policy::new(Role::Admin, ScopeRule::Refused, Need::Revocations))
        .merge(super::services::routes())
        .merge(super::prometheus::routes())
        .merge(keys::routes())
        .merge(super::history::routes())
        .api(routes!(watch), Policy::new(Role::Read, ScopeRule::Filtered, Need::Revocations))
        .merge(cluster::routes())
        .merge(config::routes())
        .api(routes!(join), Policy::new(Role::Admin, ScopeRule::Refused, Need::Revocations))
        .api(routes!(leave), Policy::new(Role::Admin, ScopeRule::Refused, Need::Revocations))
        .api(
            routes!(super::readiness::accept_loss),
            Policy::new(Role::Admin, ScopeRule::Refused, Need::Revocations),
        )
        .merge(super::trace::routes())
        .api(routes!(minutes), Policy::new(Role::Read, ScopeRule::Filtered, Need::Revocations))
        .api(routes!(incidents), Policy::new(Role::Read, ScopeRule::Filtered, Need::Revocations))
        .api(routes!(make_code), key_holders)
        .api(routes!(revoke), Policy::new(Role::Admin, ScopeRule::Refused, Need::Revocations))
}

pub(crate) async fn healthz(State(node): State<NodeHandle>) -> Result<&'static str, Failure> {
    node.tuning().await?;
    Ok("ok\n")
}

/// Returns the node's status.
#[utoipa::path(get, path = "/status", tag = "cluster", responses(
    (status = 200, description = "The node's status", body = StatusView),
))]
async fn status(reader: Reader) -> Result<Json<ExtendedStatus>, Failure> {
    Ok(Json(reader.status().await?))
}

/// Lists all known members, including this node.
#[utoipa::path(get, path = "/members", tag = "cluster", responses(
    (status = 200, description = "The members, ordered by name", body = MemberList),
))]
async fn members(State(node): State<NodeHandle>) -> Result<Json<MemberList>, Failure> {
    Ok(Json(MemberList { members: node.members().await? }))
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
async fn forget(State(node): State<NodeHandle>, Named(member): Named) -> Result<Json<MemberList>, Failure> {
    node.forget(&member_name(&member)?).await?;
    members(State(node)).await
}

/// Makes a member leave the cluster gracefully.
///
/// This node forwards the request to the member, where it has the same effect as `POST leave`.
#[utoipa::path(post, path = "/members/{node}/leave", tag = "cluster", params(
    ("node" = String, Path, description = "The member's name"),
), responses(
    (status = 200, description = "The member's status after it has left", body = StatusView),
    (status = 502, description = "The member is unknown, cannot be reached, or rejected the request", body = Problem),
))]
async fn leave_member(
    State(node): State<NodeHandle>,
    Named(member): Named,
) -> Result<Json<ExtendedStatus>, Failure> {
    let member = member_name(&member)?;
    if member == *node.id() {
        return leave(State(node)).await;
    }
    let left = peers::leave(&node, &member).await;
    left.map(Json)
        .map_err(|why| problem(StatusCode::BAD_GATEWAY, "member-failed", "Member request failed", why))
}

fn member_name(text: &str) -> Result<NodeId, Failure> {
    NodeId::new(text)
        .map_err(|error| problem(StatusCode::BAD_REQUEST, "invalid-path", "Invalid path", error.to_string()))
}

/// Lists the periods in which this node saw a member not alive or a service not up.
#[utoipa::path(get, path = "/incidents", tag = "cluster", responses(
    (status = 200, description = "The latest 256 incidents, oldest first", body = IncidentList),
))]
async fn incidents(State(node): State<NodeHandle>) -> Result<Json<ExtendedIncidentList>, Failure> {
    Ok(Json(node.call(|driver| driver.listener.incidents.list()).await?))
}

/// Returns the node's per-minute statistics for the last 24 hours.
#[utoipa::path(get, path = "/minutes", tag = "cluster", responses(
    (status = 200, description = "One record per minute, oldest first", body = MinuteList),
))]
async fn minutes(reader: Reader) -> Result<Json<MinuteList>, Failure> {
    Ok(Json(reader.minutes().await?))
}

/// Issues a one-time login code for this node's dashboard. Requires the cluster key.
#[utoipa::path(post, path = "/codes", tag = "access", request_body = CodeBody, responses(
    (status = 200, description = "The code. Append `#code=` and the code to the dashboard's URL", body = CodeView),
))]
async fn make_code(
    Extension(authenticator): Extension<Authenticator>,
    Body(body): Body<CodeBody>,
) -> Json<CodeView> {
    let lifetime = body.ttl_ms.map_or(CODE_LIFETIME, Duration::from_millis);
    Json(CodeView { code: authenticator.code(body.role, lifetime) })
}

/// Revokes a token. The revocation takes effect on this node immediately, and on other nodes as it is
/// replicated.
#[utoipa::path(post, path = "/revocations", tag = "access", request_body = RevokeBody, responses(
    (status = 200, description = "The ID of the revoked token", body = RevokeBody),
))]
async fn revoke(
    Attributed(node): Attributed,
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
    node.revoke(&token).await?;
    // Without a flush, the token could become valid again after a power failure.
    if node.disk().is_ok() {
        node.flush().await?;
    }
    Ok(Json(RevokeBody { token: token.to_string() }))
}

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
struct WatchQuery {
    /// Watch only the keys that start with this prefix.
    #[serde(default)]
    #[param(required = false)]
    prefix: String,
    /// An alternative to the `Last-Event-ID` header for clients that cannot set it. The header takes
    /// precedence.
    last_event_id: Option<String>,
}

/// Streams changes to keys as server-sent events.
///
/// The stream starts with an event that has only an ID, from which the client can resume. The data of each
/// `change` event and each `gone` event (deleted or expired) is a `WatchEvent`.
///
/// With `Last-Event-ID`, the stream starts with the latest state of each key that changed since that event.
/// If the node cannot determine those keys, it sends a `reset` event followed by all entries, and the client
/// must discard its previous state. This happens if the ID is from another node or is too old, and always for
/// the ID `0`.
///
/// A scoped token receives only the keys in its scope.
#[utoipa::path(get, path = "/watch", tag = "store", params(
    WatchQuery,
    ("Last-Event-ID" = Option<String>, Header, description = "The ID of the last event that the client received"),
), responses(
    (status = 200, description = "A stream of events that ends when the node stops", body = WatchEvent, content_type = "text/event-stream"),
))]
async fn watch(
    reader: Reader,
    headers: HeaderMap,
    Extension(permissions): Extension<Permissions>,
    Extension(admission): Extension<Admission>,
    QueryString(WatchQuery { prefix, last_event_id }): QueryString<WatchQuery>,
) -> Result<Response, Failure> {
    let selection = select(&reader, &prefix)?;
    let header = headers.get("last-event-id").map(|id| String::from_utf8_lossy(id.as_bytes()).into_owned());
    let start = header.or(last_event_id).map_or(Start::Now, Start::After);
    if matches!(start, Start::After(_)) {
        reader.node().pass_gate().await?;
    }
    let feed = Feed::start(reader, selection, start).await?;
    let first = preamble_event(feed.preamble());
    let events = stream::iter(first).chain(feed.into_stream().map(line));
    Ok(sse::respond(events, permissions, &admission))
}

fn preamble_event(preamble: &Preamble) -> Option<Event> {
    let reset = Event::default().event("reset").data("{}");
    match preamble {
        Preamble::Nothing => None,
        Preamble::Place(place) => Some(Event::default().id(place)),
        // A client must not resume from the middle of a snapshot, so the reset has an ID only if the snapshot
        // is empty.
        Preamble::Everything { place, is_empty: true } => Some(reset.id(place)),
        Preamble::Everything { .. } => Some(reset),
    }
}

fn line(event: exact::WatchEvent) -> Event {
    let text = serde_json::to_string(&event).expect("a watch event always encodes");
    let line = Event::default().event(if event.entry.is_some() { "change" } else { "gone" }).data(text);
    match event.id {
        Some(id) => line.id(id),
        None => line,
    }
}

/// Joins the cluster of another node.
///
/// Waits up to 5 s for that node to respond.
#[utoipa::path(post, path = "/join", tag = "cluster", request_body = JoinBody, responses(
    (status = 200, description = "The other node responded", body = JoiningView),
    (status = 202, description = "There is no response yet, and the node keeps retrying", body = JoiningView),
    (status = 502, description = "The host name could not be resolved", body = Problem),
))]
async fn join(
    State(node): State<NodeHandle>,
    Body(JoinBody { url }): Body<JoinBody>,
) -> Result<(StatusCode, Json<JoiningView>), Failure> {
    let found = node.join(&url).await?;
    let status = if found.is_some() { StatusCode::OK } else { StatusCode::ACCEPTED };
    Ok((status, Json(JoiningView { found })))
}

/// Leaves the cluster gracefully.
///
/// Responds when the node has left. A node that was started with `rumormill run` then exits.
#[utoipa::path(post, path = "/leave", tag = "cluster", responses(
    (status = 200, description = "The node's status after it has left", body = StatusView),
))]
async fn leave(State(node): State<NodeHandle>) -> Result<Json<ExtendedStatus>, Failure> {
    node.leave().await?;
    Ok(Json(node.extended_status().await?))
}
