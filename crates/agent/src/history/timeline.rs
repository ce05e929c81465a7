//! The versions of keys as listings show them: the recorded versions together with the live writes in the store.

use super::state::HistoryState;
use super::version::{Author, PriorRead, Version, VersionKind};
use rumormill_api::history::{ChangeCounts, ChangeList, VersionState, VersionView};
use rumormill_core::sort::sort_by;
use rumormill_core::store::{Key, Value};
use rumormill_core::{NodeId, Store};
use std::cmp::Reverse;
use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::Arc;

/// The versions of a key with their values. Those that reads returned are in the order in which they did, and the
/// others are placed by their timestamps.
#[derive(Debug)]
pub(super) struct KeyTimeline {
    versions: Vec<Version>,
    /// ID of the current version, which may be a delete.
    pub(super) current_version_id: Option<u64>,
}

impl KeyTimeline {
    /// Returns the timeline of `key`, with the recorded versions that `is_wanted` selects and all live values.
    pub(super) fn new(
        state: &HistoryState,
        store: &Store,
        key: &Key,
        is_wanted: impl Fn(&Version) -> bool,
    ) -> Self {
        Self::from_position(state, store, key, 0, is_wanted)
    }

    /// Returns a timeline with at least the latest `count` listed versions. Its cost does not depend on the earlier ones.
    pub(super) fn latest(state: &HistoryState, store: &Store, key: &Key, count: usize) -> Self {
        // A version that has changed reads is placed after all that were recorded before it.
        let mut ids = HashSet::new();
        let start = state.table.get(key.as_str()).and_then(|list| {
            list.versions().iter().rposition(|version| {
                let counts = version.is_listed() && !version.is_live() && has_changed_reads(version);
                counts && ids.insert(version.id) && ids.len() > count
            })
        });
        Self::from_position(state, store, key, start.unwrap_or(0), |_| true)
    }

    /// Ignores the versions before the position `start` in the key's list, unless the store has their writes.
    fn from_position(
        state: &HistoryState,
        store: &Store,
        key: &Key,
        start: usize,
        is_wanted: impl Fn(&Version) -> bool,
    ) -> Self {
        let (live, winner) = store.register_writes(key);
        let list = state.table.get(key.as_str());
        let later = list.into_iter().flat_map(|list| list.versions().range(start..));
        let earlier = live
            .iter()
            .filter(|write| start > 0 && !later.clone().rev().any(|version| version.id == write.id));
        let earlier: Vec<&Version> = earlier.filter_map(|write| list?.find(write.id)).collect();
        let recorded = earlier.into_iter().chain(later).filter(|version| version.kind != VersionKind::Marker);
        // A write arrives twice if a crash has removed it from the store.
        let mut ids = HashSet::new();
        let mut versions: Vec<Version> = Vec::new();
        for version in recorded.clone().rev() {
            let is_in_store = live.iter().any(|write| write.id == version.id);
            let is_kept = is_in_store || (!version.is_live() && is_wanted(version));
            if is_kept && ids.insert(version.id) {
                versions.push(version.clone());
            }
        }
        versions.reverse();
        for write in live.iter().filter(|write| !write.expires) {
            let is_lost = winner.is_some_and(|winner| winner != write.id);
            if is_lost && state.is_purged(key.as_str(), write) {
                versions.retain(|version| version.id != write.id);
                continue;
            }
            if write.value.is_some() && ids.insert(write.id) {
                let author = Arc::new(Author { writer: Some(write.writer.clone()), token_name: None });
                versions.push(Version::new(write, author));
            }
            if let Some(version) = versions.iter_mut().rfind(|version| version.id == write.id) {
                version.value = write.value.cloned();
                version.has_lost_conflict = is_lost;
            }
        }
        let order = skew_corrected_stamps_by_id(recorded.clone());
        let sort_key = |version: &Version| order.get(&version.id).copied().unwrap_or(version.written_at_us);
        sort_by(&mut versions, |a, b| sort_key(a).cmp(&sort_key(b)));
        let last = recorded.max_by_key(|version| sort_key(version));
        let deleted = last.filter(|last| last.kind == VersionKind::Delete);
        Self { versions, current_version_id: winner.or(deleted.map(|last| last.id)) }
    }

