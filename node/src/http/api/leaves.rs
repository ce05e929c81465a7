//! API routes that add, change, list and remove leaves.

#![allow(unused_qualifications, reason = "the utoipa macro generates qualified paths")]

use crate::handle::NodeHandle;
use crate::http::policy::{RoutePolicy, ScopeRule};
use crate::http::problem::{Body, Failure, PathParams, QueryString, parse_member_name, problem};
use crate::http::routes::{Routes, endpoint};
use crate::runtime::gate::SyncRequirement;
use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use rumormill_agent::fleet::LeafIdentity;
use rumormill_agent::request::{GrantLeaf, LeafError, RemoveLeaf, RestoreLeaves};
use rumormill_api::Role;
use rumormill_api::leaves::{LeafGrant, LeafList, LeafRecords, LeafRemoval, NewLeaf, RestoredLeaves};
use rumormill_replica::http::auth::authorization::AllowedClients;
use rumormill_replica::trust::random::secure_random_bytes;
use serde::Deserialize;
use utoipa::IntoParams;

pub(in crate::http) fn routes() -> Routes {
    let read = RoutePolicy::new(Role::Read, ScopeRule::Refused, SyncRequirement::Ready);
    let admin = RoutePolicy::new(Role::Admin, ScopeRule::Refused, SyncRequirement::Ready);
    // A token must not be able to create a credential that outlives it.
    let key_holders = RoutePolicy { clients: AllowedClients::KeyHolders, ..admin };
    Routes::new()
        .api_route(endpoint!(list_leaves), read)
        .api_route(endpoint!(add_leaf), key_holders)
        .api_route(endpoint!(change_leaf), admin)
        .api_route(endpoint!(remove_leaf), admin)
        .api_route(endpoint!(list_leaf_records), read)
        .api_route(endpoint!(restore_leaf_records), admin)
}

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
struct PageQuery {
    /// The field `next` of the previous page.
    #[serde(default)]
    #[param(required = false)]
    after: String,
}

/// Lists the leaves, with their hubs and their reports.
#[utoipa::path(get, path = "/leaves", tag = "access", params(PageQuery), responses(
    (status = 200, description = "One page of the leaves", body = LeafList),
))]
async fn list_leaves(
    State(node): State<NodeHandle>,
    QueryString(query): QueryString<PageQuery>,
) -> Result<Json<LeafList>, Failure> {
    node.refuse_on_leaf()?;
    Ok(Json(node.call_agent(move |agent, _| agent.leaves(&query.after)).await?))
}

/// Adds a leaf, and returns its credential. Requires the cluster key, and a node with the fleet key.
#[utoipa::path(post, path = "/leaves/{name}", tag = "access", request_body = LeafGrant, params(
    ("name" = String, Path, description = "The name of the leaf"),
), responses(
    (status = 200, description = "The ID and the credential of the leaf", body = NewLeaf),
    (status = 409, description = "The name is in use, or the node is not a hub"),
))]
async fn add_leaf(
    State(node): State<NodeHandle>,
    PathParams(name): PathParams,
    Body(grant): Body<LeafGrant>,
) -> Result<Json<NewLeaf>, Failure> {
    node.refuse_on_leaf()?;
    let Some(fleet_keys) = &node.0.fleet_keys else {
        let detail =
            "only a hub can create the credential of a leaf; use a node that was started with the fleet key";
        return Err(problem(StatusCode::CONFLICT, "not-a-hub", "Not a hub", detail));
    };
    let identity =
        LeafIdentity { name: parse_member_name(&name)?, id: u64::from_le_bytes(secure_random_bytes()) };
    node.request(GrantLeaf { name: identity.name.clone(), new_id: Some(identity.id), grant }).await?;
    let mut leaf = NewLeaf::default();
    leaf.id = format!("{:016x}", identity.id);
    leaf.key = fleet_keys.issue(&identity).to_secret_text();
    Ok(Json(leaf))
}

/// Replaces the prefixes and the services of a leaf. Its credential stays valid.
#[utoipa::path(put, path = "/leaves/{name}", tag = "access", request_body = LeafGrant, params(
    ("name" = String, Path, description = "The name of the leaf"),
), responses(
    (status = 200, description = "The new permissions", body = LeafGrant),
    (status = 404, description = "There is no such leaf"),
))]
async fn change_leaf(
    State(node): State<NodeHandle>,
    PathParams(name): PathParams,
    Body(grant): Body<LeafGrant>,
) -> Result<Json<LeafGrant>, Failure> {
    node.request(GrantLeaf { name: parse_member_name(&name)?, new_id: None, grant: grant.clone() }).await?;
    Ok(Json(grant))
}

/// Permanently removes a leaf.
///
/// Waits up to 5 s for all hubs to confirm that. The request can be repeated.
#[utoipa::path(delete, path = "/leaves/{name}", tag = "access", params(
    ("name" = String, Path, description = "The name of the leaf"),
), responses(
    (status = 200, description = "The hubs that have not confirmed the removal", body = LeafRemoval),
    (status = 404, description = "There has been no such leaf"),
))]
async fn remove_leaf(
    State(node): State<NodeHandle>,
    PathParams(name): PathParams,
) -> Result<Json<LeafRemoval>, Failure> {
    Ok(Json(node.request(RemoveLeaf { name: parse_member_name(&name)? }).await?))
}

/// Lists the permissions and the removals of leaves, for a backup.
#[utoipa::path(get, path = "/leaf-records", tag = "access", params(PageQuery), responses(
    (status = 200, description = "One page of the records", body = LeafRecords),
))]
async fn list_leaf_records(
    State(node): State<NodeHandle>,
    QueryString(query): QueryString<PageQuery>,
) -> Result<Json<LeafRecords>, Failure> {
    node.refuse_on_leaf()?;
    Ok(Json(node.call_agent(move |agent, _| agent.leaf_records(&query.after)).await?))
}

/// Restores up to 250 records of a backup.
///
/// The request undoes no removal, and changes no existing leaf. Send it after the data, which the leaves then mirror.
#[utoipa::path(post, path = "/leaf-records", tag = "access", request_body = LeafRecords, responses(
    (status = 200, description = "The leaves that hubs now admit", body = RestoredLeaves),
))]
async fn restore_leaf_records(
    State(node): State<NodeHandle>,
    Body(body): Body<LeafRecords>,
) -> Result<Json<RestoredLeaves>, Failure> {
    Ok(Json(node.request(RestoreLeaves { records: body.records, is_dry_run: body.dry_run }).await?))
}

impl From<LeafError> for Failure {
    fn from(error: LeafError) -> Self {
        let (status, kind, title) = match error {
            LeafError::Change(error) => return error.into(),
            LeafError::Invalid(_) | LeafError::InvalidRecords => {
                (StatusCode::UNPROCESSABLE_ENTITY, "invalid-body", "Invalid request body")
            }
            LeafError::NotFound(_) => (StatusCode::NOT_FOUND, "no-such-leaf", "No such leaf"),
            LeafError::Exists(_) | LeafError::IsMember(_) => {
                (StatusCode::CONFLICT, "name-in-use", "The name is in use")
            }
            LeafError::NotSynced => (StatusCode::SERVICE_UNAVAILABLE, "not-synced", "The node is not synced"),
        };
        problem(status, kind, title, error.to_string())
    }
}
