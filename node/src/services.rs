//! The service discovery methods of [`NodeHandle`], modelled on Riak Core's node watcher.
//!
//! A node publishes its own tags and services, and can list those of the whole cluster. The caller decides
//! how health affects its choice of a service instance.

use crate::handle::{NodeHandle, Stopped};
use crate::runtime::convert;
use rumormill_api::ServiceView;
use rumormill_core::{InvalidMetadata, Service, Tags};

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

impl NodeHandle {
    /// Registers a service of this node, or updates it.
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
    /// Fails if the service is invalid, if the node already has the maximum number of services, or if the
    /// node has stopped.
    #[doc(alias = "register")]
    pub async fn publish(&self, service: Service) -> Result<(), PublishError> {
        self.call(move |driver| {
            let now = driver.now();
            driver.engine.publish(service, now)
        })
        .await??;
        Ok(())
    }

    /// Prevents the HTTP API from publishing or withdrawing services with these names, because the calling
    /// program manages them. Each call replaces the previous list.
    pub fn reserve_services(&self, names: impl IntoIterator<Item = String>) {
        self.0.reserved.send_replace(names.into_iter().collect());
    }

    /// Replaces this node's tags.
    ///
    /// # Errors
    /// Fails if a tag is invalid, if there are too many tags, or if the node has stopped.
    pub async fn set_tags(&self, tags: Tags) -> Result<(), PublishError> {
        self.call(move |driver| {
            let now = driver.now();
            driver.engine.set_tags(tags, now)
        })
        .await??;
        Ok(())
    }

    /// Deregisters a service of this node. Returns `false` if there is no service with that name.
    ///
    /// # Errors
    /// Fails if the node has stopped.
    #[doc(alias = "deregister")]
    pub async fn withdraw(&self, name: &str) -> Result<bool, Stopped> {
        let name = name.to_owned();
        self.call(move |driver| {
            let now = driver.now();
            driver.engine.withdraw(&name, now)
        })
        .await
    }

    /// Returns the services of all known members, ordered by node and service name.
    ///
    /// # Errors
    /// Fails if the node has stopped.
    pub async fn services(&self) -> Result<Vec<ServiceView>, Stopped> {
        self.call(|driver| convert::services(&driver.engine)).await
    }
}
