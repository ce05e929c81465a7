//! Changes this node's membership, and removes other members.

use super::session::{Request, Session, call, save_regardless};
use crate::LOG_TARGET;
use crate::agent::Agent;
use crate::error::ForgetNodeError;
use crate::fleet::{forget_hub, remove_machine};
use crate::services::PublishError;
use rumormill_api::stopped::Stopped;
use rumormill_core::engine::{ForgetError, LEAVE_GRACE};
use rumormill_core::{Duration, Instant, NodeId, Tags};
use tracing::warn;

/// Replaces this node's tags.
#[derive(Debug, Clone)]
pub struct SetTags {
    pub tags: Tags,
}

impl Request for SetTags {
    type Response = ();
    type Error = PublishError;

    async fn run<S: Session>(self, session: S) -> Result<(), PublishError> {
        Ok(call(&session, |agent, now| agent.engine.set_tags(self.tags, now)).await??)
    }
}

/// Makes the node report itself as not ready. It continues to serve requests.
#[derive(Debug, Clone)]
pub struct Drain;

impl Request for Drain {
    type Response = ();
    type Error = Stopped;

    async fn run<S: Session>(self, session: S) -> Result<(), Stopped> {
        call(&session, |agent, _| agent.is_draining = true).await
    }
}

/// Begins a graceful leave, unless one has begun. Within `limit`, the engine emits `Stopped`, or the node is active again.
#[derive(Debug, Clone)]
pub struct Leave {
    pub limit: Duration,
    /// Whether the node leaves even if it has keys that neither a peer nor its disk has.
    pub is_forced: bool,
    /// Whether the node is not expected to return, so that the members stop dialling its address.
    pub is_permanent: bool,
}

impl Request for Leave {
    type Response = ();
    type Error = Stopped;

    async fn run<S: Session>(self, session: S) -> Result<(), Stopped> {
        let grace = LEAVE_GRACE * 5 / 4;
        let handoff = Duration::from_micros(self.limit.as_micros().saturating_sub(grace.as_micros()));
        let begun = call(&session, move |agent, now| {
            // An error means that a leave has already begun.
            let _ = if !self.is_forced && agent.has_only_volatile_copies() {
                agent.engine.leave_if_replicated(handoff, now)
            } else {
                agent.engine.leave_within(handoff, now)
            };
            if self.is_permanent {
                agent.engine.retire();
            }
        });
        begun.await
    }
}

/// Removes a member that is permanently down from the member lists of all nodes, and from the inventory.
#[derive(Debug, Clone)]
pub struct Forget {
    pub node: NodeId,
}

impl Request for Forget {
    type Response = ();
    type Error = ForgetNodeError;

    async fn run<S: Session>(self, session: S) -> Result<(), ForgetNodeError> {
        Ok(call(&session, move |agent, now| forget(&self.node, agent, now)).await??)
    }
}

fn forget(node: &NodeId, agent: &mut Agent, now: Instant) -> Result<(), ForgetError> {
    let result = agent.engine.forget(node, now);
    if !matches!(result, Ok(()) | Err(ForgetError::Unknown)) || agent.require_member().is_err() {
        return result;
    }
    // Reports outlast the member's record.
    let was_listed = remove_machine(node, None, &mut agent.engine, now);
    let was_hub = forget_hub(node, &mut agent.engine, now);
    if was_listed || was_hub { Ok(()) } else { result }
}

/// Marks the node as synced if it is incomplete or waits for a seed.
#[derive(Debug, Clone)]
pub struct AcceptDataLoss;

impl Request for AcceptDataLoss {
    /// Whether the node lacked data.
    type Response = bool;
    type Error = Stopped;

    async fn run<S: Session>(self, session: S) -> Result<bool, Stopped> {
        let lacked_data = call(&session, accept_data_loss).await?;
        // If this fails, the node merely waits again after a restart.
        let _ = save_regardless(&session).await;
        Ok(lacked_data)
    }
}

fn accept_data_loss(agent: &mut Agent, now: Instant) -> bool {
    let lacked_data = agent.engine.accept_data_loss(now);
    if lacked_data {
        agent.guard.identity.found(&agent.engine);
        agent.guard.announce_identity(&mut agent.engine, now);
        warn!(target: LOG_TARGET, node = %agent.engine.id(), "an operator accepted the loss of the missing data");
    } else if agent.has_data() {
        agent.engine.give_up_on_former_peers();
    }
    lacked_data
}
