//! Resolves the names of seeds. [`rumormill_core::engine::seed_names`] decides when, and which addresses the node joins.

use crate::driver::{DriverHandle, Logic};
use crate::log;
use crate::log::warn_once;
use crate::net::address::{pin_to_ip, socket_address};
use crate::net::resolver;
use futures_util::future::BoxFuture;
use hyper::Uri;
use rumormill_core::Address;
use rumormill_core::engine::seed_names::{LOOKUP_INTERVAL, SeedName, is_lookup_due, report_unresolved};
use std::collections::BTreeSet;
use std::io;
use std::net::{IpAddr, SocketAddr};
use tokio::time::sleep;
use tracing::debug;

/// Maximum number of addresses used per name. The lowest are kept, so that all nodes choose the same ones.
/// One reachable seed is enough to learn the other members.
const NUMBERS_MAX: usize = 256;

/// A join address whose host is a name, and its port.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SeedHost {
    address: Address,
    pub host: String,
    port: u16,
}

/// Returns the name to resolve, or `None` if the host is an IP literal.
pub fn seed_host(address: &Address) -> Option<SeedHost> {
    let uri: Uri = address.as_str().parse().ok()?;
    let host = address.host().to_owned();
    if host.parse::<IpAddr>().is_ok() {
        return None;
    }
    let port = uri.port_u16().unwrap_or(if uri.scheme_str() == Some("wss") { 443 } else { 80 });
    Some(SeedHost { address: address.clone(), host, port })
}

/// Resolves a name to all of its addresses. It is a function pointer so that tests can replace it.
pub type Lookup = fn(SeedHost) -> BoxFuture<'static, io::Result<Vec<Address>>>;

/// Resolves a name with the system resolver.
pub fn resolve_with_system(name: SeedHost) -> BoxFuture<'static, io::Result<Vec<Address>>> {
    Box::pin(async move {
        let found = resolver::look_up(&name.host, name.port).await?;
        Ok(pinned_addresses(&name, found.into_iter()))
    })
}

/// Resolves a name. On failure it logs a warning and returns no addresses, because the lookup is retried
/// later.
async fn resolve_seed_host(name: &SeedHost, look_up: Lookup) -> Vec<Address> {
    look_up(name.clone()).await.unwrap_or_else(|error| {
        let host = &name.host;
        warn_once!(
            "look up",
            host,
            host,
            error = error.to_string(),
            "failed to resolve the seed name; retrying in the background"
        );
        Vec::new()
    })
}

fn pinned_addresses(name: &SeedHost, found: impl Iterator<Item = SocketAddr>) -> Vec<Address> {
    let numbers: BTreeSet<IpAddr> = found.map(|found| found.ip()).collect();
    numbers.into_iter().take(NUMBERS_MAX).filter_map(|number| pin_to_ip(&name.address, number)).collect()
}

/// A seed name and its latest addresses.
#[derive(Debug)]
pub struct ResolvedSeed {
    host: SeedHost,
    pub name: SeedName,
}

/// Resolves the join addresses at startup. Returns the initial seeds and the names to pass to
/// [`refresh_seeds_periodically`].
pub async fn resolve_seeds(join: Vec<Address>, look_up: Lookup) -> (Vec<Address>, Vec<ResolvedSeed>) {
    let looked_up = join.into_iter().map(|address| async move {
        let Some(host) = seed_host(&address) else { return (vec![address], None) };
        let name = SeedName::new(address, resolve_seed_host(&host, look_up).await);
        (name.seeds().to_vec(), Some(ResolvedSeed { host, name }))
    });
    let (addresses, names): (Vec<_>, Vec<_>) =
        futures_util::future::join_all(looked_up).await.into_iter().unzip();
    (addresses.concat(), names.into_iter().flatten().collect())
}

/// Resolves the names periodically until the node stops.
pub async fn refresh_seeds_periodically<L: Logic>(
    seeds: Vec<ResolvedSeed>,
    look_up: Lookup,
    caller: DriverHandle<L>,
) {
    let (hosts, mut names): (Vec<_>, Vec<_>) = seeds.into_iter().map(|seed| (seed.host, seed.name)).unzip();
    for interval_count in 1.. {
        tokio::select! {
            () = sleep(LOOKUP_INTERVAL) => {}
            () = caller.exited() => return,
        }
        match caller.call(move |driver| is_lookup_due(interval_count, driver.engine())).await {
            Some(true) => {}
            Some(false) => continue,
            None => return,
        }
        for (position, host) in hosts.iter().enumerate() {
            let found = resolve_seed_host(host, look_up).await;
            let updated = caller.call(move |driver| {
                let now = driver.now();
                let engine = driver.logic.engine_mut(now);
                for address in names[position].update(found, socket_address, engine, now) {
                    debug!(target: log::TARGET, %address, "the seed name resolved to a new address; joining");
                }
                report_unresolved(&names, engine);
                names
            });
            let Some(updated) = updated.await else { return };
            names = updated;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::net::address::split_pinned_ip;

    fn address(text: &str) -> Address {
        Address::new(text).expect("a URL")
    }

    #[test]
    fn only_names_are_looked_up() {
        assert_eq!(seed_host(&address("ws://127.0.0.1:7700/gossip")), None);
        assert_eq!(seed_host(&address("ws://[::1]:7700/gossip")), None);
        let name = seed_host(&address("ws://nodes.example:7700/gossip")).expect("a name");
        assert_eq!((name.host.as_str(), name.port), ("nodes.example", 7700));
    }

    #[test]
    fn name_resolves_to_sorted_unique_addresses() {
        let name = seed_host(&address("ws://nodes.example/gossip")).expect("a name");
        let found = ["10.0.0.2:80", "10.0.0.1:80", "10.0.0.2:80", "[::1]:80"];
        let found = found.map(|found| found.parse().expect("an address")).into_iter();
        let all: Vec<String> = pinned_addresses(&name, found).iter().map(ToString::to_string).collect();
        assert_eq!(
            all,
            ["10.0.0.1", "10.0.0.2", "::1"].map(|number| format!("ws://nodes.example/gossip#{number}"))
        );
        let (plain, number) = split_pinned_ip(&all[2]);
        assert_eq!((plain, number), ("ws://nodes.example/gossip", Some("::1".parse().expect("a number"))));
        assert_eq!(split_pinned_ip("ws://a/gossip"), ("ws://a/gossip", None));
    }
}
