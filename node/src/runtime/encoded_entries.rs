//! The encodings of large sets and multi-value registers, which all watchers of a change share.

use rumormill_agent::keys::convert::Entry;
use rumormill_core::Kind;
use rumormill_core::store::Key;
use std::collections::BTreeMap;

/// Size from which an encoding is kept. A smaller one costs less than sending it.
const VALUE_BYTES_MIN: usize = 512;

/// Maximum size of the kept values, apart from the latest one.
const TOTAL_BYTES_MAX: usize = 2 << 20;

#[derive(Debug, Default)]
pub(super) struct EncodedEntries {
    entries: BTreeMap<(Key, Kind), Entry>,
    bytes: usize,
}

impl EncodedEntries {
    /// Returns the current entry, and calls `encode` only if no watcher has needed it since its last change.
    pub(super) fn get(
        &mut self,
        key: &Key,
        kind: Kind,
        encode: impl FnOnce() -> Option<Entry>,
    ) -> Option<Entry> {
        // A register is stored in its encoding, and its expiry time can change without an event.
        if !matches!(kind, Kind::Set | Kind::MultiValue) {
            return encode();
        }
        if let Some(entry) = self.entries.get(&(key.clone(), kind)) {
            return Some(entry.clone());
        }
        let entry = encode()?;
        if value_bytes(&entry) >= VALUE_BYTES_MIN {
            if self.bytes > TOTAL_BYTES_MAX {
                *self = Self::default();
            }
            self.bytes += value_bytes(&entry);
            self.entries.insert((key.clone(), kind), entry.clone());
        }
        Some(entry)
    }

    pub(super) fn on_changed(&mut self, key: &Key, kind: Kind) {
        if !self.entries.is_empty()
            && let Some(entry) = self.entries.remove(&(key.clone(), kind))
        {
            self.bytes -= value_bytes(&entry);
        }
    }
}

fn value_bytes(entry: &Entry) -> usize {
    entry.value.0.get().len()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn set(element: u8) -> Entry {
        Entry::new("k".to_owned(), Kind::Set, json!(vec![element; 10_000]).into())
    }

    #[test]
    fn each_change_is_encoded_once() {
        let key = Key::new("k").expect("a valid key");
        let mut encoded = EncodedEntries::default();
        let mut encodings = 0;
        for element in 1..=3 {
            encoded.on_changed(&key, Kind::Set);
            for _ in 0..300 {
                let entry = encoded.get(&key, Kind::Set, || {
                    encodings += 1;
                    Some(set(element))
                });
                assert!(entry.expect("the set exists").value.0.get().starts_with(&format!("[{element},")));
            }
        }
        assert_eq!(encodings, 3);
    }

    #[test]
    fn memory_is_bounded() {
        let mut encoded = EncodedEntries::default();
        let entry = set(1);
        for number in 0..500 {
            encoded
                .get(&Key::new(&number.to_string()).expect("a valid key"), Kind::Set, || Some(entry.clone()));
            assert!(encoded.entries.len() * value_bytes(&entry) <= TOTAL_BYTES_MAX + value_bytes(&entry));
        }
    }
}
