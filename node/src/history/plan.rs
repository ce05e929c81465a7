//! The writes of a rollback, and the planning of the rollback of one key.

use super::error::HistoryError;
use super::list::List;
use super::state::State;
use super::timeline::Timeline;
use super::version::{Content, Undo, Version, format_id};
use rumormill_api::exact::Json;
use rumormill_api::history::{RollbackChange, RollbackView, SkippedKey};
use rumormill_core::Store;
use rumormill_core::hash::{chain, part};
use rumormill_core::store::{Key, Kind, Value};
use std::collections::HashSet;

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
    skipped: Vec<SkippedKey>,
}

impl Plan {
    /// Plans the rollback of one key to `version`, or else to the latest version with another value.
    pub(super) fn for_key(
        state: &State,
        store: &Store,
        key: &Key,
        version: Option<&str>,
    ) -> Result<Self, HistoryError> {
        if let Some(kind) = store.get(key).map(|reading| reading.kind()).find(|kind| *kind != Kind::Register)
        {
            return Err(HistoryError::NotRegister { key: key.to_string(), kind });
        }
        let timeline = Timeline::new(state, store, key, |_| true);
        let target = match version {
            Some(id) => {
                timeline.newest_first().find(|version| version.is_listed() && format_id(version.id) == id)
            }
            None => previous(&timeline, state, store, key)?,
        };
        let target = target.ok_or_else(|| HistoryError::NoSuchVersion {
            key: key.to_string(),
            version: version.map(str::to_owned),
        })?;
        let mut plan = Self::default();
        plan.restore(store, key, target.value.as_ref(), Some(target.id));
        Ok(plan)
    }

    /// Adds the write that restores the version with this value and ID, unless the key already has the value. A
    /// `value` of `None` deletes the key.
    pub(super) fn restore(&mut self, store: &Store, key: &Key, value: Option<&Value>, version: Option<u64>) {
        let (live, replaces) = store.register_writes(key);
        let current = live.iter().find(|write| Some(write.id) == replaces);
        let has_value = current.and_then(|write| write.value) == value;
        if !has_value || current.is_some_and(|write| write.expires) {
            self.steps.push(Step { key: key.clone(), value: value.cloned(), version, replaces });
        }
    }

    /// Lists a key that cannot be restored. `reason` is a [`SkippedKey::reason`].
    pub(super) fn skip(&mut self, key: &Key, reason: &'static str) {
        let mut skipped = SkippedKey::default();
        skipped.key = key.to_string();
        skipped.reason = reason.to_owned();
        self.skipped.push(skipped);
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

        let mut view = RollbackView::default();
        view.applied = applied;
        view.plan = self.hash();
        view.changes = self.steps.iter().map(change).collect();
        view.skipped.clone_from(&self.skipped);
        view
    }
}

/// Returns the latest version that differs from the current one. It may have lost a conflict against that one.
fn previous<'a>(
    timeline: &'a Timeline,
    state: &State,
    store: &Store,
    key: &Key,
) -> Result<Option<&'a Version>, HistoryError> {
    let (live, winner) = store.register_writes(key);
    let has_ttl = live.iter().any(|write| write.expires && Some(write.id) == winner);
    let mut versions = timeline.newest_first().peekable();
    // Only the first of consecutive values with a TTL has a version.
    let current = versions.next_if(|version| {
        Some(version.id) == timeline.current || (has_ttl && version.content == Content::Ttl)
    });
    let value = current.and_then(|current| current.value.as_ref());
    let list = state.table.get(key.as_str());
    let earlier_read = list.and_then(|list| earlier_read(list, value));
    let mut has_gap = current.is_some_and(|current| current.has_gap);
    for version in versions {
        if current.is_some_and(|current| current.content == version.content && current.value == version.value)
        {
            has_gap |= version.has_gap;
            continue;
        }
        let was_returned = match earlier_read {
            Some(Undo::Value(id)) => version.id == id || (value.is_none() && version.value.is_none()),
            Some(_) => version.value.is_none(),
            None => !version.is_lost,
        };
        if !was_returned && !version.is_live() {
            continue;
        }
        has_gap |= list.is_some_and(|list| list.removed.purged_until > version.needed_until());
        return match version.content {
            _ if has_gap => Err(HistoryError::PreviousUnknown { key: key.to_string() }),
            Content::Ttl => Err(HistoryError::PreviousHadTtl { key: key.to_string() }),
            _ => Ok(Some(version)),
        };
    }
    Ok(None)
}

/// Returns the latest result of reads that differs from `value`, if the list has recorded one.
fn earlier_read(list: &List, value: Option<&Value>) -> Option<Undo> {
    let equal = list.versions().iter().filter(|version| value.is_some() && version.value.as_ref() == value);
    let equal_ids: HashSet<u64> = equal.map(|version| version.id).collect();
    let mut undos = list.versions().iter().filter_map(|version| Some(version.arrival?.undo));
    undos.rfind(|undo| match undo {
        Undo::Unchanged => false,
        Undo::Absent => value.is_some(),
        Undo::Value(id) => !equal_ids.contains(id),
    })
}
