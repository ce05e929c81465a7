//! The names of chunks, and the manifests that list them.
//!
//! Their prefix belongs to rollouts, which makes 0.3.0 and 0.4.0 relay them and omit them from listings.

use crate::bundle::{Bundle, FORMAT_WITH_CHUNKS};
use crate::write::ChangeError;
use data_encoding::BASE64URL_NOPAD;
use rumormill_core::Store;
use rumormill_core::store::{Key, Reading, Value};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fmt;

pub(super) const CHUNK_PREFIX: &str = "rumormill:rollout:chunk:";

/// Maximum length of the key of a bundle with chunks. The names of its chunks and claims contain it.
pub(crate) const CHUNKED_KEY_BYTES_MAX: usize = 180;

/// The SHA-256 hash of a chunk's content.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ChunkHash(pub [u8; 32]);

/// A chunk whose hash the driver has verified.
#[derive(Debug, Clone)]
pub struct Chunk {
    pub hash: ChunkHash,
    pub value: Value,
}

impl ChunkHash {
    fn parse(text: &str) -> Option<Self> {
        let bytes = BASE64URL_NOPAD.decode(text.as_bytes()).ok()?;
        Some(Self(bytes.try_into().ok()?))
    }
}

impl fmt::Display for ChunkHash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&BASE64URL_NOPAD.encode(&self.0))
    }
}

impl fmt::Debug for ChunkHash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// Returns the hash of a bundle's manifest, or `None` if the bundle contains its files.
pub fn manifest_of(bundle: &Bundle) -> Option<ChunkHash> {
    if bundle.fields.format == FORMAT_WITH_CHUNKS { ChunkHash::parse(&bundle.fields.archive) } else { None }
}

/// Like [`manifest_of`], for any value.
pub(super) fn manifest_in(value: &Value) -> Option<ChunkHash> {
    match value {
        // The search is much cheaper than parsing each value of a large rollback.
        Value::Json(json) if json.contains("archive") => manifest_of(&Bundle::parse(json)?),
        _ => None,
    }
}

/// Returns the hashes in a manifest, which is their concatenation.
pub(crate) fn parse_manifest(manifest: &Value) -> Option<Vec<ChunkHash>> {
    let Value::Bytes(bytes) = manifest else { return None };
    let (hashes, rest) = bytes.as_chunks();
    rest.is_empty().then(|| hashes.iter().copied().map(ChunkHash).collect())
}

/// Returns the register of a chunk, or `None` if `key` is too long to have chunks.
pub(crate) fn chunk_key(key: &Key, hash: ChunkHash) -> Option<Key> {
    Key::new(&format!("{CHUNK_PREFIX}{key}:{hash}")).ok()
}

/// Returns the key of the bundle to which a register belongs, and the chunk's hash.
pub(super) fn parse_chunk_key(register: &Key) -> Option<(Key, ChunkHash)> {
    let (key, hash) = register.as_str().strip_prefix(CHUNK_PREFIX)?.rsplit_once(':')?;
    Some((Key::new(key).ok()?, ChunkHash::parse(hash)?))
}

/// Returns a manifest and the chunks that it lists, or `None` if the store lacks the manifest.
pub(super) fn needed_chunks(key: &Key, manifest: ChunkHash, store: &Store) -> Option<BTreeSet<ChunkHash>> {
    let listed = parse_manifest(store.register(&chunk_key(key, manifest)?)?)?;
    Some(listed.into_iter().chain([manifest]).collect())
}

/// Returns the chunks of a bundle that the store lacks. If it lacks the manifest, the result contains only that.
pub fn missing_chunks(key: &Key, manifest: ChunkHash, store: &Store) -> Vec<ChunkHash> {
    let Some(needed) = needed_chunks(key, manifest, store) else { return vec![manifest] };
    let is_missing =
        |hash: &ChunkHash| chunk_key(key, *hash).is_none_or(|register| store.register(&register).is_none());
    needed.into_iter().filter(is_missing).collect()
}

/// Fails if the value is a bundle of which the store lacks a chunk.
pub(crate) fn require_chunks(key: &Key, value: &Value, store: &Store) -> Result<(), ChangeError> {
    match manifest_in(value) {
        Some(manifest) if !missing_chunks(key, manifest, store).is_empty() => {
            Err(ChangeError::MissingChunks { key: key.clone() })
        }
        _ => Ok(()),
    }
}

/// Returns the chunks of `key` in the store.
pub fn stored_chunks(key: &Key, store: &Store) -> BTreeSet<ChunkHash> {
    let registers = registers_under(format!("{CHUNK_PREFIX}{key}:"), store);
    let chunks = registers.filter_map(|register| parse_chunk_key(&register.key));
    chunks.filter(|(owner, _)| owner == key).map(|(_, hash)| hash).collect()
}

pub(super) struct Register<'a> {
    pub(super) key: Key,
    pub(super) value: &'a Value,
    pub(super) written_us: u64,
}

pub(super) fn registers_under(prefix: String, store: &Store) -> impl Iterator<Item = Register<'_>> {
    let scan: Vec<_> =
        store.scan_from(&prefix).take_while(|(key, _)| key.as_str().starts_with(&prefix)).collect();
    scan.into_iter().filter_map(|(key, reading)| match reading? {
        Reading::Register { value, stamp, .. } => Some(Register { key, value, written_us: stamp.0 }),
        _ => None,
    })
}
