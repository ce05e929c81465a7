//! Gives a handler access to the node, within the permissions of its client.

use super::problem::Failure;
use crate::handle::NodeHandle;
use crate::read::{KeySelection, ScopedReader};
use axum::extract::FromRequestParts;
use axum::http::request::Parts;
use rumormill_agent::fleet::ChunkAccess;
use rumormill_replica::http::auth::authorization::{Permissions, outside_scope_error};
use std::convert::Infallible;

/// Returns a reader with the client's scope and credential.
pub(crate) fn client_reader(permissions: &Permissions, node: &NodeHandle) -> ScopedReader {
    let chunk_access =
        if permissions.can_read_revisions() { ChunkAccess::Retained } else { ChunkAccess::InUse };
    ScopedReader::new(node.clone(), permissions.scope.clone(), permissions.credential.clone())
        .with_chunk_access(chunk_access)
}

/// Returns the keys for a listing or a watch of `prefix`. Fails if the scope excludes all of them, because an empty
/// result would suggest that no such key exists.
pub(super) fn select_keys_in_scope(reader: &ScopedReader, prefix: &str) -> Result<KeySelection, Failure> {
    reader.node().require_mirrored_prefix(prefix)?;
    let selection = reader.select(prefix);
    if selection.is_empty() {
        return Err(
            outside_scope_error(reader.scope(), "the requested keys are outside the token's scope").into()
        );
    }
    Ok(selection)
}

impl FromRequestParts<NodeHandle> for ScopedReader {
    type Rejection = Infallible;

    async fn from_request_parts(parts: &mut Parts, node: &NodeHandle) -> Result<Self, Infallible> {
        let permissions: &Permissions = parts.extensions.get().expect("the middleware adds the permissions");
        Ok(client_reader(permissions, node))
    }
}

/// Extracts a handle whose writes the history attributes to the client's token.
#[derive(Debug)]
pub(super) struct AttributedHandle(pub(super) NodeHandle);

impl FromRequestParts<NodeHandle> for AttributedHandle {
    type Rejection = Infallible;

    async fn from_request_parts(parts: &mut Parts, node: &NodeHandle) -> Result<Self, Infallible> {
        let node = node.with_author(parts.extensions.get().and_then(Permissions::token_name));
        Ok(Self(node.accepting_partial_data(accepts_partial_data(parts))))
    }
}

/// Returns `true` if the client wants a response even from a node that lacks data.
pub(super) fn accepts_partial_data(request: &Parts) -> bool {
    request.headers.get(rumormill_api::PARTIAL_DATA_HEADER).is_some_and(|value| value == "true")
}
