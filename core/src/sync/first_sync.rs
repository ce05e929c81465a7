//! The first sync: decides whether a node that has just started has a complete store.
//!
//! A node is synced when all of the following hold:
//!
//! 1. It has compared its store with a peer that is not leaving, or no such peer exists.
//! 2. If it has heard from a synced peer, it has compared with a synced peer. Two nodes that have both just
//!    started therefore cannot confirm each other while a node with data is slow to respond.
//! 3. Its store has no deficit. The first batch from each source sets a target: the source's causal context,
//!    plus the source's own deficit. Matching a partial peer therefore never satisfies the target. Any other state has no
//!    such target, and has a deficit until the last batch of its transfer.
//! 4. It has the service instances of the active members that its peers knew at the handshake.
//! 5. If it has lost writes, it has compared with a synced peer that has data.
//!
//! A node without data of its own takes over a peer's wait (2) and a peer's loss (5), because it has only that peer's data. A node
//! that has kept its data takes over neither: it may be the node that the peer needs.
//!
//! A node that finds no peer becomes synced after a short wait, because it may be the first of its cluster.
//! That result is provisional, and so is a sync that leaves the store empty: if a multi-batch transfer starts
//! later, the node returns to syncing. Readiness is withdrawn only while a seed refuses a node that has had no peer.
//!
//! Under a [`SeedPolicy`], a node that has never synchronised makes no such assumption. It waits until it has found a synced peer,
//! or until all its seeds have responded and one of them does not wait for a seed itself. Its data does not end that wait,
//! because that may consist of its own writes and those of other waiting nodes. With a guard, it also waits until it has a
//! [cluster](crate::identity).

use crate::config::{EngineConfig, SeedPolicy};
use crate::id::NodeId;
use crate::state::{Batch, Progress};
use crate::time::{Duration, Instant};
use crate::wire::SyncFlag;
use alloc::vec::Vec;
use core::fmt;
use serde::{Deserialize, Serialize};

/// Minimum time for which a starting node waits for a peer with data. A restarted node may have no join
/// address; its former peers dial it four times a second.
pub const ALONE_MIN: Duration = Duration::from_millis(1_500);

/// Maximum time for which a node with join addresses waits for its first peer. This covers five DNS lookups.
const FIRST_CONTACT_TIMEOUT: Duration = Duration::from_secs(10);

/// For this last part of that wait, the node dials its seeds in every round.
const FINAL_DIALS_TIME: Duration = Duration::from_secs(2);

/// Maximum delay between two dials of a seed for which the node waits.
const AWAITED_SEED_PAUSE_MAX: Duration = Duration::from_secs(4);

/// Maximum number of peers whose writes are added to the target of the first sync. Without a limit, each
/// further peer in a large cluster could prolong the sync.
const SOURCES_MAX: usize = 8;

/// Whether a node has received the data that its cluster had when the node started.
#[non_exhaustive]
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum SyncState {
    /// The node is waiting for its first peer.
    Starting,
    /// The node has found a peer, and is comparing or transferring data.
    Syncing,
    /// The node has every write that its source had when the transfer began, or it found no peer.
    Synced,
    /// Data is missing and no peer has supplied any within the timeout. The node keeps trying.
    Incomplete,
}

impl SyncState {
    /// Returns the state's lower-case name, as used in the HTTP API.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Starting => "starting",
            Self::Syncing => "syncing",
            Self::Synced => "synced",
            Self::Incomplete => "incomplete",
        }
    }
}

impl fmt::Display for SyncState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

/// The state and progress of a node's first sync.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SyncStatus {
    /// The current state.
    pub state: SyncState,
    /// `true` once the node has been synced or incomplete. It returns to `false` only while another cluster refuses a node without peers.
    pub is_ready: bool,
    /// The peer that sent the first batch, if any did.
    pub source: Option<NodeId>,
    /// The number of entries here and at the source, while a multi-batch transfer is unfinished.
    pub progress: Option<Progress>,
    /// When the node last applied missing data, or else when it found its first peer.
    pub progressed_at: Option<Instant>,
}

/// The sender of an anti-entropy message. Browser clients are never sources.
#[derive(Debug, Clone, Copy)]
pub(crate) struct SyncPeer<'a> {
    pub(crate) id: &'a NodeId,
    pub(crate) first_sync_flag: SyncFlag,
    /// A leaving peer does not fetch new writes, so its store may lag behind the cluster.
    pub(crate) is_leaving: bool,
}

