//! Schedules the outboxes of all peers.
//!
//! It tracks the outboxes that have changed and those that are waiting for a rate-limiter token. All use of
//! the rate limiter goes through this module.

use super::outbox::{Hashes, Outbox};
use crate::config::LimiterConfig;
use crate::id::NodeId;
use crate::ordered::{Map, Set};
use crate::state::State;
use crate::time::Instant;
use crate::transport::limiter::{Limiter, Purpose};
use crate::wire::Cause;
use alloc::boxed::Box;
use alloc::collections::VecDeque;

/// The outboxes of all peers, and the rate limiter that they share.
#[derive(Debug, Clone)]
pub(crate) struct Outboxes<S: State> {
    /// The outboxes are boxed, so that a search reads few cache lines.
    by_peer: Map<NodeId, Box<Outbox<S>>>,
    /// Peers whose outbox or link has changed since their last flush.
    peers_to_flush: Set<NodeId>,
    /// Peers that are waiting for a token, in one FIFO queue for each purpose.
    peers_awaiting_token: [VecDeque<NodeId>; 2],
    limiter: Limiter,
    /// For each purpose, the number of messages that the last shared token still pays for.
    messages_left_on_shared_token: [u32; 2],
}

impl<S: State> Outboxes<S> {
    pub(crate) fn new(config: LimiterConfig, now: Instant) -> Self {
        Self {
            by_peer: Map::new(),
            peers_to_flush: Set::new(),
            peers_awaiting_token: Default::default(),
            limiter: Limiter::new(config, now),
            messages_left_on_shared_token: [0; 2],
        }
    }

    /// Returns the outbox of `peer`, creating it if necessary, and schedules it to be flushed.
    pub(crate) fn outbox(&mut self, peer: &NodeId) -> &mut Outbox<S> {
        if !self.peers_to_flush.contains(peer) {
            self.peers_to_flush.insert(peer.clone());
        }
        self.by_peer.or_default(peer.clone())
    }

    pub(crate) fn get(&self, peer: &NodeId) -> Option<&Outbox<S>> {
        self.by_peer.get(peer).map(Box::as_ref)
    }

    pub(crate) fn get_mut(&mut self, peer: &NodeId) -> Option<&mut Outbox<S>> {
        self.by_peer.get_mut(peer).map(Box::as_mut)
    }

    /// Discards all pending work for `peer`.
    pub(crate) fn clear(&mut self, peer: &NodeId) {
        if let Some(outbox) = self.by_peer.get_mut(peer) {
            outbox.clear();
        }
    }

    /// Removes the outbox of `peer`.
    pub(crate) fn remove(&mut self, peer: &NodeId) {
        self.by_peer.remove(peer);
    }

    /// Frees the outbox of `peer` if a new one would be equal to it. Most links are idle most of the time.
    pub(crate) fn remove_if_unused(&mut self, peer: &NodeId) {
        if self.get(peer).is_some_and(Outbox::is_unused) {
            self.remove(peer);
        }
    }

    /// Replaces all pending updates with summaries, so that anti-entropy repair delivers those writes.
    pub(crate) fn replace_updates_with_summaries(&mut self) {
        for (id, outbox) in self.by_peer.iter_mut() {
            if outbox.drop_updates() {
                outbox.queue_summary(Hashes::All, Cause::Missed);
                self.peers_to_flush.insert(id.clone());
            }
        }
    }

    /// Discards the pending work for all peers.
    pub(crate) fn clear_all(&mut self) {
        self.by_peer.clear();
        self.peers_to_flush.clear();
    }

    /// Schedules a flush for `peer`, whose link may now accept more data.
    pub(crate) fn schedule_flush(&mut self, peer: &NodeId) {
        self.peers_to_flush.insert(peer.clone());
    }

    /// Schedules a flush for every non-empty outbox, and removes the empty outboxes of peers without a link.
    pub(crate) fn schedule_flushes_and_prune(&mut self, is_linked: impl Fn(&NodeId) -> bool) {
        let non_empty = self.by_peer.iter().filter(|(_, outbox)| !outbox.is_empty());
        self.peers_to_flush.extend(non_empty.map(|(id, _)| id.clone()));
        self.by_peer.retain(|id, outbox| !outbox.is_empty() || is_linked(id));
    }

    /// Removes and returns the next peer that is scheduled to be flushed.
    pub(crate) fn next_peer_to_flush(&mut self) -> Option<NodeId> {
        self.peers_to_flush.pop_first()
    }

    /// Unblocks and returns the longest-waiting peer for which a token is now available. Peers that wait for
    /// a repair token have priority.
    pub(crate) fn unblock_next_peer(&mut self, now: Instant) -> Option<NodeId> {
        for purpose in [Purpose::Repair, Purpose::Eager] {
            while !self.peers_awaiting_token[token_queue_index(purpose)].is_empty()
                && self.limiter.ready_at(purpose).is_some_and(|at| at <= now)
                && let Some(id) = self.peers_awaiting_token[token_queue_index(purpose)].pop_front()
            {
                if let Some(outbox) = self.by_peer.get_mut(&id) {
                    outbox.awaited_limiter_token = None;
                    return Some(id);
                }
            }
        }
        None
    }

    /// Takes a token from the rate limiter. Returns `false` if none is available.
    pub(crate) fn take_limiter_token(&mut self, purpose: Purpose, now: Instant) -> bool {
        self.limiter.take(purpose, now)
    }

