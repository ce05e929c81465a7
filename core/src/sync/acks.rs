//! The bookkeeping of write acknowledgements, for both the node that waits and the peers that respond.
//!
//! Acknowledgements are cumulative: a peer reports the sequence number up to which it has received every
//! write of the requesting node. One response therefore completes all earlier waits. The same applies to the
//! revisions of the [dependencies](super::dependencies). `engine::acks` selects the peers and sends the messages.

use super::dependencies::AckDependencies;
use crate::id::{Generation, NodeId};
use crate::ordered::Map;
use crate::state::Dependency;
use crate::time::{Duration, Instant};
use crate::wire::{DependencyRequest, WritePrefix};
use alloc::vec::Vec;

/// Time after which a wait for acknowledgements ends, however many it has received.
pub const ACKS_TIMEOUT: Duration = Duration::from_secs(2);

/// Response time from which a peer counts as slow. It is many round trips within a data centre.
pub(crate) const SLOW_AFTER: Duration = Duration::from_millis(25);

/// Time for which other peers are preferred to a slow one.
const SLOW_FOR: Duration = Duration::from_secs(5);

/// Time for which a peer waits for the rumors of the requested writes before it starts anti-entropy.
const REPAIR_AFTER: Duration = Duration::from_millis(50);

/// Identifies a call of [`Engine::request_acks`](crate::Engine::request_acks).
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct AckId(u64);

/// The members whose acknowledgements count towards a wait.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Acknowledgers {
    /// Members that accept links.
    Diallable,
    /// Also outbound-only members.
    AllNodes,
}

/// A caller's wait for acknowledgements.
#[derive(Debug, Clone)]
pub(crate) struct AckWait {
    id: AckId,
    /// The sequence number of the last write that must be acknowledged.
    required_sequence: u32,
    /// The revision of the dependencies that must be confirmed.
    dependency_revision: u64,
    /// The requested number of acknowledgements.
    pub(crate) requested_acks: u32,
    /// The number of acknowledgements that ends the wait. It is below `requested_acks` if there are too few
    /// members.
    pub(crate) acks_to_finish: u32,
    pub(crate) acknowledgers: Acknowledgers,
    pub(crate) started_at: Instant,
    /// When peers must be selected again.
    pub(crate) reselect_peers_at: Instant,
}

impl AckWait {
    fn has_same_goal(&self, other: &Self) -> bool {
        self.required_sequence == other.required_sequence
            && self.dependency_revision == other.dependency_revision
            && self.requested_acks == other.requested_acks
            && self.acknowledgers == other.acknowledgers
    }
}

/// The sequence numbers that have been exchanged with a peer from which acknowledgements are wanted.
#[derive(Debug, Clone, Default)]
struct PeerAcks {
    wanted_sequence: u32,
    sent_sequence: Option<u32>,
    acked_sequence: Option<u32>,
    /// The revisions of the dependencies that are wanted from the peer, were sent to it, and were confirmed by it.
    wanted_dependency_revision: u64,
    sent_dependency_revision: u64,
    acked_dependency_revision: u64,
    /// Since when the peer's next acknowledgement has been awaited.
    awaited_since: Option<Instant>,
    slow_until: Option<Instant>,
}

impl PeerAcks {
    fn has_acknowledged(&self, wait: &AckWait) -> bool {
        self.acked_sequence >= Some(wait.required_sequence)
            && self.acked_dependency_revision >= wait.dependency_revision
    }

    fn is_awaited(&self) -> bool {
        self.acked_sequence < Some(self.wanted_sequence)
            || self.acked_dependency_revision < self.wanted_dependency_revision
    }

    /// Records that the peer has this node's writes up to `sequence`, and the dependencies up to `revision`.
    fn record_ack(&mut self, sequence: Option<u32>, revision: u64, now: Instant) {
        if sequence <= self.acked_sequence && revision <= self.acked_dependency_revision {
            return;
        }
        self.acked_sequence = self.acked_sequence.max(sequence);
        self.acked_dependency_revision = self.acked_dependency_revision.max(revision);
        self.slow_until = self.is_overdue(now).then(|| now + SLOW_FOR);
        self.awaited_since = self.is_awaited().then_some(now);
    }

    fn is_overdue(&self, now: Instant) -> bool {
        self.awaited_since.is_some_and(|since| now.since(since) >= SLOW_AFTER)
    }
}

/// The waits of this node's callers.
#[derive(Debug, Clone, Default)]
pub(crate) struct AckWaits {
    last_id: u64,
    /// The generation of the writer ID to which all sequence numbers refer.
    own_writer_generation: Generation,
    dependencies: AckDependencies,
    pub(crate) waits: Vec<AckWait>,
    peers: Map<NodeId, PeerAcks>,
}

impl AckWaits {
    /// Forgets the dependencies on writes that the store no longer has.
    pub(crate) fn forget_dependencies(&mut self) {
        self.dependencies = AckDependencies::default();
        self.peers = Map::default();
    }

