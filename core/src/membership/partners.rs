//! Selects the members to contact in a gossip round (random partners, some suspects and one lost member), and
//! the targets of the next status request.

use super::data::Membership;
use super::member::{ACCUSERS_MAX, Member, Status};
use crate::id::NodeId;
use crate::rng::Rng;
use crate::sort::sort;
use alloc::vec::Vec;

/// One gossip partner in this many is drawn from all members, and the rest from connected peers. This applies
/// only to strategies that keep links open.
///
/// A handshake costs more than a hundred summaries, and anti-entropy over open links finds differences just
/// as reliably. With this value an idle node dials once in ten rounds, which matches how long it keeps an
/// unused link (`link_idle_us`).
const DRAWN_FROM_ALL: u64 = 10;

/// Raises the probability of drawing a gossip partner from all members while some are suspected. The
/// probability is this factor times the suspected fraction of the cluster, and at most one half.
const SUSPECTS_COUNT: u64 = 4;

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
    /// Returns up to `count` distinct random active members other than this node.
    ///
    /// If `keeps_links` is set, most are drawn from `linked`. A client node draws only from `linked`.
    pub(crate) fn pick_gossip_partners(
        &self,
        count: u32,
        linked: &[NodeId],
        keeps_links: bool,
        rng: &mut Rng,
    ) -> Vec<NodeId> {
        let members = self.list();
        if self.own().is_client() {
            let drawn = rng.sample(linked.len() as u32, count);
            return drawn.into_iter().map(|at| linked[at as usize].clone()).collect();
        }
        // If many members are suspected, others may have failed unnoticed, because all peers that were
        // connected to them failed too.
        let suspects = self.detector.suspicions.suspects().count() as u64;
        let active = u64::from(members.prober_count());
        let mut partners = Vec::new();
        for _ in 0..if keeps_links && !linked.is_empty() { count } else { 0 } {
            if rng.below(DRAWN_FROM_ALL) > 0
                && rng.below(active) >= (suspects * SUSPECTS_COUNT).min(active / 2)
            {
                partners.push(linked[rng.below(linked.len() as u64) as usize].clone());
            }
        }
        partners.extend(self.sample_ring_members(count - partners.len() as u32, rng));
        sort(&mut partners);
        partners.dedup();
        partners
    }

    /// Returns up to `count` distinct random members of the ring, other than this node.
    fn sample_ring_members(&self, count: u32, rng: &mut Rng) -> Vec<NodeId> {
        let members = self.list();
        let own = members.tree_position(&self.own_id);
        let others = members.tree_count() - u32::from(own.is_some());
        let drawn = rng.sample(others, count);
        let positions = drawn.into_iter().map(|at| at + u32::from(own.is_some_and(|own| at >= own)));
        positions.filter_map(|at| members.tree_at(at)).map(|member| member.id.clone()).collect()
    }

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