    /// Returns the current version, followed by the others from newest to oldest.
    pub(super) fn newest_first(&self) -> impl Iterator<Item = &Version> {
        let is_current = |version: &&Version| Some(version.id) == self.current_version_id;
        let others = self.versions.iter().rev().filter(move |version| !is_current(version));
        self.versions.iter().rfind(is_current).into_iter().chain(others)
    }

    fn view(&self, state: &HistoryState, key: &Key, version: &Version) -> VersionView {
        let local_us = version.arrival.and_then(|arrival| state.coverage.to_wall_us(arrival.at));
        version.view(key.as_str(), Some(version.id) == self.current_version_id, local_us)
    }
}

fn has_changed_reads(version: &Version) -> bool {
    version.arrival.is_some_and(|arrival| arrival.prior_read != PriorRead::Unchanged)
}

/// Returns a later timestamp for each version that changed reads after a version from a clock that was ahead.
fn skew_corrected_stamps_by_id<'a>(recorded: impl Iterator<Item = &'a Version>) -> HashMap<u64, u64> {
    let mut raised = HashMap::new();
    let mut latest_us = 0;
    for version in recorded {
        if has_changed_reads(version) && version.written_at_us < latest_us {
            raised.insert(version.id, latest_us);
        }
        latest_us = latest_us.max(version.written_at_us);
    }
    raised
}

/// Returns up to `limit` versions of `key`, starting with the current one.
pub(crate) fn key_versions(state: &HistoryState, store: &Store, key: &Key, limit: usize) -> Vec<VersionView> {
    let timeline = KeyTimeline::latest(state, store, key, limit);
    let versions = timeline.newest_first().filter(|version| version.is_listed()).take(limit);
    versions.map(|version| timeline.view(state, key, version)).collect()
}

/// A write of a key, or the start of a period in which the key had a TTL.
#[derive(Debug)]
pub(crate) struct KeyWrite {
    pub(crate) id: u64,
    /// `None` for a delete, or for a value with a TTL.
    pub(crate) value: Option<Value>,
    pub(crate) is_delete: bool,
    pub(crate) is_creation: bool,
    /// Whether writes may be missing directly before this one.
    pub(crate) has_gap_before: bool,
    pub(crate) state: VersionState,
    /// The time on the writer's clock.
    pub(crate) written_at_us: u64,
    pub(crate) node: Option<NodeId>,
    pub(crate) token_name: Option<String>,
}

/// Returns all known writes of `key`, from the oldest to the current one.
pub(crate) fn key_writes(state: &HistoryState, store: &Store, key: &Key) -> Vec<KeyWrite> {
    let timeline = KeyTimeline::new(state, store, key, |_| true);
    let purged_until = state.table.get(key.as_str()).map(|list| list.removal_cutoffs.purged_until);
    let mut writes: Vec<KeyWrite> = Vec::new();
    for version in timeline.newest_first() {
        // A purge can keep a version, and remove one that followed it.
        if let Some(next) = writes.last_mut() {
            next.has_gap_before |= purged_until > Some(version.affected_reads_until());
        }
        writes.push(KeyWrite {
            id: version.id,
            value: version.value.clone(),
            is_delete: matches!(version.kind, VersionKind::Delete | VersionKind::UnrecordedDelete(_)),
            is_creation: version.is_creation,
            has_gap_before: version.has_gap_before,
            state: version.state(Some(version.id) == timeline.current_version_id),
            written_at_us: version.written_at_us,
            node: version.author.writer.as_ref().map(|writer| writer.node.clone()),
            token_name: version.author.token_name.as_deref().map(str::to_owned),
        });
    }
    writes.reverse();
    writes
}

