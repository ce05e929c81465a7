//! Plans and applies a purge: the time of its mark, and the values that it deletes from the store.

use super::list::VersionList;
use super::purge::{PurgeMarks, PurgeSubject};
use super::recorder::{History, delete_conflict_losers};
use super::state::HistoryState;
use super::table::KeyHash;
use crate::keys::reserved::is_reserved;
use rumormill_core::store::{Key, Value, WriteError};
use rumormill_core::{Engine, Instant, Store};
use rumormill_rollout as rollout;

/// Maximum number of keys that one call to the agent examines.
const ENTRIES_PER_CALL: usize = 1_000;

/// The values of one key that have lost a conflict.
#[derive(Debug)]
struct ConflictLosers {
    key: Key,
    write_ids: Vec<u64>,
}

/// The effect of a purge on this node.
#[derive(Debug)]
pub(crate) struct PurgeCounts {
    /// Number of removed versions.
    pub(crate) removed_versions: u64,
    /// Number of keys that still have a value.
    pub(crate) keys_with_value: u64,
    /// The number of removals that a rewrite of the file must include.
    pub(crate) removal_count_to_save: u64,
}

#[derive(Debug)]
pub(crate) struct PurgePlanner {
    /// The key or the prefix.
    pub(crate) key_or_prefix: String,
    is_prefix: bool,
    /// The last key that has been examined.
    last_examined_key: Option<Key>,
    /// The latest timestamp of the examined writes. Their clocks may be ahead of this node's, and a node that has no
    /// note on a write compares its timestamp with the mark.
    latest_write_us: u64,
    /// Number of examined keys that have a value.
    keys_with_value: u64,
    conflict_losers: Vec<ConflictLosers>,
}

impl PurgePlanner {
    pub(crate) fn for_key(key: &Key) -> Self {
        Self { is_prefix: false, ..Self::for_prefix(key.as_str()) }
    }

    pub(crate) fn for_prefix(prefix: &str) -> Self {
        let name = prefix.to_owned();
        Self {
            key_or_prefix: name,
            is_prefix: true,
            last_examined_key: None,
            latest_write_us: 0,
            keys_with_value: 0,
            conflict_losers: Vec::new(),
        }
    }

    pub(crate) fn includes(&self, key: &Key) -> bool {
        if self.is_prefix {
            key.as_str().starts_with(&self.key_or_prefix)
        } else {
            key.as_str() == self.key_or_prefix
        }
    }

    /// Examines the next slice of the store's keys. Returns `true` if keys remain.
    pub(crate) fn examine_next_keys(&mut self, store: &Store) -> bool {
        let start = self.last_examined_key.as_ref().map_or(self.key_or_prefix.as_str(), Key::as_str);
        let keys = store.iter_from(start).map(|entry| entry.key).take_while(|key| self.includes(key));
        let mut keys: Vec<Key> =
            keys.filter(|key| Some(key) != self.last_examined_key.as_ref()).take(ENTRIES_PER_CALL).collect();
        self.last_examined_key = keys.get(ENTRIES_PER_CALL - 1).cloned();
        keys.dedup();
        for key in keys.into_iter().filter(|key| !is_reserved(key.as_str())) {
            self.keys_with_value += 1;
            let (writes, winner) = store.register_writes(&key);
            self.latest_write_us =
                writes.iter().map(|write| write.stamp_us).fold(self.latest_write_us, u64::max);
            let losers = writes.iter().filter(|write| write.value.is_some() && Some(write.id) != winner);
            let ids: Vec<u64> = losers.map(|write| write.id).collect();
            if !ids.is_empty() {
                self.conflict_losers.push(ConflictLosers { key, write_ids: ids });
            }
        }
        self.last_examined_key.is_some()
    }

    /// Writes the mark, and deletes the values that have lost a conflict.
    pub(crate) fn apply(
        &self,
        engine: &mut Engine<Store>,
        history: Option<&History>,
        now: Instant,
    ) -> Result<PurgeCounts, WriteError> {
        let purged_versions = || history.map_or(0, |history| history.lock().purged_versions);
        let purged_before = purged_versions();
        let store = engine.state();
        let (key, value) =
            self.encode_purge_mark(history.map(History::lock).as_deref(), store, store.unix(now).as_micros());
        engine.set(&key, value, None, now)?;
        for losers in &self.conflict_losers {
            delete_conflict_losers(engine, &losers.key, &losers.write_ids, now);
        }
        let removals = history.map_or(0, |history| history.lock().journal.removal_count);
        Ok(PurgeCounts {
            removed_versions: purged_versions() - purged_before,
            keys_with_value: self.keys_with_value,
            removal_count_to_save: removals,
        })
    }

    /// Returns the key and the value of the mark. `state` is `None` if the history is disabled.
    fn encode_purge_mark(&self, state: Option<&HistoryState>, store: &Store, now_us: u64) -> (Key, Value) {
        let mut until_us = now_us.max(self.latest_write_us);
        for key in rollout::planned_keys(store, &self.key_or_prefix).iter().filter(|key| self.includes(key)) {
            if let Some(status) = rollout::Status::read(store, key) {
                until_us = until_us.max(rollout::covering_purge_us(&status.plan));
            }
        }
        let earlier_us = match state {
            Some(state) => {
                let keys = state.table.keys_under(&self.key_or_prefix).take_while(|key| self.includes(key));
                let lists = keys.filter_map(|key| state.table.get(key.as_str()));
                until_us = lists.map(purge_time_covering_us).fold(until_us, u64::max);
                self.previous_purge_us(&state.purge_marks)
            }
            None => self.previous_purge_us(&PurgeMarks::from_store(store)),
        };
        until_us = until_us.max(earlier_us.saturating_add(1));
        if self.is_prefix {
            PurgeSubject::Prefix(self.key_or_prefix.clone()).encode_mark(until_us, store)
        } else {
            PurgeSubject::Key(KeyHash::of(&self.key_or_prefix)).encode_mark(until_us, store)
        }
    }

    /// Returns the latest mark that a writer of the purged keys can have known.
    fn previous_purge_us(&self, marks: &PurgeMarks) -> u64 {
        if self.is_prefix { marks.purged_until_us_max() } else { marks.purged_until_us(&self.key_or_prefix) }
    }
}

/// Returns the earliest mark that covers all versions in `list`.
fn purge_time_covering_us(list: &VersionList) -> u64 {
    let needed = list
        .versions()
        .iter()
        .map(|version| version.written_at_us.max(version.purge_known_to_writer_us.saturating_add(1)));
    needed.max().unwrap_or(0)
}
