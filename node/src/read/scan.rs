//! Lists entries page by page.

use super::page::{self, KeySelection, Page, PageItem, Remainder};
use super::reader::{ReadInterrupted, ScopedReader};
use crate::handle::NodeHandle;
use crate::runtime::budget::Reservation;
use rumormill_agent::keys::convert::{Entry, to_entry_view};
use rumormill_api::EntryView;
use rumormill_api::stopped::Stopped;
use std::mem;

/// A listing in key order. Gossip continues between its pages, so it is not a snapshot. On a leaf, a page fails
/// unless the keys are still mirrored.
#[derive(Debug)]
pub(crate) struct KeyScan {
    reader: ScopedReader,
    selection: KeySelection,
    allows_unmirrored: bool,
    /// The key after which the next page starts. It is empty at the start, and `None` after the last key.
    cursor: Option<String>,
    /// The number of entries that the limit still allows.
    remaining_entries: usize,
    /// The memory of the latest page, if it is large.
    memory_reservation: Option<Reservation>,
}

impl KeyScan {
    pub(crate) fn new(reader: &ScopedReader, selection: KeySelection) -> Self {
        Self {
            reader: reader.clone(),
            allows_unmirrored: false,
            selection,
            cursor: Some(String::new()),
            remaining_entries: usize::MAX,
            memory_reservation: None,
        }
    }

    /// Lists the node's own store, even on a leaf that mirrors none of the keys.
    pub(crate) fn allow_unmirrored(self) -> Self {
        Self { allows_unmirrored: true, ..self }
    }

    /// Skips all keys up to and including `key`.
    pub(crate) fn after(self, key: String) -> Self {
        Self { cursor: Some(key), ..self }
    }

    /// Skips the remaining keys that start with `prefix`, except any that continue with the greatest character.
    pub(crate) fn skip_prefix(&mut self, prefix: &str) {
        if let Some(cursor) = &mut self.cursor {
            *cursor = format!("{prefix}{}", char::MAX).max(mem::take(cursor));
        }
    }

    /// Ends the scan with the key at which it has returned `limit` entries.
    pub(crate) fn limit(self, limit: usize) -> Self {
        Self { remaining_entries: limit, ..self }
    }

    /// Returns `true` if the scan has reached the last key or its limit.
    pub(crate) fn is_done(&self) -> bool {
        self.cursor.is_none() || self.remaining_entries == 0
    }

    /// Returns the key after which another scan can continue, or `None` if no selected key follows.
    pub(crate) fn cursor(&self) -> Option<&str> {
        self.cursor.as_deref()
    }

    /// Reads the next page. Only the last page can be empty.
    pub(crate) async fn next_page<T: PageItem>(&mut self) -> Result<Vec<T>, ReadInterrupted> {
        self.memory_reservation = None;
        let Some(after) = self.cursor.clone() else { return Ok(Vec::new()) };
        let page = self.read_after(after, self.remaining_entries).await?;
        let has_more = match &page.remainder {
            Remainder::Empty => false,
            Remainder::NotEmpty => true,
            Remainder::UnknownAfter(key) => self.has_entry_after(key.as_str()).await?,
        };
        self.cursor = if has_more { page.last_key.map(|key| key.as_str().to_owned()) } else { None };
        self.remaining_entries = self.remaining_entries.saturating_sub(page.items.len());
        self.memory_reservation = page.memory_reservation;
        Ok(page.items)
    }

    /// Returns `true` if a selected entry follows `key`.
    pub(super) async fn has_entry_after(&self, key: &str) -> Result<bool, ReadInterrupted> {
        let page = self.read_after::<Entry>(key.to_owned(), 0).await?;
        Ok(page.remainder == Remainder::NotEmpty)
    }

    /// Skips the deleted keys that follow `after`, in as many calls as that takes, and reads a page.
    async fn read_after<T: PageItem>(
        &self,
        mut after: String,
        limit: usize,
    ) -> Result<Page<T>, ReadInterrupted> {
        loop {
            let selection = self.selection.clone();
            let page = self
                .reader
                .read_page(move |driver| page::read(driver.engine(), &selection, &after, limit))
                .await?;
            if !self.allows_unmirrored {
                self.reader.check_mirrored(&self.selection)?;
            }
            match &page.remainder {
                Remainder::UnknownAfter(key) if page.items.is_empty() => after = key.as_str().to_owned(),
                _ => return Ok(page),
            }
        }
    }
}

impl NodeHandle {
    /// Returns the entries whose key starts with `prefix`, ordered by key. [A starting node](Self#a-starting-node) first waits for
    /// its keys.
    ///
    /// # Errors
    /// Fails if the node has stopped.
    pub async fn keys(&self, prefix: &str) -> Result<Vec<EntryView>, Stopped> {
        self.wait_for_data().await?;
        let reader = ScopedReader::unrestricted(self);
        let mut scan = KeyScan::new(&reader, reader.select(prefix)).allow_unmirrored();
        let mut entries = Vec::new();
        while !scan.is_done() {
            let page = scan.next_page().await.map_err(|_| Stopped)?;
            entries.extend(page.into_iter().map(to_entry_view));
        }
        Ok(entries)
    }
}
