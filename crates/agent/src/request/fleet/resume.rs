//! Continues a deployment that `max_failures` has halted or stalled.

use crate::fleet::{Inventory, ResumeError, Resumption, RolloutError};
use crate::keys::write::parse_client_key;
use crate::request::session::{Request, Session, call, require_disk, require_ready, save};
use rumormill_core::store::Key;

/// Lets the remaining machines try a halted or stalled bundle. After a halt, this removes its limit.
#[derive(Debug, Clone)]
pub struct ResumeDeployment {
    pub key: String,
}

/// Like [`ResumeDeployment`], but fails if the bundle is halted.
#[derive(Debug, Clone)]
pub struct ResumeStall {
    pub key: String,
}

impl Request for ResumeDeployment {
    type Response = ();
    type Error = RolloutError;

    async fn run<S: Session>(self, session: S) -> Result<(), RolloutError> {
        resume(&self.key, |inventory, key| inventory.plan_resume(key), session).await
    }
}

impl Request for ResumeStall {
    type Response = ();
    type Error = RolloutError;

    async fn run<S: Session>(self, session: S) -> Result<(), RolloutError> {
        resume(&self.key, |inventory, key| inventory.plan_stall_resume(key), session).await
    }
}

async fn resume(
    key: &str,
    plan: fn(&Inventory<'_>, &Key) -> Result<Resumption, ResumeError>,
    session: impl Session,
) -> Result<(), RolloutError> {
    let key = parse_client_key(key)?;
    require_ready(&session).await?;
    require_disk(&session).await?;
    call(&session, move |agent, now| {
        agent.require_member()?;
        let resumption = plan(&agent.inventory(), &key)
            .map_err(|error| RolloutError::Refused(format!("cannot resume '{key}': {error}")))?;
        resumption.apply(&key, &mut agent.engine, now);
        Ok::<_, RolloutError>(())
    })
    .await??;
    Ok(save(&session).await?)
}
