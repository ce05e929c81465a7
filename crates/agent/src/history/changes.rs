//! Turns the store's changes into records.

use super::list::RECENT_MAX;
use super::notes::{CollectedDelete, WriteMetadata};
use super::purge::{assumed_known_purge_us, known_purge_us_of_unrecorded_write};
use super::record::HistoryRecord;
use super::state::HistoryState;
use super::version::{
    Author, PreviousVersion, PriorRead, Version, VersionArrival, VersionKind, is_value_without_ttl,
};
use crate::keys::reserved::is_reserved;
use rumormill_core::Instant;
use rumormill_core::store::{ChangeSource, Key, KeyRange, RegisterChange, RegisterWrite};

/// Records a change of a register.
pub(super) fn on_change(state: &mut HistoryState, change: &RegisterChange<'_>) {
    for write in change.added().chain(change.removed()).filter(is_value_without_ttl) {
        state.store_hash ^= write.id;
    }
    if is_reserved(change.key) {
        for write in change.removed() {
            state.purge_marks.remove(change.key, &write);
        }
        for write in change.added() {
            if let Some(subject) = state.purge_marks.add(change.key, &write) {
                state.on_purge_mark(&subject);
            }
        }
        return;
    }
    let mut recorder = KeyRecorder::new(state, change.key, change.now_us);
    let records = recorder.build_records(change);
    let has_mark = recorder.purged_until_us > 0;
    recorder.store_records(records);
    if has_mark && change.before.is_some() && change.source != ChangeSource::Local {
        state.keys_with_purged_conflicts.extend(Key::new(change.key));
    }
}

/// Records the deletes in `range` of keys that were created and deleted without this node receiving either write.
pub(super) fn record_unseen_deletes(state: &mut HistoryState, range: KeyRange<'_>, now_us: u64) {
    let deletes = std::mem::take(&mut state.received_notes.deletes);
    if !state.coverage.has_recorded_period() {
        return;
    }
    note_missed_deletes(state, now_us);
    for (key, delete) in deletes {
        let mut recorder = KeyRecorder::new(state, &key, now_us);
        if range.ends_before(&key) || recorder.is_recent_version(delete.write_id) {
            continue;
        }
        let has_gap =
            !matches!(delete.note.previous, PreviousVersion::Id(id) if recorder.is_recent_version(id));
        let version = recorder.noted_delete_version(delete, has_gap);
        recorder.store_records([HistoryRecord::Added(version)]);
    }
}

/// Records that deletes up to `at_us` may be missing, unless the sender's notes cover them.
fn note_missed_deletes(state: &mut HistoryState, at_us: u64) {
    let until_us =
        state.received_notes.deletes_complete_since_us.map_or(at_us, |since_us| since_us.min(at_us));
    let coverage = &mut state.coverage;
    let until = coverage.history_time_of_wall_clock(until_us).min(coverage.now());
    if until > coverage.deletes_complete_since {
        coverage.deletes_complete_since = until;
        state.is_coverage_unsaved = true;
    }
}

/// Builds and stores the records of one change.
struct KeyRecorder<'a> {
    state: &'a mut HistoryState,
    key: &'a str,
    now: Instant,
    now_us: u64,
    /// The latest purge mark of the key.
    purged_until_us: u64,
    /// The timestamp of the latest value without a TTL that the change has removed.
    replaced_value_stamp_us: Option<u64>,
}

impl<'a> KeyRecorder<'a> {
    fn new(state: &'a mut HistoryState, key: &'a str, now_us: u64) -> Self {
        let now = state.advance_to_wall_clock(now_us);
        let until_us = state.purge_marks.purged_until_us(key);
        Self { state, key, now, now_us, purged_until_us: until_us, replaced_value_stamp_us: None }
    }

    fn build_records(&mut self, change: &RegisterChange<'_>) -> impl Iterator<Item = HistoryRecord> + use<> {
        let ended: Vec<Version> =
            change.removed().filter_map(|write| self.removed_version(change, &write)).collect();
        let undo = read_before_change(change);
        // The tombstone that discards a purged value is a part of the purge, and not a version.
        let is_discard = undo == PriorRead::Unchanged
            && !ended.is_empty()
            && ended.iter().all(|version| version.is_purged(self.purged_until_us));
        let mut added = Vec::new();
        for write in change.added().filter(|write| write.value.is_some() || !is_discard) {
            added.extend(self.added_version(change, &write));
        }
        if self.replaced_value_stamp_us.is_some() && change.after.is_none() && change.added().next().is_none()
        {
            added.push(self.inferred_delete_version(change));
        }
        if added.is_empty() && undo != PriorRead::Unchanged && !self.state.is_in_initial_sync() {
            added.push(self.anonymous_version(0, VersionKind::Marker));
        }
        let winner = added.iter().position(|version| Some(version.id) == change.after);
        if let Some(Version { arrival: Some(arrival), .. }) = added.get_mut(winner.unwrap_or(0)) {
            arrival.prior_read = undo;
        }
        ended.into_iter().map(HistoryRecord::Ended).chain(added.into_iter().map(HistoryRecord::Added))
    }

