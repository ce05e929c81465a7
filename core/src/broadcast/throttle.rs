//! The topology throttle, which limits the work caused by membership changes.
//!
//! A single join can shift every member's position in the tree. The throttle bounds how often a node dials
//! new neighbours, sends its full member list and forwards member records. It does not choose the neighbours.

use crate::id::NodeId;
use crate::ordered::Set;
use crate::time::{Duration, Instant};
use alloc::vec::Vec;

/// Maximum number of times per round that membership changes cause a node to dial its neighbours.
///
/// The first change dials immediately, and the rest of a burst is batched. Without a limit, a node in a
/// rapidly forming cluster would dial every transient child, which is almost every member.
const DIALS_PER_ROUND: u64 = 2;

/// Number of members for which the delay before dialling new neighbours grows by one round. A smaller cluster
/// has no delay beyond that of `DIALS_PER_ROUND`.
///
/// When a thousand nodes join together, every change reaches every node and reshapes the tree. A
/// new link costs as much as fifty messages, and most links made during that time would be
/// obsolete almost immediately.
const MEMBERS_PER_DELAY_ROUND: usize = 128;

/// Number of times per dial delay (or per round, if that is longer) that a node may send its member list
/// while the list is changing. A list costs only a few bytes per member, whereas a link costs a handshake.
const COMPARISONS: u64 = 16;

/// Number of times per dial delay (or per four rounds, if that is shorter) that a node may send a message
/// that contains only member records. The first record of a burst is sent immediately. At the default
/// interval, later records are batched for up to 50 ms.
const RECORD_BATCHES: u64 = 80;

/// A cluster is considered to be forming if it grows by more than 1/`FORMING_SHARE` within a round.
const FORMING_SHARE: usize = 8;

/// Number of rounds for which a large cluster counts as forming after such growth. Its nodes learn of each other in
/// bursts.
const FORMING_ROUNDS: u8 = 5;

/// Ratio of the time for which an overloaded node batches member records to its scheduling delay.
const DELAYS_PER_BATCH: u64 = 4;

/// Ratio of the time between the dials of an overloaded node to its scheduling delay. One handshake ends in that time.
const DELAYS_PER_DIAL: u64 = 16;

/// Number of neighbours that a node of a large cluster dials together after the cluster has formed. All nodes
/// would otherwise dial all of their fingers in the same round.
const DIALS_MAX: usize = 4;

/// The inputs that determine the throttle's delays.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ThrottleInputs {
    /// The gossip interval.
    pub(crate) gossip_interval: Duration,
    /// The number of known members.
    pub(crate) member_count: usize,
    /// The node's scheduling delay, or zero if it is not overloaded.
    pub(crate) scheduling_delay: Duration,
}

impl ThrottleInputs {
    /// Returns the dial delay: one round for every `MEMBERS_PER_DELAY_ROUND` members, rounded down.
    fn dial_delay(self) -> Duration {
        self.gossip_interval * (self.member_count / MEMBERS_PER_DELAY_ROUND) as u64
    }

    /// Returns the time for which member records are batched.
    fn record_batch_window(self) -> Duration {
        let usual = self.dial_delay().min(self.gossip_interval * 4) / RECORD_BATCHES;
        usual.max(self.overload_batch_window())
    }

    /// Returns the time for which an overloaded node batches member records, or zero without overload.
    fn overload_batch_window(self) -> Duration {
        self.scheduling_delay * DELAYS_PER_BATCH
    }

    /// Returns `true` if the cluster is so large that its nodes can overload their machines by dialling each other.
    fn is_large_cluster(self) -> bool {
        self.member_count >= MEMBERS_PER_DELAY_ROUND
    }
}

/// The state of the topology throttle.
#[derive(Debug, Clone)]
pub(crate) struct TopologyThrottle {
    /// Whether the neighbours need to be dialled.
    must_dial_neighbours: bool,
    /// Linked peers whose only pending data is a batch of member records. The previous batch was sent at
    /// `record_batch_sent_at`.
    peers_awaiting_record_batch: Set<NodeId>,
    record_batch_sent_at: Option<Instant>,
    /// The last time that a membership change caused the neighbours to be dialled.
    neighbours_dialled_at: Option<Instant>,
    tree_children_at_last_dial: Vec<NodeId>,
    /// Peers that were not in the member list when they completed the handshake.
    joining_peers: Set<NodeId>,
    /// The number of known members at the start of the current round.
    members_at_round_start: usize,
    /// The number of further rounds for which the cluster counts as forming.
    cluster_forming_rounds_left: u8,
    /// Whether the node has taken part in the formation of a large cluster, and still lacks links to some neighbours.
    is_ramping_up_links: bool,
    /// When an overloaded node may next dial a neighbour.
    next_overloaded_dial_at: Instant,
    /// The last time that the member list changed. While it keeps changing, it is not sent before
    /// `next_member_list_send_at`.
    member_list_changed_at: Instant,
    next_member_list_send_at: Instant,
}

