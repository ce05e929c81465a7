//! Selects the peers to which a node broadcasts, and the links that it keeps open for them.
//!
//! All strategies are implemented behind [`Router`], so the engine does not distinguish between them.

use super::Broadcast;
use super::ranges::{self, Ring, Role};
use super::throttle::ThrottleInputs;
use super::tree::Tree;
use crate::config::{EngineConfig, Strategy};
use crate::id::NodeId;
use crate::membership::{Member, Members, Status};
use crate::ordered::Set;
use crate::sort::sort;
use crate::state::State;
use crate::time::{Duration, Instant};
use alloc::vec::Vec;

/// Number of direct recipients of an update that other nodes also broadcast. There are two in case one has
/// failed.
const FEW: u32 = 2;

/// Number of peers to which each write is announced while rumors are being lost.
///
/// At 10% message loss, one announcement in four fails to deliver the write, and all four fail about once in
/// 200 times.
const ANNOUNCED_TO: u32 = 4;

/// Number of finger links that a node opens while the cluster is forming.
const FORMING: u32 = 4;

/// Number of members that are sent an important update even if they have to be dialled first. There are two
/// in case one has failed.
const NEAREST: usize = 2;

/// Maximum number of tree children that are checked for suspicion, which bounds the extra fanout. It is sized
/// for a cluster of thousands in which a tenth of the members have failed.
const CHECKED_CHILDREN_MAX: usize = 16;

/// The recipients of an update, each with the end of the range that it must forward to, if it has one.
pub(crate) type Targets = Vec<(NodeId, Option<NodeId>)>;

/// A node's established links.
pub(crate) trait Peers {
    /// Returns the connected peers, sorted by name.
    fn all(&self) -> Vec<NodeId>;
    /// Returns `true` if the peer is connected.
    fn contains(&self, id: &NodeId) -> bool;
}

/// A read-only view of a node that selects its broadcast targets and neighbours.
pub(crate) struct Router<'a, S: State> {
    pub(crate) broadcast: &'a Broadcast<S>,
    pub(crate) config: &'a EngineConfig,
    pub(crate) members: &'a Members,
    pub(crate) peers: &'a dyn Peers,
    /// See [`ThrottleInputs::scheduling_delay`].
    pub(crate) scheduling_delay: Duration,
    pub(crate) now: Instant,
}

