//! Runs the agent's requests on tokio.

use super::node_handle::NodeHandle;
use rumormill_agent::request::{self, Request, Session};
use rumormill_agent::services::InstanceError;
use rumormill_agent::write::ChangeError;
use rumormill_agent::{Agent, FlushError, Stopped};
use rumormill_core::engine::AckId;
use rumormill_core::{Engine, Instant, Store};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// A separate type keeps the methods of [`Session`] out of the handle's public interface.
#[derive(Clone)]
struct NodeSession {
    node: NodeHandle,
    /// Receives the number of the commit batch that contains the latest step.
    last_batch: Option<Arc<AtomicU64>>,
}

impl NodeHandle {
    pub(crate) fn request<R: Request>(
        &self,
        request: R,
    ) -> impl Future<Output = Result<R::Response, R::Error>> + Send + use<R> {
        request.run(self.session())
    }

    pub(crate) fn session(&self) -> impl Session + use<> {
        NodeSession { node: self.clone(), last_batch: None }
    }

    /// Like [`request`](Self::request), but its flush waits only for the commit batch that contains its changes.
    ///
    /// A commit often begins before the request's task resumes. A plain flush would then wait for the following commit too.
    pub(crate) fn request_tracking_batch<R: Request>(
        &self,
        request: R,
    ) -> impl Future<Output = Result<R::Response, R::Error>> + Send + use<R> {
        request.run(NodeSession { node: self.clone(), last_batch: Some(Arc::default()) })
    }

    /// Waits briefly for the gate. Fails with [`ChangeError::NotReady`] or [`ChangeError::Stopped`].
    pub(crate) async fn require_ready(&self) -> Result<(), ChangeError> {
        request::require_ready(&self.session()).await
    }
}

impl Session for NodeSession {
    fn token_name(&self) -> Option<Arc<str>> {
        self.node.author_token_name()
    }

    fn requires_seed(&self) -> bool {
        self.node.0.requires_seed
    }

    fn has_disk(&self) -> bool {
        self.node.0.disk.is_some()
    }

    fn check_unreserved(&self, instance_id: &str) -> Result<(), InstanceError> {
        self.node.check_unreserved(instance_id)
    }

    fn with_agent<T, F>(&self, step: F) -> impl Future<Output = Result<T, Stopped>> + Send
    where
        T: Send + 'static,
        F: FnOnce(&mut Agent, Instant) -> T + Send + 'static,
    {
        let last_batch = self.last_batch.clone();
        self.node.call_driver(move |driver| {
            let result = step(&mut driver.logic.agent, driver.clock.now());
            if let Some((last_batch, disk)) = last_batch.zip(driver.logic.disk.as_ref()) {
                last_batch.store(disk.next_batch(), Ordering::SeqCst);
            }
            result
        })
    }

    async fn run_to_end<F>(&self, work: F) -> Result<F::Output, Stopped>
    where
        F: Future<Output: Send> + Send + 'static,
    {
        tokio::spawn(work).await.map_err(|_| Stopped)
    }

    async fn sleep(&self, duration: Duration) {
        sleep(duration).await;
    }

    async fn wait_until_ready(&self, limit: Duration) -> Result<bool, Stopped> {
        let Ok(opened) = timeout(limit, self.node.wait_until_ready()).await else { return Ok(false) };
        opened?;
        Ok(true)
    }

    async fn wait_for_acks(
        &self,
        start: impl FnOnce(&mut Engine<Store>, Instant) -> AckId + Send + 'static,
    ) -> Result<u32, Stopped> {
        self.node.start_ack_wait(start).await
    }

    async fn flush(&self) -> Result<(), FlushError> {
        match &self.last_batch {
            Some(batch) => self.node.disk()?.flush_batch(batch.load(Ordering::SeqCst)).await,
            None => self.node.flush().await,
        }
    }

    async fn wait_for_history_rewrite(&self, removal_count: u64) -> Result<(), FlushError> {
        self.node.disk()?.wait_for_history_rewrite(removal_count).await
    }
}
