//! Performs the steps of a restore through the HTTP API.

use super::rollouts;
use crate::commands::leaf::explain_leaf_error;
use crate::commands::{aborts, delete};
use crate::support::chunks::{ChunkError, RemoteChunks};
use crate::support::connect::{
    CONCURRENCY, Method, explain_client_error, for_each_entry_page, has_problem_type,
};
use crate::support::terminal::Progress;
use anyhow::{anyhow, bail, ensure};
use hyper::{StatusCode, header};
use rumormill_agent::backup::{
    Backup, BackupKey, ErrorEffect, Interrupted, RestoreOptions, RestoreReport, RestoreStep, RestoreTarget,
    StoredEntry, restore,
};
use rumormill_agent::fleet::ChunkHash;
use rumormill_agent::keys::reserved::is_reserved;
use rumormill_agent::keys::write::Condition;
use rumormill_api::KeyList;
use rumormill_api::exact::{Json, SetBody, SetChange};
use rumormill_api::leaves::{LeafRecord, LeafRecords, RestoredLeaves};
use rumormill_api::prefix::common_prefix;
use rumormill_api::restores::{
    AS_WRITTEN_HEADER, AppendBody, BatchResults, ClusterId, RegisterBatch, RestoreSource, RestoreStart,
    RestoredRegister,
};
use rumormill_api::rollouts::AbortedRollouts;
use rumormill_api::{CounterBody, RevokeBody, SetKind};
use rumormill_node::archive::Chunks;
use rumormill_node::client::{Client, ClientError, key_path, query_value};
use serde::Serialize;
use serde::de::IgnoredAny;
use serde_json::value::to_raw_value;
use std::cell::{OnceCell, RefCell};
use std::collections::{BTreeSet, HashMap};
use std::time::{SystemTime, UNIX_EPOCH};
use tokio::sync::Semaphore;
use tracing::warn;

/// Backups with at least this many keys are compared with one listing instead of one read per key.
const LISTED_MIN: usize = 100;

/// Number of listed entries that cost about as much as the read of one key.
const ENTRIES_PER_READ: usize = 20;

/// Maximum size of the request bodies in progress, which is about four of the largest values. A node serves concurrent requests
/// in turns, so with many large ones, a busy node or a slow link would finish none of them in time.
const SENDING_BYTES_MAX: usize = 256 << 10;

pub(super) struct Restorer<'a> {
    client: Client,
    backup: &'a Backup,
    /// The chunks in the file.
    chunks: Chunks,
    options: RestoreOptions,
    prints_json: bool,
    /// One permit for each byte of [`SENDING_BYTES_MAX`].
    send_budget: Semaphore,
    /// The prefix that all keys in the file share.
    prefix: &'a str,
    /// The prefixes of the token's scope, if it has one. A listing omits the other keys.
    scope: Option<&'a [String]>,
    /// The node's entries under `prefix` before the first write, if they were listed.
    listed_entries: OnceCell<HashMap<String, Vec<StoredEntry>>>,
    progress: RefCell<Option<Progress>>,
    aborted: RefCell<AbortedRollouts>,
}

impl<'a> Restorer<'a> {
    pub(super) fn new(
        client: &Client,
        backup: &'a Backup,
        options: RestoreOptions,
        scope: Option<&'a [String]>,
        prints_json: bool,
    ) -> Self {
        let mut chunks = Chunks::default();
        for chunk in &backup.chunks {
            chunks.insert(chunk.clone());
        }
        Self {
            client: client.clone().reusing_connections(),
            backup,
            chunks,
            options,
            prints_json,
            send_budget: Semaphore::new(SENDING_BYTES_MAX),
            prefix: match (backup.keys.first(), backup.keys.last()) {
                (Some(first), Some(last)) => common_prefix(first.name(), last.name()),
                _ => "",
            },
            scope,
            listed_entries: OnceCell::new(),
            progress: RefCell::default(),
            aborted: RefCell::default(),
        }
    }

