//! Finds the rollouts whose registers have changed, so that the others cost nothing, however many there are.

use crate::plan::RolloutId;
use crate::registers::{PREFIX, PlanRecord, REPORT_PREFIX, keys_under, planned_key, planned_keys};
use rumormill_core::ordered::{Map, Set};
use rumormill_core::store::{ChangeCursor, Key, Store};

/// Returns the keys whose plans may have changed since the last call with `cursor`.
pub(crate) fn changed_plans(cursor: &mut ChangeCursor, store: &Store) -> Set<Key> {
    match store.changed_reserved_keys(cursor) {
        Some(registers) => registers.filter_map(planned_key).collect(),
        None => planned_keys(store, "").into_iter().collect(),
    }
}

/// The latest rollout of each key in one store. It relates reports to keys, because a report names only its rollout.
#[derive(Debug, Clone, Default)]
pub struct PlanIndex {
    cursor: ChangeCursor,
    ids: Map<Key, RolloutId>,
    keys: Map<RolloutId, Key>,
}

/// The changes between two updates of a [`PlanIndex`].
#[derive(Debug, Default)]
pub struct Changes {
    /// The rollouts that have been replaced, or whose plans or reports may have changed.
    pub rollouts: Set<RolloutId>,
    /// Whether a reserved key outside rollouts, such as a purge mark, may have changed.
    pub(crate) has_other_keys: bool,
}

impl PlanIndex {
    /// Reads the changes since the last call.
    pub fn update(&mut self, store: &Store) -> Changes {
        let mut changes = Changes::default();
        match store.changed_reserved_keys(&mut self.cursor) {
            Some(registers) => registers.for_each(|register| self.on_change(register, &mut changes, store)),
            None => {
                changes.has_other_keys = true;
                for register in keys_under(store, PREFIX) {
                    self.on_change(register.as_str(), &mut changes, store);
                }
            }
        }
        changes
    }

    /// Returns the key whose latest rollout is `id`.
    pub fn key(&self, id: RolloutId) -> Option<&Key> {
        self.keys.get(&id)
    }

    fn on_change(&mut self, register: &str, changes: &mut Changes, store: &Store) {
        changes.has_other_keys |= !register.starts_with(PREFIX);
        if let Some(id) = reported_rollout(register) {
            changes.rollouts.insert(id);
        }
        let Some(key) = planned_key(register) else { return };
        if let Some(previous) = self.ids.remove(&key) {
            self.keys.remove(&previous);
            changes.rollouts.insert(previous);
        }
        if let Some(id) = PlanRecord::read_all(store, &key).iter().map(|record| record.plan.id).max() {
            self.ids.insert(key.clone(), id);
            self.keys.insert(id, key);
            changes.rollouts.insert(id);
        }
    }
}

fn reported_rollout(register: &str) -> Option<RolloutId> {
    let (id, _node) = register.strip_prefix(REPORT_PREFIX)?.split_once(':')?;
    RolloutId::parse(id)
}
