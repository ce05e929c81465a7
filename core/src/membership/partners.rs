//! Selects the members to probe in a gossip round (some suspects and one lost member), and the targets of the next
//! status request.

use super::data::Membership;
use super::member::{ACCUSERS_MAX, Member, Status};
use crate::id::NodeId;
use crate::rng::Rng;
use alloc::vec::Vec;

/// Average number of members that dial each down member in a round, so that a member that has come back is
/// usually found within one round.
const LOST_PROBERS: u64 = 4;

/// Average number of members that probe each suspect in a round. It is twice the number of accusers that
/// count, because some probes may be lost.
const PROBERS_PER_SUSPECT: u64 = 2 * ACCUSERS_MAX as u64;

/// Maximum number of suspects that one node probes in a round. Each probe may need a new link.
const SUSPECTS_PROBED_MAX: u64 = 4;

/// One round in this many tries a member that has left instead of one that is down. Members that left are
/// less likely to return.
const LEFT_TRIED_EVERY: u64 = 8;

impl Membership {
    /// Returns a member to dial that is down or, occasionally, one that has left. Returns `None` in most
    /// rounds.
    ///
    /// This heals partitions, and finds members that were wrongly marked as down or that restarted without
    /// knowing a live peer.
    pub(crate) fn pick_lost_member(&self, round: u64, rng: &mut Rng) -> Option<NodeId> {
        let wanted = if round.is_multiple_of(LEFT_TRIED_EVERY) { Status::Left } else { Status::Down };
        let lost = self.list().not_alive().filter(|member| member.status == wanted && !member.is_client());
        let lost: Vec<&NodeId> = lost.map(|member| &member.id).collect();
        let pick = rng.below(lost.len() as u64) as usize;
        let is_due = rng.below(u64::from(self.list().prober_count())) < lost.len() as u64 * LOST_PROBERS;
        if !is_due {
            return None;
        }
        lost.get(pick).map(|id| (*id).clone())
    }

    /// Returns a random sample of the suspects that still need confirmations.
    ///
    /// A few members probe each suspect in every round, so a suspicion is soon confirmed or refuted
    /// regardless of which nodes are connected to the suspect.
    pub(crate) fn suspects_to_probe(&self, rng: &mut Rng) -> Vec<NodeId> {
        let doubted = |member: &&Member| {
            member.status == Status::Suspect
                && member.accusers.len() < ACCUSERS_MAX
                && !member.is_client()
                && !member.accusers.contains(&self.own_id)
        };
        let suspects: Vec<&NodeId> =
            self.list().not_alive().filter(doubted).map(|member| &member.id).collect();
        // This node's share of the probes that the whole cluster should send.
        let active = u64::from(self.list().prober_count());
        let share = suspects.len() as u64 * PROBERS_PER_SUSPECT + rng.below(active);
        let count = (share / active).min(SUSPECTS_PROBED_MAX) as u32;
        let drawn = rng.sample(suspects.len() as u32, count);
        drawn.into_iter().map(|at| suspects[at as usize].clone()).collect()
    }

    /// Returns the next `count` active members to send a status request to, in round-robin order.
    pub(crate) fn next_status_request_targets(&mut self, count: u32) -> Vec<NodeId> {
        let others = self.list.iter().filter(|member| member.status.is_active());
        let others: Vec<&NodeId> = others.map(|member| &member.id).filter(|id| **id != self.own_id).collect();
        let start = match &self.last_status_request_target {
            Some(last) => others.iter().position(|id| *id > last).unwrap_or(0),
            None => 0,
        };
        let turn = others[start..].iter().chain(&others[..start]);
        let ids: Vec<NodeId> = turn.take(count as usize).map(|id| (*id).clone()).collect();
        self.last_status_request_target = ids.last().cloned();
        ids
    }
}
