//! Fast failure detection for members whose address refuses connections.
//!
//! When a process dies, its host still responds with "connection refused". That reveals the failure within a
//! second, long before a timeout would. A restart looks the same for a moment, and a firewall or proxy can
//! look the same permanently. The address is therefore retried for a while, and several members must confirm
//! the refusal. Members that refuse connections themselves are not expected to confirm it, so the detection
//! also works if most of a cluster crashes.

use super::data::Membership;
use super::member::{Member, Status};
use crate::config::EngineConfig;
use crate::id::NodeId;
use crate::time::{Duration, Instant};
use alloc::vec::Vec;

/// How long an address must refuse connections before its member is marked as down. Longer than a typical
/// restart.
const REFUSED_MIN: Duration = Duration::from_millis(900);

/// Interval between dials during that time.
pub(crate) const TRY_EVERY: Duration = Duration::from_millis(225);

/// Number of members that must confirm the refusal, if that many have survived. A firewall between two
/// nodes is then not enough.
pub(crate) const CONFIRMERS: usize = 3;

impl Membership {
    /// Returns `true` if a refused connection counts as evidence that the member is down.
    ///
    /// It does not count if the member has an extended probe timeout, for example after refuting a suspicion,
    /// because something between the nodes is then the likely cause.
    pub(crate) fn is_refused_dial_crash_evidence(&self, id: &NodeId, config: &EngineConfig) -> bool {
        config.crash_detection.trusts_refused_connections(&config.tuning)
            && self.own().role().may_suspect_members()
            && self.list.is_active(id)
            && !self.detector.has_extended_timeout(id)
    }

    /// Records a refused connection. Returns `true` if the refusals have lasted long enough and enough
    /// members confirm them.
    pub(crate) fn on_refused_dial(&mut self, id: &NodeId, now: Instant) -> bool {
        let (since, again_at) = self.refused_dials.0.or_insert_with(id.clone(), || (now, now));
        *again_at = now + TRY_EVERY;
        let has_lasted = now.since(*since) >= REFUSED_MIN;
        let is_confirmed = |member: &Member| {
            member.accusers.len() >= CONFIRMERS || self.potential_confirmers(member).next().is_none()
        };
        has_lasted && self.list.member(id).is_some_and(is_confirmed)
    }

    /// Returns `true` if a suspect has refused this node's connections.
    pub(crate) fn refuses_dials(&self, id: &NodeId) -> bool {
        self.refused_dials.0.contains_key(id)
    }

    /// Returns the members that could still confirm the suspicion of `suspect`: those on the ring that have not
    /// done so and do not refuse connections themselves.
    pub(crate) fn potential_confirmers<'a>(
        &'a self,
        suspect: &'a Member,
    ) -> impl Iterator<Item = &'a NodeId> {
        let ring = self.list.iter().filter(|member| member.is_in_tree()).map(|member| &member.id);
        ring.filter(|id| **id != suspect.id && !suspect.accusers.contains(id) && !self.refuses_dials(id))
    }

    /// Returns the members that are due to be dialled again, and schedules their next dial.
    pub(crate) fn take_refusing_members_to_redial(&mut self, now: Instant) -> Vec<NodeId> {
        let due = self.refused_dials.0.iter_mut().filter(|(_, (_, again_at))| now >= *again_at);
        let due = due.map(|(id, (_, again_at))| {
            *again_at = now + TRY_EVERY;
            id.clone()
        });
        due.collect()
    }

    /// Returns the time of the next such dial.
    pub(crate) fn refused_redial_deadline(&self) -> Option<Instant> {
        self.refused_dials.0.values().map(|(_, again_at)| *again_at).min()
    }

    /// Stops tracking a member that is no longer suspected.
    pub(super) fn clear_refusals_unless_suspect(&mut self, member: &Member) {
        if member.status != Status::Suspect {
            self.refused_dials.0.remove(&member.id);
        }
    }
}
