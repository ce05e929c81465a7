//! Connects the state machine of `sync` to the poller and to the runner of commands.

use crate::automation::consumer::inventory::send_report;
use crate::automation::consumer::{Consumer, Shared};
use crate::support::connect::explain_deploy_error;
use crate::support::runner::Supervisor;
use rumormill_agent::fleet::{Installer, Step};
use rumormill_api::rollouts::{ConsumerBody, ConsumerView};
use rumormill_core::Instant;
use rumormill_node::client::{Client, ClientError};
use rumormill_rollout::consumer::{GRACE, Reconnect};
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// The precision of the state machine's time limits.
const TICK: Duration = Duration::from_millis(500);

pub(super) type SharedState = Shared<Installer>;

impl SharedState {
    /// Waits for an input or for the next tick.
    pub(super) async fn tick(&self) {
        let _ = timeout(TICK, self.changed()).await;
        self.modify(Installer::handle_time);
    }

    /// Waits for `delay`, and then for a step. The caller must perform that step.
    pub(super) async fn next_step_after(&self, delay: Duration) -> Step {
        sleep(delay).await;
        loop {
            if let Some(step) = self.modify(Installer::next_step) {
                return step;
            }
            sleep(TICK).await;
        }
    }

    pub(super) fn stop(&self) {
        self.modify(Installer::handle_stop);
    }

    pub(super) async fn stopped(&self) {
        self.sleep_until(|state| state.is_stopping().then_some(Instant::ZERO)).await;
    }
}

impl Consumer for SharedState {
    fn request_body(&self) -> ConsumerBody {
        self.read().consumer_body()
    }

    async fn handle_view(&self, view: ConsumerView, client: &Client) -> Result<(), ClientError> {
        let body = self.modify(|state, _| state.report_body());
        let response = send_report(&body, client).await?;
        self.modify(|state, now| state.handle_responses(view, response, now));
        Ok(())
    }

    fn handle_request_failure(&self, error: &str) -> Reconnect {
        self.modify(|state, now| state.handle_request_failure(error, now))
    }

    /// Reports the files that the process leaves behind.
    async fn sign_off(&self, client: &Client) {
        let body = self.modify(|state, _| state.report_body());
        let _ = send_report(&body, client).await;
    }

    fn explain(error: ClientError) -> anyhow::Error {
        explain_deploy_error(error)
    }
}

impl Supervisor for SharedState {
    fn needs_output(&self) -> bool {
        self.read().is_staged()
    }

    fn allows_running_unlocked(&self) -> bool {
        true
    }

    async fn lock_overdue(&self) {
        sleep(Duration::from_micros(GRACE.as_micros())).await;
    }

    async fn command_overdue(&self) {
        while !self.modify(|state, now| state.must_cancel_step(now)) {
            self.tick().await;
        }
    }

    fn on_stop_signal(&self) {
        self.stop();
    }
}