/// The inputs of the sync state that come from other parts of the engine.
#[derive(Debug, Clone, Copy)]
pub(crate) struct SyncConditions {
    pub(crate) is_joining: bool,
    pub(crate) is_alone: bool,
    pub(crate) seeds: SeedResponses,
    /// Whether a seed refuses the node, which has had no peer.
    pub(crate) is_refused: bool,
    /// Whether the synced peer that the node knows of may be a member or a seed that does not respond.
    pub(crate) may_miss_synced_peer: bool,
    pub(crate) has_deficit: bool,
    /// Whether the instances of an active member are known to be missing.
    pub(crate) awaits_service_instances: bool,
    /// Number of writes that the store has seen.
    pub(crate) seen_write_count: u64,
}

/// The responses of the configured seeds, other than the node itself.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SeedResponses {
    NoSeeds,
    Pending,
    Complete,
}

/// The most trustworthy kind of peer with which the node has compared its store.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum ComparedPeerKind {
    None,
    Leaving,
    Staying,
}

/// A transfer whose last batch has not arrived, for a state that cannot describe its own deficit.
#[derive(Debug, Clone, PartialEq, Eq)]
enum UnfinishedTransfer {
    /// Only this peer can end the transfer, because any other may have even less data.
    From(NodeId),
    /// The link to the source was lost, and the source may have restarted empty. Any synced peer can end the transfer.
    Interrupted,
}

#[derive(Debug, Clone)]
pub(crate) struct FirstSync {
    status: SyncStatus,
    started_at: Instant,
    deadline: Option<Instant>,
    timeout: Duration,
    seed_policy: SeedPolicy,
    /// Whether an unknown set of writes is missing.
    pub(crate) has_lost_writes: bool,
    /// Whether the node has started with data, and has no seed from which it expects its cluster's.
    is_origin_of_its_data: bool,
    /// Whether the node has been synced with a peer, in this generation or an earlier one, or has accepted a loss.
    pub(crate) has_synchronised: bool,
    /// Set once a seed has reported that it does not wait for a seed of its own.
    pub(crate) has_unblocked_seed: bool,
    /// Set while a guard has found no cluster for the node.
    pub(crate) lacks_cluster: bool,
    pub(crate) has_had_peer: bool,
    /// Number of local writes since the start. These writes do not show that the cluster's data has arrived.
    pub(crate) own_write_count: u64,
    best_compared_peer: ComparedPeerKind,
    /// Set if a synced peer is known to exist, directly or through a peer that is waiting for one.
    knows_synced_peer: bool,
    /// When a synced peer last responded, or may have been out of reach.
    synced_peer_possible_at: Instant,
    has_synced_source: bool,
    /// Set if the store had data after a comparison. Until then [`SyncState::Synced`] is provisional.
    had_data_after_comparison: bool,
    source_peers: Vec<NodeId>,
    unfinished_transfer: Option<UnfinishedTransfer>,
}

impl FirstSync {
    pub(crate) fn new(config: &EngineConfig, has_data: bool, now: Instant) -> Self {
        let status = SyncStatus {
            state: SyncState::Starting,
            is_ready: false,
            source: None,
            progress: None,
            progressed_at: None,
        };
        Self {
            status,
            started_at: now,
            deadline: Some(now + ALONE_MIN),
            timeout: config.sync_timeout,
            seed_policy: config.seed_policy,
            has_lost_writes: config.has_lost_writes,
            is_origin_of_its_data: has_data,
            has_synchronised: has_data,
            has_unblocked_seed: false,
            lacks_cluster: false,
            has_had_peer: false,
            own_write_count: 0,
            best_compared_peer: ComparedPeerKind::None,
            knows_synced_peer: false,
            synced_peer_possible_at: now,
            has_synced_source: false,
            had_data_after_comparison: false,
            source_peers: Vec::new(),
            unfinished_transfer: None,
        }
    }

    pub(crate) fn status(&self) -> &SyncStatus {
        &self.status
    }

    /// Returns the time at which the state changes if no further input arrives.
    pub(crate) fn deadline(&self) -> Option<Instant> {
        self.deadline
    }

    /// Returns `true` if the node is synced and that result is not provisional.
    pub(crate) fn is_finished(&self) -> bool {
        self.had_data_after_comparison && self.status.state == SyncState::Synced
    }

    /// Returns `true` if the node has compared its store with a peer that is not leaving.
    pub(crate) fn has_compared_with_peer(&self) -> bool {
        self.best_compared_peer == ComparedPeerKind::Staying
    }

