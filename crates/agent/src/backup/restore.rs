//! The order of a restore: first whatever withdraws access, then the keys, and last whatever needs all keys to be there.

use super::batch::{restore_batch, split_keys};
use super::leaves::split_into_batches;
use super::parser::{Backup, BackupKey};
use super::plan::{RestoreOutcome, has_expired, plan_key};
use super::target::{ErrorEffect, RestoreOptions, RestoreTarget};
use futures_util::{StreamExt, stream};
use rumormill_api::leaves::LeafRecord;
use std::collections::BTreeSet;

/// Number of attempts to restore a key that another client keeps changing.
const ATTEMPTS_MAX: usize = 5;

/// Number of batches in progress. With two, the client prepares one while the node saves the other.
const CONCURRENT_BATCHES: usize = 2;

/// The result of a restore, or the result that a dry run predicts.
#[derive(Debug, Default)]
pub struct RestoreReport {
    pub written: BTreeSet<String>,
    pub replaced: BTreeSet<String>,
    /// The keys that have kept another value than the file's.
    pub differing: BTreeSet<String>,
    pub unchanged_count: usize,
    pub expired_count: usize,
    pub refused: BTreeSet<String>,
    pub deleted: BTreeSet<String>,
    pub admitted_leaves: Vec<String>,
}

/// The error that has ended a restore. Running the restore again continues it.
#[derive(Debug)]
pub enum Interrupted<E> {
    AtKey { key: String, changed_count: usize, cause: E },
    Other(E),
}

impl<E> From<E> for Interrupted<E> {
    fn from(cause: E) -> Self {
        Self::Other(cause)
    }
}

/// Restores a backup. Unless a key is refused, it then deletes the keys in `surplus`, and admits the leaves.
///
/// # Errors
/// Returns the first error that concerns more than one key.
pub async fn restore<T: RestoreTarget>(
    target: &T,
    backup: &Backup,
    surplus: Vec<String>,
    options: RestoreOptions,
) -> Result<RestoreReport, Interrupted<T::Error>> {
    // An invalid leaf, or a client that may not restore leaves, then fails before the first write.
    let admissible_leaves = restore_leaves(target, &backup.leaves, true).await?;
    let is_rebuild = !options.is_dry_run && !options.is_import && backup.key_count() > 0;
    if is_rebuild {
        target.begin().await?;
    }
    // A write would cancel a rollout too, but a key that already has its value is not written.
    if options.overwrites {
        target.abort_rollouts(&backup.keys.iter().map(|key| key.name().to_owned()).collect()).await?;
    }
    target.prepare_reads(backup.key_count()).await?;

    let mut report = RestoreReport::default();
    let (grants, removals): (Vec<_>, Vec<_>) =
        backup.leaves.iter().cloned().partition(|record| record.grant.is_some());
    restore_keys(target, &backup.revocations, options, &mut report).await?;
    if !options.is_dry_run {
        restore_leaves(target, &removals, false).await?;
    }
    restore_keys(target, &backup.keys, options, &mut report).await?;
    if !report.refused.is_empty() {
        return Ok(report);
    }

    if !surplus.is_empty() {
        target.abort_rollouts(&surplus.iter().cloned().collect()).await?;
        if !options.is_dry_run {
            target.delete_keys(&surplus).await?;
        }
    }
    report.deleted.extend(surplus);
    // A leaf deletes the keys that its hub lacks, so it is admitted only once the data is complete.
    report.admitted_leaves =
        if options.is_dry_run { admissible_leaves } else { restore_leaves(target, &grants, false).await? };
    // From now on, this cluster's backups may replace the file.
    if is_rebuild && !backup.marks.restored_ids.is_empty() {
        target.finish(&backup.marks.restored_ids).await?;
    }
    Ok(report)
}

impl RestoreReport {
    /// Returns the number of existing keys that were not written.
    pub fn kept_count(&self) -> usize {
        self.unchanged_count + self.differing.len()
    }

