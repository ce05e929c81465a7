//! Follows the assignment of shards to the instances of a service.

use crate::cluster::Updates;
use crate::handle::NodeHandle;
use crate::typed::{Publisher, Watched};
use rumormill_agent::services::shards::{Shards, assign_shards, eligible_instances};
use rumormill_api::Catalog;
use rumormill_api::stopped::Stopped;
use std::sync::Arc;

impl NodeHandle {
    /// Waits until the node is [synced](Self::synced), assigns `count` shards to the healthy instances of `service`, and keeps the
    /// assignment up to date. All nodes must use the same count. Any change of those instances is an update, even if no shard
    /// moves. Once this node has [left](Self::leave) or stopped, no shard has an owner.
    ///
    /// ```
    /// # async fn run() -> Result<(), Box<dyn std::error::Error>> {
    /// # let node = rumormill_node::Node::builder().listen("127.0.0.1:0").start().await?;
    /// node.register_service(rumormill_node::Service::new("mailer")).await?;
    /// let watched = node.watch_shards("mailer", 64).await?;
    /// let shards = watched.get();
    /// assert!(shards.is_local(shards.shard_of("user-17")));
    /// # Ok(())
    /// # }
    /// # tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(run())?;
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    ///
    /// # Errors
    /// Fails if the node has stopped.
    ///
    /// # Panics
    /// Panics if `count` is zero.
    pub async fn watch_shards(&self, service: &str, count: u16) -> Result<Watched<Shards>, Stopped> {
        assert!(count > 0, "the number of shards must not be zero");
        let service = service.to_owned();
        let node = self.clone();
        let mut catalogs = self.watch_catalog().await?;
        let mut instances = eligible_instances(&service, &*catalogs.next().await.ok_or(Stopped)?);
        let (publisher, watched) = Publisher::new(assign_shards(&instances, count, self.id().clone()));
        tokio::spawn(async move {
            while let Some(catalog) = publisher.next_while_read(next_while_member(&node, &mut catalogs)).await
            {
                let latest = eligible_instances(&service, &catalog);
                if latest != instances {
                    instances = latest;
                    publisher.set_value(assign_shards(&instances, count, node.id().clone()));
                }
            }
            publisher.set_value(assign_shards(&[], count, node.id().clone()));
        });
        Ok(watched)
    }
}

/// Returns `None` once the node is no longer a member. It keeps running after it has lost its name, with a frozen catalog.
async fn next_while_member(node: &NodeHandle, catalogs: &mut Updates<Arc<Catalog>>) -> Option<Arc<Catalog>> {
    tokio::select! {
        biased;
        _ = node.exited() => None,
        catalog = catalogs.next() => catalog,
    }
}
