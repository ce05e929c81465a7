//! The node's counters and gauges, and the status requests that collect those of other members.

use super::{Engine, Stats};
use crate::id::NodeId;
use crate::membership::Member;
use crate::ordered::Set;
use crate::state::State;
use crate::time::{Duration, Instant};
use crate::wire::{Cause, Message, StatusReport};
use alloc::collections::BTreeMap;

/// The latest status response of each active member, with the time at which it was received.
#[derive(Debug, Clone, Default)]
pub(super) struct StatusReports(BTreeMap<NodeId, (Instant, StatusReport)>);

impl StatusReports {
    pub(super) fn forget(&mut self, id: &NodeId) {
        self.0.remove(id);
    }
}

impl<S: State> Engine<S> {
    /// Returns the engine's counters.
    pub fn stats(&self) -> &Stats {
        &self.stats
    }

    /// Returns the peers that have an established link.
    pub fn linked_peers(&self) -> Set<NodeId> {
        self.links.peers()
    }

    /// Returns the members that have an established link.
    #[doc(hidden)]
    pub fn linked_members(&self) -> impl Iterator<Item = &Member> {
        self.links.iter_peers().filter_map(|peer| self.members().member(peer))
    }

    pub(crate) fn is_linked_to(&self, peer: &NodeId) -> bool {
        !self.links.established_to(peer).is_empty()
    }

    /// Returns the number of links, including those that are not yet established.
    pub fn link_count(&self) -> u32 {
        self.links.len()
    }

    /// Returns the members with a pending probe, each with the time at which the probe started.
    #[doc(hidden)]
    pub fn unanswered(&self) -> impl Iterator<Item = (&NodeId, Instant)> {
        self.pending_probes().map(|probe| (probe.id, probe.since))
    }

    /// Returns Lifeguard's local health score. 0 is healthy, and a score of `n` multiplies the probe timeout
    /// by `n + 1`.
    pub fn local_health(&self) -> u8 {
        self.membership.detector.local_health_penalty()
    }

    /// Returns the recent delay of this node's timers if it shows that the node is short of CPU time, and otherwise zero.
    ///
    /// An overloaded node extends its timeouts and postpones optional work in proportion to this delay.
    pub fn overload_delay(&self) -> Duration {
        self.membership.detector.load.scheduling_delay()
    }

    pub(super) fn is_overloaded(&self) -> bool {
        !self.overload_delay().is_zero()
    }

    /// Returns the number of peers whose outbox is not empty.
    pub fn pending_peers(&self) -> u32 {
        self.outboxes.non_empty_count()
    }

    /// Returns `true` if a rumor or a delta is pending for any peer.
    pub fn has_pending_data(&self) -> bool {
        self.outboxes.has_updates_or_repair_batch()
    }

    /// Returns `true` if the node has left or has lost its name.
    pub fn is_stopped(&self) -> bool {
        self.lifecycle.is_stopped()
    }

    /// Returns the number of rate limiter tokens left, or `None` if there is no limit.
    pub fn tokens(&self, now: Instant) -> Option<u32> {
        self.outboxes.limiter().tokens(now)
    }

    /// Returns this node's response to a status request.
    pub fn report(&self, now: Instant) -> StatusReport {
        StatusReport {
            version: self.state.version().writes,
            store: self.state.version().hash,
            members: self.membership.list().hash(),
            active: self.membership.list().active_count(),
            known: self.membership.list().len() as u32,
            sent_messages: self.stats.sent_total().messages,
            sent_bytes: self.stats.sent_total().bytes,
            throttled: self.stats.throttled,
            tokens: self.outboxes.limiter().tokens(now),
        }
    }

    /// Returns the latest status response of each member, with the time at which it was received.
    pub fn reports(&self) -> &BTreeMap<NodeId, (Instant, StatusReport)> {
        &self.status_reports.0
    }

    /// Sends a status request to the next `count` active members, in round-robin order. The responses appear
    /// in [`reports`](Self::reports).
    pub fn request_status(&mut self, count: u32, now: Instant) {
        self.advance_time(now);
        for id in self.membership.next_status_request_targets(count) {
            self.outbox(&id).is_status_request_pending = true;
        }
    }

    /// Responds to a status request, unless this node is leaving. The sender may be leaving too, and would take a response
    /// to mean that this node has accepted its data.
    pub(super) fn on_status_request(&mut self, from: &NodeId, now: Instant) {
        if self.lifecycle.is_running() {
            self.send_control(from, Message::Report(self.report(now)), Cause::Answer);
        }
    }

    pub(super) fn on_status_report(&mut self, from: &NodeId, report: StatusReport, now: Instant) {
        self.mark_handoff_target_responsive(from);
        if report.store == self.state.version().hash {
            self.on_handoff_complete(from, now);
        }
        if self.membership.list().is_active(from) {
            self.status_reports.0.insert(from.clone(), (now, report));
        }
    }
}
