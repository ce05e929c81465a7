//! Reads of a prefix, with `recurse` or `keys`.
//!
//! The index is a hash of all listed keys, but it is sent before them. A first pass therefore computes the hash, and
//! keeps the body if it is small. A large body is read again, page by page, as the client receives it.

use super::index::{BlockingIndex, Fingerprinter, StaleIndexes};
use super::item::{self, KvItem};
use crate::read::{KeyScan, KeySelection, ReadInterrupted, ScopedReader};
use futures_util::{Stream, stream};
use std::sync::Arc;

/// Maximum size of a body that is kept in memory.
const BUFFERED_BYTES_MAX: usize = 128 * 1_024;

/// A read of the keys that have a prefix and are visible to a client.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct KeyListing {
    prefix: String,
    /// The part of the prefix that is in the client's scope. Blocking queries share a result only if this is equal.
    selection: KeySelection,
    format: ListingFormat,
}

/// The elements of a listing.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) enum ListingFormat {
    Entries,
    Names { separator: Option<String> },
}

/// The result of the first pass.
pub(super) struct ListingSummary {
    pub(super) fingerprint: u32,
    pub(super) has_keys: bool,
    /// `None` if the body is too large to keep.
    pub(super) body: Option<Vec<u8>>,
}

impl KeyListing {
    pub(super) fn new(reader: &ScopedReader, prefix: String, form: ListingFormat) -> Self {
        // Without the reserved keys, clients can export, import and delete the whole store.
        Self { selection: reader.select(&prefix).watched(), prefix, format: form }
    }

    pub(super) fn selection(&self) -> &KeySelection {
        &self.selection
    }

    pub(super) fn start_pass(&self, reader: &ScopedReader) -> ListingPass {
        ListingPass {
            scan: KeyScan::new(reader, self.selection.clone()),
            fingerprinter: Fingerprinter::new(&item::fingerprint_path(&self.prefix)),
            listing: self.clone(),
            last_folder: String::new(),
        }
    }

    /// Returns the name up to the first separator after the prefix, if the listing groups its keys that way.
    fn folder_of<'a>(&self, name: &'a str) -> Option<&'a str> {
        let ListingFormat::Names { separator: Some(separator) } = &self.format else { return None };
        let len = self.prefix.len() + name[self.prefix.len()..].find(separator)? + separator.len();
        Some(&name[..len])
    }

    /// Makes the first pass.
    pub(super) async fn summarize(&self, reader: &ScopedReader) -> Result<ListingSummary, ReadInterrupted> {
        let mut items = self.start_pass(reader);
        let mut encoder = ListingEncoder::new(self.clone());
        let mut body = Some(Vec::new());
        while !items.is_done() {
            let page = items.next_page().await?;
            let Some(buffer) = &mut body else { continue };
            let chunk = encoder.encode(&page, items.is_done());
            if buffer.len() + chunk.len() <= BUFFERED_BYTES_MAX {
                buffer.extend(chunk);
            } else {
                body = None;
            }
        }
        // As in Consul, the list of all names exists even if it is empty.
        let lists_all_names = self.prefix.is_empty() && self.format != ListingFormat::Entries;
        let is_found = encoder.has_written_element || lists_all_names;
        Ok(ListingSummary { fingerprint: items.fingerprinter.finish(), has_keys: is_found, body })
    }

    /// Returns the body for a response with `index`. If the keys have changed since the first pass, the index is added
    /// to `mismatches` before the body ends.
    pub(super) fn stream_body(
        self,
        reader: &ScopedReader,
        index: BlockingIndex,
        mismatches: Arc<StaleIndexes>,
    ) -> impl Stream<Item = Result<Vec<u8>, ReadInterrupted>> + use<> {
        let pass = ListingBodyStream {
            items: self.start_pass(reader),
            encoder: ListingEncoder::new(self),
            index,
            stale_indexes: mismatches,
        };
        stream::try_unfold(pass, ListingBodyStream::next_chunk)
    }
}

/// One pass over the items of a listing.
pub(super) struct ListingPass {
    scan: KeyScan,
    fingerprinter: Fingerprinter,
    listing: KeyListing,
    last_folder: String,
}