    /// Returns `true` if the node has found a peer and is still not synced after the initial wait.
    pub(crate) fn is_overdue(&self, now: Instant) -> bool {
        matches!(self.status.state, SyncState::Syncing | SyncState::Incomplete)
            && now >= self.started_at + ALONE_MIN
    }

    /// Returns the time at which the backoff of a seed must end, or `None` unless the node waits for its first peer.
    pub(crate) fn seed_backoff_limit(&self, now: Instant) -> Option<Instant> {
        if self.status.state != SyncState::Starting {
            None
        } else if self.deadline.is_some() {
            Some(self.started_at + FIRST_CONTACT_TIMEOUT - FINAL_DIALS_TIME)
        } else {
            Some(now + AWAITED_SEED_PAUSE_MAX)
        }
    }

    pub(crate) fn awaits_synced_peer(&self) -> bool {
        self.knows_synced_peer && !self.has_synced_source
    }

    /// Returns `true` if the node is synced, and nothing has been found to be missing since.
    pub(crate) fn is_complete(&self, has_deficit: bool) -> bool {
        self.status.state == SyncState::Synced && !has_deficit && !self.has_lost_writes
    }

    /// Returns `true` if the node has no data of its cluster except what its peers have supplied since it started.
    fn depends_on_peers(&self) -> bool {
        !self.status.is_ready && !self.has_synchronised && !self.is_origin_of_its_data
    }

    /// Returns `true` if the seed policy can still keep the node waiting.
    pub(crate) fn may_await_seed(&self) -> bool {
        self.seed_policy != SeedPolicy::Optional && !self.has_synchronised && !self.status.is_ready
    }

    pub(crate) fn awaits_seed(&self, seeds: SeedResponses) -> bool {
        if !self.may_await_seed() || self.knows_synced_peer {
            return false;
        }
        match seeds {
            SeedResponses::NoSeeds => {
                self.seed_policy == SeedPolicy::Required && self.status.progressed_at.is_none()
            }
            // A seed that has not responded may be the only node that has the data.
            SeedResponses::Pending => true,
            SeedResponses::Complete => {
                self.lacks_cluster || !self.has_unblocked_seed || self.status.progressed_at.is_none()
            }
        }
    }

    /// Returns the flag that this node sends with its anti-entropy messages. `awaits_response` is set while the node waits for
    /// a seed that has not responded.
    pub(crate) fn flag_to_send(&self, has_deficit: bool, awaits_response: bool) -> SyncFlag {
        if self.is_complete(has_deficit) {
            SyncFlag::SYNCED
        } else if awaits_response && !has_deficit {
            SyncFlag::AWAITING_SEED
        } else if self.has_lost_writes && !has_deficit {
            SyncFlag::LOST
        } else if self.unfinished_transfer == Some(UnfinishedTransfer::Interrupted) {
            SyncFlag::PARTIAL
        } else if self.awaits_synced_peer() {
            SyncFlag::WAITING
        } else if has_deficit {
            SyncFlag::PARTIAL
        } else {
            SyncFlag::STARTING
        }
    }

    /// Returns the flag by which to judge the sender of a summary. That sender may not have learned of this node's loss yet.
    pub(crate) fn flag_of_summary(&self, flag: SyncFlag) -> SyncFlag {
        if self.has_lost_writes && flag == SyncFlag::SYNCED { SyncFlag::STARTING } else { flag }
    }

    /// Handles the report that a peer has lost writes. The store has seen `writes` writes.
    pub(crate) fn on_loss_of_peer(&mut self, writes: u64) {
        // An empty node that has started alone is ready, but knows no more than one that is still starting.
        let is_new = writes == 0 && !self.has_synchronised;
        self.has_lost_writes |= is_new || self.depends_on_peers();
    }

    /// Records a handshake or an anti-entropy message.
    pub(crate) fn on_contact(&mut self, peer: SyncPeer<'_>, now: Instant) {
        self.has_had_peer = true;
        self.status.progressed_at.get_or_insert(now);
        if peer.first_sync_flag == SyncFlag::SYNCED && !peer.is_leaving {
            self.knows_synced_peer = true;
            self.synced_peer_possible_at = now;
        }
    }

    /// Records that a frame, which may be the next batch, is arriving slowly.
    pub(crate) fn on_slow_delivery(&mut self, now: Instant) {
        if self.status.state == SyncState::Syncing {
            self.status.progressed_at = Some(now);
        }
    }

