//! The entries of the store in the form that Consul's clients expect.

use super::index::{self, BlockingIndex};
use crate::read::PageItem;
use data_encoding::BASE64;
use rumormill_core::store::{Key, Reading, Value};
use serde_json::json;
use xxhash_rust::xxh3::Xxh3Default;

/// A key and its value, as Consul's clients see them.
pub(super) struct KvItem {
    pub(super) key: Key,
    pub(super) value: Vec<u8>,
    /// A hash that changes whenever the native version does, and is likewise equal on all nodes.
    pub(super) version_hash: u64,
}

impl KvItem {
    pub(super) fn to_json(&self) -> serde_json::Value {
        json!({
            "Key": self.key,
            "Value": (!self.value.is_empty()).then(|| BASE64.encode(&self.value)),
            "Flags": 0,
            "LockIndex": 0,
            "CreateIndex": 1,
            "ModifyIndex": BlockingIndex::first(self.fingerprint()).as_u64(),
        })
    }

    /// Returns the fingerprint for both `ModifyIndex` and `X-Consul-Index`, because clients pass either one to `cas`.
    pub(super) fn fingerprint(&self) -> u32 {
        index::fingerprint(&fingerprint_path(self.key.as_str()), &self.version_hash.to_le_bytes())
    }
}

impl PageItem for KvItem {
    fn read(key: &Key, reading: Reading<'_>) -> Self {
        let mut version = Xxh3Default::new();
        version.update(&[reading.kind() as u8]);
        let value = match reading {
            Reading::Register { value, stamp, author, .. } => {
                version.update(&stamp.0.to_le_bytes());
                version.update(author.node.as_str().as_bytes());
                match value {
                    Value::Bytes(bytes) => bytes.to_vec(),
                    Value::Json(text) => {
                        serde_json::from_str(text).unwrap_or_else(|_| text.to_string()).into_bytes()
                    }
                }
            }
            Reading::Counter { sum } => sum.to_string().into_bytes(),
            Reading::MultiValue { values } => {
                encode_sorted_array(values.into_iter().map(|(value, _)| value).collect())
            }
            Reading::Set { elements } => encode_sorted_array(elements.iter().collect()),
        };
        version.update(&value);
        Self { key: key.clone(), value, version_hash: version.digest() }
    }

    fn bytes(&self) -> usize {
        self.key.as_str().len() + self.value.len()
    }
}

/// Returns the path of a key or a prefix, which is part of its fingerprint.
pub(super) fn fingerprint_path(name: &str) -> String {
    format!("/v1/kv/{name}")
}

/// Encodes values as a JSON array, in an order that is the same on all nodes.
fn encode_sorted_array(mut values: Vec<&Value>) -> Vec<u8> {
    values.sort();
    let values: Vec<_> = values.into_iter().map(Value::to_raw).collect();
    serde_json::to_vec(&values).expect("JSON text encodes")
}
