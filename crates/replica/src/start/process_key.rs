//! The key of a node that has no configured keys, and is not insecure.
//!
//! Only the nodes of this process have that key, so a seed that rejects it will never accept it. The node then fails, instead of
//! running as a cluster of its own.

use crate::clock::Clock;
use crate::driver::{DriverHandle, ExitReason, Logic};
use crate::log;
use crate::net::connector::Connector;
use crate::net::link::{DialError, Dialler, Rejection, dial};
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

/// Returns the keys with which a node runs, or `None` if it is insecure.
pub fn effective_keys(configured: Option<&Keys>, is_insecure: bool) -> Option<&Keys> {
    if configured.is_none() && !is_insecure { Some(&PROCESS_KEYS) } else { configured }
}

/// Returns a seed that is already running, and rejects the key.
pub async fn find_rejecting_seed(seeds: &[Address], cluster: &str, connector: &Connector) -> Option<Address> {
    let dialler = Dialler {
        connector: connector.clone(),
        own_address: None,
        proofs: Some(Arc::new(KeyProofs::new(&PROCESS_KEYS, cluster))),
        clock: Clock::start(),
        segment_bytes_max: None,
    };
    let mut checks = Vec::new();
    for seed in seeds {
        checks.push(check_seed(seed, &dialler));
    }
    timeout(SEED_TIMEOUT, try_join_all(checks)).await.ok()?.err()
}

/// Waits until the node has found a peer. Returns `true` if a seed has rejected the key before, in which case the caller must shut
/// the node down. `describe` returns the error for that seed.
pub async fn is_rejected_later<L: Logic>(caller: &DriverHandle<L>, describe: fn(Address) -> String) -> bool {
    let reason = loop {
        let state = caller.call(|driver| {
            let rejection = driver.dial_errors.rejection().map(|(address, _)| address);
            let seed = rejection.filter(|address| driver.engine().is_seed(address));
            (seed.cloned(), driver.engine().linked_peers().len())
        });
        match state.await {
            Some((Some(seed), _)) => break describe(seed),
            Some((None, 0)) => sleep(POLL_INTERVAL).await,
            _ => return false,
        }
    };
    let record = caller.call(|driver| {
        error!(target: log::TARGET, node = %driver.engine().id(), "stopping the node: {reason}");
        driver.exit_reason.send_replace(Some(ExitReason::KeyRejected { reason }));
    });
    record.await;
    true
}

async fn check_seed(seed: &Address, dialler: &Dialler) -> Result<(), Address> {
    match dial(seed, dialler, None).await {
        Err(DialError { rejection: Some(Rejection::Credentials), .. }) => Err(seed.clone()),
        _ => Ok(()),
    }
}
