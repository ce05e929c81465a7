//! The per-peer send queue.
//!
//! An outbox records pending work instead of encoded messages, and the engine builds each message at send
//! time. If a peer cannot be sent to, because its link is down or busy or the rate limit is reached, pending
//! items are coalesced. Memory use therefore stays small, and the peer eventually receives current data.

use super::InstanceListOutbox;
use super::lists::MemberListSyncStep;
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

/// The hashes that a summary contains.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Hashes {
    /// The peer compares the states and the member lists.
    All,
    /// The peer only responds, and compares the member lists.
    MembersOnly,
}

/// A pending summary message.
#[derive(Debug, Clone, Copy)]
pub(crate) struct PendingSummary {
    pub(crate) hashes: Hashes,
    pub(crate) cause: Cause,
}

impl PendingSummary {
    /// Returns `true` if a missing response counts as a failed probe. Summaries with other causes are sent in
    /// bursts and may be lost together.
    fn counts_as_probe(self) -> bool {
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
    /// The time to which the remaining TTLs in `coalesced` refer.
    ttl_reference_time: Instant,
    coalesced: Part<S::Delta>,
    /// The end of the peer's forwarding range, or `None` if no range is assigned.
    forwarding_range_end: Option<NodeId>,
}

/// All pending work for one peer.
#[derive(Debug, Clone)]
pub(crate) struct Outbox<S: State> {
    summary: Option<PendingSummary>,
    /// Whether the pending summary also serves as a probe.
    summary_counts_as_probe: bool,
    pub(crate) pending_digest_mode: Option<Mode>,
    pub(crate) is_expiry_query_pending: bool,
    pub(crate) delta: Option<PendingDelta<S>>,
    pub(crate) member_records: BTreeMap<NodeId, Cause>,
    /// The next step of the member list comparison.
    pub(crate) member_list_step: Option<MemberListSyncStep>,
    pub(crate) instances: InstanceListOutbox,
    updates: Option<PendingUpdates<S>>,
    /// The end of the peer's forwarding range for the records in `member_records`.
    pub(crate) member_forwarding_range_end: Option<NodeId>,
    /// The IDs of writes to announce without their contents.
    pub(crate) writes_to_announce: Vec<WriteId>,
    /// Whether to notify the peer that a rumor was lost.
    pub(crate) must_report_rumor_loss: bool,
    /// The IDs of announced writes to request from the peer.
    pub(crate) writes_to_request: Vec<WriteId>,
    pub(crate) is_status_request_pending: bool,
    /// Whether to request an acknowledgement of this node's writes.
    pub(crate) is_ack_request_pending: bool,
    /// The kind of rate-limiter token that this outbox is waiting for, if any.
    pub(super) awaited_limiter_token: Option<Purpose>,
}

impl<S: State> Default for Outbox<S> {
    fn default() -> Self {
        Self {
            summary: None,
            summary_counts_as_probe: false,
            pending_digest_mode: None,
            is_expiry_query_pending: false,
            delta: None,
            member_records: BTreeMap::new(),
            member_list_step: None,
            instances: InstanceListOutbox::default(),
            updates: None,
            member_forwarding_range_end: None,
            writes_to_announce: Vec::new(),
            must_report_rumor_loss: false,
            writes_to_request: Vec::new(),
            is_status_request_pending: false,
            is_ack_request_pending: false,
            awaited_limiter_token: None,
        }
    }
}

impl<S: State> Outbox<S> {
    pub(crate) fn is_empty(&self) -> bool {
        !self.needs_repair_token() && !self.needs_eager_token() && !self.is_status_request_pending
    }

    /// Returns `true` if the outbox is empty, and holds nothing that affects later messages.
    pub(super) fn is_unused(&self) -> bool {
        self.is_empty()
            && self.awaited_limiter_token.is_none()
            && self.member_forwarding_range_end.is_none()
            && self.instances.broadcast_base_versions.is_empty()
    }

    /// Queues a summary. A summary with the state hash supersedes one without it.
    pub(crate) fn queue_summary(&mut self, hashes: Hashes, cause: Cause) {
        let summary = PendingSummary { hashes, cause };
        self.summary_counts_as_probe |= summary.counts_as_probe();
        match &mut self.summary {
            Some(waiting) if waiting.hashes == Hashes::All || hashes == Hashes::MembersOnly => {}
            waiting => *waiting = Some(summary),
        }
    }

    /// Queues an update, and coalesces it with any pending updates.
    ///
    /// `range` is this peer's forwarding range, if it has been assigned one.
    pub(crate) fn queue_update(
        &mut self,
        more: &Part<S::Delta>,
        range: Option<&AssignedRange>,
        now: Instant,
    ) {
        let Some(PendingUpdates { ttl_reference_time, coalesced, forwarding_range_end }) = &mut self.updates
        else {
            let forwarding_range_end = range.map(|range| range.range_end.clone());
            self.updates = Some(PendingUpdates {
                ttl_reference_time: now,
                coalesced: more.clone(),
                forwarding_range_end,
            });
            return;
        };
        S::join(&mut coalesced.delta, now.since(*ttl_reference_time), Some(more.delta.clone()));
        coalesced.writes.extend(&more.writes);
        *ttl_reference_time = now;
        // The coalesced update gets the larger range, or no range if either update has none.
        *forwarding_range_end = match (forwarding_range_end.take(), range) {
            (Some(pending_end), Some(range)) => {
                Some(ranges::farther_clockwise(&range.peer, pending_end, &range.range_end))
            }
            _ => None,
        };
    }

