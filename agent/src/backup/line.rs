//! One line of a backup.

use crate::convert::entry_from_reading;
use crate::tokens::{REVOKED_PREFIX, TokenId};
use crate::write::OWN_PREFIX;
use rumormill_api::exact::Json;
use rumormill_core::store::{Key, Reading};
use rumormill_core::{Kind, Store, Value};
use serde::{Deserialize, Serialize};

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
}

impl BackupLine {
    /// Returns the token that this line revokes, if it is a revocation.
    pub fn revoked_token(&self) -> Option<TokenId> {
        self.key.strip_prefix(REVOKED_PREFIX)?.parse().ok()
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
        Self { key, kind, value, expires_us, binary }
    }
}

/// Returns a backup of the store's keys, without the reserved ones.
pub(crate) fn encode_store(store: &Store) -> String {
    let mut text = String::new();
    for entry in store.iter().filter(|entry| !entry.key.as_str().starts_with(OWN_PREFIX)) {
        let line = BackupLine::from(StoredEntry::from_reading(&entry.key, &entry.reading));
        text += &serde_json::to_string(&line).expect("a line always encodes");
        text.push('\n');
    }
    text
}

/// Returns the elements of a JSON array, or `None` for any other value.
pub fn array_elements(value: &Json) -> Option<Vec<Json>> {
    serde_json::from_str(value.0.get()).ok()
}

pub fn counter_value(value: &Json) -> Option<i64> {
    serde_json::from_str(value.0.get()).ok()
}
