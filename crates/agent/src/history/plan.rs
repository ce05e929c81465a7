//! The writes of a rollback, and the planning of the rollback of one key.

use super::error::HistoryError;
use super::list::{RECENT_MAX, VersionList};
use super::state::HistoryState;
use super::timeline::KeyTimeline;
use super::version::{PriorRead, Version, VersionKind, format_id};
use rumormill_api::exact::Json;
use rumormill_api::history::{OverwrittenValue, RollbackChange, RollbackView, SkippedKey};
use rumormill_api::rollouts::{AbortedRollouts, RolloutView};
use rumormill_core::hash::{chain, part};
use rumormill_core::store::{Key, Kind, Value};
use rumormill_core::{Instant, Store};
use rumormill_rollout::LatestChange;
use std::collections::HashMap;

/// One write of a rollback.
#[derive(Debug, Clone)]
pub(crate) struct RollbackStep {
    pub(crate) key: Key,
    /// The value to write, or `None` to delete the key.
    pub(crate) value: Option<Value>,
    /// ID of the restored version.
    restored_version_id: Option<u64>,
    replaced: Option<ReplacedWrite>,
}

/// The write that reads return before a rollback.
#[derive(Debug, Clone)]
struct ReplacedWrite {
    id: u64,
    value: Value,
    has_ttl: bool,
}

#[derive(Debug, Default)]
pub(crate) struct RollbackPlan {
    pub(crate) steps: Vec<RollbackStep>,
    skipped: Vec<SkippedKey>,
    /// The rollouts that the rollback aborts.
    pub(crate) rollouts: Vec<RolloutView>,
}

impl RollbackPlan {
    /// Plans the writes that undo the latest change of a key, which may be a rollout. `state` is `None` if the history
    /// is disabled.
    pub(crate) fn for_latest_change(
        state: Option<&HistoryState>,
        store: &Store,
        key: &Key,
        now: Instant,
    ) -> Result<Self, HistoryError> {
        let to_previous_version = || Self::for_key(state.ok_or(HistoryError::Disabled)?, store, key, None);
        let older_version = || to_previous_version().ok()?.steps.first()?.restored_version_id.map(format_id);
        match LatestChange::of(key, store, now) {
            LatestChange::Write => to_previous_version(),
            LatestChange::RunningRollout => Ok(Self::default()),
            LatestChange::MissingCommit => Err(HistoryError::PreviousUnknown { key: key.to_string() }),
            LatestChange::StoppedRollout => {
                Err(HistoryError::RolloutStopped { key: key.to_string(), older_version: older_version() })
            }
            LatestChange::Repair => {
                Err(HistoryError::Repaired { key: key.to_string(), older_version: older_version() })
            }
        }
    }

    /// Plans the rollback of one key to `version`, or else to the latest version with another value.
    pub(crate) fn for_key(
        state: &HistoryState,
        store: &Store,
        key: &Key,
        version: Option<&str>,
    ) -> Result<Self, HistoryError> {
        require_register(key, store)?;
        for count in [RECENT_MAX, usize::MAX] {
            let timeline = KeyTimeline::latest(state, store, key, count);
            let target = match version {
                Some(id) => {
                    timeline.newest_first().find(|version| version.is_listed() && format_id(version.id) == id)
                }
                None => previous_different_version(&timeline, count, state, store, key)?,
            };
            if let Some(target) = target {
                let mut plan = Self::default();
                plan.add_restore_step(store, key, target.value.as_ref(), Some(target.id));
                return Ok(plan);
            }
        }
        Err(HistoryError::NoSuchVersion { key: key.to_string(), version: version.map(str::to_owned) })
    }

    /// Adds the write that restores the version with this value and ID, unless the key already has the value. A
    /// `value` of `None` deletes the key.
    pub(crate) fn add_restore_step(
        &mut self,
        store: &Store,
        key: &Key,
        value: Option<&Value>,
        version: Option<u64>,
    ) {
        let (live, replaces) = store.register_writes(key);
        let current = live.iter().find(|write| Some(write.id) == replaces);
        // The texts are compared, so that a rollback to a version also repairs the order of its fields.
        let has_value = current.and_then(|write| write.value) == value;
        if !has_value || current.is_some_and(|write| write.expires) {
            self.steps.push(RollbackStep {
                key: key.clone(),
                value: value.cloned(),
                restored_version_id: version,
                replaced: current.and_then(|write| {
                    Some(ReplacedWrite { id: write.id, value: write.value?.clone(), has_ttl: write.expires })
                }),
            });
        }
    }

    /// Lists a key that cannot be restored. `reason` is a [`SkippedKey::reason`].
    pub(crate) fn skip(&mut self, key: &Key, reason: &'static str) {
        let mut skipped = SkippedKey::default();
        skipped.key = key.to_string();
        skipped.reason = reason.to_owned();
        self.skipped.push(skipped);
    }

