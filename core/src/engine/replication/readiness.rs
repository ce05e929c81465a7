//! Connects the first sync (`sync::first_sync`) to the engine, and reports readiness to drivers.

use crate::config::SeedPolicy;
use crate::engine::{Engine, Notice};
use crate::id::{Address, NodeId};
use crate::membership::Status;
use crate::state::State;
use crate::store::{Store, SyncRecord};
use crate::sync::first_sync::{SeedResponses, SyncConditions, SyncPeer, SyncState, SyncStatus};
use crate::sync::stall::STALLED_AFTER;
use crate::time::{Duration, Instant};
use crate::transport::seeds::Seed;
use crate::wire::SyncFlag;
use alloc::vec::Vec;

/// Maximum number of seeds to which a node without a cluster keeps links. A name can resolve to hundreds.
const SEED_LINKS_MAX: usize = 16;

#[derive(Debug, Clone, Default)]
pub(in crate::engine) struct CatchUp {
    /// When the store last had everything that a peer had.
    last_at: Option<Instant>,
}

impl<S: State> Engine<S> {
    /// Returns the state and progress of the first sync. Each change of state is also reported as
    /// [`Notice::Sync`].
    pub fn sync_status(&self) -> &SyncStatus {
        self.first_sync.status()
    }

    /// Returns `true` while the [seed policy](crate::EngineConfig::seed_policy) keeps the node in [`SyncState::Starting`].
    pub fn awaits_seed(&self) -> bool {
        self.first_sync.awaits_seed(self.seed_responses()) && self.refusing_seed().is_none()
    }

    /// Returns the seed at which another cluster refuses this node, if the node has had no peer since its start. Its data may then be
    /// that of the wrong cluster, so it is [starting](SyncState::Starting).
    #[doc(hidden)]
    pub fn refusing_seed(&self) -> Option<&Address> {
        if self.first_sync.has_had_peer { None } else { self.seeds.refusing(self.now) }
    }

    /// Returns `true` while an unknown set of writes is missing, which this node or the source of its data has lost.
    #[doc(hidden)]
    pub fn has_lost_writes(&self) -> bool {
        self.first_sync.has_lost_writes
    }

    /// Returns the seeds that have not responded, while the node [waits](Self::awaits_seed).
    pub fn awaited_seeds(&self) -> Vec<Address> {
        if self.awaits_seed() { self.unresponsive_seeds().cloned().collect() } else { Vec::new() }
    }

    /// Returns `true` if the node has a seed besides itself and has never synchronised, whatever its seed policy.
    #[doc(hidden)]
    pub fn awaits_cluster(&self) -> bool {
        !self.first_sync.has_synchronised && self.seeds_from_startup().next().is_some()
    }

    /// Sets whether the name of a seed has not been resolved, and so may have further addresses.
    #[doc(hidden)]
    pub fn set_has_unresolved_seed(&mut self, is_unresolved: bool) {
        self.seeds.has_unresolved_name = is_unresolved;
    }

    /// Returns `true` if the node has seeds other than itself, and has reached none of them.
    #[doc(hidden)]
    pub fn has_reached_no_seed(&self) -> bool {
        !self.seeds.are_all_self()
            && !self.seeds.has_any_responded()
            && !self.seeds.unanswered().any(|seed| self.is_member_address(seed))
    }

    /// Returns `true` if the node has a seed other than itself.
    #[doc(hidden)]
    pub fn has_other_seed(&self) -> bool {
        self.seeds.other_addresses().any(|address| !self.is_own_address(address))
    }

    /// Returns `true` if the node has synchronised with a peer since it started, or has no seed that could lead to one.
    ///
    /// Readiness cannot answer this, because a node that finds no peer becomes ready as the first of its cluster.
    #[doc(hidden)]
    pub fn has_met_cluster(&self) -> bool {
        self.catch_up.last_at.is_some() || !self.has_other_seed()
    }

