//! The per-peer send queue.
//!
//! An outbox records pending work instead of encoded messages, and the engine builds each message at send
//! time. If a peer cannot be sent to, because its link is down or busy or the rate limit is reached, pending
//! items are coalesced. Memory use therefore stays small, and the peer eventually receives current data.

use super::PendingInstances;
use super::lists::ListSyncStep;
use crate::broadcast::{AssignedRange, NEWS_MAX, ranges};
use crate::config::Mode;
use crate::id::NodeId;
use crate::ordered::Map;
use crate::state::{Part, State, WriteId};
use crate::time::Instant;
use crate::transport::limiter::Purpose;
use crate::wire::Cause;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;

/// A pending summary message.
#[derive(Debug, Clone, Copy)]
pub(crate) struct PendingSummary {
    /// Whether to include the state hash. Without it, the peer only responds and compares member lists.
    pub(crate) store: bool,
    pub(crate) cause: Cause,
}

impl PendingSummary {
    /// Returns `true` if a missing response counts as a failed probe. Summaries with other causes are sent in
    /// bursts and may be lost together.
    fn probes(self) -> bool {
        matches!(self.cause, Cause::Round | Cause::Reconnect | Cause::Silence)
    }
}

/// A pending response to the peer's digest `peer_digest`. `push` sends the writes that the peer is missing, and
/// `pull` sends this node's digest.
#[derive(Debug, Clone)]
pub(crate) struct PendingDelta<S: State> {
    pub(crate) peer_digest: S::Digest,
    pub(crate) push: bool,
    pub(crate) pull: bool,
}

/// Pending updates, coalesced into one delta.
#[derive(Debug, Clone)]
struct PendingUpdates<S: State> {
    /// The time to which the remaining TTLs in `part` refer.
    at: Instant,
    part: Part<S::Delta>,
    /// The end of the peer's forwarding range, or `None` if no range is assigned.
    until: Option<NodeId>,
}

/// All pending work for one peer.
#[derive(Debug, Clone)]
pub(crate) struct Outbox<S: State> {
    summary: Option<PendingSummary>,
    /// Whether the pending summary also serves as a probe.
    is_probe: bool,
    pub(crate) digest: Option<Mode>,
    pub(crate) delta: Option<PendingDelta<S>>,
    pub(crate) members: BTreeMap<NodeId, Cause>,
    /// The next step of the member list comparison.
    pub(crate) list: Option<ListSyncStep>,
    pub(crate) instances: PendingInstances,
    updates: Option<PendingUpdates<S>>,
    /// The end of the peer's forwarding range for the records in `members`.
    pub(crate) members_until: Option<NodeId>,
    /// The IDs of writes to announce without their contents.
    pub(crate) announce: Vec<WriteId>,
    /// Whether to notify the peer that a rumor was lost.
    pub(crate) loss: bool,
    /// The IDs of announced writes to request from the peer.
    pub(crate) graft: Vec<WriteId>,
    pub(crate) survey: bool,
    /// Whether to request an acknowledgement of this node's writes.
    pub(crate) ack_request: bool,
    /// The kind of rate-limiter token that this outbox is waiting for, if any.
    pub(super) blocked: Option<Purpose>,
}

impl<S: State> Default for Outbox<S> {
    fn default() -> Self {
        Self {
            summary: None,
            is_probe: false,
            digest: None,
            delta: None,
            members: BTreeMap::new(),
            list: None,
            instances: PendingInstances::default(),
            updates: None,
            members_until: None,
            announce: Vec::new(),
            loss: false,
            graft: Vec::new(),
            survey: false,
            ack_request: false,
            blocked: None,
        }
    }
}

impl<S: State> Outbox<S> {
    pub(crate) fn is_empty(&self) -> bool {
        !self.has_repair() && !self.has_eager() && !self.survey
    }

    /// Queues a summary. A summary with the state hash supersedes one without it.
    pub(crate) fn queue_summary(&mut self, summary: PendingSummary) {
        self.is_probe |= summary.probes();
        match &mut self.summary {
            Some(waiting) if waiting.store || !summary.store => {}
            waiting => *waiting = Some(summary),
        }
    }

    /// Queues an update, and coalesces it with any pending updates.
    ///
    /// `range` is this peer's forwarding range, if it has been assigned one.
    pub(crate) fn push(&mut self, more: &Part<S::Delta>, range: Option<&AssignedRange>, now: Instant) {
        let Some(PendingUpdates { at, part, until: waiting }) = &mut self.updates else {
            let until = range.map(|range| range.until.clone());
            self.updates = Some(PendingUpdates { at: now, part: more.clone(), until });
            return;
        };
        S::join(&mut part.delta, now.since(*at), Some(more.delta.clone()));
        part.writes.extend(&more.writes);
        *at = now;
        // The coalesced update gets the larger range, or no range if either update has none.
        *waiting = match (waiting.take(), range) {
            (Some(until), Some(range)) => Some(ranges::farther_clockwise(&range.peer, until, &range.until)),
            _ => None,
        };
    }

