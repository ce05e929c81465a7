//! Turns the store's changes into records.

use super::list::RECENT_MAX;
use super::notes::{Delete, Note};
use super::purge::{assumed_mark_us, unrecorded_mark_us};
use super::record::Record;
use super::state::State;
use super::version::{Arrival, Author, Content, Previous, Undo, Version, is_plain};
use rumormill_core::Instant;
use rumormill_core::store::{ChangeSource, Key, KeyRange, RESERVED_PREFIX, RegisterChange, RegisterWrite};

/// Records a change of a register.
pub(super) fn on_change(state: &mut State, change: &RegisterChange<'_>) {
    for write in change.added().chain(change.removed()).filter(is_plain) {
        state.store_hash ^= write.id;
    }
    if change.key.starts_with(RESERVED_PREFIX) {
        for write in change.removed() {
            state.marks.remove(change.key, &write);
        }
        for write in change.added() {
            if let Some(subject) = state.marks.add(change.key, &write) {
                state.on_mark(&subject);
            }
        }
        return;
    }
    let mut recorder = KeyRecorder::new(state, change.key, change.now_us);
    let records = recorder.records(change);
    let has_mark = recorder.until_us > 0;
    recorder.store(records);
    if has_mark && change.before.is_some() && change.source != ChangeSource::Local {
        state.conflicts.extend(Key::new(change.key));
    }
}

/// Records the deletes in `range` of keys that were created and deleted without this node receiving either write.
pub(super) fn on_listing(state: &mut State, range: KeyRange<'_>, now_us: u64) {
    let deletes = std::mem::take(&mut state.received.deletes);
    if !state.coverage.has_recorded() {
        return;
    }
    note_missed_deletes(state, now_us);
    for (key, delete) in deletes {
        let mut recorder = KeyRecorder::new(state, &key, now_us);
        if range.ends_before(&key) || recorder.is_recent(delete.id) {
            continue;
        }
        let has_gap = !matches!(delete.note.previous, Previous::Id(id) if recorder.is_recent(id));
        let version = recorder.noted_delete(delete, has_gap);
        recorder.store(vec![Record::Added(version)]);
    }
}

/// Records that deletes up to `at_us` may be missing, unless the sender's notes cover them.
fn note_missed_deletes(state: &mut State, at_us: u64) {
    let until_us = state.received.since_us.map_or(at_us, |since_us| since_us.min(at_us));
    let coverage = &mut state.coverage;
    let until = coverage.time_of_reading(until_us).min(coverage.now());
    if until > coverage.deletes_since {
        coverage.deletes_since = until;
        state.is_coverage_unsaved = true;
    }
}

/// Builds and stores the records of one change.
struct KeyRecorder<'a> {
    state: &'a mut State,
    key: &'a str,
    now: Instant,
    now_us: u64,
    /// The latest purge mark of the key.
    until_us: u64,
    /// The timestamp of the latest value without a TTL that the change has removed.
    replaced_us: Option<u64>,
}

impl<'a> KeyRecorder<'a> {
    fn new(state: &'a mut State, key: &'a str, now_us: u64) -> Self {
        let now = state.advance_to_reading(now_us);
        let until_us = state.marks.until_us(key);
        Self { state, key, now, now_us, until_us, replaced_us: None }
    }

    fn records(&mut self, change: &RegisterChange<'_>) -> Vec<Record> {
        let ended: Vec<Version> =
            change.removed().filter_map(|write| self.removed_version(change, &write)).collect();
        let undo = undo_for(change);
        // The tombstone that discards a purged value is a part of the purge, and not a version.
        let is_discard = undo == Undo::Unchanged
            && !ended.is_empty()
            && ended.iter().all(|version| version.is_purged(self.until_us));
        let mut added = Vec::new();
        for write in change.added().filter(|write| write.value.is_some() || !is_discard) {
            added.extend(self.added_version(change, &write));
        }
        if self.replaced_us.is_some() && change.after.is_none() && change.added().next().is_none() {
            added.push(self.inferred_delete(change));
        }
        if added.is_empty() && undo != Undo::Unchanged && !self.state.is_copying() {
            added.push(self.anonymous_version(0, Content::Marker));
        }
        let winner = added.iter().position(|version| Some(version.id) == change.after);
        if let Some(Version { arrival: Some(arrival), .. }) = added.get_mut(winner.unwrap_or(0)) {
            arrival.undo = undo;
        }
        ended.into_iter().map(Record::Ended).chain(added.into_iter().map(Record::Added)).collect()
    }