    /// Returns `true` if the store may be empty only because the node has reached no seed. A node that is one of its
    /// own seeds may be the first of its cluster.
    #[doc(hidden)]
    pub fn may_lack_data_of_seeds(&self) -> bool {
        !self.first_sync.has_synchronised
            && self.has_unanswered_seed()
            && self.has_reached_no_seed()
            && !self.seeds.contains_self()
    }

    /// Gives up on the missing data of a node that is [incomplete](SyncState::Incomplete) or [waits for a seed](Self::awaits_seed).
    /// The node becomes synced. The data is still merged if a peer supplies it later.
    ///
    /// Returns `false`, and changes nothing, if the node is in any other state.
    pub fn accept_data_loss(&mut self, now: Instant) -> bool {
        self.advance_time(now);
        let lacks_data = self.sync_status().state == SyncState::Incomplete || self.awaits_seed();
        if lacks_data {
            if let Some(extras) = self.state.extras_mut() {
                extras.clear_deficit();
            }
            self.first_sync.accept_incomplete_store();
            self.instance_lists.complete_first_sync();
            self.queue_notice(Notice::Sync(SyncState::Synced));
        }
        lacks_data
    }

    pub(in crate::engine) fn update_first_sync_state(&mut self) {
        if self.first_sync.is_complete(self.has_deficit()) && self.refusing_seed().is_none() {
            return;
        }
        if let Some(state) = self.first_sync.update(self.sync_conditions(), self.now) {
            if state == SyncState::Synced {
                self.instance_lists.complete_first_sync();
            }
            self.queue_notice(Notice::Sync(state));
        }
    }

    fn sync_conditions(&self) -> SyncConditions {
        SyncConditions {
            is_joining: self.membership.own().status == Status::Joining,
            is_alone: self.members().active_count() <= 1,
            seeds: self.seed_responses(),
            is_refused: self.refusing_seed().is_some(),
            may_miss_synced_peer: self.may_miss_synced_peer(),
            has_deficit: self.has_deficit(),
            awaits_service_instances: self.role().replicates_instance_lists()
                && self.instance_lists.blocks_first_sync(self.members()),
            seen_write_count: self.state.version().writes,
        }
    }

    fn may_miss_synced_peer(&self) -> bool {
        // Without a seed policy, nothing shows that the node has found its whole cluster.
        if self.config.seed_policy == SeedPolicy::Optional || !self.first_sync.awaits_synced_peer() {
            return true;
        }
        let lacks_seed = !self.first_sync.has_synchronised && self.unresponsive_seeds().next().is_some();
        lacks_seed
            || self.members().iter().any(|member| matches!(member.status, Status::Suspect | Status::Down))
    }

    fn seed_responses(&self) -> SeedResponses {
        // Most nodes never need the scan of their member list.
        if !self.first_sync.may_await_seed() || self.seeds_from_startup().next().is_none() {
            SeedResponses::NoSeeds
        } else if self.seeds.has_unresolved_name || self.unresponsive_seeds().next().is_some() {
            SeedResponses::Pending
        } else {
            SeedResponses::Complete
        }
    }

    /// Returns the seeds besides this node from which it expects a response.
    fn other_seeds(&self) -> impl Iterator<Item = &Seed> {
        self.seeds.expected().filter(|seed| !self.is_own_address(&seed.address))
    }

    /// Returns `true` for the advertised address, also if its name has resolved to loopback, as a machine's own name often does.
    pub(crate) fn is_own_address(&self, address: &Address) -> bool {
        let Some(own) = &self.config.address else { return false };
        address == own || address.name_on_loopback() == Some(own.as_str())
    }

    fn seeds_from_startup(&self) -> impl Iterator<Item = &Seed> {
        self.other_seeds().filter(|seed| !seed.is_requested)
    }

    fn unresponsive_seeds(&self) -> impl Iterator<Item = &Address> {
        self.seeds_from_startup().filter(|seed| self.is_unanswered(seed)).map(|seed| &seed.address)
    }

    fn is_unanswered(&self, seed: &Seed) -> bool {
        self.node_at_seed(seed).is_none()
    }

