//! Makes a running member supersede a record that only this node has, without a link to that member.
//!
//! A member normally learns of such a record in a handshake, and refutes it. An outbound-only node has no handshake with
//! most members. If a peer reports the member as alive, this node therefore responds with a suspicion in the incarnation
//! that the member must exceed. The peer broadcasts the suspicion. A running member refutes it, and a stopped member
//! never becomes active on this node.

use crate::base::record::Record;
use crate::engine::Engine;
use crate::id::{Incarnation, NodeId};
use crate::membership::{Member, Status};
use crate::state::State;
use crate::transport::limiter::Purpose;
use crate::wire::{Cause, MemberUpdate, Message};
use core::cmp::Ordering;

impl<S: State> Engine<S> {
    /// Responds with a suspicion if this node cannot accept a peer's report that a member is alive. If the rate limiter
    /// denies that, the next comparison of the member lists repeats the report.
    pub(in crate::engine) fn challenge_outdated_report(&mut self, reported: &Member, from: &NodeId) {
        if reported.status != Status::Alive || !self.lifecycle.is_running() {
            return;
        }
        let Some(incarnation) = self.incarnation_to_exceed(reported) else { return };
        if self.links.preferred(&reported.id).is_some()
            || !self.outboxes.take_limiter_token(Purpose::Repair, self.now)
        {
            return;
        }
        let accusers = alloc::vec![self.config.id.clone()];
        let member = Member { incarnation, status: Status::Suspect, accusers, ..reported.clone() };
        let records = alloc::vec![Record(MemberUpdate { member, gone_s: 0 })];
        self.send_control(from, Message::Members { records, compare: None }, Cause::Correction);
    }

    /// Returns the incarnation of the record that overrides `reported`, if gossip does not carry that record.
    fn incarnation_to_exceed(&self, reported: &Member) -> Option<Incarnation> {
        if let Some(ours) = self.membership.list().member(&reported.id) {
            // The member has restarted, and none of its peers knew the last incarnation of its previous generation.
            let has_restarted_lower =
                ours.incarnation > reported.incarnation && self.has_restarted_since(ours, reported);
            let is_withheld = has_restarted_lower && self.membership.is_death_unconfirmed(&ours.id);
            return is_withheld.then_some(ours.incarnation);
        }
        if !self.is_outbound_only() && !reported.is_outbound_only() {
            return None;
        }
        let purged = self.membership.purged_incarnation(&reported.id)?;
        (purged >= reported.incarnation).then_some(purged)
    }

    fn has_restarted_since(&self, ours: &Member, reported: &Member) -> bool {
        match reported.generation.cmp(&ours.generation) {
            Ordering::Greater => true,
            Ordering::Equal => false,
            // A lower generation is normally outdated. If it is still reported when gossip has settled, the member has
            // restarted after its clock was set back.
            Ordering::Less => self.broadcast.throttle.is_member_list_stable(self.throttle_inputs(), self.now),
        }
    }
}
