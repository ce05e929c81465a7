//! Determines the writes of a rollback.
//!
//! A prefix rollback relies on two rules: every register that was deleted after `Table::since_us` has a list of
//! versions, and a version whose predecessor may be missing is marked.

use super::error::HistoryError;
use super::record::State;
use super::timeline::{Past, Timeline};
use super::version::{Content, Version, format_id};
use rumormill_api::exact::Json;
use rumormill_api::history::{RollbackChange, RollbackView, SkippedKey};
use rumormill_core::Store;
use rumormill_core::hash::{chain, part};
use rumormill_core::store::{Key, Kind, RESERVED_PREFIX, Reading, Value};
use std::collections::BTreeSet;

/// Maximum number of keys from each of the store and the history's indexes that one call to the driver examines.
const SLICE: usize = 1_000;

/// One write of a rollback.
#[derive(Debug, Clone)]
pub(super) struct Step {
    pub(super) key: Key,
    /// The value to write, or `None` to delete the key.
    pub(super) value: Option<Value>,
    /// ID of the restored version.
    version: Option<u64>,
    /// ID of the value that the write replaces.
    replaces: Option<u64>,
}

#[derive(Debug, Default)]
pub(super) struct Plan {
    pub(super) steps: Vec<Step>,
    skipped: Vec<(Key, &'static str)>,
}

impl Plan {
    /// Plans the rollback of one key to `version`, or else to the latest version with another value.
    pub(super) fn for_key(
        state: &State,
        store: &Store,
        key: &Key,
        version: Option<&str>,
    ) -> Result<Self, HistoryError> {
        if let Some(kind) = store.get(key).map(|it| it.kind()).find(|kind| *kind != Kind::Register) {
            return Err(HistoryError::NotRegister { key: key.to_string(), kind });
        }
        let timeline = Timeline::new(&state.table, store, key, |_| true);
        let target = match version {
            Some(id) => {
                timeline.newest_first().find(|it| it.content != Content::Ttl && format_id(it.id) == id)
            }
            None => previous(&timeline, store, key)?,
        };
        let target = target.ok_or_else(|| HistoryError::NoSuchVersion {
            key: key.to_string(),
            version: version.map(str::to_owned),
        })?;
        let mut plan = Self::default();
        plan.restore(store, key, Some(target));
        Ok(plan)
    }

    /// Plans the rollback to `to_us` for the next slice of the keys under `prefix`, which starts after the key
    /// `after`. Returns the last key of the slice, or `None` if no keys remain.
    pub(super) fn extend(
        &mut self,
        state: &State,
        store: &Store,
        (prefix, after): (&str, Option<&Key>),
        to_us: u64,
    ) -> Result<Option<Key>, HistoryError> {
        if to_us < state.table.since_us {
            return Err(HistoryError::TooOld { since_us: state.table.since_us });
        }
        let start = after.map_or(prefix, Key::as_str);
        let slice = |keys: &mut dyn Iterator<Item = Key>| -> Vec<Key> {
            let keys = keys.take_while(|key| key.as_str().starts_with(prefix));
            keys.filter(|key| Some(key) != after).take(SLICE).collect()
        };
        let stored = slice(&mut store.iter_from(start).map(|entry| entry.key));
        let deleted = slice(&mut state.table.deleted_from(start).cloned());
        let unrecorded =
            slice(&mut state.table.unrecorded.iter_from(start).filter_map(|(key, ..)| Key::new(key).ok()));
        let slices = [stored, deleted, unrecorded];
        let last = slices.iter().filter_map(|keys| keys.get(SLICE - 1)).min().cloned();
        let keys: BTreeSet<Key> = slices.into_iter().flatten().collect();
        for key in keys.iter().take_while(|key| last.as_ref().is_none_or(|last| *key <= last)) {
            if !key.as_str().starts_with(RESERVED_PREFIX) {
                self.add(state, store, key, to_us)?;
            }
        }
        Ok(last)
    }

