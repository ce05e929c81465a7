//! The leaf's copy of its registers, and the rule that keeps a hub which is behind from turning it back.
//!
//! A reserved register records the write from which each value came. It stays for a while after a delete. Another one records each
//! *omitted* key, which is a set, a counter or a multi-value register, so that it does not read as missing.

use crate::fleet::leaf_hub::protocol::{CachedKey, Entry, HubWrite, WriteId};
use crate::keys::fleet::leaves::{Grant, read, write};
use crate::keys::reserved::{Family, apply_write};
use rumormill_api::access::Scope;
use rumormill_core::record::Record;
use rumormill_core::store::{Key, Value};
use rumormill_core::{Engine, Hlc, Instant, Store, record};
use rumormill_rollout::Write;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::sync::Arc;
use xxhash_rust::xxh3::xxh3_128;

/// Number of deleted keys whose last write is remembered at least.
const DELETED_KEPT: usize = 256;

#[derive(Debug, Default)]
pub(super) struct Mirror {
    sources: BTreeMap<Key, Source>,
    delete_count: usize,
    /// Each change replaces the pointer if a driver has a copy of it.
    pub(super) omitted: Arc<BTreeSet<Key>>,
    /// `None` until the first copy is complete.
    pub(super) grant: Option<Grant>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
struct Source {
    key: Key,
    write: WriteId,
    /// The latest timestamp that the key has had. A write from a clock that was ahead can be later than its successor.
    stamp_max_us: u64,
}

impl Mirror {
    pub(super) fn load(store: &Store) -> Self {
        let mut mirror = Self::default();
        for register in Family::MirrorSource.scan("", store) {
            if let Value::Bytes(bytes) = register.value
                && let Ok(source) = record::decode::<Source>(bytes)
            {
                mirror.sources.insert(source.key.clone(), source);
            }
        }
        let omitted = Family::OmittedKey.scan("", store).filter_map(|register| read(&register.key, store));
        mirror.omitted = Arc::new(omitted.map(|(key, _)| key).collect());
        if let Some(Value::Bytes(bytes)) = store.register(&Family::MirrorGrant.key("")) {
            let stored = record::decode(bytes).ok();
            mirror.grant =
                stored.and_then(|(Record(view), stamp_us)| Some(Grant::new(view).ok()?.written_at(stamp_us)));
        }
        mirror
    }

    pub(super) fn keys_after(&self, after: Option<&Key>) -> impl Iterator<Item = &Key> {
        let start = after.map_or(Bound::Unbounded, Bound::Excluded);
        self.sources.range((start, Bound::Unbounded)).map(|(key, _)| key)
    }

    pub(super) fn describe(&self, key: &Key, store: &Store) -> CachedKey {
        let write = self.sources.get(key).map(|source| source.write.clone());
        CachedKey { key: key.clone(), write, is_present: store.register(key).is_some() }
    }

    /// Returns `true` if the hub's entry cannot precede the cached write.
    pub(super) fn is_newer(&self, entry: &Entry) -> bool {
        let Some(source) = self.sources.get(&entry.key) else { return true };
        match &entry.write {
            // The hub has not received the delete of this write.
            Some(offered) if offered.0.id == source.write => false,
            Some(offered) => entry.has_seen_cached || offered.0.stamp_us > source.stamp_max_us,
            None => entry.has_seen_cached,
        }
    }

    /// Stores the hub's entry. Both writes are part of the same commit.
    pub(super) fn apply(&mut self, entry: Entry, engine: &mut Engine<Store>, now: Instant) {
        let key = entry.key;
        self.set_omitted(&key, entry.is_omitted, engine, now);
        let Some(Record(HubWrite { id, stamp_us, value, ttl })) = entry.write else {
            engine.delete(&key, now);
            return;
        };
        let stamp_max_us = self.sources.get(&key).map_or(0, |source| source.stamp_max_us).max(stamp_us);
        let source = Source { key: key.clone(), write: id, stamp_max_us };
        write(&record_key(Family::MirrorSource, &key), &source, None, engine, now);
        self.sources.insert(key.clone(), source);
        // The inventory compares this timestamp with the one in the cluster.
        apply_write(Write { key, value, ttl, stamp: Some(Hlc(stamp_us)) }, engine, now);
    }

    pub(super) fn set_omitted(
        &mut self,
        key: &Key,
        is_omitted: bool,
        engine: &mut Engine<Store>,
        now: Instant,
    ) {
        if self.omitted.contains(key) == is_omitted {
            return;
        }
        let record = record_key(Family::OmittedKey, key);
        let omitted = Arc::make_mut(&mut self.omitted);
        if is_omitted {
            omitted.insert(key.clone());
            write(&record, key, None, engine, now);
        } else {
            omitted.remove(key);
            engine.delete(&record, now);
        }
    }

    /// Removes the keys outside `scope`, and returns them.
    pub(super) fn retain(&mut self, scope: &Scope, engine: &mut Engine<Store>, now: Instant) -> Vec<Key> {
        let outside: Vec<Key> =
            self.sources.keys().filter(|key| !scope.contains(key.as_str())).cloned().collect();
        for key in &outside {
            engine.delete(key, now);
            self.forget(key, engine, now);
        }
        for key in self.omitted.clone().iter().filter(|key| !scope.contains(key.as_str())) {
            self.set_omitted(key, false, engine, now);
        }
        outside
    }

    pub(super) fn set_grant(&mut self, grant: Option<Grant>, engine: &mut Engine<Store>, now: Instant) {
        match &grant {
            _ if grant == self.grant => {}
            Some(grant) => write(
                &Family::MirrorGrant.key(""),
                &(Record(grant.to_view()), grant.stamp_us),
                None,
                engine,
                now,
            ),
            None => drop(engine.delete(&Family::MirrorGrant.key(""), now)),
        }
        self.grant = grant;
    }

    /// Counts a delete, and from time to time forgets all but the latest deleted keys.
    pub(super) fn on_delete(&mut self, engine: &mut Engine<Store>, now: Instant) {
        self.delete_count += 1;
        if self.delete_count % DELETED_KEPT != 1 {
            return;
        }
        let deleted = self.sources.values().filter(|source| engine.state().register(&source.key).is_none());
        let mut deleted: Vec<(u64, Key)> =
            deleted.map(|source| (source.stamp_max_us, source.key.clone())).collect();
        deleted.sort();
        deleted.truncate(deleted.len().saturating_sub(DELETED_KEPT));
        for (_, key) in deleted {
            self.forget(&key, engine, now);
        }
    }

    fn forget(&mut self, key: &Key, engine: &mut Engine<Store>, now: Instant) {
        self.sources.remove(key);
        engine.delete(&record_key(Family::MirrorSource, key), now);
    }
}

/// The key itself may be too long to follow a prefix.
fn record_key(family: Family, key: &Key) -> Key {
    family.key(format!("{:032x}", xxh3_128(key.as_str().as_bytes())))
}
