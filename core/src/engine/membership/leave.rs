//! Graceful leave, with a handoff of the writes that no other member has.
//!
//! The node announces `Leaving`, and asks members that stay to compare stores with it. As soon as one of them
//! has everything, it announces `Left`, waits [`LEAVE_GRACE`] and stops. Every step has a timeout. Until it
//! stops, the node responds to requests and announces its status on each new link. A node that has written before it
//! met its cluster keeps dialling its seeds, because it knows no member that could receive those writes.
//!
//! # Example
//!
//! Node `c` leaves. It has a write to the key `k` that `a` is missing, and `b` is leaving as well.
//!
//! 1. `c` sends its `Leaving` record to `a` and `b`. Only `a` stays, so only `a` becomes a handoff target,
//!    and receives a `Survey` and a `Summary`.
//! 2. `a` answers the `Survey` with a `Report`. This proves that `a` is alive now. Any other message might
//!    have been in transit since before the leave.
//! 3. `a` answers the `Summary` with a `Digest`, because the hashes differ. `c` sees that `k` is missing,
//!    sends it in a `Delta`, and extends its deadline by [`HANDOFF_TIMEOUT`], up to the caller's limit.
//!    [`Engine::unreplicated_keys`] is 1 at this point.
//! 4. After `HANDOFF_RETRY`, `c` repeats both requests. The `Report` from `a` now has the same hash as the store
//!    of `c`, so `c` announces `Left` and `unreplicated_keys` is 0.
//!
//! If `a` fails instead, `c` tries other members. If none is left or the deadline passes, `c` leaves anyway
//! and `unreplicated_keys` remains 1. After [`Engine::leave_if_replicated`], it stays instead.

use crate::engine::Engine;
use crate::id::NodeId;
use crate::membership::member::{Member, Status};
use crate::ordered::Set;
use crate::state::State;
use crate::sync::Hashes;
use crate::time::{Duration, Instant};
use crate::transport::links::DialTarget;
use crate::wire::{Cause, CloseCode};
use alloc::vec::Vec;

/// How long a leaving node waits for the handoff to make progress. Two rounds at the default interval.
pub const HANDOFF_TIMEOUT: Duration = Duration::from_secs(2);

/// How long a leaving node waits for its leave message to be written before it closes its links. Several
/// round trips on any network.
pub const LEAVE_GRACE: Duration = Duration::from_millis(500);

/// Retry interval for handoff requests while no target makes progress. It should exceed the transfer time of
/// one repair batch.
const HANDOFF_RETRY: Duration = Duration::from_millis(250);

/// Number of handoff targets that a leaving node tries concurrently. If half of the cluster is down, the
/// probability that all of them are down is 1/256.
const CONCURRENT_TARGETS: usize = 8;

/// Maximum total number of handoff targets that are tried. It exceeds the number of nodes that normally leave
/// in succession during an upgrade.
const TARGETS_MAX: usize = 64;

/// The error returned when a node that is already leaving, or has stopped, is asked to leave.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the node is already leaving or has left")]
pub struct LeaveError;

/// Whether the node is running, leaving or stopped. `D` is the state's digest type.
#[derive(Debug, Clone)]
pub(in crate::engine) struct Lifecycle<D> {
    phase: Phase,
    handoff_target: Option<HandoffTarget<D>>,
    /// The result of the latest handoff.
    unreplicated_key_count: u64,
    /// Whether the node does not return after the current leave.
    is_retiring: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Phase {
    Running,
    /// No remaining member is known to have all of this node's data yet.
    HandingOff(Handoff),
    /// The node has announced `Left` and is waiting for the message to be written.
    Announcing {
        until: Instant,
    },
    Stopped,
}

/// The member that is receiving the handoff, and its latest digest.
#[derive(Debug, Clone)]
struct HandoffTarget<D> {
    id: NodeId,
    digest: D,
}

/// The progress of a handoff.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct Handoff {
    /// When the handoff ends regardless of progress.
    hard_deadline: Instant,
    /// When the handoff ends unless there is further progress.
    progress_deadline: Instant,
    /// When the handoff requests are sent to the targets again.
    retry_at: Instant,
    /// The current targets: members that were asked and have neither finished nor failed.
    targets: Set<NodeId>,
    /// All members that have been sent a handoff request.
    requested_members: Set<NodeId>,
    /// The targets that have answered a status request. A message from any other target may be old, and its
    /// sender may have died since.
    responsive_targets: Set<NodeId>,
    /// The status to which the node returns if keys remain unreplicated. `None` if it leaves in any case.
    fallback_status: Option<Status>,
}

impl<D> Lifecycle<D> {
    pub(in crate::engine) fn new() -> Self {
        Self { phase: Phase::Running, handoff_target: None, unreplicated_key_count: 0, is_retiring: false }
    }

