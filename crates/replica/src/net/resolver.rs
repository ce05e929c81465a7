//! Host name resolution with a fallback cache.
//!
//! If the first of two name servers is down, the C library still queries it first, and every lookup takes
//! five seconds. The timeout is therefore longer than that, and the previous result is used while a slow
//! lookup is in progress.

use std::collections::HashMap;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::{LazyLock, Mutex, PoisonError};
use std::time::Duration;
use tokio::net::lookup_host;
use tokio::time::timeout;

/// Time limit for a lookup. With three unresponsive name servers, the C library takes 15 s.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(16);

/// How long to wait for a lookup before using a cached result. A healthy resolver responds within
/// milliseconds.
const CACHED_TIMEOUT: Duration = Duration::from_millis(300);

/// Maximum number of cached names, which allows several per member. A full cache is cleared.
const NAMES_MAX: usize = 32_768;

/// The most recent result for each name. Socket addresses keep the scope of a link-local address.
static KNOWN: LazyLock<Mutex<HashMap<String, Vec<SocketAddr>>>> = LazyLock::new(Mutex::default);

/// Resolves `host` to all of its addresses.
///
/// # Errors
/// Fails if the name does not resolve, or if the lookup times out and there is no earlier result.
pub async fn look_up(host: &str, port: u16) -> io::Result<Vec<SocketAddr>> {
    let of = |mut found: Vec<SocketAddr>| {
        found.iter_mut().for_each(|address| address.set_port(port));
        found
    };
    if let Ok(number) = host.trim_matches(['[', ']']).parse::<IpAddr>() {
        return Ok(vec![(number, port).into()]);
    }
    let name = host.to_owned();
    let known = || KNOWN.lock().unwrap_or_else(PoisonError::into_inner);
    // The lookup is spawned so that it still updates the cache after the caller stops waiting.
    let looking = tokio::spawn(async move {
        let found: Vec<SocketAddr> = lookup_host((name.as_str(), port)).await?.collect();
        let mut known = known();
        if known.len() >= NAMES_MAX {
            known.clear();
        }
        known.insert(name, found.clone());
        io::Result::Ok(found)
    });
    let before = known().get(host).cloned();
    let limit = if before.is_some() { CACHED_TIMEOUT } else { LOOKUP_TIMEOUT };
    match (timeout(limit, looking).await, before) {
        (Ok(found), _) => found.map_err(io::Error::other)?.map(of),
        (Err(_), Some(before)) => Ok(of(before)),
        (Err(_), None) => Err(io::Error::new(io::ErrorKind::TimedOut, "the DNS lookup timed out")),
    }
}
