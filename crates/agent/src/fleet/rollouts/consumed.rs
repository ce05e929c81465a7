//! The keys that a failing service consumes.
//!
//! Only its own node knows a consumer. While the service fails there, the node lists the consumer's keys in a reserved key, so
//! that any node can diagnose the failure. A healthy service causes no writes.

use crate::keys::reserved::Family;
use rumormill_core::store::{Key, Reading, Value};
use rumormill_core::{Duration, NodeId, Store, service_name};
use rumormill_rollout::Write;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// A node writes a new list only after the previous one has expired.
const TTL: Duration = Duration::from_secs(15 * 60);

/// Maximum total size of one node's list. It omits the keys that do not fit.
const BYTES_MAX: usize = 4_096;

#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct ConsumedKeys {
    pub(super) keys: BTreeSet<String>,
    pub(super) prefixes: BTreeSet<String>,
}

impl ConsumedKeys {
    /// Returns the union of the lists of all nodes.
    pub(crate) fn read(service: &str, store: &Store) -> Self {
        let prefix = service_prefix(service);
        let mut all = Self::default();
        for entry in store.iter_from(&prefix).take_while(|entry| entry.key.as_str().starts_with(&prefix)) {
            if let Reading::Register { value: Value::Json(text), .. } = entry.reading
                && let Ok(list) = serde_json::from_str::<Self>(text)
            {
                all.keys.extend(list.keys);
                all.prefixes.extend(list.prefixes);
            }
        }
        // A consumer of the whole store is no evidence against any one key.
        all.prefixes.remove("");
        all
    }

    pub(crate) fn contains(&self, key: &str) -> bool {
        self.keys.contains(key) || self.prefixes.iter().any(|prefix| key.starts_with(prefix))
    }

    /// Returns the key for a new list of `node`, or `None` while it has one.
    pub(super) fn vacant_key(service: &str, node: &NodeId, store: &Store) -> Option<Key> {
        let key = Key::new(&format!("{}{node}", service_prefix(service))).ok()?;
        store.register(&key).is_none().then_some(key)
    }

    pub(super) fn into_write(mut self, key: Key) -> Write {
        let mut bytes = 0;
        let mut fits = |text: &String| {
            bytes += text.len();
            bytes <= BYTES_MAX
        };
        self.prefixes.retain(&mut fits);
        self.keys.retain(&mut fits);
        let text = serde_json::to_string(&self).expect("strings always encode");
        Write { key, value: Value::Json(text.into()), ttl: Some(TTL), stamp: None }
    }
}

fn service_prefix(service: &str) -> String {
    format!("{}{}:", Family::ConsumedKeys.prefix(), service_name::normalize(service))
}
