//! The register values from which a release was rendered. With `--try-keys`, its templates keep reading them until new
//! values have passed a trial.

use crate::automation::consumer::UsedKeys;
use rumormill_api::exact::EntryView;
use rumormill_core::Kind;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use xxhash_rust::xxh3::xxh3_64;

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct Pins {
    /// The keys and prefixes that were read. A key that they cover and that has no entry is pinned as absent.
    keys: BTreeSet<String>,
    prefixes: BTreeSet<String>,
    entries: BTreeMap<String, EntryView>,
}

impl Pins {
    /// Pins the registers among `entries`, which the reads of `used_keys` have returned.
    pub(super) fn new(used_keys: UsedKeys, entries: Vec<EntryView>) -> Self {
        let registers = entries.into_iter().filter(is_pinnable);
        let entries = registers.map(|entry| (entry.key.clone(), entry)).collect();
        Self { keys: used_keys.keys, prefixes: used_keys.prefixes, entries }
    }

    /// Returns a hash of the keys and values.
    pub(crate) fn id(&self) -> String {
        let values: Vec<_> = self.entries.values().map(|entry| (&entry.key, &entry.value)).collect();
        let bytes = serde_json::to_vec(&values).expect("JSON values always encode");
        format!("data-{:016x}", xxh3_64(&bytes))
    }

    /// Returns the entry that a template reads for `key`, whose latest entry is `latest`.
    pub(super) fn entry<'a>(&'a self, key: &str, latest: Option<&'a EntryView>) -> Option<&'a EntryView> {
        if self.covers(key) && latest.is_none_or(is_pinnable) { self.entries.get(key) } else { latest }
    }

    /// Returns the entries that a template reads for `prefix`, in key order.
    pub(super) fn entries<'a>(&'a self, prefix: &str, latest: Vec<&'a EntryView>) -> Vec<&'a EntryView> {
        let pinned = self.entries.values().filter(|entry| entry.key.starts_with(prefix));
        let unpinned = latest.into_iter().filter(|entry| !self.covers(&entry.key) || !is_pinnable(entry));
        let by_key: BTreeMap<_, _> = pinned.chain(unpinned).map(|entry| (&entry.key, entry)).collect();
        by_key.into_values().collect()
    }

    fn covers(&self, key: &str) -> bool {
        self.keys.contains(key) || self.prefixes.iter().any(|prefix| key.starts_with(prefix))
    }
}

/// Returns `false` for the data that describes the present, and therefore applies without a trial.
fn is_pinnable(entry: &EntryView) -> bool {
    entry.kind == Kind::Register && entry.expires_us.is_none()
}
