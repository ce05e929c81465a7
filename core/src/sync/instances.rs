//! The instance lists of all members, and the bookkeeping for fetching those that are missing.
//!
//! Lists need no anti-entropy of their own. A member's record has the version of its list, and the comparison
//! of member lists delivers that record. A node whose list is older than the record requests the difference.

use crate::id::{Generation, NodeId};
use crate::membership::instance_list::{InstanceList, is_listed};
use crate::membership::list::MEMBERS_MAX;
use crate::membership::{Instance, Member, Members, Metadata, Status};
use crate::ordered::{Map, Set};
use crate::wire::ListVersion;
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
pub(crate) struct PendingInstances {
    /// The pending member records that a patch can replace, each with the version that the peer should have.
    pub(crate) broadcasts: Map<NodeId, u64>,
    /// The lists that the peer has requested, each with the generation and version that it has.
    pub(crate) responses: Map<NodeId, (Generation, u64)>,
    /// The lists to request from the peer.
    pub(crate) requests: Set<NodeId>,
    /// Whether the peer has asked if this node supports lists.
    pub(crate) confirm: bool,
}

impl PendingInstances {
    /// Returns `true` if anything other than a broadcast is pending.
    pub(crate) fn has_exchange(&self) -> bool {
        self.confirm || !self.responses.is_empty() || !self.requests.is_empty()
    }
}

