//! Stores the chunks of a large bundle.

use super::start_rollout::{admit_plan, invalid_request, require_synced};
use crate::agent::Agent;
use crate::fleet::{
    Chunk, ChunkHash, RolloutError, check_key_length, chunk_key, missing_chunks, parse_manifest, read_chunk,
};
use crate::keys::write::{ChangeError, parse_client_key};
use crate::request::session::{Request, Session, call, require_disk, require_ready};
use rumormill_core::{Instant, Value};

/// Claims a manifest, and stores some of its chunks. It can be repeated, and writes only what the node lacks.
#[derive(Debug, Clone)]
pub struct UploadChunks {
    pub key: String,
    pub manifest: ChunkHash,
    /// These must include the manifest, unless the node has it.
    pub chunks: Vec<Chunk>,
}

impl Request for UploadChunks {
    /// The chunks that the node still lacks.
    type Response = Vec<ChunkHash>;
    type Error = RolloutError;

    async fn run<S: Session>(self, session: S) -> Result<Vec<ChunkHash>, RolloutError> {
        require_ready(&session).await?;
        // The deployment that follows waits until the chunks are saved.
        require_disk(&session).await?;
        call(&session, move |agent, now| self.store(agent, now)).await?
    }
}

impl UploadChunks {
    fn store(self, agent: &mut Agent, now: Instant) -> Result<Vec<ChunkHash>, RolloutError> {
        let key = parse_client_key(&self.key)?;
        check_key_length(&key).map_err(invalid_request)?;
        let manifest = self.manifest;
        let sent_manifest = self.chunks.iter().find(|chunk| chunk.hash == manifest).map(|chunk| &chunk.bytes);
        let has_sent_manifest = sent_manifest.is_some();
        let Some(manifest_bytes) = sent_manifest.or(read_chunk(&key, manifest, agent.engine.state())) else {
            return Ok(vec![manifest]);
        };
        let mut listed = parse_manifest(manifest_bytes)
            .ok_or_else(|| invalid_request("the manifest is not a list of hashes"))?;
        listed.push(manifest);
        let mut values = Vec::new();
        for Chunk { hash, bytes } in self.chunks {
            // No claim would ever release such a chunk.
            if !listed.contains(&hash) {
                return Err(invalid_request(format!("the manifest does not list the chunk {hash}")));
            }
            if read_chunk(&key, hash, agent.engine.state()).is_none() {
                values.push((hash, Value::bytes(&bytes).map_err(ChangeError::from)?));
            }
        }
        require_synced(agent)?;
        // A full store can still receive the revisions that it has.
        if !values.is_empty() {
            admit_plan(agent)?;
        }
        agent.fleet.chunks.claim_upload(&key, manifest, &mut agent.engine, now);
        if has_sent_manifest {
            agent.fleet.chunks.on_manifest_received(&key, manifest, agent.engine.state());
        }
        for (hash, value) in values {
            let register = chunk_key(&key, hash).expect("the key is short enough");
            agent.engine.set(&register, value, None, now).map_err(ChangeError::from)?;
        }
        Ok(missing_chunks(&key, manifest, agent.engine.state()))
    }
}
