//! Resolves the host names of registered checks.
//!
//! A lookup blocks a thread and cannot be cancelled. Checks of one name therefore share a lookup, and the number of
//! lookups is limited, so that an unresponsive name server leaves threads for the disk and for dialling peers.

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, ToSocketAddrs};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::sync::{Semaphore, SemaphorePermit, watch};
use tokio::task::spawn_blocking;
use tokio::time::timeout;

/// Maximum number of concurrent lookups: a quarter of tokio's blocking threads.
const LOOKUPS_MAX: usize = 128;

/// Time limit for a lookup. With three unresponsive name servers, the C library takes 15 s.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(16);

type LookupResult = Result<Vec<IpAddr>, LookupError>;

/// The reason that a name was not resolved. Each check that shares the lookup receives a clone.
#[derive(Debug, Clone, thiserror::Error)]
pub(super) enum LookupError {
    #[error("the DNS lookup timed out")]
    TimedOut,
    #[error("the DNS lookup was cancelled")]
    Cancelled,
    #[error(transparent)]
    Resolver(Arc<io::Error>),
}

static PERMITS: Semaphore = Semaphore::const_new(LOOKUPS_MAX);

/// The lookups by name. A lookup's channel closes when it has finished.
static RUNNING: Mutex<BTreeMap<String, watch::Receiver<LookupResult>>> = Mutex::new(BTreeMap::new());

pub(super) async fn resolve(host: &str) -> LookupResult {
    if let Ok(address) = host.parse() {
        return Ok(vec![address]);
    }
    let lookup = async {
        let permit = PERMITS.acquire().await.expect("the semaphore is never closed");
        let mut found = join_or_start_lookup(host, permit);
        while found.changed().await.is_ok() {}
        found.borrow().clone()
    };
    timeout(LOOKUP_TIMEOUT, lookup).await.map_err(|_| LookupError::TimedOut)?
}

fn join_or_start_lookup(host: &str, permit: SemaphorePermit<'static>) -> watch::Receiver<LookupResult> {
    let mut running = RUNNING.lock().unwrap_or_else(PoisonError::into_inner);
    running.retain(|_, lookup| lookup.has_changed().is_ok());
    if let Some(lookup) = running.get(host) {
        return lookup.clone();
    }
    let (sender, lookup) = watch::channel(Err(LookupError::Cancelled));
    let host = host.to_owned();
    running.insert(host.clone(), lookup.clone());
    spawn_blocking(move || {
        let found = match (host, 0).to_socket_addrs() {
            Ok(addresses) => Ok(addresses.map(|address| address.ip()).collect()),
            Err(error) => Err(LookupError::Resolver(Arc::new(error))),
        };
        sender.send_modify(|result| *result = found);
        drop(permit);
    });
    lookup
}
