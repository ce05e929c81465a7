//! The timeline of a key: its recorded versions together with its live writes in the store.

use super::table::Table;
use super::version::{Author, Content, Previous, Version};
use rumormill_core::Store;
use rumormill_core::store::Key;
use std::sync::Arc;

/// The versions of a key with their values, oldest first.
#[derive(Debug)]
pub(super) struct Timeline {
    pub(super) versions: Vec<Version>,
    /// ID of the current version, which may be a delete.
    pub(super) current: Option<u64>,
}

/// The state of a key at some time.
#[derive(Debug, PartialEq)]
pub(super) enum Past<'a> {
    /// The key has not changed since.
    Unchanged,
    /// The key did not exist yet.
    Absent,
    Version(&'a Version),
    /// The key had a TTL, or may have had one.
    Ttl,
    /// The version from that time may be missing.
    Unknown,
}

impl Timeline {
    /// Returns the timeline of `key`, with the recorded versions that `is_wanted` selects and all live values.
    pub(super) fn new(table: &Table, store: &Store, key: &Key, is_wanted: impl Fn(&Version) -> bool) -> Self {
        let (live, winner) = store.register_writes(key);
        let recorded = table.get(key.as_str()).map_or(&[][..], |versions| versions.list());
        let is_kept = |version: &&Version| match live.iter().any(|write| write.id == version.id) {
            true => true,
            false => !version.is_live() && is_wanted(version),
        };
        let mut versions: Vec<Version> = recorded.iter().filter(is_kept).cloned().collect();
        for write in live.iter().filter(|write| !write.expires) {
            let position = match versions.iter().rposition(|version| version.id == write.id) {
                Some(position) => position,
                None if write.value.is_none() => continue,
                None => {
                    let author = Arc::new(Author { writer: Some(write.writer.clone()), token: None });
                    let position = versions.partition_point(|version| version.at_us <= write.stamp_us);
                    versions.insert(position, Version::new(write, author));
                    position
                }
            };
            versions[position].value = write.value.cloned();
            versions[position].is_lost = winner.is_some_and(|winner| winner != write.id);
        }
        let deleted = recorded.last().filter(|last| last.content == Content::Delete);
        Self { versions, current: winner.or(deleted.map(|last| last.id)) }
    }

    /// Returns the current version, followed by the others from newest to oldest.
    pub(super) fn newest_first(&self) -> impl Iterator<Item = &Version> {
        let is_current = |version: &&Version| Some(version.id) == self.current;
        let others = self.versions.iter().rev().filter(move |version| !is_current(version));
        self.versions.iter().rfind(is_current).into_iter().chain(others)
    }

    /// Returns the state at `at_us`. The history must contain every delete since then.
    pub(super) fn at(&self, at_us: u64) -> Past<'_> {
        let (earlier, later) = self.versions.split_at(self.versions.partition_point(|it| it.at_us <= at_us));
        match (winner(earlier), later.first()) {
            (_, None) => Past::Unchanged,
            (_, Some(next)) if next.has_gap => Past::Unknown,
            (Some(version), _) if version.content == Content::Ttl => Past::Ttl,
            (Some(version), _) => Past::Version(version),
            (None, Some(next)) if next.is_creation && !self.follows_unrecorded(next) => Past::Absent,
            // The first version has no gap, and replaced a value with a TTL or the tombstone of such a value.
            (None, Some(_)) => Past::Ttl,
        }
    }

    /// Returns `true` if `version` replaced a write that the timeline does not contain. A value with a TTL leaves
    /// no record, so its tombstone is the only evidence that the key existed. The time at which it expired is unknown.
    fn follows_unrecorded(&self, version: &Version) -> bool {
        matches!(version.previous, Previous::Id(id) if self.versions.iter().all(|other| other.id != id))
    }
}

/// Returns the version that reads would return if `versions` were all the writes.
fn winner(versions: &[Version]) -> Option<&Version> {
    let last = versions.last()?;
    // A delete loses against a concurrent value, but only from the time of that value. The values that the delete
    // replaced ended when it arrived at the latest.
    let outlives = |version: &&Version| {
        version.content == Content::Value && (version.is_live() || version.ended_us > last.ended_us)
    };
    let is_lost_delete = last.is_lost && last.content == Content::Delete;
    versions.iter().filter(|_| is_lost_delete).rfind(outlives).or(Some(last))
}
