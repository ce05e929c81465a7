//! Decides what a backup contains, and writes it.

use super::line::{BackupLine, StoredEntry};
use super::marks::MarkWriter;
use crate::keys::fleet::chunks::{ChunkHash, parse_manifest, read_chunk};
use crate::keys::fleet::leaves::list_records;
use crate::keys::reserved::{Family, is_listed, is_reserved};
use futures_util::{FutureExt, StreamExt, stream};
use rumormill_api::leaves::LeafRecords;
use rumormill_core::Store;
use rumormill_core::store::Key;
use std::collections::BTreeSet;
use std::convert::Infallible;
use std::sync::Arc;

/// Number of chunks that are read concurrently. They hide the latency of a remote node.
const CHUNK_READS_MAX: usize = 8;

/// The node or the store from which a backup is read.
#[allow(async_fn_in_trait, reason = "a backup runs on one task, so its futures need not be `Send`")]
pub trait BackupSource {
    type Error;

    /// Passes the listing of `prefix` to `take`, one page at a time.
    async fn list(
        &self,
        prefix: &str,
        take: impl FnMut(Vec<StoredEntry>) -> Result<(), Self::Error>,
    ) -> Result<(), Self::Error>;

    /// Returns `None` if the chunk is missing.
    async fn chunk(&self, key: &str, hash: ChunkHash) -> Result<Option<Arc<[u8]>>, Self::Error>;

    async fn leaf_records(&self, after: &str) -> Result<LeafRecords, Self::Error>;
}

#[derive(Debug, Clone, Copy)]
pub struct BackupOptions<'a> {
    pub prefix: &'a str,
    pub includes_revocations: bool,
    /// Whether the client's token has a scope, which hides revocations and leaves.
    pub is_scoped: bool,
}

#[derive(Debug, Default)]
pub struct BackupSummary {
    pub key_count: u64,
    /// The number of keys of which a value has no TTL.
    pub permanent_key_count: u64,
    pub revocation_count: u64,
    /// The number of leaves that have not been removed.
    pub leaf_count: u64,
    /// The keys of the bundles of which a chunk is missing.
    pub incomplete_bundles: Vec<String>,
}

/// Passes a backup without its [marks](MarkWriter) to `output`, a few whole lines at a time.
///
/// # Errors
/// Returns the first error of the source or of the output.
pub async fn write_backup<S: BackupSource>(
    source: &S,
    options: BackupOptions<'_>,
    output: impl FnMut(&str) -> Result<(), S::Error>,
) -> Result<BackupSummary, S::Error> {
    let mut writer = BackupWriter {
        source,
        options,
        output,
        summary: BackupSummary::default(),
        large_bundles: Vec::new(),
    };
    // In this order, a file that was cut short has no data without its revocations, and no leaf without its data.
    writer.write_revocations().await?;
    writer.write_keys().await?;
    writer.write_chunks().await?;
    writer.write_leaves().await?;
    Ok(writer.summary)
}

/// Returns what `backup` would write for a node with this store, without the IDs of its cluster. It visits every entry.
pub fn encode_store(store: &Store) -> String {
    let options = BackupOptions { prefix: "", includes_revocations: true, is_scoped: false };
    let mut text = String::new();
    let mut marks = MarkWriter::new(Vec::new(), &[]);
    let writing = write_backup(store, options, |lines| {
        text += &marks.pass(lines);
        Ok(())
    });
    let Ok(_) = writing.now_or_never().expect("reading a store never waits");
    text + &marks.finish()
}

struct BackupWriter<'a, S, O> {
    source: &'a S,
    options: BackupOptions<'a>,
    output: O,
    summary: BackupSummary,
    /// The keys and the manifests of the bundles whose chunks have not been written yet.
    large_bundles: Vec<(String, ChunkHash)>,
}

