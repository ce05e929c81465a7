//! Changes this node's service instances and their checks.

use super::session::{Request, Session, call};
use crate::error::FlushError;
use crate::services::{
    CheckDefinition, InstanceError, MAINTENANCE_PREFIX, NODE_MAINTENANCE_CHECK, PublishError, Registered,
    Registration, ServiceRegistry,
};
use rumormill_api::stopped::Stopped;
use rumormill_core::{Health, Instance, Instant, InvalidMetadata, Service};

/// Adds or replaces an instance, and waits for the disk if it is or was persistent.
#[derive(Debug, Clone)]
pub struct Register {
    pub registration: Registration,
}

impl Request for Register {
    type Response = Registered;
    type Error = InstanceError;

    async fn run<S: Session>(self, session: S) -> Result<Registered, InstanceError> {
        let registration = self.registration;
        let new = registration.instance.clone();
        let removes_checks = registration.checks.is_empty() && !registration.keeps_omitted_checks;
        let replaced =
            change_instance(&session, &new.id, move |registry, _, now| registry.register(registration, now))
                .await?;
        let had_checks = replaced.iter().flat_map(|old| &old.checks).any(|check| !check.id.is_empty());
        let mut registered = Registered::new(&new, replaced);
        if had_checks && removes_checks {
            registered.warnings.push(format!(
                "the instance '{}' no longer has health checks; add it again with its checks",
                new.id
            ));
        }
        Ok(registered)
    }
}

/// Removes an instance, and waits for the disk if it was persistent.
#[derive(Debug, Clone)]
pub struct Deregister {
    pub id: String,
}

impl Request for Deregister {
    /// Whether the instance existed.
    type Response = bool;
    type Error = InstanceError;

    async fn run<S: Session>(self, session: S) -> Result<bool, InstanceError> {
        let removed = change_instance(&session, &self.id, |registry, id, _| Ok(registry.deregister(id)));
        Ok(removed.await?.is_some())
    }
}

/// Adds or replaces the instance whose ID is the name of its service, without waiting for the disk.
#[derive(Debug, Clone)]
pub struct Publish {
    pub service: Service,
}

impl Request for Publish {
    type Response = ();
    type Error = PublishError;

    async fn run<S: Session>(self, session: S) -> Result<(), PublishError> {
        self.service.check()?;
        let registration = Instance::new(self.service).into();
        Ok(change_registry(&session, |registry, now| registry.register(registration, now)).await??)
    }
}

/// Removes an instance without waiting for the disk.
#[derive(Debug, Clone)]
pub struct Withdraw {
    pub id: String,
}

impl Request for Withdraw {
    /// Whether the instance existed.
    type Response = bool;
    type Error = Stopped;

    async fn run<S: Session>(self, session: S) -> Result<bool, Stopped> {
        change_registry(&session, move |registry, _| registry.deregister(&self.id)).await
    }
}

/// Sets the health that an instance reports, and restarts its TTL.
#[derive(Debug, Clone)]
pub struct SetHealth {
    pub id: String,
    pub health: Health,
    pub reason: String,
}

impl Request for SetHealth {
    type Response = ();
    type Error = InstanceError;

    async fn run<S: Session>(self, session: S) -> Result<(), InstanceError> {
        change_registry(&session, move |registry, now| {
            let exists = registry.set_health(&self.id, self.health, &self.reason, now)?;
            if exists { Ok(()) } else { Err(InstanceError::Unknown(self.id)) }
        })
        .await?
    }
}

/// Sets the result of a TTL check, and restarts its TTL.
#[derive(Debug, Clone)]
pub struct Heartbeat {
    pub check_id: String,
    pub health: Health,
    pub output: String,
}

impl Request for Heartbeat {
    type Response = ();
    type Error = InstanceError;

    async fn run<S: Session>(self, session: S) -> Result<(), InstanceError> {
        let Self { check_id, health, output } = self;
        let shared = session.clone();
        let applied = change_registry(&session, move |registry, now| {
            if let Some(id) = registry.instance_id_of_check(&check_id) {
                shared.check_unreserved(id)?;
            }
            let revision = registry.table.revisions().persistent_state;
            if !registry.heartbeat(&check_id, health, &output, now)? {
                return Err(InstanceError::UnknownCheck(check_id));
            }
            Ok(registry.table.revisions().persistent_state != revision)
        });
        let is_unsaved = applied.await??;
        if is_unsaved && health != Health::Up {
            // Otherwise a crash would restore the check as passing. A disk failure must not reject the heartbeat, and the
            // commit task reports it.
            let _ = save_registry(&session).await;
        }
        Ok(())
    }
}