impl ListingPass {
    pub(super) fn is_done(&self) -> bool {
        self.scan.is_done()
    }

    pub(super) async fn next_page(&mut self) -> Result<Vec<KvItem>, ReadInterrupted> {
        let mut page: Vec<KvItem> = self.scan.next_page().await?;
        // If a key has several kinds, the register takes precedence, as in the native API.
        page.dedup_by(|later, earlier| later.key == earlier.key);
        for item in &page {
            // Only the name of a folder is in the response, so its keys need not be read.
            let (name, version_hash) = match self.listing.folder_of(item.key.as_str()) {
                Some(folder) if folder == self.last_folder => continue,
                Some(folder) => {
                    folder.clone_into(&mut self.last_folder);
                    (folder, 0)
                }
                None => (item.key.as_str(), item.version_hash),
            };
            self.fingerprinter.update(name.as_bytes());
            self.fingerprinter.update(&[0]);
            self.fingerprinter.update(&version_hash.to_le_bytes());
        }
        if !self.last_folder.is_empty() {
            self.scan.skip_prefix(&self.last_folder);
        }
        Ok(page)
    }
}

struct ListingBodyStream {
    items: ListingPass,
    encoder: ListingEncoder,
    index: BlockingIndex,
    stale_indexes: Arc<StaleIndexes>,
}

impl ListingBodyStream {
    async fn next_chunk(mut self) -> Result<Option<(Vec<u8>, Self)>, ReadInterrupted> {
        if self.items.is_done() {
            return Ok(None);
        }
        let page = self.items.next_page().await?;
        let is_last = self.items.is_done();
        if is_last && self.items.fingerprinter.finish() != self.index.fingerprint() {
            self.stale_indexes.insert(self.index);
        }
        let chunk = self.encoder.encode(&page, is_last);
        // The chunk stays in memory until the client has read it. An exact copy has no spare capacity.
        Ok(Some((chunk.as_slice().to_vec(), self)))
    }
}

/// Encodes consecutive pages as one JSON array.
struct ListingEncoder {
    listing: KeyListing,
    has_written_element: bool,
    last_name: String,
}

impl ListingEncoder {
    fn new(listing: KeyListing) -> Self {
        Self { listing, has_written_element: false, last_name: String::new() }
    }

    fn encode(&mut self, page: &[KvItem], is_last: bool) -> Vec<u8> {
        let mut chunk = Vec::new();
        for item in page {
            let Some(element) = self.element(item) else { continue };
            chunk.push(if self.has_written_element { b',' } else { b'[' });
            serde_json::to_writer(&mut chunk, &element).expect("JSON values always encode");
            self.has_written_element = true;
        }
        if is_last {
            let end = if self.has_written_element { "]" } else { "[]" };
            chunk.extend(end.as_bytes());
        }
        chunk
    }

    /// Returns the element for an item, or `None` if it would repeat the previous name.
    fn element(&mut self, item: &KvItem) -> Option<serde_json::Value> {
        if self.listing.format == ListingFormat::Entries {
            return Some(item.to_json());
        }
        let name = self.listing.folder_of(item.key.as_str()).unwrap_or(item.key.as_str());
        if name == self.last_name {
            return None;
        }
        name.clone_into(&mut self.last_name);
        Some(name.into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Node;

    #[tokio::test]
    async fn listing_with_a_separator_reads_one_page_of_each_folder() {
        let node = Node::test_builder().start().await.expect("the node starts");
        let large = "x".repeat(20_000);
        for key in (0..40).map(|number| format!("{}/{number}", number % 2)).chain(["1".into(), "2".into()]) {
            node.set(&key, large.as_str()).await.expect("set");
        }
        let reader = ScopedReader::unrestricted(&node);
        let format = ListingFormat::Names { separator: Some("/".to_owned()) };
        let listing = KeyListing::new(&reader, String::new(), format);
        let summary = listing.summarize(&reader).await.expect("a listing");
        assert_eq!(summary.body.expect("a small body"), br#"["0/","1","1/","2"]"#);
        let mut pass = listing.start_pass(&reader);
        let mut page_count = 0;
        while !pass.is_done() {
            pass.next_page().await.expect("a page");
            page_count += 1;
        }
        assert_eq!(page_count, 3);
    }
}
