//! Rolls back keys. A rollback plans its writes, aborts the rollouts of its keys, and then makes the writes.

use super::fleet::abort;
use super::session::{ENTRIES_PER_CALL, Request, Session, call, require_ready, save};
use crate::agent::Agent;
use crate::agent::fleet::revisions::plan::{contains_bundle, plan_plain_rollback, require_bundle_chunks};
use crate::history::HistoryError;
use crate::history::plan::{RollbackPlan, RollbackStep, require_register};
use crate::history::prefix_plan::PrefixRollbackPlanner;
use crate::history::state::HistoryState;
use crate::keys::write::{self, ChangeError, ValidatedChange};
use rumormill_api::history::{KeyRollback, PrefixRollback, RollbackView};
use rumormill_core::engine::SyncState;
use rumormill_core::store::Key;
use rumormill_core::{Instant, Store};
use rumormill_rollout::{self as rollout, Status};

/// Number of attempts to plan the rollback of a prefix under which rollouts keep ending.
const PLANNING_ATTEMPTS: usize = 5;

/// Writes an earlier version of a register, and aborts its running rollout.
#[derive(Debug, Clone)]
pub struct RollBackKey {
    pub key: String,
    pub request: KeyRollback,
}

impl Request for RollBackKey {
    type Response = RollbackView;
    type Error = HistoryError;

    async fn run<S: Session>(self, session: S) -> Result<RollbackView, HistoryError> {
        let key = write::parse_client_key(&self.key)?;
        let KeyRollback { version, before, dry_run, plan: expected, .. } = self.request;
        let token = session.token_name().unwrap_or_default();
        require_ready(&session).await?;
        // One call plans and aborts, so that no commit comes between the two.
        let plan = call(&session, move |agent, now| {
            let mut plan = match &version {
                Some(version) if before => plan_undo(&key, version, agent, now)?,
                _ => plan_key_rollback(&key, version.as_deref(), agent, now)?,
            };
            require_bundle_chunks(&plan, agent.engine.state())?;
            let running = Status::read(agent.engine.state(), &key).filter(Status::is_running);
            plan.rollouts = abort::describe(running.as_slice(), agent, now);
            if expected.is_some_and(|expected| expected != plan.hash()) {
                return Err(HistoryError::PlanChanged);
            }
            if !dry_run {
                plan.rollouts = abort::abort_all(running.as_slice(), &token, agent, now)?;
            }
            Ok(plan)
        });
        execute_rollback(&session, plan.await??, dry_run).await
    }
}

/// Restores the registers under a prefix to what this node returned at an earlier time, and aborts their rollouts.
#[derive(Debug, Clone)]
pub struct RollBackPrefix {
    pub request: PrefixRollback,
}

impl Request for RollBackPrefix {
    type Response = RollbackView;
    type Error = HistoryError;

    async fn run<S: Session>(self, session: S) -> Result<RollbackView, HistoryError> {
        let request = self.request;
        require_ready(&session).await?;
        if call(&session, |agent, _| agent.engine.sync_status().state).await? != SyncState::Synced {
            return Err(HistoryError::NotSynced);
        }
        for _ in 0..PLANNING_ATTEMPTS {
            if let Some(plan) = plan_and_abort(&session, request.clone()).await? {
                return execute_rollback(&session, plan, request.dry_run).await;
            }
        }
        Err(HistoryError::PlanChanged)
    }
}

/// Plans a prefix rollback, and aborts its rollouts unless it is a dry run. Returns `None` if a rollout has ended
/// meanwhile, because the plan may then have missed its commit.
async fn plan_and_abort(
    session: &impl Session,
    request: PrefixRollback,
) -> Result<Option<RollbackPlan>, HistoryError> {
    let token = session.token_name().unwrap_or_default();
    let prefix = request.prefix.clone();
    let running_before =
        call(session, move |agent, _| rollout::running(agent.engine.state(), &prefix)).await?;
    let mut plan = plan_prefix_rollback(session, request.clone()).await?;
    call(session, move |agent, now| {
        let running = rollout::running(agent.engine.state(), &request.prefix);
        let has_ended = |earlier: &Status| running.iter().all(|status| status.plan.id != earlier.plan.id);
        if running_before.iter().any(has_ended) {
            return Ok(None);
        }
        require_bundle_chunks(&plan, agent.engine.state())?;
        plan.rollouts = abort::describe(&running, agent, now);
        if request.plan.is_some_and(|expected| expected != plan.hash()) {
            return Err(HistoryError::PlanChanged);
        }
        if !request.dry_run {
            plan.rollouts = abort::abort_all(&running, &token, agent, now)?;
        }
        Ok(Some(plan))
    })
    .await?
}

