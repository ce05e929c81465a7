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

use super::data::Membership;
use super::detector::RETURNING;
use super::member::{Member, Status};
use crate::id::NodeId;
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
pub(crate) enum DeathReportVerdict {
    /// Merge the record.
    Believe,
    /// Probe the member first.
    Check,
    /// Discard the record.
    Ignore,
}

impl Membership {
    /// Decides how to handle a report from `from` that a member is down or has left.
    pub(crate) fn assess_death_report(
        &mut self,
        reported: &Member,
        from: &NodeId,
        now: Instant,
    ) -> DeathReportVerdict {
        let ours = self.list.member(&reported.id).filter(|ours| reported.precedence() > ours.precedence());
        // A member's report of its own departure is always trusted.
        let is_trusted = reported.id == *from
            || self.list.is_active(from)
                && self.death_reports.revived_at.get(from).is_none_or(|at| now.since(*at) >= RETURNING);
        if is_trusted {
            self.death_reports.marked_down_while_partitioned.remove(&reported.id);
        }
        let can_probe = self.own().role().may_suspect_members() || self.own().hubs().contains(&reported.id);
        if ours.is_none_or(|ours| !ours.status.is_active()) || !can_probe {
            return DeathReportVerdict::Believe;
        }
        let suspected_for =
            self.detector.suspicions.suspected_duration(&reported.id, reported.incarnation, now);
        let probed_at = self.death_reports.verification_probes.get(&reported.id).map(|(at, _)| *at);
        if !is_trusted {
            DeathReportVerdict::Ignore
        } else if reported.status == Status::Left
            || suspected_for >= SUSPECTED_MIN
            || self.detector.has_probe_timed_out(&reported.id)
        {
            DeathReportVerdict::Believe
        } else if probed_at.is_some_and(|at| now.since(at) < VERIFY_INTERVAL) {
            DeathReportVerdict::Ignore
        } else {
            DeathReportVerdict::Check
        }
    }

    /// Records that the member is being probed to verify the record `reported`.
    pub(crate) fn begin_death_verification(&mut self, reported: Member, now: Instant) {
        self.death_reports
            .verification_probes
            .retain(|_, (at, reported)| reported.is_some() || now.since(*at) < VERIFY_INTERVAL);
        self.death_reports.verification_probes.insert(reported.id.clone(), (now, Some(reported)));
    }

    /// Records that the member responded to a direct or an indirect probe.
    pub(crate) fn on_probe_response(&mut self, id: &NodeId) {
        self.take_unverified_death_report(id);
        self.refused_dials.0.remove(id);
    }

    /// Removes and returns the report that a probe of this member was verifying, if any.
    pub(crate) fn take_unverified_death_report(&mut self, id: &NodeId) -> Option<Member> {
        self.death_reports.verification_probes.get_mut(id)?.1.take()
    }

    /// Marks all `Down` records as unconfirmed, because this node was partitioned.
    pub(crate) fn mark_all_deaths_unconfirmed(&mut self) {
        let down = self.list.iter().filter(|member| member.status == Status::Down);
        self.death_reports.marked_down_while_partitioned = down.map(|member| member.id.clone()).collect();
    }

    /// Marks a member's `Down` record as unconfirmed, because the peer that supplied it has not confirmed it.
    pub(crate) fn mark_death_unconfirmed(&mut self, id: &NodeId) {
        if self.list.status(id) == Some(Status::Down) {
            self.death_reports.marked_down_while_partitioned.insert(id.clone());
        }
    }

    /// Removes and returns an unconfirmed `Down` record if `reported` shows the same incarnation as active.
    ///
    /// The record's tags and services are still valid, and a handshake carries none, so they are copied to
    /// `reported`.
    pub(super) fn retract_unconfirmed_death(&mut self, reported: &mut Member) -> Option<Arc<Member>> {
        if !reported.status.is_active()
            || !self.death_reports.marked_down_while_partitioned.contains(&reported.id)
        {
            return None;
        }
        let is_same = |ours: &&Member| ours.incarnation == reported.incarnation;
        let wrong = self.list.member(&reported.id).filter(is_same)?.clone();
        self.death_reports.marked_down_while_partitioned.remove(&reported.id);
        self.list.forget(&reported.id);
        reported.adopt_newer_metadata(&wrong);
        Some(Arc::new(wrong))
    }

    /// Returns `true` if this node marked the member as down while it was partitioned. Such a record must not
    /// be forwarded.
    pub(crate) fn is_death_unconfirmed(&self, id: &NodeId) -> bool {
        self.death_reports.marked_down_while_partitioned.contains(id)
    }

    /// Updates this state after the member's status or incarnation has changed.
    pub(super) fn update_death_tracking(&mut self, member: &Member, was_gone: bool, now: Instant) {
        self.death_reports.marked_down_while_partitioned.remove(&member.id);
        // A suspicion from another node does not resolve the pending probe.
        if member.status != Status::Suspect {
            self.take_unverified_death_report(&member.id);
        }
        self.death_reports.revived_at.retain(|id, at| *id != member.id && now.since(*at) < RETURNING);
        if was_gone && member.status.is_active() {
            self.death_reports.revived_at.insert(member.id.clone(), now);
        }
    }
}
