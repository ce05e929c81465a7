//! The service discovery methods of [`NodeHandle`], modelled on Riak Core's node watcher.
//!
//! A node publishes its own tags and service instances, and can list those of the whole cluster. The caller decides
//! how health affects its choice of a service instance.

pub(crate) mod request;
pub(crate) mod registry;
pub(crate) mod check;
mod entry;
pub(crate) mod evidence;
mod table;
pub(crate) mod limits;
pub(crate) mod runner;
mod snapshot;
pub(crate) mod saved;

use crate::checks::monitor::Monitor;
use crate::cluster::address_warning;
use crate::handle::{NodeHandle, Stopped};
use crate::runtime::disk::FlushError;
use registry::{MonitorOwner, Registration, ServiceRegistry};
use rumormill_core::{Health, Instance, Instant, InvalidMetadata, Service, Tags, service_name};

/// An error from publishing a service or tags. Nothing was changed.
#[non_exhaustive]
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum PublishError {
    /// The metadata is invalid or exceeds a limit.
    #[error(transparent)]
    Invalid(#[from] InvalidMetadata),
    /// The node has stopped.
    #[error(transparent)]
    Stopped(#[from] Stopped),
}

/// An error from changing one of this node's instances.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InstanceError {
    /// The instance is invalid or exceeds a limit. Nothing was changed.
    #[error(transparent)]
    Invalid(#[from] InvalidMetadata),
    /// This node has no instance with this ID.
    #[error("this node has no instance '{0}'; send the request to the node on which it is registered")]
    Unknown(String),
    /// This node has no TTL check with this ID.
    #[error("unknown TTL check '{0}' on this node; register the service")]
    UnknownCheck(String),
    /// The ID is [reserved](NodeHandle::reserve_services).
    #[error("'{0}' is declared in the node's configuration; change it there")]
    Declared(String),
    /// The change was applied, but writing it to disk failed for this reason. The node keeps retrying.
    #[error(
        "the change was applied and will be replicated, but is not on disk yet ({0}); the node keeps retrying"
    )]
    Disk(String),
    /// The node has stopped.
    #[error(transparent)]
    Stopped(#[from] Stopped),
}

/// The result of [`NodeHandle::register`].
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Registered {
    /// The instance that had the same ID.
    pub replaced: Option<Instance>,
    /// Descriptions of likely mistakes, each with its remedy. Repeating a registration does not repeat them.
    pub warnings: Vec<String>,
}

impl Registered {
    fn new(Instance { id, service, persist, .. }: &Instance, replaced: Option<Instance>) -> Self {
        let mut warnings = Vec::new();
        if let Some(old) = &replaced {
            if !service_name::is_same(&old.service.name, &service.name) {
                let name = &old.service.name;
                warnings.push(format!(
                    "replaced the instance '{id}' of the service '{name}'; to keep both, use another --id"
                ));
            } else if let Some(port) = old.service.port
                && service.port != Some(port)
            {
                warnings.push(format!(
                    "replaced the instance '{id}', which had port {port}; to run several instances on one \
                     node, give each its own ID with --id"
                ));
            }
            if old.persist && !persist {
                warnings.push(format!(
                    "the instance '{id}' no longer survives a restart; add it again with --persist to keep it"
                ));
            }
        }
        let is_new_address = replaced.as_ref().is_none_or(|old| old.service.address != service.address);
        if is_new_address && let Some(address) = &service.address {
            warnings.extend(address_warning(address));
        }
        Self { warnings, replaced }
    }
}

impl NodeHandle {
    /// Registers an instance on this node, or replaces the one with the same ID, and restarts its TTL.
    ///
    /// Registering an unchanged instance causes no gossip. An instance that is in maintenance stays in it. If
    /// [`Instance::persist`] is set and the node has a data directory, this returns once the instance is on
    /// disk. After a restart it has its last health and a new TTL.
    ///
    /// ```
    /// # use rumormill_node::Node;
    /// use rumormill_node::{Health, Instance, Service};
    /// # async fn run() -> Result<(), Box<dyn std::error::Error>> {
    /// # let node = Node::builder().listen("127.0.0.1:0").start().await?;
    /// for port in [8081, 8082] {
    ///     let shop = Service { port: Some(port), ..Service::new("shop") };
    ///     node.register(Instance::new(shop).with_id(&format!("shop:{port}"))).await?;
    /// }
    /// node.set_health("shop:8082", Health::Down, "out of memory").await?;
    /// let healthy = rumormill_node::cluster::select("shop", &*node.catalog().await?);
    /// assert_eq!(healthy[0].port, Some(8081));
    /// # Ok(())
    /// # }
    /// # tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(run())?;
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    ///
    /// # Errors
    /// Fails if the instance is invalid or exceeds a limit, if the disk write fails, or if the node has stopped.
    pub async fn register(&self, instance: Instance) -> Result<Registered, InstanceError> {
        self.register_with_checks(instance.into()).await
    }

    pub(crate) async fn register_with_checks(
        &self,
        registration: Registration,
    ) -> Result<Registered, InstanceError> {
        let new = registration.instance.clone();
        let removes_checks = registration.checks.is_empty() && !registration.keeps_omitted_checks;
        let replaced = self
            .change_instance(&new.id, move |registry, _, now| registry.register(registration, now))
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

    /// Removes an instance of this node. Returns `false` if there is none with that ID.
    ///
    /// # Errors
    /// Fails if the disk write fails or the node has stopped.
    pub async fn deregister(&self, id: &str) -> Result<bool, InstanceError> {
        let removed = self.change_instance(id, |registry, id, _| Ok(registry.deregister(id)));
        Ok(removed.await?.is_some())
    }

    /// Sets the health of an instance of this node and restarts its TTL. An unchanged health and reason cause
    /// no gossip. This does not wait for the disk.
    ///
    /// # Errors
    /// Fails if there is no such instance, if the reason is invalid, or if the node has stopped.
    #[doc(alias = "heartbeat")]
    pub async fn set_health(&self, id: &str, health: Health, reason: &str) -> Result<(), InstanceError> {
        let id = id.to_owned();
        let reason = reason.to_owned();
        self.change_registry(move |registry, now| {
            let exists = registry.set_health(&id, health, &reason, now)?;
            if exists { Ok(()) } else { Err(InstanceError::Unknown(id)) }
        })
        .await?
    }

    /// Sets the result of a TTL check for a client, and restarts its TTL. This does not wait for the disk.
    pub(crate) async fn heartbeat(
        &self,
        check_id: String,
        health: Health,
        output: String,
    ) -> Result<(), InstanceError> {
        let node = self.clone();
        let applied = self.change_registry(move |registry, now| {
            if let Some(id) = registry.instance_id_of_check(&check_id) {
                node.check_unreserved(id)?;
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
            let _ = self.save_registry().await;
        }
        Ok(())
    }

    /// Holds an instance of this node down for the given reason, or ends that if `reason` is `None`.
    ///
    /// # Errors
    /// Fails if there is no such instance, if the reason is invalid, if the disk write fails, or if the node
    /// has stopped.
    pub async fn set_maintenance(&self, id: &str, reason: Option<&str>) -> Result<(), InstanceError> {
        let reason = reason.map(str::to_owned);
        let changed = self.change_instance(id, move |registry, id, _| registry.set_maintenance(id, reason));
        changed.await?.map(drop).ok_or_else(|| InstanceError::Unknown(id.to_owned()))
    }

    /// Returns this node's instance with the given ID, as it was registered.
    ///
    /// # Errors
    /// Fails if the node has stopped.
    pub async fn local_instance(&self, id: &str) -> Result<Option<Instance>, Stopped> {
        let id = id.to_owned();
        self.call_driver(move |driver| driver.registry.instance(&id)).await
    }

    /// Returns this node's instance whose [check](Instance::check) has the given ID.
    ///
    /// # Errors
    /// Fails if the node has stopped.
    pub async fn local_instance_by_check(&self, check_id: &str) -> Result<Option<Instance>, Stopped> {
        let check_id = check_id.to_owned();
        self.call_driver(move |driver| {
            let instance = driver.registry.instance(driver.registry.instance_id_of_check(&check_id)?)?;
            let is_described = instance.check.as_ref().is_some_and(|check| check.id == check_id);
            let is_listed = instance.checks.iter().any(|check| check.id == check_id);
            (is_described || is_listed).then_some(instance)
        })
        .await
    }

    /// Returns this node's instances as they were registered, ordered by ID.
    ///
    /// # Errors
    /// Fails if the node has stopped.
    pub async fn local_instances(&self) -> Result<Vec<Instance>, Stopped> {
        self.call_driver(|driver| driver.registry.instances().collect()).await
    }

    /// Lets rollouts use the runs of a check that the caller performs for an instance, until the monitor is dropped.
    #[doc(hidden)]
    pub async fn add_monitor(&self, instance_id: &str, monitor: &Monitor) -> Result<(), Stopped> {
        let owner = MonitorOwner::Instance(instance_id.to_owned());
        let recent_runs = monitor.recent_runs();
        self.call_driver(|driver| driver.registry.add_monitor(owner, recent_runs)).await
    }

    /// Checks that a request may change the instance with this ID. The other methods do not check this.
    ///
    /// # Errors
    /// Fails with [`InstanceError::Declared`] if the ID is [reserved](Self::reserve_services).
    pub fn check_unreserved(&self, id: &str) -> Result<(), InstanceError> {
        let is_reserved = self.0.reserved_instance_ids.borrow().iter().any(|reserved| reserved == id);
        if is_reserved { Err(InstanceError::Declared(id.to_owned())) } else { Ok(()) }
    }

    /// Applies a change to the instance `id`, and waits for the disk if the instance is or was persistent.
    /// Returns the instance as it was before.
    async fn change_instance<T>(
        &self,
        id: &str,
        change: impl FnOnce(&mut ServiceRegistry, &str, Instant) -> Result<T, InvalidMetadata> + Send + 'static,
    ) -> Result<Option<Instance>, InstanceError> {
        let id = id.to_owned();
        let changed = self.change_registry(move |registry, now| {
            let before = registry.instance(&id);
            change(registry, &id, now)?;
            let is_saved = before.iter().chain(&registry.instance(&id)).any(|instance| instance.persist);
            Ok::<_, InvalidMetadata>((before, is_saved))
        });
        let (before, is_saved) = changed.await??;
        if is_saved {
            self.save_registry().await?;
        }
        Ok(before)
    }

    /// Applies a change to the registry and publishes it.
    pub(crate) async fn change_registry<T: Send + 'static>(
        &self,
        change: impl FnOnce(&mut ServiceRegistry, Instant) -> T + Send + 'static,
    ) -> Result<T, Stopped> {
        let node = self.clone();
        self.call_driver(move |driver| {
            let now = driver.now();
            let result = change(&mut driver.registry, now);
            driver.registry.publish(&mut driver.engine, now);
            node.0.registry_changed.notify_one();
            result
        })
        .await
    }

    /// Waits until the registry is on disk, if the node has a data directory.
    pub(crate) async fn save_registry(&self) -> Result<(), InstanceError> {
        match self.flush().await {
            Ok(()) | Err(FlushError::NoDisk) => Ok(()),
            Err(FlushError::Refused(why)) => Err(InstanceError::Disk(why)),
            Err(FlushError::Stopped(stopped)) => Err(stopped.into()),
        }
    }

    /// Registers a service of this node, or updates it. Its instance ID is its name; use
    /// [`register`](Self::register) to choose another.
    ///
    /// The service remains registered until it is withdrawn or the node is removed from the cluster. It is
    /// reported as down while the node is down. A service with a TTL is also reported as down if it is not
    /// published again within the TTL.
    ///
    /// ```
    /// # use rumormill_node::Node;
    /// use rumormill_core::{Health, Service};
    /// # async fn run() -> Result<(), Box<dyn std::error::Error>> {
    /// # let node = Node::builder().listen("127.0.0.1:0").start().await?;
    /// let http = Service { port: Some(8080), ..Service::new("http") };
    /// node.publish(http.with_health(Health::Degraded, "the cache is cold")).await?;
    /// assert_eq!(node.services().await?[0].reason, "the cache is cold");
    /// # Ok(())
    /// # }
    /// # tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(run())?;
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    ///
    /// # Errors
    /// Fails if the service is invalid, if the node already has the maximum number of instances, or if the
    /// node has stopped.
    pub async fn publish(&self, service: Service) -> Result<(), PublishError> {
        service.check()?;
        self.change_registry(move |registry, now| registry.register(Instance::new(service).into(), now))
            .await??;
        Ok(())
    }

    /// Prevents the HTTP API from publishing or withdrawing the instances with these IDs, because the calling
    /// program manages them. Each call replaces the previous list.
    pub fn reserve_services(&self, names: impl IntoIterator<Item = String>) {
        self.0.reserved_instance_ids.send_replace(names.into_iter().collect());
    }

    /// Replaces this node's tags.
    ///
    /// # Errors
    /// Fails if a tag is invalid, if there are too many tags, or if the node has stopped.
    pub async fn set_tags(&self, tags: Tags) -> Result<(), PublishError> {
        self.call_driver(move |driver| {
            let now = driver.now();
            driver.engine.set_tags(tags, now)
        })
        .await??;
        Ok(())
    }

    /// Deregisters the instance of this node whose ID is `name`. Returns `false` if there is none.
    ///
    /// # Errors
    /// Fails if the node has stopped.
    pub async fn withdraw(&self, name: &str) -> Result<bool, Stopped> {
        let name = name.to_owned();
        self.change_registry(move |registry, _| registry.deregister(&name)).await
    }
}

#[cfg(test)]
mod tests;
