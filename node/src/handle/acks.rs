//! Waiting until other nodes have received this node's writes.

use super::node_handle::NodeHandle;
use rumormill_api::stopped::Stopped;
use rumormill_core::engine::AckId;
use rumormill_core::{Engine, Instant, Store};

impl NodeHandle {
    /// Waits until `count` other nodes have all writes in memory that this node has made so far. Returns the
    /// number of nodes that acknowledged them, at most `count`.
    ///
    /// This includes the outcome of a delete or a removal that changed nothing, because another node had already
    /// removed the data. A node then counts only if it has that earlier removal.
    ///
    /// The result is lower if the cluster has too few members, or if too few respond within 2 s. The writes
    /// take effect and are replicated in either case. Concurrent calls share their messages.
    ///
    /// ```no_run
    /// # async fn run(node: rumormill_node::NodeHandle) -> Result<(), Box<dyn std::error::Error>> {
    /// node.set("orders/17", "paid").await?;
    /// // Wait for this node's disk and for another node concurrently.
    /// let (flushed, acks) = tokio::join!(node.flush(), node.wait_for_acks(1));
    /// flushed?;
    /// if acks? == 0 {
    ///     eprintln!("no other node has acknowledged the write");
    /// }
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// Fails if the node has stopped.
    #[doc(alias = "replicate")]
    pub async fn wait_for_acks(&self, count: u32) -> Result<u32, Stopped> {
        self.start_ack_wait(move |engine, now| engine.request_acks(count, now)).await
    }

    /// Starts a wait with `start`, and returns the number of acknowledgements when it ends.
    pub(super) async fn start_ack_wait(
        &self,
        start: impl FnOnce(&mut Engine<Store>, Instant) -> AckId + Send + 'static,
    ) -> Result<u32, Stopped> {
        let done = self.call_driver(|driver| {
            let now = driver.now();
            let id = start(driver.logic.agent.engine_mut(now), now);
            driver.logic.acks.subscribe(id)
        });
        done.await?.await.map_err(|_| Stopped)
    }
}