async fn execute_rollback(
    session: &impl Session,
    plan: RollbackPlan,
    is_dry_run: bool,
) -> Result<RollbackView, HistoryError> {
    if is_dry_run {
        return Ok(plan.view(false));
    }
    let shared = session.clone();
    let finished = session.run_to_end(async move {
        let total = plan.steps.len();
        let mut written = 0;
        for steps in plan.steps.chunks(ENTRIES_PER_CALL) {
            let (count, outcome) = apply_rollback_steps(&shared, steps.to_vec()).await;
            written += count;
            outcome.map_err(|source| match written {
                0 => HistoryError::Change(source),
                _ => HistoryError::Interrupted { written, total, source },
            })?;
        }
        let mut view = plan.view(true);
        view.aborted = Some(abort::confirm_aborts(plan.rollouts, &shared).await?);
        save(&shared).await?;
        Ok(view)
    });
    finished.await?
}

/// Makes the writes until one fails. Returns the number that succeeded, and the error.
async fn apply_rollback_steps(
    session: &impl Session,
    steps: Vec<RollbackStep>,
) -> (usize, Result<(), ChangeError>) {
    let token = session.token_name();
    let written = call(session, move |agent, now| {
        let mut count = 0;
        for RollbackStep { key, value, .. } in steps {
            let change = match value {
                Some(value) => ValidatedChange::Set(value, None),
                None => ValidatedChange::Delete,
            };
            if let Err(error) = agent.apply_change(&key, change, token.clone(), now) {
                return (count, Err(error));
            }
            count += 1;
        }
        (count, Ok(()))
    });
    written.await.unwrap_or_else(|stopped| (0, Err(stopped.into())))
}

fn plan_key_rollback(
    key: &Key,
    version: Option<&str>,
    agent: &Agent,
    now: Instant,
) -> Result<RollbackPlan, HistoryError> {
    let store = agent.engine.state();
    if version.is_none() && contains_bundle(key, store) {
        return plan_plain_rollback(key, agent, now);
    }
    let guard = agent.history_state(now);
    let state = guard.as_deref();
    match version {
        Some(_) => RollbackPlan::for_key(state.ok_or(HistoryError::Disabled)?, store, key, version),
        None => RollbackPlan::for_latest_change(state, store, key, now),
    }
}

/// Plans the rollback of a key to its state before `version`.
fn plan_undo(key: &Key, version: &str, agent: &Agent, now: Instant) -> Result<RollbackPlan, HistoryError> {
    let history = agent.key_history(key, usize::MAX, now);
    if !history.enabled {
        return Err(HistoryError::Disabled);
    }
    let predecessor =
        history.predecessor(version).map_err(|_| HistoryError::PreviousUnknown { key: key.to_string() })?;
    if let Some(predecessor) = predecessor {
        return plan_key_rollback(key, Some(&predecessor.id), agent, now);
    }
    let store = agent.engine.state();
    require_register(key, store)?;
    let mut plan = RollbackPlan::default();
    plan.add_restore_step(store, key, None, None);
    Ok(plan)
}

async fn plan_prefix_rollback(
    session: &impl Session,
    request: PrefixRollback,
) -> Result<RollbackPlan, HistoryError> {
    let mut planner =
        read_history(session, move |state, _| PrefixRollbackPlanner::new(&request, state)).await?;
    let mut has_more = true;
    while has_more {
        let slice =
            read_history(session, move |state, store| (planner.examine_next_keys(state, store), planner));
        (has_more, planner) = slice.await?;
    }
    read_history(session, move |state, _| planner.finish(state)).await?
}

async fn read_history<T: Send + 'static>(
    session: &impl Session,
    read: impl FnOnce(&HistoryState, &Store) -> T + Send + 'static,
) -> Result<T, HistoryError> {
    call(session, |agent, now| {
        let state = agent.history_state(now).ok_or(HistoryError::Disabled)?;
        Ok(read(&state, agent.engine.state()))
    })
    .await?
}
