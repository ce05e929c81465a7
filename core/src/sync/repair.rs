//! Schedules anti-entropy repair. One peer at a time sends batches, because two would send the same writes.

use crate::hash::StateHash;
use crate::id::NodeId;
use crate::state::Progress;
use crate::time::{Duration, Instant};
use alloc::collections::BTreeMap;
use alloc::vec::Vec;

/// Time for which other peers are deferred while the first batch is awaited: a few round trips.
const ANSWER_TIMEOUT: Duration = Duration::from_millis(250);

/// Time for which other peers are deferred while a later batch is awaited: two rounds at the default interval.
const PAGE_TIMEOUT: Duration = Duration::from_secs(2);

/// Upper bound on the time for which a batch is awaited. A batch of 64 KiB takes this long at 32 kbit/s.
const BATCH_WAIT_MAX: Duration = Duration::from_secs(16);

/// The repair in progress, and the peers that wait for their turn.
#[derive(Debug, Clone, Default)]
pub(crate) struct Repairs {
    in_progress: Option<Repair>,
    /// Deferred peers, each with the hash of its state if that is known.
    deferred_peers: BTreeMap<NodeId, Option<StateHash>>,
    /// When the latest batch of an unfinished repair arrived.
    last_batch_at: Option<Instant>,
    /// Twice the time between the last two batches. A request is not repeated within this time: each repetition
    /// queues another copy of the batch, which would congest a slow link further and further.
    batch_wait: Duration,
}

#[derive(Debug, Clone)]
struct Repair {
    peer: NodeId,
    /// `None` until the first batch has arrived.
    progress: Option<Progress>,
    /// When another peer may take over the repair.
    until: Instant,
    /// When the request may be sent to the same peer again.
    requested_until: Instant,
}

impl Repairs {
    /// Returns the source and the progress of a multi-batch repair.
    pub(crate) fn progress(&self) -> Option<(&NodeId, Progress)> {
        self.in_progress.as_ref().and_then(|repair| Some((&repair.peer, repair.progress?)))
    }

    /// Returns `true` if no other peer is repairing this node's state.
    pub(crate) fn may_begin(&self, peer: &NodeId, now: Instant) -> bool {
        let is_other = |repair: &Repair| repair.peer != *peer && now < repair.until;
        !self.in_progress.as_ref().is_some_and(is_other)
    }

    /// Records that this node sends its digest to the peer.
    pub(crate) fn begin(&mut self, peer: &NodeId, now: Instant) {
        match self.in_progress.as_mut().filter(|repair| now < repair.until) {
            Some(repair) if repair.peer == *peer && repair.progress.is_some() => {
                repair.requested_until = repair.until.min(now + self.batch_wait);
            }
            Some(_) => {}
            None => {
                let until = now + ANSWER_TIMEOUT.max(self.batch_wait);
                self.in_progress =
                    Some(Repair { peer: peer.clone(), progress: None, until, requested_until: until });
            }
        }
    }

    /// Returns `true` if the peer has been sent this node's digest and has not responded yet.
    pub(crate) fn is_requested(&self, peer: &NodeId, now: Instant) -> bool {
        self.in_progress.as_ref().is_some_and(|repair| repair.peer == *peer && now < repair.requested_until)
    }

    /// Returns `true` if this peer is expected to send the next batch of an unfinished repair.
    pub(crate) fn awaits_batch(&self, peer: &NodeId, now: Instant) -> bool {
        self.last_batch_at.is_some() && self.is_requested(peer, now)
    }

    /// Defers the comparison with a peer until the current repair has ended.
    pub(crate) fn defer(&mut self, peer: &NodeId, hash: Option<StateHash>) {
        self.deferred_peers.insert(peer.clone(), hash);
    }

    /// Returns the deferred peers if no repair is in progress. Peers whose hash equals `skip` are left out.
    pub(crate) fn take_deferred(&mut self, skip: Option<StateHash>, now: Instant) -> Vec<NodeId> {
        if self.deferred_peers.is_empty()
            || self.in_progress.as_ref().is_some_and(|repair| now < repair.until)
        {
            return Vec::new();
        }
        let defer = core::mem::take(&mut self.deferred_peers).into_iter();
        defer.filter(|(_, hash)| skip.is_none() || *hash != skip).map(|(peer, _)| peer).collect()
    }

    /// Records a batch from a peer. `more` is `None` for the last one.
    pub(crate) fn on_page(&mut self, peer: &NodeId, more: Option<Progress>, now: Instant) {
        match more {
            Some(_) => {
                let interval = self.last_batch_at.replace(now).map_or(Duration::ZERO, |at| now.since(at));
                self.batch_wait = (interval * 2).min(BATCH_WAIT_MAX);
                let until = now + PAGE_TIMEOUT.max(self.batch_wait);
                self.in_progress =
                    Some(Repair { peer: peer.clone(), progress: more, until, requested_until: now });
            }
            None => self.on_peer_lost(peer),
        }
    }

    /// Records that the peer responded to this node's digest without a batch.
    pub(crate) fn on_empty_response(&mut self, peer: &NodeId) {
        self.in_progress.take_if(|repair| repair.peer == *peer && repair.progress.is_none());
    }

    /// Ends the repair if this peer is its source.
    pub(crate) fn on_peer_lost(&mut self, peer: &NodeId) {
        self.in_progress.take_if(|repair| repair.peer == *peer);
        if self.in_progress.is_none() {
            self.last_batch_at = None;
            self.batch_wait = Duration::ZERO;
        }
    }

    /// Ends a repair that has timed out. The store keeps its cursor, so any peer can continue it.
    pub(crate) fn on_round(&mut self, now: Instant) {
        self.in_progress.take_if(|repair| now >= repair.until);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_peer_repairs_at_a_time_until_it_times_out() {
        let a = NodeId::new("a").expect("valid");
        let b = NodeId::new("b").expect("valid");
        let at = |s| Instant::ZERO + Duration::from_secs(s);
        let mut repairs = Repairs::default();
        repairs.on_page(&a, Some(Progress { here: 1, there: 2 }), at(0));
        assert_eq!((repairs.may_begin(&a, at(1)), repairs.may_begin(&b, at(1))), (true, false));
        assert!(repairs.may_begin(&b, at(2)), "another peer may take over after the timeout");
        repairs.on_page(&b, None, at(2));
        assert!(repairs.progress().is_some(), "the last batch of another peer does not end the repair");
        repairs.on_page(&a, None, at(2));
        assert!(repairs.progress().is_none());
    }
}
