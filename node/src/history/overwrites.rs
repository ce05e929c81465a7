//! The queue of plain overwrites that have not been applied to the table yet.
//!
//! An overwrite replaces a key's only value. The cost of recording one is dominated by cache misses, because other
//! work evicts the history's code and data between requests. A batch amortises those misses. The queue is applied
//! before any other change and before the history is read, so it does not affect the recorded versions.

use super::table::Table;
use super::version::{Author, Content, Previous, Version, Versions, is_plain, prefetch};
use rumormill_core::Writer;
use rumormill_core::store::{ChangeSource, RESERVED_PREFIX, RegisterChange, RegisterWrite, Value};

/// The size at which the queue is applied. It is a few hundred overwrites of small values.
const BYTES_MAX: usize = 64 << 10;

/// A change that replaced the only value of a key and skipped no version. Neither value has a TTL.
#[derive(Debug)]
pub(super) struct Overwrite {
    old: Replaced,
    new: Version,
    /// The time of the change, in microseconds since the Unix epoch.
    now_us: u64,
}

/// The write that an overwrite removed from the store.
#[derive(Debug)]
struct Replaced {
    id: u64,
    writer: Writer,
    sequence: u32,
    stamp_us: u64,
    value: Option<Value>,
}

impl Overwrite {
    /// Returns the old and the new write if `change` is an overwrite.
    pub(super) fn writes<'a>(
        change: &'a RegisterChange<'_>,
    ) -> Option<(RegisterWrite<'a>, RegisterWrite<'a>)> {
        let (old, new) = (only(change.removed())?, only(change.added())?);
        let is_overwrite = matches!(change.source, ChangeSource::Local | ChangeSource::Rumor)
            && (change.before, change.after) == (Some(old.id), Some(new.id))
            && [old, new].iter().all(|write| is_plain(write) && write.stamp_us != 0)
            && !change.key.starts_with(RESERVED_PREFIX);
        is_overwrite.then_some((old, new))
    }

    pub(super) fn new(old: &RegisterWrite<'_>, new: Version, now_us: u64) -> Self {
        let RegisterWrite { id, writer, sequence, stamp_us, value, .. } = *old;
        Self {
            old: Replaced { id, writer: writer.clone(), sequence, stamp_us, value: value.cloned() },
            new: Version { previous: Previous::Id(id), has_gap: false, ..new },
            now_us,
        }
    }

    /// Returns the versions to store under `key`: the old one with its value, and the new one unless `table`
    /// already contains it.
    pub(super) fn into_versions(self, key: &str, table: &mut Table) -> impl Iterator<Item = Version> + use<> {
        let Self { old: Replaced { id, writer, sequence, stamp_us, value }, new, now_us } = self;
        let find = |versions: &Versions| {
            (versions.find(id, stamp_us).cloned(), versions.find(new.id, new.at_us).is_some())
        };
        let (known, is_repeated) = table.get(key).map(find).unwrap_or_default();
        let old = known.unwrap_or_else(|| {
            let author = table.intern(Author { writer: Some(writer), token: None });
            Version { sequence, ..Version::bare(id, author, stamp_us, Content::Value) }
        });
        // A write follows the write that it replaces, whatever the clocks of their nodes say.
        let new = Version { at_us: new.at_us.max(old.at_us.saturating_add(1)), ..new };
        let old = Version { value, ended_us: now_us, is_lost: false, ..old };
        std::iter::once(old).chain((!is_repeated).then_some(new))
    }
}

/// Returns the item if there is exactly one.
fn only<T>(mut items: impl Iterator<Item = T>) -> Option<T> {
    items.next().filter(|_| items.next().is_none())
}

/// The queued overwrites, oldest first.
#[derive(Debug, Default)]
pub(super) struct Overwrites {
    /// Each overwrite with the end of its key in `keys`.
    queue: Vec<(Overwrite, usize)>,
    /// The concatenated keys.
    keys: String,
    bytes: usize,
}

impl Overwrites {
    pub(super) fn is_empty(&self) -> bool {
        self.queue.is_empty()
    }

    pub(super) fn is_full(&self) -> bool {
        self.bytes >= BYTES_MAX
    }

    pub(super) fn push(&mut self, key: &str, overwrite: Overwrite) {
        self.bytes +=
            size_of::<(Overwrite, usize)>() + key.len() + overwrite.old.value.as_ref().map_or(0, Value::len);
        self.keys.push_str(key);
        self.queue.push((overwrite, self.keys.len()));
    }

    /// Returns the new version with this ID.
    pub(super) fn find(&self, id: u64) -> Option<&Version> {
        self.queue.iter().rev().map(|(overwrite, _)| &overwrite.new).find(|version| version.id == id)
    }

    /// Loads the memory that applying the queue to `table` needs into the processor's cache.
    pub(super) fn prefetch(&self, table: &Table) {
        let mut start = 0;
        table.prefetch(
            self.queue.iter().map(|(_, end)| &self.keys[std::mem::replace(&mut start, *end)..*end]),
        );
        prefetch(self.queue.iter().filter_map(|(overwrite, _)| overwrite.old.value.as_ref()));
    }

    /// Passes each overwrite and its key to `apply`, and empties the queue.
    pub(super) fn drain(&mut self, mut apply: impl FnMut(&str, Overwrite)) {
        let mut start = 0;
        for (overwrite, end) in self.queue.drain(..) {
            apply(&self.keys[std::mem::replace(&mut start, end)..end], overwrite);
        }
        self.keys.clear();
        self.bytes = 0;
    }
}
