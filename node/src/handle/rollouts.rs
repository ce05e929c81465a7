//! Starts, reads and aborts rollouts.

use super::node_handle::NodeHandle;
use rumormill_agent::fleet::RolloutError;
use rumormill_agent::request::{AbortRollout, StartRollout};
use rumormill_api::access::Scope;
use rumormill_api::rollouts::{RolloutList, RolloutRequest, RolloutStart, RolloutView};
use rumormill_core::store::Key;

impl NodeHandle {
    /// Starts a [rollout](crate::rollouts), or previews it if the request is a dry run. Follow its progress with
    /// [`rollout`](Self::rollout).
    ///
    /// ```no_run
    /// # use rumormill_node::NodeHandle;
    /// use rumormill_node::rollouts::RolloutRequest;
    /// # async fn run(node: NodeHandle) -> Result<(), Box<dyn std::error::Error>> {
    /// let draft = node.get("drafts/config").await?.ok_or("there is no draft")?;
    /// let mut request = RolloutRequest::new("shop", draft.into());
    /// request.soak_ms = Some(10_000);
    /// let start = node.start_rollout("app/config", request).await?;
    /// println!("started {} in {} waves", start.rollout.id, start.rollout.waves.len());
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// Fails unless the key is a register without a TTL, and every participant is ready. See [`RolloutError`].
    pub async fn start_rollout(&self, key: &str, body: RolloutRequest) -> Result<RolloutStart, RolloutError> {
        self.request(StartRollout { key: key.to_owned(), body, token: None }).await
    }

    /// Returns the latest rollout of a key.
    ///
    /// # Errors
    /// Fails if the key is invalid or has no rollout, or if the node is not ready or has stopped.
    pub async fn rollout(&self, key: &str) -> Result<RolloutView, RolloutError> {
        let key = Key::new(key)?;
        self.require_ready().await?;
        self.call_agent(move |agent, now| agent.rollout(&key, now)).await?
    }

    /// Returns the latest rollout of each key.
    ///
    /// # Errors
    /// Fails if the node is not ready or has stopped.
    pub async fn rollouts(&self) -> Result<RolloutList, RolloutError> {
        self.rollouts_within(Scope::ALL).await
    }

    pub(crate) async fn rollouts_within(&self, scope: Scope) -> Result<RolloutList, RolloutError> {
        self.require_ready().await?;
        Ok(self.call_agent(move |agent, now| agent.rollouts(&scope, now)).await?)
    }

    /// Aborts the running rollout of a key. With an `id`, no other rollout is aborted.
    ///
    /// Each participant restores the stable value when the abort reaches it. A concurrent commit still takes effect.
    /// The call waits up to two seconds for another node, and reports the result in [`RolloutView::abort_confirmed`].
    ///
    /// # Errors
    /// Fails if there is no such rollout, if it has ended, or if the node does not accept writes.
    pub async fn abort_rollout(&self, key: &str, id: Option<&str>) -> Result<RolloutView, RolloutError> {
        self.request(AbortRollout { key: key.to_owned(), id: id.map(str::to_owned) }).await
    }
}
