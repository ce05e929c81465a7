//! The links between the nodes. Every input takes the same time, so one queue keeps them in order.

use bytes::Bytes;
use rumormill_api::demo::shop::LARGER_SIDE;
use rumormill_core::engine::LinkFailure;
use rumormill_core::ordered::Map;
use rumormill_core::wire::CloseReason;
use rumormill_core::{Codec, Duration, Input, Instant, LinkId};
use std::collections::VecDeque;

const LATENCY: Duration = Duration::from_millis(2);

/// One end of a link.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct End {
    pub(crate) node: usize,
    pub(crate) link: LinkId,
}

pub(crate) struct Delivery {
    pub(crate) at: Instant,
    pub(crate) to: End,
    pub(crate) input: Input,
}

#[derive(Default)]
pub(crate) struct Network {
    pub(crate) deliveries: VecDeque<Delivery>,
    /// The opposite end for each end of an open link.
    peers: Map<End, End>,
    accepted_count: u64,
    is_split: bool,
}

impl Network {
    pub(crate) fn can_reach(&self, from: usize, to: usize) -> bool {
        !self.is_split || (from < LARGER_SIDE) == (to < LARGER_SIDE)
    }

    /// Connects to a node. `listener` is `None` if no running node has the address.
    pub(crate) fn dial(&mut self, from: End, listener: Option<usize>, now: Instant) {
        let Some(node) = listener else { return self.fail(from, LinkFailure::Refused, now) };
        if !self.can_reach(from.node, node) {
            return self.fail(from, LinkFailure::NoAnswer, now);
        }
        self.accepted_count += 1;
        let accepted = End { node, link: LinkId::Accepted(self.accepted_count) };
        for (end, peer) in [(accepted, from), (from, accepted)] {
            self.peers.insert(end, peer);
            self.deliver(end, Input::LinkUp { link: end.link, codec: Codec::Postcard }, now);
        }
    }

    pub(crate) fn send(&mut self, from: End, frame: Bytes, now: Instant) {
        if let Some(&peer) = self.peers.get(&from) {
            self.deliver(peer, Input::Received { link: peer.link, frame }, now);
        }
    }

    pub(crate) fn close(&mut self, from: End, refusal: CloseReason, now: Instant) {
        self.deliveries.retain(|delivery| delivery.to != from);
        if let Some(peer) = self.peers.remove(&from) {
            self.peers.remove(&peer);
            self.deliver(peer, Input::LinkClosed { link: peer.link, refusal }, now);
        }
    }

    /// Splits or heals the network.
    pub(crate) fn set_split(&mut self, is_split: bool, now: Instant) {
        self.is_split = is_split;
        for (end, peer) in self.peers.clone() {
            if !self.can_reach(end.node, peer.node) {
                self.fail(end, LinkFailure::NoAnswer, now);
            }
        }
    }

    /// Resets the links of a node that has stopped.
    pub(crate) fn disconnect(&mut self, node: usize, now: Instant) {
        for (end, peer) in self.peers.clone() {
            if end.node == node || peer.node == node {
                self.fail(end, LinkFailure::Reset, now);
            }
        }
        self.deliveries.retain(|delivery| delivery.to.node != node);
    }

    fn fail(&mut self, end: End, failure: LinkFailure, now: Instant) {
        self.peers.remove(&end);
        self.deliver(end, Input::LinkFailed { link: end.link, failure, reason: "no connection".into() }, now);
    }

    fn deliver(&mut self, to: End, input: Input, now: Instant) {
        self.deliveries.push_back(Delivery { at: now + LATENCY, to, input });
    }
}
