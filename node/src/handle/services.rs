//! Registers this node's service instances, and sets its tags.

use super::node_handle::NodeHandle;
use crate::checks::monitor::Monitor;
use rumormill_agent::request::{Deregister, Publish, Register, SetHealth, SetMaintenance, SetTags, Withdraw};
use rumormill_agent::services::{InstanceError, MonitorOwner, PublishError, Registered};
use rumormill_api::stopped::Stopped;
use rumormill_core::{Health, Instance, Service, Tags};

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
        self.request(Register { registration: instance.into() }).await
    }

    /// Removes an instance of this node. Returns `false` if there is none with that ID.
    ///
    /// # Errors
    /// Fails if the disk write fails or the node has stopped.
    pub async fn deregister(&self, id: &str) -> Result<bool, InstanceError> {
        self.request(Deregister { id: id.to_owned() }).await
    }

    /// Sets the health of an instance of this node and restarts its TTL. An unchanged health and reason cause
    /// no gossip. This does not wait for the disk.
    ///
    /// # Errors
    /// Fails if there is no such instance, if the reason is invalid, or if the node has stopped.
    #[doc(alias = "heartbeat")]
    pub async fn set_health(&self, id: &str, health: Health, reason: &str) -> Result<(), InstanceError> {
        self.request(SetHealth { id: id.to_owned(), health, reason: reason.to_owned() }).await
    }

    /// Holds an instance of this node down for the given reason, or ends that if `reason` is `None`.
    ///
    /// # Errors
    /// Fails if there is no such instance, if the reason is invalid, if the disk write fails, or if the node
    /// has stopped.
    pub async fn set_maintenance(&self, id: &str, reason: Option<&str>) -> Result<(), InstanceError> {
        self.request(SetMaintenance { id: id.to_owned(), reason: reason.map(str::to_owned) }).await
    }

    /// Returns this node's instance with the given ID, as it was registered.
    ///
    /// # Errors
    /// Fails if the node has stopped.
    pub async fn local_instance(&self, id: &str) -> Result<Option<Instance>, Stopped> {
        let id = id.to_owned();
        self.call_agent(move |agent, _| agent.registry().instance(&id)).await
    }

    /// Returns this node's instance whose [check](Instance::check) has the given ID.
    ///
    /// # Errors
    /// Fails if the node has stopped.
    pub async fn local_instance_by_check(&self, check_id: &str) -> Result<Option<Instance>, Stopped> {
        let check_id = check_id.to_owned();
        self.call_agent(move |agent, _| {
            let instance = agent.registry().instance(agent.registry().instance_id_of_check(&check_id)?)?;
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
        self.call_agent(|agent, _| agent.registry().instances().collect()).await
    }

    /// Lets rollouts use the runs of a check that the caller performs for an instance, until the monitor is dropped.
    #[doc(hidden)]
    pub async fn add_monitor(&self, instance_id: &str, monitor: &Monitor) -> Result<(), Stopped> {
        let owner = MonitorOwner::Instance(instance_id.to_owned());
        let recent_runs = monitor.recent_runs();
        self.call_agent(|agent, _| agent.add_monitor(owner, recent_runs)).await
    }

    /// Checks that a request may change the instance with this ID. The other methods do not check this.
    ///
    /// # Errors
    /// Fails with [`InstanceError::Declared`] if the ID is [reserved](Self::reserve_services).
    pub fn check_unreserved(&self, id: &str) -> Result<(), InstanceError> {
        let is_reserved = self.0.reserved_instance_ids.borrow().iter().any(|reserved| reserved == id);
        if is_reserved { Err(InstanceError::Declared(id.to_owned())) } else { Ok(()) }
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
    /// use rumormill_node::{Health, Service};
    /// # async fn run() -> Result<(), Box<dyn std::error::Error>> {
    /// # let node = Node::builder().listen("127.0.0.1:0").start().await?;
    /// let http = Service { port: Some(8080), ..Service::new("http") };
    /// node.register_service(http.with_health(Health::Degraded, "the cache is cold")).await?;
    /// assert_eq!(node.catalog().await?.instances[0].reason, "the cache is cold");
    /// # Ok(())
    /// # }
    /// # tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(run())?;
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    ///
    /// # Errors
    /// Fails if the service is invalid, if the node already has the maximum number of instances, or if the
    /// node has stopped.
    pub async fn register_service(&self, service: Service) -> Result<(), PublishError> {
        self.request(Publish { service }).await
    }

    /// Another name for [`register_service`](Self::register_service).
    ///
    /// # Errors
    /// Fails like that method.
    pub async fn publish(&self, service: Service) -> Result<(), PublishError> {
        self.register_service(service).await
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
        self.request(SetTags { tags }).await
    }

    /// Deregisters the instance of this node whose ID is `name`. Returns `false` if there is none.
    ///
    /// # Errors
    /// Fails if the node has stopped.
    pub async fn withdraw(&self, name: &str) -> Result<bool, Stopped> {
        self.request(Withdraw { id: name.to_owned() }).await
    }
}
