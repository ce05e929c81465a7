//! `--staged`: makes `render` or `watch --exec` a consumer of rollouts.
//!
//! [`ConsumerState`] makes the decisions. `poll` connects it to the node, [`RolloutConsumer`] connects it to the worker,
//! and `stable_copy` lets a restore survive a crash.

mod shared;
mod poll;
pub(super) mod stable_copy;

pub(super) use poll::UsedKeys;

use crate::args::TargetNode;
use crate::support::runner::Supervisor;
use poll::RolloutPoller;
use rumormill_api::exact::EntryView;
use rumormill_core::rollout::consumer::{ConsumerState, Step};
use shared::SharedState;
use std::time::Duration;
use tokio::sync::{Mutex, mpsc, watch};
use tokio::task::JoinHandle;
use tracing::{info, warn};

/// The worker's interface to rollouts. Without a service, it sends no requests and never stages a value.
pub(super) struct RolloutConsumer {
    state: SharedState,
    registration: Option<ConsumerRegistration>,
    /// The error with which the polling task ends.
    fatal_error: Mutex<mpsc::Receiver<anyhow::Error>>,
}

struct ConsumerRegistration {
    poller: RolloutPoller,
    task: JoinHandle<()>,
}

impl RolloutConsumer {
    /// Starts a consumer. With `needs_restore`, its first step is a restore.
    pub(super) fn start(service: Option<&str>, needs_restore: bool, target: &TargetNode) -> Self {
        let state = SharedState::new(needs_restore);
        let (error_sender, fatal_error) = mpsc::channel(1);
        let registration = service.map(|service| {
            let poller = RolloutPoller {
                consumer_id: format!("{:032x}", rand::random::<u128>()),
                service: service.to_owned(),
                target: target.clone(),
                state: state.clone(),
                used_keys: watch::Sender::default(),
            };
            let task = tokio::spawn(poller.clone().run(error_sender));
            ConsumerRegistration { poller, task }
        });
        Self { state, registration, fatal_error: Mutex::new(fatal_error) }
    }

    /// Sets the keys for which the node may stage values. The first call registers the consumer.
    pub(super) fn declare_used_keys(&self, used_keys: UsedKeys) {
        if let Some(registration) = &self.registration {
            registration.poller.used_keys.send_replace(Some(used_keys));
        }
    }

    /// Takes and logs the step that is due.
    pub(super) fn next_step(&self) -> Option<Step<EntryView>> {
        let step = self.state.modify(ConsumerState::next_step)?;
        match &step {
            Step::Stage(offer) => {
                info!(target: "rumormill::staged", key = offer.value.key, rollout = offer.id.to_string(), "applying a staged value")
            }
            Step::Commit => info!(target: "rumormill::staged", "the staged value was committed"),
            Step::Restore { reason: Some(reason) } => {
                warn!(target: "rumormill::staged", "{reason}; restoring the stable value")
            }
            Step::Restore { reason: None } => {}
        }
        Some(step)
    }

    /// Waits until a step is due. Fails if the node permanently rejects the consumer.
    pub(super) async fn wait_for_step(&self) -> anyhow::Result<()> {
        let mut fatal_error = self.fatal_error.lock().await;
        tokio::select! {
            biased;
            Some(error) = fatal_error.recv() => Err(error),
            () = self.state.sleep_until(ConsumerState::next_step_at) => Ok(()),
        }
    }

    pub(super) fn is_staged(&self) -> bool {
        self.state.read().is_staged()
    }

    pub(super) fn needs_restore(&self) -> bool {
        self.state.read().needs_restore()
    }

    pub(super) fn is_restoring_broken_value(&self) -> bool {
        self.state.read().is_restoring_broken_value()
    }

    pub(super) fn report_stable_change(&self) {
        self.state.modify(ConsumerState::handle_stable_change);
    }

    pub(super) fn report_success(&self) {
        self.state.modify(|state, _| state.handle_success());
    }

    /// Returns the delay until the retry, or `None` if a step is due instead.
    pub(super) fn report_failure(&self, error: &anyhow::Error) -> Option<Duration> {
        let delay = self.state.modify(|state, now| state.handle_failure(&format!("{error:#}"), now))?;
        Some(Duration::from_micros(delay.as_micros()))
    }

    pub(super) fn skip_backoff(&self) {
        self.state.modify(ConsumerState::skip_backoff);
    }

    /// Removes the consumer from the node. The worker must then perform the last step, if one is due.
    pub(super) async fn stop(&self) {
        self.on_stop_signal();
        if let Some(registration) = &self.registration {
            registration.poller.remove_consumer().await;
        }
    }
}

impl Supervisor for RolloutConsumer {
    fn needs_output(&self) -> bool {
        self.is_staged()
    }

    fn allows_running_unlocked(&self) -> bool {
        self.needs_restore()
    }

    async fn lock_overdue(&self) {
        self.state.sleep_until(ConsumerState::break_lock_at).await;
    }

    async fn command_overdue(&self) {
        self.state.sleep_until(ConsumerState::kill_command_at).await;
    }

    fn on_stop_signal(&self) {
        if let Some(registration) = &self.registration {
            registration.task.abort();
        }
        self.state.modify(ConsumerState::handle_stop);
    }
}