    /// Returns the other node that has responded at a seed, or else the active member with that address.
    pub(in crate::engine) fn node_at_seed<'a>(&'a self, seed: &'a Seed) -> Option<&'a NodeId> {
        seed.last_responder.as_ref().or_else(|| self.member_at(&seed.address))
    }

    /// Returns the nodes at the configured seeds on whose own seeds this node depends, or `None` while a seed has not responded.
    pub(crate) fn seed_responders(&self) -> Option<Vec<&NodeId>> {
        let all: Option<Vec<&NodeId>> =
            self.seeds_from_startup().map(|seed| self.node_at_seed(seed)).collect();
        let mut responders = all.filter(|_| !self.seeds.has_unresolved_name)?;
        responders.truncate(SEED_LINKS_MAX);
        Some(responders)
    }

    /// Returns the configured seeds that have not responded. If there are any, or the node's cluster has no other member, they
    /// include the seeds that have led only to the node itself.
    pub(crate) fn seeds_without_other_node(&self, has_member: bool) -> Vec<Address> {
        let mut seeds: Vec<Address> = self.unresponsive_seeds().cloned().collect();
        if !seeds.is_empty() || !has_member {
            let balanced = self.seeds.given().filter(|seed| seed.is_self && !seed.is_requested);
            seeds.extend(balanced.map(|seed| seed.address.clone()).filter(|seed| !self.is_own_address(seed)));
        }
        seeds
    }

    /// Returns `true` if another active member has this address. Such a seed is not dialled.
    pub(crate) fn is_member_address(&self, address: &Address) -> bool {
        self.member_at(address).is_some()
    }

    fn member_at(&self, address: &Address) -> Option<&NodeId> {
        let mut others =
            self.members().iter().filter(|member| member.id != self.config.id && member.status.is_active());
        others.find(|member| member.address.as_ref() == Some(address)).map(|member| &member.id)
    }

    pub(in crate::engine) fn first_sync_flag(&self) -> SyncFlag {
        let seeds = self.seed_responses();
        let awaits_response = seeds == SeedResponses::Pending && self.first_sync.awaits_seed(seeds);
        self.first_sync.flag_to_send(self.has_deficit(), awaits_response)
    }

    /// Records the flag of an anti-entropy message, which unlike a handshake shows whether its sender waits for a seed.
    pub(in crate::engine) fn on_first_sync_flag(&mut self, from: &NodeId, flag: SyncFlag) {
        if flag == SyncFlag::LOST {
            self.first_sync.on_loss_of_peer(self.state.version().writes);
        }
        if flag == SyncFlag::PARTIAL && self.state.extras().is_none() {
            self.first_sync.on_undescribed_deficit(self.now);
        }
        if !self.first_sync.may_await_seed() || flag == SyncFlag::AWAITING_SEED {
            return;
        }
        let address = self.members().member(from).and_then(|member| member.address.as_ref());
        let is_sender =
            |seed: &Seed| seed.last_responder.as_ref() == Some(from) || Some(&seed.address) == address;
        let is_seed = self.seeds_from_startup().any(is_sender);
        self.first_sync.has_unblocked_seed |= is_seed;
    }