impl<S: BackupSource, O: FnMut(&str) -> Result<(), S::Error>> BackupWriter<'_, S, O> {
    async fn write_revocations(&mut self) -> Result<(), S::Error> {
        if !self.options.includes_revocations {
            return Ok(());
        }
        let listing = self.source.list(Family::Revocation.prefix(), |entries| {
            self.summary.revocation_count += entries.len() as u64;
            (self.output)(&encode_lines(entries.into_iter().map(BackupLine::from)))
        });
        listing.await
    }

    async fn write_keys(&mut self) -> Result<(), S::Error> {
        let mut previous_key = String::new();
        let mut previous_permanent_key = String::new();
        let listing = self.source.list(self.options.prefix, |mut entries| {
            entries.retain(|entry| !is_reserved(&entry.key));
            let lines: Vec<BackupLine> = entries.into_iter().map(BackupLine::from).collect();
            for line in &lines {
                // A key has one line for each of its kinds.
                if line.key != previous_key {
                    self.summary.key_count += 1;
                    previous_key.clone_from(&line.key);
                }
                if line.expires_us.is_none() && line.key != previous_permanent_key {
                    self.summary.permanent_key_count += 1;
                    previous_permanent_key.clone_from(&line.key);
                }
                if let Some(manifest) = line.manifest() {
                    self.large_bundles.push((line.key.clone(), manifest));
                }
            }
            (self.output)(&encode_lines(lines))
        });
        listing.await
    }

    async fn write_chunks(&mut self) -> Result<(), S::Error> {
        for (key, manifest) in std::mem::take(&mut self.large_bundles) {
            if !self.write_bundle(&key, manifest).await? {
                self.summary.incomplete_bundles.push(key);
            }
        }
        Ok(())
    }

    /// Writes the chunks that the source has. Returns `false` if one is missing.
    async fn write_bundle(&mut self, key: &str, manifest: ChunkHash) -> Result<bool, S::Error> {
        let source = self.source;
        let Some(manifest_bytes) = source.chunk(key, manifest).await? else { return Ok(false) };
        (self.output)(&encode_lines([BackupLine::of_chunk(key, manifest, &manifest_bytes)]))?;
        let Some(listed) = parse_manifest(&manifest_bytes) else { return Ok(false) };
        let hashes = stream::iter(BTreeSet::from_iter(listed));
        let reads = hashes.map(|hash| async move { (hash, source.chunk(key, hash).await) });
        let mut chunks = reads.buffered(CHUNK_READS_MAX);
        let mut is_complete = true;
        while let Some((hash, bytes)) = chunks.next().await {
            match bytes? {
                Some(bytes) => (self.output)(&encode_lines([BackupLine::of_chunk(key, hash, &bytes)]))?,
                None => is_complete = false,
            }
        }
        Ok(is_complete)
    }

    async fn write_leaves(&mut self) -> Result<(), S::Error> {
        // Restored leaves would delete the keys that a partial backup lacks.
        if self.options.is_scoped || !self.options.prefix.is_empty() {
            return Ok(());
        }
        let mut next = Some(String::new());
        while let Some(after) = next {
            let page = self.source.leaf_records(&after).await?;
            self.summary.leaf_count +=
                page.records.iter().filter(|record| record.grant.is_some()).count() as u64;
            (self.output)(&encode_lines(page.records.iter().map(BackupLine::of_leaf)))?;
            next = page.next;
        }
        Ok(())
    }
}

impl BackupSource for Store {
    type Error = Infallible;

    async fn list(
        &self,
        prefix: &str,
        mut take: impl FnMut(Vec<StoredEntry>) -> Result<(), Infallible>,
    ) -> Result<(), Infallible> {
        let entries = self.iter_from(prefix).take_while(|entry| entry.key.as_str().starts_with(prefix));
        for entry in entries.filter(|entry| is_listed(entry.key.as_str())) {
            take(vec![StoredEntry::from_reading(&entry.key, &entry.reading)])?;
        }
        Ok(())
    }

    async fn chunk(&self, key: &str, hash: ChunkHash) -> Result<Option<Arc<[u8]>>, Infallible> {
        let key = Key::new(key).expect("the key is from a listing");
        Ok(read_chunk(&key, hash, self).cloned())
    }

    async fn leaf_records(&self, after: &str) -> Result<LeafRecords, Infallible> {
        Ok(list_records(after, self))
    }
}

fn encode_lines(lines: impl IntoIterator<Item = BackupLine>) -> String {
    let mut text = String::new();
    for line in lines {
        text += &serde_json::to_string(&line).expect("a line always encodes");
        text.push('\n');
    }
    text
}
