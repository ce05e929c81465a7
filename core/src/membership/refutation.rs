//! Handles records that other nodes have about this node: refutes false suspicions and resolves name
//! conflicts.
//!
//! If two members have the same name, the one whose process started earlier keeps it, according to the nodes'
//! own clocks. The lesser address breaks a tie. The other node stops and reports the reason.
//! (`engine::name_conflict` handles a conflict between a member and a joining node.)
//!
//! A conflicting record may only be stale, so it is first refuted once. Only a record that supersedes this
//! refutation proves that another node is alive. A node that restarts at a new address is therefore not
//! stopped by its own old record, and a second node that is started by mistake does not displace the first.
//!
//! There is one exception. If a node was unreachable for long enough to be marked as down, for example
//! because its machine was suspended, it yields to a node that started later, which is assumed to be its
//! replacement.

use super::data::Membership;
use super::member::{Member, Status};
use crate::config::Tuning;
use crate::id::Incarnation;
use crate::time::Instant;

/// The result of receiving a record about this node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum OwnRecordVerdict {
    /// The record contains nothing new.
    Known,
    /// Another node has the same name and keeps it.
    Lost,
    /// This node refutes the record.
    Refuted {
        /// The incarnation of the refutation.
        by: Incarnation,
        /// Whether the record was about this node's current generation, which makes it a false suspicion.
        was_wronged: bool,
    },
}

impl Membership {
    /// Decides how to respond to a received record about this node.
    pub(crate) fn assess_record_about_self(
        &mut self,
        record: &Member,
        tuning: &Tuning,
        now: Instant,
    ) -> OwnRecordVerdict {
        let own = self.own();
        if record.precedence() <= own.precedence() {
            return OwnRecordVerdict::Known;
        }
        // Only one node can listen at an address, so a record with this node's address describes this node.
        // Client nodes have no address, so their records may always describe another node.
        let is_elsewhere = record.address.is_none() || record.address != own.address;
        let is_other = record.generation != own.generation && is_elsewhere;
        let is_inactive = matches!(record.status, Status::Down | Status::Left);
        if is_other && !is_inactive && self.has_lost_name_conflict(record, tuning, now) {
            return OwnRecordVerdict::Lost;
        }
        let was_wronged = !is_other && record.generation == own.generation;
        let by = record.incarnation.next();
        if is_other {
            self.name_claim_refuted_with = Some(by);
        } else if was_wronged {
            // A false suspicion suggests that this node is slow (Lifeguard).
            self.detector.worsen_local_health(1, tuning);
        }
        OwnRecordVerdict::Refuted { by, was_wronged }
    }

    fn has_lost_name_conflict(&self, record: &Member, tuning: &Tuning, now: Instant) -> bool {
        let own = self.own();
        let is_later = (own.generation, &own.address) > (record.generation, &record.address);
        if !is_later && self.detector.was_recently_isolated(tuning, now) {
            return true;
        }
        is_later && self.name_claim_refuted_with.is_some_and(|claimed| record.incarnation > claimed)
    }

    /// Returns this node's record with the given incarnation and without any suspicion.
    pub(crate) fn own_record_with_incarnation(&self, incarnation: Incarnation) -> Member {
        let own = self.own().clone();
        let status = if own.status == Status::Joining { Status::Joining } else { Status::Alive };
        Member { incarnation, status, accusers: Default::default(), ..own }
    }
}
