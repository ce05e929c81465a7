//! Runs the agent's requests on tokio.

use super::node_handle::NodeHandle;
use rumormill_agent::keys::write::ChangeError;
use rumormill_agent::request::{self, Request, Session};
use rumormill_agent::services::InstanceError;
use rumormill_agent::{Agent, FlushError};
use rumormill_api::stopped::Stopped;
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
    /// The number of the commit batch that contains the latest step.
    ///
    /// A commit often begins before the request's task resumes. Without this number, a flush would wait for the following commit too.
    last_batch: Arc<AtomicU64>,
}

impl NodeHandle {
    pub(crate) fn request<R: Request>(
        &self,
        request: R,
    ) -> impl Future<Output = Result<R::Response, R::Error>> + Send + use<R> {
        request.run(self.session())
    }

    pub(crate) fn session(&self) -> impl Session + use<> {
        NodeSession { node: self.clone(), last_batch: Arc::default() }
    }

    /// Waits briefly for the gate. Fails with [`ChangeError::NotReady`] or [`ChangeError::Stopped`].
    pub(crate) async fn require_ready(&self) -> Result<(), ChangeError> {
        request::require_ready(&self.session()).await
    }
}

impl Session for NodeSession {
    fn token_name(&self) -> Option<Arc<str>> {
        self.node.1.token_name.clone()
    }

    fn is_durable(&self) -> bool {
        self.node.0.is_durable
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
            if let Some(disk) = &driver.logic.disk {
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

    async fn wait_for_data(&self, limit: Duration) -> Result<bool, Stopped> {
        if self.node.1.accepts_partial_data {
            return Ok(true);
        }
        let Ok(opened) = timeout(limit, self.node.wait_for_data()).await else { return Ok(false) };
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
        self.node.disk()?.flush_batch(self.last_batch.load(Ordering::SeqCst)).await
    }

    async fn wait_for_history_rewrite(&self, removal_count: u64) -> Result<(), FlushError> {
        self.node.disk()?.wait_for_history_rewrite(removal_count).await
    }
}
