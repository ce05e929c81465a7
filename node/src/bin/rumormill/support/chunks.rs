//! Transfers the chunks of large bundles to and from a node.

use super::connect::Method;
use super::terminal::Progress;
use data_encoding::BASE64;
use futures_util::{Stream, StreamExt, stream};
use rumormill_agent::fleet::{Chunk, ChunkHash};
use rumormill_api::chunks::{ChunkUpload, MissingChunks};
use rumormill_core::store::VALUE_BYTES_MAX;
use rumormill_node::archive::{Archive, ArchiveError, Chunks, hash_chunk};
use rumormill_node::client::{Client, ClientError, key_path};
use std::collections::BTreeSet;
use std::pin::pin;

/// Number of concurrent downloads. They hide the latency of a remote node.
const DOWNLOADS_MAX: usize = 8;

/// Maximum size of the chunks in one request. At 64 kbit/s, it ends within the client's time limit.
const BATCH_BYTES_MAX: usize = 48 << 10;

#[derive(Debug, thiserror::Error)]
pub(crate) enum ChunkError {
    #[error("the node lacks chunks of the bundle")]
    Missing,
    #[error("the chunk {0} does not match its hash")]
    Damaged(ChunkHash),
    #[error("the node has deleted chunks during their upload, because of a purge")]
    Deleted,
    #[error(transparent)]
    Archive(#[from] ArchiveError),
    #[error(transparent)]
    Client(ClientError),
}

/// The chunks of one key on one node.
#[derive(Clone, Copy)]
pub(crate) struct RemoteChunks<'a> {
    pub(crate) key: &'a str,
    pub(crate) client: &'a Client,
}

impl From<ClientError> for ChunkError {
    fn from(error: ClientError) -> Self {
        match &error {
            ClientError::Refused(problem) if problem.kind == "/problems/no-chunk" => Self::Missing,
            _ => Self::Client(error),
        }
    }
}

impl RemoteChunks<'_> {
    /// Adds the chunks of an archive that `chunks` lacks. After an error, another call continues the download.
    pub(crate) async fn download(
        self,
        manifest: ChunkHash,
        chunks: &mut Chunks,
    ) -> Result<Archive, ChunkError> {
        if chunks.get(manifest).is_none() {
            chunks.insert(self.fetch(manifest).await?);
        }
        let mut missing: BTreeSet<ChunkHash> = chunks.listed_in(manifest)?.into_iter().collect();
        missing.retain(|hash| chunks.get(*hash).is_none());
        // A caller that waits for this chunk then makes only one request for each attempt.
        if let Some(first) = missing.pop_first() {
            chunks.insert(self.fetch(first).await?);
        }
        let mut fetched = pin!(self.fetch_all(missing));
        while let Some(chunk) = fetched.next().await {
            chunks.insert(chunk?);
        }
        Ok(chunks.archive(manifest)?)
    }

    pub(crate) fn fetch_all(
        self,
        hashes: BTreeSet<ChunkHash>,
    ) -> impl Stream<Item = Result<Chunk, ChunkError>> {
        stream::iter(hashes).map(move |hash| self.fetch(hash)).buffered(DOWNLOADS_MAX)
    }

    pub(crate) async fn fetch(self, hash: ChunkHash) -> Result<Chunk, ChunkError> {
        let path = format!("chunks/{}?hash={hash}", key_path(self.key));
        let bytes = self.client.get_up_to(&path, VALUE_BYTES_MAX).await?;
        let chunk = bytes.map(|bytes| hash_chunk(bytes.as_ref()));
        chunk.filter(|chunk| chunk.hash == hash).ok_or(ChunkError::Damaged(hash))
    }

    /// Sends the chunks of an archive that the node lacks.
    pub(crate) async fn upload(
        self,
        manifest: ChunkHash,
        chunks: &Chunks,
        shows_progress: bool,
    ) -> Result<(), ChunkError> {
        let mut missing = self.send_batch(manifest, &[manifest], chunks).await?;
        let progress = shows_progress.then(|| Progress::start_upload(missing.count as usize));
        while missing.count > 0 {
            let wanted: Vec<_> = missing.next.iter().filter_map(|hash| ChunkHash::parse(hash)).collect();
            let remaining = self.send_batch(manifest, &wanted, chunks).await?;
            if remaining.count >= missing.count {
                return Err(ChunkError::Deleted);
            }
            if let Some(progress) = &progress {
                progress.advance((missing.count - remaining.count) as usize);
            }
            missing = remaining;
        }
        Ok(())
    }

    /// Sends as many of `wanted` as fit into one request, and at least one.
    async fn send_batch(
        self,
        manifest: ChunkHash,
        wanted: &[ChunkHash],
        chunks: &Chunks,
    ) -> Result<MissingChunks, ChunkError> {
        let mut body = ChunkUpload::default();
        body.manifest = manifest.to_string();
        let mut batch_bytes = 0;
        for hash in wanted {
            let bytes = chunks.get(*hash).ok_or(ArchiveError::MissingChunk(*hash))?;
            if body.chunks.is_empty() || batch_bytes + bytes.len() <= BATCH_BYTES_MAX {
                batch_bytes += bytes.len();
                body.chunks.push(BASE64.encode(bytes));
            }
        }
        let path = format!("chunks/{}", key_path(self.key));
        Ok(self.client.send(Method::POST, &path, Some(&body)).await?)
    }
}
