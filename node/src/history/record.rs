//! Turns the store's changes into versions, and decides where versions may be missing.

use super::file::{Checkpoint, Frame};
use super::notes::{Delete, Note, Received};
use super::overwrites::{Overwrite, Overwrites};
use super::purge::Marks;
use super::table::Table;
use super::version::{Author, Content, Previous, Version, Versions, is_plain};
use rumormill_core::Store;
use rumormill_core::store::{
    ChangeSource, KeyRange, Kind, RESERVED_PREFIX, Recorder, RegisterChange, RegisterWrite, SentDelta,
};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// The history of one node. The driver's task records and reads it, and another task saves it.
#[derive(Debug)]
pub(crate) struct History {
    state: Mutex<State>,
    /// Whether a new history is waiting for the end of the node's first sync. Until then, the keys that the node
    /// copies are not changes, and are recorded only if they have a token name.
    is_copying: AtomicBool,
}

#[derive(Debug)]
pub(super) struct State {
    pub(super) table: Table,
    pub(super) marks: Marks,
    overwrites: Overwrites,
    received: Received,
    /// The token name for local writes.
    token: Option<Arc<str>>,
    /// The XOR of the IDs of the store's register values without a TTL.
    registers: u64,
    /// The changes since the last save. `None` if the next save must rewrite the file, or if there is no file.
    pub(super) unsaved: Option<Frame>,
    /// Whether the file contains versions that have been purged or have expired.
    pub(super) has_stale_file: bool,
    /// Number of versions that purges have removed.
    pub(super) purged: u64,
}

/// The values of a history's metrics.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Stats {
    /// The estimated memory use.
    pub(crate) bytes: u64,
    /// The time after which the history contains every delete, in microseconds since the Unix epoch.
    pub(crate) since_us: u64,
    /// Number of keys whose earlier versions were all evicted.
    pub(crate) evicted_keys: u64,
}

impl History {
    /// Continues the history in `table` for `store`. `saved` is the checkpoint with which the table was saved.
    pub(super) fn new(mut table: Table, saved: Option<Checkpoint>, store: &Store, now_us: u64) -> Self {
        let writes = store.register_writes_from("").filter(|(_, write)| is_plain(write));
        let registers = writes.fold(0, |hash, (_, write)| hash ^ write.id);
        let saved = saved.filter(|saved| saved.registers == registers);
        table.mark_incomplete(saved.map_or(now_us, |saved| saved.since_us));
        if saved.is_none() {
            // The store changed without the history, so a value that is recorded as live may be lost.
            table.update_all(|key, versions| {
                let live = store.register_writes(key).0;
                versions
                    .remove(true, |version| version.is_live() && live.iter().all(|it| it.id != version.id));
            });
        }
        let mut state = State {
            table,
            marks: Marks::of(store),
            overwrites: Overwrites::default(),
            received: Received::default(),
            token: None,
            registers,
            unsaved: None,
            has_stale_file: true,
            purged: 0,
        };
        state.apply_marks();
        Self { state: Mutex::new(state), is_copying: AtomicBool::new(saved.is_none()) }
    }

    /// Returns the state with all changes applied.
    pub(super) fn lock(&self) -> MutexGuard<'_, State> {
        let mut state = self.lock_with_queue();
        state.apply_overwrites();
        state
    }

    /// Returns the state without applying the queued overwrites.
    fn lock_with_queue(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Attributes the following local writes to the access token called `name`.
    pub(crate) fn set_token(&self, name: Option<Arc<str>>) {
        self.lock_with_queue().token = name;
    }

    pub(crate) fn stats(&self) -> Stats {
        let table = &self.lock().table;
        Stats { bytes: table.bytes() as u64, since_us: table.since_us, evicted_keys: table.evicted_keys }
    }

    /// Reports that the node's first sync is complete.
    pub(crate) fn on_synced(&self) {
        self.is_copying.store(false, Ordering::Relaxed);
    }
}

