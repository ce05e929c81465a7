//! Lists entries page by page.

use super::page::{self, PageItem, Selection};
use super::reader::{Interrupted, Reader};
use crate::handle::{NodeHandle, Stopped};
use crate::runtime::budget::Reservation;
use crate::runtime::convert::plain;
use rumormill_api::EntryView;

/// A listing in key order. Gossip continues between its pages, so it is not a snapshot.
#[derive(Debug)]
pub(crate) struct Scan {
    reader: Reader,
    selection: Selection,
    /// The key after which the next page starts. It is empty at the start, and `None` after the last key.
    cursor: Option<String>,
    /// The number of entries that the limit still allows.
    remaining: usize,
    /// The memory of the latest page, if it is large.
    reservation: Option<Reservation>,
}

impl Scan {
    pub(crate) fn new(reader: &Reader, selection: Selection) -> Self {
        Self {
            reader: reader.clone(),
            selection,
            cursor: Some(String::new()),
            remaining: usize::MAX,
            reservation: None,
        }
    }

    /// Skips all keys up to and including `key`.
    pub(crate) fn after(self, key: String) -> Self {
        Self { cursor: Some(key), ..self }
    }

    /// Ends the scan with the key at which it has returned `limit` entries.
    pub(crate) fn limit(self, limit: usize) -> Self {
        Self { remaining: limit, ..self }
    }

    /// Returns `true` if the scan has reached the last key or its limit.
    pub(crate) fn is_done(&self) -> bool {
        self.cursor.is_none() || self.remaining == 0
    }

    /// Returns the key after which another scan can continue, or `None` if no selected key follows.
    pub(crate) fn cursor(&self) -> Option<&str> {
        self.cursor.as_deref()
    }

    /// Reads the next page. Only the last page can be empty.
    pub(crate) async fn next_page<T: PageItem>(&mut self) -> Result<Vec<T>, Interrupted> {
        self.reservation = None;
        let Some(after) = self.cursor.clone() else { return Ok(Vec::new()) };
        let selection = self.selection.clone();
        let limit = self.remaining;
        let page = self
            .reader
            .read_page(move |driver| page::read(&driver.engine, &selection, &after, limit))
            .await?;
        self.cursor = page.cursor.map(|key| key.as_str().to_owned());
        self.remaining = limit.saturating_sub(page.items.len());
        self.reservation = page.reservation;
        Ok(page.items)
    }
}

impl NodeHandle {
    /// Returns the entries whose key starts with `prefix`, ordered by key.
    ///
    /// # Errors
    /// Fails if the node has stopped.
    pub async fn keys(&self, prefix: &str) -> Result<Vec<EntryView>, Stopped> {
        let reader = Reader::unrestricted(self);
        let mut scan = Scan::new(&reader, reader.select(prefix));
        let mut entries = Vec::new();
        while !scan.is_done() {
            let page = scan.next_page().await.map_err(|_| Stopped)?;
            entries.extend(page.into_iter().map(plain));
        }
        Ok(entries)
    }
}
