//! The watch of service instances. Each message lists all selected instances, and its ID is a hash of that list.

#![allow(unused_qualifications, reason = "the utoipa macro generates qualified paths")]

use super::heartbeat::heartbeats;
use super::socket::{self, Closed, Source, WatchSocket};
use crate::cluster::Updates;
use crate::http::api::service_query::ServiceQuery;
use crate::http::policy::{RoutePolicy, ScopeRule};
use crate::http::problem::{Failure, QueryString, problem};
use crate::http::routes::{Routes, endpoint};
use crate::read::{ReadInterrupted, ScopedReader, json};
use crate::runtime::gate::SyncRequirement;
use axum::Extension;
use axum::extract::Request;
use axum::http::StatusCode;
use axum::response::Response;
use rumormill_api::{Catalog, InstanceView, Role, views};
use rumormill_replica::http::auth::admission::Admission;
use std::convert::Infallible;
use std::sync::Arc;
use tokio::task::yield_now;
use xxhash_rust::xxh3::Xxh3Default;

pub(super) fn routes() -> Routes {
    Routes::new().api_route(
        endpoint!(watch_services),
        RoutePolicy::new(Role::Read, ScopeRule::Filtered, SyncRequirement::Ready),
    )
}

/// Streams the selected service instances over a WebSocket.
///
/// The client offers the subprotocol `rumormill.watch.v1`, and can offer its token as a second one. Each message is a
/// JSON object with `"event": "change"`, an `id`, and the `services` that `GET services` would list. The node sends the
/// current list, and then each list that differs from the previous one, at most ten times per second.
#[utoipa::path(get, path = "/watch/services", tag = "cluster", params(
    ("name" = Option<String>, Query, description = "As for `GET services`"),
    ("label" = Option<Vec<String>>, Query, description = "As for `GET services`"),
    ("tag" = Option<Vec<String>>, Query, description = "As for `GET services`"),
    ("select" = Option<String>, Query, pattern = "^healthiest$", description = "As for `GET services`"),
    ("last_event_id" = Option<String>, Query, description = "The ID of the last message that the client received. The current list is omitted if it still has this ID"),
    ("heartbeat_ms" = Option<u64>, Query, minimum = 1000, maximum = 3600000, description = "As for `GET watch`"),
), responses(
    (status = 101, description = "The WebSocket is open"),
    (status = 426, description = "The request is not a WebSocket handshake"),
))]
async fn watch_services(
    reader: ScopedReader,
    Extension(admission): Extension<Admission>,
    QueryString(mut pairs): QueryString<Vec<(String, String)>>,
    request: Request,
) -> Result<Response, Failure> {
    let mut take_parameter =
        |wanted| pairs.extract_if(.., |(name, _)| name == wanted).last().map(|(_, value)| value);
    let last_id = take_parameter("last_event_id");
    let heartbeats = heartbeats(take_parameter("heartbeat_ms").as_deref())?;
    let query = ServiceQuery::parse(pairs)?;
    if let Some(name) = &query.unknown_parameter {
        let detail = format!(
            "unknown parameter '{name}'; use name, label, tag, select, heartbeat_ms or last_event_id"
        );
        return Err(problem(StatusCode::BAD_REQUEST, "invalid-query", "Invalid query", detail));
    }
    let node = reader.node().clone();
    let catalogs = node.watch_catalog().await?;
    socket::respond(
        ServiceWatch { reader, query, catalogs, last_sent_list_id: last_id },
        heartbeats,
        request,
        admission,
        node,
    )
}

struct ServiceWatch {
    reader: ScopedReader,
    query: ServiceQuery,
    catalogs: Updates<Arc<Catalog>>,
    /// The ID of the list that the client has.
    last_sent_list_id: Option<String>,
}

impl Source for ServiceWatch {
    async fn send_to(mut self, socket: &mut WatchSocket) -> Result<Infallible, Closed> {
        loop {
            let catalog = socket.wait_for(self.catalogs.next()).await?.ok_or(Closed::Stopping)?;
            self.reader.check_credential().map_err(ReadInterrupted::from)?;
            let positions = self.query.matching_indexes(&catalog).into_iter();
            let instances: Vec<&InstanceView> =
                positions.map(|position| &catalog.instances[position]).collect();
            let id = instance_list_id(&instances).await;
            if self.last_sent_list_id.as_ref() == Some(&id) {
                continue;
            }
            let prefix = format!(r#"{{"event":"change","id":"{id}","services":"#);
            socket.send_chunks(json::array_chunks(&prefix, instances.iter(), "}".to_owned())).await?;
            self.last_sent_list_id = Some(id);
        }
    }
}

async fn instance_list_id(instances: &[&InstanceView]) -> String {
    let mut hasher = Xxh3Default::new();
    for chunk in json::array_chunks("", instances.iter(), String::new()) {
        hasher.update(&chunk);
        yield_now().await;
    }
    views::format_hash(hasher.digest())
}
