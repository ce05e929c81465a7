//! Dials members that were purged while they were down, so that a partition heals however long it lasted.
//!
//! The dial names the member, so the handshake fails if another node has taken over the address.
//!
//! A member that looks down to this node may have left, or may have been removed by an operator, while
//! this node was unreachable. Each attempt therefore also sends a query to one peer: a `Down` record whose
//! age is `PURGED`. A peer that knows that the member has left replies with a `Left` record, which ends the
//! attempts.

use crate::base::record::Record;
use crate::engine::Engine;
use crate::id::{Incarnation, NodeId};
use crate::membership::{Member, Status};
use crate::state::State;
use crate::time::Instant;
use crate::transport::limiter::Purpose;
use crate::transport::links::DialTarget;
use crate::wire::{Cause, MemberUpdate, Message};

/// The value of `MemberUpdate::gone_s` in a query about a purged member, and in the reply.
const PURGED: u32 = u32::MAX;

impl<S: State> Engine<S> {
    /// Returns the last records of the members that were purged while they were down and that this node
    /// still dials periodically. [`forget`](Self::forget) removes a member from this list on all nodes.
    pub fn purged_members(&self) -> impl Iterator<Item = &Member> {
        self.membership.redials.iter()
    }

    /// Dials at most one purged member. Called once per round.
    pub(in crate::engine) fn redial_purged_member(&mut self, now: Instant) {
        let active = self.membership.list().prober_count();
        let due = self.membership.redials.take_due(&self.config.tuning, active, &mut self.rng, now);
        let Some(member) = due else { return };
        self.dial(DialTarget::Peer(member.id.clone()), now);
        let mut peers = self.linked_gossip_partners();
        peers.retain(|peer| self.role_of(peer).may_report_on_members());
        if let Some(peer) = peers.get(self.rng.below(peers.len() as u64) as usize) {
            // The query uses incarnation 0, so that it cannot supersede the peer's record of the member.
            self.send_purged_member_record(
                peer,
                Member { incarnation: Incarnation(0), ..member },
                Cause::Return,
            );
        }
    }

    /// Applies a received record to the redial list. Returns `true` if the record must not be merged,
    /// because it is a query or a reply about a purged member.
    pub(in crate::engine) fn on_purged_member_record(
        &mut self,
        update: &MemberUpdate,
        from: &NodeId,
    ) -> bool {
        let member = &update.member;
        let is_purged = update.gone_s == PURGED;
        if member.status == Status::Left {
            self.membership.cancel_redial(member);
        } else if is_purged && let Some(incarnation) = self.membership.leave_incarnation(&member.id) {
            let left = Member { incarnation, status: Status::Left, ..member.clone() };
            self.send_purged_member_record(from, left, Cause::Answer);
        }
        is_purged
    }

    /// Sends a query or a reply, unless the rate limiter denies it. The next attempt repeats the query.
    fn send_purged_member_record(&mut self, peer: &NodeId, member: Member, cause: Cause) {
        if !self.outboxes.take_limiter_token(Purpose::Repair, self.now) {
            return;
        }
        let records = alloc::vec![Record(MemberUpdate { member, gone_s: PURGED })];
        self.send_control(peer, Message::Members { records, compare: None }, cause);
    }
}