    /// Returns `true` if the node is neither leaving nor stopped.
    pub(in crate::engine) fn is_running(&self) -> bool {
        matches!(self.phase, Phase::Running)
    }

    pub(in crate::engine) fn is_stopped(&self) -> bool {
        matches!(self.phase, Phase::Stopped)
    }

    pub(in crate::engine) fn stop(&mut self) {
        self.phase = Phase::Stopped;
    }

    /// Returns when the next step of the leave is due.
    pub(in crate::engine) fn deadline(&self) -> Option<Instant> {
        match &self.phase {
            Phase::Running | Phase::Stopped => None,
            Phase::HandingOff(handoff) => {
                Some(handoff.hard_deadline.min(handoff.progress_deadline).min(handoff.retry_at))
            }
            Phase::Announcing { until } => Some(*until),
        }
    }
}

impl<S: State> Engine<S> {
    /// Leaves the cluster, after handing off the data that other members are missing.
    ///
    /// [`Event::Stopped`](crate::Event::Stopped) reports completion.
    pub fn leave(&mut self, now: Instant) -> Result<(), LeaveError> {
        self.leave_within(HANDOFF_TIMEOUT, now)
    }

    /// Like [`leave`](Self::leave), but the handoff may take up to `limit` while it makes progress. The node
    /// stops [`LEAVE_GRACE`] after that.
    pub fn leave_within(&mut self, limit: Duration, now: Instant) -> Result<(), LeaveError> {
        if let Phase::HandingOff(handoff) = &mut self.lifecycle.phase
            && handoff.fallback_status.take().is_some()
        {
            return Ok(());
        }
        self.start_handoff(limit, None, now)
    }

    /// Like [`leave_within`](Self::leave_within), but the node becomes a member again if the handoff ends with
    /// [unreplicated keys](Self::unreplicated_keys). Calling `leave_within` meanwhile makes the leave final.
    pub fn leave_if_replicated(&mut self, limit: Duration, now: Instant) -> Result<(), LeaveError> {
        self.start_handoff(limit, Some(self.membership.own().status), now)
    }

    /// Makes the current leave permanent: the members will not dial this node's address, at which another node may start.
    #[doc(hidden)]
    pub fn retire(&mut self) {
        self.lifecycle.is_retiring = !self.lifecycle.is_running() && self.config.address.is_some();
        if matches!(self.lifecycle.phase, Phase::Announcing { .. }) {
            self.announce_own_status(Status::Left);
        }
    }

    fn start_handoff(
        &mut self,
        limit: Duration,
        fallback_status: Option<Status>,
        now: Instant,
    ) -> Result<(), LeaveError> {
        if !self.lifecycle.is_running() {
            return Err(LeaveError);
        }
        self.advance_time(now);
        self.outboxes.unblock_all();
        // A peer that was unreachable a moment ago may have restarted.
        self.links.clear_backoffs();
        let notified = self.announce_own_status(Status::Leaving);
        self.lifecycle.phase = Phase::HandingOff(Handoff {
            hard_deadline: now + limit,
            progress_deadline: now + HANDOFF_TIMEOUT,
            retry_at: now + HANDOFF_RETRY,
            fallback_status,
            ..Handoff::default()
        });
        for peer in &notified {
            if self.can_accept_handoff(peer) {
                self.add_handoff_target(peer);
            }
        }
        self.dial_seeds_for_handoff(now);
        self.select_handoff_targets(now);
        Ok(())
    }

    /// Returns the number of keys whose latest write is not known to have been replicated, for a node that is
    /// leaving, has left, or has just stayed because of them. A copy on another leaving member does not count.
    ///
    /// A state other than [`Store`](crate::Store) counts as one key.
    pub fn unreplicated_keys(&self) -> u64 {
        match self.lifecycle.phase {
            Phase::HandingOff(_) => {
                let may_stay = |member: &Member| member.id != self.config.id && member.status != Status::Left;
                let may_stay = self.membership.list().iter().any(may_stay);
                self.count_lacking(
                    self.lifecycle.handoff_target.as_ref().map(|target| &target.digest),
                    may_stay,
                )
            }
            _ => self.lifecycle.unreplicated_key_count,
        }
    }

    /// Announces the leave on a new link, because the peer may not know of it yet.
    pub(in crate::engine) fn announce_leave(&mut self, peer: &NodeId, now: Instant) {
        if matches!(self.lifecycle.phase, Phase::Running | Phase::Stopped) {
            return;
        }
        let own = self.config.id.clone();
        self.outbox(peer).member_records.insert(own, Cause::Leave);
        if self.can_accept_handoff(peer) {
            self.add_handoff_target(peer);
        } else {
            self.on_handoff_target_lost(peer, now);
        }
    }

