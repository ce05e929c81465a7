//! The node into which a client restores, and the options of a restore.

use super::line::StoredEntry;
use super::parser::BackupKey;
use super::plan::{KeyRefusal, RestoreStep};
use crate::keys::fleet::chunks::ChunkHash;
use rumormill_api::leaves::LeafRecord;
use rumormill_api::restores::{ClusterId, RestoredRegister};
use std::collections::BTreeSet;

#[derive(Debug, Clone, Copy)]
pub struct RestoreOptions {
    pub overwrites: bool,
    pub is_dry_run: bool,
    /// Whether the file only adds data to a cluster, so that no epoch begins.
    pub is_import: bool,
}

/// The effect of an error on a restore.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ErrorEffect {
    /// A condition was not met, because another client has changed the key.
    RetriesKey,
    RefusesKey,
    /// All remaining keys would fail too.
    EndsRestore,
}

/// The node into which a client restores.
#[allow(async_fn_in_trait, reason = "a restore runs on one task, so its futures need not be `Send`")]
pub trait RestoreTarget {
    type Error: From<KeyRefusal>;

    /// The number of keys that are restored concurrently.
    const CONCURRENCY: usize;

    fn effect_of(error: &Self::Error) -> ErrorEffect;

    /// Returns the client's time, in microseconds since the Unix epoch.
    fn now_us(&self) -> u64;

    /// Sends [`BeginRestore`](crate::request::BeginRestore).
    async fn begin(&self) -> Result<(), Self::Error>;

    /// Sends [`FinishRestore`](crate::request::FinishRestore).
    async fn finish(&self, source: &[ClusterId]) -> Result<(), Self::Error>;

    /// Aborts the running rollouts of these keys. A dry run only lists them.
    async fn abort_rollouts(&self, keys: &BTreeSet<String>) -> Result<(), Self::Error>;

    /// Precedes the first [`read`](Self::read), so that the target can list all keys instead of reading each.
    async fn prepare_reads(&self, key_count: usize) -> Result<(), Self::Error>;

    /// Returns the entries of a key. Unless `is_retry` is set, they may be from that listing.
    async fn read(&self, key: &BackupKey, is_retry: bool) -> Result<Vec<StoredEntry>, Self::Error>;

    /// Uploads the chunks of a bundle that the node lacks. A dry run only checks that the node or the file has each one.
    async fn provide_chunks(&self, key: &str, manifest: ChunkHash) -> Result<(), Self::Error>;

    async fn apply(&self, key: &str, step: RestoreStep) -> Result<(), Self::Error>;

    /// Returns `true` if the target has listed all keys, so that a batch needs no reads.
    fn has_listing(&self) -> bool {
        false
    }

    /// Writes several registers, and returns the result of each. Returns `None` if the node accepts only single writes.
    async fn apply_batch(
        &self,
        _registers: Vec<RestoredRegister>,
    ) -> Result<Option<Vec<Result<(), Self::Error>>>, Self::Error> {
        Ok(None)
    }

    /// Reports that a key has been restored, or why it was refused.
    fn on_key_finished(&self, key: &str, refusal: Option<Self::Error>);

    async fn delete_keys(&self, keys: &[String]) -> Result<(), Self::Error>;

    /// Sends [`RestoreLeaves`](crate::request::RestoreLeaves), and returns the names of the leaves that it admits.
    async fn restore_leaves(
        &self,
        records: Vec<LeafRecord>,
        is_dry_run: bool,
    ) -> Result<Vec<String>, Self::Error>;
}
