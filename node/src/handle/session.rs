//! Runs the agent's requests on tokio.

use super::node_handle::NodeHandle;
use rumormill_agent::request::{self, Request, Session};
use rumormill_agent::services::InstanceError;
use rumormill_agent::write::ChangeError;
use rumormill_agent::{Agent, FlushError, Stopped};
use rumormill_core::engine::AckId;
use rumormill_core::{Engine, Instant, Store};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// A separate type keeps the methods of [`Session`] out of the handle's public interface.
#[derive(Clone)]
struct NodeSession(NodeHandle);

impl NodeHandle {
    pub(crate) fn request<R: Request>(
        &self,
        request: R,
    ) -> impl Future<Output = Result<R::Response, R::Error>> + Send + use<R> {
        request.run(NodeSession(self.clone()))
    }

    /// Waits briefly for the gate. Fails with [`ChangeError::NotReady`] or [`ChangeError::Stopped`].
    pub(crate) async fn require_ready(&self) -> Result<(), ChangeError> {
        request::require_ready(&NodeSession(self.clone())).await
    }
}

impl Session for NodeSession {
    fn token_name(&self) -> Option<Arc<str>> {
        self.0.author_token_name()
    }

    fn requires_seed(&self) -> bool {
        self.0.0.requires_seed
    }

    fn check_unreserved(&self, instance_id: &str) -> Result<(), InstanceError> {
        self.0.check_unreserved(instance_id)
    }

    fn with_agent<T, F>(&self, step: F) -> impl Future<Output = Result<T, Stopped>> + Send
    where
        T: Send + 'static,
        F: FnOnce(&mut Agent, Instant) -> T + Send + 'static,
    {
        self.0.call_agent(step)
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
        let Ok(opened) = timeout(limit, self.0.wait_until_ready()).await else { return Ok(false) };
        opened?;
        Ok(true)
    }

    async fn wait_for_acks(&self, start: fn(&mut Engine<Store>, Instant) -> AckId) -> Result<u32, Stopped> {
        self.0.start_ack_wait(start).await
    }

    async fn flush(&self) -> Result<(), FlushError> {
        self.0.flush().await
    }

    async fn wait_for_history_rewrite(&self, removal_count: u64) -> Result<(), FlushError> {
        self.0.disk()?.wait_for_history_rewrite(removal_count).await
    }
}
