//! Decides where registered checks may connect. Checks in a node's configuration are not restricted.

use ipnet::IpNet;
use rumormill_agent::services::network_checks::CheckRequester;
use std::io;
use std::net::{IpAddr, Ipv6Addr, UdpSocket};
use std::str::FromStr;

/// Addresses to which health checks that clients register may connect. See
/// [`NodeBuilder::check_network`](crate::NodeBuilder::check_network).
///
/// It is parsed from a network such as `10.0.0.0/8`, a single address, or the word `client`. That word allows the
/// address from which a check was registered, or every address of the node's machine for a client on that machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CheckNetwork(Rule);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Rule {
    Client,
    Network(IpNet),
}

/// The error returned when a string is not a [`CheckNetwork`].
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("'{0}' is not a network; use a form such as 10.0.0.0/8, fd00::/8 or 127.0.0.1, or the word client")]
pub struct InvalidCheckNetwork(String);

impl FromStr for CheckNetwork {
    type Err = InvalidCheckNetwork;

    fn from_str(text: &str) -> Result<Self, InvalidCheckNetwork> {
        if text == "client" {
            return Ok(Self(Rule::Client));
        }
        let network = text.parse::<IpNet>().or_else(|_| text.parse::<IpAddr>().map(IpNet::from));
        match network {
            // A network in IPv4-mapped form would never match.
            Ok(network) if network.addr().to_canonical() == network.addr() => {
                Ok(Self(Rule::Network(network)))
            }
            _ => Err(InvalidCheckNetwork(text.to_owned())),
        }
    }
}

/// Classifies the client at `address`.
pub(crate) fn requester_at(address: IpAddr) -> CheckRequester {
    let address = address.to_canonical();
    if is_own_address(address) { CheckRequester::Local } else { CheckRequester::Remote(address) }
}

/// The reason that a registered check may not connect to an address.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Forbidden {
    #[error(
        "registered HTTP and TCP checks are disabled on this node; set check_networks, for example to client, or use \
         a TTL check"
    )]
    Disabled,
    #[error(
        "link-local, multicast and unspecified addresses are refused regardless of check_networks; use the service's own address"
    )]
    Special,
    #[error("the address is not in the node's setting check_networks; add its network there")]
    Unlisted,
    #[error(
        "the word client in check_networks does not apply to a request that a proxy forwarded; add the address's network there"
    )]
    Forwarded,
}

/// The setting `check_networks`.
#[derive(Debug, Clone, Default)]
pub(crate) struct CheckPolicy(pub(crate) Vec<CheckNetwork>);

impl CheckPolicy {
    /// Checks a host before it is resolved. A name passes unless no address could.
    pub(crate) fn check_host(&self, host: &str, requester: CheckRequester) -> Result<(), Forbidden> {
        if self.0.is_empty() {
            return Err(Forbidden::Disabled);
        }
        if requester == CheckRequester::Forwarded && self.0.iter().all(|network| network.0 == Rule::Client) {
            return Err(Forbidden::Forwarded);
        }
        match host.parse() {
            Ok(address) => self.check_address(address, requester),
            Err(_) => Ok(()),
        }
    }

    pub(crate) fn check_address(&self, address: IpAddr, requester: CheckRequester) -> Result<(), Forbidden> {
        self.decide(address, requester, is_own_address)
    }

    fn decide(
        &self,
        address: IpAddr,
        requester: CheckRequester,
        is_own: fn(IpAddr) -> bool,
    ) -> Result<(), Forbidden> {
        let address = address.to_canonical();
        if is_special_purpose_address(address) {
            return Err(Forbidden::Special);
        }
        let allows = |network: &CheckNetwork| match (network.0, requester) {
            (Rule::Network(network), _) => network.contains(&address),
            (Rule::Client, CheckRequester::Local) => is_own(address),
            (Rule::Client, CheckRequester::Remote(client)) => client == address,
            (Rule::Client, CheckRequester::Forwarded) => false,
        };
        if self.0.iter().any(allows) { Ok(()) } else { Err(Forbidden::Unlisted) }
    }
}