    /// Describes the sender of a message for the first sync. Returns `None` for a browser client, which may
    /// forward only its own writes.
    pub(in crate::engine) fn to_first_sync_peer<'a>(
        &self,
        id: &'a NodeId,
        flag: SyncFlag,
    ) -> Option<SyncPeer<'a>> {
        if !self.role_of(id).is_replica() {
            return None;
        }
        let is_leaving = matches!(self.members().status(id), Some(Status::Leaving | Status::Left));
        Some(SyncPeer { id, first_sync_flag: flag, is_leaving })
    }

    /// Returns when anti-entropy last found or left the store with everything that a peer had.
    #[doc(hidden)]
    pub fn caught_up_at(&self) -> Option<Instant> {
        self.catch_up.last_at
    }

    /// Returns the details if this node has lacked a peer's writes for a minute, and has made no progress. A typical cause is a path
    /// that drops large packets.
    pub fn replication_stall(&self) -> Option<ReplicationStall> {
        let now = self.now;
        let is_cut_off = self.catch_up.last_at.is_none_or(|at| now.since(at) >= STALLED_AFTER);
        let (peer, progressed_at) = self.stall_detector.stall(is_cut_off, now)?;
        Some(ReplicationStall { peer: peer.clone(), duration: now.since(progressed_at), is_cut_off })
    }

    /// Records that the store contains everything that the peer has.
    pub(in crate::engine) fn on_caught_up_with_peer(&mut self, id: &NodeId, flag: SyncFlag) {
        if let Some(peer) = self.to_first_sync_peer(id, flag) {
            self.record_catch_up(id, self.now);
            self.first_sync.on_caught_up_with_peer(peer, self.state.version().writes);
        }
    }

    /// Records that a repair from the peer is complete, or was not needed.
    pub(super) fn record_catch_up(&mut self, peer: &NodeId, now: Instant) {
        self.catch_up.last_at = Some(now);
        self.stall_detector.on_repaired(peer);
    }

    /// Returns `true` if the store has reached the state of a peer at least once.
    pub(in crate::engine) fn has_caught_up(&self) -> bool {
        self.first_sync.has_compared_with_peer() && !self.has_deficit()
    }

    /// Returns `true` if the store is missing at most one repair batch, as far as this node knows.
    pub(in crate::engine) fn is_up_to_date(&self) -> bool {
        self.has_caught_up() && self.repair().is_none()
    }
}

impl Engine<Store> {
    /// Makes the next [`save`](Self::save) include whether the node has synchronised.
    #[doc(hidden)]
    pub fn update_sync_record(&mut self) {
        let record = if self.first_sync.has_synchronised {
            Some(SyncRecord::Synchronised)
        } else {
            // An empty store needs no record.
            (self.state.version().writes > 0).then_some(SyncRecord::NeverSynchronised)
        };
        self.state.set_sync_record(record);
    }

    /// Declares that the store is its cluster's data, so that the node never waits for a seed.
    #[doc(hidden)]
    pub fn declare_synchronised(&mut self) {
        self.first_sync.has_synchronised = true;
    }

    /// Continues from the record that an earlier generation has saved. Call this before the first input.
    #[doc(hidden)]
    pub fn resume_from_sync_record(&mut self) {
        if let Some(record) = self.state.sync_record() {
            self.first_sync.has_synchronised = record == SyncRecord::Synchronised;
        }
    }
}

/// The result of [`Engine::replication_stall`].
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReplicationStall {
    /// A peer whose writes do not arrive.
    pub peer: NodeId,
    /// The time since the last progress.
    pub duration: Duration,
    /// Whether the node has also completed no repair with any other peer for a minute. Otherwise the fault may be the peer's.
    pub is_cut_off: bool,
}

/// Decides whether a node should receive traffic: it is a member, and its first sync has ended.
///
/// [`Engine::sync_status`] gives the details.
#[non_exhaustive]
#[derive(Debug, Clone, Copy, Default)]
pub struct Readiness {}

impl Readiness {
    /// Returns `Ok` if a node that has run for `uptime` is ready, and otherwise the reason.
    pub fn check(&mut self, engine: &Engine<Store>, uptime: Duration) -> Result<(), &'static str> {
        Err(match engine.members().status(engine.id()).unwrap_or(Status::Left) {
            Status::Leaving => "the node is leaving",
            Status::Left => "the node has left",
            Status::Down => "the node is down",
            _ if engine.refusing_seed().is_some() => "a seed of another cluster refuses the node",
            _ if engine.first_sync.is_ready_after(uptime, engine.sync_conditions()) => return Ok(()),
            Status::Joining => "the node is joining and has not reached a peer yet",
            _ if engine.sync_status().state == SyncState::Starting => "the node is starting",
            _ => "the node is syncing",
        })
    }
}
