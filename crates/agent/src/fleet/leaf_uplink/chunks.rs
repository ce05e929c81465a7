//! Copies the chunks of the leaf's large bundles, and deletes those of their earlier revisions.

use crate::fleet::chunks::{ChunkHash, chunk_key, manifest_of, missing_chunks, needed_chunks, stored_chunks};
use crate::fleet::leaf_hub::protocol::REQUEST_ITEMS_MAX;
use crate::keys::fleet::bundle::Bundle;
use rumormill_core::store::{Key, Value};
use rumormill_core::{Duration, Engine, Instant, Store};
use std::collections::{BTreeMap, BTreeSet};

/// The delay before a chunk is requested again, if the hub has not received it yet.
const RETRY_DELAY: Duration = Duration::from_secs(5);

/// The keys whose chunks may be incomplete or unused, each with the time of its next review.
#[derive(Debug, Default)]
pub(super) struct ChunkQueue(BTreeMap<Key, Instant>);

#[derive(Debug)]
pub(super) struct ChunkRequest {
    pub(super) key: Key,
    pub(super) hashes: Vec<ChunkHash>,
}

impl ChunkQueue {
    pub(super) fn review(&mut self, key: Key) {
        self.0.insert(key, Instant::ZERO);
    }

    pub(super) fn deadline(&self) -> Option<Instant> {
        self.0.values().min().copied()
    }

    /// Reviews the keys that are due, until one of them lacks chunks.
    pub(super) fn next_request(&mut self, engine: &mut Engine<Store>, now: Instant) -> Option<ChunkRequest> {
        while let Some((key, _)) = self.0.iter().find(|(_, at)| **at <= now) {
            let key = key.clone();
            let mut hashes = tidy(&key, engine, now);
            if !hashes.is_empty() {
                // A response has room for only a few chunks.
                hashes.truncate(REQUEST_ITEMS_MAX / 8);
                return Some(ChunkRequest { key, hashes });
            }
            self.0.remove(&key);
        }
        None
    }

    /// Stores a response. `sync` verifies the hashes.
    pub(super) fn store(
        &mut self,
        request: ChunkRequest,
        chunks: Vec<Option<Value>>,
        engine: &mut Engine<Store>,
        now: Instant,
    ) {
        let mut has_progress = false;
        for (hash, chunk) in request.hashes.into_iter().zip(chunks) {
            if let Some(chunk @ Value::Bytes(_)) = chunk
                && let Some(register) = chunk_key(&request.key, hash)
            {
                has_progress |= engine.set(&register, chunk, None, now).is_ok();
            }
        }
        self.0.insert(request.key, if has_progress { now } else { now + RETRY_DELAY });
    }
}

/// Deletes the chunks that the key's value does not need, and returns those that it lacks.
fn tidy(key: &Key, engine: &mut Engine<Store>, now: Instant) -> Vec<ChunkHash> {
    let store = engine.state();
    let manifest = Bundle::read(key, store).and_then(|bundle| manifest_of(&bundle));
    let missing = manifest.map(|manifest| missing_chunks(key, manifest, store)).unwrap_or_default();
    let needed = match manifest {
        Some(manifest) => needed_chunks(key, manifest, store),
        None => Some(BTreeSet::new()),
    };
    // Until the new manifest has arrived, it can list any of the old chunks.
    let Some(needed) = needed else { return missing };
    for unused in stored_chunks(key, store).difference(&needed).filter_map(|hash| chunk_key(key, *hash)) {
        engine.delete(&unused, now);
    }
    missing
}