/// The instance lists that a node has, including its own, and those that it is waiting for.
#[derive(Debug, Clone, Default)]
pub(crate) struct InstanceLists {
    lists: Map<NodeId, InstanceList>,
    /// The sizes of the lists whose members have left.
    departed_bytes: Map<NodeId, usize>,
    /// The members that have left and whose lists did not fit. These lists are not requested again.
    discarded: Set<NodeId>,
    /// The peers that are known to support lists.
    pub(crate) peers_with_list_support: Set<NodeId>,
    /// The members whose record is newer than their list.
    missing: Set<NodeId>,
    /// The lists that were requested in this round and have not arrived.
    pub(crate) requested: Set<NodeId>,
    /// Requests for lists that this node is itself waiting for, by member and then by peer.
    pub(crate) deferred: Map<NodeId, Map<NodeId, (Generation, u64)>>,
    /// The number of rounds since a missing list last arrived.
    stalled_rounds: u32,
    /// The generation and metadata version that the first sync must reach for each member.
    targets: Map<NodeId, (Generation, u64)>,
    /// Whether the first sync has stopped waiting for instances.
    is_complete: bool,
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
        if self.missing.contains(&member.id) {
            self.stalled_rounds = 0;
        }
        self.requested.remove(&member.id);
        self.lists.insert(member.id.clone(), list);
        self.on_record(member);
    }

    /// Records that a member's list may differ from what its version stands for. The list stays visible until
    /// a whole one replaces it.
    pub(crate) fn invalidate(&mut self, member: &Member) {
        if let Some(list) = self.lists.get_mut(&member.id) {
            list.version = 0;
        }
        self.on_record(member);
    }

    /// Updates the set of missing lists after a member's record has changed.
    pub(crate) fn on_record(&mut self, member: &Member) {
        // A node that is restored from a snapshot can return to a record without a list.
        let is_superseded = |list: &InstanceList| {
            let Metadata { version, generation, .. } = member.metadata;
            generation == list.generation && version > list.version && !is_listed(version)
        };
        if self.get(member).is_none_or(is_superseded) {
            self.lists.remove(&member.id);
        }
        self.limit_departed(member);
        let is_outdated = has_list(member) && self.version(member) < member.metadata.version;
        if is_outdated && !self.discarded.contains(&member.id) {
            self.missing.insert(member.id.clone());
        } else {
            self.missing.remove(&member.id);
        }
    }

    /// Counts the list of a member that has left towards [`DEPARTED_BYTES_MAX`], or discards it.
    fn limit_departed(&mut self, member: &Member) {
        self.departed_bytes.remove(&member.id);
        if member.status != Status::Left {
            self.discarded.remove(&member.id);
            return;
        }
        let Some(list) = self.get(member) else { return };
        let bytes: usize = list.instances().map(|instance| instance.bytes()).sum();
        let used: usize = self.departed_bytes.values().sum();
        if used + bytes <= DEPARTED_BYTES_MAX {
            self.departed_bytes.insert(member.id.clone(), bytes);
        } else {
            self.lists.remove(&member.id);
            self.discarded.insert(member.id.clone());
        }
    }

    /// Returns the members whose record is newer than their list.
    pub(crate) fn missing(&self) -> &Set<NodeId> {
        &self.missing
    }

    /// Discards the state of a purged member.
    pub(crate) fn forget(&mut self, id: &NodeId) {
        self.lists.remove(id);
        self.departed_bytes.remove(id);
        self.discarded.remove(id);
        self.missing.remove(id);
        self.deferred.remove(id);
        self.targets.remove(id);
    }

    /// Starts a round. Returns `true` if the missing lists should be requested again.
    pub(crate) fn on_round(&mut self, is_linked: impl Fn(&NodeId) -> bool) -> bool {
        self.requested.clear();
        self.peers_with_list_support.retain(&is_linked);
        self.deferred.retain(|_, peers| {
            peers.retain(|peer, _| is_linked(peer));
            !peers.is_empty()
        });
        self.stalled_rounds = if self.missing.is_empty() { 0 } else { self.stalled_rounds.wrapping_add(1) };
        // The first round may begin directly after the request.
        matches!(self.stalled_rounds, 2 | 4)
            || (self.stalled_rounds > 0 && self.stalled_rounds.is_multiple_of(RETRY_ROUNDS_MAX))
    }

    /// Returns the versions that a starting peer must reach, including those that this node still awaits.
    pub(crate) fn targets_for(
        &self,
        peer: &NodeId,
        supports_outbound_only: bool,
        members: &Members,
    ) -> Vec<ListVersion> {
        let offers = |member: &&Member| has_list(member) || !member.services().is_empty();
        let known = members.iter().filter(|member| member.status.is_active()).filter(offers);
        let known = known
            .filter(|member| !member.is_client() || (supports_outbound_only && member.is_outbound_only()));
        let known = known.map(|member| (&member.id, (member.generation, member.metadata.version)));
        let awaited = self.targets.iter().map(|(node, target)| (node, *target));
        let all = known.chain(awaited).filter(|(node, _)| *node != peer).take(MEMBERS_MAX);
        all.map(|(node, (generation, version))| ListVersion { node: node.clone(), generation, version })
            .collect()
    }

    /// Adds a version that the first sync must reach. The first one for each member counts, so that a member
    /// that keeps changing does not prolong the sync.
    pub(crate) fn add_target(&mut self, ListVersion { node, generation, version }: ListVersion) {
        if !self.is_complete && self.targets.len() < MEMBERS_MAX {
            self.targets.or_insert_with(node, || (generation, version));
        }
    }

    /// Drops the targets for unknown members after a synced peer's member list was equal. Such members
    /// were purged.
    pub(crate) fn on_equal_members(&mut self, members: &Members) {
        self.targets.retain(|id, _| members.member(id).is_some());
    }

    /// Returns `true` if the first sync has yet to receive the instances of an active member.
    pub(crate) fn is_awaited(&self, members: &Members) -> bool {
        let is_unmet = |(id, (generation, version)): (&NodeId, &(Generation, u64))| {
            let Some(member) = members.member(id) else { return true };
            let reached = if has_list(member) {
                self.version(member)
            } else if member.metadata.generation == member.generation {
                member.metadata.version
            } else {
                0
            };
            member.status.is_active() && (member.generation, reached) < (*generation, *version)
        };
        // Released nodes send no targets, but they relay the records that reveal a list.
        let has_no_list = |id: &NodeId| {
            members.member(id).is_some_and(|member| member.status.is_active() && self.get(member).is_none())
        };
        !self.is_complete && (self.targets.iter().any(is_unmet) || self.missing.iter().any(has_no_list))
    }

    /// Stops waiting for instances in the first sync.
    pub(crate) fn complete(&mut self) {
        self.is_complete = true;
        self.targets.clear();
    }
}

/// Returns `true` if the member's record summarises a list.
pub(crate) fn has_list(member: &Member) -> bool {
    is_listed(member.metadata.version)
        && member.metadata.generation == member.generation
        && !member.is_light_client()
}
