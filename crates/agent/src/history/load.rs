//! Loads the history when a node starts, and checks it against the store.
//!
//! The file receives each batch before the store commits the same changes. After a crash, one of the last
//! checkpoints therefore matches the store, and the history continues from there. If none matches, as after a power
//! failure, the history keeps its versions but no longer covers any earlier time.

use super::file::{self, HistoryFileContents};
use super::frame::SavedFrame;
use super::purge::{PurgeMarks, assumed_known_purge_us};
use super::record::HistoryRecord;
use super::recorder::{History, ReadClock};
use super::state::{HistorySettings, HistoryState, unversioned_value_hash};
use super::version::{Author, Version, VersionKind, is_value_without_ttl};
use crate::LOG_TARGET;
use crate::files::Files;
use rumormill_core::Store;
use rumormill_core::store::{Key, Reading};
use std::collections::BTreeMap;
use std::sync::Arc;
use tracing::warn;

/// Number of frames by which the file can be ahead of the store: the batch of an unfinished commit, and the last
/// batch of a shutdown.
const FRAMES_AHEAD_MAX: usize = 2;

/// Attaches a history to `store`, continuing the one in `directory`. If the history is disabled, removes its file
/// instead. Blocks on file I/O.
pub(crate) fn open_history(
    store: &mut Store,
    directory: Option<&dyn Files>,
    settings: HistorySettings,
    clock: ReadClock,
) -> Option<Arc<History>> {
    if settings.bytes_max == 0 {
        if let Some(Err(error)) = directory.map(file::remove_history_file) {
            warn!(target: LOG_TARGET, %error, "failed to remove the history file; delete history.log in the data directory");
        }
        return None;
    }
    let now = clock();
    let wall_us = store.unix(now).as_micros();
    let mut state = HistoryState::new(settings, wall_us);
    state.purge_marks = PurgeMarks::from_store(store);
    state.store_hash = registers_hash(store) ^ unversioned_values_hash(store);
    if let Some(directory) = directory {
        let problem = match directory.read(file::FILE) {
            Ok(None) => None,
            Ok(Some(bytes)) => load_file(&mut state, &bytes, store, wall_us).err().map(str::to_owned),
            Err(error) => Some(error.to_string()),
        };
        if let Some(error) = problem {
            let directory = directory.path().display();
            warn!(target: LOG_TARGET, %directory, %error, "failed to read part of the history; continuing without it");
        }
    }
    apply_purge_marks(&mut state);
    state.expire_if_due();
    // The first batch rewrites the file, without the frames that the store does not have.
    state.journal.removal_count += 1;
    let history = Arc::new(History::new(state, clock, now));
    store.set_recorder(history.clone());
    Some(history)
}

impl History {
    /// Continues with a store that has replaced the recorded one. As after a power failure, the history keeps its versions
    /// but no longer covers any earlier time.
    pub(crate) fn on_store_replaced(&self, store: &Store) {
        let state = &mut *self.lock_and_advance();
        state.purge_marks = PurgeMarks::from_store(store);
        state.store_hash = registers_hash(store) ^ unversioned_values_hash(store);
        state.coverage.restart_unrecorded();
        state.is_coverage_unsaved = true;
        reconcile_with_store(state, store, state.coverage.unstepped_wall_us_at(state.coverage.now()));
        apply_purge_marks(state);
        // No record describes this change, so the file must not continue.
        state.journal.pause_until_snapshot();
        state.journal.removal_count += 1;
    }
}

/// Loads the intact part of a file. Fails if that is not all of it.
fn load_file(
    state: &mut HistoryState,
    bytes: &[u8],
    store: &Store,
    wall_us: u64,
) -> Result<(), &'static str> {
    let HistoryFileContents { is_format_1, frames, is_damaged } = HistoryFileContents::parse(bytes);
    let are_records_valid = if is_format_1 {
        load_format_1(state, &frames, store)
    } else {
        load_format_2(state, &frames, store, wall_us)
    };
    if is_damaged || !are_records_valid {
        return Err("the file is truncated or damaged, or has an unknown format");
    }
    Ok(())
}

