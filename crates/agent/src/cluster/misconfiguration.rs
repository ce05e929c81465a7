//! Settings that let a node start and look healthy, but that defeat their purpose. The node logs them, and its status lists them.
//!
//! None of them stops the node, because a proxy can make an odd address work, and because an outdated member still gossips.

use rumormill_api::inventory::abbreviate;
use rumormill_core::{Address, Duration, Engine, Instant, Member, NodeId, Status, Store};
use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};

/// How long a member can stay listed as alive after another node has taken over its address. It allows for several probes.
const TAKEOVER_TIME_MAX: Duration = Duration::from_secs(60);

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
pub enum Misconfiguration {
    #[error(
        "{node} advertises the unspecified address {address}, at which other machines reach neither it nor its services; \
         set its `advertise` to the address of its machine"
    )]
    UnspecifiedAddress { node: NodeId, address: Address },
    #[error(
        "{first} and {second} advertise the same address {address}, so the services of one are published at the wrong machine; \
         give each node its own `advertise`"
    )]
    SharedAddress { first: NodeId, second: NodeId, address: Address },
    #[error(
        "the node advertises {address}, but listens only on {listen}, so other nodes cannot connect unless a proxy forwards to it; \
         set `listen` to 0.0.0.0:{}", .listen.port()
    )]
    LoopbackListener { listen: SocketAddr, address: Address },
    #[error(
        "these members run a release before 0.8.0, which this node does not support: {}; upgrade them to 0.8.0 first",
        format_names(.nodes)
    )]
    OutdatedMembers { nodes: Vec<NodeId> },
}

/// Checks that other nodes can reach a node that listens on `listen` at the address that it advertises.
pub fn check_listener(listen: SocketAddr, address: &Address) -> Option<Misconfiguration> {
    let host = address.host();
    let is_local =
        host == "localhost" || ip_of(address).is_some_and(|ip| ip.is_loopback() || ip.is_unspecified());
    if is_local || !listen.ip().to_canonical().is_loopback() {
        return None;
    }
    Some(Misconfiguration::LoopbackListener { listen, address: address.clone() })
}

/// Checks that a member's address names a machine.
pub fn check_address(member: &Member) -> Option<Misconfiguration> {
    let address = member.address.as_ref()?;
    if !ip_of(address)?.is_unspecified() {
        return None;
    }
    Some(Misconfiguration::UnspecifiedAddress { node: member.id.clone(), address: address.clone() })
}

/// Checks that a peer which has just connected does not advertise this node's address.
pub fn check_new_peer(engine: &Engine<Store>, peer: &NodeId) -> Option<Misconfiguration> {
    let own = engine.members().member(engine.id())?;
    let peer = engine.members().member(peer)?;
    shared_address(own, peer)
}

/// Checks the addresses of all members that are alive.
pub(crate) fn check_members(engine: &Engine<Store>, now: Instant) -> Vec<Misconfiguration> {
    let unix_ms = engine.state().unix(now).as_micros() / 1_000;
    let linked_peers = engine.linked_peers();
    let is_running = |member: &Member| member.id == *engine.id() || linked_peers.contains(&member.id);
    // The generation of a native node is its start time.
    let is_new =
        |member: &Member| unix_ms < member.generation.0.saturating_add(TAKEOVER_TIME_MAX.as_millis());

    let mut found = Vec::new();
    let mut first_by_address = BTreeMap::new();
    for member in engine.members().iter().filter(|member| member.status == Status::Alive) {
        found.extend(check_address(member));
        let Some(address) = &member.address else { continue };
        let first: &Member = first_by_address.entry(address).or_insert(member);
        // A renamed node shares its address with its former self until that is suspected.
        let may_be_takeover = (is_new(first) || is_new(member)) && !(is_running(first) && is_running(member));
        if !may_be_takeover {
            found.extend(shared_address(first, member));
        }
    }
    found
}

fn shared_address(first: &Member, second: &Member) -> Option<Misconfiguration> {
    let address = first.address.as_ref()?;
    if first.id == second.id || second.address.as_ref() != Some(address) || check_address(first).is_some() {
        return None;
    }
    Some(Misconfiguration::SharedAddress {
        first: first.id.clone(),
        second: second.id.clone(),
        address: address.clone(),
    })
}

fn format_names(nodes: &[NodeId]) -> String {
    let names: Vec<String> = nodes.iter().map(NodeId::to_string).collect();
    abbreviate(&names, names.len())
}

fn ip_of(address: &Address) -> Option<IpAddr> {
    let ip: IpAddr = address.host().parse().ok()?;
    Some(ip.to_canonical())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_loopback_listener_behind_an_outside_address_is_reported() {
        for (listen, host, is_reported) in [
            ("127.0.0.1:1", "192.0.2.1", true),
            ("[::1]:1", "node.example", true),
            ("127.0.0.1:1", "localhost", false),
            ("127.0.0.1:1", "[::1]", false),
            ("0.0.0.0:1", "192.0.2.1", false),
            ("192.0.2.1:1", "node.example", false),
        ] {
            let address = Address::new(&format!("ws://{host}:1/gossip")).expect("a valid address");
            let found = check_listener(listen.parse().expect("a socket address"), &address);
            assert_eq!(found.is_some(), is_reported, "{listen} behind {host}");
        }
    }
}
