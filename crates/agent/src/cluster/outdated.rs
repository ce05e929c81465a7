//! Finds the members that run a release from which no upgrade is supported.
//!
//! Gossip carries no release numbers, so the driver supplies the one in the HTTP headers with which a link was opened. A node
//! therefore knows the versions of the members to which it has had a link.

use crate::LOG_TARGET;
use crate::cluster::misconfiguration::Misconfiguration;
use rumormill_core::{Codec, Duration, Engine, Generation, Input, Instant, LinkId, NodeId, Store, wire};
use std::collections::BTreeMap;
use tracing::warn;

/// The major and minor number of the oldest release from which an upgrade is supported.
const SUPPORTED_MIN: [u64; 2] = [0, 8];

/// How long a link is remembered without a handshake. It exceeds the time for which the guard can pause a link.
const HANDSHAKE_TIME_MAX: Duration = Duration::from_secs(60);

#[derive(Debug, Default)]
pub(crate) struct OutdatedMembers {
    /// The links to outdated peers that have not sent their names yet, with the times at which they were opened.
    unnamed_links: BTreeMap<LinkId, Instant>,
    peers: BTreeMap<NodeId, OutdatedPeer>,
}

#[derive(Debug)]
struct OutdatedPeer {
    /// An upgrade restarts the node, which changes its generation.
    generation: Generation,
    is_logged: bool,
}

impl OutdatedMembers {
    /// Handles the version of the peer of a new link.
    pub(crate) fn on_peer_version(&mut self, link: LinkId, version: &str, now: Instant) {
        if is_outdated(version) {
            self.unnamed_links.insert(link, now);
        }
    }

    /// Reads the name of an outdated peer from its handshake, which is the first frame that the engine receives.
    pub(crate) fn on_engine_input(&mut self, input: &Input, cluster: &str) {
        if let Input::Received { link, frame } = input
            && self.unnamed_links.remove(link).is_some()
            && let Ok(hello) = wire::decode_hello(frame, Codec::Postcard, cluster)
            && self.peers.get(&hello.node).is_none_or(|peer| peer.generation < hello.generation)
        {
            self.peers.insert(hello.node, OutdatedPeer { generation: hello.generation, is_logged: false });
        }
    }

    /// Drops the peers that are no longer members, and logs the warning if it has a new name.
    pub(crate) fn on_round(&mut self, engine: &Engine<Store>, now: Instant) {
        self.unnamed_links.retain(|_, opened_at| now < *opened_at + HANDSHAKE_TIME_MAX);
        self.peers.retain(|id, peer| peer.is_running(id, engine));
        if self.peers.values().all(|peer| peer.is_logged) {
            return;
        }
        for peer in self.peers.values_mut() {
            peer.is_logged = true;
        }
        if let Some(warning) = self.warning(engine) {
            warn!(target: LOG_TARGET, node = %engine.id(), "{warning}");
        }
    }

    pub(crate) fn warning(&self, engine: &Engine<Store>) -> Option<Misconfiguration> {
        let running = self.peers.iter().filter(|(id, peer)| peer.is_running(id, engine));
        let nodes: Vec<NodeId> = running.map(|(id, _)| id.clone()).collect();
        (!nodes.is_empty()).then_some(Misconfiguration::OutdatedMembers { nodes })
    }
}

impl OutdatedPeer {
    fn is_running(&self, id: &NodeId, engine: &Engine<Store>) -> bool {
        let member = engine.members().member(id);
        member.is_some_and(|member| member.generation == self.generation && member.status.is_active())
    }
}

/// Returns `true` if `version` has the form `MAJOR.MINOR.PATCH`, and precedes the oldest supported release.
fn is_outdated(version: &str) -> bool {
    let numbers: Vec<_> = version.split('.').map(str::parse::<u64>).collect();
    let [Ok(major), Ok(minor), Ok(_)] = numbers[..] else { return false };
    [major, minor] < SUPPORTED_MIN
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_are_compared_as_numbers() {
        for version in ["0.5.0", "0.7.0", "0.7.10"] {
            assert!(is_outdated(version), "{version}");
        }
        for version in ["0.8.0", "0.9.0", "0.10.0", "1.0.0"] {
            assert!(!is_outdated(version), "{version}");
        }
    }

    #[test]
    fn unparsable_version_is_not_outdated() {
        for version in ["", "0.6", "0.6.x", "0.6.0.1", "-1.0.0", "nightly"] {
            assert!(!is_outdated(version), "{version}");
        }
    }
}
