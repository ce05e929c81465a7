//! Parses node addresses (`host:port`, `http://…` or `ws://…`) into the canonical form that the engine
//! gossips. This module does not resolve host names.

use hyper::Uri;
use rumormill_core::Address;
use std::fmt;
use std::net::{IpAddr, SocketAddr, UdpSocket};

/// The path of a node's gossip WebSocket.
pub const GOSSIP_PATH: &str = "/gossip";

/// The path of a node's observer WebSocket.
pub const OBSERVE_PATH: &str = "/observe";

/// The path of a node's tunnel WebSocket.
pub const TUNNEL_PATH: &str = "/tunnel";

const DEFAULT_PORT: u16 = 7700;

/// An error from parsing a node address.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InvalidAddress {
    text: String,
    reason: String,
}

impl fmt::Display for InvalidAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { text, reason } = self;
        write!(f, "invalid node address '{text}': {reason}; use the form http://127.0.0.1:7700")
    }
}

impl std::error::Error for InvalidAddress {}

/// Returns the gossip address of a node that listens on `socket`.
pub fn gossip_address(socket: SocketAddr) -> Address {
    Address::new(&format!("ws://{socket}{GOSSIP_PATH}")).expect("a socket address is a valid host")
}

/// Parses `host:port`, a dashboard URL (`http://host:port`) or a gossip URL (`ws://host:port/gossip`) into a
/// gossip address. A host without a scheme and a port means port 7700.
///
/// ```
/// let address = rumormill_replica::net::address::join_address("http://127.0.0.1:7700/")?;
/// assert_eq!(address.as_str(), "ws://127.0.0.1:7700/gossip");
/// # Ok::<(), rumormill_replica::net::address::InvalidAddress>(())
/// ```
///
/// # Errors
/// Fails if `text` is not a URL, has an unsupported scheme or an invalid port, or has no host that peers
/// could dial. `https` and `wss` are rejected because the cluster key, not the scheme, enables TLS.
pub fn join_address(text: &str) -> Result<Address, InvalidAddress> {
    parse_address(text, false)
}

/// Like [`join_address`], but accepts an `https://` URL if `allows_https` is set. Its address starts with `wss://`.
#[doc(hidden)]
pub fn parse_address(text: &str, allows_https: bool) -> Result<Address, InvalidAddress> {
    let invalid = |why: &str| InvalidAddress { text: text.to_owned(), reason: why.to_owned() };
    let trimmed = text.trim();
    if trimmed.is_empty() {
        return Err(invalid("it is empty"));
    }
    let url = to_url(trimmed);
    let uri: Uri = url.parse().map_err(|error| invalid(&format!("it is not a URL ({error})")))?;
    let is_https = match uri.scheme_str() {
        Some("http" | "ws") => false,
        Some("https" | "wss") if allows_https => true,
        Some("https" | "wss") => {
            return Err(invalid(
                "https:// is only for the seeds of a node that starts with --outbound-only; other connections use TLS \
                 automatically if a cluster key is set",
            ));
        }
        _ => return Err(invalid("its scheme is not http or ws")),
    };
    let authority = uri.authority().ok_or_else(|| invalid("it has no host"))?;
    if authority.as_str().contains('@') {
        return Err(invalid("it contains a user name"));
    }
    // A zone index is meaningful only on one machine (RFC 4007, section 6).
    let number = authority.host().trim_matches(['[', ']']).split('%').next().and_then(|ip| ip.parse().ok());
    if number.is_some_and(is_link_local) {
        return Err(invalid("link-local addresses are valid only on their own machine"));
    }
    // The URI parser does not validate the port.
    let is_bare = authority.port().is_none() && authority.as_str() == authority.host();
    if !is_bare && matches!(authority.port_u16(), None | Some(0)) {
        return Err(invalid("its port is not a number from 1 to 65535"));
    }
    let path = match uri.path() {
        "" | "/" => GOSSIP_PATH,
        _ if is_https => return Err(invalid("an https:// address must not have a path")),
        path => path,
    };
    let url =
        if is_https { format!("wss://{authority}{TUNNEL_PATH}") } else { format!("ws://{authority}{path}") };
    Address::new(&url).map_err(|error| invalid(&format!("it {error}")))
}

/// Completes an address without a scheme. Unlike a URL, it implies the default port of a node.
#[doc(hidden)]
pub fn to_url(text: &str) -> String {
    if text.contains("://") {
        return text.to_owned();
    }
    let (authority, path) = text.split_at(text.find('/').unwrap_or(text.len()));
    let has_port = authority.rsplit(']').next().is_some_and(|end| end.contains(':'));
    if has_port { format!("http://{text}") } else { format!("http://{authority}:{DEFAULT_PORT}{path}") }
}

/// Returns `true` if the address leads through a node's tunnel.
pub fn is_tunnel(address: &Address) -> bool {
    address.as_str().starts_with("wss://")
}

/// Returns `true` if the address needs a zone index such as `%eth0`.
pub fn is_link_local(ip: IpAddr) -> bool {
    matches!(ip, IpAddr::V6(ip) if ip.is_unicast_link_local())
}