fn is_special_purpose_address(address: IpAddr) -> bool {
    match address {
        IpAddr::V4(v4) => v4.is_link_local() || v4.is_multicast() || v4.is_broadcast() || v4.octets()[0] == 0,
        IpAddr::V6(v6) => v6.is_unicast_link_local() || v6.is_multicast() || v6.is_unspecified(),
    }
}

/// Returns `true` if the address belongs to this machine.
fn is_own_address(address: IpAddr) -> bool {
    address.is_loopback() || source_ip_for(address).is_ok_and(|source| source == address)
}

/// Returns the source address of a route to `address`. Connecting a UDP socket sends no packet.
///
/// A successful bind alone proves nothing, because load balancers often enable `ip_nonlocal_bind`.
fn source_ip_for(address: IpAddr) -> io::Result<IpAddr> {
    let source = match address {
        // IPv4 would choose the interface's primary address. It has no route from a foreign source.
        IpAddr::V4(_) => address,
        IpAddr::V6(_) => Ipv6Addr::UNSPECIFIED.into(),
    };
    let socket = UdpSocket::bind((source, 0))?;
    socket.connect((address, socket.local_addr()?.port()))?;
    Ok(socket.local_addr()?.ip())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Decides for a machine that has the address 10.0.0.1.
    fn decide(networks: &[&str], requester: CheckRequester, address: &str) -> Result<(), Forbidden> {
        let policy = CheckPolicy(networks.iter().map(|text| text.parse().expect("a network")).collect());
        let is_own = |address: IpAddr| address.is_loopback() || address == IpAddr::from([10, 0, 0, 1]);
        policy.decide(address.parse().expect("an address"), requester, is_own)
    }

    #[test]
    fn special_addresses_are_refused_under_every_setting() {
        let v4 = ["169.254.0.1", "169.254.255.255", "224.0.0.1", "0.0.0.0", "0.1.2.3", "255.255.255.255"];
        let mapped = v4.map(|address| format!("::ffff:{address}"));
        let v6 = ["fe80::1", "febf::1", "ff02::1", "::"];
        for address in mapped.iter().map(String::as_str).chain(v4).chain(v6) {
            let requester = CheckRequester::Remote(address.parse().expect("an address"));
            let decision = decide(&["0.0.0.0/0", "::/0", "client"], requester, address);
            assert_eq!(decision, Err(Forbidden::Special), "{address}");
        }
    }

    #[test]
    fn address_must_be_listed_or_belong_to_the_client() {
        let remote = CheckRequester::Remote([10, 0, 0, 2].into());
        for (network, requester, address, is_allowed) in [
            ("client", CheckRequester::Local, "127.0.0.9", true),
            ("client", CheckRequester::Local, "::ffff:10.0.0.1", true),
            ("client", CheckRequester::Local, "10.0.0.2", false),
            ("client", remote, "10.0.0.2", true),
            ("client", remote, "10.0.0.1", false),
            ("client", remote, "127.0.0.1", false),
            ("client", CheckRequester::Forwarded, "127.0.0.1", false),
            ("10.0.0.0/24", CheckRequester::Forwarded, "10.0.0.255", true),
            ("10.0.0.0/24", CheckRequester::Local, "10.0.1.0", false),
            ("10.0.0.0/24", CheckRequester::Local, "127.0.0.1", false),
            ("10.0.0.3", remote, "::ffff:10.0.0.3", true),
            ("::/0", remote, "::ffff:10.0.0.3", false),
            ("fd00::/8", remote, "fd00::1", true),
        ] {
            let decision = decide(&[network], requester, address);
            assert_eq!(decision.is_ok(), is_allowed, "{network}, {requester:?}, {address}");
        }
    }

    #[test]
    fn invalid_networks_are_rejected() {
        for text in ["", "clients", "10.0.0.0/33", "10.0.0", "localhost", "::ffff:10.0.0.0/104"] {
            assert!(text.parse::<CheckNetwork>().is_err(), "{text}");
        }
    }
}
