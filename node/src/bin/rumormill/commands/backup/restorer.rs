//! Performs the steps of a restore through the HTTP API.

use super::{bundles, rollouts};
use crate::args::RestoreArgs;
use crate::commands::{aborts, delete};
use crate::support::chunks::RemoteChunks;
use crate::support::connect::{CONCURRENCY, Method, explain_client_error, for_each_entry_page};
use crate::support::terminal::Progress;
use anyhow::anyhow;
use futures_util::{StreamExt, stream};
use hyper::{StatusCode, header};
use rumormill_agent::backup::{
    BackupLine, RestoreOptions, RestoreOutcome, RestoreStep, RestoreTarget, StoredEntry, restore, restore_key,
};
use rumormill_agent::write::Condition;
use rumormill_api::exact::{SetBody, SetChange};
use rumormill_api::rollouts::AbortedRollouts;
use rumormill_api::{CounterBody, EntryExtension, Extended, RevokeBody, SetKind};
use rumormill_core::Kind;
use rumormill_node::archive::Chunks;
use rumormill_node::client::{Client, ClientError, key_path};
use rumormill_node::trust::REVOKED_PREFIX;
use serde::Serialize;
use serde_json::Value;
use std::cell::{OnceCell, RefCell};
use std::collections::{BTreeSet, HashMap};
use std::pin::pin;
use std::time::{SystemTime, UNIX_EPOCH};
use tokio::sync::Semaphore;
use tracing::warn;

/// Backups with at least this many keys are compared with one full listing instead of one read per key.
const LISTED_MIN: usize = 100;

/// Maximum size of the request bodies in progress, which is about four of the largest values. A node serves concurrent requests
/// in turns, so with many large ones, a busy node or a slow link would finish none of them in time.
const SENDING_BYTES_MAX: usize = 256 << 10;

#[derive(Default)]
pub(super) struct Report {
    pub(super) written: Vec<String>,
    pub(super) replaced: Vec<String>,
    pub(super) deleted: Vec<String>,
    pub(super) admitted_leaves: Vec<String>,
    pub(super) kept: usize,
    pub(super) expired: usize,
    pub(super) refused: usize,
    pub(super) skipped: usize,
    pub(super) aborted: AbortedRollouts,
}

pub(super) struct Restorer {
    client: Client,
    /// One permit for each byte of [`SENDING_BYTES_MAX`].
    send_budget: Semaphore,
    /// The chunks in the file.
    chunks: Chunks,
    options: RestoreOptions,
    prints_json: bool,
    /// The node's entries before the first write, if they were listed.
    listed_entries: OnceCell<HashMap<String, StoredEntry>>,
    report: RefCell<Report>,
}

impl Restorer {
    pub(super) fn new(client: &Client, chunks: Chunks, args: &RestoreArgs) -> Self {
        Self {
            client: client.clone().reusing_connections(),
            send_budget: Semaphore::new(SENDING_BYTES_MAX),
            chunks,
            options: RestoreOptions { overwrites: args.overwrite, is_dry_run: args.dry_run },
            prints_json: args.target.json,
            listed_entries: OnceCell::new(),
            report: RefCell::default(),
        }
    }

    pub(super) async fn run(self, lines: Vec<BackupLine>, surplus: Vec<String>) -> anyhow::Result<Report> {
        let deleted = restore(&self, lines, surplus, self.options).await?;
        let mut report = Report { deleted, ..self.report.into_inner() };
        report.written.sort_unstable();
        report.replaced.sort_unstable();
        Ok(report)
    }

    async fn restore_line(&self, line: &BackupLine) -> anyhow::Result<RestoreOutcome> {
        if let Some(manifest) = line.manifest()
            && self.will_have_files(line).await?
        {
            let remote = RemoteChunks { key: &line.key, client: &self.client };
            bundles::provide(remote, manifest, &self.chunks, self.options.is_dry_run).await?;
        }
        restore_key(self, line, self.options).await
    }

    /// Returns `true` if the restore writes the line, or if the key already has its files. It may have lost their chunks.
    async fn will_have_files(&self, line: &BackupLine) -> anyhow::Result<bool> {
        let preview = RestoreOptions { is_dry_run: true, ..self.options };
        Ok(match restore_key(self, line, preview).await? {
            RestoreOutcome::Written | RestoreOutcome::Replaced => true,
            RestoreOutcome::Kept => {
                let stored = self.read(&line.key, false).await?.map(BackupLine::from);
                stored.is_some_and(|stored| stored.manifest() == line.manifest())
            }
            RestoreOutcome::Expired => false,
        })
    }

    async fn list_entries(&self) -> anyhow::Result<()> {
        let mut all = HashMap::new();
        for_each_entry_page(&self.client, "", |entries: Vec<StoredEntry>| {
            // If concurrent writes gave a key two kinds, reads return the first.
            for entry in entries {
                all.entry(entry.key.clone()).or_insert(entry);
            }
            Ok(())
        })
        .await?;
        self.listed_entries.get_or_init(|| all);
        Ok(())
    }

