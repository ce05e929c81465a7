//! Exchanges the state of `sync` with its node, about once per second. It continues while the worker runs a command.

use super::shared::SharedState;
use crate::args::TargetNode;
use crate::automation::inventory::send_report;
use crate::automation::staged::{REMOVAL_TIMEOUT, is_permanent};
use crate::automation::subscription::{RECONNECT_PAUSE, log_outage, log_recovery};
use crate::support::connect::{client, explain_deploy_error};
use rumormill_core::rollout::consumer::Reconnect;
use rumormill_node::client::{Client, ClientError};
use tokio::time::{sleep, timeout};

pub(super) struct Poller<'a> {
    consumer_id: String,
    state: &'a SharedState,
    target: &'a TargetNode,
}

impl<'a> Poller<'a> {
    pub(super) fn new(state: &'a SharedState, target: &'a TargetNode) -> Self {
        Self { consumer_id: format!("{:032x}", rand::random::<u128>()), state, target }
    }

    /// Polls until the process stops. An error that retrying cannot fix stops the process.
    pub(super) async fn run(&self) -> anyhow::Result<()> {
        tokio::select! {
            biased;
            () = self.state.stopped() => Ok(()),
            error = self.poll_and_reconnect() => {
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

    async fn poll_and_reconnect(&self) -> anyhow::Error {
        loop {
            // Reread the key file for every connection, because the cluster key may have been rotated.
            let client = match client(self.target) {
                Ok(client) => client.reusing_connections(),
                Err(error) => return error,
            };
            let error = match self.poll(&client).await {
                Ok(()) => self.poll_until_error(&client).await.to_string(),
                Err(error) if is_permanent(&error) => return explain_deploy_error(error),
                Err(error) => error.to_string(),
            };
            if self.state.modify(|state, now| state.handle_request_failure(&error, now))
                == Reconnect::AfterPause
            {
                log_outage(&error);
                sleep(RECONNECT_PAUSE).await;
            }
        }
    }

    async fn poll_until_error(&self, client: &Client) -> ClientError {
        log_recovery();
        loop {
            if let Err(error) = self.poll(client).await {
                return error;
            }
        }
    }

    async fn poll(&self, client: &Client) -> Result<(), ClientError> {
        let body = self.state.read().consumer_body();
        let view = client.poll_consumer(&self.consumer_id, &body).await?;
        let body = self.state.modify(|state, _| state.report_body());
        let response = send_report(&body, client).await?;
        self.state.modify(|state, now| state.handle_responses(view, response, now));
        self.state.notify();
        Ok(())
    }
}
