//! The order of a restore: announce it, abort rollouts, write the keys, and delete the surplus ones.

use super::line::{BackupLine, StoredEntry};
use super::plan::{KindConflict, RestoreOutcome, RestoreStep, plan_key};
use std::collections::BTreeSet;

/// Number of attempts to restore a key that another client keeps changing.
const ATTEMPTS_MAX: usize = 5;

#[derive(Debug, Clone, Copy)]
pub struct RestoreOptions {
    pub overwrites: bool,
    pub is_dry_run: bool,
}

/// The node into which a client restores.
#[allow(async_fn_in_trait, reason = "a restore runs on one task, so its futures need not be `Send`")]
pub trait RestoreTarget {
    type Error: From<KindConflict>;

    /// Returns `true` if a step has failed because its condition was not met.
    fn is_concurrent_change(error: &Self::Error) -> bool;

    /// Returns the client's time, in microseconds since the Unix epoch.
    fn now_us(&self) -> u64;

    /// Sends [`BeginRestore`](crate::request::BeginRestore).
    async fn begin(&self) -> Result<(), Self::Error>;

    /// Aborts the running rollouts of these keys. A dry run only lists them.
    async fn abort_rollouts(&self, keys: &BTreeSet<String>) -> Result<(), Self::Error>;

    /// Calls [`restore_key`] for each line, and for all revocations before any other. Returns the number of refused keys.
    async fn restore_lines(
        &self,
        revocations: Vec<BackupLine>,
        data: Vec<BackupLine>,
    ) -> Result<usize, Self::Error>;

    /// Reads a key. Unless `is_retry` is set, the entry may be from an earlier listing.
    async fn read(&self, key: &str, is_retry: bool) -> Result<Option<StoredEntry>, Self::Error>;

    async fn apply(&self, line: &BackupLine, step: RestoreStep) -> Result<(), Self::Error>;

    async fn delete_keys(&self, keys: &[String]) -> Result<(), Self::Error>;
}

/// Restores the lines, and then deletes the keys in `surplus` unless a line was refused. Returns the keys that it has
/// deleted, or that a dry run would delete.
///
/// # Errors
/// Returns the first error of the target that ends the restore. Running it again continues it.
pub async fn restore<T: RestoreTarget>(
    target: &T,
    lines: Vec<BackupLine>,
    surplus: Vec<String>,
    options: RestoreOptions,
) -> Result<Vec<String>, T::Error> {
    if !options.is_dry_run && !lines.is_empty() {
        target.begin().await?;
    }
    // A write would cancel a rollout too, but a key that already has its value is not written.
    if options.overwrites {
        target.abort_rollouts(&lines.iter().map(|line| line.key.clone()).collect()).await?;
    }
    // A client without the admin role then fails before it has restored any data.
    let (revocations, data) = lines.into_iter().partition(|line| line.revoked_token().is_some());
    let refused_count = target.restore_lines(revocations, data).await?;
    if refused_count > 0 || surplus.is_empty() {
        return Ok(Vec::new());
    }
    target.abort_rollouts(&surplus.iter().cloned().collect()).await?;
    if !options.is_dry_run {
        target.delete_keys(&surplus).await?;
    }
    Ok(surplus)
}

/// Restores one key, with conditional writes.
///
/// # Errors
/// Fails if the key has another kind, or with the error of the target.
pub async fn restore_key<T: RestoreTarget>(
    target: &T,
    line: &BackupLine,
    options: RestoreOptions,
) -> Result<RestoreOutcome, T::Error> {
    let mut attempt = 1;
    loop {
        match try_restore_key(target, line, options, attempt > 1).await {
            Err(error) if T::is_concurrent_change(&error) && attempt < ATTEMPTS_MAX => attempt += 1,
            result => return result,
        }
    }
}

async fn try_restore_key<T: RestoreTarget>(
    target: &T,
    line: &BackupLine,
    options: RestoreOptions,
    is_retry: bool,
) -> Result<RestoreOutcome, T::Error> {
    let ttl_ms = line.expires_us.map(|expires_us| expires_us.saturating_sub(target.now_us()) / 1_000);
    if ttl_ms == Some(0) {
        return Ok(RestoreOutcome::Expired);
    }
    let current = target.read(&line.key, is_retry).await?;
    let plan = plan_key(line, current.as_ref(), ttl_ms, options.overwrites)?;
    if !options.is_dry_run {
        for step in plan.steps {
            target.apply(line, step).await?;
        }
    }
    Ok(plan.outcome)
}