impl<S: State> Router<'_, S> {
    fn strategy(&self) -> Strategy {
        self.config.tuning.strategy
    }

    /// Returns `true` if each member receives a write over a single path, so that lost rumors must be detected
    /// and compensated for.
    pub(crate) fn delivers_over_single_path(&self) -> bool {
        self.strategy() == Strategy::Hybrid
    }

    /// Returns the members to which this node keeps a link open because it broadcasts to them.
    pub(crate) fn neighbours(&self) -> Vec<NodeId> {
        match self.strategy() {
            Strategy::Random => Vec::new(),
            Strategy::Tree => self.tree_targets(None),
            Strategy::Hybrid => {
                let mut neighbours = self.attached_clients_or_own_relay(None);
                let own = &self.config.id;
                neighbours.extend(ranges::fingers_to_keep(
                    own,
                    self.ring(),
                    &self.peers.all(),
                    &self.finger_offsets(),
                ));
                neighbours.extend(self.zone_gateways());
                neighbours
                    .extend(self.unsuspected_successor(own).filter(|id| !neighbours.contains(id)).cloned());
                neighbours
            }
            Strategy::Plumtree => self.broadcast.plumtree.neighbours(),
        }
    }

    /// Returns the neighbours that this node should dial. While the membership is changing, only one end of a
    /// mutual finger link dials.
    pub(crate) fn neighbours_to_dial(&self) -> Vec<NodeId> {
        let mut wanted = self.neighbours();
        if self.strategy() == Strategy::Hybrid
            && !self.broadcast.throttle.is_member_list_stable(self.throttle_inputs(), self.now)
        {
            let ring = self.ring();
            let distances = self.finger_offsets();
            wanted.retain(|id| ranges::should_dial_finger(&self.config.id, id, ring, &distances));
        }
        wanted
    }

    /// Returns `true` if the strategy needs a link between this node and `id` in either direction, or if one
    /// of them is a client node.
    ///
    /// `neighbours` is the result of [`neighbours`](Self::neighbours), which the caller computes once for all
    /// links.
    pub(crate) fn needs_link(&self, id: &NodeId, neighbours: &[NodeId]) -> bool {
        let own = &self.config.id;
        let members = self.members;
        for (client, hub) in [(own, id), (id, own)] {
            if let Some(client) = members.member(client).filter(|member| member.is_outbound_only()) {
                return client.status.is_active() && client.hubs().contains(hub);
            }
        }
        if self.is_client() || members.member(id).is_some_and(Member::is_client) {
            return members.is_active(id);
        }
        match self.strategy() {
            Strategy::Random => false,
            Strategy::Tree => {
                members.tree_position(own).zip(members.tree_position(id)).is_some_and(|(a, b)| {
                    let tree = Tree::from(self.config.tuning);
                    let count = members.tree_count();
                    tree.targets(a, count).contains(&b) || tree.targets(b, count).contains(&a)
                })
            }
            Strategy::Hybrid => {
                neighbours.contains(id)
                    || self.unsuspected_successor(id) == Some(own)
                    || ranges::is_finger_to_keep(id, own, self.ring(), &self.finger_offsets())
                    || self.broadcast.zones.gateways(id, members, |_| false).contains(own)
            }
            Strategy::Plumtree => self.broadcast.plumtree.is_neighbour(id),
        }
    }

    /// Returns the members that must receive an important update, whether or not they are connected.
    pub(crate) fn nearest_neighbours(&self) -> Vec<NodeId> {
        if self.strategy() != Strategy::Hybrid {
            return self.tree_targets(None);
        }
        let mut nearest = self.neighbours();
        nearest.retain(|id| !self.is_outbound_only(id));
        nearest.truncate(NEAREST);
        nearest
    }

    /// Returns the recipients of a write that was received from `from` with the range end `until`. Both are
    /// `None` for a local write.
    pub(crate) fn write_targets(&self, until: Option<&NodeId>, from: Option<&NodeId>) -> Targets {
        match self.strategy() {
            Strategy::Random => Vec::new(),
            Strategy::Tree if until.is_none() => targets_without_ranges(self.tree_targets(from)),
            Strategy::Tree | Strategy::Hybrid => self.range_targets(until, from, &[], u32::MAX),
            Strategy::Plumtree => targets_without_ranges(
                [self.attached_clients_or_own_relay(from), self.broadcast.plumtree.eager_neighbours(from)]
                    .concat(),
            ),
        }
    }

    /// Returns the recipients of the changed records of the members `ids`. `is_bulk` means that the other
    /// nodes probably have the records already.
    pub(crate) fn member_record_targets(
        &self,
        ids: &[NodeId],
        until: Option<&NodeId>,
        from: Option<&NodeId>,
        is_bulk: bool,
    ) -> Targets {
        match self.strategy() {
            _ if self.is_outbound_only(&self.config.id) => {
                targets_without_ranges(self.attached_clients_or_own_relay(from))
            }
            Strategy::Random => Vec::new(),
            Strategy::Tree | Strategy::Plumtree if until.is_none() => {
                let mut targets = [self.attached_clients_or_own_relay(from), self.neighbours()].concat();
                // Include the previous children: they are connected, while the new children may not be yet.
                let before = self.broadcast.throttle.tree_children_at_last_dial().iter();
                targets.extend(before.filter(|id| self.peers.contains(id)).cloned());
                targets.retain(|id| Some(id) != from);
                sort(&mut targets);
                targets.dedup();
                targets_without_ranges(targets)
            }
            _ => {
                // Other nodes make the same observations and receive the same handshakes, so few recipients
                // suffice. The exception is a forming cluster, in which joining nodes have no links to forward
                // on yet.
                let is_handshake =
                    until.is_none() && matches!(ids, [id] if Some(id) == from) && !self.is_cluster_forming();
                let is_seen = is_handshake || (from.is_none() && !ids.contains(&self.config.id));
                self.range_targets(until, from, ids, if is_bulk || is_seen { FEW } else { u32::MAX })
            }
        }
    }

    /// Returns the peers to which the IDs of recent writes are announced.
    pub(crate) fn announcement_targets(&self) -> Set<NodeId> {
        let targets = if self.now < self.broadcast.may_miss_members_until {
            self.active_peers()
        } else if self.strategy() != Strategy::Hybrid {
            self.neighbours()
        } else if self.broadcast.recent_writes.has_recent_rumor_loss(self.now) {
            let distances = self.downsampled_finger_offsets(ANNOUNCED_TO);
            ranges::fingers_in_use(&self.config.id, self.ring(), &self.active_peers(), &distances)
        } else {
            // The range that missed the rumor may be on either side of this node.
            self.active_peers()
        };
        targets.into_iter().chain(self.attached_clients_or_own_relay(None)).collect()
    }

    /// Returns the recipients that cover the range of the unreachable member `lost`, which ends at `until`.
    pub(crate) fn replacement_targets(&self, lost: &NodeId, until: &NodeId) -> Targets {
        self.split_range((lost, until), None, &[], u32::MAX)
    }

    /// Returns this node's children in the tree and its attached peers, except `from`.
    ///
    /// A suspected child may not forward anything, so its own children are included too. Otherwise the subtree
    /// of a failed member would receive nothing, not even the suspicion, until the member is declared down.
    pub(crate) fn tree_targets(&self, from: Option<&NodeId>) -> Vec<NodeId> {
        let members = self.members;
        let mut targets = self.attached_clients_or_own_relay(from);
        let Some(position) = members.tree_position(&self.config.id) else { return targets };
        let tree = Tree::from(self.config.tuning);
        let count = members.tree_count();
        let mut children = tree.targets(position, count);
        let mut seen = 0;
        while seen < children.len().min(CHECKED_CHILDREN_MAX) {
            let child = children[seen];
            seen += 1;
            if members.tree_at(child).is_some_and(|member| member.status == Status::Suspect) {
                let mut further = tree.targets(child, count);
                further.retain(|at| *at != position && !children.contains(at));
                children.extend(further);
            }
        }
        let children = children.into_iter().filter_map(|at| members.at(at));
        targets.extend(children.filter(|id| Some(*id) != from).cloned());
        targets
    }

    /// Returns the peers that receive broadcasts regardless of the topology, except `from`: this node's
    /// client nodes, or its relay if it is a client node itself.
    fn attached_clients_or_own_relay(&self, from: Option<&NodeId>) -> Vec<NodeId> {
        let is_in_tree = self.members.tree_position(&self.config.id).is_some();
        // This is a fast path, because the function runs for every forwarded record.
        if is_in_tree && !self.members.has_clients() {
            return Vec::new();
        }
        let mut ids = self.active_peers();
        ids.retain(|id| Some(id) != from);
        if let Some(own) = self.members.member(&self.config.id).filter(|own| own.is_outbound_only()) {
            // The relay broadcasts this node's updates. A second broadcast would overlap with that one.
            ids.retain(|id| from.is_none() && own.relay.as_ref() == Some(id));
        } else if is_in_tree {
            ids.retain(|id| self.members.member(id).is_some_and(|member| self.relays_for(member)));
        }
        ids
    }

    /// Returns `true` if a connected member depends on this node for broadcasts.
    fn relays_for(&self, member: &Member) -> bool {
        match &member.relay {
            Some(relay) if member.is_outbound_only() => *relay == self.config.id,
            _ => member.is_client(),
        }
    }

    /// Returns the recipients of a range broadcast, of which at most `most` on this node's ring forward it.
    ///
    /// The broadcast covers the ring up to `until`, or the whole cluster if that is `None`, and skips the
    /// sender `from`. The members that the update is `about` do not forward it, because they have newer
    /// information about themselves.
    fn range_targets(
        &self,
        until: Option<&NodeId>,
        from: Option<&NodeId>,
        about: &[NodeId],
        most: u32,
    ) -> Targets {
        if self.is_client() {
            return targets_without_ranges(self.tree_targets(from));
        }
        let own = &self.config.id;
        let whole_ring = |id: NodeId| (id.clone(), Some(id));
        let mut targets = targets_without_ranges(self.attached_clients_or_own_relay(from));
        let proxy = if from.is_none() { self.broadcast_proxy() } else { None };
        match proxy {
            Some(proxy) => targets.push(whole_ring(proxy)),
            None => targets.extend(self.split_range((own, until.unwrap_or(own)), from, about, most)),
        }
        if until.is_none() {
            targets.extend(self.zone_gateways().into_iter().map(whole_ring));
        }
        targets
    }

    /// Returns a peer that broadcasts on this node's behalf while this node has no link to its nearest
    /// successors.
    fn broadcast_proxy(&self) -> Option<NodeId> {
        let ring = self.ring();
        let at = ring.position(&self.config.id)?;
        let mut next = (1..=NEAREST as u32).filter_map(|distance| ring.at((at + distance) % ring.count()));
        if next.any(|id| self.peers.contains(id)) {
            return None;
        }

        self.active_peers().into_iter().find(|id| !self.is_suspect(id) && ring.position(id).is_some())
    }

    /// Splits the ring range between `after` and `until` into subranges, and returns their recipients.
    fn split_range(
        &self,
        (after, until): (&NodeId, &NodeId),
        from: Option<&NodeId>,
        about: &[NodeId],
        most: u32,
    ) -> Targets {
        let role = |id: &NodeId| match self.members.status(id) {
            _ if Some(id) == from || *id == self.config.id => Role::Informed,
            Some(Status::Suspect) | None => Role::Receives,
            _ if about.contains(id) || !self.peers.contains(id) => Role::Receives,
            _ => Role::Forwards,
        };
        let ring = self.broadcast.zones.ring(after, self.members);
        // Most recipients have an empty range.
        if ring.distance(after, until) == Some(1) {
            return Vec::new();
        }
        let mut linked = self.peers.all();
        if *after == self.config.id {
            linked.retain(|id| role(id) == Role::Forwards);
            linked = ranges::fingers_in_use(after, ring, &linked, &self.downsampled_finger_offsets(u32::MAX));
        }
        let targets = ranges::split_range(after, until, ring, &linked, role, most);
        targets.into_iter().map(|(id, until)| (id, Some(until))).collect()
    }

    /// Returns the ring on which this node broadcasts: all members, or those in its zone.
    fn ring(&self) -> &dyn Ring {
        self.broadcast.zones.ring(&self.config.id, self.members)
    }

    /// Returns this node's gateway in each other zone.
    fn zone_gateways(&self) -> Vec<NodeId> {
        self.broadcast.zones.gateways(&self.config.id, self.members, |id| self.peers.contains(id))
    }

    /// Returns the first member after `of` on this node's ring that is not suspected. Only that member can
    /// cover the start of a range, so both ends keep this link even if it is not a finger.
    fn unsuspected_successor(&self, of: &NodeId) -> Option<&NodeId> {
        let ring = self.ring();
        let at = ring.position(of)?;
        let distances = 1..ring.count().min(ranges::RECEIVERS_MAX + 1);
        distances
            .filter_map(|distance| ring.at((at + distance) % ring.count()))
            .find(|id| !self.is_suspect(id))
    }

    /// Returns this node's finger offsets, or at most `most` of them, spread evenly around the ring.
    fn downsampled_finger_offsets(&self, most: u32) -> Vec<u32> {
        let count = self.ring().count();
        let gateways = self.broadcast.zones.gateway_count();
        let mut distances = ranges::finger_offsets(count, self.config.tuning.links_max, gateways);
        ranges::downsample_offsets(&mut distances, count, most);
        distances
    }

    /// Returns the finger offsets at which this node keeps links.
    fn finger_offsets(&self) -> Vec<u32> {
        self.downsampled_finger_offsets(if self.is_cluster_forming() { FORMING } else { u32::MAX })
    }

    /// Returns the connected peers that are active members.
    pub(crate) fn active_peers(&self) -> Vec<NodeId> {
        let mut peers = self.peers.all();
        peers.retain(|id| self.members.is_active(id));
        peers
    }

    /// Returns the inputs of the topology throttle.
    pub(crate) fn throttle_inputs(&self) -> ThrottleInputs {
        ThrottleInputs {
            gossip_interval: self.config.tuning.interval_us,
            member_count: self.members.len(),
            scheduling_delay: self.scheduling_delay,
        }
    }

    fn is_cluster_forming(&self) -> bool {
        self.broadcast.throttle.is_cluster_forming(self.throttle_inputs())
    }

    fn is_suspect(&self, id: &NodeId) -> bool {
        self.members.status(id) == Some(Status::Suspect)
    }

    fn is_outbound_only(&self, id: &NodeId) -> bool {
        self.members.member(id).is_some_and(Member::is_outbound_only)
    }

    fn is_client(&self) -> bool {
        self.config.address.is_none()
    }
}

fn targets_without_ranges(ids: Vec<NodeId>) -> Targets {
    ids.into_iter().map(|id| (id, None)).collect()
}