/// Holds an instance down, or ends that if there is no reason.
#[derive(Debug, Clone)]
pub struct SetMaintenance {
    pub id: String,
    pub reason: Option<String>,
}

impl Request for SetMaintenance {
    type Response = ();
    type Error = InstanceError;

    async fn run<S: Session>(self, session: S) -> Result<(), InstanceError> {
        let Self { id, reason } = self;
        let changed =
            change_instance(&session, &id, move |registry, id, _| registry.set_maintenance(id, reason));
        changed.await?.map(drop).ok_or(InstanceError::Unknown(id))
    }
}

/// Holds all instances down, or ends that if there is no reason.
#[derive(Debug, Clone)]
pub struct SetNodeMaintenance {
    pub reason: Option<String>,
}

impl Request for SetNodeMaintenance {
    type Response = ();
    type Error = InstanceError;

    async fn run<S: Session>(self, session: S) -> Result<(), InstanceError> {
        change_registry(&session, |registry, _| registry.set_node_maintenance(self.reason)).await??;
        save_registry(&session).await
    }
}

/// Adds a check, or replaces the one with the same ID.
#[derive(Debug, Clone)]
pub struct RegisterCheck {
    /// `None` for a check of the whole node.
    pub instance_id: Option<String>,
    pub definition: CheckDefinition,
}

impl Request for RegisterCheck {
    type Response = ();
    type Error = InstanceError;

    async fn run<S: Session>(self, session: S) -> Result<(), InstanceError> {
        let Self { instance_id, definition } = self;
        let registered = change_registry(&session, |registry, now| {
            let Some(id) = instance_id else { return Ok(registry.register_node_check(definition, now)?) };
            let exists = registry.register_check(&id, definition, now)?;
            if exists { Ok(()) } else { Err(InstanceError::Unknown(id)) }
        });
        registered.await??;
        save_registry(&session).await
    }
}

/// Removes a check. As in Consul, removing a maintenance check ends the maintenance, and an unknown ID is no error.
#[derive(Debug, Clone)]
pub struct DeregisterCheck {
    pub check_id: String,
}

impl Request for DeregisterCheck {
    type Response = ();
    type Error = InstanceError;

    async fn run<S: Session>(self, session: S) -> Result<(), InstanceError> {
        let removed = change_registry(&session, move |registry, now| {
            if self.check_id == NODE_MAINTENANCE_CHECK {
                registry.set_node_maintenance(None)?;
            } else if let Some(instance_id) = self.check_id.strip_prefix(MAINTENANCE_PREFIX) {
                registry.set_maintenance(instance_id, None)?;
            } else {
                registry.deregister_check(&self.check_id, now);
            }
            Ok::<_, InvalidMetadata>(())
        });
        removed.await??;
        save_registry(&session).await
    }
}

/// Applies a change to the instance `id`, and waits for the disk if the instance is or was persistent.
/// Returns the instance as it was before.
async fn change_instance<T>(
    session: &impl Session,
    id: &str,
    change: impl FnOnce(&mut ServiceRegistry, &str, Instant) -> Result<T, InvalidMetadata> + Send + 'static,
) -> Result<Option<Instance>, InstanceError> {
    let id = id.to_owned();
    let changed = change_registry(session, move |registry, now| {
        let before = registry.instance(&id);
        change(registry, &id, now)?;
        let is_saved = before.iter().chain(&registry.instance(&id)).any(|instance| instance.persist);
        Ok::<_, InvalidMetadata>((before, is_saved))
    });
    let (before, is_saved) = changed.await??;
    if is_saved {
        save_registry(session).await?;
    }
    Ok(before)
}

/// Waits until the registry is on disk, if the node has a data directory.
async fn save_registry(session: &impl Session) -> Result<(), InstanceError> {
    match session.flush().await {
        Ok(()) | Err(FlushError::NoDisk) => Ok(()),
        Err(FlushError::Refused(why)) => Err(InstanceError::Disk(why)),
        Err(FlushError::Stopped(stopped)) => Err(stopped.into()),
    }
}

async fn change_registry<T: Send + 'static>(
    session: &impl Session,
    change: impl FnOnce(&mut ServiceRegistry, Instant) -> T + Send + 'static,
) -> Result<T, Stopped> {
    call(session, |agent, now| agent.change_registry(|registry| change(registry, now), now)).await
}
