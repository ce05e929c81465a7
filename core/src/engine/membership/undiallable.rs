//! Notices members that are alive but cannot be dialled, for example because they advertise a private address behind NAT.
//!
//! Broadcasts then have gaps. This node and its peers therefore also announce each write on all of their links, and a
//! node that fetches an announced write announces it in turn. That is slower than a broadcast, so the driver is notified.

use crate::engine::{Engine, Notice};
use crate::id::{Generation, NodeId};
use crate::membership::Status;
use crate::ordered::Map;
use crate::state::State;
use crate::time::Instant;
use crate::wire::{Cause, Message};
use alloc::vec::Vec;

/// Number of probe periods for which dials must fail. A member that had stopped would be suspected by then.
const FAILING_PERIODS_MIN: u64 = 8;

/// Number of rounds after which a member that is no longer dialled is forgotten.
const REMEMBERED_ROUNDS: u64 = 30;

/// Number of rounds that a dial has to resolve a dispute about a failure.
const DISPUTE_ROUNDS: u64 = 2;

/// Number of rounds between the reports with which a node makes its peers announce all writes.
const REPORT_ROUNDS: u64 = 16;

/// The evidence that members are alive, but cannot be dialled.
#[derive(Debug, Clone, Default)]
pub(in crate::engine) struct Undiallable {
    failed_dials: Map<NodeId, FailedDials>,
    /// Down members that a peer lists as alive, each with the round from which a peer is asked to probe it.
    disputed_death_probe_rounds: Map<NodeId, u64>,
}

impl Undiallable {
    pub(in crate::engine) fn on_link_up(&mut self, peer: &NodeId) {
        self.failed_dials.remove(peer);
    }
}

/// The dials of one member that have failed since it last had a link.
#[derive(Debug, Clone)]
struct FailedDials {
    member_generation: Generation,
    first_at: Instant,
    last_at: Instant,
    last_failure_round: u64,
    is_reported_undiallable: bool,
}

impl<S: State> Engine<S> {
    /// Returns the members that are alive, but that this node has been unable to dial for several probe periods.
    pub fn undiallable_members(&self) -> impl Iterator<Item = &NodeId> {
        self.undiallable
            .failed_dials
            .iter()
            .filter(|(_, dials)| dials.is_reported_undiallable)
            .map(|(id, _)| id)
    }

    /// Records that a dial failed, or reached another node.
    pub(in crate::engine) fn on_failed_dial(&mut self, id: &NodeId, now: Instant) {
        let Some(member) = self.membership.list().member(id) else { return };
        if !self.role().is_diallable() || self.is_overloaded() || member.status != Status::Alive {
            return;
        }
        let first = FailedDials {
            member_generation: member.generation,
            first_at: now,
            last_at: now,
            last_failure_round: 0,
            is_reported_undiallable: false,
        };
        let dials = self.undiallable.failed_dials.or_insert_with(id.clone(), || first);
        dials.last_at = now;
        dials.last_failure_round = self.stats.rounds;
    }

    /// Asks a peer to probe a member that it lists as alive and this node as down, if dialling the member has not
    /// resolved that dispute.
    pub(in crate::engine) fn verify_death_through_peer(&mut self, id: &NodeId, peer: &NodeId) {
        let round = self.stats.rounds;
        let next_round = self
            .undiallable
            .disputed_death_probe_rounds
            .or_insert_with(id.clone(), || round + DISPUTE_ROUNDS);
        if round >= *next_round {
            *next_round = round + 1;
            self.send_control(peer, Message::ProbeRequest { target: id.clone() }, Cause::Indirect);
        }
    }

    /// Handles a successful indirect probe. If the member's failure is disputed, the next report revives it.
    pub(in crate::engine) fn settle_disputed_death(&mut self, id: &NodeId) {
        if self.undiallable.disputed_death_probe_rounds.remove(id).is_some() {
            self.membership.mark_death_unconfirmed(id);
        }
    }

    /// Updates the set of undiallable members. Called once per round.
    pub(in crate::engine) fn update_undiallable_members(&mut self, now: Instant) {
        self.undiallable
            .disputed_death_probe_rounds
            .retain(|id, _| self.membership.list().status(id) == Some(Status::Down));
        let is_first_report = self.undiallable_members().next().is_none();
        let mut notices = Vec::new();
        self.undiallable.failed_dials.retain(|id, dials| {
            let Some(member) = self.membership.list().member(id) else { return false };
            let Some(address) = &member.address else { return false };
            if !member.status.is_active() || member.generation != dials.member_generation {
                return false;
            }
            // Sites often use the same private addresses. Such a member is not dialled again.
            if self.links.is_address_reused(id, &member.address) {
                dials.last_at = now;
                dials.last_failure_round = self.stats.rounds;
            }
            let has_lasted =
                dials.last_at.since(dials.first_at) >= self.config.tuning.probe_us * FAILING_PERIODS_MIN;
            if has_lasted && !dials.is_reported_undiallable && member.status == Status::Alive {
                dials.is_reported_undiallable = true;
                notices.push(Notice::Undiallable { member: id.clone(), address: address.clone() });
            }
            self.stats.rounds - dials.last_failure_round < REMEMBERED_ROUNDS
        });
        for notice in notices {
            self.queue_notice(notice);
        }
        if self.undiallable_members().next().is_some() && self.config.tuning.strategy.is_eager() {
            self.start_announcing_all_writes();
            if is_first_report || self.stats.rounds.is_multiple_of(REPORT_ROUNDS) {
                for peer in self.linked_gossip_partners() {
                    self.outbox(&peer).must_report_rumor_loss = true;
                }
            }
        }
    }

    /// Announces all writes until a few reports have failed to arrive.
    pub(in crate::engine) fn start_announcing_all_writes(&mut self) {
        if self.role().is_diallable() {
            self.broadcast.may_miss_members_until =
                self.now + self.config.tuning.interval_us * (3 * REPORT_ROUNDS);
        }
    }
}