    pub(super) async fn run(self, surplus: Vec<String>) -> anyhow::Result<(RestoreReport, AbortedRollouts)> {
        match restore(&self, self.backup, surplus, self.options).await {
            Ok(report) => Ok((report, self.aborted.into_inner())),
            Err(Interrupted::Other(cause)) => Err(cause),
            Err(Interrupted::AtKey { key, changed_count, cause }) => {
                let subject = if is_reserved(&key) { "a revocation".to_owned() } else { format!("'{key}'") };
                let is_forbidden = status_of(&cause) == Some(StatusCode::FORBIDDEN);
                let how = if is_forbidden { "with another token" } else { "again" };
                bail!(
                    "failed to restore {subject}: {}; {changed_count} of {} keys were written; run the command {how} to resume",
                    explain(cause),
                    self.backup.key_count()
                )
            }
        }
    }

    async fn send(
        &self,
        method: Method,
        path: &str,
        condition: Condition,
        body: Option<&impl Serialize>,
    ) -> anyhow::Result<()> {
        let precondition = match condition {
            Condition::Absent => Some((header::IF_NONE_MATCH, "*".to_owned())),
            Condition::OneOf(versions) => {
                Some((header::IF_MATCH, format!("\"{}\"", versions.join("\", \""))))
            }
            Condition::Always => None,
            other => unreachable!("a restore does not plan {other:?}"),
        };
        let mut headers: Vec<_> =
            precondition.iter().map(|(name, value)| (name.clone(), value.as_str())).collect();
        headers.push((header::HeaderName::from_static(AS_WRITTEN_HEADER), "true"));
        let body = body.map(to_raw_value).transpose()?;
        let body_bytes = body.as_ref().map_or(0, |json| json.get().len());
        let _permits = self.send_budget.acquire_many(body_bytes.min(SENDING_BYTES_MAX) as u32).await?;
        self.client.send_with::<IgnoredAny>(method, path, &headers, body.as_ref()).await?;
        Ok(())
    }
}

