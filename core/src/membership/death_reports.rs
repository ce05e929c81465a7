//! Decides whether to believe another node's report that a member is down.
//!
//! The reporter may have been partitioned, and may have marked every member that it could not reach as down.
//! A report is therefore accepted directly only by a node that has already suspected the member for long
//! enough to receive a refutation. Other nodes probe the member first.
//!
//! A node that was partitioned treats its own `Down` records as doubtful. It does not forward them, and it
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
    checked: Map<NodeId, (Instant, Option<Member>)>,
    /// When each member that was down or had left became active again.
    returned: Map<NodeId, Instant>,
    /// Members that this node marked as down while it was partitioned, and that may be alive.
    doubted: Set<NodeId>,
}

impl Membership {
    /// Decides how to handle a report from `from` that a member is down or has left.
    pub(crate) fn assess_report(&mut self, told: &Member, from: &NodeId, now: Instant) -> Verdict {
        let ours = self.list.member(&told.id).filter(|ours| told.standing() > ours.standing());
        // A member's report of its own departure is always trusted.
        let is_trusted = told.id == *from
            || self.list.is_active(from)
                && self.deaths.returned.get(from).is_none_or(|at| now.since(*at) >= RETURNING);
        if is_trusted {
            self.deaths.doubted.remove(&told.id);
        }
        let can_probe = !self.own().is_client() || self.own().hubs().contains(&told.id);
        if ours.is_none_or(|ours| !ours.status.is_active()) || !can_probe {
            return Verdict::Believe;
        }
        let suspected_for = self.detector.suspicions.lasted(&told.id, told.incarnation, now);
        let asked_at = self.deaths.checked.get(&told.id).map(|(at, _)| *at);
        if !is_trusted {
            Verdict::Ignore
        } else if told.status == Status::Left
            || suspected_for >= SUSPECTED_MIN
            || self.detector.has_failed(&told.id)
        {
            Verdict::Believe
        } else if asked_at.is_some_and(|at| now.since(at) < VERIFY_INTERVAL) {
            Verdict::Ignore
        } else {
            Verdict::Check
        }
    }

    /// Records that the member is being probed to verify the report `told`.
    pub(crate) fn check_death(&mut self, told: Member, now: Instant) {
        self.deaths.checked.retain(|_, (at, told)| told.is_some() || now.since(*at) < VERIFY_INTERVAL);
        self.deaths.checked.insert(told.id.clone(), (now, Some(told)));
    }

    /// Records that the member responded to a direct or an indirect probe.
    pub(crate) fn on_answer(&mut self, id: &NodeId) {
        self.take_death(id);
        self.refused.0.remove(id);
    }

    /// Removes and returns the report that a probe of this member was verifying, if any.
    pub(crate) fn take_death(&mut self, id: &NodeId) -> Option<Member> {
        self.deaths.checked.get_mut(id)?.1.take()
    }

    /// Marks all `Down` records as doubtful, because this node was partitioned.
    pub(crate) fn doubt_deaths(&mut self) {
        let down = self.list.iter().filter(|member| member.status == Status::Down);
        self.deaths.doubted = down.map(|member| member.id.clone()).collect();
    }

    /// Marks a member's `Down` record as doubtful, because the peer that supplied it doubts it.
    pub(crate) fn doubt_death(&mut self, id: &NodeId) {
        if self.list.status(id) == Some(Status::Down) {
            self.deaths.doubted.insert(id.clone());
        }
    }

    /// Removes and returns a doubtful `Down` record if `told` reports the same incarnation as active.
    ///
    /// The record's tags and services are still valid, and a handshake carries none, so they are copied to
    /// `told`.
    pub(super) fn take_back(&mut self, told: &mut Member) -> Option<Arc<Member>> {
        if !told.status.is_active() || !self.deaths.doubted.contains(&told.id) {
            return None;
        }
        let is_same = |ours: &&Member| ours.incarnation == told.incarnation;
        let wrong = self.list.member(&told.id).filter(is_same)?.clone();
        self.deaths.doubted.remove(&told.id);
        self.list.forget(&told.id);
        told.join_metadata(&wrong);
        Some(Arc::new(wrong))
    }

    /// Returns `true` if this node marked the member as down while it was partitioned. Such a record must not
    /// be forwarded.
    pub(crate) fn is_doubted(&self, id: &NodeId) -> bool {
        self.deaths.doubted.contains(id)
    }

    /// Updates this state after the member's status or incarnation has changed.
    pub(super) fn note_death(&mut self, member: &Member, was_gone: bool, now: Instant) {
        self.deaths.doubted.remove(&member.id);
        // A suspicion from another node does not resolve the pending probe.
        if member.status != Status::Suspect {
            self.take_death(&member.id);
        }
        self.deaths.returned.retain(|id, at| *id != member.id && now.since(*at) < RETURNING);
        if was_gone && member.status.is_active() {
            self.deaths.returned.insert(member.id.clone(), now);
        }
    }
}
