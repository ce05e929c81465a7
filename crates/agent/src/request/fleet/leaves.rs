//! Adds, changes, removes and restores leaves.

use super::start_rollout::{admit_plan, require_synced};
use crate::LOG_TARGET;
use crate::agent::Agent;
use crate::cluster::rebuild::NewerHub;
use crate::fleet::{Grant, InvalidGrant, LEAF_RECORDS_MAX, LeafIdentity, known_hubs, remove_machine};
use crate::keys::write::ChangeError;
use crate::request::session::{Request, Session, call, require_disk, require_ready, save_regardless};
use rumormill_api::leaves::{LeafGrant, LeafRecord, LeafRemoval, RestoredLeaves};
use rumormill_api::stopped::Stopped;
use rumormill_core::{Duration, Instant, NodeId, Status};
use std::collections::BTreeSet;
use std::time;
use tracing::info;

/// How long a removal waits for the hubs. It allows for a few rounds of repair.
const CONFIRMATION_TIMEOUT: Duration = Duration::from_secs(5);

const POLL_INTERVAL: time::Duration = time::Duration::from_millis(25);

#[derive(Debug, thiserror::Error)]
pub enum LeafError {
    #[error(transparent)]
    Invalid(#[from] InvalidGrant),
    #[error("a request can have {LEAF_RECORDS_MAX} records, each of which must name a leaf as NAME:ID")]
    InvalidRecords,
    #[error("there is no leaf called '{0}'; see `rumormill leaf list`")]
    NotFound(NodeId),
    #[error(
        "a leaf is already called '{0}'; change it with `rumormill leaf set`, or remove it to create a new file"
    )]
    Exists(NodeId),
    #[error("'{0}' is a running member; choose another name, or stop that node first")]
    IsMember(NodeId),
    #[error(
        "this node is missing data, or is held back by a cluster that has a hub; use a node that is synced"
    )]
    NotSynced,
    #[error(transparent)]
    Change(#[from] ChangeError),
}

impl From<Stopped> for LeafError {
    fn from(error: Stopped) -> Self {
        Self::Change(error.into())
    }
}

/// Adds a leaf, or replaces the grant of an existing one.
#[derive(Debug, Clone)]
pub struct GrantLeaf {
    pub name: NodeId,
    /// The random ID of a new leaf. `None` if the leaf must exist.
    pub new_id: Option<u64>,
    pub grant: LeafGrant,
}

impl Request for GrantLeaf {
    type Response = ();
    type Error = LeafError;

    async fn run<S: Session>(self, session: S) -> Result<(), LeafError> {
        require_ready(&session).await?;
        require_disk(&session).await?;
        call(&session, move |agent, now| self.write(agent, now)).await??;
        Ok(save_regardless(&session).await?)
    }
}

impl GrantLeaf {
    fn write(self, agent: &mut Agent, now: Instant) -> Result<(), LeafError> {
        let Self { name, new_id, grant } = self;
        let grant = Grant::new(grant)?;
        require_current_data(agent, now)?;
        let identity = match (LeafIdentity::admitted(&name, agent.engine.state()), new_id) {
            (Some((identity, _)), None) => identity,
            (Some(_), Some(_)) => return Err(LeafError::Exists(name)),
            (None, None) => return Err(LeafError::NotFound(name)),
            (None, Some(_)) if agent.engine.members().status(&name).is_some_and(Status::is_active) => {
                return Err(LeafError::IsMember(name));
            }
            (None, Some(id)) => {
                admit_plan(agent)?;
                // The machine may have been a member, whose reports would stay in the inventory.
                remove_machine(&name, None, &mut agent.engine, now);
                LeafIdentity { name, id }
            }
        };
        identity.write_grant(&grant, &mut agent.engine, now);
        info!(target: LOG_TARGET, leaf = %identity, prefixes = ?grant.scope.prefixes(), "granted a leaf its keys");
        Ok(())
    }
}

/// Permanently removes a leaf, and waits briefly until all hubs have confirmed that. It can be repeated.
#[derive(Debug, Clone)]
pub struct RemoveLeaf {
    pub name: NodeId,
}

impl Request for RemoveLeaf {
    type Response = LeafRemoval;
    type Error = LeafError;

