//! The methods of [`NodeHandle`] for history, rollback and purge.

use super::error::HistoryError;
use super::plan::{Plan, Step};
use super::purge::mark_key;
use super::record::State;
use super::timeline::Timeline;
use super::version::{Content, Version};
use crate::handle::{NodeHandle, SLICE, Stopped};
use crate::write::{self, ChangeError, Checked, OWN_PREFIX};
use rumormill_api::history::{ChangeList, KeyHistory, KeyRollback, PrefixRollback, PurgeView, RollbackView};
use rumormill_core::Store;
use rumormill_core::engine::SyncState;
use rumormill_core::store::{Key, Value};
use std::cmp::Reverse;
use std::collections::BTreeSet;

impl NodeHandle {
    /// Returns up to `limit` versions of a register that this node has seen, newest first.
    ///
    /// This is not a complete audit log. See [`history`](crate::history) for its limits.
    ///
    /// # Errors
    /// Fails if the key is invalid or the node has stopped.
    pub async fn history(&self, key: &str, limit: usize) -> Result<KeyHistory, HistoryError> {
        let name = Key::new(key)?;
        let read = self.read_history(move |state, store| {
            (
                Timeline::new(&state.table, store, &name, |_| true),
                state.marks.until_us(name.as_str()).is_some(),
            )
        });
        let mut history = KeyHistory::default();
        if let Some((timeline, is_purged)) = read.await? {
            let versions =
                timeline.newest_first().filter(|version| version.content != Content::Ttl).take(limit);
            history.versions = versions.map(|it| it.view(key, Some(it.id) == timeline.current)).collect();
            (history.enabled, history.purged) = (true, is_purged);
        }
        Ok(history)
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
        let (prefix, before_us) = (prefix.to_owned(), before_us.unwrap_or(u64::MAX));
        let read = self.read_history(move |state, store| {
            (state.table.since_us, changes(state, store, &prefix, before_us, limit.max(1)))
        });
        let mut list = ChangeList::default();
        if let Some((since_us, (changes, next_before_us))) = read.await? {
            (list.enabled, list.since_us, list.next_before_us) = (true, since_us, next_before_us);
            list.changes =
                changes.iter().map(|(key, it, is_current)| it.view(key.as_str(), *is_current)).collect();
        }
        Ok(list)
    }

    /// Writes an earlier version of a register as a new write. Restoring a delete deletes the key.
    ///
    /// # Errors
    /// Fails if this node does not have the version, or if the write fails. See [`HistoryError`].
    pub async fn rollback(&self, key: &str, request: KeyRollback) -> Result<RollbackView, HistoryError> {
        let (key, version) = (client_key(key)?, request.version);
        self.pass_gate().await?;
        let plan =
            self.read_history(move |state, store| Plan::for_key(state, store, &key, version.as_deref()));
        self.execute(plan.await?.ok_or(HistoryError::Disabled)??, request.dry_run).await
    }

    /// Restores the registers under a prefix to their state at an earlier time. Deleted keys return, and keys that
    /// were created since are deleted. The writes are not atomic.
    ///
    /// # Errors
    /// Fails if this node cannot know the state at that time, or if a write fails. See [`HistoryError`].
    pub async fn rollback_prefix(&self, request: PrefixRollback) -> Result<RollbackView, HistoryError> {
        self.pass_gate().await?;
        if self.call(|driver| driver.engine.sync_status().state).await? != SyncState::Synced {
            return Err(HistoryError::NotSynced);
        }
        let (mut plan, mut after) = (Plan::default(), None);
        loop {
            let (prefix, to_us) = (request.prefix.clone(), request.to_us);
            let slice = self.read_history(move |state, store| {
                plan.extend(state, store, (&prefix, after.as_ref()), to_us).map(|last| (plan, last))
            });
            (plan, after) = slice.await?.ok_or(HistoryError::Disabled)??;
            if after.is_none() {
                break;
            }
        }
        if request.plan.is_some_and(|expected| expected != plan.hash()) {
            return Err(HistoryError::PlanChanged);
        }
        self.execute(plan, request.dry_run).await
    }