    /// Queues member records for broadcast. `range` has the same meaning as in `push`.
    ///
    /// `patchable` contains the members of which only the instance list has changed, each with its previous
    /// version. A patch can replace their record, unless the record is already pending.
    pub(crate) fn queue_members(
        &mut self,
        ids: &[NodeId],
        patchable: &Map<NodeId, u64>,
        range: Option<&AssignedRange>,
    ) {
        for id in ids {
            match patchable.get(id) {
                Some(_) if self.members.contains_key(id) => None,
                Some(since) => self.instances.broadcasts.insert(id.clone(), *since),
                None => self.instances.broadcasts.remove(id),
            };
        }
        self.members.extend(ids.iter().map(|id| (id.clone(), Cause::Tree)));
        if let Some(AssignedRange { peer, until }) = range {
            let waiting = self.members_until.take().unwrap_or_else(|| until.clone());
            self.members_until = Some(ranges::farther_clockwise(peer, waiting, until));
        }
    }

    /// Removes and returns the pending summary.
    pub(crate) fn take_summary(&mut self) -> Option<PendingSummary> {
        self.is_probe = false;
        self.summary.take()
    }

    /// Removes and returns the pending updates and their range end. The time spent in the queue is subtracted
    /// from their TTLs.
    pub(crate) fn take_updates(&mut self, now: Instant) -> Option<(Part<S::Delta>, Option<NodeId>)> {
        let PendingUpdates { at, mut part, until } = self.updates.take()?;
        S::join(&mut part.delta, now.since(at), None);
        Some((part, until))
    }

    /// Discards the pending updates. Returns `false` if there were none.
    pub(crate) fn drop_updates(&mut self) -> bool {
        self.updates.take().is_some()
    }

    /// Returns `true` if a probe is pending.
    pub(crate) fn is_probe(&self) -> bool {
        self.is_probe
    }

    /// Returns `true` if the only pending items are member records that are being broadcast.
    pub(crate) fn has_only_member_updates(&self) -> bool {
        let has_only_broadcasts =
            self.members.values().all(|cause| *cause == Cause::Tree) && !self.members.is_empty();
        has_only_broadcasts && !self.has_exchange() && !self.survey && !self.has_eager()
    }

    pub(crate) fn clear(&mut self) {
        let blocked = self.blocked;
        *self = Self { blocked, ..Self::default() };
    }

    /// Returns the kind of rate-limiter token that this outbox is waiting for, if any.
    pub(crate) fn blocked(&self) -> Option<Purpose> {
        self.blocked
    }

    /// Returns `true` if updates or a repair batch are pending.
    pub(crate) fn has_payload(&self) -> bool {
        self.updates.is_some() || self.has_batch()
    }

    fn has_batch(&self) -> bool {
        self.delta.as_ref().is_some_and(|delta| delta.push)
    }

    /// Returns `true` if a pending message may not use the tokens that the rate limiter reserves
    /// for anti-entropy.
    ///
    /// This includes repair batches. They share a queue with updates, so that neither can starve the other.
    pub(crate) fn has_eager(&self) -> bool {
        self.has_payload() || !self.announce.is_empty() || self.loss || self.ack_request
    }

    /// Discards all pending updates, announcements and grafts if any of these lists exceeds `NEWS_MAX`.
    /// Returns `true` if it did.
    pub(crate) fn overflows(&mut self) -> bool {
        let overflows = self.updates.as_ref().is_some_and(|news| news.part.writes.len() > NEWS_MAX)
            || self.announce.len() > NEWS_MAX
            || self.graft.len() > NEWS_MAX;
        if overflows {
            self.updates = None;
            self.announce = Vec::new();
            self.graft = Vec::new();
        }
        overflows
    }

    pub(crate) fn has_repair(&self) -> bool {
        self.has_exchange() || !self.members.is_empty()
    }

    /// Returns `true` if an anti-entropy message other than member records or a repair batch is pending.
    fn has_exchange(&self) -> bool {
        self.summary.is_some()
            || !self.graft.is_empty()
            || self.digest.is_some()
            || (self.delta.is_some() && !self.has_batch())
            || self.list.is_some()
            || self.instances.has_exchange()
    }
}
