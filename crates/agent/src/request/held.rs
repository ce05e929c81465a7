//! Announces a restore, and decides what happens to the nodes whose data is older than it.

use super::session::{Request, Session, call, require_disk, require_ready, save};
use crate::cluster::lineage::record_restore;
use crate::keys::write::ChangeError;
use rumormill_api::held::{Decision, HeldView};
use rumormill_api::restores::ClusterId;
use rumormill_api::stopped::Stopped;
use rumormill_core::NodeId;

/// Precedes the writes of a restore. From then on, the cluster holds back nodes whose data is older than the cluster itself.
#[derive(Debug, Clone)]
pub struct BeginRestore {
    /// Whether the client's token has a scope. Such a client may restore its keys, but must not affect other nodes.
    pub is_scoped: bool,
}

impl Request for BeginRestore {
    /// Whether an epoch has begun.
    type Response = bool;
    type Error = ChangeError;

    async fn run<S: Session>(self, session: S) -> Result<bool, ChangeError> {
        // A node that has not received its cluster's data would find all of it old.
        require_ready(&session).await?;
        require_disk(&session).await?;
        let begun = call(&session, move |agent, now| {
            agent.require_member()?;
            if self.is_scoped {
                return Ok(false);
            }
            // This node is not part of a rolling update.
            agent.advance_startup(now);
            // Its later seeds may be old nodes, which it holds back.
            agent.engine.declare_synchronised();
            Ok::<_, ChangeError>(agent.guard.begin_restore(&mut agent.engine, now))
        });
        let has_begun_epoch = begun.await??;
        save(&session).await?;
        Ok(has_begun_epoch)
    }
}

/// Follows the last write of a restore, and records the cluster of its backup.
#[derive(Debug, Clone)]
pub struct FinishRestore {
    pub source: Vec<ClusterId>,
}

impl Request for FinishRestore {
    type Response = ();
    type Error = ChangeError;

    async fn run<S: Session>(self, session: S) -> Result<(), ChangeError> {
        require_disk(&session).await?;
        let recorded = call(&session, move |agent, now| {
            agent.require_member()?;
            record_restore(&self.source, agent.guard.identity.get(), &mut agent.engine, now);
            Ok::<_, ChangeError>(())
        });
        recorded.await??;
        save(&session).await?;
        Ok(())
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
    #[error(
        "this node is itself held back; decide on a node of the rebuilt cluster, such as {0}, or run `rumormill held dismiss` if that restore was a mistake"
    )]
    Held(NodeId),
    #[error("this cluster has not been restored from a backup, so it holds back no node")]
    NotRestored,
    #[error(
        "this node is not held back; run the command on a member that the restored node has reached, such as its seed"
    )]
    NotHeld,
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
        require_disk(&session).await?;
        let decided = call(&session, move |agent, now| {
            agent.require_member()?;
            if !agent.guard.decide(self.decision, &mut agent.engine, now) {
                return Err(DecideError::NotRestored);
            }
            Ok(agent.held_view())
        });
        let view = decided.await??;
        save(&session).await?;
        Ok(view)
    }
}

/// Declares, on a held node, that the other side's restore was a mistake.
#[derive(Debug, Clone)]
pub struct DismissHold;

impl Request for DismissHold {
    type Response = HeldView;
    type Error = DecideError;

    async fn run<S: Session>(self, session: S) -> Result<HeldView, DecideError> {
        require_disk(&session).await?;
        let dismissed = call(&session, |agent, now| {
            agent.require_member()?;
            if !agent.guard.dismiss(&mut agent.engine, now) {
                return Err(DecideError::NotHeld);
            }
            agent.update_hold_incidents(now);
            Ok(agent.held_view())
        });
        let view = dismissed.await??;
        save(&session).await?;
        Ok(view)
    }
}
