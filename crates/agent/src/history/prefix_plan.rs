//! Plans the rollback of a prefix.
//!
//! A key's value at the target time is in the undo record of its first change after that time. A key
//! without such a change still has that value. Neither timestamps nor conflicts matter.

use super::error::HistoryError;
use super::list::VersionList;
use super::obstacles::{RefusalCause, RollbackObstacles};
use super::plan::RollbackPlan;
use super::state::HistoryState;
use super::version::{PriorRead, VersionKind};
use crate::keys::reserved::is_reserved;
use rumormill_api::history::PrefixRollback;
use rumormill_core::store::{Key, Kind, Reading};
use rumormill_core::{Instant, Store};
use std::collections::BTreeSet;

/// Maximum number of keys from each of the store and the history's indexes that one call to the agent examines.
const ENTRIES_PER_CALL: usize = 1_000;

/// The planning of a prefix rollback, which proceeds in slices of keys.
#[derive(Debug)]
pub(crate) struct PrefixRollbackPlanner {
    prefix: String,
    target_unix_us: u64,
    is_forced: bool,
    /// The target in history time, unless the history does not cover it.
    target_history_time: Option<Instant>,
    /// The last key that has been examined.
    last_examined_key: Option<Key>,
    plan: RollbackPlan,
    obstacles: RollbackObstacles,
}

impl PrefixRollbackPlanner {
    pub(crate) fn new(request: &PrefixRollback, state: &HistoryState) -> Self {
        let target = state.coverage.resolve_wall_time(request.to_us).ok();
        Self {
            prefix: request.prefix.clone(),
            target_unix_us: request.to_us,
            is_forced: request.force,
            target_history_time: target,
            last_examined_key: None,
            plan: RollbackPlan::default(),
            obstacles: RollbackObstacles::new(target),
        }
    }

    /// Examines the next slice of keys. Returns `true` if keys remain.
    pub(crate) fn examine_next_keys(&mut self, state: &HistoryState, store: &Store) -> bool {
        let start = self.last_examined_key.as_ref().map_or(self.prefix.as_str(), Key::as_str);
        let slices = [
            self.next_key_batch(store.iter_from(start).map(|entry| entry.key)),
            self.next_key_batch(state.table.keys_from(start).cloned()),
            self.next_key_batch(state.table.unversioned_values.keys_from(start)),
        ];
        let last = slices.iter().filter_map(|keys| keys.get(ENTRIES_PER_CALL - 1)).min().cloned();
        let keys: BTreeSet<Key> = slices.into_iter().flatten().collect();
        for key in keys.iter().take_while(|key| last.as_ref().is_none_or(|last| *key <= last)) {
            if !is_reserved(key.as_str()) {
                self.plan_key(state, store, key);
            }
        }
        self.last_examined_key = last;
        self.last_examined_key.is_some()
    }

    fn next_key_batch(&self, keys: impl Iterator<Item = Key>) -> Vec<Key> {
        let keys = keys.take_while(|key| key.as_str().starts_with(&self.prefix));
        keys.filter(|key| Some(key) != self.last_examined_key.as_ref()).take(ENTRIES_PER_CALL).collect()
    }

    /// Returns the plan, unless the node does not know the state at the target time.
    pub(crate) fn finish(mut self, state: &HistoryState) -> Result<RollbackPlan, HistoryError> {
        if let Some((key, until)) = state.table.evicted.latest_under(&self.prefix) {
            self.obstacles.refuse_range(Instant::ZERO..until, || RefusalCause::Evicted(key.to_owned()));
        }
        // Lags come last, so that a refusal suggests `force` only if that helps.
        if !self.is_forced {
            for lag in state.table.lag_periods.iter().filter(|lag| lag.affects(&self.prefix)) {
                self.obstacles
                    .refuse_range(lag.since..lag.until, || RefusalCause::Behind(lag.late_writer.clone()));
            }
        }
        self.obstacles.check(&state.coverage, self.target_unix_us)?;
        Ok(self.plan)
    }