    /// Starts a wait for the writes in `prefix`, for `dependencies`, and for the dependencies of all earlier waits.
    pub(crate) fn begin(
        &mut self,
        prefix: WritePrefix,
        dependencies: Vec<Dependency>,
        count: u32,
        acknowledgers: Acknowledgers,
        now: Instant,
    ) -> AckId {
        if prefix.generation != self.own_writer_generation {
            self.restart_all_waits(prefix, now);
        }
        self.last_id += 1;
        let id = AckId(self.last_id);
        let sequence = prefix.last_sequence;
        self.dependencies.update(dependencies);
        let revision = self.dependencies.revision();
        let mut wait = AckWait {
            id,
            required_sequence: sequence,
            dependency_revision: revision,
            requested_acks: count,
            acks_to_finish: count,
            acknowledgers,
            started_at: now,
            reselect_peers_at: now,
        };
        // Concurrent clients often wait for the same writes, and can share one selection of peers.
        if let Some(previous) = self.waits.last()
            && previous.has_same_goal(&wait)
            && previous.acks_to_finish == count
            && now.since(previous.started_at) < SLOW_AFTER
        {
            wait.reselect_peers_at = previous.reselect_peers_at;
        }
        self.waits.push(wait);
        id
    }

    pub(crate) fn own_writer_generation(&self) -> Generation {
        self.own_writer_generation
    }

    /// Discards all acknowledgements, and extends all waits to the writes in `prefix`.
    pub(crate) fn restart_all_waits(&mut self, prefix: WritePrefix, now: Instant) {
        self.own_writer_generation = prefix.generation;
        self.peers.clear();
        for wait in &mut self.waits {
            wait.required_sequence = prefix.last_sequence;
            wait.reselect_peers_at = now;
        }
    }

    /// Discards the acknowledgements of a peer whose links have changed. It may have restarted without its
    /// data, or a message may have been lost.
    pub(crate) fn discard_peer_acks(&mut self, peer: &NodeId, now: Instant) {
        if self.peers.remove(peer).is_some() {
            self.waits.iter_mut().for_each(|wait| wait.reselect_peers_at = now);
        }
    }

    /// Records that `peer` should acknowledge `wait`. Returns `true` if a request must be queued. With
    /// `repeat`, that includes a request that has been sent already.
    pub(crate) fn request_ack(&mut self, peer: &NodeId, wait: &AckWait, repeat: bool, now: Instant) -> bool {
        let peer = self.peers.or_default(peer.clone());
        if peer.has_acknowledged(wait) {
            return false;
        }
        peer.wanted_sequence = peer.wanted_sequence.max(wait.required_sequence);
        peer.wanted_dependency_revision = peer.wanted_dependency_revision.max(wait.dependency_revision);
        peer.awaited_since.get_or_insert(now);
        repeat
            || peer.sent_sequence < Some(wait.required_sequence)
            || peer.sent_dependency_revision < wait.dependency_revision
    }

    /// Returns the request to send to `peer`, and records it as sent.
    pub(crate) fn take_request(&mut self, peer: &NodeId) -> Option<WritePrefix> {
        let peer = self.peers.get_mut(peer)?;
        peer.sent_sequence = Some(peer.wanted_sequence);
        Some(WritePrefix { generation: self.own_writer_generation, last_sequence: peer.wanted_sequence })
    }

    /// Returns the dependencies that `peer` has yet to confirm, and records them as sent.
    pub(crate) fn take_dependency_request(&mut self, peer: &NodeId) -> Option<DependencyRequest> {
        let peer = self.peers.get_mut(peer)?;
        if peer.acked_dependency_revision >= peer.wanted_dependency_revision {
            return None;
        }
        peer.sent_dependency_revision = self.dependencies.revision();
        let dependencies = self.dependencies.changed_after(peer.acked_dependency_revision).cloned().collect();
        Some(DependencyRequest { revision: peer.sent_dependency_revision, dependencies })
    }

    /// Returns `true` if `peer` has acknowledged every request that was sent to it, and another one is needed.
    pub(crate) fn is_ready_for_request(&self, peer: &NodeId) -> bool {
        let Some(peer) = self.peers.get(peer) else { return false };
        peer.sent_sequence <= peer.acked_sequence
            && peer.sent_dependency_revision <= peer.acked_dependency_revision
            && peer.is_awaited()
    }

    pub(crate) fn is_slow(&self, peer: &NodeId, now: Instant) -> bool {
        self.peers.get(peer).is_some_and(|peer| peer.is_overdue(now) || peer.slow_until > Some(now))
    }

    /// Records an acknowledgement. It counts only for the writes that were requested from this peer.
    pub(crate) fn on_ack(&mut self, from: &NodeId, ack: WritePrefix, revision: u64, now: Instant) {
        let Some(peer) = self.peers.get_mut(from) else { return };
        if ack.generation == self.own_writer_generation {
            peer.record_ack(
                peer.sent_sequence.min(Some(ack.last_sequence)),
                peer.sent_dependency_revision.min(revision),
                now,
            );
        }
    }