impl Recorder for History {
    fn on_change(&self, change: &RegisterChange<'_>) {
        self.lock_with_queue().on_change(change, self.is_copying.load(Ordering::Relaxed));
    }

    fn on_unrecorded_delete(&self, key: &str, kind: Kind, now_us: u64) {
        if key.starts_with(RESERVED_PREFIX) {
            return;
        }
        let mut state = self.lock();
        state.table.add_unrecorded(key, kind, now_us);
        state.unsaved.iter_mut().for_each(|frame| frame.push(key, &Version::unrecorded_delete(kind, now_us)));
        state.enforce_limits();
    }

    fn notes(&self, delta: &SentDelta<'_>) -> Vec<u8> {
        let state = if delta.is_repair() { self.lock() } else { self.lock_with_queue() };
        state.received.encode(&state.table, &state.overwrites, delta)
    }

    fn on_notes(&self, notes: &[u8]) {
        self.lock_with_queue().received.replace(notes);
    }

    fn on_listing(&self, range: KeyRange<'_>, now_us: u64) {
        let mut state = self.lock();
        let deletes = std::mem::take(&mut state.received.deletes);
        if self.is_copying.load(Ordering::Relaxed) {
            return state.table.mark_incomplete(now_us);
        }
        state.inherit_since(now_us);
        // These keys were created and deleted without this node receiving either write.
        for (key, delete) in deletes.into_iter().filter(|(key, _)| !range.ends_before(key)) {
            let mut version = state.noted_delete(delete, now_us);
            let versions = state.table.get(&key);
            if versions.is_none_or(|versions| versions.find_recent(version.id).is_none()) {
                version.has_gap = !is_recorded(version.previous, versions);
                state.put(&key, [version]);
            }
        }
    }
}

/// Returns `true` if `previous` is a version in the list.
fn is_recorded(previous: Previous, versions: Option<&Versions>) -> bool {
    matches!((previous, versions), (Previous::Id(id), Some(versions)) if versions.find_recent(id).is_some())
}

impl State {
    pub(super) fn checkpoint(&self) -> Checkpoint {
        Checkpoint { since_us: self.table.since_us, registers: self.registers }
    }

    fn on_change(&mut self, change: &RegisterChange<'_>, is_copying: bool) {
        // A purged value must not stay in the queue.
        let writes = Overwrite::writes(change).filter(|_| self.marks.until_us(change.key).is_none());
        let Some((old, new)) = writes else {
            self.apply_overwrites();
            return self.apply_change(change, is_copying);
        };
        self.registers ^= old.id ^ new.id;
        let token = self.note(change, &new).and_then(|note| note.token);
        let author = self.table.intern(Author { writer: Some(new.writer.clone()), token });
        self.overwrites.push(change.key, Overwrite::new(&old, Version::new(&new, author), change.now_us));
        if self.overwrites.is_full() {
            self.apply_overwrites();
        }
    }

    fn apply_overwrites(&mut self) {
        if self.overwrites.is_empty() {
            return;
        }
        let mut overwrites = std::mem::take(&mut self.overwrites);
        overwrites.prefetch(&self.table);
        overwrites.drain(|key, overwrite| {
            let versions = overwrite.into_versions(key, &mut self.table);
            self.put(key, versions);
        });
        self.overwrites = overwrites;
    }

    /// Records a change of any kind. The queue of overwrites must be empty.
    pub(super) fn apply_change(&mut self, change: &RegisterChange<'_>, is_copying: bool) {
        for write in change.added().chain(change.removed()).filter(is_plain) {
            self.registers ^= write.id;
        }
        if change.key.starts_with(RESERVED_PREFIX) {
            if change.added().filter(|write| self.marks.add(change.key, write)).count() > 0 {
                self.apply_marks();
            }
            return;
        }
        let (mut versions, mut replaced_us) = (Vec::new(), None);
        for write in change.removed() {
            if let Some(version) = self.ended(change, &write) {
                replaced_us = replaced_us.max(is_plain(&write).then_some(version.at_us));
                versions.push(version);
            }
        }
        for write in change.added() {
            versions.extend(self.started(change, &write, replaced_us, is_copying));
        }
        if let (Some(replaced_us), None, None) = (replaced_us, change.after, change.added().next()) {
            versions.push(self.inferred_delete(change, replaced_us));
        }
        if !versions.is_empty() {
            self.put(change.key, versions);
        }
    }

