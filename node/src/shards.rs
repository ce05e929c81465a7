//! Follows the assignment of shards to the instances of a service.

use crate::handle::{NodeHandle, Stopped};
use crate::typed::{Publisher, Watched};
use rumormill_agent::shards::{Shards, assign_shards};
use rumormill_api::Catalog;

impl NodeHandle {
    /// Waits until the node is [ready](Self::ready), assigns `count` shards to the healthy instances of `service`, and keeps the
    /// assignment up to date. All nodes must use the same count. Once this node has stopped, no shard has an owner.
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
        let local_node = self.id().clone();
        let assign = move |catalog: &Catalog| assign_shards(&service, count, catalog, local_node.clone());

        let mut catalogs = self.watch_catalog().await?;
        let mut current = assign(&*catalogs.next().await.ok_or(Stopped)?);
        let (publisher, watched) = Publisher::new(current.clone());
        tokio::spawn(async move {
            while let Some(catalog) = publisher.next_while_read(catalogs.next()).await {
                let shards = assign(&catalog);
                if shards != current {
                    publisher.set_value(shards.clone());
                    current = shards;
                }
            }
            publisher.set_value(assign(&Catalog::new(Vec::new(), Vec::new())));
        });
        Ok(watched)
    }
}
