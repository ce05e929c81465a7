//! `--staged`: makes `render` or `watch --exec` a consumer of rollouts.
//!
//! [`ConsumerState`] makes the decisions. [`Registration`] connects it to the node, and [`RolloutConsumer`] to the worker.

use super::poller::{Consumer, Poller};
use super::shared::Shared;
use crate::args::TargetNode;
use crate::support::connect::explain_client_error;
use crate::support::runner::Supervisor;
use rumormill_agent::fleet::{consumer_body, parse_offer};
use rumormill_api::exact::EntryView;
use rumormill_api::rollouts::{ConsumerBody, ConsumerView, StagedValue};
use rumormill_core::Kind;
use rumormill_node::client::{Client, ClientError};
use rumormill_rollout::consumer::{ConsumerState, Reconnect, Response, Step};
use std::collections::BTreeSet;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Mutex, mpsc, watch};
use tokio::task::JoinHandle;
use tracing::{info, warn};

type SharedState = Arc<Shared<ConsumerState<EntryView>>>;

/// The node's limit for the total size of a consumer's keys and prefixes.
const INTEREST_BYTES_MAX: usize = 64 * 1_024;

/// The keys that a consumer uses.
#[derive(Debug, Clone, Default)]
pub(crate) struct UsedKeys {
    pub(crate) keys: BTreeSet<String>,
    pub(crate) prefixes: BTreeSet<String>,
}

/// The worker's interface to rollouts. Without a service, it sends no requests and never stages a value.
pub(crate) struct RolloutConsumer {
    state: SharedState,
    registration: Option<Arc<Registration>>,
    polling_task: Option<JoinHandle<()>>,
    /// The error with which the polling task ends.
    fatal_error: Mutex<mpsc::Receiver<anyhow::Error>>,
}

struct Registration {
    poller: Poller,
    service: String,
    state: SharedState,
    /// `None` until the worker has loaded its data.
    used_keys: watch::Sender<Option<UsedKeys>>,
}

impl RolloutConsumer {
    /// Starts a consumer. With `needs_restore`, its first step is a restore.
    pub(crate) fn start(service: Option<&str>, needs_restore: bool, target: &TargetNode) -> Self {
        let state = Arc::new(Shared::new(ConsumerState::new(needs_restore, rumormill_core::Instant::ZERO)));
        let (error_sender, fatal_error) = mpsc::channel(1);
        let registration = service.map(|service| {
            Arc::new(Registration {
                poller: Poller::new(target),
                service: service.to_owned(),
                state: Arc::clone(&state),
                used_keys: watch::Sender::default(),
            })
        });
        let polling_task =
            registration.clone().map(|registration| tokio::spawn(registration.run(error_sender)));
        Self { state, registration, polling_task, fatal_error: Mutex::new(fatal_error) }
    }

    /// Sets the keys for which the node may stage values. The first call registers the consumer.
    pub(crate) fn declare_used_keys(&self, used_keys: UsedKeys) {
        if let Some(registration) = &self.registration {
            registration.used_keys.send_replace(Some(used_keys));
        }
    }

    /// Takes and logs the step that is due.
    pub(crate) fn next_step(&self) -> Option<Step<EntryView>> {
        let step = self.state.modify(ConsumerState::next_step)?;
        match &step {
            Step::Stage(offer) => {
                info!(key = offer.value.key, rollout = offer.id.to_string(), "applying a staged value")
            }
            Step::Commit => info!("the staged value was committed"),
            Step::Restore { reason: Some(reason) } => {
                warn!("{reason}; restoring the stable value")
            }
            Step::Restore { reason: None } => {}
        }
        Some(step)
    }

    /// Waits until a step is due. Fails if the node permanently rejects the consumer.
    pub(crate) async fn wait_for_step(&self) -> anyhow::Result<()> {
        let mut fatal_error = self.fatal_error.lock().await;
        tokio::select! {
            biased;
            Some(error) = fatal_error.recv() => Err(error),
            () = self.state.sleep_until(ConsumerState::next_step_at) => Ok(()),
        }
    }

