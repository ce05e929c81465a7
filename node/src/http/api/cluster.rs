//! API routes for request routing: key ownership, and a stream of members and services.

#![allow(unused_qualifications, reason = "the utoipa macro generates qualified paths")]

use super::sse;
use crate::client::declare_limit;
use crate::handle::NodeHandle;
use crate::http::policy::{RoutePolicy, ScopeRule};
use crate::http::problem::{Failure, PathParams, QueryString};
use crate::http::routes::{Routes, endpoint};
use crate::read::json;
use crate::runtime::gate::SyncRequirement;
use axum::extract::State;
use axum::response::Response;
use axum::response::sse::Event;
use axum::{Extension, Json};
use futures_util::StreamExt;
use rumormill_api::{Catalog, OwnerList, Role};
use rumormill_core::store::Key;
use rumormill_replica::http::auth::admission::Admission;
use rumormill_replica::http::auth::authorization::Permissions;
use serde::{Deserialize, Serialize};
use std::num::NonZeroUsize;
use std::sync::Arc;
use utoipa::IntoParams;

pub(in crate::http) fn routes() -> Routes {
    let routes = Routes::new();
    #[cfg(feature = "dns")]
    let routes = routes.merge(super::dns::routes());
    // The owners of a key depend only on the member list, so the key need not be in the scope.
    routes
        .api_route(
            endpoint!(owners),
            RoutePolicy::new(Role::Read, ScopeRule::Filtered, SyncRequirement::Ready),
        )
        .api_route(
            endpoint!(watch_owners),
            RoutePolicy::new(Role::Read, ScopeRule::Filtered, SyncRequirement::Ready),
        )
        .api_route(
            endpoint!(watch_cluster),
            RoutePolicy::new(Role::Read, ScopeRule::Filtered, SyncRequirement::Ready),
        )
}

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
struct OwnersQuery {
    /// The number of owners to return. Defaults to 1.
    #[param(value_type = Option<u32>, minimum = 1)]
    n: Option<NonZeroUsize>,
}

impl OwnersQuery {
    fn count(&self) -> usize {
        self.n.map_or(1, NonZeroUsize::get)
    }
}

/// Returns the healthy nodes that own a key, selected by rendezvous hashing.
///
/// Ownership is advisory and is not a lock: nodes with different member lists return different owners.
#[utoipa::path(get, path = "/owners/{*key}", tag = "cluster", params(
    ("key" = String, Path, description = "The key, percent-encoded. It does not have to exist in the store"),
    OwnersQuery,
), responses(
    (status = 200, description = "The owners, in order of preference", body = OwnerList),
))]
async fn owners(
    State(node): State<NodeHandle>,
    PathParams(key): PathParams,
    QueryString(query): QueryString<OwnersQuery>,
) -> Result<Json<OwnerList>, Failure> {
    Key::new(&key)?;
    Ok(Json(OwnerList { owners: node.owners(&key, query.count()).await? }))
}

/// Streams the owners of a key as server-sent events.
#[utoipa::path(get, path = "/watch/owners/{*key}", tag = "cluster", params(
    ("key" = String, Path, description = "The key, percent-encoded. It does not have to exist in the store"),
    OwnersQuery,
), responses(
    (status = 200, description = "A `change` event with the current owners, then one for each change", body = OwnerList, content_type = "text/event-stream"),
))]
async fn watch_owners(
    State(node): State<NodeHandle>,
    PathParams(key): PathParams,
    Extension(permissions): Extension<Permissions>,
    Extension(admission): Extension<Admission>,
    QueryString(query): QueryString<OwnersQuery>,
) -> Result<Response, Failure> {
    Key::new(&key)?;
    let lists = node.watch_owners(&key, query.count()).await?;
    Ok(sse::respond(lists.map(|owners| change_event(OwnerList { owners })), permissions, &admission))
}

/// Streams the members, with their tags and service instances, as server-sent events.
///
/// A leaf knows only itself and its own services. Its response has the header `Rumormill-Limited-To` with its name.
#[utoipa::path(get, path = "/watch/cluster", tag = "cluster", responses(
    (status = 200, description = "A `change` event with the full state, repeated after changes at most ten times per second", body = Catalog, content_type = "text/event-stream"),
))]
async fn watch_cluster(
    State(node): State<NodeHandle>,
    Extension(permissions): Extension<Permissions>,
    Extension(admission): Extension<Admission>,
) -> Result<Response, Failure> {
    let events = node.watch_catalog().await?.map(catalog_event);
    let mut response = sse::respond_in_chunks(events, permissions, &admission);
    if node.is_leaf() {
        declare_limit(&[node.id().to_string()], response.headers_mut());
    }
    Ok(response)
}

fn catalog_event(catalog: Arc<Catalog>) -> impl Iterator<Item = Vec<u8>> {
    let shared = catalog.clone();
    let members = (0..catalog.members.len()).map(move |position| shared.members[position].clone());
    let instances = (0..catalog.instances.len()).map(move |position| catalog.instances[position].clone());
    let members = json::array_chunks("event: change\ndata: {\"members\":", members, String::new());
    members.chain(json::array_chunks(",\"services\":", instances, "}\n\n".to_owned()))
}

fn change_event(value: impl Serialize) -> Event {
    Event::default().event("change").json_data(value).expect("views always encode")
}