    /// Returns a hash that changes if the plan or a value that it replaces changes.
    pub(crate) fn hash(&self) -> String {
        let step = |step: &RollbackStep| {
            let replaced_id = step.replaced.as_ref().map(|replaced| replaced.id);
            part(step.key.as_str(), &[step.restored_version_id, replaced_id].map(Option::unwrap_or_default))
        };
        let rollouts = self.rollouts.iter().map(|rollout| part(&rollout.id, &[]));
        format_id(self.steps.iter().map(step).chain(rollouts).fold(0, chain))
    }

    pub(crate) fn view(&self, applied: bool) -> RollbackView {
        let change = |step: &RollbackStep| {
            let mut change = RollbackChange::default();
            change.key = step.key.to_string();
            change.value = step.value.as_ref().map(|value| Json(value.to_raw()));
            change.deleted = step.value.is_none();
            change.binary = matches!(step.value, Some(Value::Bytes(_)));
            change.created = step.replaced.is_none();
            change.replaced = step.replaced.as_ref().map(ReplacedWrite::view);
            change.version = step.restored_version_id.map(format_id);
            change
        };

        let mut view = RollbackView::default();
        view.applied = applied;
        view.plan = self.hash();
        view.changes = self.steps.iter().map(change).collect();
        view.skipped.clone_from(&self.skipped);
        let mut aborted = AbortedRollouts::default();
        aborted.rollouts.clone_from(&self.rollouts);
        view.aborted = Some(aborted);
        view
    }
}

impl ReplacedWrite {
    fn view(&self) -> OverwrittenValue {
        let mut view = OverwrittenValue::new(format_id(self.id), Json(self.value.to_raw()));
        view.binary = matches!(self.value, Value::Bytes(_));
        view.has_ttl = self.has_ttl;
        view
    }
}

/// Fails if the key is a counter, a set or a multi-value register.
pub(crate) fn require_register(key: &Key, store: &Store) -> Result<(), HistoryError> {
    match store.get(key).map(|reading| reading.kind()).find(|kind| *kind != Kind::Register) {
        Some(kind) => Err(HistoryError::NotRegister { key: key.to_string(), kind }),
        None => Ok(()),
    }
}

/// Returns the latest version that differs from the current one. It may have lost a conflict against that one.
fn previous_different_version<'a>(
    timeline: &'a KeyTimeline,
    count_max: usize,
    state: &HistoryState,
    store: &Store,
    key: &Key,
) -> Result<Option<&'a Version>, HistoryError> {
    let (live, winner) = store.register_writes(key);
    let has_ttl = live.iter().any(|write| write.expires && Some(write.id) == winner);
    let mut versions = timeline.newest_first().take(count_max).peekable();
    // Only the first of consecutive values with a TTL has a version.
    let current = versions.next_if(|version| {
        Some(version.id) == timeline.current_version_id || (has_ttl && version.kind == VersionKind::Ttl)
    });
    let value = current.and_then(|current| current.value.as_ref());
    let list = state.table.get(key.as_str());
    let earlier_read = list.and_then(|list| earlier_different_read(list, value));
    let mut has_gap = current.is_some_and(|current| current.has_gap_before);
    for version in versions {
        if current.is_some_and(|current| current.kind == version.kind && version.has_value(value)) {
            has_gap |= version.has_gap_before;
            continue;
        }
        let was_returned = match earlier_read {
            Some(PriorRead::Value(id)) => version.id == id || (value.is_none() && version.value.is_none()),
            Some(_) => version.value.is_none(),
            None => !version.has_lost_conflict,
        };
        if !was_returned && !version.is_live() {
            continue;
        }
        has_gap |=
            list.is_some_and(|list| list.removal_cutoffs.purged_until > version.affected_reads_until());
        return match version.kind {
            _ if has_gap => Err(HistoryError::PreviousUnknown { key: key.to_string() }),
            VersionKind::Ttl => Err(HistoryError::PreviousHadTtl { key: key.to_string() }),
            _ => Ok(Some(version)),
        };
    }
    Ok(None)
}

/// Returns the latest result of reads that differs from `value`, if the list has recorded one.
fn earlier_different_read(list: &VersionList, value: Option<&Value>) -> Option<PriorRead> {
    // The versions are compared only as far back as the search needs them.
    let mut uncompared = list.versions().iter().rev();
    let mut is_equal_by_id = HashMap::new();
    let mut is_equal = |id: u64| {
        while !is_equal_by_id.contains_key(&id)
            && let Some(version) = uncompared.next()
        {
            *is_equal_by_id.entry(version.id).or_default() |= value.is_some() && version.has_value(value);
        }
        is_equal_by_id.get(&id) == Some(&true)
    };
    let mut undos = list.versions().iter().filter_map(|version| Some(version.arrival?.prior_read));
    undos.rfind(|undo| match undo {
        PriorRead::Unchanged => false,
        PriorRead::Absent => value.is_some(),
        PriorRead::Value(id) => !is_equal(*id),
    })
}