impl TopologyThrottle {
    pub(crate) fn new(now: Instant) -> Self {
        Self {
            must_dial_neighbours: false,
            peers_awaiting_record_batch: Set::new(),
            record_batch_sent_at: None,
            neighbours_dialled_at: None,
            tree_children_at_last_dial: Vec::new(),
            joining_peers: Set::new(),
            members_at_round_start: 0,
            cluster_forming_rounds_left: 0,
            is_ramping_up_links: false,
            next_overloaded_dial_at: now,
            member_list_changed_at: now,
            next_member_list_send_at: now,
        }
    }

    /// Records a change to the member list.
    pub(crate) fn on_member_list_changed(&mut self, now: Instant) {
        self.member_list_changed_at = now;
    }

    pub(crate) fn member_list_changed_at(&self) -> Instant {
        self.member_list_changed_at
    }

    /// Returns `true` if the member list has not changed for a full interval, in addition to the time for which
    /// overloaded nodes batch changes.
    pub(crate) fn is_member_list_stable(&self, inputs: ThrottleInputs, now: Instant) -> bool {
        now.since(self.member_list_changed_at) >= inputs.gossip_interval + inputs.overload_batch_window()
    }

    /// Records the cluster size at the start of a round.
    pub(crate) fn track_cluster_growth(&mut self, inputs: ThrottleInputs) {
        // A busy seed admits nodes slowly, so any growth prolongs the formation.
        let is_still_forming = self.is_ramping_up_links && inputs.member_count > self.members_at_round_start;
        self.cluster_forming_rounds_left = self.cluster_forming_rounds_left.saturating_sub(1);
        // The first call reports the members that were known from the start.
        let is_burst = self.members_at_round_start > 0
            && self.is_cluster_growing(inputs)
            && (inputs.is_large_cluster() || !inputs.scheduling_delay.is_zero());
        if is_burst || is_still_forming {
            self.cluster_forming_rounds_left = FORMING_ROUNDS;
            self.is_ramping_up_links = true;
        }
        self.members_at_round_start = inputs.member_count;
    }

    /// Returns `true` if the cluster is growing so fast that new links would soon be obsolete.
    pub(crate) fn is_cluster_forming(&self, inputs: ThrottleInputs) -> bool {
        self.cluster_forming_rounds_left > 0 || self.is_cluster_growing(inputs)
    }

    fn is_cluster_growing(&self, inputs: ThrottleInputs) -> bool {
        inputs.member_count > self.members_at_round_start + self.members_at_round_start / FORMING_SHARE
    }

    /// Returns how many of the `missing` neighbours may be dialled now. The others are dialled in later rounds.
    pub(crate) fn take_dial_allowance(
        &mut self,
        missing: usize,
        inputs: ThrottleInputs,
        now: Instant,
    ) -> usize {
        if missing <= DIALS_MAX && !self.is_cluster_forming(inputs) {
            self.is_ramping_up_links = false;
        }
        if missing == 0 {
            return 0;
        }
        if inputs.scheduling_delay.is_zero() {
            return if self.is_ramping_up_links { DIALS_MAX } else { missing };
        }
        if now < self.next_overloaded_dial_at {
            return 0;
        }
        self.next_overloaded_dial_at = now + inputs.scheduling_delay * DELAYS_PER_DIAL;
        1
    }

    /// Records a new link to `peer`. `is_new` means that the peer was not in the member list.
    pub(crate) fn on_link_up(&mut self, peer: &NodeId, is_new: bool) {
        self.must_dial_neighbours = true;
        if is_new {
            self.joining_peers.insert(peer.clone());
        }
    }

    /// Retains only the newly joined peers for which `keeps` returns `true`.
    pub(crate) fn retain_joining_peers(&mut self, keeps: impl FnMut(&NodeId) -> bool) {
        self.joining_peers.retain(keeps);
    }

    /// Schedules a dial, because member records could not be sent to a peer that has no link.
    pub(crate) fn schedule_neighbour_dials(&mut self) {
        self.must_dial_neighbours = true;
    }

    /// Returns `true` if the full member list should be sent to `to`, whose list differs.
    ///
    /// The list is always sent to a newly joined peer, and whenever it has been stable for a round. While the
    /// list is changing, differences are expected and the broadcast is resolving them, so it is sent only
    /// periodically.
    pub(crate) fn should_send_member_list(
        &mut self,
        to: &NodeId,
        inputs: ThrottleInputs,
        now: Instant,
    ) -> bool {
        let is_due = self.joining_peers.remove(to)
            || self.is_member_list_stable(inputs, now)
            || now >= self.next_member_list_send_at;
        if is_due {
            self.next_member_list_send_at =
                now + inputs.dial_delay().max(inputs.gossip_interval) / COMPARISONS;
        }
        is_due
    }