    /// Adds the result for one key to the report. Fails if its error would affect every remaining key.
    fn record(
        &self,
        key: String,
        result: anyhow::Result<RestoreOutcome>,
        line_count: usize,
    ) -> anyhow::Result<()> {
        let mut report = self.report.borrow_mut();
        match result {
            Ok(RestoreOutcome::Written) => report.written.push(key),
            Ok(RestoreOutcome::Replaced) => report.replaced.push(key),
            Ok(RestoreOutcome::Kept) => report.kept += 1,
            Ok(RestoreOutcome::Expired) => report.expired += 1,
            Err(error) if ends_restore(&error) => {
                let subject = if key.starts_with(REVOKED_PREFIX) {
                    "a revocation".to_owned()
                } else {
                    format!("'{key}'")
                };
                let is_forbidden = status_of(&error) == Some(StatusCode::FORBIDDEN);
                let how = if is_forbidden { "with another token" } else { "again" };
                let changed = report.written.len() + report.replaced.len();
                return Err(anyhow!(
                    "failed to restore {subject}: {}; {changed} of {line_count} keys were written; run the command {how} to resume",
                    explain(error)
                ));
            }
            Err(error) => {
                report.refused += 1;
                warn!(target: "rumormill::backup", "'{key}': {}", explain(error));
            }
        }
        Ok(())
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
        let headers: Vec<_> =
            precondition.iter().map(|(name, value)| (name.clone(), value.as_str())).collect();
        let body = body.map(serde_json::value::to_raw_value).transpose()?;
        let body_bytes = body.as_ref().map_or(0, |json| json.get().len());
        let _permits = self.send_budget.acquire_many(body_bytes.min(SENDING_BYTES_MAX) as u32).await?;
        self.client.send_with::<Value>(method, path, &headers, body.as_ref()).await?;
        Ok(())
    }
}

impl RestoreTarget for Restorer {
    type Error = anyhow::Error;

    fn is_concurrent_change(error: &anyhow::Error) -> bool {
        status_of(error) == Some(StatusCode::PRECONDITION_FAILED)
    }

    fn now_us(&self) -> u64 {
        let since_epoch = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        u64::try_from(since_epoch.as_micros()).unwrap_or(u64::MAX)
    }

    async fn begin(&self) -> anyhow::Result<()> {
        let Err(error) = self.client.send::<Value>(Method::POST, "restores", None::<&()>).await else {
            return Ok(());
        };
        match error.status() {
            // A token that may not write fails at the first missing key, with a more specific message.
            Some(StatusCode::FORBIDDEN) => Ok(()),
            Some(StatusCode::NOT_FOUND) => {
                warn!(target: "rumormill::backup", "the node runs a version before 0.5.0, so nodes with data from before this restore will not be held back");
                Ok(())
            }
            _ => Err(explain_client_error(error).context("failed to begin the restore; nothing was written")),
        }
    }

    async fn abort_rollouts(&self, keys: &BTreeSet<String>) -> anyhow::Result<()> {
        let aborted = rollouts::abort(&self.client, keys, self.options.is_dry_run).await?;
        aborts::report(&aborted, self.prints_json)?;
        let all = &mut self.report.borrow_mut().aborted;
        all.unconfirmed |= aborted.unconfirmed;
        all.rollouts.extend(aborted.rollouts);
        Ok(())
    }

    async fn restore_lines(
        &self,
        revocations: Vec<BackupLine>,
        data: Vec<BackupLine>,
    ) -> anyhow::Result<usize> {
        let line_count = revocations.len() + data.len();
        let progress = Progress::start_counter("restoring", Some(line_count));
        if line_count >= LISTED_MIN {
            self.list_entries().await?;
        }
        let restore_all = |lines: Vec<BackupLine>| {
            let results =
                stream::iter(lines).map(|line| async move { (self.restore_line(&line).await, line.key) });
            results.buffer_unordered(CONCURRENCY)
        };
        let mut results = pin!(restore_all(revocations).chain(restore_all(data)));
        while let Some((result, key)) = results.next().await {
            progress.advance(1);
            self.record(key, result, line_count)?;
        }
        Ok(self.report.borrow().refused)
    }

    async fn read(&self, key: &str, is_retry: bool) -> anyhow::Result<Option<StoredEntry>> {
        if !is_retry && let Some(listed) = self.listed_entries.get() {
            return Ok(listed.get(key).cloned());
        }
        match self.client.get(&format!("keys/{}", key_path(key))).await {
            Ok(entry) => Ok(Some(entry)),
            Err(error) if error.status() == Some(StatusCode::NOT_FOUND) => Ok(None),
            Err(error) => Err(error.into()),
        }
    }

    async fn apply(&self, line: &BackupLine, step: RestoreStep) -> anyhow::Result<()> {
        let path = |collection: &str| format!("{collection}/{}", key_path(&line.key));
        match step {
            RestoreStep::Revoke(token) => {
                let body = RevokeBody { token: token.to_string() };
                self.send(Method::POST, "revocations", Condition::Always, Some(&body)).await
            }
            RestoreStep::Delete(condition) => {
                self.send(Method::DELETE, &path("keys"), condition, None::<&()>).await
            }
            RestoreStep::Set { ttl_ms, condition } => {
                let kind = if line.kind == Kind::Register { SetKind::Register } else { SetKind::Conflict };
                let mut body = Extended::new(
                    SetBody { value: line.value.clone(), ttl_ms, kind },
                    EntryExtension::default(),
                );
                body.extension.binary = line.binary;
                self.send(Method::PUT, &path("keys"), condition, Some(&body)).await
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

    async fn delete_keys(&self, keys: &[String]) -> anyhow::Result<()> {
        delete::delete_keys(&self.client, keys).await?;
        Ok(())
    }
}

/// Returns `true` for errors of authorisation, readiness and the connection.
fn ends_restore(error: &anyhow::Error) -> bool {
    match error.downcast_ref() {
        Some(ClientError::Refused(problem)) => [401, 403, 503].contains(&problem.status),
        Some(_) => true,
        None => false,
    }
}

fn status_of(error: &anyhow::Error) -> Option<StatusCode> {
    error.downcast_ref().and_then(ClientError::status)
}

fn explain(error: anyhow::Error) -> anyhow::Error {
    error.downcast::<ClientError>().map_or_else(|other| other, explain_client_error)
}