/// Returns the latest versions under `prefix` before `before_us`.
pub(crate) fn recent_changes(
    state: &HistoryState,
    store: &Store,
    prefix: &str,
    before_us: u64,
    limit: usize,
) -> ChangeList {
    let is_candidate = |version: &Version| version.written_at_us < before_us && version.is_listed();
    let mut times: Vec<(u64, &Key)> = Vec::new();
    for list in state.table.lists_under(prefix) {
        let versions = list.versions().iter().filter(|version| is_candidate(version));
        times.extend(versions.map(|version| (version.written_at_us, &list.key)));
    }
    let has_more = times.len() > limit;
    let mut from_us = 0;
    if has_more {
        let (_, (at_us, _), _) = times.select_nth_unstable_by_key(limit - 1, |(at_us, _)| Reverse(*at_us));
        from_us = *at_us;
    }
    let is_wanted = |version: &Version| is_candidate(version) && version.written_at_us >= from_us;
    let keys: BTreeSet<&Key> =
        times.iter().filter(|(at_us, _)| *at_us >= from_us).map(|(_, key)| *key).collect();
    let mut changes = Vec::new();
    for key in keys {
        let timeline = KeyTimeline::new(state, store, key, is_wanted);
        let versions = timeline.versions.iter().filter(|version| is_wanted(version));
        changes.extend(versions.map(|version| timeline.view(state, key, version)));
    }
    sort_by(&mut changes, |a, b| b.at_us.cmp(&a.at_us));
    let mut list = ChangeList::default();
    list.enabled = true;
    list.since_us = state.coverage.recorded_since_us();
    list.changes = changes;
    list.next_before_us = has_more.then_some(from_us);
    list
}

/// Returns the time of the first recorded version of `key` after `after_us`.
pub(crate) fn first_write_after(state: &HistoryState, key: &Key, after_us: u64) -> Option<u64> {
    let versions = state.table.get(key.as_str())?.versions().iter().filter(|version| version.is_listed());
    versions.map(|version| version.written_at_us).filter(|at_us| *at_us > after_us).min()
}

/// Counts the versions of the hour that ends with the minute of `wall_us`.
pub(crate) fn count_changes(state: &HistoryState, wall_us: u64) -> ChangeCounts {
    const MINUTE_US: u64 = 60_000_000;
    const MINUTES: u64 = 60;
    let first_minute = (wall_us / MINUTE_US + 1).saturating_sub(MINUTES);
    let mut response = ChangeCounts::default();
    response.enabled = true;
    response.since_us = state.coverage.recorded_since_us();
    response.start_us = first_minute * MINUTE_US;
    response.counts = vec![0; MINUTES as usize];
    for version in state.table.lists().flat_map(|list| list.versions()).filter(|version| version.is_listed())
    {
        if let Some(index @ 0..MINUTES) = (version.written_at_us / MINUTE_US).checked_sub(first_minute) {
            response.counts[index as usize] += 1;
        }
    }
    response
}

/// The latest recorded change of a key, without its value.
pub(crate) struct ChangeSummary<'a> {
    pub(crate) key: &'a Key,
    /// Number of later writes that have repeated the value.
    pub(crate) repeat_count: usize,
    /// The time on the writer's clock.
    pub(crate) written_at_us: u64,
    /// The time on this node's clock.
    pub(crate) arrived_at_us: u64,
    pub(crate) is_creation: bool,
}

/// Returns the latest change of each key whose arrival is recorded, in an arbitrary order.
pub(crate) fn latest_changes<'a>(
    state: &'a HistoryState,
    store: &Store,
) -> impl Iterator<Item = ChangeSummary<'a>> {
    state.table.lists().filter_map(move |list| {
        let mut versions =
            list.versions().iter().rev().filter(|version| version.is_listed() && !version.has_lost_conflict);
        let mut version = versions.next()?;
        let mut repeat_count = 0;
        for earlier in versions {
            if version.has_gap_before || !earlier.has_value(store.register(&list.key)) {
                break;
            }
            version = earlier;
            repeat_count += 1;
        }
        Some(ChangeSummary {
            key: &list.key,
            repeat_count,
            written_at_us: version.written_at_us,
            arrived_at_us: state.coverage.to_wall_us(version.arrival?.at)?,
            is_creation: version.is_creation,
        })
    })
}