    /// Queues member records for broadcast. `range` has the same meaning as in `queue_update`.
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
                Some(_) if self.member_records.contains_key(id) => None,
                Some(since) => self.instances.broadcast_base_versions.insert(id.clone(), *since),
                None => self.instances.broadcast_base_versions.remove(id),
            };
        }
        self.member_records.extend(ids.iter().map(|id| (id.clone(), Cause::Tree)));
        if let Some(AssignedRange { peer, range_end }) = range {
            let waiting = self.member_forwarding_range_end.take().unwrap_or_else(|| range_end.clone());
            self.member_forwarding_range_end = Some(ranges::farther_clockwise(peer, waiting, range_end));
        }
    }

    /// Removes and returns the pending summary.
    pub(crate) fn take_summary(&mut self) -> Option<PendingSummary> {
        self.summary_counts_as_probe = false;
        self.summary.take()
    }

    /// Removes and returns the pending updates and their range end. The time spent in the queue is subtracted
    /// from their TTLs.
    pub(crate) fn take_updates(&mut self, now: Instant) -> Option<(Part<S::Delta>, Option<NodeId>)> {
        let PendingUpdates { ttl_reference_time, mut coalesced, forwarding_range_end } =
            self.updates.take()?;
        S::join(&mut coalesced.delta, now.since(ttl_reference_time), None);
        Some((coalesced, forwarding_range_end))
    }

    /// Discards the pending updates. Returns `false` if there were none.
    pub(crate) fn drop_updates(&mut self) -> bool {
        self.updates.take().is_some()
    }

    /// Returns `true` if a probe is pending.
    pub(crate) fn has_pending_probe(&self) -> bool {
        self.summary_counts_as_probe
    }

    /// Returns `true` if the only pending items are member records that are being broadcast.
    pub(crate) fn has_only_member_updates(&self) -> bool {
        let has_only_broadcasts = self.member_records.values().all(|cause| *cause == Cause::Tree)
            && !self.member_records.is_empty();
        has_only_broadcasts
            && !self.has_sync_control_message()
            && !self.is_status_request_pending
            && !self.needs_eager_token()
    }

    pub(crate) fn clear(&mut self) {
        let blocked = self.awaited_limiter_token;
        *self = Self { awaited_limiter_token: blocked, ..Self::default() };
    }

    /// Returns the kind of rate-limiter token that this outbox is waiting for, if any.
    pub(crate) fn awaited_limiter_token(&self) -> Option<Purpose> {
        self.awaited_limiter_token
    }

    /// Returns `true` if updates or a repair batch are pending.
    pub(crate) fn has_updates_or_repair_batch(&self) -> bool {
        self.updates.is_some() || self.has_repair_batch()
    }

    fn has_repair_batch(&self) -> bool {
        self.delta.as_ref().is_some_and(|delta| delta.push)
    }

    /// Returns `true` if a pending message may not use the tokens that the rate limiter reserves
    /// for anti-entropy.
    ///
    /// This includes repair batches. They share a queue with updates, so that neither can starve the other.
    pub(crate) fn needs_eager_token(&self) -> bool {
        self.has_updates_or_repair_batch()
            || !self.writes_to_announce.is_empty()
            || self.must_report_rumor_loss
            || self.is_ack_request_pending
    }

    /// Discards all pending updates, announcements and grafts if any of these lists exceeds `NEWS_MAX`.
    /// Returns `true` if it did.
    pub(crate) fn discard_on_overflow(&mut self) -> bool {
        let overflows = self.updates.as_ref().is_some_and(|news| news.coalesced.writes.len() > NEWS_MAX)
            || self.writes_to_announce.len() > NEWS_MAX
            || self.writes_to_request.len() > NEWS_MAX;
        if overflows {
            self.updates = None;
            self.writes_to_announce = Vec::new();
            self.writes_to_request = Vec::new();
        }
        overflows
    }

    pub(crate) fn needs_repair_token(&self) -> bool {
        self.has_sync_control_message() || !self.member_records.is_empty()
    }

    /// Returns `true` if an anti-entropy message other than member records or a repair batch is pending.
    fn has_sync_control_message(&self) -> bool {
        self.summary.is_some()
            || !self.writes_to_request.is_empty()
            || self.pending_digest_mode.is_some()
            || self.is_expiry_query_pending
            || (self.delta.is_some() && !self.has_repair_batch())
            || self.member_list_step.is_some()
            || self.instances.has_request_or_response()
    }
}
