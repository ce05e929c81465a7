//! One version of a register, and the list of a key's versions.

use rumormill_api::exact::Json;
use rumormill_api::history::{VersionState, VersionView};
use rumormill_core::Writer;
use rumormill_core::store::{Kind, RegisterWrite, Value};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// Estimated memory of a key's list apart from its versions and its key: a slot in a hash table that is half
/// empty, and a slot in the index of deleted keys.
const LIST_BYTES: usize = 144;

/// Number of versions below which a list is not shortened: the current one, and enough earlier ones to undo a
/// few failed attempts at a fix.
pub(super) const VERSIONS_MIN: usize = 4;

/// Number of versions of a key that are searched for a write that is being sent or received. The limit bounds
/// the work per write for a busy key.
const RECENT_MAX: usize = 64;

/// The node and the access token that made a write. Versions share these records.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct Author {
    /// `None` for a delete that was inferred from a repair batch.
    pub(super) writer: Option<Writer>,
    /// The token's name. It is empty if the writer used no named token, and `None` if that is unknown.
    pub(super) token: Option<Arc<str>>,
}

/// The type of a version.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Content {
    Value,
    Delete,
    /// The start of a period in which the key had a TTL. The values in that period are not recorded.
    Ttl,
    /// The delete of a value that has no history. Only the file contains such versions; see
    /// [`Table::unrecorded`](super::table::Table::unrecorded).
    UnrecordedDelete(Kind),
}

/// The version that a write replaced on the node that made it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Previous {
    #[default]
    Unknown,
    /// The key had no earlier version.
    Nothing,
    Id(u64),
}

/// One version of a register. The history file stores these fields in this order.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(super) struct Version {
    pub(super) id: u64,
    #[serde(skip)]
    pub(super) author: Arc<Author>,
    pub(super) sequence: u32,
    /// Time of the write, in microseconds since the Unix epoch.
    pub(super) at_us: u64,
    /// The time from which the version's age counts. It is 0 while the store contains the value.
    pub(super) ended_us: u64,
    pub(super) content: Content,
    /// The value, once the store no longer contains it.
    pub(super) value: Option<Value>,
    pub(super) previous: Previous,
    /// Whether the key had no value before.
    pub(super) is_creation: bool,
    /// Whether a concurrent write won.
    pub(super) is_lost: bool,
    /// Whether versions may be missing directly before this one.
    pub(super) has_gap: bool,
}

impl Version {
    /// Describes a write whose predecessor is unknown. The result does not contain the value.
    pub(super) fn new(write: &RegisterWrite<'_>, author: Arc<Author>) -> Self {
        let content = match write.value {
            None => Content::Delete,
            Some(_) if write.expires => Content::Ttl,
            Some(_) => Content::Value,
        };
        Self { sequence: write.sequence, ..Self::bare(write.id, author, write.stamp_us, content) }
    }

    /// Returns a version without a sequence number, a value or a known predecessor.
    pub(super) fn bare(id: u64, author: Arc<Author>, at_us: u64, content: Content) -> Self {
        Self {
            id,
            author,
            sequence: 0,
            at_us,
            ended_us: 0,
            content,
            value: None,
            previous: Previous::Unknown,
            is_creation: false,
            is_lost: false,
            has_gap: true,
        }
    }

    /// Returns the form in which the file stores the delete of a value that has no history.
    pub(super) fn unrecorded_delete(kind: Kind, at_us: u64) -> Self {
        Self::bare(0, Arc::default(), at_us, Content::UnrecordedDelete(kind))
    }

    /// Returns `true` if this is a value that the store still contains.
    pub(super) fn is_live(&self) -> bool {
        self.ended_us == 0
    }

    /// Returns the memory that the version's value occupies.
    pub(super) fn value_bytes(&self) -> usize {
        self.value.as_ref().map_or(0, |value| allocated(16 + value.len()))
    }

    pub(super) fn view(&self, key: &str, is_current: bool) -> VersionView {
        let mut view = VersionView::default();
        view.key = key.to_owned();
        view.id = format_id(self.id);
        view.value = self.value.as_ref().map(|value| Json(value.to_raw()));
        view.deleted = self.content == Content::Delete;
        view.binary = matches!(self.value, Some(Value::Bytes(_)));
        view.created = self.is_creation;
        view.at_us = self.at_us;
        view.node = self.author.writer.as_ref().map(|writer| writer.node.clone());
        view.token = self.author.token.as_deref().map(str::to_owned);
        view.state = match (is_current, self.is_lost) {
            (true, _) => VersionState::Current,
            (false, true) => VersionState::Lost,
            (false, false) => VersionState::Replaced,
        };
        view.gap_before = self.has_gap;
        view
    }
}

/// Returns `true` if the write is a value without a TTL.
pub(super) fn is_plain(write: &RegisterWrite<'_>) -> bool {
    write.value.is_some() && !write.expires
}

