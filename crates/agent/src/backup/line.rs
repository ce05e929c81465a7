//! One line of a backup.

use super::marks::Mark;
use crate::keys::convert::entry_from_reading;
use crate::keys::fleet::chunks::{ChunkHash, manifest_in_json};
use crate::keys::reserved::Family;
use data_encoding::BASE64;
use rumormill_api::access::TokenId;
use rumormill_api::exact::Json;
use rumormill_api::leaves::LeafRecord;
use rumormill_core::store::{JsonForm, Key, Reading, to_compact_json};
use rumormill_core::{Kind, Value};
use serde::{Deserialize, Serialize};
use serde_json::value::to_raw_value;

/// The name of a leaf's line starts with this. No stored key does.
const LEAF_PREFIX: &str = "rumormill:leaf:";

/// One entry of a backup.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct BackupLine {
    pub key: String,
    pub kind: Kind,
    pub value: Json,
    /// Expiry time, in microseconds since the Unix epoch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires_us: Option<u64>,
    /// Whether `value` lists the raw bytes of a register.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub binary: bool,
    /// The parser moves this to the file's marks.
    #[serde(default, rename = "backup", skip_serializing)]
    pub mark: Option<Mark>,
}

impl BackupLine {
    /// Returns the line of a chunk of the bundle at `key`. Its value is a string in Base64.
    pub(super) fn of_chunk(key: &str, hash: ChunkHash, bytes: &[u8]) -> Self {
        let text = to_raw_value(&BASE64.encode(bytes)).expect("a string always encodes");
        Self {
            key: format!("{}{key}:{hash}", Family::Chunk.prefix()),
            kind: Kind::Register,
            value: Json(text),
            expires_us: None,
            binary: false,
            mark: None,
        }
    }

    /// Returns the hash in the name of a chunk's line.
    pub(super) fn chunk_hash(&self) -> Option<ChunkHash> {
        let (_, hash) = Family::Chunk.suffix_of(&self.key)?.rsplit_once(':')?;
        ChunkHash::parse(hash)
    }

    /// Returns the bytes in the value of a chunk's line.
    pub(super) fn chunk_bytes(&self) -> Option<Vec<u8>> {
        let text: String = serde_json::from_str(self.value.0.get()).ok()?;
        BASE64.decode(text.as_bytes()).ok()
    }

    /// Returns the line of a leaf. Its value is the grant, or null for a removal.
    pub(super) fn of_leaf(record: &LeafRecord) -> Self {
        let value = Json(to_raw_value(&record.grant).expect("a grant always encodes"));
        Self {
            key: format!("{LEAF_PREFIX}{}", record.leaf),
            kind: Kind::Register,
            value,
            expires_us: None,
            binary: false,
            mark: None,
        }
    }

    pub(super) fn leaf_record(&self) -> Option<LeafRecord> {
        let mut record = LeafRecord::default();
        self.key.strip_prefix(LEAF_PREFIX)?.clone_into(&mut record.leaf);
        record.grant = serde_json::from_str(self.value.0.get()).ok()?;
        Some(record)
    }

    /// Returns the manifest of the line's value, if that is a large bundle.
    pub(super) fn manifest(&self) -> Option<ChunkHash> {
        manifest_in_json(self.value.0.get()).filter(|_| self.kind == Kind::Register)
    }

    /// Returns the token that this line revokes, if it is a revocation.
    pub(super) fn revoked_token(&self) -> Option<TokenId> {
        Family::Revocation.suffix_of(&self.key)?.parse().ok()
    }
}

/// The fields of an API entry that a backup or a restore needs.
#[derive(Debug, Clone, Deserialize)]
pub struct StoredEntry {
    pub key: String,
    pub kind: Kind,
    pub value: Json,
    pub expires_us: Option<u64>,
    #[serde(default)]
    pub version: String,
    #[serde(default)]
    pub binary: bool,
}

impl StoredEntry {
    pub fn from_reading(key: &Key, reading: &Reading<'_>) -> Self {
        let entry = entry_from_reading(key, reading);
        Self {
            key: entry.key,
            kind: entry.kind,
            value: entry.value,
            expires_us: entry.expires_us,
            version: entry.version,
            binary: matches!(reading, Reading::Register { value: Value::Bytes(_), .. }),
        }
    }
}

impl From<StoredEntry> for BackupLine {
    fn from(StoredEntry { key, kind, value, expires_us, binary, .. }: StoredEntry) -> Self {
        Self { key, kind, value, expires_us, binary, mark: None }
    }
}

/// Returns the elements of a JSON array, or `None` for any other value.
pub fn array_elements(value: &Json) -> Option<Vec<Json>> {
    serde_json::from_str(value.0.get()).ok()
}

pub(super) fn counter_value(value: &Json) -> Option<i64> {
    serde_json::from_str(value.0.get()).ok()
}

/// Returns a text that is equal for equal JSON values.
pub(super) fn canonical_text(value: &Json) -> String {
    to_compact_json(&value.0, JsonForm::Canonical)
}