/// Returns `true` if the host part of a URL is a loopback address or `localhost`.
#[doc(hidden)]
pub fn is_loopback(host: &str) -> bool {
    let host = host.trim_matches(['[', ']']);
    host == "localhost" || host.parse().is_ok_and(|number: IpAddr| number.to_canonical().is_loopback())
}

/// Pins `address` to one of the IP addresses that its host name resolves to.
///
/// The IP address is stored in the URL fragment, which is never sent. The host name is kept because proxies
/// route by it.
pub(crate) fn pin_to_ip(address: &Address, number: IpAddr) -> Option<Address> {
    let (url, _) = split_pinned_ip(address.as_str());
    Address::new(&format!("{url}#{number}")).ok()
}

/// Splits an address into its URL and its pinned IP address, if any.
pub(crate) fn split_pinned_ip(address: &str) -> (&str, Option<IpAddr>) {
    match address.split_once('#') {
        Some((address, number)) => (address, number.parse().ok()),
        None => (address, None),
    }
}

/// Returns the socket address if `address` is pinned or its host is an IP literal.
pub(crate) fn socket_address(address: &Address) -> Option<SocketAddr> {
    let (url, number) = split_pinned_ip(address.as_str());
    let uri: Uri = url.parse().ok()?;
    let number = number.or_else(|| address.host().parse().ok())?;
    Some(SocketAddr::new(number, uri.port_u16().unwrap_or(80)))
}

/// This node advertises a loopback address, which a seed on another machine cannot reach.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("a node on another machine, {join}, cannot reach this one at {advertise}")]
pub struct OutOfReach {
    /// This node's advertised address.
    pub advertise: Address,
    /// The address of the remote seed.
    pub join: Address,
}

/// Checks that the nodes at `join` can reach the advertised address.
pub fn check_reachable_from_seeds(advertise: &Address, join: &[Address]) -> Result<(), OutOfReach> {
    if !is_loopback(advertise.host()) {
        return Ok(());
    }
    let is_elsewhere = |address: &&Address| {
        let number = socket_address(address).map(|place| place.ip());
        // Binding succeeds only for a local address.
        number.is_some_and(|number| !number.is_loopback() && UdpSocket::bind((number, 0)).is_err())
    };
    match join.iter().find(is_elsewhere) {
        Some(join) => Err(OutOfReach { advertise: advertise.clone(), join: join.clone() }),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(text: &str, expected: Result<&str, &str>) {
        match (join_address(text), expected) {
            (Ok(address), Ok(expected)) => assert_eq!(address.as_str(), expected),
            (Err(error), Err(part)) => assert!(error.to_string().contains(part), "{error}"),
            (result, _) => panic!("{text}: {result:?}"),
        }
    }

    #[test]
    fn all_address_forms_are_normalised() {
        check("127.0.0.1:7700", Ok("ws://127.0.0.1:7700/gossip"));
        check("http://host:1/", Ok("ws://host:1/gossip"));
        check("host", Ok("ws://host:7700/gossip"));
        check("[::1]", Ok("ws://[::1]:7700/gossip"));
        check("http://host", Ok("ws://host/gossip"));
        check("ws://[::1]:7700/gossip", Ok("ws://[::1]:7700/gossip"));
        check("ws://proxy/nodes/a", Ok("ws://proxy/nodes/a"));
        check(" localhost:7700 ", Ok("ws://localhost:7700/gossip"));
    }

    #[test]
    fn invalid_addresses_are_rejected() {
        check("", Err("it is empty"));
        check("ftp://host", Err("scheme"));
        check("https://host", Err("TLS"));
        check("host:port", Err("its port"));
        check("host:0", Err("its port"));
        check("http://host:", Err("its port"));
        check("http://host:65536", Err("its port"));
        check("http://", Err("not a URL"));
        check("http://me@host", Err("user name"));
        check("a b", Err("not a URL"));
        check("[fe80::1]:7700", Err("link-local"));
        check("http://[fe80::1%2]:7700", Err("link-local"));
    }

    fn url(text: &str) -> Address {
        Address::new(text).expect("a URL")
    }

    #[test]
    fn other_machines_cannot_reach_a_loopback_address() {
        let join = ["ws://127.0.0.1:7700/gossip", "ws://somewhere:7700/gossip#192.0.2.7"].map(url);
        let reached = |advertise: &str| {
            check_reachable_from_seeds(&url(advertise), &join).err().map(|error| error.join)
        };
        assert_eq!(reached("ws://127.0.0.1:7701/gossip"), Some(join[1].clone()));
        assert_eq!(reached("ws://localhost:7701/gossip"), Some(join[1].clone()));
        assert_eq!(reached("ws://[::1]:7701/gossip"), Some(join[1].clone()));
        assert_eq!(reached("ws://192.0.2.8:7701/gossip"), None);
        assert_eq!(
            check_reachable_from_seeds(&url("ws://127.0.0.1:7701/gossip"), &join[..1]),
            Ok(()),
            "the same machine"
        );
    }
}
