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
pub(crate) struct Pace {
    /// The gossip interval.
    pub(crate) interval: Duration,
    /// The number of known members.
    pub(crate) members: usize,
    /// The node's scheduling delay, or zero if it is not overloaded.
    pub(crate) overload: Duration,
}

impl Pace {
    /// Returns the dial delay: one round for every `MEMBERS_PER_DELAY_ROUND` members, rounded down.
    fn dial_delay(self) -> Duration {
        self.interval * (self.members / MEMBERS_PER_DELAY_ROUND) as u64
    }

    /// Returns the time for which member records are batched.
    fn batch_window(self) -> Duration {
        let usual = self.dial_delay().min(self.interval * 4) / RECORD_BATCHES;
        usual.max(self.overload_batch_window())
    }

    /// Returns the time for which an overloaded node batches member records, or zero without overload.
    fn overload_batch_window(self) -> Duration {
        self.overload * DELAYS_PER_BATCH
    }

    /// Returns `true` if the cluster is so large that its nodes can overload their machines by dialling each other.
    fn is_large(self) -> bool {
        self.members >= MEMBERS_PER_DELAY_ROUND
    }
}

/// The state of the topology throttle.
#[derive(Debug, Clone)]
pub(crate) struct Throttle {
    /// Whether the neighbours need to be dialled.
    needs_dials: bool,
    /// Linked peers whose only pending data is a batch of member records. The previous batch was sent at
    /// `batch_sent_at`.
    batched_peers: Set<NodeId>,
    batch_sent_at: Option<Instant>,
    /// The last time that a membership change caused the neighbours to be dialled.
    dialed_at: Option<Instant>,
    children: Vec<NodeId>,
    /// Peers that were not in the member list when they completed the handshake.
    joining_peers: Set<NodeId>,
    /// The number of known members at the start of the current round.
    members_at_round_start: usize,
    /// The number of further rounds for which the cluster counts as forming.
    forming_rounds: u8,
    /// Whether the node has taken part in the formation of a large cluster, and still lacks links to some neighbours.
    is_ramping_up: bool,
    /// When an overloaded node may next dial a neighbour.
    overloaded_dial_at: Instant,
    /// The last time that the member list changed. While it keeps changing, it is not sent before `list_due`.
    changed_at: Instant,
    list_due: Instant,
}

impl Throttle {
    pub(crate) fn new(now: Instant) -> Self {
        Self {
            needs_dials: false,
            batched_peers: Set::new(),
            batch_sent_at: None,
            dialed_at: None,
            children: Vec::new(),
            joining_peers: Set::new(),
            members_at_round_start: 0,
            forming_rounds: 0,
            is_ramping_up: false,
            overloaded_dial_at: now,
            changed_at: now,
            list_due: now,
        }
    }

    /// Records a change to the member list.
    pub(crate) fn on_change(&mut self, now: Instant) {
        self.changed_at = now;
    }

    /// Returns `true` if the member list has not changed for a full interval, in addition to the time for which
    /// overloaded nodes batch changes.
    pub(crate) fn is_quiet(&self, pace: Pace, now: Instant) -> bool {
        now.since(self.changed_at) >= pace.interval + pace.overload_batch_window()
    }

    /// Records the cluster size at the start of a round.
    pub(crate) fn on_round(&mut self, pace: Pace) {
        // A busy seed admits nodes slowly, so any growth prolongs the formation.
        let is_still_forming = self.is_ramping_up && pace.members > self.members_at_round_start;
        self.forming_rounds = self.forming_rounds.saturating_sub(1);
        // The first call reports the members that were known from the start.
        let is_burst = self.members_at_round_start > 0
            && self.is_growing(pace)
            && (pace.is_large() || !pace.overload.is_zero());
        if is_burst || is_still_forming {
            self.forming_rounds = FORMING_ROUNDS;
            self.is_ramping_up = true;
        }
        self.members_at_round_start = pace.members;
    }

    /// Returns `true` if the cluster is growing so fast that new links would soon be obsolete.
    pub(crate) fn is_forming(&self, pace: Pace) -> bool {
        self.forming_rounds > 0 || self.is_growing(pace)
    }

    fn is_growing(&self, pace: Pace) -> bool {
        pace.members > self.members_at_round_start + self.members_at_round_start / FORMING_SHARE
    }

    /// Returns how many of the `missing` neighbours may be dialled now. The others are dialled in later rounds.
    pub(crate) fn take_dials(&mut self, missing: usize, pace: Pace, now: Instant) -> usize {
        if missing <= DIALS_MAX && !self.is_forming(pace) {
            self.is_ramping_up = false;
        }
        if missing == 0 {
            return 0;
        }
        if pace.overload.is_zero() {
            return if self.is_ramping_up { DIALS_MAX } else { missing };
        }
        if now < self.overloaded_dial_at {
            return 0;
        }
        self.overloaded_dial_at = now + pace.overload * DELAYS_PER_DIAL;
        1
    }

