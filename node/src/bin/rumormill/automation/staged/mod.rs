//! `--staged`: makes `render` or `watch --exec` a consumer of rollouts.
//!
//! `state` has the protocol, `poll` connects it to the node, and `stable_copy` lets a restore survive a crash.

mod poll;
pub(super) mod stable_copy;
mod state;
#[cfg(test)]
mod tests;

pub(super) use poll::UsedKeys;
pub(super) use state::OfferOutcome;

use crate::args::TargetNode;
use crate::support::process::Program;
use crate::support::runner::CommandRunner;
use poll::{RolloutPoller, SharedConsumerState};
use rumormill_api::exact::EntryView;
use rumormill_core::Kind;
use rumormill_core::rollout::OUTPUT_BYTES_MAX;
use std::time::Duration;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::sleep;
use tracing::{info, warn};

/// How long a running command may delay a restore before it is killed. A bad value can make a command hang.
const COMMAND_GRACE: Duration = Duration::from_secs(2);

/// The worker's interface to rollouts. Without a service, it sends no requests and never has an offer.
pub(super) struct RolloutConsumer {
    shared: watch::Sender<SharedConsumerState>,
    registration: Option<ConsumerRegistration>,
}

struct ConsumerRegistration {
    poller: RolloutPoller,
    task: JoinHandle<()>,
}

impl RolloutConsumer {
    pub(super) fn start(service: Option<&str>, target: &TargetNode) -> Self {
        let shared = watch::Sender::new(SharedConsumerState::default());
        let Some(service) = service else { return Self { shared, registration: None } };
        let poller = RolloutPoller {
            consumer_id: format!("{:032x}", rand::random::<u128>()),
            service: service.to_owned(),
            target: target.clone(),
            shared: shared.clone(),
        };
        let task = tokio::spawn(poller.clone().run());
        Self { shared, registration: Some(ConsumerRegistration { poller, task }) }
    }

    /// Sets the keys for which the node may stage values. The first call registers the consumer.
    pub(super) fn declare_used_keys(&self, interest: UsedKeys) {
        self.modify_state(|shared| shared.used_keys = Some(interest));
    }

    /// Returns a new staged value. The caller must confirm or reject it, and use it until its ending.
    pub(super) fn take_offer(&self) -> Option<EntryView> {
        let staged = self.modify_state(|shared| shared.state.take_offer())?;
        info!(target: "rumormill::staged", key = staged.key, rollout = staged.rollout, "applying a staged value");
        Some(EntryView {
            key: staged.key,
            kind: Kind::Register,
            value: staged.value,
            author: None,
            stamp_us: None,
            expires_us: None,
            version: String::new(),
        })
    }

    pub(super) fn is_trying_offer(&self) -> bool {
        self.shared.borrow().state.is_trying_offer()
    }

    pub(super) fn confirm_offer(&self) {
        self.modify_state(|shared| shared.state.confirm_offer());
    }

    pub(super) fn reject_offer(&self, error: &anyhow::Error) {
        let mut reason = format!("{error:#}");
        reason.truncate(reason.floor_char_boundary(OUTPUT_BYTES_MAX));
        self.modify_state(|shared| shared.state.reject_offer(reason));
    }

    pub(super) fn take_offer_outcome(&self) -> Option<OfferOutcome> {
        let ending = self.modify_state(|shared| shared.state.take_offer_outcome())?;
        match &ending {
            OfferOutcome::Commit => info!(target: "rumormill::staged", "the staged value was committed"),
            OfferOutcome::Restore { reason } => {
                warn!(target: "rumormill::staged", "{reason}; restoring the stable value")
            }
        }
        Some(ending)
    }

    /// Waits until [`Self::take_offer`] would return a value.
    pub(super) async fn wait_for_offer(&self) {
        self.wait_until(|shared| shared.state.available_offer().is_some()).await;
    }

    /// Waits until [`Self::take_offer_outcome`] would return a value. Fails if the node permanently rejects the
    /// consumer.
    pub(super) async fn wait_for_offer_outcome(&self) -> anyhow::Result<()> {
        self.wait_until(|shared| shared.state.offer_outcome().is_some() || shared.fatal_error.is_some())
            .await;
        match self.modify_state(|shared| shared.fatal_error.take()) {
            Some(error) => Err(error),
            None => Ok(()),
        }
    }

    /// Runs a command, but kills it if it delays a restore. While a value is staged, an error contains its output.
    pub(super) async fn run_command(
        &self,
        program: Program,
        input: &str,
        runner: &mut CommandRunner,
    ) -> anyhow::Result<()> {
        let restore_overdue = async {
            self.wait_until(|shared| {
                matches!(shared.state.offer_outcome(), Some(OfferOutcome::Restore { .. }))
            })
            .await;
            sleep(COMMAND_GRACE).await;
        };
        runner.run(program, input, self.is_trying_offer(), restore_overdue).await
    }

    /// Removes the consumer from the node. A staged value then has an ending.
    pub(super) async fn stop(&self) {
        let Some(ConsumerRegistration { poller, task }) = &self.registration else { return };
        task.abort();
        self.modify_state(|shared| shared.state.abandon_offer("the consumer is stopping".to_owned()));
        poller.remove_consumer().await;
    }

    async fn wait_until(&self, condition: impl FnMut(&SharedConsumerState) -> bool) {
        // The channel cannot close while `self` has a sender.
        let _ = self.shared.subscribe().wait_for(condition).await;
    }

    fn modify_state<T: Default>(&self, change: impl FnOnce(&mut SharedConsumerState) -> T) -> T {
        let mut result = T::default();
        self.shared.send_modify(|shared| result = change(shared));
        result
    }
}