    /// Removes the earlier versions of a key from the memory and the history file of every node, including nodes
    /// that return later. The current value stays in the store, and is not kept when it is replaced.
    ///
    /// # Errors
    /// Fails if the key is invalid, or the node has left or stopped.
    pub async fn purge_history(&self, key: &str) -> Result<PurgeView, HistoryError> {
        let (name, mark) = (client_key(key)?, Key::new(&mark_key(key))?);
        self.pass_gate().await?;
        let purged = self.call(move |driver| {
            let (store, history) = (driver.engine.state(), driver.history.clone());
            // The clock of a version's writer may be ahead of this node's.
            let live = store.register_writes(&name).0.into_iter().map(|write| write.stamp_us);
            let recorded = history.as_ref().and_then(|history| {
                let state = history.lock();
                let last =
                    state.table.get(name.as_str()).and_then(|it| it.list().last()).map(|last| last.at_us);
                last.max(state.marks.until_us(name.as_str()))
            });
            let until_us = live.chain(recorded).fold(store.unix(driver.now()).as_micros(), u64::max);
            let has_value = store.get(&name).next().is_some();
            let count = || history.as_ref().map_or(0, |history| history.lock().purged);
            let (before, value) = (count(), Value::json(&until_us.into())?);
            write::apply(driver, &mark, Checked::Set(value, None), None)?;
            Ok::<_, ChangeError>((count() - before, has_value))
        });
        let mut view = PurgeView::default();
        (view.key, (view.purged, view.has_value)) = (key.to_owned(), purged.await??);
        if let Some(saver) = &self.0.history {
            saver.flush().await;
        }
        Ok(view)
    }

    /// Runs `read` on the driver's task. Returns `None` if the history is disabled.
    async fn read_history<T: Send + 'static>(
        &self,
        read: impl FnOnce(&State, &Store) -> T + Send + 'static,
    ) -> Result<Option<T>, Stopped> {
        self.call(|driver| {
            driver.history.as_ref().map(|history| read(&history.lock(), driver.engine.state()))
        })
        .await
    }

    async fn execute(&self, plan: Plan, is_dry_run: bool) -> Result<RollbackView, HistoryError> {
        if is_dry_run {
            return Ok(plan.view(false));
        }
        let node = self.clone();
        // A separate task finishes the rollback even if the caller is cancelled.
        let task = tokio::spawn(async move {
            let (mut written, total) = (0, plan.steps.len());
            for steps in plan.steps.chunks(SLICE) {
                let (count, outcome) = node.write_steps(steps.to_vec()).await;
                written += count;
                outcome.map_err(|source| match written {
                    0 => HistoryError::Change(source),
                    _ => HistoryError::Interrupted { written, total, source },
                })?;
            }
            Ok(plan.view(true))
        });
        task.await.map_err(|_| Stopped)?
    }

    /// Makes the writes until one fails. Returns the number that succeeded, and the error.
    async fn write_steps(&self, steps: Vec<Step>) -> (usize, Result<(), ChangeError>) {
        let token = self.author();
        let written = self.call(move |driver| {
            let mut count = 0;
            let outcome = steps.into_iter().try_for_each(|Step { key, value, .. }| {
                let change = value.map_or(Checked::Delete, |value| Checked::Set(value, None));
                write::apply(driver, &key, change, token.clone()).map(|_| count += 1)
            });
            (count, outcome)
        });
        written.await.unwrap_or_else(|stopped| (0, Err(stopped.into())))
    }
}

fn client_key(key: &str) -> Result<Key, ChangeError> {
    if key.starts_with(OWN_PREFIX) { Err(ChangeError::Own) } else { Ok(Key::new(key)?) }
}

/// Returns the latest versions before `before_us`, each with its key and whether it is current, and the time at
/// which the next page starts.
fn changes(
    state: &State,
    store: &Store,
    prefix: &str,
    before_us: u64,
    limit: usize,
) -> (Vec<(Key, Version, bool)>, Option<u64>) {
    let lists = state.table.iter().filter(|(key, _)| key.as_str().starts_with(prefix));
    let is_listed = |version: &Version| version.at_us < before_us && version.content != Content::Ttl;
    let mut times: Vec<(Reverse<u64>, &Key)> = lists
        .flat_map(|(key, versions)| {
            let versions = versions.list().iter().rev().filter(|version| is_listed(version));
            versions.take(limit.saturating_add(1)).map(move |version| (Reverse(version.at_us), key))
        })
        .collect();
    let has_more = times.len() > limit;
    let from_us = if has_more { times.select_nth_unstable_by_key(limit - 1, |(at, _)| *at).1.0.0 } else { 0 };
    let is_wanted = |version: &Version| is_listed(version) && version.at_us >= from_us;
    let keys: BTreeSet<&Key> = times.iter().filter(|(at, _)| at.0 >= from_us).map(|(_, key)| *key).collect();
    let mut changes = Vec::new();
    for key in keys {
        let Timeline { versions, current } = Timeline::new(&state.table, store, key, is_wanted);
        for version in versions.into_iter().filter(is_wanted) {
            let is_current = Some(version.id) == current;
            changes.push((key.clone(), version, is_current));
        }
    }
    changes.sort_by_key(|(_, version, _)| Reverse(version.at_us));
    (changes, has_more.then_some(from_us))
}