    /// Returns `true` if the member can be a handoff target. An outbound-only node can only if it was selected as a last resort.
    fn can_accept_handoff(&self, peer: &NodeId) -> bool {
        let Some(member) = self.membership.list().member(peer) else { return false };
        if member.is_outbound_only() {
            let is_selected =
                matches!(&self.lifecycle.phase, Phase::HandingOff(handoff) if handoff.targets.contains(peer));
            return is_selected && member.status.is_active();
        }
        member.is_in_tree() && self.role_of(peer).is_replica()
    }

    /// Adds connected outbound-only peers if no other target is active. They keep the data until they find another hub.
    fn select_outbound_only_targets(&mut self) {
        let Phase::HandingOff(handoff) = &self.lifecycle.phase else { return };
        if handoff.targets.iter().any(|target| self.membership.list().is_active(target)) {
            return;
        }
        let mut sites = self.router().active_peers();
        sites.retain(|peer| self.links.is_outbound_only(peer) && !handoff.requested_members.contains(peer));
        for site in sites.iter().take(CONCURRENT_TARGETS) {
            self.add_handoff_target(site);
        }
    }

    /// Makes a member a handoff target.
    fn add_handoff_target(&mut self, peer: &NodeId) {
        if let Phase::HandingOff(handoff) = &mut self.lifecycle.phase {
            handoff.targets.insert(peer.clone());
            handoff.requested_members.insert(peer.clone());
            self.request_handoff(peer);
        }
    }

    /// Sends a summary, whose response shows what the peer is missing, and a status request, whose response
    /// shows whether the stores are equal. `InSync` would not prove that, because it may answer an earlier
    /// summary.
    fn request_handoff(&mut self, peer: &NodeId) {
        let outbox = self.outbox(peer);
        outbox.is_status_request_pending = true;
        outbox.queue_summary(Hashes::All, Cause::Leave);
    }

    /// Adds handoff targets up to the limits, and ends the handoff if none is left.
    ///
    /// Active members are tried first. Then come members that are down or have left, the most recent first,
    /// because they may have restarted without knowing any peer.
    fn select_handoff_targets(&mut self, now: Instant) {
        while let Phase::HandingOff(Handoff { targets, requested_members, .. }) = &self.lifecycle.phase
            && targets.len() < CONCURRENT_TARGETS
            && requested_members.len() < TARGETS_MAX
        {
            let others = self.membership.list().iter().filter(|member| {
                member.address.is_some()
                    && member.status != Status::Leaving
                    && member.id != self.config.id
                    && !requested_members.contains(&member.id)
                    && !self.links.is_address_reused(&member.id, &member.address)
            });
            let (here, gone): (Vec<&Member>, Vec<&Member>) =
                others.partition(|member| member.status.is_active());
            let next = match here.len() as u64 {
                0 => gone.into_iter().min_by_key(|member| self.membership.inactive_for(&member.id, now)),
                count => Some(here[self.rng.below(count) as usize]),
            };
            let Some(next) = next.map(|member| member.id.clone()) else { break };
            let own = self.config.id.clone();
            self.outbox(&next).member_records.insert(own, Cause::Leave);
            self.add_handoff_target(&next);
        }
        self.select_outbound_only_targets();
        if let Phase::HandingOff(handoff) = &self.lifecycle.phase
            && handoff.targets.is_empty()
            && !self.awaits_seed_for_handoff()
        {
            self.finish_handoff(false, now);
        }
    }

    /// Returns `true` if a seed that has not responded may lead to the first member that receives this node's writes.
    fn awaits_seed_for_handoff(&self) -> bool {
        !self.has_met_cluster()
            && self.seeds.unanswered().next().is_some()
            && self.first_sync.own_write_count > 0
            && self.unreplicated_keys() > 0
    }

    /// Dials the seeds that the handoff waits for, regardless of their backoff, and extends the handoff.
    fn dial_seeds_for_handoff(&mut self, now: Instant) {
        if !self.awaits_seed_for_handoff() {
            return;
        }
        let Phase::HandingOff(handoff) = &mut self.lifecycle.phase else { return };
        handoff.progress_deadline = now + HANDOFF_TIMEOUT;
        let seeds: Vec<_> = self.seeds.unanswered().cloned().collect();
        for address in seeds {
            self.dial(DialTarget::Seed(address), now);
        }
    }

    /// Replaces a handoff target that has rejected the link, has failed or is leaving too.
    pub(in crate::engine) fn on_handoff_target_lost(&mut self, peer: &NodeId, now: Instant) {
        if let Phase::HandingOff(handoff) = &mut self.lifecycle.phase
            && handoff.targets.remove(peer)
        {
            handoff.responsive_targets.remove(peer);
            self.lifecycle.handoff_target.take_if(|target| target.id == *peer);
            self.select_handoff_targets(now);
        }
    }