impl RestoreTarget for Restorer<'_> {
    type Error = anyhow::Error;

    const CONCURRENCY: usize = CONCURRENCY;

    fn effect_of(error: &anyhow::Error) -> ErrorEffect {
        match error.downcast_ref() {
            Some(ClientError::Refused(problem)) => match problem.status {
                412 => ErrorEffect::RetriesKey,
                // Unlike a full store, a failing disk rejects every key.
                507 if problem.kind != "/problems/full" => ErrorEffect::EndsRestore,
                401 | 403 | 503 => ErrorEffect::EndsRestore,
                _ => ErrorEffect::RefusesKey,
            },
            Some(_) => ErrorEffect::EndsRestore,
            None => ErrorEffect::RefusesKey,
        }
    }

    fn now_us(&self) -> u64 {
        let since_epoch = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        u64::try_from(since_epoch.as_micros()).unwrap_or(u64::MAX)
    }

    async fn begin(&self) -> anyhow::Result<()> {
        let error = match self.client.send::<RestoreStart>(Method::POST, "restores", None::<&()>).await {
            Ok(start) => {
                if start.began_epoch {
                    eprintln!(
                        "note: this restore begins an epoch: the cluster now holds back nodes whose data is older than its own (see \
                         `rumormill held`); to add this node to a running cluster instead, start it empty again and let it join, which copies the data"
                    );
                }
                return Ok(());
            }
            Err(error) => error,
        };
        match error.status() {
            // A token that may not write fails at the first missing key, with a more specific message.
            Some(StatusCode::FORBIDDEN) => Ok(()),
            _ => Err(explain_client_error(error).context("failed to begin the restore; nothing was written")),
        }
    }

    async fn finish(&self, source: &[ClusterId]) -> anyhow::Result<()> {
        let mut body = RestoreSource::default();
        body.cluster = source.to_vec();
        match self.client.send::<IgnoredAny>(Method::POST, "lineage", Some(&body)).await {
            Ok(_) => Ok(()),
            // Without the record, `backup --output` only keeps more files. A token that may not write has found all keys unchanged.
            Err(error)
                if has_problem_type(&error, "no-such-route")
                    || error.status() == Some(StatusCode::FORBIDDEN) =>
            {
                Ok(())
            }
            Err(error) => Err(explain_client_error(error)
                .context("failed to record the restore after all keys were written; run the command again")),
        }
    }

    async fn abort_rollouts(&self, keys: &BTreeSet<String>) -> anyhow::Result<()> {
        // The report, and the deletes that can follow, would otherwise share a line with the progress.
        self.progress.take();
        let aborted = rollouts::abort(&self.client, keys, self.options.is_dry_run).await?;
        aborts::report(&aborted, self.prints_json)?;
        let mut all = self.aborted.borrow_mut();
        all.unconfirmed |= aborted.unconfirmed;
        all.rollouts.extend(aborted.rollouts);
        Ok(())
    }

    async fn prepare_reads(&self, key_count: usize) -> anyhow::Result<()> {
        self.progress.replace(Some(Progress::start_counter("restoring", Some(key_count))));
        if key_count < LISTED_MIN {
            return Ok(());
        }
        let mut all = HashMap::new();
        let listing = for_each_entry_page(&self.client, self.prefix, |entries: Vec<StoredEntry>| {
            ensure!(all.len() < key_count * ENTRIES_PER_READ, "the store is much larger than the file");
            for entries_of_key in entries.chunk_by(|a, b| a.key == b.key) {
                all.insert(entries_of_key[0].key.clone(), entries_of_key.to_vec());
            }
            Ok(())
        });
        // Otherwise each key is read on its own, which reports any lasting error.
        if listing.await.is_ok() {
            self.listed_entries.get_or_init(|| all);
        }
        Ok(())
    }

    async fn read(&self, key: &BackupKey, is_retry: bool) -> anyhow::Result<Vec<StoredEntry>> {
        let name = key.name();
        if !is_retry
            && name.starts_with(self.prefix)
            && self.scope.is_none_or(|prefixes| prefixes.iter().any(|prefix| name.starts_with(prefix)))
            && let Some(listed) = self.listed_entries.get()
        {
            return Ok(listed.get(name).cloned().unwrap_or_default());
        }
        // Only a listing returns all kinds of a key.
        if key.has_several_kinds() {
            let mut page: KeyList<StoredEntry> =
                self.client.get(&format!("keys?prefix={}&limit=1", query_value(name))).await?;
            page.keys.retain(|entry| entry.key == name);
            return Ok(page.keys);
        }
        match self.client.get(&format!("keys/{}", key_path(name))).await {
            Ok(entry) => Ok(vec![entry]),
            Err(error) if error.status() == Some(StatusCode::NOT_FOUND) => Ok(Vec::new()),
            Err(error) => Err(error.into()),
        }
    }

    async fn provide_chunks(&self, key: &str, manifest: ChunkHash) -> anyhow::Result<()> {
        let remote = RemoteChunks { key, client: &self.client };
        let mut chunks = self.chunks.clone();
        remote.download(manifest, &mut chunks).await.map_err(explain_chunk_error)?;
        if !self.options.is_dry_run {
            remote.upload(manifest, &chunks, false).await.map_err(explain_chunk_error)?;
        }
        Ok(())
    }

    async fn apply(&self, key: &str, step: RestoreStep) -> anyhow::Result<()> {
        let path = |collection: &str| format!("{collection}/{}", key_path(key));
        match step {
            RestoreStep::Revoke(token) => {
                let body = RevokeBody::new(token.to_string());
                self.send(Method::POST, "revocations", Condition::Always, Some(&body)).await
            }
            RestoreStep::Delete(condition) => {
                self.send(Method::DELETE, &path("keys"), condition, None::<&()>).await
            }
            RestoreStep::Set { value, is_binary, ttl_ms, condition } => {
                let mut body = SetBody::new(value);
                body.ttl_ms = ttl_ms;
                body.binary = is_binary;
                self.send(Method::PUT, &path("keys"), condition, Some(&body)).await
            }
            RestoreStep::PutAll { values, condition } => {
                let mut body = SetBody::new(Json(to_raw_value(&values)?));
                body.kind = SetKind::Conflict;
                self.send(Method::PUT, &path("keys"), condition, Some(&body)).await
            }
            RestoreStep::Append { kind, values, offset } => {
                let body = AppendBody::new(kind, values, offset);
                self.send(Method::POST, &path("restores"), Condition::Always, Some(&body)).await
            }
            RestoreStep::Increment { by, condition } => {
                self.send(Method::POST, &path("counters"), condition, Some(&CounterBody { by })).await
            }
            RestoreStep::Add(element) => {
                self.send(Method::POST, &path("sets"), Condition::Always, Some(&SetChange::Add(element)))
                    .await
            }
            RestoreStep::Remove(element) => {
                self.send(Method::POST, &path("sets"), Condition::Always, Some(&SetChange::Remove(element)))
                    .await
            }
        }
    }

    fn has_listing(&self) -> bool {
        self.listed_entries.get().is_some()
    }

    async fn apply_batch(
        &self,
        registers: Vec<RestoredRegister>,
    ) -> anyhow::Result<Option<Vec<anyhow::Result<()>>>> {
        let mut batch = RegisterBatch::default();
        batch.registers = registers;
        match self.client.send::<BatchResults>(Method::PUT, "restores", Some(&batch)).await {
            Ok(results) => {
                let to_result =
                    |error: Option<_>| error.map_or(Ok(()), |error| Err(ClientError::Refused(error).into()));
                Ok(Some(results.errors.into_iter().map(to_result).collect()))
            }
            // The token has a scope, for example. If a single write fails too, its error is more specific.
            Err(ClientError::Refused(_)) => Ok(None),
            Err(error) => Err(error.into()),
        }
    }

    fn on_key_finished(&self, key: &str, refusal: Option<anyhow::Error>) {
        if let Some(progress) = &*self.progress.borrow() {
            progress.advance(1);
        }
        if let Some(refusal) = refusal {
            warn!("'{key}': {}", explain(refusal));
        }
    }

    async fn restore_leaves(
        &self,
        records: Vec<LeafRecord>,
        is_dry_run: bool,
    ) -> anyhow::Result<Vec<String>> {
        let mut body = LeafRecords::default();
        body.records = records;
        body.dry_run = is_dry_run;
        match self.client.send::<RestoredLeaves>(Method::POST, "leaf-records", Some(&body)).await {
            Ok(restored) => Ok(restored.admitted),
            Err(error) => Err(explain_leaf_error(error).context("failed to restore the leaves")),
        }
    }

    async fn delete_keys(&self, keys: &[String]) -> anyhow::Result<()> {
        delete::delete_keys(&self.client, keys).await?;
        Ok(())
    }
}

fn explain_chunk_error(error: ChunkError) -> anyhow::Error {
    match error {
        ChunkError::Client(error) => error.into(),
        ChunkError::Missing => anyhow!(
            "neither the file nor the node has all chunks of this bundle; include its lines named rumormill:rollout:chunk:KEY:HASH, \
             or deploy the files again"
        ),
        error => error.into(),
    }
}

fn status_of(error: &anyhow::Error) -> Option<StatusCode> {
    error.downcast_ref().and_then(ClientError::status)
}

fn explain(error: anyhow::Error) -> anyhow::Error {
    error.downcast::<ClientError>().map_or_else(|other| other, explain_client_error)
}