    /// Returns `true` if a message that contains only member records may be sent to `peer` now.
    ///
    /// Otherwise the peer is deferred until `take_peers_with_due_batch` returns it. Batches for all peers are
    /// sent at the same time.
    pub(crate) fn may_send_member_records(
        &mut self,
        peer: &NodeId,
        inputs: ThrottleInputs,
        now: Instant,
    ) -> bool {
        let is_due =
            self.record_batch_sent_at.is_none_or(|at| now == at || now >= at + inputs.record_batch_window());
        if is_due {
            self.record_batch_sent_at = Some(now);
        } else {
            self.peers_awaiting_record_batch.insert(peer.clone());
        }
        is_due
    }

    /// Returns the time at which the batched member records may be sent.
    pub(crate) fn record_batch_deadline(&self, inputs: ThrottleInputs) -> Option<Instant> {
        if self.peers_awaiting_record_batch.is_empty() {
            return None;
        }
        Some(self.record_batch_sent_at? + inputs.record_batch_window())
    }

    /// Removes and returns the deferred peers if their batch is due.
    pub(crate) fn take_peers_with_due_batch(&mut self, inputs: ThrottleInputs, now: Instant) -> Set<NodeId> {
        let is_due = self.record_batch_deadline(inputs).is_some_and(|at| now >= at);
        if is_due { core::mem::take(&mut self.peers_awaiting_record_batch) } else { Set::new() }
    }

    /// Returns the time at which to dial the neighbours, or `None` if no dial is pending.
    pub(crate) fn dial_deadline(&self, inputs: ThrottleInputs, now: Instant) -> Option<Instant> {
        self.must_dial_neighbours.then(|| self.earliest_dial_time(inputs, now))
    }

    /// Returns the earliest time at which the neighbours may be dialled again.
    pub(crate) fn earliest_dial_time(&self, inputs: ThrottleInputs, now: Instant) -> Instant {
        let least = inputs.gossip_interval / DIALS_PER_ROUND;
        self.neighbours_dialled_at.map_or(now, |at| at + inputs.dial_delay().max(least))
    }

    /// Records that the neighbours are being dialled, together with the node's current children.
    pub(crate) fn on_neighbours_dialled(&mut self, children: Vec<NodeId>, now: Instant) {
        // A routine dial with no pending change must not delay the dial for the next change.
        if core::mem::take(&mut self.must_dial_neighbours) {
            self.neighbours_dialled_at = Some(now);
        }
        self.tree_children_at_last_dial = children;
    }

    /// Returns the node's children at the time of the last dial.
    pub(crate) fn tree_children_at_last_dial(&self) -> &[NodeId] {
        &self.tree_children_at_last_dial
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn large_changing_cluster_is_throttled_except_for_joining_peers() {
        let at = |ms| Instant::ZERO + Duration::from_millis(ms);
        let inputs = ThrottleInputs {
            gossip_interval: Duration::from_secs(1),
            member_count: 1_280,
            scheduling_delay: Duration::ZERO,
        };
        let a = NodeId::new("a").expect("valid");
        let b = NodeId::new("b").expect("valid");
        let mut throttle = TopologyThrottle::new(at(0));
        throttle.on_link_up(&a, true);
        assert_eq!(throttle.dial_deadline(inputs, at(5)), Some(at(5)), "the first dial is immediate");
        throttle.on_neighbours_dialled(Vec::new(), at(5));
        assert_eq!(throttle.dial_deadline(inputs, at(6)), None);
        throttle.schedule_neighbour_dials();
        assert_eq!(throttle.dial_deadline(inputs, at(6)), Some(at(10_005)));
        throttle.on_member_list_changed(at(100));
        assert!(throttle.should_send_member_list(&a, inputs, at(100)), "a joining peer always gets the list");
        assert!(!throttle.should_send_member_list(&a, inputs, at(200)));
        assert!(throttle.should_send_member_list(&b, inputs, at(1_100)), "nothing has changed for a round");
        assert!(throttle.may_send_member_records(&a, inputs, at(2_000)));
        assert!(throttle.may_send_member_records(&b, inputs, at(2_000)));
        assert!(!throttle.may_send_member_records(&a, inputs, at(2_010)), "later records are batched");
        let due = throttle.record_batch_deadline(inputs).expect("a batch is pending");
        assert_eq!((due, throttle.take_peers_with_due_batch(inputs, at(2_049)).len()), (at(2_050), 0));
        assert_eq!(throttle.take_peers_with_due_batch(inputs, due).len(), 1);
    }
}
