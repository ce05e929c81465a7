//! Stores the chunks of a large bundle.

use super::session::{Request, Session, call, require_ready};
use super::start_rollout::{admit_plan, invalid_request, require_synced};
use crate::agent::Agent;
use crate::chunks::{CHUNKED_KEY_BYTES_MAX, Chunk, ChunkHash, chunk_key, missing_chunks, parse_manifest};
use crate::rollouts::RolloutError;
use crate::write::{ChangeError, parse_client_key};
use rumormill_core::Instant;

/// Claims a manifest, and stores it and some of its chunks. It can be repeated, and writes only what the node lacks.
#[derive(Debug, Clone)]
pub struct UploadChunks {
    pub key: String,
    pub manifest: Chunk,
    pub chunks: Vec<Chunk>,
}

impl Request for UploadChunks {
    /// The chunks that the node still lacks.
    type Response = Vec<ChunkHash>;
    type Error = RolloutError;

    async fn run<S: Session>(self, session: S) -> Result<Vec<ChunkHash>, RolloutError> {
        require_ready(&session).await?;
        call(&session, move |agent, now| self.store(agent, now)).await?
    }
}

impl UploadChunks {
    fn store(self, agent: &mut Agent, now: Instant) -> Result<Vec<ChunkHash>, RolloutError> {
        let key = parse_client_key(&self.key)?;
        if key.as_str().len() > CHUNKED_KEY_BYTES_MAX {
            return Err(invalid_request(format!(
                "the key of a large bundle can have at most {CHUNKED_KEY_BYTES_MAX} bytes"
            )));
        }
        let listed = parse_manifest(&self.manifest.value)
            .ok_or_else(|| invalid_request("the manifest is not a list of hashes"))?;
        // No claim would ever release such a chunk.
        if let Some(unlisted) = self.chunks.iter().find(|chunk| !listed.contains(&chunk.hash)) {
            return Err(invalid_request(format!("the manifest does not list the chunk {}", unlisted.hash)));
        }
        require_synced(agent)?;
        admit_plan(agent)?;
        let manifest = self.manifest.hash;
        agent.chunks.claim_upload(&key, manifest, &mut agent.engine, now);
        for Chunk { hash, value } in [self.manifest].into_iter().chain(self.chunks) {
            let register = chunk_key(&key, hash).expect("the key is short enough");
            if agent.engine.state().register(&register).is_none() {
                admit_plan(agent)?;
                agent.engine.set(&register, value, None, now).map_err(ChangeError::from)?;
            }
        }
        Ok(missing_chunks(&key, manifest, agent.engine.state()))
    }
}
