//! Aborts rollouts, directly or on behalf of a rollback or a revocation.

use crate::LOG_TARGET;
use crate::agent::Agent;
use crate::fleet::{RolloutError, rollout_without_value};
use crate::keys::reserved::apply_write;
use crate::keys::write::ChangeError;
use crate::request::session::{Request, Session, call, require_ready, save};
use rumormill_api::rollouts::{AbortedRollouts, RolloutView};
use rumormill_api::stopped::Stopped;
use rumormill_core::store::Key;
use rumormill_core::{Engine, Instant, Store};
use rumormill_rollout::{self as rollout, Connectivity, Plan, Status, Write};
use tracing::info;

/// Aborts the running rollout of a key. With an `id`, no other rollout is aborted.
#[derive(Debug, Clone)]
pub struct AbortRollout {
    pub key: String,
    pub id: Option<String>,
}

impl Request for AbortRollout {
    type Response = RolloutView;
    type Error = RolloutError;

    async fn run<S: Session>(self, session: S) -> Result<RolloutView, RolloutError> {
        let key = Key::new(&self.key)?;
        let token = session.token_name().unwrap_or_default();
        require_ready(&session).await?;
        let abort = call(&session, move |agent, now| {
            agent.require_member()?;
            let current = agent.rollout(&key, now)?;
            if self.id.is_some_and(|id| id != current.id) {
                return Err(RolloutError::NotFound);
            }
            let write = rollout::abort(&key, &token, agent.engine.state(), now);
            apply_write(write.ok_or(RolloutError::Ended(current.state))?, &mut agent.engine, now);
            info!(target: LOG_TARGET, node = %agent.engine.id(), %key, rollout = %current.id, "aborted a rollout");
            agent.rollout(&key, now)
        });
        let mut rollout = abort.await??;
        rollout.abort_confirmed = Some(confirm_writes(&session).await?);
        save(&session).await?;
        Ok(rollout)
    }
}

/// Describes rollouts without their values.
pub(in crate::request) fn describe(statuses: &[Status], agent: &Agent, now: Instant) -> Vec<RolloutView> {
    let mut views = Vec::new();
    for status in statuses {
        let view = rollout_without_value(status, &agent.engine, now);
        views.push(view);
    }
    views
}

/// Aborts rollouts in the name of `token`, and describes them afterwards. The caller must have read `running` in the
/// same call to the agent.
pub(in crate::request) fn abort_all(
    running: &[Status],
    token: &str,
    agent: &mut Agent,
    now: Instant,
) -> Result<Vec<RolloutView>, ChangeError> {
    abort_with(|plan, store, now| rollout::abort(&plan.key, token, store, now), running, agent, now)
}

/// Like [`abort_all`], for rollouts whose token has been revoked.
pub(in crate::request) fn abort_revoked(
    running: &[Status],
    agent: &mut Agent,
    now: Instant,
) -> Result<Vec<RolloutView>, ChangeError> {
    abort_with(rollout::abort_for_revocation, running, agent, now)
}

fn abort_with(
    abort: impl Fn(&Plan, &Store, Instant) -> Option<Write>,
    running: &[Status],
    agent: &mut Agent,
    now: Instant,
) -> Result<Vec<RolloutView>, ChangeError> {
    let mut aborted = Vec::new();
    for Status { plan, .. } in running {
        agent.require_member()?;
        let Some(write) = abort(plan, agent.engine.state(), now) else { continue };
        apply_write(write, &mut agent.engine, now);
        info!(target: LOG_TARGET, node = %agent.engine.id(), key = %plan.key, rollout = %plan.id, "aborted a rollout");
        aborted.extend(Status::read(agent.engine.state(), &plan.key));
    }
    Ok(describe(&aborted, agent, now))
}

/// Waits briefly for another node to confirm the abort of `rollouts`, if there are any.
pub(in crate::request) async fn confirm_aborts(
    rollouts: Vec<RolloutView>,
    session: &impl Session,
) -> Result<AbortedRollouts, Stopped> {
    let mut aborted = AbortedRollouts::default();
    aborted.unconfirmed = !rollouts.is_empty() && !confirm_writes(session).await?;
    aborted.rollouts = rollouts;
    Ok(aborted)
}

/// Returns `true` if another node acknowledges this node's writes within two seconds, or if there is no other node.
pub(in crate::request) async fn confirm_writes(session: &impl Session) -> Result<bool, Stopped> {
    let connectivity = call(session, |agent, _| agent.fleet.rollouts.connectivity(&agent.engine)).await?;
    if connectivity == Connectivity::Alone {
        return Ok(true);
    }
    Ok(session.wait_for_acks(Engine::request_ack_from_any_node).await? > 0)
}
