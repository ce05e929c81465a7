//! The task that exchanges a consumer's state with its node. It keeps running while the worker runs a command.

use super::state::ConsumerState;
use crate::args::TargetNode;
use crate::automation::subscription::{RECONNECT_PAUSE, log_outage, log_recovery};
use crate::commands::connect::{client, explain_rollout_error};
use crate::support::runner::sleep_until_some;
use anyhow::Context;
use rumormill_api::rollouts::ConsumerBody;
use rumormill_node::client::{Client, ClientError};
use std::collections::BTreeSet;
use std::convert::Infallible;
use std::pin::pin;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};

/// Time after which the node counts as lost. It normally responds within a second.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);

/// Time limit for removing the consumer at exit. If that fails, the consumer's lease expires.
const REMOVAL_TIMEOUT: Duration = Duration::from_secs(1);

/// The node's limit for the total size of a consumer's keys and prefixes.
const INTEREST_BYTES_MAX: usize = 64 * 1_024;

/// The keys that a consumer uses.
#[derive(Debug, Clone, Default)]
pub(crate) struct UsedKeys {
    pub(crate) keys: BTreeSet<String>,
    pub(crate) prefixes: BTreeSet<String>,
}

/// The data that the worker and the polling task share.
#[derive(Default)]
pub(super) struct SharedConsumerState {
    pub(super) state: ConsumerState,
    /// `None` until the worker has loaded its data.
    pub(super) used_keys: Option<UsedKeys>,
    /// An error that retrying cannot fix.
    pub(super) fatal_error: Option<anyhow::Error>,
}

#[derive(Clone)]
pub(super) struct RolloutPoller {
    pub(super) consumer_id: String,
    pub(super) service: String,
    pub(super) target: TargetNode,
    pub(super) shared: watch::Sender<SharedConsumerState>,
}

impl RolloutPoller {
    pub(super) async fn run(self) {
        let _ = self.shared.subscribe().wait_for(|shared| shared.used_keys.is_some()).await;
        let Err(error) = self.poll_and_reconnect().await.context("failed to receive staged values");
        self.shared.send_modify(|shared| shared.fatal_error = Some(error));
    }

    pub(super) async fn remove_consumer(&self) {
        if let Ok(client) = client(&self.target) {
            let _ = timeout(REMOVAL_TIMEOUT, client.remove_consumer(&self.consumer_id)).await;
        }
    }

    async fn poll_and_reconnect(&self) -> anyhow::Result<Infallible> {
        loop {
            // Reread the key file for every connection, because the cluster key may have been rotated.
            let client = client(&self.target)?.reusing_connections();
            let error = match self.poll(&client).await {
                Ok(()) => {
                    log_recovery();
                    self.poll_until_error(&client).await
                }
                Err(error) if is_permanent(&error) => return Err(explain_rollout_error(error)),
                Err(error) => error,
            };
            log_outage(&error.to_string());
            self.shared.send_modify(|shared| {
                shared.state.abandon_offer(format!("the consumer lost its node: {error}"))
            });
            sleep(RECONNECT_PAUSE).await;
        }
    }

    async fn poll_until_error(&self, client: &Client) -> ClientError {
        loop {
            if let Err(error) = self.poll(client).await {
                return error;
            }
        }
    }

    async fn poll(&self, client: &Client) -> Result<(), ClientError> {
        let body = self.request_body();
        let mut request = pin!(timeout(RESPONSE_TIMEOUT, client.poll_consumer(&self.consumer_id, &body)));
        let deadline = self.shared.borrow().state.offer_deadline();
        let result = tokio::select! {
            result = &mut request => result,
            () = sleep_until_some(deadline) => {
                self.shared.send_modify(|shared| shared.state.handle_timeout(Instant::now()));
                request.await
            }
        };
        let Ok(response) = result else {
            let why = format!("no response within {} s", RESPONSE_TIMEOUT.as_secs());
            return Err(ClientError::Unreachable { url: client.url().to_owned(), why });
        };
        let response = response?;
        self.shared.send_modify(|shared| shared.state.handle_response(response, Instant::now()));
        Ok(())
    }

    fn request_body(&self) -> ConsumerBody {
        let shared = self.shared.borrow();
        let mut body = shared.state.to_request_body();
        body.service = self.service.clone();
        let UsedKeys { keys, prefixes } = shared.used_keys.clone().unwrap_or_default();
        let bytes: usize = keys.iter().chain(&prefixes).map(|text| text.len().max(1)).sum();
        if bytes > INTEREST_BYTES_MAX {
            body.prefixes.push(String::new());
        } else {
            body.keys.extend(keys);
            body.prefixes.extend(prefixes);
        }
        body
    }
}

fn is_permanent(error: &ClientError) -> bool {
    // 409 means that the node has too many consumers, some of which may be about to expire.
    error
        .status()
        .is_some_and(|status| status.is_client_error() && !matches!(status.as_u16(), 408 | 409 | 429))
}
