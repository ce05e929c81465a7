//! Decides whether to believe another node's report that a member is down.
//!
//! The reporter may have been partitioned, and may have marked every member that it could not reach as down.
//! A report is therefore accepted directly only by a node that has already suspected the member for long
//! enough to receive a refutation. Other nodes probe the member first.
//!
//! A node that was partitioned treats its own `Down` records as unconfirmed. It does not forward them, and it
//! drops one as soon as a peer reports the member as alive. Other nodes ignore its reports until it has been
//! back for a while. Only `engine::down_members` passes such a record on, to nodes that do not list the member as
//! active.

use super::Membership;
use super::detector::RETURNING;
use super::member::{Member, Status};
use crate::id::NodeId;
use crate::ordered::{Map, Set};
use crate::time::{Duration, Instant};
use alloc::sync::Arc;

/// How long this node must have suspected a member before it accepts a report that the member is down. A
/// refutation normally arrives sooner.
const SUSPECTED_MIN: Duration = Duration::from_millis(500);

/// Minimum interval between two probes that verify reports about one member: several round trips.
///
/// When a partition heals, every response can carry such reports. Without this limit, each report would cause
/// a probe, and each probe another response.
const VERIFY_INTERVAL: Duration = Duration::from_millis(500);

/// How to handle a report that a member is down or has left.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Verdict {
    /// Merge the record.
    Believe,
    /// Probe the member first.
    Check,
    /// Discard the record.
    Ignore,
}

/// State for verifying reports that members are down.
#[derive(Debug, Clone, Default)]
pub(super) struct Deaths {
    /// When each reported member was probed, and the reported record until the probe is resolved.
    verifications: Map<NodeId, (Instant, Option<Member>)>,
    /// When each member that was down or had left became active again.
    revived_at: Map<NodeId, Instant>,
    /// Members that this node marked as down while it was partitioned, and that may be alive.
    unconfirmed: Set<NodeId>,
}

impl Membership {
    /// Decides how to handle a report from `from` that a member is down or has left.
    pub(crate) fn assess_report(&mut self, reported: &Member, from: &NodeId, now: Instant) -> Verdict {
        let ours = self.list.member(&reported.id).filter(|ours| reported.standing() > ours.standing());
        // A member's report of its own departure is always trusted.
        let is_trusted = reported.id == *from
            || self.list.is_active(from)
                && self.deaths.revived_at.get(from).is_none_or(|at| now.since(*at) >= RETURNING);
        if is_trusted {
            self.deaths.unconfirmed.remove(&reported.id);
        }
        let can_probe = !self.own().is_client() || self.own().hubs().contains(&reported.id);
        if ours.is_none_or(|ours| !ours.status.is_active()) || !can_probe {
            return Verdict::Believe;
        }
        let suspected_for =
            self.detector.suspicions.suspected_duration(&reported.id, reported.incarnation, now);
        let probed_at = self.deaths.verifications.get(&reported.id).map(|(at, _)| *at);
        if !is_trusted {
            Verdict::Ignore
        } else if reported.status == Status::Left
            || suspected_for >= SUSPECTED_MIN
            || self.detector.has_failed(&reported.id)
        {
            Verdict::Believe
        } else if probed_at.is_some_and(|at| now.since(at) < VERIFY_INTERVAL) {
            Verdict::Ignore
        } else {
            Verdict::Check
        }
    }

    /// Records that the member is being probed to verify the record `reported`.
    pub(crate) fn check_death(&mut self, reported: Member, now: Instant) {
        self.deaths
            .verifications
            .retain(|_, (at, reported)| reported.is_some() || now.since(*at) < VERIFY_INTERVAL);
        self.deaths.verifications.insert(reported.id.clone(), (now, Some(reported)));
    }

    /// Records that the member responded to a direct or an indirect probe.
    pub(crate) fn on_answer(&mut self, id: &NodeId) {
        self.take_death(id);
        self.refused_dials.0.remove(id);
    }

    /// Removes and returns the report that a probe of this member was verifying, if any.
    pub(crate) fn take_death(&mut self, id: &NodeId) -> Option<Member> {
        self.deaths.verifications.get_mut(id)?.1.take()
    }

    /// Marks all `Down` records as unconfirmed, because this node was partitioned.
    pub(crate) fn mark_all_deaths_unconfirmed(&mut self) {
        let down = self.list.iter().filter(|member| member.status == Status::Down);
        self.deaths.unconfirmed = down.map(|member| member.id.clone()).collect();
    }

    /// Marks a member's `Down` record as unconfirmed, because the peer that supplied it has not confirmed it.
    pub(crate) fn mark_death_unconfirmed(&mut self, id: &NodeId) {
        if self.list.status(id) == Some(Status::Down) {
            self.deaths.unconfirmed.insert(id.clone());
        }
    }

    /// Removes and returns an unconfirmed `Down` record if `reported` shows the same incarnation as active.
    ///
    /// The record's tags and services are still valid, and a handshake carries none, so they are copied to
    /// `reported`.
    pub(super) fn retract_unconfirmed_death(&mut self, reported: &mut Member) -> Option<Arc<Member>> {
        if !reported.status.is_active() || !self.deaths.unconfirmed.contains(&reported.id) {
            return None;
        }
        let is_same = |ours: &&Member| ours.incarnation == reported.incarnation;
        let wrong = self.list.member(&reported.id).filter(is_same)?.clone();
        self.deaths.unconfirmed.remove(&reported.id);
        self.list.forget(&reported.id);
        reported.join_metadata(&wrong);
        Some(Arc::new(wrong))
    }

    /// Returns `true` if this node marked the member as down while it was partitioned. Such a record must not
    /// be forwarded.
    pub(crate) fn is_death_unconfirmed(&self, id: &NodeId) -> bool {
        self.deaths.unconfirmed.contains(id)
    }

    /// Updates this state after the member's status or incarnation has changed.
    pub(super) fn note_death(&mut self, member: &Member, was_gone: bool, now: Instant) {
        self.deaths.unconfirmed.remove(&member.id);
        // A suspicion from another node does not resolve the pending probe.
        if member.status != Status::Suspect {
            self.take_death(&member.id);
        }
        self.deaths.revived_at.retain(|id, at| *id != member.id && now.since(*at) < RETURNING);
        if was_gone && member.status.is_active() {
            self.deaths.revived_at.insert(member.id.clone(), now);
        }
    }
}
