//! The instance lists of all members, and the bookkeeping for fetching those that are missing.
//!
//! Lists need no anti-entropy of their own. A member's record has the version of its list, and the comparison
//! of member lists delivers that record. A node whose list is older than the record requests the difference.

use crate::id::{Generation, NodeId};
use crate::membership::instance_list::{InstanceList, version_has_instance_list};
use crate::membership::list::MEMBERS_MAX;
use crate::membership::{Instance, Member, Members, Metadata, Status};
use crate::ordered::{Map, Set};
use crate::wire::InstanceListVersion;
use alloc::sync::Arc;
use alloc::vec::Vec;

/// Maximum number of rounds between two attempts to fetch missing lists. The interval doubles up to this
/// value, so that a slow transfer is not requested again from many peers.
const RETRY_ROUNDS_MAX: u32 = 8;

/// Maximum total size of the lists of members that have left. Their instances receive no requests, so a list that does
/// not fit is discarded, and only the summary in the member's record remains.
const DEPARTED_BYTES_MAX: usize = 2 << 20;

/// The pending work on instance lists for one peer.
#[derive(Debug, Clone, Default)]
pub(crate) struct InstanceListOutbox {
    /// The pending member records that a patch can replace, each with the version that the peer should have.
    pub(crate) broadcast_base_versions: Map<NodeId, u64>,
    /// The lists that the peer has requested, each with the generation and version that it has.
    pub(crate) lists_requested_by_peer: Map<NodeId, (Generation, u64)>,
    /// The lists to request from the peer.
    pub(crate) lists_to_request: Set<NodeId>,
    /// Whether the peer has asked if this node supports lists.
    pub(crate) must_confirm_list_support: bool,
}

impl InstanceListOutbox {
    /// Returns `true` if anything other than a broadcast is pending.
    pub(crate) fn has_request_or_response(&self) -> bool {
        self.must_confirm_list_support
            || !self.lists_requested_by_peer.is_empty()
            || !self.lists_to_request.is_empty()
    }
}

/// The instance lists that a node has, including its own, and those that it is waiting for.
#[derive(Debug, Clone, Default)]
pub(crate) struct InstanceLists {
    lists: Map<NodeId, InstanceList>,
    /// The sizes of the lists whose members have left.
    departed_list_bytes: Map<NodeId, usize>,
    /// The members that have left and whose lists did not fit. These lists are not requested again.
    members_with_discarded_list: Set<NodeId>,
    /// The peers that are known to support lists.
    pub(crate) peers_with_list_support: Set<NodeId>,
    /// The members whose record is newer than their list.
    members_with_outdated_list: Set<NodeId>,
    /// The lists that were requested in this round and have not arrived.
    pub(crate) requested_this_round: Set<NodeId>,
    /// Requests for lists that this node is itself waiting for, by member and then by peer.
    pub(crate) deferred_peer_requests: Map<NodeId, Map<NodeId, (Generation, u64)>>,
    /// The number of rounds since a missing list last arrived.
    stalled_rounds: u32,
    /// The generation and metadata version that the first sync must reach for each member.
    first_sync_target_versions: Map<NodeId, (Generation, u64)>,
    /// Whether the first sync has stopped waiting for instances.
    is_first_sync_complete: bool,
}

impl InstanceLists {
    pub(crate) fn is_empty(&self) -> bool {
        self.lists.is_empty()
    }

    /// Returns the list of the member's current generation.
    pub(crate) fn get(&self, member: &Member) -> Option<&InstanceList> {
        self.lists.get(&member.id).filter(|list| list.generation == member.generation)
    }

    /// Returns the version of the member's list, or 0 if there is none.
    pub(crate) fn version(&self, member: &Member) -> u64 {
        self.get(member).map_or(0, |list| list.version)
    }

    /// Returns a member's instances, sorted by ID. Without a list, these are the services in its record.
    pub(crate) fn instances(&self, member: &Member) -> Vec<Arc<Instance>> {
        match self.get(member) {
            Some(list) => list.instances().cloned().collect(),
            None => member.services().iter().map(|service| Arc::new(service.clone().into())).collect(),
        }
    }

    /// Stores a newer list of a member.
    pub(crate) fn insert(&mut self, member: &Member, list: InstanceList) {
        if self.members_with_outdated_list.contains(&member.id) {
            self.stalled_rounds = 0;
        }
        self.requested_this_round.remove(&member.id);
        self.lists.insert(member.id.clone(), list);
        self.on_member_record_changed(member);
    }

    /// Records that a member's list may differ from what its version stands for. The list stays visible until
    /// a whole one replaces it.
    pub(crate) fn invalidate(&mut self, member: &Member) {
        if let Some(list) = self.lists.get_mut(&member.id) {
            list.version = 0;
        }
        self.on_member_record_changed(member);
    }

    /// Updates the set of missing lists after a member's record has changed.
    pub(crate) fn on_member_record_changed(&mut self, member: &Member) {
        // A node that is restored from a snapshot can return to a record without a list.
        let is_superseded = |list: &InstanceList| {
            let Metadata { version, generation, .. } = member.metadata;
            generation == list.generation && version > list.version && !version_has_instance_list(version)
        };
        if self.get(member).is_none_or(is_superseded) {
            self.lists.remove(&member.id);
        }
        self.enforce_departed_bytes_limit(member);
        let is_outdated = publishes_instance_list(member) && self.version(member) < member.metadata.version;
        if is_outdated && !self.members_with_discarded_list.contains(&member.id) {
            self.members_with_outdated_list.insert(member.id.clone());
        } else {
            self.members_with_outdated_list.remove(&member.id);
        }
    }