    /// Returns the token name and the predecessor of a new write, or `None` if the sender attached no note.
    fn note(&mut self, change: &RegisterChange<'_>, write: &RegisterWrite<'_>) -> Option<Note> {
        if change.source != ChangeSource::Local {
            return self.received.take(write.id);
        }
        let token = self.token.as_ref().unwrap_or(&self.received.unnamed).clone();
        Some(Note { token: Some(token), previous: Previous::Unknown })
    }

    /// Returns the new record of a write that the store has removed, if it needs one.
    fn ended(&mut self, change: &RegisterChange<'_>, write: &RegisterWrite<'_>) -> Option<Version> {
        let is_lost = change.before.is_some_and(|winner| winner != write.id);
        if !is_plain(write) && !is_lost {
            return None;
        }
        let versions = self.table.get(change.key);
        let known = versions.and_then(|versions| versions.find(write.id, write.stamp_us)).cloned();
        if !is_plain(write) {
            return known.map(|known| Version { is_lost, ..known });
        }
        let known = known.unwrap_or_else(|| {
            Version::new(write, self.table.intern(Author { writer: Some(write.writer.clone()), token: None }))
        });
        Some(Version { value: write.value.cloned(), ended_us: change.now_us, is_lost, ..known })
    }

    /// Returns the record of a new write, if it needs one. `replaced_us` is the time of the latest value without a
    /// TTL that the change has removed.
    fn started(
        &mut self,
        change: &RegisterChange<'_>,
        write: &RegisterWrite<'_>,
        replaced_us: Option<u64>,
        is_copying: bool,
    ) -> Option<Version> {
        let note = self.note(change, write);
        let may_skip = matches!(change.source, ChangeSource::Repair | ChangeSource::CoalescedRumor);
        let is_named =
            note.as_ref().and_then(|note| note.token.as_ref()).is_some_and(|name| !name.is_empty());
        if is_copying && change.source == ChangeSource::Repair && change.before.is_none() && !is_named {
            self.table.mark_incomplete(change.now_us);
            return None;
        }
        let at_us = if write.stamp_us == 0 { change.now_us } else { write.stamp_us };
        let versions = self.table.get(change.key);
        let last = versions.and_then(|versions| versions.list().last());
        if write.expires && replaced_us.is_none() && last.is_none_or(|last| last.content == Content::Ttl) {
            return None;
        }
        if write.value.is_none() && replaced_us.is_none() && change.after.is_none() {
            // The tombstone ends a value with a TTL, repeats a delete, or ends a value that never arrived.
            if !may_skip {
                return None;
            }
            if note.is_none() {
                self.inherit_since(at_us);
                return None;
            }
        }
        if versions.is_some_and(|versions| versions.find(write.id, write.stamp_us).is_some()) {
            return None;
        }
        let Note { token, previous } = note.unwrap_or_default();
        let is_removed = |id| change.removed().any(|removed| removed.id == id);
        let previous = match (may_skip, change.before) {
            (true, _) => previous,
            (false, Some(winner)) if is_removed(winner) => Previous::Id(winner),
            (false, Some(_)) => Previous::Unknown,
            (false, None) => {
                let last = change.removed().next().map(|removed| removed.id).or(last.map(|last| last.id));
                last.map_or(Previous::Nothing, Previous::Id)
            }
        };
        let has_gap = may_skip
            && match previous {
                Previous::Unknown => true,
                Previous::Nothing => replaced_us.is_some(),
                Previous::Id(id) => {
                    !is_removed(id) && change.before != Some(id) && !is_recorded(previous, versions)
                }
            };
        // A delete without a timestamp may have happened long before repair delivered it.
        let has_gap = has_gap || (may_skip && write.stamp_us == 0);
        let is_first = previous == Previous::Nothing || (change.before.is_none() && !has_gap);
        let author = self.table.intern(Author { writer: Some(write.writer.clone()), token });
        Some(Version {
            // A write follows the writes that it replaces, whatever the clocks of their nodes say.
            at_us: at_us.max(replaced_us.map_or(0, |at_us| at_us.saturating_add(1))),
            ended_us: if is_plain(write) { 0 } else { change.now_us },
            previous,
            is_creation: is_first && !has_gap && write.value.is_some(),
            has_gap,
            ..Version::new(write, author)
        })
    }