    fn plan_key(&mut self, state: &HistoryState, store: &Store, key: &Key) {
        let mut current = CurrentRegister::Absent;
        for reading in store.get(key) {
            current = match reading {
                Reading::Register { expires: None, .. } => CurrentRegister::Value,
                Reading::Register { .. } => CurrentRegister::Ttl,
                other => return self.plan.skip(key, no_history_reason(other.kind())),
            };
        }
        let list = state.table.get(key.as_str());
        if let Some(list) = list {
            self.add_obstacles(state, list, current);
        }
        let Some(target) = self.target_history_time else { return };
        if list.is_some_and(|list| target < list.removal_cutoffs.purged_until) {
            return self.plan.skip(key, "purged");
        }
        let change = list.and_then(|list| Some((list, list.first_change_after(target)?)));
        match change {
            Some((list, (position, PriorRead::Value(id)))) => {
                self.restore_value(state, store, list, position, id)
            }
            None if current == CurrentRegister::Value => {}
            _ => match state.table.unversioned_values.kind_removed_after(key.as_str(), target) {
                _ if current == CurrentRegister::Ttl => {
                    self.plan.skip(key, no_history_reason(Kind::Register))
                }
                Some(kind) => self.plan.skip(key, no_history_reason(kind)),
                None => {
                    let delete =
                        change.and_then(|(list, (position, _))| last_delete_id_before(list, position));
                    self.plan.add_restore_step(store, key, None, delete);
                }
            },
        }
    }

    /// Restores the value `id`, which reads returned until the version at `position` arrived.
    fn restore_value(
        &mut self,
        state: &HistoryState,
        store: &Store,
        list: &VersionList,
        position: usize,
        id: u64,
    ) {
        let key = &list.key;
        let (live, winner) = store.register_writes(key);
        if let Some(write) = live.iter().find(|write| write.id == id) {
            if winner != Some(id) && state.is_purged(key.as_str(), write) {
                return self.plan.skip(key, "purged");
            }
            return self.plan.add_restore_step(store, key, write.value, Some(id));
        }
        match list.find(id).and_then(|version| version.value.as_ref()) {
            Some(value) => self.plan.add_restore_step(store, key, Some(value), Some(id)),
            None => {
                let until = list.versions()[position].affected_reads_until();
                self.obstacles.refuse_range(Instant::ZERO..until, || RefusalCause::Evicted(key.to_string()));
            }
        }
    }

    /// Adds the times for which `list` does not show the state of its key. They do not depend on the target.
    fn add_obstacles(&mut self, state: &HistoryState, list: &VersionList, current: CurrentRegister) {
        let key = &list.key;
        // For earlier times, the key is skipped.
        let start = list.removal_cutoffs.purged_until;
        let evicted = || RefusalCause::Evicted(key.to_string());
        self.obstacles.refuse_range(start..list.removal_cutoffs.evicted_until, evicted);
        let presence_evicted_until = state.table.unversioned_values.evicted.evicted_until(key.as_str());
        let mut last_change = start;
        for version in list.versions() {
            let Some(arrival) = version.arrival else { continue };
            if arrival.prior_read == PriorRead::Absent && current == CurrentRegister::Value {
                // The key may have had a value without a history, in which case it must not be deleted.
                self.obstacles.refuse_range(last_change..arrival.at.min(presence_evicted_until), evicted);
            }
            if arrival.prior_read != PriorRead::Unchanged {
                last_change = last_change.max(arrival.at);
            }
        }
    }
}

/// The register that a key has now.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum CurrentRegister {
    Absent,
    Value,
    Ttl,
}

/// Returns the ID of the delete that last changed reads before the version at `position`.
fn last_delete_id_before(list: &VersionList, position: usize) -> Option<u64> {
    let mut earlier = list.versions().range(..position);
    let last = earlier
        .rfind(|version| version.arrival.is_some_and(|arrival| arrival.prior_read != PriorRead::Unchanged))?;
    (last.kind == VersionKind::Delete).then_some(last.id)
}

/// Returns the reason with which a plan lists a value that has no history.
fn no_history_reason(kind: Kind) -> &'static str {
    match kind {
        Kind::Register => "ttl",
        Kind::Counter => "counter",
        Kind::MultiValue => "multi-value",
        Kind::Set => "set",
    }
}
