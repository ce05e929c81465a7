//! Exchanges the state of `sync` with its node, about once per second. It continues while the worker runs a command.

use super::shared::SharedState;
use crate::args::TargetNode;
use crate::automation::inventory::send_report;
use crate::automation::polling::{Poller, REMOVAL_TIMEOUT, poll_and_reconnect};
use crate::support::connect::{client, explain_deploy_error};
use rumormill_core::rollout::consumer::Reconnect;
use rumormill_node::client::{Client, ClientError};
use tokio::time::timeout;

pub(super) struct SyncPoller<'a> {
    consumer_id: String,
    state: &'a SharedState,
    target: &'a TargetNode,
}

impl<'a> SyncPoller<'a> {
    pub(super) fn new(state: &'a SharedState, target: &'a TargetNode) -> Self {
        Self { consumer_id: format!("{:032x}", rand::random::<u128>()), state, target }
    }

    /// Polls until the process stops. An error that retrying cannot fix stops the process.
    pub(super) async fn run(&self) -> anyhow::Result<()> {
        tokio::select! {
            biased;
            () = self.state.stopped() => Ok(()),
            error = poll_and_reconnect(self, self.target) => {
                self.state.stop();
                Err(error)
            }
        }
    }

    /// Reports the files that the process leaves behind. If that fails, its leases expire.
    pub(super) async fn sign_off(&self) {
        let Ok(client) = client(self.target) else { return };
        let body = self.state.modify(|state, _| state.report_body());
        let _ = timeout(REMOVAL_TIMEOUT, client.remove_consumer(&self.consumer_id)).await;
        let _ = timeout(REMOVAL_TIMEOUT, send_report(&body, &client)).await;
    }
}

impl Poller for SyncPoller<'_> {
    async fn poll(&self, client: &Client) -> Result<(), ClientError> {
        let body = self.state.read().consumer_body();
        let view = client.poll_consumer(&self.consumer_id, &body).await?;
        let body = self.state.modify(|state, _| state.report_body());
        let response = send_report(&body, client).await?;
        self.state.modify(|state, now| state.handle_responses(view, response, now));
        self.state.notify();
        Ok(())
    }

    fn handle_request_failure(&self, error: &str) -> Reconnect {
        self.state.modify(|state, now| state.handle_request_failure(error, now))
    }

    fn explain(error: ClientError) -> anyhow::Error {
        explain_deploy_error(error)
    }
}
