//! Tags and services through the handle: what this node says of itself, and what
//! the cluster knows of all of them. (Riak Core's node watcher.) What a service's
//! health means for who is asked is the caller's business.

use crate::convert;
use crate::handle::{NodeHandle, Stopped};
use rumormill_api::ServiceView;
use rumormill_core::{InvalidMetadata, Service, Tags};

/// Why a service was not published. Nothing changed.
#[non_exhaustive]
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum PublishError {
    /// Something is not allowed, or there is too much of it.
    #[error(transparent)]
    Invalid(#[from] InvalidMetadata),
    /// The node has stopped.
    #[error(transparent)]
    Stopped(#[from] Stopped),
}

impl NodeHandle {
    /// Tells the cluster of a service of this node, or how it does now. It lasts
    /// until it is withdrawn, or the node is forgotten; while the node is down,
    /// so is the service. One with a time to live is down after it, unless it is
    /// published again.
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
    /// When something in it is not allowed, the node has as many services as it may, or it has stopped.
    pub async fn publish(&self, service: Service) -> Result<(), PublishError> {
        self.call(move |driver| {
            let now = driver.now();
            driver.engine.publish(service, now)
        })
        .await??;
        Ok(())
    }

    /// Keeps the HTTP API from publishing or withdrawing services of these names, because this program looks after them.
    /// They replace the names of an earlier call.
    pub fn reserve_services(&self, names: impl IntoIterator<Item = String>) {
        self.0.reserved.send_replace(names.into_iter().collect());
    }

    /// Gives this node other tags.
    ///
    /// # Errors
    /// When a tag is not allowed, there are too many, or the node has stopped.
    pub async fn set_tags(&self, tags: Tags) -> Result<(), PublishError> {
        self.call(move |driver| {
            let now = driver.now();
            driver.engine.set_tags(tags, now)
        })
        .await??;
        Ok(())
    }

    /// Takes a service of this node back. False if there is none of that name.
    ///
    /// # Errors
    /// When the node has stopped.
    pub async fn withdraw(&self, name: &str) -> Result<bool, Stopped> {
        let name = name.to_owned();
        self.call(move |driver| {
            let now = driver.now();
            driver.engine.withdraw(&name, now)
        })
        .await
    }

    /// All services of all members that are remembered, by node and name.
    ///
    /// # Errors
    /// When the node has stopped.
    pub async fn services(&self) -> Result<Vec<ServiceView>, Stopped> {
        self.call(|driver| convert::services(&driver.engine)).await
    }
}