    /// Returns the record of a delete that repair has conveyed without a tombstone.
    fn inferred_delete(&mut self, change: &RegisterChange<'_>, replaced_us: u64) -> Version {
        let version = match self.received.deletes.remove(change.key) {
            Some(delete) => {
                let is_direct = change.removed().any(|write| delete.note.previous == Previous::Id(write.id));
                Version { has_gap: !is_direct, ..self.noted_delete(delete, change.now_us) }
            }
            None => {
                let (id, author) = (!change.before.unwrap_or_default(), self.table.intern(Author::default()));
                Version {
                    ended_us: change.now_us,
                    ..Version::bare(id, author, change.now_us, Content::Delete)
                }
            }
        };
        Version { at_us: version.at_us.max(replaced_us.saturating_add(1)), ..version }
    }

    fn noted_delete(&mut self, Delete { id, writer, sequence, at_us, note }: Delete, now_us: u64) -> Version {
        let author = self.table.intern(Author { writer: Some(writer), token: note.token });
        let version = Version::bare(id, author, at_us, Content::Delete);
        Version { sequence, previous: note.previous, ended_us: now_us, ..version }
    }

    /// Records that deletes up to `at_us` may be missing, unless the sender's notes cover them.
    fn inherit_since(&mut self, at_us: u64) {
        self.table.mark_incomplete(self.received.since_us.map_or(at_us, |since_us| since_us.min(at_us)));
    }

    /// Stores new or changed versions of `key`, except for those that a purge covers.
    pub(super) fn put(&mut self, key: &str, new: impl IntoIterator<Item = Version>) {
        let (purged_us, unsaved) = (self.marks.until_us(key), &mut self.unsaved);
        let list_bytes_max = self.table.list_bytes_max;
        self.table.update(key, |versions| {
            let mut is_after_purged = false;
            for mut version in new {
                if purged_us.is_some_and(|until_us| is_purged(&version, until_us)) {
                    versions.remove(true, |known| known.id == version.id);
                    // The file still describes this version as live, which the next start must not believe.
                    (is_after_purged, *unsaved, self.has_stale_file) = (true, None, true);
                    continue;
                }
                version.has_gap |= is_after_purged;
                unsaved.iter_mut().for_each(|frame| frame.push(key, &version));
                versions.put(key, version, list_bytes_max);
            }
        });
        self.enforce_limits();
    }

    /// Bounds the memory of the table and of the unsaved changes.
    fn enforce_limits(&mut self) {
        self.unsaved.take_if(|frame| frame.len() > self.table.bytes_max / 4);
        self.table.enforce_limit();
    }

    /// Removes the versions that the purge marks cover.
    fn apply_marks(&mut self) {
        self.table.update_all(|key, versions| {
            if let Some(until_us) = self.marks.until_us(key.as_str()) {
                self.purged += versions.remove(true, |version| is_purged(version, until_us)) as u64;
            }
        });
        // The file can contain versions that the table has evicted.
        (self.unsaved, self.has_stale_file) = (None, true);
    }
}

fn is_purged(version: &Version, until_us: u64) -> bool {
    !version.is_live() && version.at_us <= until_us
}