    fn record(&mut self, key: String, outcome: RestoreOutcome) {
        let keys = match outcome {
            RestoreOutcome::Written => &mut self.written,
            RestoreOutcome::Replaced => &mut self.replaced,
            RestoreOutcome::Differs => &mut self.differing,
            RestoreOutcome::Unchanged => {
                self.unchanged_count += 1;
                return;
            }
            RestoreOutcome::Expired => {
                self.expired_count += 1;
                return;
            }
        };
        keys.insert(key);
    }
}

async fn restore_leaves<T: RestoreTarget>(
    target: &T,
    records: &[LeafRecord],
    is_dry_run: bool,
) -> Result<Vec<String>, T::Error> {
    let mut admitted = Vec::new();
    for batch in split_into_batches(records) {
        admitted.extend(target.restore_leaves(batch, is_dry_run).await?);
    }
    Ok(admitted)
}

async fn restore_keys<T: RestoreTarget>(
    target: &T,
    keys: &[BackupKey],
    options: RestoreOptions,
    report: &mut RestoreReport,
) -> Result<(), Interrupted<T::Error>> {
    let mut single_keys = Vec::new();
    if target.has_listing() && !options.is_dry_run {
        let batches = stream::iter(split_keys(keys)).map(|batch| restore_batch(target, batch, options));
        let mut results = batches.buffer_unordered(CONCURRENT_BATCHES).flat_map(stream::iter);
        while let Some((key, result)) = results.next().await {
            match result {
                Some(result) => finish_key(target, key, result, report)?,
                None => single_keys.push(key),
            }
        }
    } else {
        single_keys.extend(keys);
    }
    let restores =
        stream::iter(single_keys).map(|key| async move { (key, restore_key(target, key, options).await) });
    let mut results = restores.buffer_unordered(T::CONCURRENCY);
    while let Some((key, result)) = results.next().await {
        finish_key(target, key, result, report)?;
    }
    Ok(())
}

fn finish_key<T: RestoreTarget>(
    target: &T,
    key: &BackupKey,
    result: Result<RestoreOutcome, T::Error>,
    report: &mut RestoreReport,
) -> Result<(), Interrupted<T::Error>> {
    let key = key.name();
    match result {
        Ok(outcome) => {
            report.record(key.to_owned(), outcome);
            target.on_key_finished(key, None);
        }
        Err(cause) if T::effect_of(&cause) == ErrorEffect::EndsRestore => {
            let changed_count = report.written.len() + report.replaced.len();
            return Err(Interrupted::AtKey { key: key.to_owned(), changed_count, cause });
        }
        Err(refusal) => {
            report.refused.insert(key.to_owned());
            target.on_key_finished(key, Some(refusal));
        }
    }
    Ok(())
}

async fn restore_key<T: RestoreTarget>(
    target: &T,
    key: &BackupKey,
    options: RestoreOptions,
) -> Result<RestoreOutcome, T::Error> {
    let mut attempt = 1;
    loop {
        match try_restore_key(target, key, options, attempt > 1).await {
            Err(error) if T::effect_of(&error) == ErrorEffect::RetriesKey && attempt < ATTEMPTS_MAX => {
                attempt += 1
            }
            result => return result,
        }
    }
}

async fn try_restore_key<T: RestoreTarget>(
    target: &T,
    key: &BackupKey,
    options: RestoreOptions,
    is_retry: bool,
) -> Result<RestoreOutcome, T::Error> {
    // An expired key needs no request, and so no permission.
    if has_expired(key, target.now_us()) {
        return Ok(RestoreOutcome::Expired);
    }
    let stored = target.read(key, is_retry).await?;
    let plan = plan_key(key, &stored, options.overwrites, target.now_us())?;
    if let Some(manifest) = plan.manifest {
        target.provide_chunks(key.name(), manifest).await?;
    }
    if !options.is_dry_run {
        for step in plan.steps {
            target.apply(key.name(), step).await?;
        }
    }
    Ok(plan.outcome)
}
