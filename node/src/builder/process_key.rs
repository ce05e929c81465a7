//! The key of a node that has neither [`keys`](NodeBuilder::keys) nor [`insecure`](NodeBuilder::insecure).
//!
//! Only the nodes of this process have that key, so a seed that rejects it will never accept it. The node then fails, instead of
//! running as a cluster of its own.

use super::error::StartError;
use super::settings::NodeBuilder;
use crate::clock::Clock;
use crate::handle::NodeHandle;
use crate::net::link::{DialError, Dialler, Rejection, dial};
use crate::runtime::driver::ExitReason;
use crate::trust::{Key, KeyProofs, Keys};
use futures_util::future::try_join_all;
use rumormill_core::Address;
use std::sync::{Arc, LazyLock};
use std::time::Duration;
use tokio::time::{sleep, timeout};
use tracing::error;

static PROCESS_KEYS: LazyLock<Keys> = LazyLock::new(|| Key::random().into());

/// Maximum time for which a start waits for its seeds. A seed on the same machine responds within milliseconds.
const SEED_TIMEOUT: Duration = Duration::from_secs(2);

/// Interval at which a node without peers looks for a rejection.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

impl NodeBuilder {
    pub(super) fn uses_process_key(&self) -> bool {
        self.cluster_keys.is_none() && !self.insecure
    }

    /// Returns the keys with which the node runs, or `None` if it is insecure.
    pub(super) fn effective_keys(&self) -> Option<&Keys> {
        if self.uses_process_key() { Some(&PROCESS_KEYS) } else { self.cluster_keys.as_ref() }
    }

    /// Fails if a seed that is already running rejects the key.
    pub(super) async fn check_process_key(&self, seeds: &[Address]) -> Result<(), StartError> {
        let dialler = Dialler {
            connector: self.connector.clone(),
            own_address: None,
            proofs: Some(Arc::new(KeyProofs::new(&PROCESS_KEYS, self.cluster_name()))),
            clock: Clock::start(),
            segment_bytes_max: None,
        };
        let mut checks = Vec::new();
        for seed in seeds {
            checks.push(check_seed(seed, &dialler));
        }
        match timeout(SEED_TIMEOUT, try_join_all(checks)).await {
            Ok(Err(error)) => Err(error),
            Ok(Ok(_)) | Err(_) => Ok(()),
        }
    }
}

/// Stops the node if a seed that starts later rejects the key before the node has found a peer.
pub(super) async fn stop_if_rejected(node: NodeHandle) {
    let error = loop {
        let state = node.0.caller.call(|driver| {
            let rejection = driver.dial_errors.rejection().map(|(address, _)| address);
            let seed = rejection.filter(|address| driver.engine().is_seed(address));
            (seed.cloned(), driver.engine().linked_peers().len())
        });
        match state.await {
            Some((Some(seed), _)) => break StartError::KeyRejected { seed },
            Some((None, 0)) => sleep(POLL_INTERVAL).await,
            _ => return,
        }
    };
    error!(node = %node.id(), "stopping the node: {error}");
    let reason = ExitReason::KeyRejected { reason: error.to_string() };
    node.0.caller.call(|driver| driver.exit_reason.send_replace(Some(reason))).await;
    node.shutdown().await;
}

async fn check_seed(seed: &Address, dialler: &Dialler) -> Result<(), StartError> {
    match dial(seed, dialler, None).await {
        Err(DialError { rejection: Some(Rejection::Credentials), .. }) => {
            Err(StartError::KeyRejected { seed: seed.clone() })
        }
        _ => Ok(()),
    }
}
