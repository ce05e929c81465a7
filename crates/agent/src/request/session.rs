//! The interface between a request and the driver.

use crate::agent::Agent;
use crate::error::{FlushError, NotReady};
use crate::keys::write::ChangeError;
use crate::services::InstanceError;
use rumormill_api::stopped::Stopped;
use rumormill_core::engine::AckId;
use rumormill_core::{Engine, Instant, Store};
use std::sync::Arc;
use std::time::Duration;

/// Maximum number of entries in one call to the agent, which keeps each call to roughly a millisecond.
pub const ENTRIES_PER_CALL: usize = 250;

/// How long a request waits for the first sync before it fails. This covers the start of a node that has little to
/// fetch, and is well below the request timeout.
pub const WAIT_MAX: Duration = Duration::from_secs(5);

/// A request that changes the state of a node.
pub trait Request: Listed + Send + 'static {
    type Response: Send + 'static;
    type Error: Send + 'static;

    fn run<S: Session>(self, session: S) -> impl Future<Output = Result<Self::Response, Self::Error>> + Send;
}

/// A type that has a [`RequestKind`](super::RequestKind).
pub trait Listed {}

/// An authorised client's access to a node. The driver implements it.
pub trait Session: Clone + Send + Sync + 'static {
    /// Returns the name of the access token to which the client's writes are attributed.
    fn token_name(&self) -> Option<Arc<str>>;

    /// Returns `true` if the node has a data directory.
    fn has_disk(&self) -> bool;

    /// Returns `true` if the node has a data directory, and its writes wait for it by default.
    fn is_durable(&self) -> bool;

    /// Fails if the node's configuration manages the instance with this ID.
    fn check_unreserved(&self, instance_id: &str) -> Result<(), InstanceError>;

    /// Runs `step` with the agent and the current time. The driver performs the outputs before the next step.
    fn with_agent<T, F>(&self, step: F) -> impl Future<Output = Result<T, Stopped>> + Send
    where
        T: Send + 'static,
        F: FnOnce(&mut Agent, Instant) -> T + Send + 'static;

    /// Runs `work` to its end, even if the request is cancelled.
    fn run_to_end<F>(&self, work: F) -> impl Future<Output = Result<F::Output, Stopped>> + Send
    where
        F: Future<Output: Send> + Send + 'static;

    fn sleep(&self, duration: Duration) -> impl Future<Output = ()> + Send;

    /// Waits until the node [has its data](Agent::has_data). Returns `false` after `limit`.
    fn wait_for_data(&self, limit: Duration) -> impl Future<Output = Result<bool, Stopped>> + Send;

    /// Starts a wait for acknowledgements with `start`, and returns their number when the engine ends it.
    fn wait_for_acks(
        &self,
        start: impl FnOnce(&mut Engine<Store>, Instant) -> AckId + Send + 'static,
    ) -> impl Future<Output = Result<u32, Stopped>> + Send;

    /// Waits until the request's changes to the store and to the saved instances are on disk.
    fn flush(&self) -> impl Future<Output = Result<(), FlushError>> + Send;

    /// Waits until the history file, if there is one, [includes](crate::history::RewriteResult) this number of removals.
    fn wait_for_history_rewrite(
        &self,
        removal_count: u64,
    ) -> impl Future<Output = Result<(), FlushError>> + Send;
}

/// Runs one step of a request.
pub(super) async fn call<T, F>(session: &impl Session, step: F) -> Result<T, Stopped>
where
    T: Send + 'static,
    F: FnOnce(&mut Agent, Instant) -> T + Send + 'static,
{
    let result = session.with_agent(|agent, now| {
        agent.input_time.set(now);
        step(agent, now)
    });
    result.await
}

/// Waits briefly until the node lacks no data.
///
/// # Errors
/// Fails with [`ChangeError::NotReady`] or [`ChangeError::Stopped`].
pub async fn require_ready(session: &impl Session) -> Result<(), ChangeError> {
    if session.wait_for_data(WAIT_MAX).await? {
        return Ok(());
    }
    let sync = call(session, |agent, now| agent.sync_view(now)).await?;
    Err(NotReady { sync: Box::new(sync) }.into())
}

/// Fails if the request's writes would have to be saved, and the disk is failing. Requests that an emergency needs omit this.
pub(super) async fn require_disk(session: &impl Session) -> Result<(), ChangeError> {
    if session.is_durable() {
        call(session, |agent, _| agent.require_working_disk()).await??;
    }
    Ok(())
}

/// Waits until the request's writes are on disk, unless the session is not durable.
///
/// # Errors
/// Fails with [`ChangeError::NotSaved`].
pub async fn save(session: &impl Session) -> Result<(), ChangeError> {
    if session.is_durable() { save_regardless(session).await } else { Ok(()) }
}

/// Like [`save`], on every node that has a data directory.
pub(super) async fn save_regardless(session: &impl Session) -> Result<(), ChangeError> {
    match session.flush().await {
        Ok(()) | Err(FlushError::NoDisk) => Ok(()),
        Err(FlushError::Refused(reason)) => Err(ChangeError::NotSaved { reason }),
        Err(FlushError::Stopped(stopped)) => Err(ChangeError::NotSaved { reason: stopped.to_string() }),
    }
}
