//! The readiness probe, and the route that ends an incomplete sync.

#![allow(unused_qualifications, reason = "the macro that reads the annotations repeats the types' paths")]

use crate::handle::NodeHandle;
use crate::http::policy::{RoutePolicy, ScopeRule};
use crate::http::problem::{Failure, not_ready, problem};
use crate::http::routes::{Routes, endpoint};
use crate::runtime::gate::SyncRequirement;
use axum::extract::State;
use axum::http::{StatusCode, Uri};
use axum::{Extension, Json};
use rumormill_agent::NotComplete;
use rumormill_agent::request::AcceptDataLoss;
use rumormill_api::{Role, SyncView};
use rumormill_core::engine::SyncState;
use rumormill_replica::http::auth::authorization::Permissions;

pub(in crate::http) fn routes() -> Routes {
    let policy = RoutePolicy::new(Role::Admin, ScopeRule::Refused, SyncRequirement::Revocations);
    Routes::new().api_route(endpoint!(accept_loss), policy)
}

/// Responds with 200 if the node should receive traffic. With `?complete`, it must also be safe to stop the next node.
pub(in crate::http) async fn readyz(
    State(node): State<NodeHandle>,
    Extension(permissions): Extension<Permissions>,
    uri: Uri,
) -> Result<&'static str, Failure> {
    // Load balancers may append other parameters. A value does not disable the check, so a typo is harmless.
    let mut parameters = uri.query().unwrap_or_default().split('&');
    let wants_complete = parameters.any(|parameter| parameter.split('=').next() == Some("complete"));
    let (ready, complete, mut sync) = node
        .call_agent(|agent, now| (agent.check_ready(), agent.check_complete(now), agent.sync_view(now)))
        .await?;
    if !permissions.can_see_store_size() {
        sync.hide_details();
    }
    let statement = || format!("the node is {}", sync.condition().statement());
    let detail = match ready {
        Err(_) if sync.state != SyncState::Synced => statement(),
        Err(reason) => reason.to_owned(),
        Ok(()) => match complete {
            Err(NotComplete::LacksData) if wants_complete => statement(),
            Err(reason) if wants_complete => reason.to_string(),
            _ => return Ok("ready\n"),
        },
    };
    Err(not_ready(detail, Box::new(sync)))
}

/// Marks a node as synced that is incomplete or waits for a seed. A synced node gives up on the peers from before its restart.
///
/// Use this only for a new cluster, or if every node that had the missing data is permanently lost. It affects this node only.
#[utoipa::path(post, path = "/sync/accept-loss", tag = "cluster", responses(
    (status = 200, description = "The node is synced", body = SyncView),
    (status = 409, description = "The node is still starting or syncing"),
))]
async fn accept_loss(State(node): State<NodeHandle>) -> Result<Json<SyncView>, Failure> {
    node.request(AcceptDataLoss).await?;
    let sync = node.call_agent(|agent, now| agent.sync_view(now)).await?;
    if sync.state != SyncState::Synced {
        let detail = format!("cannot accept a loss while the node is {}", sync.condition().statement());
        return Err(problem(StatusCode::CONFLICT, "syncing", "Sync in progress", detail));
    }
    Ok(Json(sync))
}
