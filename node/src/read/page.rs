//! Reads one page from the store. These functions run on the driver task.

use crate::handle::ENTRIES_PER_CALL;
use crate::runtime::budget::Reservation;
use rumormill_agent::keys::convert::{self, Entry};
use rumormill_agent::keys::reserved::{is_listed, is_watched, is_within_watch};
use rumormill_api::prefix::{END_OF_KEY, is_in_part, sort_and_remove_nested};
use rumormill_core::store::{Key, Reading};
use rumormill_core::{Engine, Store};
use std::sync::Arc;

/// Size of keys and values at which a page ends. The key that reaches this size is still included.
pub(super) const PAGE_BYTES: usize = 64 * 1_024;

/// Number of hidden keys and deleted counters after which a call returns to the driver.
pub(super) const SKIPPED_MAX: usize = 2_000;

/// A set of keys within a reader's scope, as sorted and disjoint prefixes. Only a `ScopedReader` creates one.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct KeySelection {
    pub(super) prefixes: Arc<[String]>,
    /// Whether the selection omits the reserved keys that a listing contains, but a watch does not report.
    pub(super) is_for_watch: bool,
}

impl KeySelection {
    /// Returns the selected keys that a watch reports.
    pub(crate) fn watched(self) -> Self {
        Self { is_for_watch: true, ..self }
    }

    /// Returns the selected keys that are [in one](is_in_part) of `parts`. A part does not reveal reserved keys that the selection hides.
    pub(crate) fn narrowed(self, parts: &[String]) -> Self {
        let mut prefixes: Vec<String> = Vec::new();
        for selected in self.prefixes.iter() {
            if parts.iter().any(|part| selected.starts_with(part)) {
                prefixes.push(selected.clone());
            } else {
                prefixes.extend(parts.iter().filter(|part| is_within_watch(part, selected)).cloned());
            }
        }
        sort_and_remove_nested(&mut prefixes);
        Self { prefixes: prefixes.into(), ..self }
    }

    pub(crate) fn parts(&self) -> Arc<[String]> {
        self.prefixes.clone()
    }

    /// Returns `true` if no key can be in the selection.
    pub(crate) fn is_empty(&self) -> bool {
        self.prefixes.is_empty()
    }
}

/// The form in which an API returns an entry of the store.
pub(crate) trait PageItem: Send + 'static {
    fn read(key: &Key, reading: Reading<'_>) -> Self;

    /// Returns the size of the key and the value.
    fn bytes(&self) -> usize;
}

impl PageItem for Entry {
    fn read(key: &Key, reading: Reading<'_>) -> Self {
        convert::entry_from_reading(key, &reading)
    }

    fn bytes(&self) -> usize {
        self.key.len() + self.value.0.get().len()
    }
}

pub(crate) struct Page<T> {
    pub(crate) items: Vec<T>,
    /// The size of the keys and values.
    pub(super) bytes: usize,
    pub(super) last_key: Option<Key>,
    pub(super) remainder: Remainder,
    /// The memory of a large page. The caller keeps it until it has sent the page.
    pub(super) memory_reservation: Option<Reservation>,
}

/// The selected entries that follow a page.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Remainder {
    Empty,
    NotEmpty,
    /// Only skipped keys follow up to this key, and later keys have not been examined.
    UnknownAfter(Key),
}

impl<T> Page<T> {
    pub(super) fn new() -> Self {
        Self {
            items: Vec::new(),
            bytes: 0,
            last_key: None,
            remainder: Remainder::Empty,
            memory_reservation: None,
        }
    }

    pub(super) fn push(&mut self, bytes: usize, item: T) {
        self.bytes += bytes;
        self.items.push(item);
    }

    pub(super) fn is_full(&self) -> bool {
        self.items.len() >= ENTRIES_PER_CALL || self.bytes >= PAGE_BYTES
    }
}

/// Reads the selected entries after the key `after`, until the page is full or has `limit` entries. The entries of one
/// key are never split across pages.
pub(super) fn read<T: PageItem>(
    engine: &Engine<Store>,
    selection: &KeySelection,
    after: &str,
    limit: usize,
) -> Page<T> {
    let mut page = Page::new();
    let mut skipped = 0;
    let mut previous: Option<Key> = None;
    for prefix in
        selection.prefixes.iter().skip_while(|prefix| prefix.as_str() < after && !after.starts_with(*prefix))
    {
        // Keys with a common prefix are contiguous, so the cost depends only on the size of the page.
        for (key, reading) in engine.state().scan_from(after.max(prefix)) {
            if !is_in_part(key.as_str(), prefix) {
                break;
            }
            if key.as_str() == after {
                continue;
            }
            if let Some(previous) = previous.replace(key.clone())
                && skipped >= SKIPPED_MAX
                && previous != key
            {
                page.remainder = Remainder::UnknownAfter(previous);
                return page;
            }
            let is_visible = if selection.is_for_watch {
                is_watched(key.as_str(), prefix.trim_end_matches(END_OF_KEY))
            } else {
                is_listed(key.as_str())
            };
            if !is_visible {
                skipped += 1;
                continue;
            }
            let Some(reading) = reading else {
                skipped += 1;
                continue;
            };
            let is_full = page.is_full() || page.items.len() >= limit;
            if is_full && page.last_key.as_ref() != Some(&key) {
                page.remainder = Remainder::NotEmpty;
                return page;
            }
            let item = T::read(&key, reading);
            page.push(item.bytes(), item);
            page.last_key = Some(key);
        }
    }
    page
}
