//! The connection of a consumer of rollouts to its node, which `sync` and `--staged` share.

use super::subscription::{RECONNECT_PAUSE, log_outage, log_recovery};
use crate::args::TargetNode;
use crate::support::connect::client;
use rumormill_core::rollout::consumer::Reconnect;
use rumormill_node::client::{Client, ClientError};
use std::time::Duration;
use tokio::time::sleep;

/// Time limit for removing the consumer at exit. If that fails, the consumer's lease expires.
pub(super) const REMOVAL_TIMEOUT: Duration = Duration::from_secs(1);

/// Exchanges the state of a consumer with its node.
pub(super) trait Poller {
    /// Performs one exchange.
    async fn poll(&self, client: &Client) -> Result<(), ClientError>;

    /// Passes the error of an exchange to the state machine.
    fn handle_request_failure(&self, error: &str) -> Reconnect;

    /// Adds advice to an error that stops the consumer.
    fn explain(error: ClientError) -> anyhow::Error;
}

/// Polls until an error occurs that retrying cannot fix, and returns that error.
pub(super) async fn poll_and_reconnect<P: Poller>(poller: &P, target: &TargetNode) -> anyhow::Error {
    loop {
        // Reread the key file for every connection, because the cluster key may have been rotated.
        let client = match client(target) {
            Ok(client) => client.reusing_connections(),
            Err(error) => return error,
        };
        let error = match poller.poll(&client).await {
            Ok(()) => {
                log_recovery();
                poll_until_error(poller, &client).await
            }
            Err(error) if is_permanent(&error) => return P::explain(error),
            Err(error) => error,
        };
        let error = error.to_string();
        if poller.handle_request_failure(&error) == Reconnect::AfterPause {
            log_outage(&error);
            sleep(RECONNECT_PAUSE).await;
        }
    }
}

async fn poll_until_error(poller: &impl Poller, client: &Client) -> ClientError {
    loop {
        if let Err(error) = poller.poll(client).await {
            return error;
        }
    }
}

fn is_permanent(error: &ClientError) -> bool {
    // 409 means that the node has too many consumers, some of which may be about to expire.
    error
        .status()
        .is_some_and(|status| status.is_client_error() && !matches!(status.as_u16(), 408 | 409 | 429))
}