    /// Records that `peer` satisfies all current dependencies.
    pub(crate) fn confirm_dependencies(&mut self, peer: &NodeId, now: Instant) {
        if let Some(peer) = self.peers.get_mut(peer) {
            peer.record_ack(None, self.dependencies.revision(), now);
        }
    }

    /// Ends the waits that have reached their goal or have timed out, or all waits if `all` is set. Returns each of them
    /// with its number of acknowledgements.
    pub(crate) fn finish(
        &mut self,
        all: bool,
        is_outbound_only: impl Fn(&NodeId) -> bool,
        now: Instant,
    ) -> Vec<(AckId, u32)> {
        let mut finished = Vec::new();
        let Self { waits, peers, .. } = self;
        waits.retain(|wait| {
            let counts = |id| wait.acknowledgers == Acknowledgers::AllNodes || !is_outbound_only(id);
            let acks =
                peers.iter().filter(|(id, peer)| peer.has_acknowledged(wait) && counts(id)).count() as u32;
            let is_done = all || acks >= wait.acks_to_finish || now >= wait.started_at + ACKS_TIMEOUT;
            if is_done {
                finished.push((wait.id, acks.min(wait.requested_acks)));
            }
            !is_done
        });
        finished
    }

    /// Removes the peers without a link, unless a wait may still need them.
    pub(crate) fn remove_unlinked_peers(&mut self, is_linked: impl Fn(&NodeId) -> bool) {
        let oldest = self.waits.iter().map(|wait| wait.required_sequence).min();
        self.peers
            .retain(|id, peer| oldest.is_some_and(|oldest| peer.wanted_sequence >= oldest) || is_linked(id));
    }

    pub(crate) fn deadline(&self) -> Option<Instant> {
        self.waits.iter().map(|wait| wait.reselect_peers_at.min(wait.started_at + ACKS_TIMEOUT)).min()
    }
}

/// A peer's unanswered requests, coalesced.
#[derive(Debug, Clone)]
pub(crate) struct ReceivedAckRequest {
    pub(crate) writer_generation: Generation,
    /// The lowest sequence number that is worth a response.
    lowest_sequence_to_ack: u32,
    /// The highest requested sequence number.
    highest_requested_sequence: u32,
    /// The latest requested revision, with those of its dependencies that have not arrived yet.
    pub(crate) missing_dependencies: DependencyRequest,
    /// When to start anti-entropy with the peer.
    start_repair_at: Option<Instant>,
}

/// The next step for a [`ReceivedAckRequest`].
pub(crate) enum AckResponse {
    /// Send an acknowledgement.
    Ack,
    /// Fetch the missing writes by anti-entropy.
    Repair,
}

impl ReceivedAckRequest {
    /// Returns the next step, given that the peer's writes have been received up to `received`.
    pub(crate) fn next_response(&mut self, received: u32, now: Instant) -> Option<AckResponse> {
        if received >= self.lowest_sequence_to_ack && self.missing_dependencies.dependencies.is_empty() {
            self.lowest_sequence_to_ack = received.saturating_add(1);
            self.start_repair_at = Some(now + REPAIR_AFTER);
            return Some(AckResponse::Ack);
        }
        if self.start_repair_at? > now {
            return None;
        }
        self.start_repair_at = None;
        Some(AckResponse::Repair)
    }

    /// Postpones the repair, because the link cannot take a message now.
    pub(crate) fn postpone_repair(&mut self, now: Instant) {
        self.start_repair_at = Some(now + REPAIR_AFTER);
    }

    pub(crate) fn is_answered(&self) -> bool {
        self.lowest_sequence_to_ack > self.highest_requested_sequence
    }
}

/// The requests that this node has not fully answered, at most one for each connected peer.
#[derive(Debug, Clone, Default)]
pub(crate) struct AckRequests(pub(crate) Map<NodeId, ReceivedAckRequest>);

impl AckRequests {
    pub(crate) fn on_request(
        &mut self,
        from: &NodeId,
        WritePrefix { generation, last_sequence: sequence }: WritePrefix,
        dependencies: Option<DependencyRequest>,
        now: Instant,
    ) {
        let mut request = match self.0.remove(from) {
            Some(known) if known.writer_generation == generation => known,
            _ => ReceivedAckRequest {
                writer_generation: generation,
                lowest_sequence_to_ack: sequence,
                highest_requested_sequence: sequence,
                missing_dependencies: DependencyRequest::default(),
                start_repair_at: None,
            },
        };
        request.lowest_sequence_to_ack = request.lowest_sequence_to_ack.min(sequence);
        request.highest_requested_sequence = request.highest_requested_sequence.max(sequence);
        request.start_repair_at.get_or_insert(now + REPAIR_AFTER);
        if let Some(dependencies) = dependencies {
            request.missing_dependencies = dependencies;
        }
        self.0.insert(from.clone(), request);
    }

    pub(crate) fn deadline(&self) -> Option<Instant> {
        self.0.values().filter_map(|request| request.start_repair_at).min()
    }
}
