//! Rolls back a bundle by one step, or to a revision.

use super::abort;
use crate::agent::Agent;
use crate::agent::fleet::revisions::RevisionError;
use crate::agent::fleet::revisions::plan::{BundlePlan, plan_deploy_rollback};
use crate::history::HistoryError;
use crate::keys::write::{ValidatedChange, parse_client_key};
use crate::request::session::{Request, Session, call, require_ready, save};
use rumormill_api::revisions::{BundleRollback, BundleRollbackView};
use rumormill_api::views::format_hash;
use rumormill_core::Instant;
use rumormill_core::hash::{chain, part};
use rumormill_core::store::Key;
use rumormill_rollout::Status;
use std::sync::Arc;

/// Writes an earlier bundle of a key with its original version, and aborts the key's running rollout.
#[derive(Debug, Clone)]
pub struct RollBackBundle {
    pub key: String,
    pub request: BundleRollback,
}

impl Request for RollBackBundle {
    type Response = BundleRollbackView;
    type Error = RevisionError;

    async fn run<S: Session>(self, session: S) -> Result<BundleRollbackView, RevisionError> {
        let key = parse_client_key(&self.key).map_err(HistoryError::from)?;
        let token = session.token_name();
        require_ready(&session).await?;
        // One call plans, aborts and writes, so that no other write comes between them.
        let step = call(&session, move |agent, now| roll_back(&key, &self.request, token, agent, now));
        let mut view = step.await??;
        if view.applied {
            view.aborted = abort::confirm_aborts(view.aborted.rollouts, &session).await?;
            save(&session).await.map_err(HistoryError::from)?;
        }
        Ok(view)
    }
}

fn roll_back(
    key: &Key,
    request: &BundleRollback,
    token: Option<Arc<str>>,
    agent: &mut Agent,
    now: Instant,
) -> Result<BundleRollbackView, RevisionError> {
    let mut plan = plan_deploy_rollback(key, request.to.as_deref(), agent, now)?;
    let running = Status::read(agent.engine.state(), key).filter(Status::is_running);
    plan.writes.rollouts = abort::describe(running.as_slice(), agent, now);
    plan.view.plan = hash_plan(&plan);
    let BundlePlan { writes, mut view } = plan;
    if request.plan.as_ref().is_some_and(|expected| *expected != view.plan) {
        return Err(RevisionError::PlanChanged);
    }
    if request.dry_run {
        view.aborted.rollouts = writes.rollouts;
        return Ok(view);
    }
    let token_name = token.as_deref().unwrap_or_default();
    view.aborted.rollouts = abort::abort_all(running.as_slice(), token_name, agent, now)?;
    for value in writes.steps.into_iter().filter_map(|step| step.value) {
        agent.apply_change(key, ValidatedChange::Set(value, None), token.clone(), now)?;
    }
    view.applied = true;
    view.archive = None;
    Ok(view)
}

fn hash_plan(plan: &BundlePlan) -> String {
    let mut hash = part(&plan.writes.hash(), &[]);
    for machine in &plan.view.modified {
        hash = chain(hash, part(&machine.node, &[part(&machine.path, &[])]));
    }
    format_hash(hash)
}
