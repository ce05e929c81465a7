//! Finds the values that a merge has replaced.
//!
//! A restore makes new writes, so the backup's value of a register wins against a held node's, even if that was written after the
//! backup. The loser stays in every store until the key is written again, so any member can list it.

use super::epoch::Epoch;
use crate::keys::reserved::is_reserved;
use rumormill_api::held::{ReplacedValue, ReplacedValues};
use rumormill_core::Store;
use rumormill_core::store::Key;

/// Maximum number of keys that one page examines, which takes a few milliseconds.
const PAGE_KEYS_MAX: usize = 2_000;

pub(super) fn list_replaced(after: &str, epoch: &Epoch, store: &Store) -> ReplacedValues {
    let following = store.keys_from(after).filter(|key| key.as_str() != after);
    let keys: Vec<Key> = following.take(PAGE_KEYS_MAX).collect();
    let mut page = ReplacedValues::default();
    if keys.len() == PAGE_KEYS_MAX {
        page.next = keys.last().map(Key::to_string);
    }
    let client_keys = keys.iter().filter(|key| !is_reserved(key.as_str()));
    page.values = client_keys.filter_map(|key| replaced_value(key, epoch, store)).collect();
    page
}

/// Returns the latest old value of a register, if a different value of the rebuilt cluster hides it.
fn replaced_value(key: &Key, epoch: &Epoch, store: &Store) -> Option<ReplacedValue> {
    let (writes, winner_id) = store.register_writes(key);
    let winner = writes.iter().find(|write| Some(write.id) == winner_id)?;
    let old_values =
        writes.iter().filter(|write| write.value.is_some() && epoch.is_preceded_by(write.writer));
    let latest = old_values.max_by_key(|write| write.stamp_us)?;
    if epoch.is_preceded_by(winner.writer) || latest.value?.is_equivalent(winner.value?) {
        return None;
    }
    Some(ReplacedValue::new(key.to_string(), latest.writer.node.clone(), latest.stamp_us))
}
