//! Binds a node's port, and determines its advertised address and its protection.

use crate::log;
use crate::net::address::{gossip_address, is_link_local};
use crate::os::sockets::ExclusiveListener;
use rumormill_api::Protection;
use rumormill_core::{Address, NodeId};
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use tokio::net::{TcpSocket, lookup_host};
use tracing::warn;

/// Binds the address. IPv4 is preferred, because that is where clients look for `localhost`.
pub async fn bind(listen: &str) -> io::Result<ExclusiveListener> {
    let mut places: Vec<SocketAddr> = lookup_host(listen).await?.collect();
    places.sort_by_key(SocketAddr::is_ipv6);
    if TcpSocket::new_v6().is_err() {
        places = places.into_iter().map(without_ipv6_wildcard).collect();
    }
    ExclusiveListener::bind(places)
}

/// Replaces `[::]` with `0.0.0.0`, so that it also means all addresses on a system without IPv6.
fn without_ipv6_wildcard(mut address: SocketAddr) -> SocketAddr {
    if address.ip().is_unspecified() {
        address.set_ip(Ipv4Addr::UNSPECIFIED.into());
    }
    address
}

/// Returns the address at which peers dial a node that listens on `local`, or `None` if the node needs the setting `advertise`.
pub fn advertised_address(local: SocketAddr, advertise: Option<Address>) -> Option<Address> {
    let address = match advertise {
        Some(address) => address,
        None if local.ip().is_unspecified() || is_link_local(local.ip()) => return None,
        None => gossip_address(local),
    };
    // This is not an error, because a proxy can forward the connections.
    if local.is_ipv4() && address.host().contains(':') {
        warn!(target: log::TARGET, listen = %local, advertise = address.as_str(), "the node advertises an IPv6 address but listens only on IPv4; listen on [::] instead");
    }
    Some(address)
}

/// Describes the setting that makes the node reachable from other machines, if there is one.
pub fn setting_that_exposes_node(local: SocketAddr, origins: &[String], hosts: &[String]) -> Option<String> {
    if !local.ip().to_canonical().is_loopback() {
        return Some(format!("listening on {local}"));
    }
    if let Some(origin) = origins.first() {
        return Some(format!("the origin '{origin}'"));
    }
    hosts.first().map(|host| format!("the host '{host}'"))
}

/// Returns the protection of a node. `exposure` is the [setting](setting_that_exposes_node) that makes it reachable from other machines.
///
/// # Errors
/// Returns that setting if the node has no key of its own, and has not been declared insecure.
pub fn protection(has_keys: bool, is_insecure: bool, exposure: Option<String>) -> Result<Protection, String> {
    match exposure {
        _ if has_keys => Ok(Protection::Key),
        None if is_insecure => Ok(Protection::Loopback),
        None => Ok(Protection::Key),
        Some(_) if is_insecure => Ok(Protection::None),
        Some(setting) => Err(setting),
    }
}

pub fn warn_if_unprotected(node: &NodeId, protection: Protection) {
    if protection == Protection::None {
        warn!(target: log::TARGET, %node, "INSECURE: running without a cluster key, so anyone who can connect can read and write; create one with `rumormill keygen`");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_wildcard_falls_back_to_ipv4() {
        for (given, expected) in
            [("[::]:1", "0.0.0.0:1"), ("[::1]:1", "[::1]:1"), ("127.0.0.1:1", "127.0.0.1:1")]
        {
            let address = given.parse().expect("a socket address");
            assert_eq!(without_ipv6_wildcard(address).to_string(), expected);
        }
    }
}
