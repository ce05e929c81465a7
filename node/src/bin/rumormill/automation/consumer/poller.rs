//! Exchanges the state of a consumer with its node, about once per second. It continues while the worker runs a command.

use crate::args::TargetNode;
use crate::automation::subscription::{log_outage, log_recovery};
use crate::support::connect::client;
use rumormill_api::rollouts::{ConsumerBody, ConsumerView};
use rumormill_node::client::{Client, ClientError, RECONNECT_PAUSE};
use rumormill_rollout::consumer::{RESPONSE_TIMEOUT, Reconnect};
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// Time limit of each request at exit. If one fails, the consumer's lease expires.
const SIGN_OFF_TIMEOUT: Duration = Duration::from_secs(1);

/// The state machine that a [`Poller`] serves.
pub(crate) trait Consumer {
    fn request_body(&self) -> ConsumerBody;

    /// Handles the response to that request, and makes any further request of the same exchange.
    async fn handle_view(&self, view: ConsumerView, client: &Client) -> Result<(), ClientError>;

    fn handle_request_failure(&self, error: &str) -> Reconnect;

    /// Makes a last request, after the node has removed the consumer.
    async fn sign_off(&self, _client: &Client) {}

    /// Adds advice to an error that stops the consumer.
    fn explain(error: ClientError) -> anyhow::Error;
}

pub(crate) struct Poller {
    consumer_id: String,
    target: TargetNode,
}

impl Poller {
    pub(crate) fn new(target: &TargetNode) -> Self {
        Self { consumer_id: format!("{:032x}", rand::random::<u128>()), target: target.clone() }
    }

    /// Polls until an error occurs that retrying cannot fix, and returns that error.
    pub(crate) async fn run<C: Consumer>(&self, consumer: &C) -> anyhow::Error {
        loop {
            // Reread the key file for every connection, because the cluster key may have been rotated.
            let client = match client(&self.target) {
                Ok(client) => client.reusing_connections(),
                Err(error) => return error,
            };
            let error = match self.poll(consumer, &client).await {
                Ok(()) => {
                    log_recovery();
                    self.poll_until_error(consumer, &client).await
                }
                Err(error) if is_permanent(&error) => return C::explain(error),
                Err(error) => error,
            };
            let error = error.to_string();
            if consumer.handle_request_failure(&error) == Reconnect::AfterPause {
                log_outage(&error);
                sleep(RECONNECT_PAUSE).await;
            }
        }
    }

    /// Removes the consumer from the node.
    pub(crate) async fn sign_off(&self, consumer: &impl Consumer) {
        let Ok(client) = client(&self.target) else { return };
        let _ = timeout(SIGN_OFF_TIMEOUT, client.remove_consumer(&self.consumer_id)).await;
        let _ = timeout(SIGN_OFF_TIMEOUT, consumer.sign_off(&client)).await;
    }

    async fn poll_until_error(&self, consumer: &impl Consumer, client: &Client) -> ClientError {
        loop {
            if let Err(error) = self.poll(consumer, client).await {
                return error;
            }
        }
    }

    async fn poll(&self, consumer: &impl Consumer, client: &Client) -> Result<(), ClientError> {
        let body = consumer.request_body();
        let time_limit = Duration::from_micros(RESPONSE_TIMEOUT.as_micros());
        let Ok(view) = timeout(time_limit, client.poll_consumer(&self.consumer_id, &body)).await else {
            let why = format!(
                "no response within {} s; if the node runs, `rumormill status` shows what it lacks",
                time_limit.as_secs()
            );
            return Err(ClientError::Unreachable { url: client.url().to_owned(), why });
        };
        consumer.handle_view(view?, client).await
    }
}

fn is_permanent(error: &ClientError) -> bool {
    // A leaf can be granted the key again.
    if matches!(error, ClientError::Refused(problem) if problem.kind == "/problems/leaf") {
        return false;
    }
    // 409 means that the node has too many consumers or reports, or that a leaf lacks the service. All of that can change.
    error
        .status()
        .is_some_and(|status| status.is_client_error() && !matches!(status.as_u16(), 408 | 409 | 429))
}