    /// Records that the store, which has seen `writes` writes, contains everything that the peer has.
    pub(crate) fn on_caught_up_with_peer(&mut self, peer: SyncPeer<'_>, writes: u64) {
        self.unfinished_transfer.take_if(|transfer| match transfer {
            UnfinishedTransfer::From(source) => source == peer.id,
            UnfinishedTransfer::Interrupted => peer.first_sync_flag == SyncFlag::SYNCED,
        });
        // An equal store does not prove completeness if the peer is itself missing data. The peer reports
        // what it is missing only in the first batch of a transfer.
        if peer.first_sync_flag != SyncFlag::PARTIAL {
            self.on_compared(peer, writes);
        }
    }

    fn on_compared(&mut self, peer: SyncPeer<'_>, writes: u64) {
        self.has_synced_source |= peer.first_sync_flag == SyncFlag::SYNCED;
        self.knows_synced_peer |= peer.first_sync_flag == SyncFlag::WAITING && self.depends_on_peers();
        if peer.first_sync_flag == SyncFlag::SYNCED && writes > 0 {
            self.has_lost_writes = false;
        }
        self.best_compared_peer = self.best_compared_peer.max(if peer.is_leaving {
            ComparedPeerKind::Leaving
        } else {
            ComparedPeerKind::Staying
        });
        self.had_data_after_comparison |= writes > 0;
        self.has_synchronised |= self.status.state == SyncState::Synced && !self.has_lost_writes;
    }

    /// Returns `true` if the first sync must also obtain the writes that this peer has when its
    /// transfer begins.
    pub(crate) fn must_obtain_writes_of(&self, peer: SyncPeer<'_>) -> bool {
        let is_first_synced = peer.first_sync_flag == SyncFlag::SYNCED && !self.has_synced_source;
        let is_new = !self.source_peers.contains(peer.id) && self.source_peers.len() < SOURCES_MAX;
        !self.is_finished() && (is_first_synced || is_new)
    }

    /// Records a merged batch. `more` is set if the peer has further batches.
    pub(crate) fn on_batch(
        &mut self,
        peer: SyncPeer<'_>,
        (batch, more): (Batch, Option<Progress>),
        writes: u64,
        now: Instant,
    ) {
        if batch.is_progress {
            self.status.progressed_at = Some(now);
            // A peer that is itself missing data would understate the size of the transfer.
            let is_whole = matches!(peer.first_sync_flag, SyncFlag::SYNCED | SyncFlag::STARTING);
            if is_whole && more.is_some() {
                self.status.progress = more;
            }
        }
        if batch.is_first && self.must_obtain_writes_of(peer) {
            self.source_peers.push(peer.id.clone());
            self.status.source.get_or_insert_with(|| peer.id.clone());
            self.on_compared(peer, writes);
        } else if batch.is_first && more.is_none() {
            self.on_caught_up_with_peer(peer, writes);
        }
    }

    /// Like [`on_batch`](Self::on_batch), for a state that cannot describe its own deficit.
    pub(crate) fn on_plain_batch(
        &mut self,
        peer: SyncPeer<'_>,
        more: Option<Progress>,
        writes: u64,
        now: Instant,
    ) {
        self.status.source.get_or_insert_with(|| peer.id.clone());
        if more.is_none() {
            return self.on_caught_up_with_peer(peer, writes);
        }
        self.status.progressed_at = Some(now);
        self.status.progress = more;
        // A peer that is itself missing data must not take the place of one that has it.
        let is_whole = matches!(peer.first_sync_flag, SyncFlag::SYNCED | SyncFlag::STARTING);
        if is_whole || self.unfinished_transfer.is_none() {
            self.unfinished_transfer = Some(UnfinishedTransfer::From(peer.id.clone()));
        }
    }

    /// Prolongs the wait for a synced peer, because a peer lacks data that it cannot describe.
    pub(crate) fn on_undescribed_deficit(&mut self, now: Instant) {
        self.synced_peer_possible_at = now;
    }

    pub(crate) fn has_unfinished_transfer(&self) -> bool {
        self.unfinished_transfer.is_some()
    }

    pub(crate) fn on_peer_lost(&mut self, peer: &NodeId) {
        if matches!(&self.unfinished_transfer, Some(UnfinishedTransfer::From(source)) if source == peer) {
            self.unfinished_transfer = Some(UnfinishedTransfer::Interrupted);
        }
    }