/// Loads the start of each value into the processor's cache. The cache misses overlap, which they do not while the
/// values are being encoded.
pub(super) fn prefetch<'a>(values: impl Iterator<Item = &'a Value>) {
    for value in values {
        std::hint::black_box(match value {
            Value::Json(text) => text.bytes().next(),
            Value::Bytes(bytes) => bytes.first().copied(),
        });
    }
}

pub(super) fn format_id(id: u64) -> String {
    format!("{id:016x}")
}

/// Rounds the size of an allocation up to one of four size classes per power of two, as allocators do.
fn allocated(size: usize) -> usize {
    size.next_multiple_of((size.next_power_of_two() / 8).max(16))
}

/// The recorded versions of one key, oldest first.
#[derive(Debug, Default)]
pub(super) struct Versions {
    list: Vec<Version>,
    /// The memory that the values occupy.
    value_bytes: usize,
}

impl Versions {
    pub(super) fn list(&self) -> &[Version] {
        &self.list
    }

    /// Returns the version with this ID if it is among the latest [`RECENT_MAX`].
    pub(super) fn find_recent(&self, id: u64) -> Option<&Version> {
        self.list.iter().rev().take(RECENT_MAX).find(|version| version.id == id)
    }

    /// Returns the version of the write with this ID and timestamp.
    pub(super) fn find(&self, id: u64, stamp_us: u64) -> Option<&Version> {
        match stamp_us {
            0 => self.find_recent(id),
            _ => self.position(id, stamp_us).map(|position| &self.list[position]),
        }
    }

    /// Returns the position of the version with this ID, which must not be older than `at_us`.
    fn position(&self, id: u64, at_us: u64) -> Option<usize> {
        let recent = self.list.iter().rev().take_while(|version| version.at_us >= at_us);
        let mut positions = recent.zip((0..self.list.len()).rev());
        positions.find(|(version, _)| version.id == id).map(|(_, position)| position)
    }

    /// Inserts a version, or replaces the one with the same ID and time. If the list of `key` would grow beyond
    /// `bytes_max`, its oldest version is removed.
    pub(super) fn put(&mut self, key: &str, mut version: Version, bytes_max: Option<usize>) {
        self.value_bytes += version.value_bytes();
        if let Some(position) = self.position(version.id, version.at_us) {
            self.value_bytes -= self.list[position].value_bytes();
            self.list[position] = version;
            return;
        }
        let len = self.list.len();
        if len >= VERSIONS_MIN
            && self.list[0].at_us < version.at_us
            && bytes_max.is_some_and(|max| Self::bytes_of(key, len + 1, self.value_bytes) > max)
        {
            self.value_bytes -= self.list.remove(0).value_bytes();
            // The first version follows the removed one, whether or not it is the new one.
            self.list[0].has_gap = true;
            version.has_gap |= version.at_us < self.list[0].at_us;
        } else if len == self.list.capacity() {
            // The default growth would waste up to half of the history's memory.
            self.list.reserve_exact(1 + len / 4);
        }
        let later = self.list.iter().rev().take_while(|other| other.at_us > version.at_us).count();
        self.list.insert(self.list.len() - later, version);
    }

    /// Removes the versions that match, and returns their number. If `leaves_gap` is set, the version after
    /// each removed one is marked.
    pub(super) fn remove(&mut self, leaves_gap: bool, mut matches: impl FnMut(&Version) -> bool) -> usize {
        let (before, mut is_after_removed) = (self.list.len(), false);
        let mut removed_delete = None;
        self.list.retain_mut(|version| {
            version.has_gap |= leaves_gap && is_after_removed;
            // A predecessor that is not in the list would be mistaken for a value with a TTL.
            if !leaves_gap && removed_delete == Some(version.previous) {
                version.previous = Previous::Nothing;
            }
            is_after_removed = matches(version);
            removed_delete =
                (is_after_removed && version.content == Content::Delete).then_some(Previous::Id(version.id));
            if is_after_removed {
                self.value_bytes -= version.value_bytes();
            }
            !is_after_removed
        });
        if self.list.len() < before {
            self.list.shrink_to_fit();
        }
        before - self.list.len()
    }

    /// Returns the estimated memory use of the list under `key`.
    pub(super) fn bytes(&self, key: &str) -> usize {
        Self::bytes_of(key, self.list.capacity(), self.value_bytes)
    }

    /// Returns the estimated memory use of a list with `len` versions and `value_bytes` of values.
    pub(super) fn bytes_of(key: &str, len: usize, value_bytes: usize) -> usize {
        LIST_BYTES + allocated(16 + key.len()) + allocated(len * size_of::<Version>()) + value_bytes
    }

    /// Returns `true` if the list only describes the current value, and so has nothing to restore.
    pub(super) fn is_metadata(&self) -> bool {
        matches!(&self.list[..], [only] if only.is_live())
    }

    /// Returns `true` if the latest version is not a value, so that the store may not contain the key.
    pub(super) fn is_deleted(&self) -> bool {
        self.list.last().is_some_and(|last| !last.is_live())
    }
}