/// Applies the records in `frames`. Returns `true` if all were valid.
fn load_format_2(state: &mut HistoryState, frames: &[SavedFrame<'_>], store: &Store, wall_us: u64) -> bool {
    let mut last_frames = frames.iter().rev().take(FRAMES_AHEAD_MAX + 1);
    let ahead = last_frames.position(|frame| frame.checkpoint.store_hash == state.store_hash);
    let frames = &frames[..frames.len() - ahead.unwrap_or(0)];
    let Some(last) = frames.last() else { return true };
    let mut are_valid = true;
    for (number, frame) in frames.iter().enumerate() {
        // The first frame is a snapshot, whose lists must be complete before any is evicted.
        let apply = if number == 0 { apply_saved_record } else { apply_appended_record };
        let read = frame.for_each_record(HistoryRecord::version_mut, |key, record| apply(state, key, record));
        if read.is_none() {
            are_valid = false;
            break;
        }
    }
    state.coverage.resume_after_restart(last.checkpoint.at, wall_us);
    if ahead.is_none() || !are_valid {
        state.coverage.mark_past_unrecorded();
        reconcile_with_store(state, store, wall_us);
    }
    state.enforce_limit();
    are_valid
}

/// Loads the versions in a file of 0.2.0. Returns `true` if all were valid. The file has no arrival times, so it
/// covers no period. The versions took less memory in 0.2.0, so they can exceed the limit until the next change.
fn load_format_1(state: &mut HistoryState, frames: &[SavedFrame<'_>], store: &Store) -> bool {
    let mut lists: BTreeMap<String, Vec<Version>> = BTreeMap::new();
    let mut add = |key: &str, version: Version| {
        if !matches!(version.kind, VersionKind::UnrecordedDelete(_)) {
            insert_by_time(lists.entry(key.to_owned()).or_default(), version);
        }
    };
    let are_valid =
        frames.iter().all(|frame| frame.for_each_record(|version| Some(version), &mut add).is_some());
    for (key, versions) in lists {
        let until_us = state.purge_marks.purged_until_us(&key);
        for mut version in versions {
            version.purge_known_to_writer_us = assumed_known_purge_us(version.written_at_us, until_us);
            apply_saved_record(state, &key, HistoryRecord::Added(version));
        }
    }
    let is_current = frames.last().is_some_and(|last| last.checkpoint.store_hash == registers_hash(store));
    if !is_current || !are_valid {
        reconcile_with_store(state, store, state.coverage.recorded_since_us());
    }
    are_valid
}

/// Inserts a version of format 1, in which a later record with the same ID and time replaces an earlier one.
fn insert_by_time(versions: &mut Vec<Version>, version: Version) {
    let start = versions.partition_point(|other| other.written_at_us < version.written_at_us);
    let end = versions.partition_point(|other| other.written_at_us <= version.written_at_us);
    match versions[start..end].iter_mut().find(|other| other.id == version.id) {
        Some(known) => *known = version,
        None => versions.insert(end, version),
    }
}

fn apply_saved_record(state: &mut HistoryState, key: &str, mut record: HistoryRecord) {
    if let Some(version) = record.version_mut() {
        version.author = state.table.intern_author(Author::clone(&version.author));
    }
    state.apply(key, record);
}

/// Applies a record that follows the snapshot, and evicts as the running node did. The file does not record evictions, and
/// its records take several times their size in memory.
fn apply_appended_record(state: &mut HistoryState, key: &str, mut record: HistoryRecord) {
    if let HistoryRecord::Coverage(saved) = &mut record {
        // The running node may not have evicted the same deletes.
        saved.deletes_complete_since =
            saved.deletes_complete_since.max(state.coverage.deletes_complete_since);
    }
    apply_saved_record(state, key, record);
    state.enforce_limit();
}

/// Corrects the lists after the store has changed without the history.
fn reconcile_with_store(state: &mut HistoryState, store: &Store, wall_us: u64) {
    let now = state.coverage.now();
    let unknown = state.table.intern_author(Author::default());
    state.table.update_all(|list| {
        let (live, winner) = store.register_writes(&list.key);
        let last = list.last_write().cloned();
        list.remove_with_gap(|version| version.is_live() && live.iter().all(|write| write.id != version.id));
        // A value in the store without a record is listed after a gap. A deleted key needs the same.
        let Some(last) = last else { return };
        if winner.is_some() || list.is_empty() {
            return;
        }
        if last.kind == VersionKind::Value {
            let at_us = wall_us.max(last.written_at_us.saturating_add(1));
            let delete = Version::without_value(!last.id, unknown.clone(), at_us, VersionKind::Delete);
            list.push(
                Version {
                    retention_start: now,
                    purge_known_to_writer_us: last.purge_known_to_writer_us,
                    ..delete
                },
                None,
            );
        }
        list.mark_gap();
    });
}

/// Removes the purged versions. The file can contain some, and does not record the removal of the others.
fn apply_purge_marks(state: &mut HistoryState) {
    let mut conflicts: Vec<Key> = Vec::new();
    state.table.update_all(|list| {
        let until_us = state.purge_marks.purged_until_us(list.key.as_str());
        list.purge(until_us);
        if until_us > 0 {
            conflicts.push(list.key.clone());
        }
    });
    state.keys_with_purged_conflicts.extend(conflicts);
}

/// Returns the XOR of the IDs of the store's register values without a TTL.
fn registers_hash(store: &Store) -> u64 {
    let writes = store.register_writes_from("").filter(|(_, write)| is_value_without_ttl(write));
    writes.fold(0, |hash, (_, write)| hash ^ write.id)
}

/// Returns the XOR of the hashes of the store's values that have no history.
fn unversioned_values_hash(store: &Store) -> u64 {
    let entries =
        store.iter().filter(|entry| !matches!(entry.reading, Reading::Register { expires: None, .. }));
    entries.fold(0, |hash, entry| hash ^ unversioned_value_hash(entry.key.as_str(), entry.reading.kind()))
}
