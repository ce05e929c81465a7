//! The methods of [`NodeHandle`] that read and purge the history.

use super::error::HistoryError;
use super::purge_plan::{PurgeCounts, PurgePlanner};
use super::state::HistoryState;
use super::timeline;
use crate::handle::{NodeHandle, Stopped};
use crate::prefix::Prefix;
use crate::rollouts::erase;
use crate::runtime::disk::FlushError;
use crate::write::{self, ChangeError, OWN_PREFIX};
use rumormill_api::history::{ChangeList, KeyHistory, PrefixPurgeView, PurgeView};
use rumormill_core::Store;
use rumormill_core::store::Key;
use std::time::Duration;
use tokio::time::timeout;

/// Maximum time for which a purge waits for the history file. No rewrite starts while the store's commits fail.
const REWRITE_TIMEOUT: Duration = Duration::from_secs(20);

struct Purged {
    counts: PurgeCounts,
    /// The keys whose running rollouts keep their values.
    staged_keys: Vec<String>,
}

impl NodeHandle {
    /// Returns up to `limit` versions of a register that this node has seen, newest first.
    ///
    /// This is not a complete audit log. See [`history`](crate::history) for its limits.
    ///
    /// # Errors
    /// Fails if the key is invalid or the node has stopped.
    pub async fn history(&self, key: &str, limit: usize) -> Result<KeyHistory, HistoryError> {
        let key = Key::new(key)?;
        let read = self.read_history(move |state, store| {
            let mut history = KeyHistory::default();
            history.enabled = true;
            history.purged = state.purge_marks.purged_until_us(key.as_str()) > 0;
            history.versions = timeline::key_versions(state, store, &key, limit);
            history
        });
        Ok(read.await?.unwrap_or_default())
    }

    /// Returns the latest versions of all registers under `prefix` that were written before `before_us`, newest
    /// first. The result exceeds `limit` only to keep versions with the same time together.
    ///
    /// # Errors
    /// Fails if the node has stopped.
    pub async fn recent_changes(
        &self,
        prefix: &str,
        before_us: Option<u64>,
        limit: usize,
    ) -> Result<ChangeList, Stopped> {
        let prefix = prefix.to_owned();
        let before_us = before_us.unwrap_or(u64::MAX);
        let read = self.read_history(move |state, store| {
            timeline::recent_changes(state, store, &prefix, before_us, limit.max(1))
        });
        Ok(read.await?.unwrap_or_default())
    }

    /// Removes the earlier versions of a key from the memory and the history file of every node, including nodes
    /// that return later. That includes values that lost a conflict. The current value stays in the store, and is not
    /// kept when it is replaced. The purge is on this node's disk when the call returns.
    ///
    /// The purge also erases the failure output of the key's [rollouts](crate::rollouts). A running rollout keeps its
    /// value, which the result reports.
    ///
    /// # Errors
    /// Fails if the key is invalid, the disk write fails, or the node has left or stopped.
    pub async fn purge_history(&self, key: &str) -> Result<PurgeView, HistoryError> {
        let Purged { counts, staged_keys } =
            self.purge(PurgePlanner::for_key(&write::parse_client_key(key)?)).await?;
        let mut view = PurgeView::default();
        view.key = key.to_owned();
        view.purged = counts.removed_versions;
        view.has_value = counts.keys_with_value > 0;
        view.has_staged_value = Some(!staged_keys.is_empty());
        Ok(view)
    }

    /// Like [`purge_history`](Self::purge_history), for all keys that start with `prefix`. A node of version 0.2.0
    /// applies this purge only when it is upgraded.
    ///
    /// # Errors
    /// Also fails if the prefix is empty, or if no key can start with it.
    pub async fn purge_history_prefix(&self, prefix: &str) -> Result<PrefixPurgeView, HistoryError> {
        check_purged_prefix(prefix)?;
        let Purged { counts, staged_keys } = self.purge(PurgePlanner::for_prefix(prefix)).await?;
        let mut view = PrefixPurgeView::default();
        view.prefix = prefix.to_owned();
        view.purged = counts.removed_versions;
        view.values = counts.keys_with_value;
        view.staged_keys = Some(staged_keys);
        Ok(view)
    }

    async fn purge(&self, mut planner: PurgePlanner) -> Result<Purged, HistoryError> {
        self.require_ready().await?;
        let mut has_more = true;
        while has_more {
            (has_more, planner) = self
                .call_driver(move |driver| (planner.examine_next_keys(driver.engine.state()), planner))
                .await?;
        }
        let purged = self.call_driver(move |driver| {
            if !write::is_active_member(&driver.engine) {
                return Err(ChangeError::Left);
            }
            let now = driver.now();
            let counts = planner.apply(&mut driver.engine, driver.history.as_deref(), now)?;
            let staged_keys = erase::purge(&planner.key_or_prefix, |key| planner.includes(key), driver);
            Ok(Purged { counts, staged_keys })
        });
        let purged = purged.await??;
        self.wait_for_purge_on_disk(purged.counts.removal_count_to_save).await?;
        Ok(purged)
    }

    /// Waits until the store's changes are on disk, and the history file includes this number of removals.
    async fn wait_for_purge_on_disk(&self, removals: u64) -> Result<(), HistoryError> {
        match self.flush().await {
            Ok(()) | Err(FlushError::NoDisk) => {}
            Err(FlushError::Refused(reason)) => return Err(HistoryError::PurgeNotSaved { reason }),
            Err(FlushError::Stopped(stopped)) => return Err(stopped.into()),
        }
        let Some(mut rewrites) = self.0.history_rewrites.clone() else { return Ok(()) };
        let rewritten = rewrites.wait_for(|rewritten| rewritten.included_removal_count >= removals);
        let failure = match timeout(REWRITE_TIMEOUT, rewritten).await {
            Ok(rewritten) => rewritten.map_err(|_| Stopped)?.failure.clone(),
            Err(_) => Some("rewriting the history file timed out".to_owned()),
        };
        match failure {
            Some(reason) => Err(HistoryError::PurgeNotSaved { reason }),
            None => Ok(()),
        }
    }

    /// Runs `read` on the driver's task. Returns `None` if the history is disabled.
    pub(super) async fn read_history<T: Send + 'static>(
        &self,
        read: impl FnOnce(&HistoryState, &Store) -> T + Send + 'static,
    ) -> Result<Option<T>, Stopped> {
        self.call_driver(|driver| {
            driver.history.as_ref().map(|history| read(&history.lock_and_advance(), driver.engine.state()))
        })
        .await
    }
}

fn check_purged_prefix(prefix: &str) -> Result<(), HistoryError> {
    if prefix.starts_with(OWN_PREFIX) {
        return Err(ChangeError::Own.into());
    }
    let reason = match Prefix::new(prefix) {
        Err(error) => error.to_string(),
        Ok(_) if prefix.is_empty() => {
            "the prefix must not be empty, because that would purge every key".to_owned()
        }
        Ok(_) => return Ok(()),
    };
    Err(HistoryError::InvalidPrefix { reason })
}