    async fn run<S: Session>(self, session: S) -> Result<LeafRemoval, LeafError> {
        require_ready(&session).await?;
        let (removed, started_at) = call(&session, move |agent, now| (self.write(agent, now), now)).await?;
        let removed = removed?;
        let removal = loop {
            let removed = removed.clone();
            let poll = call(&session, move |agent, now| {
                let mut removal = LeafRemoval::default();
                removal.unconfirmed_hubs = unconfirmed_hubs(&removed, agent, now);
                let has_ended =
                    removal.unconfirmed_hubs.is_empty() || now >= started_at + CONFIRMATION_TIMEOUT;
                has_ended.then_some(removal)
            });
            if let Some(removal) = poll.await? {
                break removal;
            }
            session.sleep(POLL_INTERVAL).await;
        };
        save_regardless(&session).await?;
        Ok(removal)
    }
}

impl RemoveLeaf {
    fn write(self, agent: &mut Agent, now: Instant) -> Result<Vec<LeafIdentity>, LeafError> {
        agent.require_member()?;
        let mut identities = LeafIdentity::all_named(&self.name, agent.engine.state());
        if identities.is_empty() {
            return Err(LeafError::NotFound(self.name));
        }
        // Earlier enrolments need no further confirmation, unless the request repeats a removal.
        if identities.iter().any(|identity| !identity.is_removed(agent.engine.state())) {
            identities.retain(|identity| !identity.is_removed(agent.engine.state()));
        }
        for identity in &identities {
            identity.remove(&mut agent.engine, now);
            info!(target: LOG_TARGET, leaf = %identity, "removed a leaf");
        }
        Ok(identities)
    }
}

/// Writes the records of a backup. It undoes no removal, and changes no leaf that the cluster admits.
#[derive(Debug, Clone)]
pub struct RestoreLeaves {
    pub records: Vec<LeafRecord>,
    pub is_dry_run: bool,
}

impl Request for RestoreLeaves {
    type Response = RestoredLeaves;
    type Error = LeafError;

    async fn run<S: Session>(self, session: S) -> Result<RestoredLeaves, LeafError> {
        require_ready(&session).await?;
        if !self.is_dry_run {
            require_disk(&session).await?;
        }
        let restored = call(&session, move |agent, now| self.write(agent, now)).await??;
        save_regardless(&session).await?;
        Ok(restored)
    }
}

impl RestoreLeaves {
    fn write(self, agent: &mut Agent, now: Instant) -> Result<RestoredLeaves, LeafError> {
        if self.records.len() > LEAF_RECORDS_MAX {
            return Err(LeafError::InvalidRecords);
        }
        let mut records = Vec::new();
        for record in self.records {
            let identity = LeafIdentity::parse(&record.leaf).ok_or(LeafError::InvalidRecords)?;
            records.push((identity, record.grant.map(Grant::new).transpose()?));
        }
        agent.require_member()?;
        // A removal frees its name for the next enrolment, also in a dry run.
        records.sort_by_key(|(_, grant)| grant.is_some());
        let mut removed = BTreeSet::new();
        let mut restored = RestoredLeaves::default();
        for (identity, grant) in records {
            let store = agent.engine.state();
            let holder = LeafIdentity::admitted(&identity.name, store);
            let is_name_taken = holder.is_some_and(|(holder, _)| !removed.contains(&holder));
            if identity.is_removed(store) || removed.contains(&identity) || (grant.is_some() && is_name_taken)
            {
                continue;
            }
            if grant.is_some() {
                restored.admitted.push(identity.name.to_string());
            } else {
                removed.insert(identity.clone());
            }
            match grant {
                _ if self.is_dry_run => {}
                Some(grant) => identity.write_grant(&grant, &mut agent.engine, now),
                None => identity.remove(&mut agent.engine, now),
            }
        }
        Ok(restored)
    }
}

fn require_current_data(agent: &Agent, now: Instant) -> Result<(), LeafError> {
    agent.require_member()?;
    if require_synced(agent).is_err() || agent.guard.newer_hub(now) == NewerHub::Reached {
        Err(LeafError::NotSynced)
    } else {
        Ok(())
    }
}

/// A hub that has left counts too, because it can restart with its data and without reaching a peer.
fn unconfirmed_hubs(removed: &[LeafIdentity], agent: &Agent, now: Instant) -> Vec<NodeId> {
    let own = agent.engine.id();
    let store = agent.engine.state();
    let has_confirmed =
        |hub: &NodeId| removed.iter().all(|identity| identity.is_removal_confirmed_by(hub, store));
    let mut hubs: Vec<NodeId> = known_hubs(store).filter(|hub| hub != own && !has_confirmed(hub)).collect();
    let has_later_enrolment =
        removed.iter().any(|identity| LeafIdentity::admitted(&identity.name, store).is_some());
    // A partial store may lack hubs.
    if has_later_enrolment || require_current_data(agent, now).is_err() {
        hubs.push(own.clone());
    }
    hubs
}
