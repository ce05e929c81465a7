//! Announces a restore, and decides what happens to the nodes whose data is older than it.

use super::session::{Request, Session, call, require_ready};
use crate::error::Stopped;
use crate::write::ChangeError;
use rumormill_api::held::{Decision, HeldView};
use rumormill_core::NodeId;

/// Precedes the writes of a restore. From then on, the cluster holds back nodes whose data is older than the cluster itself.
#[derive(Debug, Clone)]
pub struct BeginRestore;

impl Request for BeginRestore {
    type Response = ();
    type Error = ChangeError;

    async fn run<S: Session>(self, session: S) -> Result<(), ChangeError> {
        // A node that has not received its cluster's data would find all of it old.
        require_ready(&session).await?;
        call(&session, |agent, now| {
            agent.require_member()?;
            agent.guard.begin_restore(&mut agent.engine, now);
            Ok(())
        })
        .await?
    }
}

/// Decides for all held nodes, including those that return later.
#[derive(Debug, Clone)]
pub struct DecideHeld {
    pub decision: Decision,
}

/// The reason that a decision was not recorded.
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
pub enum DecideError {
    #[error("this node is itself held back; decide on a node of the rebuilt cluster, such as {0}")]
    Held(NodeId),
    #[error("this cluster has not been restored from a backup, so it holds back no node")]
    NotRestored,
    #[error(transparent)]
    Change(#[from] ChangeError),
}

impl From<Stopped> for DecideError {
    fn from(error: Stopped) -> Self {
        Self::Change(error.into())
    }
}

impl Request for DecideHeld {
    type Response = HeldView;
    type Error = DecideError;

    async fn run<S: Session>(self, session: S) -> Result<HeldView, DecideError> {
        if let Some(peer) = call(&session, |agent, _| agent.guard.held_by().cloned()).await? {
            return Err(DecideError::Held(peer));
        }
        require_ready(&session).await?;
        call(&session, move |agent, now| {
            agent.require_member()?;
            if !agent.guard.decide(self.decision, &mut agent.engine, now) {
                return Err(DecideError::NotRestored);
            }
            Ok(agent.held_view())
        })
        .await?
    }
}
