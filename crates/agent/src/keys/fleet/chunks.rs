//! The names of chunks, and the manifests that list them.

use crate::keys::fleet::bundle::{Bundle, FORMAT_WITH_CHUNKS};
use crate::keys::reserved::{Family, Register};
use crate::keys::write::ChangeError;
use data_encoding::BASE64URL_NOPAD;
use rumormill_core::Store;
use rumormill_core::store::{Key, Value};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;

/// Maximum length of the key of a bundle with chunks. The names of its chunks and claims contain it.
const CHUNKED_KEY_BYTES_MAX: usize = 180;

#[derive(Debug, thiserror::Error)]
#[error("the key of a large bundle can have at most {CHUNKED_KEY_BYTES_MAX} bytes")]
pub(crate) struct KeyTooLong;

/// The SHA-256 hash of a chunk's bytes.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ChunkHash(pub [u8; 32]);

/// A chunk whose hash the driver has verified.
#[derive(Debug, Clone)]
pub struct Chunk {
    pub hash: ChunkHash,
    pub bytes: Arc<[u8]>,
}

impl ChunkHash {
    /// Parses the result of [`Display`](fmt::Display). No archive in Base64 has that length.
    pub fn parse(text: &str) -> Option<Self> {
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
pub(crate) fn manifest_in(value: &Value) -> Option<ChunkHash> {
    let Value::Json(json) = value else { return None };
    manifest_in_json(json)
}

pub(crate) fn manifest_in_json(json: &str) -> Option<ChunkHash> {
    // The search is much cheaper than parsing every value that is written.
    if json.contains(r#""archive""#) { manifest_of(&Bundle::parse(json)?) } else { None }
}

/// Returns the hashes in a manifest, which is their concatenation.
pub fn parse_manifest(manifest: &[u8]) -> Option<Vec<ChunkHash>> {
    let (hashes, rest) = manifest.as_chunks();
    rest.is_empty().then(|| hashes.iter().copied().map(ChunkHash).collect())
}

pub(crate) fn check_key_length(key: &Key) -> Result<(), KeyTooLong> {
    if key.as_str().len() > CHUNKED_KEY_BYTES_MAX { Err(KeyTooLong) } else { Ok(()) }
}

/// Returns the register of a chunk, or `None` if `key` is too long to have chunks.
pub(crate) fn chunk_key(key: &Key, hash: ChunkHash) -> Option<Key> {
    Family::Chunk.try_key(format!("{key}:{hash}"))
}

/// Returns the key of the bundle to which a register belongs, and the chunk's hash.
pub(crate) fn parse_chunk_key(register: &Key) -> Option<(Key, ChunkHash)> {
    let (key, hash) = Family::Chunk.suffix_of(register.as_str())?.rsplit_once(':')?;
    Some((Key::new(key).ok()?, ChunkHash::parse(hash)?))
}

pub fn read_chunk<'a>(key: &Key, hash: ChunkHash, store: &'a Store) -> Option<&'a Arc<[u8]>> {
    bytes_of(store.register(&chunk_key(key, hash)?)?)
}

pub(crate) fn bytes_of(value: &Value) -> Option<&Arc<[u8]>> {
    match value {
        Value::Bytes(bytes) => Some(bytes),
        Value::Json(_) => None,
    }
}

/// Returns a manifest and the chunks that it lists, or `None` if the store lacks the manifest.
pub(crate) fn needed_chunks(key: &Key, manifest: ChunkHash, store: &Store) -> Option<BTreeSet<ChunkHash>> {
    let listed = parse_manifest(read_chunk(key, manifest, store)?)?;
    Some(listed.into_iter().chain([manifest]).collect())
}

/// Returns the chunks of a bundle that the store lacks. If it lacks the manifest, the result contains only that.
pub fn missing_chunks(key: &Key, manifest: ChunkHash, store: &Store) -> Vec<ChunkHash> {
    let Some(needed) = needed_chunks(key, manifest, store) else { return vec![manifest] };
    needed.into_iter().filter(|hash| read_chunk(key, *hash, store).is_none()).collect()
}

/// Returns `true` if the bundle contains its files, or if the store has all of its chunks.
pub(crate) fn has_files(key: &Key, bundle: &Bundle, store: &Store) -> bool {
    manifest_of(bundle).is_none_or(|manifest| missing_chunks(key, manifest, store).is_empty())
}

/// Fails if the value is a bundle of which the store lacks a chunk.
pub(crate) fn require_chunks(key: &Key, value: &Value, store: &Store) -> Result<(), ChangeError> {
    let Value::Json(json) = value else { return Ok(()) };
    let Some(manifest) = manifest_in_json(json) else { return Ok(()) };
    if missing_chunks(key, manifest, store).is_empty() {
        return Ok(());
    }
    let bundle = Bundle::parse(json).expect("only a bundle has a manifest");
    Err(ChangeError::MissingChunks { key: key.clone(), revision: bundle.fields.revision.clone() })
}

/// Returns the chunks of `key` in the store.
pub fn stored_chunks(key: &Key, store: &Store) -> BTreeSet<ChunkHash> {
    chunk_registers(key, store).map(|(hash, _)| hash).collect()
}

pub(crate) fn chunk_registers<'a>(
    key: &'a Key,
    store: &'a Store,
) -> impl Iterator<Item = (ChunkHash, Register<'a>)> {
    Family::Chunk.scan(&format!("{key}:"), store).filter_map(move |register| {
        let (owner, hash) = parse_chunk_key(&register.key)?;
        (owner == *key).then_some((hash, register))
    })
}