    fn store_records(self, records: impl IntoIterator<Item = HistoryRecord>) {
        let mut has_purged = false;
        for record in records {
            has_purged |= record.version().is_some_and(|version| version.is_purged(self.purged_until_us));
            self.state.apply_and_journal(self.key, record);
        }
        if has_purged {
            self.state.purge(self.key);
        }
        self.state.enforce_limit();
    }

    /// Returns the new state of a write that the store has removed, if the history needs it.
    fn removed_version(&mut self, change: &RegisterChange<'_>, write: &RegisterWrite<'_>) -> Option<Version> {
        let is_lost = change.before.is_some_and(|winner| winner != write.id);
        let list = self.state.table.get(self.key);
        if !is_value_without_ttl(write) {
            if !is_lost {
                return None;
            }
            let known = list?.find_among_latest(write.id, RECENT_MAX)?;
            return Some(Version { has_lost_conflict: is_lost, ..known.clone() });
        }
        let mut version = match list.and_then(|list| list.find(write.id)) {
            Some(known) => known.clone(),
            None => {
                let author = self
                    .state
                    .table
                    .intern_author(Author { writer: Some(write.writer.clone()), token_name: None });
                let known_purge_us = known_purge_us_of_unrecorded_write(write, self.purged_until_us);
                Version { purge_known_to_writer_us: known_purge_us, ..Version::new(write, author) }
            }
        };
        version.retention_start = self.now;
        version.has_lost_conflict = is_lost;
        // A purged value must not reach the file.
        if version.purge_known_to_writer_us >= self.purged_until_us {
            version.value = write.value.cloned();
        }
        self.replaced_value_stamp_us = self.replaced_value_stamp_us.max(Some(version.written_at_us));
        Some(version)
    }

    /// Returns the version of a new write, if the history needs it.
    fn added_version(&mut self, change: &RegisterChange<'_>, write: &RegisterWrite<'_>) -> Option<Version> {
        let note = self.origin_note(change, write);
        if !self.needs_version(change, write, note.as_ref()) {
            return None;
        }
        let WriteMetadata { token_name: token, previous, mut known_purge_us, written_us } =
            note.unwrap_or_default();
        if known_purge_us.is_none()
            && is_value_without_ttl(write)
            && self.state.received_notes.sender_has_write_ages
        {
            known_purge_us = Some(known_purge_us_of_unrecorded_write(write, self.purged_until_us));
        }
        let previous = if may_skip_versions(change) { previous } else { self.direct_predecessor(change) };
        let has_gap = may_skip_versions(change) && self.may_have_missed_predecessor(change, write, previous);
        let stamp_us = if write.stamp_us == 0 { self.now_us } else { write.stamp_us };
        let author =
            self.state.table.intern_author(Author { writer: Some(write.writer.clone()), token_name: token });
        let is_first = previous == PreviousVersion::Nothing || change.before.is_none();
        let version = Version {
            retention_start: if is_value_without_ttl(write) { Instant::ZERO } else { self.now },
            previous,
            is_creation: is_first && !has_gap && write.value.is_some(),
            has_gap_before: has_gap,
            is_backdated: written_us.is_some(),
            ..Version::new(write, author)
        };
        Some(self.with_arrival_times(version, written_us.unwrap_or(stamp_us), known_purge_us))
    }

    /// Returns what is known about the origin of a new write, or `None` if the sender attached no note.
    fn origin_note(
        &mut self,
        change: &RegisterChange<'_>,
        write: &RegisterWrite<'_>,
    ) -> Option<WriteMetadata> {
        if change.source != ChangeSource::Local {
            return self.state.received_notes.take(write.id);
        }
        let token =
            self.state.author_token.as_ref().unwrap_or(&self.state.received_notes.empty_token_name).clone();
        let written_us = if write.stamp_us < self.now_us { Some(self.now_us) } else { None };
        Some(WriteMetadata {
            token_name: Some(token),
            previous: PreviousVersion::Unknown,
            known_purge_us: Some(self.purged_until_us),
            written_us,
        })
    }

    /// Returns `true` if a new write becomes a version.
    fn needs_version(
        &mut self,
        change: &RegisterChange<'_>,
        write: &RegisterWrite<'_>,
        note: Option<&WriteMetadata>,
    ) -> bool {
        let is_copy = change.source == ChangeSource::Repair && change.before.is_none();
        if is_copy && self.state.is_in_initial_sync() {
            // The first sync does not change keys. A record is useful only for the token's name, or if the timestamp
            // would give the wrong order of the write and a purge.
            let is_named =
                note.and_then(|note| note.token_name.as_ref()).is_some_and(|name| !name.is_empty());
            let follows_purge = note.is_some_and(|note| note.known_purge_us > Some(0));
            return is_named
                || (is_value_without_ttl(write) && (follows_purge || write.stamp_us > self.now_us));
        }
        if is_value_without_ttl(write) || self.replaced_value_stamp_us.is_some() {
            return true;
        }
        if write.expires {
            let last = self.state.table.get(self.key).and_then(|list| list.last_write());
            return last.is_some_and(|last| last.kind != VersionKind::Ttl);
        }
        if change.source == ChangeSource::Maintenance || self.is_recent_version(write.id) {
            return false;
        }
        if change.after.is_some() {
            return true;
        }
        // The tombstone ends a value with a TTL, repeats a delete, or ends a value that never arrived.
        if may_skip_versions(change) && note.is_none() {
            note_missed_deletes(self.state, if write.stamp_us == 0 { self.now_us } else { write.stamp_us });
        }
        may_skip_versions(change) && note.is_some()
    }

