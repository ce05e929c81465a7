//! Reads the store for a leaf. This is the only code that selects its data, and each function takes its scope.

use super::protocol::{CachedKey, Entry, HubWrite, KeyRange, WriteId};
use crate::fleet::chunks::{ChunkAccess, ChunkHash};
use rumormill_api::access::Scope;
use rumormill_core::record::Record;
use rumormill_core::store::{Key, Reading, Value};
use rumormill_core::{Duration, Instant, Store};
use std::collections::BTreeMap;

/// The size at which a response ends. It takes a few seconds at 64 kbit/s.
const RESPONSE_BYTES: usize = 32 << 10;

/// The size of an entry in addition to its key and its value, for that limit.
const ENTRY_OVERHEAD_BYTES: usize = 100;

/// Maximum number of stored keys that one request visits.
const SCANNED_KEYS_MAX: usize = 256;

pub(super) struct Differences {
    pub(super) entries: Vec<Record<Entry>>,
    pub(super) through: Option<Key>,
}

pub(super) fn compare(
    cached: Vec<CachedKey>,
    range: Option<&KeyRange>,
    scope: &Scope,
    store: &Store,
    now: Instant,
) -> Differences {
    let mut keys: BTreeMap<Key, Option<CachedKey>> = BTreeMap::new();
    let mut through = None;
    if let Some(range) = range {
        let scanned = scan(range, scope, store);
        if scanned.len() == SCANNED_KEYS_MAX {
            through = scanned.last().cloned();
        }
        keys.extend(scanned.into_iter().map(|key| (key, None)));
    }
    keys.extend(cached.into_iter().map(|cached| (cached.key.clone(), Some(cached))));
    keys.retain(|key, _| scope.contains(key.as_str()) && through.as_ref().is_none_or(|last| key <= last));

    let mut entries = Vec::new();
    let mut bytes = 0;
    for (key, cached) in keys {
        let Some(entry) = difference(&key, cached, store, now) else { continue };
        bytes += ENTRY_OVERHEAD_BYTES
            + key.as_str().len()
            + entry.write.as_ref().map_or(0, |write| write.0.value.len());
        entries.push(Record(entry));
        if bytes >= RESPONSE_BYTES {
            return Differences { entries, through: Some(key) };
        }
    }
    Differences { entries, through }
}

pub(super) fn chunks(key: &Key, hashes: &[[u8; 32]], scope: &Scope, store: &Store) -> Vec<Option<Value>> {
    if !scope.contains(key.as_str()) {
        return vec![None; hashes.len()];
    }
    let readable = ChunkAccess::InUse.chunks_of(key, store);
    let mut chunks = Vec::new();
    let mut bytes = 0;
    for hash in hashes {
        let chunk = readable.get(ChunkHash(*hash));
        bytes += chunk.map_or(0, |chunk| chunk.len());
        chunks.push(chunk.cloned().map(Value::Bytes));
        if bytes >= RESPONSE_BYTES {
            break;
        }
    }
    chunks
}

/// Returns `true` if one of the keys that a leaf lacks has a value that no leaf receives, such as a set or a counter. Only
/// consumers of 0.8.0 report those keys.
pub(super) fn has_other_kind(absent_keys: &[String], scope: &Scope, store: &Store) -> bool {
    let mut keys =
        absent_keys.iter().filter(|name| scope.contains(name)).filter_map(|name| Key::new(name).ok());
    keys.any(|key| store.get(&key).any(|reading| !matches!(reading, Reading::Register { .. })))
}

/// Returns the first keys in both the range and the scope, including deleted ones.
fn scan(range: &KeyRange, scope: &Scope, store: &Store) -> Vec<Key> {
    let after = range.after.as_ref().map_or("", Key::as_str);
    let keys = scope.prefixes().iter().flat_map(|prefix| {
        let following = store.keys_from(after.max(prefix));
        following.take_while(move |key| key.as_str().starts_with(prefix))
    });
    let in_range = keys.take_while(|key| range.through.as_ref().is_none_or(|last| key <= last));
    in_range.filter(|key| key.as_str() != after).take(SCANNED_KEYS_MAX).collect()
}

/// Returns `None` if the leaf has the same value as the store.
fn difference(key: &Key, cached: Option<CachedKey>, store: &Store, now: Instant) -> Option<Entry> {
    let write = winning_write(key, store, now);
    let is_present = cached.as_ref().is_some_and(|cached| cached.is_present);
    let cached_id = cached.and_then(|cached| cached.write);
    let is_omitted = write.is_none() && store.get(key).next().is_some();
    let present_id = if is_present { cached_id.as_ref() } else { None };
    if !is_omitted && write.as_ref().map(|write| &write.id) == present_id {
        return None;
    }
    let has_seen_cached =
        cached_id.is_some_and(|id| store.has_seen_register_write(&id.writer, id.sequence, key));
    Some(Entry { key: key.clone(), has_seen_cached, write: write.map(Record), is_omitted })
}

fn winning_write(key: &Key, store: &Store, now: Instant) -> Option<HubWrite> {
    let (writes, winner) = store.register_writes(key);
    let write = writes.iter().find(|write| Some(write.id) == winner)?;
    let mut ttl = None;
    if write.expires {
        let expires_at = store.get(key).find_map(|reading| match reading {
            Reading::Register { expires, .. } => expires,
            _ => None,
        });
        ttl = expires_at.map(|at| at.since(store.unix(now)).max(Duration::from_millis(1)));
    }
    let id = WriteId { writer: write.writer.clone(), sequence: write.sequence };
    Some(HubWrite { id, stamp_us: write.stamp_us, value: write.value?.clone(), ttl })
}
