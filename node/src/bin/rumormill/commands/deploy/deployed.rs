//! Reads the files of a key's bundle, with which `diff` and `apply` compare a directory.

use super::directory::Packed;
use crate::support::chunks::{ChunkError, RemoteChunks};
use crate::support::connect::explain_client_error;
use hyper::StatusCode;
use rumormill_agent::fleet::{Bundle, manifest_of};
use rumormill_api::exact::EntryView;
use rumormill_core::Kind;
use rumormill_node::archive::{Contents, Files};
use rumormill_node::client::{Client, key_path};

pub(super) enum Deployed {
    Absent,
    /// The value is not a valid bundle.
    Other,
    /// The node lacks chunks of the bundle.
    Incomplete,
    Bundle(Files),
}

/// Downloads only the chunks that `packed` does not have too.
pub(super) async fn fetch(key: &str, packed: &Packed, client: &Client) -> anyhow::Result<Deployed> {
    let entry: EntryView = match client.get(&format!("keys/{}", key_path(key))).await {
        Ok(entry) => entry,
        Err(error) if error.status() == Some(StatusCode::NOT_FOUND) => return Ok(Deployed::Absent),
        Err(error) => return Err(explain_client_error(error)),
    };
    let Some(bundle) = Bundle::parse(entry.value.0.get()).filter(|_| entry.kind == Kind::Register) else {
        return Ok(Deployed::Other);
    };
    let Some(manifest) = manifest_of(&bundle) else {
        let contents = Contents::unpack(&bundle.fields.archive);
        return Ok(contents.map_or(Deployed::Other, |contents| Deployed::Bundle(Files::Unpacked(contents))));
    };
    let mut chunks = packed.chunked.as_ref().map(|chunked| chunked.chunks.clone()).unwrap_or_default();
    let client = &client.clone().reusing_connections();
    match (RemoteChunks { key, client }).download(manifest, &mut chunks).await {
        Ok(archive) => Ok(Deployed::Bundle(Files::Packed(archive))),
        Err(ChunkError::Missing) => Ok(Deployed::Incomplete),
        Err(ChunkError::Client(error)) => Err(explain_client_error(error)),
        Err(error) => Err(error.into()),
    }
}
