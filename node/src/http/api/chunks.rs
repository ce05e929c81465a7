//! The API route that reads the chunks of large bundles. `deploy` has the route that stores them.

#![allow(unused_qualifications, reason = "the utoipa macro generates qualified paths")]

use crate::http::policy::{RoutePolicy, ScopeRule};
use crate::http::problem::{Failure, PathParams, QueryString, problem};
use crate::http::routes::{Routes, endpoint};
use crate::read::{ReadInterrupted, ScopedReader};
use crate::runtime::gate::SyncRequirement;
use axum::http::StatusCode;
use bytes::Bytes;
use rumormill_agent::fleet::ChunkHash;
use rumormill_agent::keys::write::parse_client_key;
use rumormill_api::Role;
use serde::Deserialize;
use utoipa::IntoParams;

/// The other reason for which a chunk is reported as missing. Clients expect that status when a deployment replaces
/// the bundle that they are reading.
pub(in crate::http) const RESTRICTED_CHUNKS: &str = "the bundle is not in use, so that reading it requires the role 'admin' or a write token with the rollback claim";

pub(in crate::http) fn routes() -> Routes {
    let policy = RoutePolicy::new(Role::Read, ScopeRule::PathKey, SyncRequirement::Ready);
    Routes::new().api_route(endpoint!(read_chunk), policy)
}

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
struct ChunkQuery {
    /// The SHA-256 hash of the chunk, in URL-safe Base64 without padding.
    hash: String,
}

/// Returns a chunk of a large bundle.
///
/// The bundle's `archive` is the hash of its manifest, a chunk that is the concatenated hashes of the others. A chunk that is
/// not in use needs the admin role, or a write token with the rollback claim.
#[utoipa::path(get, path = "/chunks/{*key}", tag = "store", params(
    ("key" = String, Path, description = "The key of the bundle, percent-encoded"),
    ChunkQuery,
), responses(
    (status = 200, description = "The bytes of the chunk", content_type = "application/octet-stream"),
    (status = 404, description = "The node has no such chunk of the key, or the client may not read it"),
))]
async fn read_chunk(
    reader: ScopedReader,
    PathParams(key): PathParams,
    QueryString(ChunkQuery { hash }): QueryString<ChunkQuery>,
) -> Result<Bytes, Failure> {
    let key = parse_client_key(&key)?;
    let hash = parse_hash(&hash)?;
    let access = reader.chunk_access();
    let read = reader
        .node()
        .call_agent(move |agent, _| access.chunks_of(&key, agent.engine().state()).get(hash).cloned());
    let bytes = read.await?;
    reader.check_credential().map_err(ReadInterrupted::from)?;
    let missing = || {
        problem(
            StatusCode::NOT_FOUND,
            "no-chunk",
            "No such chunk",
            format!("the node lacks the chunk {hash}, or {RESTRICTED_CHUNKS}"),
        )
    };
    bytes.map(Bytes::from_owner).ok_or_else(missing)
}

pub(in crate::http) fn parse_hash(text: &str) -> Result<ChunkHash, Failure> {
    let detail = "the hash of a chunk must be 32 bytes in URL-safe Base64 without padding";
    ChunkHash::parse(text)
        .ok_or_else(|| problem(StatusCode::BAD_REQUEST, "invalid-hash", "Invalid hash", detail))
}
