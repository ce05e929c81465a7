//! The long-polling request through which a consumer reports its state and receives a staged value.

use super::node_handle::NodeHandle;
use rumormill_agent::fleet::{ConsumerDeclaration, ConsumerId, TooManyConsumers};
use rumormill_api::rollouts::ConsumerView;
use rumormill_api::stopped::Stopped;
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::time::timeout;

/// How long a request waits for a change.
const IDLE_HOLD: Duration = Duration::from_secs(1);

/// How long a request waits while a value is staged. Each wave waits for up to three such requests.
const STAGED_HOLD: Duration = Duration::from_millis(250);

#[derive(Debug, thiserror::Error)]
pub(crate) enum PollError {
    #[error(transparent)]
    Full(#[from] TooManyConsumers),
    #[error(transparent)]
    Stopped(#[from] Stopped),
}

/// Removes a consumer whose request is cancelled. A killed process is then noticed before its lease expires.
struct RemoveOnDrop {
    node: NodeHandle,
    id: Option<ConsumerId>,
}

impl Drop for RemoveOnDrop {
    fn drop(&mut self) {
        if let Some(id) = self.id.take()
            && let Ok(runtime) = Handle::try_current()
        {
            let node = self.node.clone();
            runtime.spawn(async move { node.remove_consumer(id).await });
        }
    }
}

impl NodeHandle {
    pub(crate) async fn poll_consumer(
        &self,
        declaration: ConsumerDeclaration,
    ) -> Result<ConsumerView, PollError> {
        let received = declaration.received_rollout;
        let mut guard = RemoveOnDrop { node: self.clone(), id: Some(declaration.id.clone()) };
        let number = self.call_agent(|agent, now| agent.renew_consumer(declaration, now)).await??;
        let mut changes = self.call_driver(|driver| driver.logic.staged_changes.subscribe()).await?;

        let is_up_to_date = self.call_agent(move |agent, _| agent.confirm_delivery(number, received)).await?;
        if is_up_to_date {
            let hold = if received.is_some() { STAGED_HOLD } else { IDLE_HOLD };
            let _ = timeout(hold, changes.changed()).await;
        }
        let view = self.call_agent(move |agent, now| agent.consumer_view(number, received, now)).await?;
        guard.id = None;
        Ok(view)
    }

    pub(crate) async fn remove_consumer(&self, id: ConsumerId) -> Result<(), Stopped> {
        self.call_agent(move |agent, _| agent.remove_consumer(&id)).await
    }
}
