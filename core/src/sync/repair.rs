//! Schedules anti-entropy repair. One peer at a time sends batches, because two would send the same writes.

use crate::hash::StateHash;
use crate::id::NodeId;
use crate::state::Progress;
use crate::time::{Duration, Instant};
use alloc::collections::BTreeMap;
use alloc::vec::Vec;

/// Time for which other peers are deferred while the first batch is awaited: a few round trips.
const RESPONSE_TIMEOUT: Duration = Duration::from_millis(250);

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
    request_retry_delay: Duration,
}

#[derive(Debug, Clone)]
struct Repair {
    source_peer: NodeId,
    /// `None` until the first batch has arrived.
    progress: Option<Progress>,
    /// When another peer may take over the repair.
    times_out_at: Instant,
    /// When the request may be sent to the same peer again.
    may_repeat_request_at: Instant,
}

impl Repairs {
    /// Returns the source and the progress of a multi-batch repair.
    pub(crate) fn progress(&self) -> Option<(&NodeId, Progress)> {
        self.in_progress.as_ref().and_then(|repair| Some((&repair.source_peer, repair.progress?)))
    }

    /// Returns `true` if no other peer is repairing this node's state.
    pub(crate) fn may_begin(&self, peer: &NodeId, now: Instant) -> bool {
        let is_other = |repair: &Repair| repair.source_peer != *peer && now < repair.times_out_at;
        !self.in_progress.as_ref().is_some_and(is_other)
    }

    /// Records that this node sends its digest to the peer.
    pub(crate) fn begin(&mut self, peer: &NodeId, now: Instant) {
        match self.in_progress.as_mut().filter(|repair| now < repair.times_out_at) {
            Some(repair) if repair.source_peer == *peer && repair.progress.is_some() => {
                repair.may_repeat_request_at = repair.times_out_at.min(now + self.request_retry_delay);
            }
            Some(_) => {}
            None => {
                let until = now + RESPONSE_TIMEOUT.max(self.request_retry_delay);
                self.in_progress = Some(Repair {
                    source_peer: peer.clone(),
                    progress: None,
                    times_out_at: until,
                    may_repeat_request_at: until,
                });
            }
        }
    }

    /// Returns `true` if the peer has been sent this node's digest and has not responded yet.
    pub(crate) fn awaits_response_from(&self, peer: &NodeId, now: Instant) -> bool {
        self.in_progress
            .as_ref()
            .is_some_and(|repair| repair.source_peer == *peer && now < repair.may_repeat_request_at)
    }

    /// Returns `true` if this peer is expected to send the next batch of an unfinished repair.
    pub(crate) fn awaits_batch(&self, peer: &NodeId, now: Instant) -> bool {
        self.last_batch_at.is_some() && self.awaits_response_from(peer, now)
    }

    /// Defers the comparison with a peer until the current repair has ended.
    pub(crate) fn defer(&mut self, peer: &NodeId, hash: Option<StateHash>) {
        self.deferred_peers.insert(peer.clone(), hash);
    }

    /// Returns the deferred peers if no repair is in progress. Peers whose hash equals `skip` are left out.
    pub(crate) fn take_deferred(&mut self, skip: Option<StateHash>, now: Instant) -> Vec<NodeId> {
        if self.deferred_peers.is_empty()
            || self.in_progress.as_ref().is_some_and(|repair| now < repair.times_out_at)
        {
            return Vec::new();
        }
        let defer = core::mem::take(&mut self.deferred_peers).into_iter();
        defer.filter(|(_, hash)| skip.is_none() || *hash != skip).map(|(peer, _)| peer).collect()
    }

    /// Records a batch from a peer. `more` is `None` for the last one.
    pub(crate) fn on_batch(&mut self, peer: &NodeId, more: Option<Progress>, now: Instant) {
        match more {
            Some(_) => {
                let interval = self.last_batch_at.replace(now).map_or(Duration::ZERO, |at| now.since(at));
                self.request_retry_delay = (interval * 2).min(BATCH_WAIT_MAX);
                let until = now + PAGE_TIMEOUT.max(self.request_retry_delay);
                self.in_progress = Some(Repair {
                    source_peer: peer.clone(),
                    progress: more,
                    times_out_at: until,
                    may_repeat_request_at: now,
                });
            }
            None => self.on_peer_lost(peer),
        }
    }

    /// Records that a frame from the peer is arriving slowly. It is the awaited batch, or delays that batch.
    pub(crate) fn on_slow_delivery(&mut self, peer: &NodeId, now: Instant) {
        if let Some(repair) = &mut self.in_progress
            && repair.source_peer == *peer
        {
            repair.times_out_at = repair.times_out_at.max(now + PAGE_TIMEOUT);
        }
    }

    /// Records that the peer responded to this node's digest without a batch.
    pub(crate) fn on_empty_response(&mut self, peer: &NodeId) {
        self.in_progress.take_if(|repair| repair.source_peer == *peer && repair.progress.is_none());
    }

    /// Ends the repair if this peer is its source.
    pub(crate) fn on_peer_lost(&mut self, peer: &NodeId) {
        self.in_progress.take_if(|repair| repair.source_peer == *peer);
        if self.in_progress.is_none() {
            self.last_batch_at = None;
            self.request_retry_delay = Duration::ZERO;
        }
    }

    /// Ends a repair that has timed out. The store keeps its cursor, so any peer can continue it.
    pub(crate) fn end_if_timed_out(&mut self, now: Instant) {
        self.in_progress.take_if(|repair| now >= repair.times_out_at);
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
        repairs.on_batch(&a, Some(Progress { here: 1, there: 2 }), at(0));
        assert_eq!((repairs.may_begin(&a, at(1)), repairs.may_begin(&b, at(1))), (true, false));
        assert!(repairs.may_begin(&b, at(2)), "another peer may take over after the timeout");
        repairs.on_batch(&b, None, at(2));
        assert!(repairs.progress().is_some(), "the last batch of another peer does not end the repair");
        repairs.on_batch(&a, None, at(2));
        assert!(repairs.progress().is_none());
    }
}