    /// Declares the store complete, although data is missing.
    pub(crate) fn accept_incomplete_store(&mut self) {
        // A node that has only waited for its seeds still follows their first transfer to its end.
        if self.status.state == SyncState::Incomplete {
            self.best_compared_peer = ComparedPeerKind::Staying;
            self.has_synced_source = true;
            self.had_data_after_comparison = true;
        }
        self.unfinished_transfer = None;
        self.has_lost_writes = false;
        self.has_synchronised = true;
        self.status.state = SyncState::Synced;
        self.status.is_ready = true;
        self.status.progress = None;
        self.deadline = None;
    }

    /// Updates the state, and returns it if it has changed.
    pub(crate) fn update(&mut self, facts: SyncConditions, now: Instant) -> Option<SyncState> {
        self.is_origin_of_its_data &= facts.seeds == SeedResponses::NoSeeds;
        if facts.may_miss_synced_peer {
            self.synced_peer_possible_at = now;
        } else if now >= self.synced_peer_possible_at + self.timeout {
            // The synced peer has restarted. All nodes would otherwise wait for it forever, because each reports its wait to the others.
            self.knows_synced_peer = false;
        }
        if self.awaits_seed(facts.seeds) {
            // A comparison with another empty node must not end the sync when the seed responds.
            self.status.progressed_at = None;
            self.best_compared_peer = ComparedPeerKind::None;
            self.has_synced_source = false;
            self.source_peers.clear();
        }
        let (state, deadline) = self.state_and_deadline(facts, now);
        self.deadline = deadline;
        self.status.is_ready |= matches!(state, SyncState::Synced | SyncState::Incomplete);
        self.status.is_ready &= !facts.is_refused;
        self.has_synchronised |=
            state == SyncState::Synced && self.best_compared_peer != ComparedPeerKind::None;
        if !facts.has_deficit {
            self.status.progress = None;
        }
        if self.status.state == state {
            return None;
        }
        self.status.state = state;
        Some(state)
    }

    /// Returns `true` if the node is ready, or would be after running for `uptime` without further input.
    pub(crate) fn is_ready_after(&self, uptime: Duration, facts: SyncConditions) -> bool {
        let (state, _) = self.state_and_deadline(facts, self.started_at + uptime);
        self.status.is_ready || matches!(state, SyncState::Synced | SyncState::Incomplete)
    }

    /// Returns the state at `now`, and the time at which it expires.
    fn state_and_deadline(&self, facts: SyncConditions, now: Instant) -> (SyncState, Option<Instant>) {
        use SyncState::{Incomplete, Starting, Synced, Syncing};
        if facts.is_refused {
            return (Starting, None);
        }
        if self.is_complete(facts.has_deficit) {
            return (Synced, None);
        }
        if self.awaits_seed(facts.seeds) {
            return (Starting, None);
        }
        let lacks_writes = facts.has_deficit || self.has_lost_writes;
        let needed = if facts.is_alone { ComparedPeerKind::Leaving } else { ComparedPeerKind::Staying };
        let (state, until, next) = match self.status.progressed_at {
            None => {
                let wait =
                    if facts.is_joining || !facts.is_alone { FIRST_CONTACT_TIMEOUT } else { ALONE_MIN };
                (Starting, self.started_at + wait, if lacks_writes { Incomplete } else { Synced })
            }
            // No peer is known that could end the loss. A starting one may still become synced.
            Some(_) if self.has_lost_writes && !facts.has_deficit && !self.awaits_synced_peer() => {
                let wait = if self.status.is_ready { Duration::ZERO } else { FIRST_CONTACT_TIMEOUT };
                (Syncing, self.started_at + wait, Incomplete)
            }
            Some(at)
                if facts.has_deficit
                    || facts.awaits_service_instances
                    || self.awaits_synced_peer()
                    || self.best_compared_peer < needed =>
            {
                // A node that could have started alone is no worse off for a peer that it has lost again.
                let may_run_alone = self.has_synchronised && self.seed_policy != SeedPolicy::Optional;
                (Syncing, at + self.timeout, if may_run_alone && !lacks_writes { Synced } else { Incomplete })
            }
            Some(_)
                if self.has_synced_source
                    && self.has_compared_with_peer()
                    && facts.seen_write_count > self.own_write_count =>
            {
                return (Synced, None);
            }
            Some(_) => (Syncing, self.started_at + ALONE_MIN, Synced),
        };
        if now < until { (state, Some(until)) } else { (next, None) }
    }
}

#[cfg(test)]
mod tests;