    /// Records that a peer has answered a status request.
    pub(in crate::engine) fn mark_handoff_target_responsive(&mut self, by: &NodeId) {
        if let Phase::HandingOff(handoff) = &mut self.lifecycle.phase
            && handoff.targets.contains(by)
        {
            handoff.responsive_targets.insert(by.clone());
        }
    }

    /// Records that a peer has all of this node's data. Completes the handoff if the peer is a live target.
    pub(in crate::engine) fn on_handoff_complete(&mut self, by: &NodeId, now: Instant) {
        if let Phase::HandingOff(handoff) = &self.lifecycle.phase
            && handoff.responsive_targets.contains(by)
            && self.can_accept_handoff(by)
        {
            self.finish_handoff(true, now);
        }
    }

    /// Records that a peer is about to receive data that it is missing, which extends the handoff.
    pub(in crate::engine) fn on_handoff_progress(&mut self, by: &NodeId, theirs: &S::Digest, now: Instant) {
        let can_accept_handoff = self.can_accept_handoff(by);
        if let Phase::HandingOff(handoff) = &mut self.lifecycle.phase
            && handoff.responsive_targets.contains(by)
            && can_accept_handoff
        {
            handoff.progress_deadline = now + HANDOFF_TIMEOUT;
            handoff.retry_at = now + HANDOFF_RETRY;
            self.lifecycle.handoff_target = Some(HandoffTarget { id: by.clone(), digest: theirs.clone() });
        }
    }

    /// Hands off a write that was made during the leave, since there are no more gossip rounds.
    pub(in crate::engine) fn hand_off_late_write(&mut self) {
        if self.lifecycle.is_running() {
            return;
        }
        for peer in self.links.peers() {
            self.request_handoff(&peer);
        }
    }

    /// Performs the step of the leave that is due.
    pub(in crate::engine) fn advance_leave(&mut self, now: Instant) {
        self.dial_seeds_for_handoff(now);
        let receiving = self.links.peers_by_flow(&|flow| flow.is_congested(now) && flow.is_receipt_late(now));
        if let Phase::HandingOff(handoff) = &mut self.lifecycle.phase
            && receiving.iter().any(|peer| handoff.targets.contains(peer))
        {
            handoff.progress_deadline = now + HANDOFF_TIMEOUT;
        }
        match &mut self.lifecycle.phase {
            Phase::HandingOff(handoff) if now >= handoff.hard_deadline.min(handoff.progress_deadline) => {
                self.finish_handoff(false, now)
            }
            Phase::HandingOff(handoff) => {
                // Frequent requests would only lengthen the queue of a congested link.
                handoff.retry_at =
                    now + if receiving.is_empty() { HANDOFF_RETRY } else { HANDOFF_TIMEOUT / 2 };
                let targets = handoff.targets.clone();
                targets.iter().for_each(|peer| self.request_handoff(peer));
            }
            Phase::Announcing { .. } => self.stop(CloseCode::GoingAway, "the node has left the cluster"),
            Phase::Running | Phase::Stopped => {}
        }
    }

    fn finish_handoff(&mut self, is_complete: bool, now: Instant) {
        self.lifecycle.unreplicated_key_count = if is_complete { 0 } else { self.unreplicated_keys() };
        if let Phase::HandingOff(Handoff { fallback_status: Some(status), .. }) = self.lifecycle.phase
            && self.lifecycle.unreplicated_key_count > 0
        {
            return self.resume_membership(status);
        }
        self.lifecycle.phase = Phase::Announcing { until: now + LEAVE_GRACE };
        self.announce_own_status(Status::Left);
    }

    /// Ends a leave. The new incarnation overrides the `Leaving` record, and a `Left` that peers may have derived from it.
    fn resume_membership(&mut self, status: Status) {
        self.lifecycle.phase = Phase::Running;
        self.lifecycle.handoff_target = None;
        self.lifecycle.is_retiring = false;
        let own = self.membership.own();
        let incarnation = own.incarnation.next();
        self.merge_and_broadcast_member(Member { status, incarnation, ..own.clone() }, None);
    }

    /// Announces this node's new status to all connected peers and its nearest neighbours, and returns them.
    fn announce_own_status(&mut self, status: Status) -> Set<NodeId> {
        let mut notified = self.links.peers();
        notified.extend(self.router().nearest_neighbours());
        let mut record = Member { status, accusers: Default::default(), ..self.membership.own().clone() };
        let id = record.id.clone();
        if status == Status::Left && self.lifecycle.is_retiring {
            record.relay = Some(id.clone());
        }
        self.merge_member(record);
        for peer in &notified {
            self.outbox(peer).member_records.insert(id.clone(), Cause::Leave);
        }
        notified
    }
}