    /// Counts the list of a member that has left towards [`DEPARTED_BYTES_MAX`], or discards it.
    fn enforce_departed_bytes_limit(&mut self, member: &Member) {
        self.departed_list_bytes.remove(&member.id);
        if member.status != Status::Left {
            self.members_with_discarded_list.remove(&member.id);
            return;
        }
        let Some(list) = self.get(member) else { return };
        let bytes: usize = list.instances().map(|instance| instance.size_bytes()).sum();
        let used: usize = self.departed_list_bytes.values().sum();
        if used + bytes <= DEPARTED_BYTES_MAX {
            self.departed_list_bytes.insert(member.id.clone(), bytes);
        } else {
            self.lists.remove(&member.id);
            self.members_with_discarded_list.insert(member.id.clone());
        }
    }

    /// Returns the members whose record is newer than their list.
    pub(crate) fn members_with_outdated_list(&self) -> &Set<NodeId> {
        &self.members_with_outdated_list
    }

    /// Discards the state of a purged member.
    pub(crate) fn forget(&mut self, id: &NodeId) {
        self.lists.remove(id);
        self.departed_list_bytes.remove(id);
        self.members_with_discarded_list.remove(id);
        self.members_with_outdated_list.remove(id);
        self.deferred_peer_requests.remove(id);
        self.first_sync_target_versions.remove(id);
    }

    /// Starts a round. Returns `true` if the missing lists should be requested again.
    pub(crate) fn on_round(&mut self, is_linked: impl Fn(&NodeId) -> bool) -> bool {
        self.requested_this_round.clear();
        self.peers_with_list_support.retain(&is_linked);
        self.deferred_peer_requests.retain(|_, peers| {
            peers.retain(|peer, _| is_linked(peer));
            !peers.is_empty()
        });
        self.stalled_rounds =
            if self.members_with_outdated_list.is_empty() { 0 } else { self.stalled_rounds.wrapping_add(1) };
        // The first round may begin directly after the request.
        matches!(self.stalled_rounds, 2 | 4)
            || (self.stalled_rounds > 0 && self.stalled_rounds.is_multiple_of(RETRY_ROUNDS_MAX))
    }

    /// Returns the versions that a starting peer must reach, including those that this node still awaits.
    pub(crate) fn first_sync_targets_for(
        &self,
        peer: &NodeId,
        members: &Members,
    ) -> Vec<InstanceListVersion> {
        let offers = |member: &&Member| publishes_instance_list(member) || !member.services().is_empty();
        if !members.has_instances() && self.first_sync_target_versions.is_empty() {
            return Vec::new();
        }
        let known = members.iter().filter(|member| member.status.is_active()).filter(offers);
        let known = known.filter(|member| member.role().replicates_instance_lists());
        let known = known.map(|member| (&member.id, (member.generation, member.metadata.version)));
        let awaited = self.first_sync_target_versions.iter().map(|(node, target)| (node, *target));
        let all = known.chain(awaited).filter(|(node, _)| *node != peer).take(MEMBERS_MAX);
        all.map(|(node, (generation, version))| InstanceListVersion {
            node: node.clone(),
            generation,
            version,
        })
        .collect()
    }

    /// Adds a version that the first sync must reach. The first one for each member counts, so that a member
    /// that keeps changing does not prolong the sync.
    pub(crate) fn add_first_sync_target(
        &mut self,
        InstanceListVersion { node, generation, version }: InstanceListVersion,
    ) {
        if !self.is_first_sync_complete && self.first_sync_target_versions.len() < MEMBERS_MAX {
            self.first_sync_target_versions.or_insert_with(node, || (generation, version));
        }
    }

    /// Drops the targets for unknown members after a synced peer's member list was equal. Such members
    /// were purged.
    pub(crate) fn drop_targets_of_unknown_members(&mut self, members: &Members) {
        self.first_sync_target_versions.retain(|id, _| members.member(id).is_some());
    }

    /// Returns `true` if the first sync has yet to receive the instances of an active member.
    pub(crate) fn blocks_first_sync(&self, members: &Members) -> bool {
        let is_unmet = |(id, (generation, version)): (&NodeId, &(Generation, u64))| {
            let Some(member) = members.member(id) else { return true };
            let reached = if publishes_instance_list(member) {
                self.version(member)
            } else if member.metadata.generation == member.generation {
                member.metadata.version
            } else {
                0
            };
            // After its clock was set back, a member supersedes a higher generation with its incarnation.
            if member.generation < *generation && member.incarnation > generation.first_incarnation() {
                return false;
            }
            member.status.is_active() && (member.generation, reached) < (*generation, *version)
        };
        // A record can reveal a list that no target has named.
        let has_no_list = |id: &NodeId| {
            members.member(id).is_some_and(|member| member.status.is_active() && self.get(member).is_none())
        };
        !self.is_first_sync_complete
            && (self.first_sync_target_versions.iter().any(is_unmet)
                || self.members_with_outdated_list.iter().any(has_no_list))
    }

    /// Stops waiting for instances in the first sync.
    pub(crate) fn complete_first_sync(&mut self) {
        self.is_first_sync_complete = true;
        self.first_sync_target_versions.clear();
    }
}

/// Returns `true` if the member's record summarises a list.
pub(crate) fn publishes_instance_list(member: &Member) -> bool {
    version_has_instance_list(member.metadata.version)
        && member.metadata.generation == member.generation
        && member.role().replicates_instance_lists()
}
