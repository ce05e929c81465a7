//! The methods of [`NodeHandle`] that roll back. A rollback plans its writes, aborts the rollouts of its keys, and then
//! makes the writes.

use super::error::HistoryError;
use super::plan::{RollbackPlan, RollbackStep};
use super::prefix_plan::PrefixRollbackPlanner;
use super::recorder::History;
use crate::handle::{ENTRIES_PER_CALL, NodeHandle, Stopped};
use crate::rollouts::aborts;
use crate::runtime::store_driver::StoreDriver;
use crate::write::{self, ChangeError, ValidatedChange};
use rumormill_api::history::{KeyRollback, PrefixRollback, RollbackView};
use rumormill_core::engine::SyncState;
use rumormill_core::rollout::{self, Status};
use rumormill_core::store::Key;

/// Number of attempts to plan the rollback of a prefix under which rollouts keep ending.
const PLANNING_ATTEMPTS: usize = 5;

impl NodeHandle {
    /// Writes an earlier version of a register as a new write. Restoring a delete deletes the key.
    ///
    /// A running [rollout](crate::rollouts) of the key is aborted. Unless the request names a version, the key then
    /// keeps its stable value.
    ///
    /// # Errors
    /// Fails if this node does not have the version, if the write fails, or if the request names no version and a
    /// rollout [has just been stopped](HistoryError::RolloutStopped). See [`HistoryError`].
    pub async fn rollback(&self, key: &str, request: KeyRollback) -> Result<RollbackView, HistoryError> {
        let key = write::parse_client_key(key)?;
        let KeyRollback { version, dry_run, .. } = request;
        let token = self.author_token_name().unwrap_or_default();
        self.require_ready().await?;
        // One call plans and aborts, so that no commit comes between the two.
        let plan = self.call_driver(move |driver| {
            let mut plan = plan_key_rollback(&key, version.as_deref(), driver)?;
            let running = Status::read(driver.engine.state(), &key).filter(Status::is_running);
            plan.rollouts = if dry_run {
                aborts::describe(running.as_slice(), driver)
            } else {
                aborts::abort_all(running.as_slice(), &token, driver)?
            };
            Ok::<_, HistoryError>(plan)
        });
        self.execute_rollback(plan.await??, dry_run).await
    }

    /// Restores the registers under a prefix to the values that this node returned at an earlier time. Deleted keys
    /// return, and keys that were created since are deleted. The writes are not atomic. All running
    /// [rollouts](crate::rollouts) under the prefix are aborted.
    ///
    /// # Errors
    /// Fails if this node cannot know the state at that time, or if a write fails. See [`HistoryError`].
    pub async fn rollback_prefix(&self, request: PrefixRollback) -> Result<RollbackView, HistoryError> {
        self.require_ready().await?;
        if self.call_driver(|driver| driver.engine.sync_status().state).await? != SyncState::Synced {
            return Err(HistoryError::NotSynced);
        }
        for _ in 0..PLANNING_ATTEMPTS {
            if let Some(plan) = self.plan_and_abort(request.clone()).await? {
                return self.execute_rollback(plan, request.dry_run).await;
            }
        }
        Err(HistoryError::PlanChanged)
    }

    /// Plans a prefix rollback, and aborts its rollouts unless it is a dry run. Returns `None` if a rollout has ended
    /// meanwhile, because the plan may then have missed its commit.
    async fn plan_and_abort(&self, request: PrefixRollback) -> Result<Option<RollbackPlan>, HistoryError> {
        let token = self.author_token_name().unwrap_or_default();
        let prefix = request.prefix.clone();
        let running_before =
            self.call_driver(move |driver| rollout::running(driver.engine.state(), &prefix)).await?;
        let mut plan = self.plan_prefix_rollback(request.clone()).await?;
        self.call_driver(move |driver| {
            let running = rollout::running(driver.engine.state(), &request.prefix);
            let has_ended = |earlier: &Status| running.iter().all(|status| status.plan.id != earlier.plan.id);
            if running_before.iter().any(has_ended) {
                return Ok(None);
            }
            plan.rollouts = aborts::describe(&running, driver);
            if request.plan.is_some_and(|expected| expected != plan.hash()) {
                return Err(HistoryError::PlanChanged);
            }
            if !request.dry_run {
                plan.rollouts = aborts::abort_all(&running, &token, driver)?;
            }
            Ok(Some(plan))
        })
        .await?
    }

    async fn plan_prefix_rollback(&self, request: PrefixRollback) -> Result<RollbackPlan, HistoryError> {
        let planner = self.read_history(move |state, _| PrefixRollbackPlanner::new(&request, state));
        let mut planner = planner.await?.ok_or(HistoryError::Disabled)?;
        let mut has_more = true;
        while has_more {
            let slice =
                self.read_history(move |state, store| (planner.examine_next_keys(state, store), planner));
            (has_more, planner) = slice.await?.ok_or(HistoryError::Disabled)?;
        }
        self.read_history(move |state, _| planner.finish(state)).await?.ok_or(HistoryError::Disabled)?
    }

    async fn execute_rollback(
        &self,
        plan: RollbackPlan,
        is_dry_run: bool,
    ) -> Result<RollbackView, HistoryError> {
        if is_dry_run {
            return Ok(plan.view(false));
        }
        let node = self.clone();
        // A separate task finishes the rollback even if the caller is cancelled.
        let task = tokio::spawn(async move {
            let total = plan.steps.len();
            let mut written = 0;
            for steps in plan.steps.chunks(ENTRIES_PER_CALL) {
                let (count, outcome) = node.apply_rollback_steps(steps.to_vec()).await;
                written += count;
                outcome.map_err(|source| match written {
                    0 => HistoryError::Change(source),
                    _ => HistoryError::Interrupted { written, total, source },
                })?;
            }
            let mut view = plan.view(true);
            view.aborted = Some(node.confirm_aborts(plan.rollouts).await?);
            Ok(view)
        });
        task.await.map_err(|_| Stopped)?
    }

    /// Makes the writes until one fails. Returns the number that succeeded, and the error.
    async fn apply_rollback_steps(&self, steps: Vec<RollbackStep>) -> (usize, Result<(), ChangeError>) {
        let token = self.author_token_name();
        let written = self.call_driver(move |driver| {
            let mut count = 0;
            for RollbackStep { key, value, .. } in steps {
                let change = match value {
                    Some(value) => ValidatedChange::Set(value, None),
                    None => ValidatedChange::Delete,
                };
                if let Err(error) = write::apply_change(driver, &key, change, token.clone()) {
                    return (count, Err(error));
                }
                count += 1;
            }
            (count, Ok(()))
        });
        written.await.unwrap_or_else(|stopped| (0, Err(stopped.into())))
    }
}

fn plan_key_rollback(
    key: &Key,
    version: Option<&str>,
    driver: &StoreDriver,
) -> Result<RollbackPlan, HistoryError> {
    let guard = driver.history.as_deref().map(History::lock_and_advance);
    let state = guard.as_deref();
    let store = driver.engine.state();
    match version {
        Some(_) => RollbackPlan::for_key(state.ok_or(HistoryError::Disabled)?, store, key, version),
        None => RollbackPlan::for_latest_change(state, store, key, driver.now()),
    }
}
