//! The reconnection loop of all watches. Its free items are internal, and are not covered by the compatibility promise.

use super::error::ClientError;
use super::watch::WatchStream;
use std::ops::ControlFlow;
use std::time::Duration;
use tokio::time::sleep;

/// Delay between reconnection attempts, roughly the startup time of a node.
pub const RECONNECT_PAUSE: Duration = Duration::from_millis(250);

/// Repeats `connect` until it succeeds, the node rejects the request itself, or `on_failure` breaks.
///
/// # Errors
/// Returns the last error.
pub async fn retry_connecting<T, F: Future<Output = Result<T, ClientError>>>(
    mut connect: impl FnMut() -> F,
    mut on_failure: impl FnMut(&ClientError) -> ControlFlow<()>,
) -> Result<T, ClientError> {
    loop {
        let error = match connect().await {
            Ok(connected) => return Ok(connected),
            Err(error) => error,
        };
        if error.status().is_some_and(|status| status.is_client_error()) || on_failure(&error).is_break() {
            return Err(error);
        }
        sleep(RECONNECT_PAUSE).await;
    }
}

impl WatchStream {
    /// Like [`resume`](Self::resume), but retries four times a second while the node is unavailable.
    ///
    /// `on_failure` receives each such error, and can end the attempts. With a
    /// [key file](super::Client::with_key_file), the watch survives a rotation of the key.
    ///
    /// # Errors
    /// Fails if the node responds with a status from 400 to 499, for example for a revoked token, or if `on_failure` breaks.
    pub async fn reconnect(
        &mut self,
        on_failure: impl FnMut(&ClientError) -> ControlFlow<()>,
    ) -> Result<(), ClientError> {
        *self = retry_connecting(|| self.reopen(), on_failure).await?;
        Ok(())
    }
}
