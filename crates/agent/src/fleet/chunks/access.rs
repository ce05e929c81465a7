//! Decides which chunks a client may read.
//!
//! The chunks of earlier revisions are a history, and can contain deleted secrets. They are retained even on a node without a
//! history, because its deletes would reach all other nodes.

use super::collection::{chunks_of, manifests_in_use};
use crate::keys::fleet::chunks::{ChunkHash, manifest_in, parse_chunk_key, read_chunk};
use crate::keys::reserved::{Readers, is_reserved, readers_of};
use rumormill_core::Store;
use rumormill_core::store::Key;
use rumormill_rollout::failed_value;
use std::collections::BTreeSet;
use std::sync::Arc;

/// The chunks that a client may read, for the keys in its scope.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ChunkAccess {
    /// Those of the bundles that every reader of the key receives: its value, and that of its running or failed rollout.
    InUse,
    /// All that the node retains. This is the permission of `deploy history`.
    Retained,
}

/// One client's view of the chunks of one key.
#[derive(Debug)]
pub struct ReadableChunks<'a> {
    key: &'a Key,
    store: &'a Store,
    /// `None` if all chunks are readable.
    allowed: Option<BTreeSet<ChunkHash>>,
}

impl ChunkAccess {
    pub fn chunks_of<'a>(self, key: &'a Key, store: &'a Store) -> ReadableChunks<'a> {
        let allowed = match self {
            Self::Retained => None,
            Self::InUse => {
                let mut manifests = manifests_in_use(key, store);
                manifests.extend(failed_value(store, key).as_ref().and_then(manifest_in));
                Some(chunks_of(key, manifests.into_iter(), store))
            }
        };
        ReadableChunks { key, store, allowed }
    }

    /// Returns `true` if the client may read a key in its scope by name. That key can be the register of a chunk.
    pub fn allows_key(self, key: &Key, store: &Store) -> bool {
        if self == Self::Retained || !is_reserved(key.as_str()) {
            return true;
        }
        match readers_of(key.as_str()) {
            Readers::Unscoped => true,
            Readers::WhileInUse => parse_chunk_key(key)
                .is_some_and(|(owner, hash)| self.chunks_of(&owner, store).get(hash).is_some()),
        }
    }
}

impl<'a> ReadableChunks<'a> {
    /// Returns `None` if the store lacks the chunk, or if the client may not read it.
    pub fn get(&self, hash: ChunkHash) -> Option<&'a Arc<[u8]>> {
        if self.allowed.as_ref().is_some_and(|allowed| !allowed.contains(&hash)) {
            return None;
        }
        read_chunk(self.key, hash, self.store)
    }
}