    fn add(&mut self, state: &State, store: &Store, key: &Key, to_us: u64) -> Result<(), HistoryError> {
        let mut has_ttl = false;
        for reading in store.get(key) {
            let Reading::Register { expires, .. } = reading else {
                self.skipped.push((key.clone(), unrecorded_reason(reading.kind())));
                return Ok(());
            };
            has_ttl = expires.is_some();
        }
        let unrecorded = state.table.unrecorded.kind_after(key.as_str(), to_us);
        let timeline = Timeline::new(&state.table, store, key, |_| true);
        let past = timeline.at(to_us);
        let had_value = matches!(past, Past::Version(version) if version.content == Content::Value);
        if let Some(kind) = unrecorded.filter(|_| !had_value) {
            self.skipped.push((key.clone(), unrecorded_reason(kind)));
            return Ok(());
        }
        match past {
            Past::Version(version) if had_value => self.restore(store, key, Some(version)),
            Past::Unknown if state.marks.until_us(key.as_str()).is_some() => {
                self.skipped.push((key.clone(), "purged"))
            }
            Past::Unknown => return Err(HistoryError::Gap { key: key.to_string() }),
            // The unrecorded predecessor of the first version may be a purged delete.
            Past::Ttl if !has_ttl && state.marks.until_us(key.as_str()).is_some() => {
                self.skipped.push((key.clone(), "purged"));
            }
            past if has_ttl || past == Past::Ttl => self.skipped.push((key.clone(), "ttl")),
            Past::Version(delete) => self.restore(store, key, Some(delete)),
            // A purge can leave only the later life of a key that was deleted and created again.
            Past::Absent if state.marks.until_us(key.as_str()).is_some_and(|until_us| to_us <= until_us) => {
                self.skipped.push((key.clone(), "purged"));
            }
            Past::Absent => self.restore(store, key, None),
            Past::Unchanged | Past::Ttl => {}
        }
        Ok(())
    }

    /// Adds the write that restores `version`, unless the key already has that value. `None` deletes the key.
    fn restore(&mut self, store: &Store, key: &Key, version: Option<&Version>) {
        let (live, replaces) = store.register_writes(key);
        let current = live.iter().find(|write| Some(write.id) == replaces);
        let value = version.and_then(|version| version.value.clone());
        if current.and_then(|write| write.value) != value.as_ref()
            || current.is_some_and(|write| write.expires)
        {
            self.steps.push(Step { key: key.clone(), value, version: version.map(|it| it.id), replaces });
        }
    }

    /// Returns a hash that changes if the plan or a value that it replaces changes.
    pub(super) fn hash(&self) -> String {
        let step = |step: &Step| {
            part(step.key.as_str(), &[step.version, step.replaces].map(Option::unwrap_or_default))
        };
        format_id(self.steps.iter().map(step).fold(0, chain))
    }

    pub(super) fn view(&self, applied: bool) -> RollbackView {
        let change = |step: &Step| {
            let mut change = RollbackChange::default();
            change.key = step.key.to_string();
            change.value = step.value.as_ref().map(|value| Json(value.to_raw()));
            change.deleted = step.value.is_none();
            change.binary = matches!(step.value, Some(Value::Bytes(_)));
            change.created = step.replaces.is_none();
            change.version = step.version.map(format_id);
            change
        };
        let skipped = |(key, reason): &(Key, &str)| {
            let mut skipped = SkippedKey::default();
            (skipped.key, skipped.reason) = (key.to_string(), (*reason).to_owned());
            skipped
        };
        let mut view = RollbackView::default();
        (view.applied, view.plan) = (applied, self.hash());
        view.changes = self.steps.iter().map(change).collect();
        view.skipped = self.skipped.iter().map(skipped).collect();
        view
    }
}

/// Returns the [`SkippedKey::reason`] for a value that has no history.
fn unrecorded_reason(kind: Kind) -> &'static str {
    match kind {
        Kind::Register => "ttl",
        Kind::Counter => "counter",
        Kind::MultiValue => "multi-value",
        Kind::Set => "set",
    }
}

/// Returns the latest version that differs from the current one. It may have lost a conflict against that one.
fn previous<'a>(
    timeline: &'a Timeline,
    store: &Store,
    key: &Key,
) -> Result<Option<&'a Version>, HistoryError> {
    let has_ttl = store.register_writes(key).0.iter().any(|write| write.expires);
    let mut versions = timeline.newest_first().peekable();
    let current = versions.next_if(|version| has_ttl || Some(version.id) == timeline.current);
    let mut has_gap = current.is_some_and(|current| current.has_gap);
    // A later delete that lost against the current value never was the key's state.
    let is_earlier =
        |version: &&Version| !version.is_lost || current.is_none_or(|it| version.at_us <= it.at_us);
    for version in versions.filter(is_earlier) {
        if current.is_some_and(|current| current.content == version.content && current.value == version.value)
        {
            has_gap |= version.has_gap;
        } else if has_gap {
            return Err(HistoryError::PreviousUnknown { key: key.to_string() });
        } else if version.content == Content::Ttl {
            return Err(HistoryError::PreviousHadTtl { key: key.to_string() });
        } else {
            return Ok(Some(version));
        }
    }
    Ok(None)
}