    /// Records a new link to `peer`. `is_new` means that the peer was not in the member list.
    pub(crate) fn on_link(&mut self, peer: &NodeId, is_new: bool) {
        self.needs_dials = true;
        if is_new {
            self.joining_peers.insert(peer.clone());
        }
    }

    /// Retains only the newly joined peers for which `keeps` returns `true`.
    pub(crate) fn retain_newcomers(&mut self, keeps: impl FnMut(&NodeId) -> bool) {
        self.joining_peers.retain(keeps);
    }

    /// Schedules a dial, because member records could not be sent to a peer that has no link.
    pub(crate) fn on_records_unsent(&mut self) {
        self.needs_dials = true;
    }

    /// Returns `true` if the full member list should be sent to `to`, whose list differs.
    ///
    /// The list is always sent to a newly joined peer, and whenever it has been stable for a round. While the
    /// list is changing, differences are expected and the broadcast is resolving them, so it is sent only
    /// periodically.
    pub(crate) fn should_send_list(&mut self, to: &NodeId, pace: Pace, now: Instant) -> bool {
        let is_due = self.joining_peers.remove(to) || self.is_quiet(pace, now) || now >= self.list_due;
        if is_due {
            self.list_due = now + pace.dial_delay().max(pace.interval) / COMPARISONS;
        }
        is_due
    }

    /// Returns `true` if a message that contains only member records may be sent to `peer` now.
    ///
    /// Otherwise the peer is deferred until `take_due_batch` returns it. Batches for all peers are sent at the
    /// same time.
    pub(crate) fn may_send_records(&mut self, peer: &NodeId, pace: Pace, now: Instant) -> bool {
        let is_due = self.batch_sent_at.is_none_or(|at| now == at || now >= at + pace.batch_window());
        if is_due {
            self.batch_sent_at = Some(now);
        } else {
            self.batched_peers.insert(peer.clone());
        }
        is_due
    }

    /// Returns the time at which the batched member records may be sent.
    pub(crate) fn batch_deadline(&self, pace: Pace) -> Option<Instant> {
        if self.batched_peers.is_empty() {
            return None;
        }
        Some(self.batch_sent_at? + pace.batch_window())
    }

    /// Removes and returns the deferred peers if their batch is due.
    pub(crate) fn take_due_batch(&mut self, pace: Pace, now: Instant) -> Set<NodeId> {
        let is_due = self.batch_deadline(pace).is_some_and(|at| now >= at);
        if is_due { core::mem::take(&mut self.batched_peers) } else { Set::new() }
    }

    /// Returns the time at which to dial the neighbours, or `None` if no dial is pending.
    pub(crate) fn dial_deadline(&self, pace: Pace, now: Instant) -> Option<Instant> {
        self.needs_dials.then(|| self.next_dial(pace, now))
    }

    /// Returns the earliest time at which the neighbours may be dialled again.
    pub(crate) fn next_dial(&self, pace: Pace, now: Instant) -> Instant {
        let least = pace.interval / DIALS_PER_ROUND;
        self.dialed_at.map_or(now, |at| at + pace.dial_delay().max(least))
    }

    /// Records that the neighbours are being dialled, together with the node's current children.
    pub(crate) fn on_dial(&mut self, children: Vec<NodeId>, now: Instant) {
        // A routine dial with no pending change must not delay the dial for the next change.
        if core::mem::take(&mut self.needs_dials) {
            self.dialed_at = Some(now);
        }
        self.children = children;
    }

    /// Returns the node's children at the time of the last dial.
    pub(crate) fn children(&self) -> &[NodeId] {
        &self.children
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn large_changing_cluster_is_throttled_except_for_joining_peers() {
        let at = |ms| Instant::ZERO + Duration::from_millis(ms);
        let pace = Pace { interval: Duration::from_secs(1), members: 1_280, overload: Duration::ZERO };
        let a = NodeId::new("a").expect("valid");
        let b = NodeId::new("b").expect("valid");
        let mut throttle = Throttle::new(at(0));
        throttle.on_link(&a, true);
        assert_eq!(throttle.dial_deadline(pace, at(5)), Some(at(5)), "the first dial is immediate");
        throttle.on_dial(Vec::new(), at(5));
        assert_eq!(throttle.dial_deadline(pace, at(6)), None);
        throttle.on_records_unsent();
        assert_eq!(throttle.dial_deadline(pace, at(6)), Some(at(10_005)));
        throttle.on_change(at(100));
        assert!(throttle.should_send_list(&a, pace, at(100)), "a joining peer always gets the list");
        assert!(!throttle.should_send_list(&a, pace, at(200)));
        assert!(throttle.should_send_list(&b, pace, at(1_100)), "nothing has changed for a round");
        assert!(throttle.may_send_records(&a, pace, at(2_000)));
        assert!(throttle.may_send_records(&b, pace, at(2_000)));
        assert!(!throttle.may_send_records(&a, pace, at(2_010)), "later records are batched");
        let due = throttle.batch_deadline(pace).expect("a batch is pending");
        assert_eq!((due, throttle.take_due_batch(pace, at(2_049)).len()), (at(2_050), 0));
        assert_eq!(throttle.take_due_batch(pace, due).len(), 1);
    }
}
