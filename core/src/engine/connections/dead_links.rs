//! Checks the links that do not respond, and replaces the dead ones. [`health`](crate::transport::health) has the rules.
//!
//! A dead link stays open until another one works, because it may only be very slow.

use crate::engine::send::OutgoingMessage;
use crate::engine::{Engine, Output};
use crate::id::{Generation, LinkId, NodeId};
use crate::state::State;
use crate::time::{Duration, Instant};
use crate::transport::health::LinkVerdict;
use crate::transport::links::{DialTarget, Link};
use crate::wire::{CloseCode, CloseReason};

/// Number of timeouts after which a link counts as blocked if its peer sends frames, but confirms none.
const TIMEOUTS_UNTIL_BLOCKED: u64 = 15;

impl<S: State> Engine<S> {
    /// Returns the maximum size of the TCP segments of a link, in bytes, if earlier links to its peer seem to have stalled on large
    /// packets.
    ///
    /// A driver calls this for each [`Output::Dial`], and applies the limit before it connects, for example with `TCP_MAXSEG`.
    /// Without that, the engine can only [report](Self::replication_stall) a path that drops large packets.
    pub fn segment_bytes_max(&self, link: LinkId) -> Option<u16> {
        self.links.get(link)?.segment_bytes_max
    }

    /// Handles each link on which a request has had no response, or that works only towards this node.
    pub(in crate::engine) fn check_unresponsive_links(&mut self, now: Instant) {
        for id in self.links.awaiting_response() {
            self.check_link(id, now);
        }
        for id in self.links.blocked_outwards(self.link_timeout_min() * TIMEOUTS_UNTIL_BLOCKED, now) {
            self.shrink_segments(id);
            self.close_dead_link(id);
        }
    }

    /// Checks the other links to a peer that has just established the link `new`. The peer may have dialled because they are dead.
    pub(in crate::engine) fn check_older_links(
        &mut self,
        new: LinkId,
        peer: &NodeId,
        generation: Generation,
    ) {
        for id in self.links.established_to(peer).to_vec() {
            let Some(link) = self.links.get(id).filter(|_| id != new) else {
                continue;
            };
            // The process of another generation may no longer exist.
            let is_active = self.now.since(link.last_received_at) < self.link_timeout_min()
                && link.peer_generation == generation;
            if link.health.is_known_dead {
                self.close_dead_link(id);
            } else if !is_active && !self.delays_responses(&link.flow, self.now) {
                self.links.doubt(id);
                self.send_link_check(id, peer);
            }
        }
    }

    /// Records that this node or its peer has found a link dead. Returns `false` if that was already known.
    pub(in crate::engine) fn record_dead_link(&mut self, id: LinkId) -> bool {
        let Some(link) = self.links.get_mut(id) else { return false };
        if core::mem::replace(&mut link.health.is_known_dead, true) {
            return false;
        }
        if link.health.has_stalled_early(link.last_received_at)
            && link.role().is_replica()
            && let Some(peer) = link.peer().cloned()
        {
            self.shrink_segments(id);
            // Even the peer's digest may be too large to arrive.
            self.stall_detector.on_missing_writes(&peer, None, self.now);
        }
        true
    }

    /// Gives the next link to the same address smaller segments than this one, which has stalled.
    pub(in crate::engine) fn shrink_segments(&mut self, id: LinkId) {
        let Some(link) = self.links.get(id) else { return };
        let used = link.segment_bytes_max;
        let seed = match &link.target {
            Some(DialTarget::Seed(address)) => Some(address.clone()),
            _ => None,
        };
        let advertised = link.peer_or_target().and_then(|peer| self.membership.address(peer));
        for address in seed.iter().chain(&advertised) {
            self.links.segment_limits.on_stall(address, used, self.now);
        }
    }

    fn check_link(&mut self, id: LinkId, now: Instant) {
        let Some(link) = self.links.get(id) else { return };
        let Some(peer) = link.peer().cloned() else { return };
        if self.delays_responses(&link.flow, now) {
            return;
        }
        match link.health.verdict(self.link_timeout_min(), now) {
            LinkVerdict::Waiting => {}
            LinkVerdict::Late => self.send_link_check(id, &peer),
            LinkVerdict::Dead if !self.has_other_working_link(id, &peer) => {
                if self.record_dead_link(id) {
                    self.probe_peers_after_link_break();
                }
                self.send_link_check(id, &peer);
                self.dial(DialTarget::Peer(peer), now);
            }
            LinkVerdict::Dead | LinkVerdict::Abandoned => self.close_dead_link(id),
        }
    }

    fn link_timeout_min(&self) -> Duration {
        self.membership.detector.load_adjusted_tuning(&self.config.tuning).probe_us
    }

    fn has_other_working_link(&self, id: LinkId, peer: &NodeId) -> bool {
        let is_working = |link: &Link| !link.health.is_doubted && !link.health.is_known_dead;
        let mut others = self.links.established_to(peer).iter().filter(|other| **other != id);
        others.any(|other| self.links.get(*other).is_some_and(is_working))
    }

    fn send_link_check(&mut self, id: LinkId, peer: &NodeId) {
        let Some(link) = self.links.get_mut(id) else { return };
        link.health.on_check(self.now);
        self.send_message(id, peer, OutgoingMessage::link_check());
    }

    /// Closes a link, and recovers its lost messages as if it had broken.
    fn close_dead_link(&mut self, link: LinkId) {
        let refusal = CloseReason::new(CloseCode::Silent, "the connection has stopped responding");
        self.stats.count_closed(refusal.code);
        self.outputs.push_back(Output::Close { link, refusal: refusal.clone() });
        self.on_link_down(link, Some(refusal.code), refusal.reason, self.now);
    }
}