    /// Like `take_limiter_token`, but one token pays for as many messages as `peers` returns. A hub could
    /// otherwise not send a single write to hundreds of outbound-only peers within its limit.
    pub(crate) fn take_shared_limiter_token(
        &mut self,
        purpose: Purpose,
        peers: impl FnOnce() -> u32,
        now: Instant,
    ) -> bool {
        let shares = &mut self.messages_left_on_shared_token[token_queue_index(purpose)];
        if *shares == 0 {
            if !self.limiter.take(purpose, now) {
                return false;
            }
            *shares = peers().max(1);
        }
        *shares -= 1;
        true
    }

    /// Queues `peer` to wait for a token. Returns `false` if it has no outbox, or is already waiting for the
    /// same purpose.
    pub(crate) fn wait_for_token(&mut self, peer: &NodeId, purpose: Purpose) -> bool {
        let Some(outbox) = self.by_peer.get_mut(peer) else { return false };
        let before = outbox.awaited_limiter_token.replace(purpose);
        let is_new = before != Some(purpose);
        if is_new {
            // A peer is in at most one queue.
            before.into_iter().for_each(|before| {
                self.peers_awaiting_token[token_queue_index(before)].retain(|id| id != peer)
            });
            self.peers_awaiting_token[token_queue_index(purpose)].push_back(peer.clone());
        }
        is_new
    }

    /// Unblocks all waiting peers and schedules them to be flushed.
    pub(crate) fn unblock_all(&mut self) {
        for queue in &mut self.peers_awaiting_token {
            for id in queue.drain(..) {
                if let Some(outbox) = self.by_peer.get_mut(&id) {
                    outbox.awaited_limiter_token = None;
                }
                self.peers_to_flush.insert(id);
            }
        }
    }

    /// Replaces the rate limiter and unblocks all waiting peers.
    pub(crate) fn set_limiter(&mut self, config: LimiterConfig, now: Instant) {
        self.limiter = Limiter::new(config, now);
        self.messages_left_on_shared_token = [0; 2];
        self.unblock_all();
    }

    pub(crate) fn limiter(&self) -> &Limiter {
        &self.limiter
    }

    /// Returns the earliest time at which a token becomes available for a waiting peer.
    pub(crate) fn next_token_at(&self) -> Option<Instant> {
        let waited_for =
            |purpose: &Purpose| !self.peers_awaiting_token[token_queue_index(*purpose)].is_empty();
        let purposes = [Purpose::Repair, Purpose::Eager].into_iter().filter(waited_for);
        purposes.filter_map(|purpose| self.limiter.ready_at(purpose)).min()
    }

    /// Returns the number of peers with pending work.
    pub(crate) fn non_empty_count(&self) -> u32 {
        self.by_peer.values().filter(|outbox| !outbox.is_empty()).count() as u32
    }

    /// Returns `true` if updates or a repair batch are pending for any peer.
    pub(crate) fn has_updates_or_repair_batch(&self) -> bool {
        self.by_peer.values().any(|outbox| outbox.has_updates_or_repair_batch())
    }
}

/// Returns the index of the queue for `purpose` in [`Outboxes::peers_awaiting_token`].
fn token_queue_index(purpose: Purpose) -> usize {
    match purpose {
        Purpose::Repair => 0,
        Purpose::Eager => 1,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::text::Text;
    use crate::time::Duration;

    #[test]
    fn throttled_peers_are_served_in_order_and_keep_their_work() {
        let at = |s| Instant::ZERO + Duration::from_secs(s);
        let id = |name| NodeId::new(name).expect("valid");
        let limit = LimiterConfig::Window { tokens: 1, period_us: Duration::from_secs(1), reserve: 0 };
        let mut pending = Outboxes::<Text>::new(limit, at(0));
        for name in ["b", "a", "c"] {
            pending.outbox(&id(name)).queue_summary(Hashes::All, Cause::Round);
        }
        assert_eq!(pending.next_peer_to_flush(), Some(id("a")), "peers are flushed in name order");
        assert!(pending.take_limiter_token(Purpose::Repair, at(0)));
        pending.clear(&id("a"));
        for name in ["b", "c"] {
            assert_eq!(pending.next_peer_to_flush(), Some(id(name)));
            assert!(!pending.take_limiter_token(Purpose::Repair, at(0)));
            assert!(pending.wait_for_token(&id(name), Purpose::Repair));
            assert!(!pending.wait_for_token(&id(name), Purpose::Repair), "already waiting");
        }
        assert_eq!((pending.unblock_next_peer(at(0)), pending.next_token_at()), (None, Some(at(1))));
        assert_eq!(pending.unblock_next_peer(at(1)), Some(id("b")), "the peer that was throttled first");
        assert_eq!(pending.non_empty_count(), 2);
        pending.schedule_flushes_and_prune(|_| false);
        assert!(pending.get(&id("a")).is_none(), "an empty outbox without a link is removed");
    }

    #[test]
    fn peer_waits_in_only_one_token_queue() {
        let mut pending = Outboxes::<Text>::new(LimiterConfig::default(), Instant::ZERO);
        let id = NodeId::new("a").expect("valid");
        pending.outbox(&id).queue_summary(Hashes::All, Cause::Round);
        for purpose in [Purpose::Eager, Purpose::Repair, Purpose::Eager, Purpose::Repair] {
            assert!(pending.wait_for_token(&id, purpose));
            assert_eq!(pending.peers_awaiting_token.iter().map(VecDeque::len).sum::<usize>(), 1);
        }
    }
}
