//! Keeps the table within its memory limit.
//!
//! When the table is full, an eviction frees an eighth of it, so that the cost per write is small. It first
//! removes the lists of short-lived keys beyond their share, which protects lasting keys from churn. It then
//! shortens the longest lists to a common size, which protects quiet keys from busy ones. Only if that is not
//! enough does it remove other lists, starting with the key that changed least recently.
//!
//! The common size then stays in effect while the table is nearly full. A list of that size drops its oldest version
//! for each new one, so a steady load needs neither further evictions, which visit every list, nor reallocations.

use super::list::VersionList;
use super::table::HistoryTable;
use rumormill_core::Instant;
use std::collections::BTreeMap;

/// The presence events may use the limit divided by this number.
const PRESENCE_DIVISOR: usize = 16;

/// The samples of ages may use the limit divided by this number.
const AGES_DIVISOR: usize = 8;

/// The summary of evicted lists may use the limit divided by this number.
const SUMMARY_DIVISOR: usize = 64;

/// The effect of an eviction.
#[derive(Debug, Default)]
pub(super) struct Evicted {
    /// Number of keys that have lost all of their earlier versions.
    pub(super) key_count: u64,
    /// The time of the latest delete that has been removed.
    pub(super) latest_delete_at: Instant,
}

/// Evicts records if `table` exceeds `bytes_max`. Lists with only metadata may use half of the limit, so that
/// creating many keys does not displace the values that a rollback needs.
pub(super) fn enforce_limit(table: &mut HistoryTable, bytes_max: usize) -> Evicted {
    let mut evicted = Evicted::default();
    let eighth = bytes_max / 8;
    table.unversioned_values.enforce_limit(bytes_max / PRESENCE_DIVISOR);
    table.write_times.enforce_limit(bytes_max / AGES_DIVISOR);
    if table.memory_use.metadata_bytes > 4 * eighth {
        evict_lists(
            table,
            table.memory_use.metadata_bytes - 3 * eighth,
            &VersionList::has_only_metadata,
            &mut evicted,
        );
        table.evicted.enforce_limit(bytes_max / SUMMARY_DIVISOR);
    }
    if table.memory_bytes() > bytes_max {
        // Churn under one prefix must not evict a young key that was deleted by mistake under another.
        let segment = busiest_segment(table);
        let selections: [&dyn Fn(&VersionList) -> bool; 2] =
            [&|list| first_segment(list) == segment, &|_| true];
        for matches in selections {
            if table.memory_bytes() > 7 * eighth + eighth / 2 {
                evict_short_lived_lists(
                    table,
                    table.memory_bytes() - 7 * eighth,
                    eighth,
                    matches,
                    &mut evicted,
                );
                table.evicted.enforce_limit(bytes_max / SUMMARY_DIVISOR);
            }
        }
        if table.memory_bytes() > 7 * eighth + eighth / 2 {
            shorten_lists(table, table.memory_bytes() - 7 * eighth);
        }
        // Evicting lists also frees their authors, so one pass is enough.
        if table.memory_bytes() > 7 * eighth + eighth / 2 {
            evict_lists(table, table.memory_bytes() - 7 * eighth, &|_| true, &mut evicted);
        }
        table.evicted.enforce_limit(bytes_max / SUMMARY_DIVISOR);
    }
    if table.memory_bytes() < 6 * eighth {
        table.list_bytes_max = None;
    }
    evicted
}

/// Frees up to `excess` bytes by removing the oldest lists of the short-lived keys that match. The latest `kept_bytes` of
/// them remain, so that a recent delete can still be undone.
fn evict_short_lived_lists(
    table: &mut HistoryTable,
    excess: usize,
    kept_bytes: usize,
    matches: &dyn Fn(&VersionList) -> bool,
    evicted: &mut Evicted,
) {
    let matches = |list: &VersionList| list.is_short_lived() && matches(list);
    let bytes: usize = table.lists().filter(|list| matches(list)).map(VersionList::memory_bytes).sum();
    if bytes > kept_bytes {
        evict_lists(table, excess.min(bytes - kept_bytes), &matches, evicted);
    }
}

/// Returns the first segment of a key, or an empty string if the key has no slash.
fn first_segment(list: &VersionList) -> &str {
    list.key.as_str().split_once('/').map_or("", |(segment, _)| segment)
}

/// Returns the first segment under which short-lived keys use the most memory.
fn busiest_segment(table: &HistoryTable) -> String {
    let mut bytes_by_segment = BTreeMap::<&str, usize>::new();
    for list in table.lists().filter(|list| list.is_short_lived()) {
        *bytes_by_segment.entry(first_segment(list)).or_default() += list.memory_bytes();
    }
    let busiest = bytes_by_segment.into_iter().max_by_key(|(_, bytes)| *bytes);
    busiest.map_or("", |(segment, _)| segment).to_owned()
}

/// Frees up to `excess` bytes by shortening the largest lists to a common size.
fn shorten_lists(table: &mut HistoryTable, excess: usize) {
    let sizes = table.lists().map(|list| list.memory_bytes_min()..list.memory_bytes());
    let sizes: Vec<_> = sizes.filter(|size| !size.is_empty()).collect();
    if sizes.is_empty() {
        return;
    }
    let freed =
        |cap: usize| -> usize { sizes.iter().map(|size| (cap.max(size.start)..size.end).len()).sum() };
    // Find the largest size that frees enough.
    let mut cap = 0;
    let mut too_large = table.memory_use.bytes + 1;
    while too_large - cap > 1 {
        let middle = cap.midpoint(too_large);
        if freed(middle) >= excess { cap = middle } else { too_large = middle }
    }
    table.list_bytes_max = Some(cap);
    table.update_all(|list| list.shorten(cap));
}

/// Frees at least `excess` bytes by removing the least recently changed of the lists that match.
fn evict_lists(
    table: &mut HistoryTable,
    excess: usize,
    matches: &dyn Fn(&VersionList) -> bool,
    evicted: &mut Evicted,
) {
    let candidates = table.lists().filter(|list| matches(list));
    let mut sizes: Vec<(Instant, usize)> =
        candidates.map(|list| (list.needed_for_rollback_until(), list.memory_bytes())).collect();
    sizes.sort_unstable();
    let mut freed = 0;
    let mut until = Instant::ZERO;
    for (needed_until, bytes) in sizes {
        if freed >= excess {
            break;
        }
        freed += bytes;
        until = needed_until;
    }
    let mut removed = Vec::new();
    table.update_all(|list| {
        if !matches(list) || list.needed_for_rollback_until() > until {
            return;
        }
        if !list.has_only_metadata() {
            evicted.key_count += 1;
        }
        if list.last_write().is_some_and(|last| !last.is_live()) {
            evicted.latest_delete_at = evicted.latest_delete_at.max(list.needed_for_rollback_until());
        }
        removed.push((list.key.clone(), list.needed_for_rollback_until()));
        *list = VersionList::new(list.key.clone(), list.last_dump_number);
    });
    // The order of the table differs between targets.
    removed.sort_unstable();
    for (key, needed_until) in removed {
        table.evicted.insert(key.as_str(), needed_until);
    }
}
