//! Backs up and restores the chunks of large bundles.

use crate::support::chunks::{ChunkError, RemoteChunks};
use crate::support::output::print_streaming;
use futures_util::StreamExt;
use rumormill_agent::backup::BackupLine;
use rumormill_agent::chunks::{Chunk, ChunkHash};
use rumormill_core::store::Key;
use rumormill_node::archive::{Chunks, hash_chunk};
use rumormill_node::client::Client;
use std::pin::pin;

/// Prints the chunks of a bundle, without keeping them in memory.
pub(super) async fn export(key: &str, manifest: ChunkHash, client: &Client) -> anyhow::Result<()> {
    let owner = Key::new(key)?;
    let print_chunk = |chunk: &Chunk| {
        let line = BackupLine::of_chunk(&owner, chunk.hash, &chunk.bytes);
        print_streaming(&(serde_json::to_string(&line)? + "\n"))
    };
    let remote = RemoteChunks { key, client };
    let manifest_chunk = remote.fetch(manifest).await?;
    print_chunk(&manifest_chunk)?;
    let mut known = Chunks::default();
    known.insert(manifest_chunk);
    let mut chunks = pin!(remote.fetch_all(known.listed_in(manifest)?.into_iter().collect()));
    while let Some(chunk) = chunks.next().await {
        print_chunk(&chunk?)?;
    }
    Ok(())
}

/// Returns the chunk in a line, or `None` if it does not match the hash in the line's key.
pub(super) fn verify(line: &BackupLine) -> Option<Chunk> {
    let chunk = hash_chunk(line.chunk_bytes()?);
    (line.chunk_hash() == Some(chunk.hash)).then_some(chunk)
}

/// Makes sure that the node has all chunks of a bundle. A dry run only checks that the node or the file has each one.
pub(super) async fn provide(
    remote: RemoteChunks<'_>,
    manifest: ChunkHash,
    in_file: &Chunks,
    is_dry_run: bool,
) -> anyhow::Result<()> {
    let mut chunks = in_file.clone();
    let mut result = remote.download(manifest, &mut chunks).await.map(drop);
    if result.is_ok() && !is_dry_run {
        result = remote.upload(manifest, &chunks, false).await;
    }
    result.map_err(|error| match error {
        ChunkError::Client(error) => error.into(),
        ChunkError::Missing => anyhow::anyhow!(
            "neither the file nor the node has all chunks of this bundle; use a complete backup that 0.5.0 or later has \
             made, or deploy the files again"
        ),
        error => error.into(),
    })
}