    fn store(self, records: Vec<Record>) {
        let mut has_purged = false;
        for record in records {
            has_purged |= record.version().is_some_and(|version| version.is_purged(self.until_us));
            self.state.record(self.key, record);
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
        if !is_plain(write) {
            if !is_lost {
                return None;
            }
            let known = list?.find_within(write.id, RECENT_MAX)?;
            return Some(Version { is_lost, ..known.clone() });
        }
        let mut version = match list.and_then(|list| list.find(write.id)) {
            Some(known) => known.clone(),
            None => {
                let author =
                    self.state.table.intern(Author { writer: Some(write.writer.clone()), token: None });
                let known_purge_us = unrecorded_mark_us(write, self.until_us);
                Version { known_purge_us, ..Version::new(write, author) }
            }
        };
        version.ended = self.now;
        version.is_lost = is_lost;
        // A purged value must not reach the file.
        if version.known_purge_us >= self.until_us {
            version.value = write.value.cloned();
        }
        self.replaced_us = self.replaced_us.max(Some(version.at_us));
        Some(version)
    }

    /// Returns the version of a new write, if the history needs it.
    fn added_version(&mut self, change: &RegisterChange<'_>, write: &RegisterWrite<'_>) -> Option<Version> {
        let note = self.origin_note(change, write);
        if !self.is_needed(change, write, note.as_ref()) {
            return None;
        }
        let Note { token, previous, mut known_purge_us, written_us } = note.unwrap_or_default();
        if known_purge_us.is_none() && is_plain(write) && self.state.received.has_ages {
            known_purge_us = Some(unrecorded_mark_us(write, self.until_us));
        }
        let previous = if may_skip(change) { previous } else { self.direct_predecessor(change) };
        let has_gap = may_skip(change) && self.has_gap(change, write, previous);
        let stamp_us = if write.stamp_us == 0 { self.now_us } else { write.stamp_us };
        let author = self.state.table.intern(Author { writer: Some(write.writer.clone()), token });
        let is_first = previous == Previous::Nothing || change.before.is_none();
        let version = Version {
            ended: if is_plain(write) { Instant::ZERO } else { self.now },
            previous,
            is_creation: is_first && !has_gap && write.value.is_some(),
            has_gap,
            is_backdated: written_us.is_some(),
            ..Version::new(write, author)
        };
        Some(self.with_arrival_times(version, written_us.unwrap_or(stamp_us), known_purge_us))
    }

    /// Returns what is known about the origin of a new write, or `None` if the sender attached no note.
    fn origin_note(&mut self, change: &RegisterChange<'_>, write: &RegisterWrite<'_>) -> Option<Note> {
        if change.source != ChangeSource::Local {
            return self.state.received.take(write.id);
        }
        let token = self.state.token.as_ref().unwrap_or(&self.state.received.empty_token_name).clone();
        let written_us = if write.stamp_us < self.now_us { Some(self.now_us) } else { None };
        Some(Note {
            token: Some(token),
            previous: Previous::Unknown,
            known_purge_us: Some(self.until_us),
            written_us,
        })
    }

    /// Returns `true` if a new write becomes a version.
    fn is_needed(
        &mut self,
        change: &RegisterChange<'_>,
        write: &RegisterWrite<'_>,
        note: Option<&Note>,
    ) -> bool {
        let is_copy = change.source == ChangeSource::Repair && change.before.is_none();
        if is_copy && self.state.is_copying() {
            // The first sync does not change keys. A record is useful only for the token's name, or if the timestamp
            // would give the wrong order of the write and a purge.
            let is_named = note.and_then(|note| note.token.as_ref()).is_some_and(|name| !name.is_empty());
            let follows_purge = note.is_some_and(|note| note.known_purge_us > Some(0));
            return is_named || (is_plain(write) && (follows_purge || write.stamp_us > self.now_us));
        }
        if is_plain(write) || self.replaced_us.is_some() {
            return true;
        }
        if write.expires {
            let last = self.state.table.get(self.key).and_then(|list| list.last_write());
            return last.is_some_and(|last| last.content != Content::Ttl);
        }
        if change.source == ChangeSource::Maintenance || self.is_recent(write.id) {
            return false;
        }
        if change.after.is_some() {
            return true;
        }
        // The tombstone ends a value with a TTL, repeats a delete, or ends a value that never arrived.
        if may_skip(change) && note.is_none() {
            note_missed_deletes(self.state, if write.stamp_us == 0 { self.now_us } else { write.stamp_us });
        }
        may_skip(change) && note.is_some()
    }

    /// Returns the predecessor of a write whose predecessors this node has all received.
    fn direct_predecessor(&self, change: &RegisterChange<'_>) -> Previous {
        match change.before {
            Some(winner) if is_removed(change, winner) => Previous::Id(winner),
            Some(_) => Previous::Unknown,
            None => {
                let last = || Some(self.state.table.get(self.key)?.last_write()?.id);
                let removed = change.removed().next().map(|removed| removed.id);
                removed.or_else(last).map_or(Previous::Nothing, Previous::Id)
            }
        }
    }

    /// Returns `true` if this node may have missed the version before a write that can skip versions.
    fn has_gap(&self, change: &RegisterChange<'_>, write: &RegisterWrite<'_>, previous: Previous) -> bool {
        // A delete without a timestamp may have happened long before repair delivered it.
        if write.stamp_us == 0 {
            return true;
        }
        match previous {
            Previous::Unknown => true,
            Previous::Nothing => self.replaced_us.is_some(),
            Previous::Id(id) => !is_removed(change, id) && change.before != Some(id) && !self.is_recent(id),
        }
    }

    fn is_recent(&self, id: u64) -> bool {
        self.state.table.get(self.key).is_some_and(|list| list.find_within(id, RECENT_MAX).is_some())
    }

    /// Returns the version of a delete that repair has conveyed without a tombstone.
    fn inferred_delete(&mut self, change: &RegisterChange<'_>) -> Version {
        if let Some(delete) = self.state.received.deletes.remove(self.key) {
            let is_direct = matches!(delete.note.previous, Previous::Id(id) if is_removed(change, id));
            return self.noted_delete(delete, !is_direct);
        }
        let version = self.anonymous_version(!change.before.unwrap_or_default(), Content::Delete);
        self.with_arrival_times(version, self.now_us, Some(self.until_us))
    }

    fn noted_delete(&mut self, delete: Delete, has_gap: bool) -> Version {
        let Delete { id, writer, sequence, at_us, note } = delete;
        let author = self.state.table.intern(Author { writer: Some(writer), token: note.token });
        let version = Version {
            sequence,
            previous: note.previous,
            ended: self.now,
            has_gap,
            ..Version::without_value(id, author, at_us, Content::Delete)
        };
        self.with_arrival_times(version, at_us, note.known_purge_us)
    }

    /// Returns a version that has no known writer and no value.
    fn anonymous_version(&mut self, id: u64, content: Content) -> Version {
        let author = self.state.table.intern(Author::default());
        Version {
            ended: self.now,
            arrival: Some(Arrival { at: self.now, undo: Undo::Unchanged }),
            known_purge_us: self.until_us,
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
        version.at_us = self.replaced_us.map_or(stamp_us, |at_us| stamp_us.max(at_us.saturating_add(1)));
        version.arrival = Some(Arrival { at: self.now, undo: Undo::Unchanged });
        version.known_purge_us = known_purge_us.unwrap_or(assumed_mark_us(stamp_us, self.until_us));
        version
    }
}

/// Returns `true` if the change can replace writes that this node never received.
fn may_skip(change: &RegisterChange<'_>) -> bool {
    matches!(change.source, ChangeSource::Repair | ChangeSource::CoalescedRumor)
}

fn is_removed(change: &RegisterChange<'_>, id: u64) -> bool {
    change.removed().any(|removed| removed.id == id)
}

/// Returns what reads returned before the change.
fn undo_for(change: &RegisterChange<'_>) -> Undo {
    let before = if change.had_ttl { None } else { change.before };
    let after = if change.has_ttl { None } else { change.after };
    match before {
        _ if before == after => Undo::Unchanged,
        None => Undo::Absent,
        Some(id) => Undo::Value(id),
    }
}
