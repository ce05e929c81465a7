//! Ordered connections with a latency. As with TCP, a partition delays the frames of an open connection until it heals.

use rumormill_core::engine::LinkFailure;
use rumormill_core::rng::Rng;
use rumormill_core::{Address, Codec, Duration, Input, Instant, LinkId, Output};
use std::collections::BTreeMap;

pub(super) fn address(node: usize) -> Address {
    Address::new(&format!("ws://n{node}/gossip")).expect("a valid address")
}

/// One end of a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct End {
    node: usize,
    link: LinkId,
}

struct Packet {
    from: usize,
    to: usize,
    input: Input,
}

pub(super) struct Network {
    /// The delay of packets to each node.
    latencies: Vec<Duration>,
    is_listening: Vec<bool>,
    isolated: Vec<usize>,
    links: BTreeMap<End, End>,
    /// The packets in transit, by their arrival time and number.
    in_transit: BTreeMap<(Instant, u64), Packet>,
    /// The packets that wait for a partition to heal.
    held: Vec<Packet>,
    packets: u64,
}

impl Network {
    pub(super) fn new(size: usize, seed: u64) -> Self {
        let mut rng = Rng::new(seed);
        Self {
            latencies: (0..size).map(|_| Duration::from_micros(100 + rng.below(20_000))).collect(),
            is_listening: vec![false; size],
            isolated: Vec::new(),
            links: BTreeMap::new(),
            in_transit: BTreeMap::new(),
            held: Vec::new(),
            packets: 0,
        }
    }

    pub(super) fn on_start(&mut self, node: usize) {
        self.is_listening[node] = true;
    }

    pub(super) fn on_stop(&mut self, node: usize, now: Instant) {
        self.is_listening[node] = false;
        let ends: Vec<End> = self.links.keys().filter(|end| end.node == node).copied().collect();
        for end in ends {
            if let Some(peer) = self.unlink(end) {
                self.send(node, peer.node, Input::LinkDown { link: peer.link, reason: "reset".into() }, now);
            }
        }
        self.in_transit.retain(|_, packet| packet.to != node);
        self.held.retain(|packet| packet.to != node);
    }

    pub(super) fn isolate(&mut self, nodes: &[usize], now: Instant) {
        self.isolated = nodes.to_vec();
        for Packet { from, to, input } in std::mem::take(&mut self.held) {
            self.send(from, to, input, now);
        }
    }

    pub(super) fn next_delivery(&self) -> Option<Instant> {
        self.in_transit.first_key_value().map(|((at, _), _)| *at)
    }

    /// Returns the next input that is due, with its receiver.
    pub(super) fn deliver(&mut self, now: Instant) -> Option<(usize, Input)> {
        if self.next_delivery()? > now {
            return None;
        }
        self.in_transit.pop_first().map(|(_, packet)| (packet.to, packet.input))
    }

    pub(super) fn handle_outputs(&mut self, node: usize, output: Output, now: Instant) {
        match output {
            Output::Dial { link, address } => self.dial(End { node, link }, &address, now),
            Output::Send { link, frame } => {
                self.send(node, node, Input::Sent { link }, now);
                if let Some(peer) = self.links.get(&End { node, link }).copied() {
                    self.send(node, peer.node, Input::Received { link: peer.link, frame }, now);
                }
            }
            Output::Close { link, refusal } => {
                if let Some(peer) = self.unlink(End { node, link }) {
                    self.send(node, peer.node, Input::LinkClosed { link: peer.link, refusal }, now);
                }
            }
            Output::Event(_) => {}
        }
    }

    fn dial(&mut self, from: End, target: &Address, now: Instant) {
        let node = (0..self.latencies.len()).find(|node| address(*node) == *target).expect("a known address");
        let is_cut = self.is_cut(from.node, node);
        if is_cut || !self.is_listening[node] {
            let failure = if is_cut { LinkFailure::NoAnswer } else { LinkFailure::Refused };
            let failed = Input::LinkFailed { link: from.link, failure, reason: "no connection".into() };
            return self.send(from.node, from.node, failed, now);
        }
        let to = End { node, link: LinkId::Accepted(self.packets) };
        self.links.insert(from, to);
        self.links.insert(to, from);
        for end in [to, from] {
            self.send(end.node, end.node, Input::LinkUp { link: end.link, codec: Codec::Postcard }, now);
        }
    }

    fn send(&mut self, from: usize, to: usize, input: Input, now: Instant) {
        let packet = Packet { from, to, input };
        self.packets += 1;
        if self.is_cut(from, to) {
            self.held.push(packet);
        } else {
            self.in_transit.insert((now + self.latencies[to], self.packets), packet);
        }
    }

    fn is_cut(&self, from: usize, to: usize) -> bool {
        self.isolated.contains(&from) != self.isolated.contains(&to)
    }

    /// Removes a connection and returns its other end.
    fn unlink(&mut self, end: End) -> Option<End> {
        let peer = self.links.remove(&end)?;
        self.links.remove(&peer);
        Some(peer)
    }
}