    pub(crate) fn is_staged(&self) -> bool {
        self.state.read().is_staged()
    }

    pub(crate) fn needs_restore(&self) -> bool {
        self.state.read().needs_restore()
    }

    pub(crate) fn is_restoring_broken_value(&self) -> bool {
        self.state.read().is_restoring_broken_value()
    }

    pub(crate) fn report_stable_change(&self) {
        self.state.modify(ConsumerState::handle_stable_change);
    }

    pub(crate) fn report_success(&self) {
        self.state.modify(|state, _| state.handle_success());
    }

    /// Returns the delay until the retry, or `None` if a step is due instead.
    pub(crate) fn report_failure(&self, error: &anyhow::Error) -> Option<Duration> {
        let delay = self.state.modify(|state, now| state.handle_failure(&format!("{error:#}"), now))?;
        Some(Duration::from_micros(delay.as_micros()))
    }

    pub(crate) fn skip_backoff(&self) {
        self.state.modify(ConsumerState::skip_backoff);
    }

    /// Removes the consumer from the node. The worker must then perform the last step, if one is due.
    pub(crate) async fn stop(&self) {
        self.on_stop_signal();
        if let Some(registration) = &self.registration {
            registration.poller.sign_off(registration.as_ref()).await;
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
        if let Some(task) = &self.polling_task {
            task.abort();
        }
        self.state.modify(ConsumerState::handle_stop);
    }
}

impl Registration {
    /// Polls until an error occurs that retrying cannot fix, and sends that to `fatal_error`.
    async fn run(self: Arc<Self>, fatal_error: mpsc::Sender<anyhow::Error>) {
        let _ = self.used_keys.subscribe().wait_for(Option::is_some).await;
        let error = tokio::select! {
            error = self.poller.run(self.as_ref()) => error,
            never = self.handle_timeouts() => match never {},
        };
        // The worker receives the error only between commands, and its command may hang.
        self.state.modify(ConsumerState::handle_stop);
        let _ = fatal_error.try_send(error.context("failed to receive staged values"));
    }

    async fn handle_timeouts(&self) -> Infallible {
        loop {
            self.state.sleep_until(ConsumerState::deadline).await;
            self.state.modify(ConsumerState::handle_timeout);
        }
    }
}

impl Consumer for Registration {
    fn request_body(&self) -> ConsumerBody {
        let mut body = consumer_body(self.state.read().request(), &self.service);
        let UsedKeys { keys, prefixes } = self.used_keys.borrow().clone().unwrap_or_default();
        let bytes: usize = keys.iter().chain(&prefixes).map(|text| text.len().max(1)).sum();
        if bytes > INTEREST_BYTES_MAX {
            body.prefixes.push(String::new());
        } else {
            body.keys.extend(keys);
            body.prefixes.extend(prefixes);
        }
        body
    }

    async fn handle_view(&self, view: ConsumerView, client: &Client) -> Result<(), ClientError> {
        let mut response = Response { offer: None, is_committed: view.committed };
        if let Some(staged) = view.staged {
            let Some(offer) = parse_offer(staged, to_entry, self.state.now()) else {
                let why = "the ID of the rollout is invalid".to_owned();
                return Err(ClientError::UnexpectedResponse { url: client.url().to_owned(), why });
            };
            response.offer = Some(offer);
        }
        self.state.modify(|state, now| state.handle_response(response, now));
        Ok(())
    }

    fn handle_request_failure(&self, error: &str) -> Reconnect {
        self.state.modify(|state, now| state.handle_request_failure(error, now))
    }

    fn explain(error: ClientError) -> anyhow::Error {
        explain_client_error(error)
    }
}

fn to_entry(staged: StagedValue) -> EntryView {
    EntryView::new(staged.key, Kind::Register, staged.value)
}