    /// Returns the predecessor of a write whose predecessors this node has all received.
    fn direct_predecessor(&self, change: &RegisterChange<'_>) -> PreviousVersion {
        match change.before {
            Some(winner) if removes_write(change, winner) => PreviousVersion::Id(winner),
            Some(_) => PreviousVersion::Unknown,
            None => {
                let last = || Some(self.state.table.get(self.key)?.last_write()?.id);
                let removed = change.removed().next().map(|removed| removed.id);
                removed.or_else(last).map_or(PreviousVersion::Nothing, PreviousVersion::Id)
            }
        }
    }

    /// Returns `true` if this node may have missed the version before a write that can skip versions.
    fn may_have_missed_predecessor(
        &self,
        change: &RegisterChange<'_>,
        write: &RegisterWrite<'_>,
        previous: PreviousVersion,
    ) -> bool {
        // A delete without a timestamp may have happened long before repair delivered it.
        if write.stamp_us == 0 {
            return true;
        }
        match previous {
            PreviousVersion::Unknown => true,
            PreviousVersion::Nothing => self.replaced_value_stamp_us.is_some(),
            PreviousVersion::Id(id) => {
                !removes_write(change, id) && change.before != Some(id) && !self.is_recent_version(id)
            }
        }
    }

    fn is_recent_version(&self, id: u64) -> bool {
        self.state.table.get(self.key).is_some_and(|list| list.find_among_latest(id, RECENT_MAX).is_some())
    }

    /// Returns the version of a delete that repair has conveyed without a tombstone.
    fn inferred_delete_version(&mut self, change: &RegisterChange<'_>) -> Version {
        if let Some(delete) = self.state.received_notes.deletes.remove(self.key) {
            let is_direct =
                matches!(delete.note.previous, PreviousVersion::Id(id) if removes_write(change, id));
            return self.noted_delete_version(delete, !is_direct);
        }
        let version = self.anonymous_version(!change.before.unwrap_or_default(), VersionKind::Delete);
        self.with_arrival_times(version, self.now_us, Some(self.purged_until_us))
    }

    fn noted_delete_version(&mut self, delete: CollectedDelete, has_gap: bool) -> Version {
        let CollectedDelete { write_id, writer, sequence, at_us, note } = delete;
        let author =
            self.state.table.intern_author(Author { writer: Some(writer), token_name: note.token_name });
        let version = Version {
            sequence,
            previous: note.previous,
            retention_start: self.now,
            has_gap_before: has_gap,
            ..Version::without_value(write_id, author, at_us, VersionKind::Delete)
        };
        self.with_arrival_times(version, at_us, note.known_purge_us)
    }

    /// Returns a version that has no known writer and no value.
    fn anonymous_version(&mut self, id: u64, content: VersionKind) -> Version {
        let author = self.state.table.intern_author(Author::default());
        Version {
            retention_start: self.now,
            arrival: Some(VersionArrival { at: self.now, prior_read: PriorRead::Unchanged }),
            purge_known_to_writer_us: self.purged_until_us,
            ..Version::without_value(id, author, self.now_us, content)
        }
    }

    /// Sets the times of a version that has arrived now, and whose write has the timestamp `stamp_us`.
    fn with_arrival_times(
        &self,
        mut version: Version,
        stamp_us: u64,
        known_purge_us: Option<u64>,
    ) -> Version {
        // A write is listed after the writes that it replaces, whatever the clocks of their nodes say.
        version.written_at_us =
            self.replaced_value_stamp_us.map_or(stamp_us, |at_us| stamp_us.max(at_us.saturating_add(1)));
        version.arrival = Some(VersionArrival { at: self.now, prior_read: PriorRead::Unchanged });
        version.purge_known_to_writer_us =
            known_purge_us.unwrap_or(assumed_known_purge_us(stamp_us, self.purged_until_us));
        version
    }
}

/// Returns `true` if the change can replace writes that this node never received.
fn may_skip_versions(change: &RegisterChange<'_>) -> bool {
    matches!(change.source, ChangeSource::Repair | ChangeSource::CoalescedRumor)
}

fn removes_write(change: &RegisterChange<'_>, id: u64) -> bool {
    change.removed().any(|removed| removed.id == id)
}

/// Returns what reads returned before the change.
fn read_before_change(change: &RegisterChange<'_>) -> PriorRead {
    let before = if change.had_ttl { None } else { change.before };
    let after = if change.has_ttl { None } else { change.after };
    match before {
        _ if before == after => PriorRead::Unchanged,
        None => PriorRead::Absent,
        Some(id) => PriorRead::Value(id),
    }
}
